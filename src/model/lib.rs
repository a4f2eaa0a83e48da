//! The records of the cluster, data only, with the keys and the JSON of v3.5.3. The store of a
//! stopped v3.5.3 master opens as it is, and v3.5.3 can open what we wrote.
//!
//! A record in memory is the record as stored. Where a stored value stands for another one (a field
//! that an older release left out), a method `effective…` returns the other one.
//!
//! Invariant: no I/O, no clock, no rules beyond a record's own defaults.

pub mod attribute;
pub mod autopilot;
pub mod balance;
pub mod cluster;
pub mod codes;
pub mod counter;
pub mod data_partition;
pub mod flash;
mod hosts;
mod interned;
pub mod key;
pub mod lifecycle;
pub mod limiters;
pub mod meta_partition;
pub mod moves;
pub mod nodes;
pub mod own;
pub mod pools;
pub mod protection;
pub mod record;
mod scrub;
mod thin;
pub mod topology;
pub mod users;
mod version;
pub mod volume;
pub mod volume_parts;

pub use attribute::{Attribute, Place};
pub use autopilot::{
    Autopilot, AutopilotSettings, Brake, Cause, Duty, DutyMode, Healing, Hold, LastSizes, Outage,
    PendingMove,
};
pub use balance::{BalancePlan, PartitionBalance, ReplicaBalance};
pub use cluster::ClusterValue;
pub use codes::{
    DecommissionStatus, DecommissionType, FlashGroupStatus, FlashTaskStatus, Freeze, GroupStatus,
    MediaType, PartitionStatus, RestoreReplica, SlotStatus, StorageClass, UserType, VersionStatus,
    VolumeStatus, VolumeType,
};
pub use counter::{Counter, CounterValue};
pub use data_partition::{DataPartition, DecommissionStatusRecord, NEVER, ReplicaDisk, Stale};
pub use flash::{FlashGroup, FlashNode, FlashTask, FlashTaskConfig, FlashTaskStatistics};
pub use interned::InternedList;
pub use key::{Key, PartitionKey, PartitionKind};
pub use lifecycle::{
    LcConfiguration, LcExpiration, LcFilter, LcNode, LcResult, LcRule, LcTask, LcTransition,
};
pub use limiters::{ApiLimit, ApiLimits, S3Limit, S3Nodes};
pub use meta_partition::{Divergence, MetaPartition};
pub use moves::{
    Baseline, EmptyNode, Ending, Evidence, FailedAttempt, Leftover, Move, PastMove, Phase,
    StepTaken, Task, Transfer,
};
pub use nodes::{DataNode, DecommissionDisk, IgnoredPartition, MetaNode};
pub use own::backups::{Backup, Backups, Retention};
pub use own::corrupt::{Corrupt, Corruption};
pub use own::move_details::{Displaced, Fence, Origin, Settling};
pub use own::overdue::Overdue;
pub use own::scrubs::{MetaFinding, MetaRun, MetaScrubs, PowerLoss, Reading, Starts, Window};
pub use own::unlisted::Unlisted;
pub use own::{
    Actor, Admission, ApprovedStop, CreateIntent, FlashEviction, Imported, Muted, QuietKind,
    Restored, SettingChange, Silence, Survey, Tombstone, VolumeIntent,
};
pub use protection::{Audited, Mode, Proof, Protection, Right, Role};
pub use record::{Extra, Record, Unreadable};
pub use scrub::{Damage, Finding, FindingKind, Scrub, ScrubRun, ScrubSettings};
pub use thin::Thin;
pub use topology::{NodeSet, NodeSetGroup, Zone, ZoneDomain};
pub use users::{AccessKey, User, UserPolicy, VolumeUsers};
pub use version::GroupVersion;
pub use volume::{ClassQuota, Volume};
pub use volume_parts::{
    Acl, AclAddress, Quota, QuotaLimited, QuotaPath, QuotaUsed, UidLimit, UidSpace, VersionList,
    VersionStrategy, VolumeVersion,
};

#[cfg(test)]
mod tests;

// The lower layers, under the names that they have in every crate.
use cfs_master_base::{ids, limits, mutants};
use cfs_master_go as go;
use cfs_master_wire as wire;
