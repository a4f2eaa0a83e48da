//! What the checks of a volume find in its partitions of either kind.

use crate::cluster::partition::{Partition, is_lost, is_reported, life_of, lost_its_leader};
use crate::cluster::replica_life::Life;
use crate::cluster::reports::{Replica, Reports};
use crate::cluster::{Cluster, Moment};
use crate::ids::{PartitionId, VolumeId};
use crate::integrity::copies::is_complete;
use crate::model::{InternedList, MediaType, PartitionKind, PartitionStatus};
use crate::mutants::mutant;
use crate::volumes::margin::{Margins, of_places, quorum};
use imbl::OrdMap;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// A partition as clients and checks see it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Assessment {
    pub status: PartitionStatus,
    /// One per reported replica, in that order.
    pub replicas: Vec<ReplicaState>,
    /// Replicas on hosts that are known to live.
    pub live: usize,
    /// Replicas on hosts that a new leader has not heard of yet.
    pub unknown: usize,
    /// Address of the leader's node, when it is known and lives.
    pub leader: Option<Arc<str>>,
    /// The last meta partition of its volume lies on a full node, or holds more inodes than one
    /// partition should.
    pub wants_split: bool,
}

impl Assessment {
    /// The replica on one of these hosts is unavailable.
    pub fn has_unavailable(&self, hosts: &InternedList<String>) -> bool {
        let mut bad = self.replicas.iter().filter(|r| r.status == PartitionStatus::UNAVAILABLE);
        bad.any(|replica| hosts.iter().any(|host| **host == *replica.addr))
    }
}

/// A replica as clients and checks see it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaState {
    pub addr: Arc<str>,
    pub life: Life,
    pub status: PartitionStatus,
    pub is_leader: bool,
    /// Those reported and those that the master adds.
    pub read_only_reasons: u32,
}

impl ReplicaState {
    /// A dead replica is unavailable. One with an added reason is read-only.
    pub(crate) fn of<C>(replica: &Replica<C>, life: Life, added_reasons: u32) -> Self {
        let status = match replica.status {
            _ if life == Life::Dead => PartitionStatus::UNAVAILABLE,
            PartitionStatus::READ_WRITE if added_reasons != 0 => PartitionStatus::READ_ONLY,
            status => status,
        };
        Self {
            addr: replica.addr.clone(),
            life,
            status,
            is_leader: replica.is_leader && life == Life::Live,
            read_only_reasons: replica.read_only_reasons | added_reasons,
        }
    }
}

/// Whether the replica on `host` lives, from what is known of the reported `replicas`.
pub fn assessed_life<P: Partition>(
    cluster: &Cluster<'_>,
    replicas: &[ReplicaState],
    host: &str,
) -> Life {
    let replica = replicas.iter().find(|replica| *replica.addr == *host);
    replica.map_or_else(|| life_of::<P>(cluster, None, host), |replica| replica.life)
}

/// How many hosts have a replica that lives, and how many a new leader has not heard of yet.
pub(crate) fn count_assessed<P: Partition>(
    cluster: &Cluster<'_>,
    partition: &P,
    replicas: &[ReplicaState],
) -> (usize, usize) {
    let lives = partition.hosts().iter().map(|host| assessed_life::<P>(cluster, replicas, host));
    lives.fold((0, 0), |(live, unknown), life| match life {
        Life::Live => (live + 1, unknown),
        Life::Unknown => (live, unknown + 1),
        Life::Dead => (live, unknown),
    })
}

/// What keeps a partition from being well, the worst of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trouble {
    /// Too few replicas live to take writes.
    NoMajority,
    NoLeader,
    /// It works with fewer replicas than it should have.
    Short,
}

/// A partition that is not well.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Troubled {
    pub id: PartitionId,
    pub trouble: Trouble,
    /// Replicas that do not live.
    pub lacks: usize,
    /// When the first of these was last heard. Those that are still reported do not tell when they failed.
    pub since: Option<Duration>,
}

/// A host has no live replica, or the members of the raft group may be others than the hosts.
fn is_doubtful<P: Partition>(reports: &Reports, partition: &P, seen: &Assessment) -> bool {
    if mutant!("checks doubt no partition") {
        return false;
    }
    let (hosts, peers) = (partition.hosts(), partition.peers());
    let reported = partition.reported(reports).map_or(&[][..], |it| &it.replicas);
    hosts.len() != usize::from(partition.replica_num())
        || hosts.len() != seen.live + seen.unknown
        || hosts.len() != peers.len()
        || !peers.iter().all(|peer| partition.has_host(&peer.addr))
        || reported.iter().any(|replica| replica.local_peers.are_others())
}

/// What the checks of volumes found last.
pub type Found = OrdMap<(PartitionKind, VolumeId), Arc<Findings>>;

/// Result of the five-second check of a volume's partitions, one list per kind of alarm.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Findings {
    /// Another status or leader than at the last check.
    pub changed: Vec<PartitionId>,
    pub without_leader: Vec<PartitionId>,
    /// The number of live replicas is not `ReplicaNum`, and no move explains it.
    pub wrong_live_number: Vec<PartitionId>,
    /// The number of hosts is not `ReplicaNum`.
    pub wrong_host_number: Vec<PartitionId>,
    /// Hosts whose replica is missing.
    pub missing: Vec<(PartitionId, String)>,
    /// Replicas on nodes that are not hosts; their reports are dropped.
    pub strays: Vec<(PartitionId, String)>,
    /// The failures that all these partitions survive.
    pub margins: Margins,
    pub troubled: Vec<Troubled>,
    /// Troubled partitions with a host that is up and lacks its replica.
    pub lost: Vec<PartitionId>,
    /// How many partitions were checked.
    pub checked: usize,
    /// How many data partitions take writes, by medium.
    pub writable: BTreeMap<MediaType, usize>,
    /// How many partitions of either kind take clients' writes.
    pub take_writes: usize,
    /// The nodes that all writable data partitions lie on: appends need all hosts.
    pub needed: Vec<String>,
    /// All partitions of which record, raft group and nodes do not agree, and perhaps some more.
    pub doubtful: Vec<PartitionId>,
}

impl Findings {
    pub fn trouble_of(&self, id: PartitionId) -> Option<Troubled> {
        let at = self.troubled.binary_search_by_key(&id, |it| it.id).ok()?;
        Some(self.troubled[at])
    }

    /// Counts data partitions that take clients' writes, and that all lie on these nodes.
    pub(crate) fn add_writable<'a>(
        &mut self,
        count: usize,
        hosts: impl Iterator<Item = &'a String> + Clone,
    ) {
        if self.take_writes == 0 {
            self.needed = hosts.cloned().collect();
        } else if count > 0 {
            self.needed.retain(|it| hosts.clone().any(|host| host == it));
        }
        self.take_writes += count;
    }

    /// Adds what is wrong with a partition, and drops reports of replicas on nodes that are not
    /// hosts. `missing`: hosts whose replica is.
    pub(crate) fn add<P: Partition>(
        &mut self,
        moment: &Moment,
        reports: &mut Reports,
        partition: &P,
        seen: Assessment,
        missing: &[&str],
    ) {
        let id = partition.id();
        let wanted = usize::from(partition.replica_num());
        self.checked += 1;
        if seen.status == PartitionStatus::READ_WRITE && P::KIND == PartitionKind::Meta {
            self.take_writes += 1;
        }
        if is_doubtful(reports, partition, &seen) {
            self.doubtful.push(id);
        }
        let living = seen.live + seen.unknown;
        let is_no_copy = |it: &&ReplicaState| {
            it.life == Life::Live
                && !is_complete(&moment.state, (P::KIND, id), &it.addr)
                && partition.has_host(&it.addr)
        };
        let copies = living.saturating_sub(seen.replicas.iter().filter(is_no_copy).count());
        let (cluster, hosts) = (moment.view(reports), partition.hosts().len());
        let life = |host: &str| assessed_life::<P>(&cluster, &seen.replicas, host);
        // Most partitions have all their replicas or none, so the counts save a look at each.
        let is_copy = |host: &str| match copies {
            0 => false,
            _ if copies == hosts => true,
            _ => match life(host) {
                Life::Live => is_complete(&moment.state, (P::KIND, id), host),
                life => life == Life::Unknown,
            },
        };
        let mut margins = Margins::of(&cluster, partition, is_copy);
        let has_quorum = margins.nodes.working > 0
            || (living > 0 && quorum(partition, |host| life(host) != Life::Dead).holds());
        // Only then does it matter which hosts have them.
        if (2..hosts).contains(&copies) {
            margins.zones = of_places(&cluster, partition, |it| it.zone);
        }
        self.margins = self.margins.min(margins);
        let is_leaderless = lost_its_leader(&cluster, partition);
        if is_leaderless {
            self.without_leader.push(id);
        }
        let trouble = match living {
            _ if !has_quorum => Some(Trouble::NoMajority),
            _ if is_leaderless => Some(Trouble::NoLeader),
            _ if copies < wanted => Some(Trouble::Short),
            _ => None,
        };
        if let Some(trouble) = trouble {
            let reported = partition.reported(reports).map_or(&[][..], |it| &it.replicas);
            let dead = reported.iter().zip(&seen.replicas).filter(|(_, it)| it.life == Life::Dead);
            let silent =
                dead.filter(|it| !is_reported(&moment.view(reports), partition, &it.1.addr));
            let since = silent.map(|(replica, _)| replica.heard_at()).min();
            let lacks = wanted.saturating_sub(copies);
            self.troubled.push(Troubled { id, trouble, lacks, since });
            let is_live = |host: &&String| {
                seen.replicas.iter().any(|it| it.life == Life::Live && *it.addr == **host)
            };
            let mut others = partition.hosts().iter().filter(|host| !is_live(host));
            if others.any(|host| is_lost(&moment.view(reports), partition, host)) {
                self.lost.push(id);
            }
        }
        // A move adds its replica first.
        let is_moved = || moment.state.moves.contains_key(&(P::KIND, id));
        if living != wanted && !(living == wanted + 1 && is_moved()) {
            self.wrong_live_number.push(id);
        }
        if partition.hosts().len() != wanted {
            self.wrong_host_number.push(id);
        }
        self.missing.extend(missing.iter().map(|host| (id, (*host).to_owned())));
        let strays: Vec<&ReplicaState> =
            seen.replicas.iter().filter(|r| !partition.has_host(&r.addr)).collect();

        let now = Some((seen.status, seen.leader));
        let known = partition.reported(reports);
        let unchanged = known.is_some_and(|p| p.checked == now);
        let nothing_was_missing = known.is_none_or(|p| p.missing.is_empty());
        if unchanged && missing.is_empty() && strays.is_empty() && nothing_was_missing {
            return;
        }
        let kept = partition.reported_mut(reports);
        if !unchanged {
            kept.checked = now;
            self.changed.push(id);
        }
        kept.missing.retain(|(host, _)| missing.contains(&&**host));
        for host in missing {
            if !kept.missing.iter().any(|(known, _)| **known == **host) {
                kept.missing.push(((*host).into(), moment.wall_secs));
            }
        }
        for stray in strays {
            kept.remove_replica(&stray.addr);
            self.strays.push((id, stray.addr.to_string()));
        }
    }
}
