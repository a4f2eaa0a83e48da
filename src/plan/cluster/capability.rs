//! Which behaviour of storage nodes needs which release of CubeFS.
//!
//! Every heartbeat shows its node's release, so that of a live node is known. A node that this
//! leader has not heard is not known to lack anything: work asks again at each step.

use crate::cluster::Cluster;
use crate::cluster::partition::Partition;
use crate::cluster::reports::Reports;
use crate::model::{MetaPartition, PartitionKind};
use crate::wire::release::Release;
use crate::wire::reply::ApiError;

/// A behaviour that the master relies on.
#[derive(Clone, Copy)]
pub struct Capability {
    since: Release,
    /// What needs it, for operators.
    purpose: &'static str,
}

const fn since(since: Release, purpose: &'static str) -> Capability {
    Capability { since, purpose }
}

/// A response repeats its task's `RequestID`.
pub const REQUEST_ID: Capability = since(Release::V3_4_0, "matching a report to its request");
/// A data replica reports its raft members.
const DATA_MEMBERS: Capability = since(Release::V3_4_0, "checking raft members");
/// A data replica skips a raft entry of an unknown type, instead of applying it as a write.
pub const SKIPS_ENTRIES: Capability = since(Release::V3_4_0, "resuming appends");
/// A meta node responds to a request for an applied index.
pub const META_PING: Capability = since(Release::V3_5_0, "measuring response times");
/// A node understands the packets of v3.5 clients, and the storage class of an inode.
const STORAGE_CLASSES: Capability = since(Release::V3_5_0, "joining replicas on newer nodes");
/// A packet can name the version of its protocol, and a node may refuse writes without it.
pub const PACKET_VERSION: Capability = since(Release::V3_5_0, "numbering an extent");
/// A data node reports the space on each disk.
pub const DISK_STATS: Capability = since(Release::V3_5_1, "reporting disks");
/// A meta replica reports its raft members.
const META_MEMBERS: Capability = since(Release::V3_5_2, "checking raft members");
/// A data node reports its lost disks.
pub const LOST_DISKS: Capability = since(Release::V3_5_2, "finding lost disks");
/// A data replica refuses appends and deletions on request, and reports that. Otherwise a [`crate::volumes::fence`]
/// stops them, but not those to an open file. So the only replica cannot leave: it may have just got one.
pub const REPAIRING_FLAG: Capability =
    since(Release::V3_5_2, "moving the only replica of a data partition");
/// A new data replica has an error of its own for a read beyond the end of a file, starts raft when it is told
/// to, and accepts an overwrite of no bytes.
pub const DIRECTED_START: Capability = since(Release::V3_5_2, "starting a new replica");
/// A data node that forwards a change of raft members to its leader responds with the leader's result.
pub const FORWARDED_RESULT: Capability = since(Release::V3_5_2, "forwarding a change of members");
/// A meta replica shows whether its raft runs, and what it has stored.
pub const RAFT_STATUS: Capability = since(Release::V3_5_2, "checking a meta replica");
/// A meta replica shows its commit index, which is 0 while it stores a snapshot.
pub const COMMIT_INDEX: Capability = since(Release::V3_4_0, "checking a meta replica");
/// That, and a data replica reports its raft members and can be paused and reloaded.
pub const MOVES: Capability = since(Release::V3_4_0, "moving or rebuilding a replica");

/// Replicas of this kind report their raft members.
pub fn members(kind: PartitionKind) -> Capability {
    match kind {
        PartitionKind::Data => DATA_MEMBERS,
        PartitionKind::Meta => META_MEMBERS,
    }
}

impl Capability {
    pub fn is_missing(self, reports: &Reports, addr: &str) -> bool {
        reports.old_nodes().get(addr).is_some_and(|it| self.is_missing_in(*it))
    }

    pub fn is_missing_in(self, release: Release) -> bool {
        release < self.since
    }

    /// # Errors
    /// One of the nodes lacks it.
    pub fn require(
        self,
        reports: &Reports,
        nodes: impl IntoIterator<Item = impl AsRef<str>>,
    ) -> Result<(), ApiError> {
        let old = nodes.into_iter().find(|it| self.is_missing(reports, it.as_ref()));
        old.map_or(Ok(()), |it| Err(self.refusal(it.as_ref())))
    }

    pub fn refusal(self, nodes: &str) -> ApiError {
        let Self { since, purpose } = self;
        ApiError::internal(format!("{purpose} needs CubeFS {since} or later: upgrade {nodes}"))
    }
}

/// May the partition get a new replica, in place of the one on `from` if that is not empty? A node
/// that is down leaves the raft group before the copy, so its release does not matter.
///
/// # Errors
/// A host is too old.
pub fn may_copy<P: Partition>(
    cluster: &Cluster<'_>,
    partition: &P,
    from: &str,
) -> Result<(), ApiError> {
    may_copy_among(cluster, P::KIND, partition.hosts().iter().map(String::as_str), from)
}

/// The same for a partition with these hosts.
pub(crate) fn may_copy_among<'a>(
    cluster: &Cluster<'_>,
    kind: PartitionKind,
    hosts: impl Iterator<Item = &'a str>,
    from: &str,
) -> Result<(), ApiError> {
    let takes_part = |host: &&str| {
        *host != from || cluster.reports.liveness(kind, host, cluster.now).is_active()
    };
    let hosts = Vec::from_iter(hosts.filter(takes_part));
    MOVES.require(cluster.reports, &hosts)?;
    match kind == PartitionKind::Data && hosts == [from] {
        true => REPAIRING_FLAG.require(cluster.reports, hosts),
        false => Ok(()),
    }
}

/// May the replicas on these hosts drop a raft member without a quorum?
///
/// # Errors
/// One is older than v3.6.0, which shows in its report.
pub fn may_force_meta(
    reports: &Reports,
    mp: &MetaPartition,
    hosts: &[String],
) -> Result<(), ApiError> {
    let is_old = |host: &&String| {
        mp.replica(reports, host).is_none_or(|it| it.contents.store_mode.is_none())
    };
    hosts.iter().find(is_old).map_or(Ok(()), |host| {
        let why = "changing the members of a meta partition without a quorum";
        Err(ApiError::internal(format!("{why} needs CubeFS v3.6.0 or later: upgrade {host}")))
    })
}

/// May `to` get a replica of a partition with these hosts?
///
/// # Errors
/// It is too old for what newer nodes may store and serve already. Or it is newer, and would panic
/// over the inodes of a v3.4.0 node, which have no storage class.
pub(crate) fn may_join<'a>(
    cluster: &Cluster<'_>,
    (kind, to): (PartitionKind, &str),
    mut hosts: impl Iterator<Item = &'a str>,
) -> Result<(), ApiError> {
    if cluster.reports.old_nodes().is_empty() {
        return Ok(());
    }
    let is_old = |addr: &str| STORAGE_CLASSES.is_missing(cluster.reports, addr);
    let has_old_host = hosts.any(is_old);
    if !has_old_host {
        return STORAGE_CLASSES.require(cluster.reports, [to]);
    }
    match kind == PartitionKind::Meta && !is_old(to) && !cluster.rules.legacy_media_type.is_valid()
    {
        true => Err(ApiError::internal(
            "a copy from a v3.4.0 meta node needs a media type: set legacyDataMediaType and dataMediaType, and then restart the newer meta nodes",
        )),
        false => Ok(()),
    }
}

/// An old node, for lists.
pub fn describe((addr, release): (&String, &Release)) -> String {
    format!("{addr} ({release} or older)")
}
