//! The records of the cluster, data only, with the keys and the JSON of v3.5.3. The store of a
//! stopped v3.5.3 master opens as it is, and v3.5.3 can open what we wrote.
//!
//! A record in memory is the record as stored. Where a stored value stands for another one (a field
//! that an older release left out), a method `effective…` returns the other one.
//!
//! Invariant: no I/O, no clock, no rules beyond a record's own defaults.

pub mod attribute;
pub mod cubefs;
mod interned;
pub mod key;
mod members;
pub mod own;
mod pool;
pub mod record;
mod thin;

pub use attribute::{Attribute, Place};
pub use cubefs::balance::{BalancePlan, PartitionBalance, ReplicaBalance};
pub use cubefs::cluster::ClusterValue;
pub use cubefs::codes::{
    DecommissionStatus, DecommissionType, FlashGroupStatus, FlashTaskStatus, Freeze, GroupStatus,
    MediaType, PartitionStatus, RestoreReplica, SlotStatus, StorageClass, UserType, VersionStatus,
    VolumeStatus, VolumeType,
};
pub use cubefs::counter::{Counter, CounterValue};
pub use cubefs::data_partition::{
    DataPartition, DecommissionStatusRecord, NEVER, ReplicaDisk, Stale,
};
pub use cubefs::flash::{FlashGroup, FlashNode, FlashTask, FlashTaskConfig, FlashTaskStatistics};
pub use cubefs::lifecycle::{
    LcConfiguration, LcExpiration, LcFilter, LcNode, LcResult, LcRule, LcTask, LcTransition,
};
pub use cubefs::limiters::{ApiLimit, ApiLimits, S3Limit, S3Nodes};
pub use cubefs::meta_partition::{Divergence, MetaPartition};
pub use cubefs::nodes::{DataNode, DecommissionDisk, IgnoredPartition, MetaNode};
pub use cubefs::topology::{NodeSet, NodeSetGroup, Zone, ZoneDomain};
pub use cubefs::users::{AccessKey, User, UserPolicy, VolumeUsers};
pub use cubefs::volume::{ClassQuota, Volume};
pub use cubefs::volume_parts::{
    Acl, AclAddress, Quota, QuotaLimited, QuotaPath, QuotaUsed, UidLimit, UidSpace, VersionList,
    VersionStrategy, VolumeVersion,
};
pub use interned::InternedList;
pub use key::{Key, PartitionKey, PartitionKind};
pub use members::Members;
pub use own::autopilot::{
    Autopilot, AutopilotSettings, Brake, Cause, Duty, DutyMode, Healing, Hold, LastSizes, Outage,
    PendingMove,
};
pub use own::backups::{Backup, Backups, Retention};
pub use own::corrupt::{Corrupt, Corruption};
pub use own::move_details::{Displaced, Fence, Origin, Settling};
pub use own::moves::{
    Baseline, EmptyNode, Ending, Evidence, FailedAttempt, Leftover, Move, PastMove, Phase,
    StepTaken, Task, Transfer,
};
pub use own::overdue::Overdue;
pub use own::protection::{Audited, Mode, Proof, Protection, Right, Role};
pub use own::scrub::{Damage, Finding, FindingKind, Scrub, ScrubRun, ScrubSettings};
pub use own::scrubs::{MetaFinding, MetaRun, MetaScrubs, PowerLoss, Reading, Starts, Window};
pub use own::unlisted::Unlisted;
pub use own::version::GroupVersion;
pub use own::{
    Actor, Admission, ApprovedStop, CreateIntent, FlashEviction, Imported, Muted, QuietKind,
    Restored, SettingChange, Silence, Survey, Tombstone, VolumeIntent,
};
pub use pool::{InPool, Pool};
pub use record::{Extra, Record, Unreadable};
pub use thin::Thin;

#[cfg(test)]
mod tests;

// The lower layers, under the names that they have in every crate.
use cfs_master_base::{ids, limits, mutants};
use cfs_master_go as go;
use cfs_master_wire as wire;
