//! The released items of the lower crates. To release one, add it to its module's list.
//!
//! The glob in each module lets this crate use the others under the same path.

#![allow(unused_imports, deprecated, reason = "every module has the glob, and deprecated items stay")]

pub mod ids {
    pub(crate) use cfs_master_base::ids::*; pub use cfs_master_base::ids::{Index, MasterId, NodeId, NodeSetId,
        PartitionId, Revision, Term, VolumeId};
}
pub mod go {
    pub(crate) use cfs_master_go::*; pub use cfs_master_go::{GoTime, List, Time};
    pub mod base64 { pub(crate) use cfs_master_go::base64::*; pub use cfs_master_go::base64::{decode}; }
    pub mod date {
        pub(crate) use cfs_master_go::date::*; pub use cfs_master_go::date::{ZERO_DATE_TIME, date_time, parse_date_time,
            parse_json_time, time_text};
    }
    pub mod duration { pub(crate) use cfs_master_go::duration::*; pub use cfs_master_go::duration::{parse, to_text}; }
    pub mod form {
        pub(crate) use cfs_master_go::form::*; pub use cfs_master_go::form::{Form, Forms, PAIRS_MAX, Source, read,
            unread};
    }
    pub mod json {
        pub(crate) use cfs_master_go::json::*; pub use cfs_master_go::json::{Error, Json, List, Object, Reader,
            VALUES_MAX, check, from_slice, from_start_of, from_str, from_untrusted, parse, parse_start, seed_from_str,
            text_of_f32, text_of_f64, to_string, to_vec, wrong_type};
        pub mod uint_keys {
            pub(crate) use cfs_master_go::json::uint_keys::*; pub use cfs_master_go::json::uint_keys::{deserialize,
                serialize};
        }
    }
    pub mod mime { pub(crate) use cfs_master_go::mime::*; pub use cfs_master_go::mime::{MediaError, MediaType}; }
    pub mod multipart { pub(crate) use cfs_master_go::multipart::*; pub use cfs_master_go::multipart::{fields}; }
    pub mod number {
        pub(crate) use cfs_master_go::number::*; pub use cfs_master_go::number::{NumError, atoi, parse_bool,
            parse_float, parse_int, parse_uint};
    }
    pub mod text {
        pub(crate) use cfs_master_go::text::*; pub use cfs_master_go::text::{float, float32, hex, list, map, quote,
            text_of};
    }
    pub mod time { pub(crate) use cfs_master_go::time::*; pub use cfs_master_go::time::{Time}; }
}
pub mod wire {
    pub(crate) use cfs_master_wire::*;
    pub mod gojson {
        pub(crate) use cfs_master_wire::gojson::*; pub use cfs_master_wire::gojson::{Error, GoTime, Lenient, List, Time,
            from_slice, from_start_of, from_str, text_of, text_of_f32, text_of_f64, to_string, to_vec};
        pub use super::super::go::{duration, json::uint_keys};
    }
    pub mod gzip { pub(crate) use cfs_master_wire::gzip::*; pub use cfs_master_wire::gzip::{Ready, gzip}; }
    pub mod opcode { pub(crate) use cfs_master_wire::opcode::*; pub use cfs_master_wire::opcode::{Opcode}; }
    pub mod packet {
        pub(crate) use cfs_master_wire::packet::*; pub use cfs_master_wire::packet::{EXTRA_LEN_MAX, EncodedHeader,
            HEADER_LEN, Header, MAGIC, PACKET_ARG_BYTES_MAX, PACKET_BODY_BYTES_MAX, PROTO_VERSION, Packet, PacketError,
            Part, VERSIONS_MAX, Version, decode_versions, first_req_id, versions_len};
    }
    pub mod peer { pub(crate) use cfs_master_wire::peer::*; pub use cfs_master_wire::peer::{Peer}; }
    pub mod prometheus {
        pub(crate) use cfs_master_wire::prometheus::*; pub use cfs_master_wire::prometheus::{CONTENT_TYPE, Labels,
            Page};
    }
    pub mod qos {
        pub(crate) use cfs_master_wire::qos::*; pub use cfs_master_wire::qos::{ClientLimitInfo, ClientReportLimitInfo,
            LimitRsp2Client, VersionInfo};
    }
    pub mod reply {
        pub(crate) use cfs_master_wire::reply::*; pub use cfs_master_wire::reply::{ApiError, Fault, inert, printable,
            quoted};
        pub mod code {
            pub(crate) use cfs_master_wire::reply::code::*; pub use
                cfs_master_wire::reply::code::{ACCESS_KEY_NOT_EXISTS, CANNOT_BE_OFF_LINE, DATA_NODE_NOT_EXISTS,
                DATA_PARTITION_NOT_EXISTS, DUPLICATE_ACCESS_KEY, DUPLICATE_USER_ID, DUPLICATE_VOL, EXPIRED_TICKET,
                HAS_ONE_MISSING_REPLICA, HAVE_NO_POLICY, INTERNAL_ERROR, INVALID_ACCESS_KEY, INVALID_CFG,
                INVALID_CLIENT_ID_KEY, INVALID_SECRET_KEY, INVALID_TICKET, INVALID_USER_ID, INVALID_USER_TYPE, IS_OWNER,
                MARSHAL_DATA, MASTER_API_GEN_RESP_ERROR, META_NODE_NOT_EXISTS, META_PARTITION_NOT_EXISTS,
                NODE_SET_NOT_EXISTS, NO_AVAIL_DATA_PARTITION, NO_DATA_NODE_TO_CREATE_DATA_PARTITION, NO_ENOUGH_REPLICA,
                NO_LEADER, NO_NODE_SET_TO_CREATE_DATA_PARTITION, NO_NODE_SET_TO_CREATE_META_PARTITION, NO_PERMISSION,
                NO_SUCH_LIFECYCLE_CONFIGURATION, NO_SUPPORT_STORAGE_CLASS, NO_ZONE_TO_CREATE_DATA_PARTITION,
                NO_ZONE_TO_CREATE_META_PARTITION, OWN_VOL_EXISTS, PARAM_ERROR, PERSISTENCE_BY_RAFT, SUCCESS,
                USER_NOT_EXISTS, VERSION_OP_ERROR, VOL_AUTH_KEY_NOT_MATCH, VOL_HAS_DELETED, VOL_NOT_DELETE,
                VOL_NOT_EXISTS, ZONE_NOT_EXISTS};
        }
        pub mod errors {
            pub(crate) use cfs_master_wire::reply::errors::*; pub use
                cfs_master_wire::reply::errors::{ACCESS_KEY_NOT_EXISTS, CANNOT_BE_OFF_LINE, CODED, DATA_NODE_NOT_EXISTS,
                DATA_PARTITION_NOT_EXISTS, DUPLICATE_ACCESS_KEY, DUPLICATE_USER_ID, DUPLICATE_VOL, EXPIRED_TICKET,
                HAS_ONE_MISSING_REPLICA, HAVE_NO_POLICY, INTERNAL_ERROR, INVALID_ACCESS_KEY, INVALID_CFG,
                INVALID_CLIENT_ID_KEY, INVALID_SECRET_KEY, INVALID_TICKET, INVALID_USER_ID, INVALID_USER_TYPE, IS_OWNER,
                KEY_NOT_EXISTS, MARSHAL_DATA, MASTER_API_GEN_RESP_ERROR, META_NODE_NOT_EXISTS,
                META_PARTITION_NOT_EXISTS, NODE_SET_NOT_EXISTS, NO_AVAIL_DATA_PARTITION,
                NO_DATA_NODE_TO_CREATE_DATA_PARTITION, NO_ENOUGH_REPLICA, NO_LEADER,
                NO_NODE_SET_TO_CREATE_DATA_PARTITION, NO_NODE_SET_TO_CREATE_META_PARTITION, NO_PERMISSION,
                NO_SUCH_LIFECYCLE_CONFIGURATION, NO_SUPPORT_STORAGE_CLASS, NO_ZONE_TO_CREATE_DATA_PARTITION,
                NO_ZONE_TO_CREATE_META_PARTITION, OWN_VOL_EXISTS, PARAM_ERROR, PERSISTENCE_BY_RAFT,
                SNAPSHOT_NOT_ENABLED, USER_NOT_EXISTS, VERSION_OP_ERROR, VOL_AUTH_KEY_NOT_MATCH, VOL_HAS_DELETED,
                VOL_NOT_DELETE, VOL_NOT_EXISTS, VOL_NO_AVAILABLE_SPACE, ZONE_NOT_EXISTS, of_code};
        }
        pub use self::errors as fault;
    }
    pub mod report {
        pub(crate) use cfs_master_wire::report::*; pub use cfs_master_wire::report::{BackupDataPartitionInfo,
            BadDiskRecoverProgress, BadDiskStat, DataNodeHeartbeatResponse, DataPartitionReport,
            DeleteDataPartitionResponse, DeleteMetaPartitionResponse, DiskStat, DownReplica, File, Fingerprint,
            FlashNodeDiskCacheStat, FlashNodeHeartbeatResponse, FlashNodeLimiterStatus, FlashNodeLimiterStatusInfo,
            FlashNodeManualTaskResponse, Incoming, LcNodeHeartbeatResponse, LcNodeRuleTaskResponse, LimiterStatus,
            LoadDataPartitionResponse, MetaNodeHeartbeatResponse, MetaPartitionLoadResponse, MetaPartitionReport,
            MultiVersionOpResponse, OpLog, PostedHeartbeat, QuotaReportInfo, QuotaUsedInfo, RaftInfo, RaftStatus,
            ReplicaReport, ReplicaStatus, Response, SnapshotVerDelTaskResponse, StatOfStorageClass, UidReportSpaceInfo,
            Unread, UnreadReport, UpdateMetaPartitionResponse};
    }
    pub mod request {
        pub(crate) use cfs_master_wire::request::*; pub use
            cfs_master_wire::request::{AddDataPartitionRaftMemberRequest, AddMetaPartitionRaftMemberRequest,
            CreateDataPartitionRequest, CreateMetaPartitionRequest, DeleteDataPartitionRequest, DiskRequest, Expiration,
            Extent, Filter, FlashManualTask, FlashNodeManualTaskCommand, FlashNodeManualTaskRequest,
            FlashNodeSetIoLimitsRequest, FreezeMetaPartitionRequest, HeartBeatRequest, IsRaftStatusOkRequest,
            LcNodeRuleTaskRequest, LoadDataPartitionRequest, ManualTaskConfig, ManualTaskStatistics,
            MetaPartitionRequest, MultiVersionOpRequest, QuotaHeartBeatInfo, QuotaLimitedInfo,
            RecoverBackupDataReplicaRequest, RecoverDataReplicaMetaRequest, RemoveDataPartitionRaftMemberRequest,
            RemoveMetaPartitionRaftMemberRequest, RepairExtentsRequest, Rule, RuleTask,
            SetDataPartitionRepairingStatusRequest, SnapshotVerDelTask, SnapshotVerDelTaskRequest,
            StopDataPartitionRepairRequest, Transition, TxInfo, UidSpaceInfo, UpdateMetaPartitionRequest,
            VolVersionInfo};
        pub mod version_op {
            pub(crate) use cfs_master_wire::request::version_op::*; pub use
                cfs_master_wire::request::version_op::{CREATE, CREATE_COMMIT, CREATE_PREPARE, DELETE};
        }
    }
    pub mod result_code {
        pub(crate) use cfs_master_wire::result_code::*; pub use cfs_master_wire::result_code::{ResultCode};
    }
    pub mod task {
        pub(crate) use cfs_master_wire::task::*; pub use cfs_master_wire::task::{AdminTask, EncodedTask, Subject,
            encoded, task_id, uuid_text};
        pub mod status {
            pub(crate) use cfs_master_wire::task::status::*; pub use cfs_master_wire::task::status::{FAILED, RUNNING,
                START, STOPPED, SUCCEEDED};
        }
    }
}
pub mod model {
    pub(crate) use cfs_master_model::*; pub use cfs_master_model::{AccessKey, Acl, AclAddress, Admission, ApiLimit,
        ApiLimits, Attribute, Audited, Autopilot, AutopilotSettings, BalancePlan, Baseline, Brake, ClassQuota,
        ClusterValue, Counter, CounterValue, CreateIntent, Damage, DataNode, DataPartition, DecommissionDisk,
        DecommissionStatus, DecommissionStatusRecord, DecommissionType, Duty, DutyMode, EmptyNode, Ending, Evidence,
        Extra, FailedAttempt, Few, Finding, FindingKind, FlashEviction, FlashGroup, FlashGroupStatus, FlashNode,
        FlashTask, FlashTaskConfig, FlashTaskStatistics, FlashTaskStatus, Freeze, GroupStatus, GroupVersion, Hold,
        IgnoredPartition, Imported, InternedList, Key, LcConfiguration, LcExpiration, LcFilter, LcNode, LcResult,
        LcRule, LcTask, LcTransition, Leftover, MediaType, MetaNode, MetaPartition, Mode, Move, NEVER, NodeSet,
        NodeSetGroup, Outage, PartitionBalance, PartitionKey, PartitionKind, PartitionStatus, PastMove, PendingMove,
        Phase, Place, Proof, Protection, Quiet, QuietKind, Quota, QuotaLimited, QuotaPath, QuotaUsed, Record,
        ReplicaBalance, ReplicaDisk, RestoreReplica, Restored, Right, Role, S3Limit, S3Nodes, Scrub, ScrubRun,
        ScrubSettings, SettingChange, Silence, SlotStatus, StepTaken, StorageClass, Survey, Task, Thin, Tombstone,
        Transfer, UidLimit, UidSpace, Unreadable, User, UserPolicy, UserType, VersionList, VersionStatus,
        VersionStrategy, Volume, VolumeIntent, VolumeStatus, VolumeType, VolumeUsers, VolumeVersion, Zone, ZoneDomain};
    pub mod attribute {
        pub(crate) use cfs_master_model::attribute::*; pub use cfs_master_model::attribute::{ANY, Attribute, Place};
    }
    pub mod autopilot {
        pub(crate) use cfs_master_model::autopilot::*; pub use cfs_master_model::autopilot::{Autopilot,
            AutopilotSettings, Brake, Duty, DutyMode, Hold, Outage, PendingMove};
    }
    pub mod balance {
        pub(crate) use cfs_master_model::balance::*; pub use cfs_master_model::balance::{BalancePlan, PartitionBalance,
            ReplicaBalance};
    }
    pub mod cluster { pub(crate) use cfs_master_model::cluster::*; pub use cfs_master_model::cluster::{ClusterValue}; }
    pub mod codes {
        pub(crate) use cfs_master_model::codes::*; pub use cfs_master_model::codes::{DecommissionStatus,
            DecommissionType, FlashGroupStatus, FlashTaskStatus, Freeze, GroupStatus, MediaType, PartitionStatus,
            RestoreReplica, SlotStatus, StorageClass, UserType, VersionStatus, VolumeStatus, VolumeType};
    }
    pub mod counter {
        pub(crate) use cfs_master_model::counter::*; pub use cfs_master_model::counter::{Counter, CounterValue};
    }
    pub mod data_partition {
        pub(crate) use cfs_master_model::data_partition::*; pub use cfs_master_model::data_partition::{DataPartition,
            DecommissionStatusRecord, NEVER, ReplicaDisk};
    }
    pub mod flash {
        pub(crate) use cfs_master_model::flash::*; pub use cfs_master_model::flash::{FlashGroup, FlashNode, FlashTask,
            FlashTaskConfig, FlashTaskStatistics};
    }
    pub mod key {
        pub(crate) use cfs_master_model::key::*; pub use cfs_master_model::key::{APPLIED, IMPORTING, Key, MEMBERSHIP,
            PartitionKey, PartitionKind, REVISION_PREFIX, SEAL, is_note, revision_key};
    }
    pub mod lifecycle {
        pub(crate) use cfs_master_model::lifecycle::*; pub use cfs_master_model::lifecycle::{LcConfiguration,
            LcExpiration, LcFilter, LcNode, LcResult, LcRule, LcTask, LcTransition};
    }
    pub mod limiters {
        pub(crate) use cfs_master_model::limiters::*; pub use cfs_master_model::limiters::{ApiLimit, ApiLimits, S3Limit,
            S3Nodes};
    }
    pub mod meta_partition {
        pub(crate) use cfs_master_model::meta_partition::*; pub use cfs_master_model::meta_partition::{MetaPartition};
    }
    pub mod moves {
        pub(crate) use cfs_master_model::moves::*; pub use cfs_master_model::moves::{Baseline, EmptyNode, Ending,
            Evidence, FailedAttempt, Leftover, Move, PastMove, Phase, StepTaken, Task, Transfer};
    }
    pub mod nodes {
        pub(crate) use cfs_master_model::nodes::*; pub use cfs_master_model::nodes::{DEFAULT_RACK, DataNode,
            DecommissionDisk, IgnoredPartition, MetaNode};
    }
    pub mod own {
        pub(crate) use cfs_master_model::own::*; pub use cfs_master_model::own::{Admission, CreateIntent, FlashEviction,
            Imported, Quiet, QuietKind, Restored, SettingChange, Silence, Survey, Tombstone, VolumeIntent};
    }
    pub mod pools {
        pub(crate) use cfs_master_model::pools::*; pub use cfs_master_model::pools::{DEFAULT_REGION, MEMORY_STORE,
            NAMES, ids, name, of_class, of_media};
    }
    pub mod protection {
        pub(crate) use cfs_master_model::protection::*; pub use cfs_master_model::protection::{Audited, Mode, Proof,
            Protection, Right, Role, contains, least_role};
    }
    pub mod record {
        pub(crate) use cfs_master_model::record::*; pub use cfs_master_model::record::{Extra, JsonRecord, Record,
            Unreadable};
    }
    pub mod topology {
        pub(crate) use cfs_master_model::topology::*; pub use cfs_master_model::topology::{DEFAULT_NODE_SELECTOR,
            DEFAULT_NODE_SET_SELECTOR, DEFAULT_ZONE, NODE_SET_CAPACITY_MIN, NodeSet, NodeSetGroup, Zone, ZoneDomain,
            zone_or_default};
    }
    pub mod users {
        pub(crate) use cfs_master_model::users::*; pub use cfs_master_model::users::{AccessKey, User, UserPolicy,
            VolumeUsers};
    }
    pub mod volume {
        pub(crate) use cfs_master_model::volume::*; pub use cfs_master_model::volume::{ClassQuota, Volume, usual_count};
    }
    pub mod volume_parts {
        pub(crate) use cfs_master_model::volume_parts::*; pub use cfs_master_model::volume_parts::{Acl, AclAddress,
            Quota, QuotaLimited, QuotaPath, QuotaUsed, UidLimit, UidSpace, VersionList, VersionStrategy, VolumeVersion};
    }
}
pub mod state {
    pub(crate) use cfs_master_state::*; pub use cfs_master_state::{Backup, ByText, Command, Contents, DataPartitions,
        DecodedPair, Expect, LoadError, Merged, NoBackup, Op, Outcome, Raise, State, Stored, Txn, UnreadableValue,
        Writes, digest_of_stored};
    pub mod invariants {
        pub(crate) use cfs_master_state::invariants::*; pub use cfs_master_state::invariants::{ALWAYS, Invariant,
            Violation, counters_cover_ids, hosts_are_distinct, indexes_equal_recount, keys_belong_to_users,
            meta_ranges_have_gaps_only_in, meta_ranges_leave_no_gap, meta_ranges_tile, references_hold,
            users_equal_recount};
    }
}
pub mod plan {
    pub(crate) use cfs_master_plan::*;
    pub mod adoption {
        pub(crate) use cfs_master_plan::adoption::*; pub use cfs_master_plan::adoption::{ACTOR, Decision, Doubt, Group,
            NewVolume, Open, Orders, Plan, Sighting, Step, former_id, groups, may_take_id, plan, plan_with,
            with_wrong_id};
    }
    pub mod autopilot {
        pub(crate) use cfs_master_plan::autopilot::*; pub use cfs_master_plan::autopilot::{Cause, Decision, Obstacle,
            Pilot, Preview, Progress, Proposal, ROUND_INTERVAL, Senses, Snapshot, Spread, Status, WhatIf, explain,
            record_of};
    }
    pub mod changed {
        pub(crate) use cfs_master_plan::changed::*; pub use cfs_master_plan::changed::{Changed, Checked};
    }
    pub mod cluster { pub(crate) use cfs_master_plan::cluster::*; pub use cfs_master_plan::cluster::{Cluster, Moment}; }
    pub mod compare {
        pub(crate) use cfs_master_plan::compare::*; pub use cfs_master_plan::compare::{PAGE, Suspects, contested,
            wanted};
    }
    pub mod copies {
        pub(crate) use cfs_master_plan::copies::*; pub use cfs_master_plan::copies::{VIEWS_RENEWED_SECS, describe,
            ended_within, gained_replica_at, gains_replica, hosts_for_clients, is_complete, is_condemned, is_inherited,
            unverified};
    }
    pub mod data_partition {
        pub(crate) use cfs_master_plan::data_partition::*; pub use cfs_master_plan::data_partition::{Assessment,
            Findings, ReplicaState, assess, check, check_volume, forbids_proto_0, leader, life, live_hosts,
            lost_its_leader, missing_hosts};
    }
    pub mod empty_partitions {
        pub(crate) use cfs_master_plan::empty_partitions::*; pub use cfs_master_plan::empty_partitions::{Frozen,
            is_empty, is_surely_empty, judge, to_freeze};
    }
    pub mod leaders {
        pub(crate) use cfs_master_plan::leaders::*; pub use cfs_master_plan::leaders::{Transfer, spread};
    }
    pub mod life { pub(crate) use cfs_master_plan::life::*; pub use cfs_master_plan::life::{Life}; }
    pub mod liveness { pub(crate) use cfs_master_plan::liveness::*; pub use cfs_master_plan::liveness::{Liveness}; }
    pub mod maintenance {
        pub(crate) use cfs_master_plan::maintenance::*; pub use cfs_master_plan::maintenance::{maintained, quiet};
    }
    pub mod margin {
        pub(crate) use cfs_master_plan::margin::*; pub use cfs_master_plan::margin::{Margin, Margins, majority};
    }
    pub mod meta_contents {
        pub(crate) use cfs_master_plan::meta_contents::*; pub use cfs_master_plan::meta_contents::{Differences,
            compare};
    }
    pub mod meta_partition {
        pub(crate) use cfs_master_plan::meta_partition::*; pub use cfs_master_plan::meta_partition::{Assessment,
            Findings, Range, ReplicaState, Split, assess, check_volume, forbids_proto_0, initial_ranges, last_of_volume,
            last_to_open, leader, life, live_hosts, lost_its_leader, missing_hosts, new_end_allowed, ranges_after,
            split_allowed, split_due};
    }
    pub mod moves {
        pub(crate) use cfs_master_plan::moves::*; pub use cfs_master_plan::moves::{ASK_AGAIN_AFTER, AfterAnswer, Answer,
            Ask, BEGIN_AFTER_SECS, ELECTED_WITHIN, ELECTIONS_MAX, ELECTION_INTERVAL, FAILURES_MAX, IN_DOUBT_FOR,
            JOINED_AFTER, JOINS_FIRST_BYTES_MAX, JOIN_TRIES, LATE_MAX, LEGAL, Memory, MoveChange, MoveView, Next,
            PATIENCE_SECS, RETRY_AFTER_SECS, RETRY_LACKING_AFTER, ROLLBACKS_MAX, Reached, SOURCE_BACK_WITHIN,
            SOURCE_SILENT_MAX, UPGRADE_FIRST, Wait, data};
        pub mod allowed {
            pub(crate) use cfs_master_plan::moves::allowed::*; pub use cfs_master_plan::moves::allowed::{expelled_by,
                forgotten_member, has_unheard_hosts, healthy_replica_is_left, is_healthy, is_member, keeps_majority,
                lacks_replica, majority_is_left, may_be_replaced, may_come_back, may_gain, may_lose};
        }
        pub mod disks {
            pub(crate) use cfs_master_plan::moves::disks::*; pub use cfs_master_plan::moves::disks::{Count, DiskKey,
                NODE_GIVEN_UP_AFTER, Tally, has_failed, holds_data, is_empty, is_given_up, leavers, on_disk, standing,
                to_start};
        }
        pub mod drain {
            pub(crate) use cfs_master_plan::moves::drain::*; pub use cfs_master_plan::moves::drain::{DrainError};
            pub mod broken {
                pub(crate) use cfs_master_plan::moves::drain::broken::*; pub use
                    cfs_master_plan::moves::drain::broken::{Remedy, remedy, request_for};
            }
            pub mod disk {
                pub(crate) use cfs_master_plan::moves::drain::disk::*; pub use
                    cfs_master_plan::moves::drain::disk::{DiskDecommission, Step, adopt, fail_partition, forget,
                    is_unchanged, leaving, may_pause, next, queue, request_for, set_skipped, set_status, skipped, start,
                    status, stop};
            }
            pub mod node {
                pub(crate) use cfs_master_plan::moves::drain::node::*; pub use
                    cfs_master_plan::moves::drain::node::{NodeDecommission, Step, cancel, enable_disks, finish,
                    has_rest, next, pause, queue, remove, start, unfinished};
            }
        }
        pub mod leftover {
            pub(crate) use cfs_master_plan::moves::leftover::*; pub use cfs_master_plan::moves::leftover::{Known, Now,
                Step, in_move, next};
        }
        pub mod mark {
            pub(crate) use cfs_master_plan::moves::mark::*; pub use cfs_master_plan::moves::mark::{ALL_UNAVAILABLE,
                DISK_ERROR_FIRST, DecommissionRequest, Verdict, WEIGHT_RAISED, all_bad, bad_hosts, judge, mark,
                performing};
        }
        pub mod meta {
            pub(crate) use cfs_master_plan::moves::meta::*; pub use cfs_master_plan::moves::meta::{FOUND_WITHIN,
                GIVEN_TRIES};
            pub mod allowed {
                pub(crate) use cfs_master_plan::moves::meta::allowed::*; pub use
                    cfs_master_plan::moves::meta::allowed::{expelled_by, has_recovered, has_unheard_hosts, is_member,
                    is_time, majority_is_left, may_gain, may_join, may_lose, stays, unknown};
            }
            pub mod target {
                pub(crate) use cfs_master_plan::moves::meta::target::*; pub use
                    cfs_master_plan::moves::meta::target::{choose, fits};
            }
        }
        pub mod movable {
            pub(crate) use cfs_master_plan::moves::movable::*; pub use cfs_master_plan::moves::movable::{Effect,
                Movable, MoveOf, Stamp, apply_change};
        }
        pub mod queue {
            pub(crate) use cfs_master_plan::moves::queue::*; pub use cfs_master_plan::moves::queue::{Loads,
                SET_LIMIT_DEFAULT, Start, best_target, is_paused, start};
        }
        pub mod replica_meta {
            pub(crate) use cfs_master_plan::moves::replica_meta::*; pub use
                cfs_master_plan::moves::replica_meta::{Repair, Watch, has_no_same_peer};
        }
        pub mod room {
            pub(crate) use cfs_master_plan::moves::room::*; pub use cfs_master_plan::moves::room::{Incoming, size_of};
        }
    }
    pub mod node_set {
        pub(crate) use cfs_master_plan::node_set::*; pub use cfs_master_plan::node_set::{set_with_most_room,
            sets_to_make};
    }
    pub mod partition {
        pub(crate) use cfs_master_plan::partition::*; pub use cfs_master_plan::partition::{Assessment, Findings, Found,
            Partition, ReplicaState, Trouble, Troubled, forbids_proto_0, has_unheard_hosts, is_lost, is_reported,
            leader, life, live_hosts, lives, lost_its_leader, spread};
    }
    pub mod placement {
        pub(crate) use cfs_master_plan::placement::*; pub use cfs_master_plan::placement::{Avoid, Chosen, Demand, Fit,
            Move, NO_SPARE_NODE, NodeSelector, NodeSetSelector, Random, Selectors, ZoneMap, ZoneRule, choose,
            data_target, machine, meta_target, refuse_same_machine, zone_media};
        pub mod domain {
            pub(crate) use cfs_master_plan::placement::domain::*; pub use cfs_master_plan::placement::domain::{Upkeep,
                domain_status, exists, group_status, group_to_build, groups, initial, is_used_by, upkeep};
        }
    }
    pub mod racks {
        pub(crate) use cfs_master_plan::racks::*; pub use cfs_master_plan::racks::{RACKS_NEEDED, Rack, RackLevel,
            name_or_default, names, set_for};
        pub mod guard {
            pub(crate) use cfs_master_plan::racks::guard::*; pub use cfs_master_plan::racks::guard::{check,
                check_strong};
        }
    }
    pub mod read_only {
        pub(crate) use cfs_master_plan::read_only::*;
        pub mod data_reason {
            pub(crate) use cfs_master_plan::read_only::data_reason::*; pub use
                cfs_master_plan::read_only::data_reason::{NODE_READ_ONLY, PARTITION_READ_ONLY, REPLICA_MISSING};
        }
        pub mod meta_reason {
            pub(crate) use cfs_master_plan::read_only::meta_reason::*; pub use
                cfs_master_plan::read_only::meta_reason::{NODE_READ_ONLY};
        }
    }
    pub mod reports {
        pub(crate) use cfs_master_plan::reports::*; pub use cfs_master_plan::reports::{Change, Correction, DataContents,
            DataNodeReport, DataPartitionReports, DataReplica, DataTimes, LocalPeers, MetaContents, MetaNodeReport,
            MetaPartitionReports, MetaReplica, MetaUsage, Newcomers, NodeKey, PartitionReports, Repeats, Replica,
            Reports, Start, Visitor, apply_data_heartbeat, apply_meta_heartbeat, apply_meta_heartbeat_sent_at, sum};
    }
    pub mod rules { pub(crate) use cfs_master_plan::rules::*; pub use cfs_master_plan::rules::{Rules}; }
    pub mod safeguards {
        pub(crate) use cfs_master_plan::safeguards::*; pub use cfs_master_plan::safeguards::{Backups, Safeguards};
    }
    pub mod statistics {
        pub(crate) use cfs_master_plan::statistics::*; pub use cfs_master_plan::statistics::{NodesTotal, Space,
            Statistics, VolumeUse, ZoneNodes, ZoneUse, refresh};
    }
    pub mod storage_class {
        pub(crate) use cfs_master_plan::storage_class::*; pub use cfs_master_plan::storage_class::{CLASS_NUMBERS,
            Classes, Request, available, class_name, class_names, of_new_volume, scope, zones_exist};
    }
    pub mod strays {
        pub(crate) use cfs_master_plan::strays::*; pub use cfs_master_plan::strays::{Stray, strays, strays_on};
    }
    pub mod unrecorded {
        pub(crate) use cfs_master_plan::unrecorded::*; pub use cfs_master_plan::unrecorded::{counter_of, former_id,
            has_moved_away, ids_ahead, ids_in_doubt, is_id_certain, is_surveyed, is_unrecorded, own_id, record_of,
            silent_hosts, unrecorded, was_restored};
    }
    pub mod usable {
        pub(crate) use cfs_master_plan::usable::*; pub use cfs_master_plan::usable::{data_count_ok,
            data_node_can_allocate, data_node_fit, data_node_has_room, data_node_is_full, data_node_offline,
            data_node_writable, data_partition_limit, meta_count_ok, meta_node_can_allocate, meta_node_fit,
            meta_node_over_threshold, meta_node_writable, meta_partition_limit};
    }
    pub mod usage_limits {
        pub(crate) use cfs_master_plan::usage_limits::*; pub use cfs_master_plan::usage_limits::{quotas, users};
    }
    pub mod volume {
        pub(crate) use cfs_master_plan::volume::*; pub use cfs_master_plan::volume::{DeletionStep, Facts, class_stats,
            count_by_media, counts_as_deleted, deletion_step, dentry_count, inode_count, is_writable_soon,
            may_be_removed, migrate_stats, sum_meta, used_by_media, used_bytes, wanted_data_partitions,
            writable_by_media};
    }
    pub mod zone_check {
        pub(crate) use cfs_master_plan::zone_check::*; pub use cfs_master_plan::zone_check::{zone_name};
    }
}
pub mod env {
    pub(crate) use cfs_master_env::*; pub use cfs_master_env::{Batch, BoxFuture, Clock, Durability, Elapsed, Entropy,
        Env, Io, Listener, Mono, Names, Network, Op, Purpose, Storage, Store, StoreError, Stream, TaskHandle, Tasks,
        Until, View, Wall, Whom};
    pub mod disks { pub(crate) use cfs_master_env::disks::*; pub use cfs_master_env::disks::{Disks, Hanging}; }
    #[cfg(feature = "production")]
    pub mod rocks {
        pub(crate) use cfs_master_env::rocks::*; pub use cfs_master_env::rocks::{RocksStorage, StoppedStore,
            write_portable};
    }
    pub mod saved { pub(crate) use cfs_master_env::saved::*; pub use cfs_master_env::saved::{text}; }
    pub mod storage {
        pub(crate) use cfs_master_env::storage::*; pub use cfs_master_env::storage::{Batch, Durability, Op, Pair,
            Storage, Store, StoreError, View, each_piece, piece_after};
    }
    #[cfg(any(feature = "production", feature = "simulation"))]
    pub mod tls {
        pub(crate) use cfs_master_env::tls::*; pub use cfs_master_env::tls::{Accepts, Files, Places, TlsError, client,
            secure, secure_for};
    }
    #[cfg(feature = "production")]
    pub mod tokio { pub(crate) use cfs_master_env::tokio::*; pub use cfs_master_env::tokio::{production}; }
    pub mod vital { pub(crate) use cfs_master_env::vital::*; pub use cfs_master_env::vital::{Vital}; }
}
pub mod raft {
    pub(crate) use cfs_master_raft::*; pub use cfs_master_raft::{Access, Change, Course, Draft, Entry, Guess, Member,
        MemberStatus, Membership, MembershipError, Options, Payload, Progress, ProposeError, Proposed, Raft, Reader,
        Refusal, Role, StartError, State, StateMachine, Status, Stopped, start, start_with};
    pub mod frame {
        pub(crate) use cfs_master_raft::frame::*; pub use cfs_master_raft::frame::{Frame, FrameError, FrameHeader,
            HEADER_LEN};
    }
    pub mod limits {
        pub(crate) use cfs_master_raft::limits::*; pub use cfs_master_raft::limits::{BODY_BYTES_TRUSTED, CHECK_INTERVAL,
            CLOCK_JUMP_MIN, COMMAND_BYTES_MAX, COMPLAINT_INTERVAL, DATA_NODE_RESERVED, DATA_PARTITION_SIZE_DEFAULT,
            FOLLOWER_APPLIES_EVERY, GIB, GROUP_VERSION, HANDOVER_TIMEOUT, HELLO_INTERVAL, HELLO_TIMEOUT, IDS_LEFT_OUT,
            INODE_MAX, LEADERLESS_SAID_AFTER, MEMBERSHIP_CHANGES_PENDING_MAX, NODE_LOADS_WITHIN, NODE_REPLY_TIMEOUT,
            NODE_TIMEOUT, PEER_QUEUE_BYTES_MAX, PROMOTION_LAG_MAX, PROPOSAL_BYTES_PENDING_MAX, PROPOSAL_DEADLINE,
            RAFT_BACKOFF_MAX, RAFT_BACKOFF_MIN, RAFT_CONNECTIONS_MAX, RAFT_CONNECT_TIMEOUT, RAFT_FRAME_BYTES_MAX,
            RAFT_FRAME_TIMEOUT, RAFT_IDLE_TIMEOUT, RAFT_PING_INTERVAL, RAFT_PONG_TIMEOUT, READS_GATHERED_FOR,
            READS_GATHERED_MAX, SNAPSHOT_ANSWER_TIMEOUT, SNAPSHOT_BYTES_MAX, SNAPSHOT_KEPT_FOR, SNAPSHOT_TIMEOUT,
            UNKNOWN_ADDRESSES_MAX, ZONE_NAME_BYTES_MAX, apply_backlog_bytes_max, apply_bytes_per_batch_max,
            audit_records_kept, autopilot_wait_secs, backup_compression, clean_task_kept, deletion_count_interval,
            deletions_at_a_time, deletions_per_round_max, emptied_disk_kept_secs, flash_empty_for_long_secs,
            flash_group_lost_after, freeze_after, heartbeats_at_a_time, http_bodies_bytes_max, http_body_bytes_free,
            ids_since_backup_max, lc_jobs_after, lc_scan_lost_after, log_cache_bytes_max, moves_at_a_time,
            moves_remembered, outcome_kept_for, peer_queue_max, pool_idle_max, proposals_pending_max, raft_inbox_max,
            raft_inflight_max, raft_inputs_per_round_max, raft_message_entries_bytes_max, reads_pending_max,
            records_per_commit_max, silent_node_avoided_for, snapshot_frame_bytes, tasks_per_round_max, tombstone_kept,
            waiting_for_leader_max};
        pub mod work {
            pub(crate) use cfs_master_raft::limits::work::*; pub use cfs_master_raft::limits::work::{Locked, lock,
                touch};
        }
    }
    pub mod message {
        pub(crate) use cfs_master_raft::message::*; pub use cfs_master_raft::message::{Claim, Envelope, Hello,
            HelloReply, PairRecord, SnapshotBegin, SnapshotEnd, SnapshotPairs, Standing, is_request, is_sound};
    }
}
pub mod marks {
    pub(crate) use cfs_master_base::marks::*; pub use cfs_master_base::marks::Mark;
    #[cfg(feature = "simulation")] pub use cfs_master_base::marks::listen;
}
