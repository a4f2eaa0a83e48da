//! The codes of health problems. Their texts stay the same in all releases.

use std::fmt;

macro_rules! codes {
    ($($Name:ident = $text:literal,)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize)]
        pub enum Code {
            $(#[serde(rename = $text)] $Name,)*
        }

        impl Code {
            pub const ALL: &[Self] = &[$(Self::$Name,)*];

            pub fn text(self) -> &'static str {
                match self {
                    $(Self::$Name => $text,)*
                }
            }
        }
    };
}

codes! {
    PartitionNoMajority = "PARTITION_NO_MAJORITY",
    PartitionNoLeader = "PARTITION_NO_LEADER",
    PartitionShort = "PARTITION_SHORT",
    Restored = "RESTORED",
    NodeDown = "NODE_DOWN",
    MasterDown = "MASTER_DOWN",
    DiskBroken = "DISK_BROKEN",
    NodeFull = "NODE_FULL",
    NodeClock = "NODE_CLOCK",
    MasterClock = "MASTER_CLOCK",
    MoveWaits = "MOVE_WAITS",
    NewLeader = "NEW_LEADER",
    ReplicaDamaged = "REPLICA_DAMAGED",
    ReplicasDiffer = "REPLICAS_DIFFER",
    MasterVersion = "MASTER_VERSION",
    VolumeNoWrites = "VOLUME_NO_WRITES",
    VolumeFull = "VOLUME_FULL",
    VolumeNearlyFull = "VOLUME_NEARLY_FULL",
    VolumeZones = "VOLUME_ZONES",
    DiskFull = "DISK_FULL",
    ReplicaLost = "REPLICA_LOST",
    ReplicaUnrecorded = "REPLICA_UNRECORDED",
    NodeHeld = "NODE_HELD",
    NodeWrongId = "NODE_WRONG_ID",
    FlashNodeDown = "FLASH_NODE_DOWN",
    FlashGroupDown = "FLASH_GROUP_DOWN",
    LcNodeDown = "LC_NODE_DOWN",
    BackupOld = "BACKUP_OLD",
    CertificateExpires = "CERTIFICATE_EXPIRES",
    CertificateExpired = "CERTIFICATE_EXPIRED",
    ClusterName = "CLUSTER_NAME",
    AutopilotHeld = "AUTOPILOT_HELD",
    AutopilotBlocked = "AUTOPILOT_BLOCKED",
    AutopilotAdvice = "AUTOPILOT_ADVICE",
    NodeFrozen = "NODE_FROZEN",
    ScrubOverdue = "SCRUB_OVERDUE",
    ExtentsAbsent = "EXTENTS_ABSENT",
    MasterStandby = "MASTER_STANDBY",
    NodeSlow = "NODE_SLOW",
    DiskSlow = "DISK_SLOW",
    NodeFlapping = "NODE_FLAPPING",
    ZoneNames = "ZONE_NAMES",
    MetaReplicasDiffer = "META_REPLICAS_DIFFER",
    DataCorrupt = "DATA_CORRUPT",
    ClusterStarting = "CLUSTER_STARTING",
    MasterNotJoined = "MASTER_NOT_JOINED",
    VolumeOldClient = "VOLUME_OLD_CLIENT",
    NodeVersion = "NODE_VERSION",
    LeaderOverloaded = "LEADER_OVERLOADED",
    NodeOutOfMemory = "NODE_OUT_OF_MEMORY",
    MasterDiskFull = "MASTER_DISK_FULL",
    MetaRangeOverrun = "META_RANGE_OVERRUN",
    ReplicaStuck = "REPLICA_STUCK",
    PartitionNoWrites = "PARTITION_NO_WRITES",
    ProbesPending = "PROBES_PENDING",
    PowerLoss = "POWER_LOSS",
}

impl Code {
    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|it| it.text() == text)
    }

    /// Each of its cases is a partition that lacks replicas, a leader or writes.
    pub fn is_of_partitions(self) -> bool {
        matches!(
            self,
            Self::PartitionNoMajority
                | Self::PartitionNoLeader
                | Self::PartitionNoWrites
                | Self::PartitionShort
        )
    }

    pub fn is_of_autopilot(self) -> bool {
        matches!(self, Self::AutopilotHeld | Self::AutopilotBlocked | Self::AutopilotAdvice)
    }
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.text())
    }
}
