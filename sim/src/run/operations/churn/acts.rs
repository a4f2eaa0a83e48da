//! The requests and faults of a churn.

use super::{DOWN_AFTER, Judged, REPORTED_WITHIN, Run, VOLUME};
use crate::nodes::Kind;
use crate::run::clients::request::AUTH_KEY;
use crate::run::setup::churn::Act;
use cfs_master::model::Phase;
use serde_json::json;
use std::time::Duration;

/// A copy at this pace outlasts its request.
const PAGE_TAKES: Duration = Duration::from_secs(20);

impl Run<'_> {
    pub(super) async fn perform(&mut self, act: Act, position: usize) -> Judged {
        let mut hosts = self.hosts();
        let first = position % hosts.len();
        hosts.rotate_left(first);
        self.desk.say(format!("churn: {act:?} of partition {} on {hosts:?}", self.id));
        crate::tally::count(format!("churn/{act:?}"));
        match self.request(act, &hosts[0], position) {
            Some(request) => drop(self.desk.ask(&request).await),
            None => self.inject(act, &hosts).await?,
        }
        Ok(())
    }

    fn request(&self, act: Act, host: &str, position: usize) -> Option<String> {
        let id = self.id;
        let update = |count: u8| {
            format!(
                "/vol/update?name={VOLUME}&authKey={AUTH_KEY}&replicaNum={count}&followerRead=true"
            )
        };
        Some(match act {
            Act::Move => format!("/dataPartition/decommission?id={id}&addr={host}"),
            Act::MoveMeta => {
                let (id, hosts) = self.desk.holders(Kind::Meta, VOLUME).pop_first()?;
                format!("/metaPartition/decommission?id={id}&addr={}", hosts.get(position)?)
            }
            Act::DrainDisk => {
                format!(
                    "/disk/decommission?addr={host}&disk={}&diskDisable=false",
                    self.disk(host)?
                )
            }
            Act::Delete => format!("/dataReplica/delete?id={id}&addr={host}"),
            Act::Add => format!("/dataReplica/add?id={id}&addr={}", self.free_node(host)?),
            Act::Raise => update(self.wanted() + 1),
            Act::Lower => update(self.wanted() - 1),
            Act::Cancel => {
                format!("/moves/cancel?number={}&force={}", self.moving()?.number, position == 0)
            }
            _ => return None,
        })
    }

    async fn inject(&mut self, act: Act, hosts: &[String]) -> Judged {
        let host = &hosts[0];
        // Other clusters have only one spare node in a zone.
        let may_lose = self.lost.is_none() && hosts.len() > 1 && self.desk.options.zones == 1;
        match act {
            Act::Failover => {
                self.desk.fail_over();
                self.desk.pass(REPORTED_WITHIN).await?;
            }
            Act::SlowCopies => self.slow_down(Some(PAGE_TAKES)),
            Act::FullMetaDisks => self.fill_meta_disks(true),
            Act::PowerLoss | Act::IoErrors => self.armed = Some(act),
            Act::Restart if may_lose => {
                let other = self.desk.host_of(&hosts[1]);
                self.desk.cluster.world().pause(other);
                self.desk.stop(host);
                self.desk.start(host);
                self.desk.pass(DOWN_AFTER + REPORTED_WITHIN).await?;
                self.desk.cluster.world().resume(other);
            }
            Act::Death if may_lose => {
                self.lost = Some((host.clone(), self.desk.held(host, None)));
                self.desk.stop(host);
            }
            Act::LostReplica if may_lose => {
                self.lost = Some((host.clone(), [self.id].into()));
                self.desk.fleet().lose_replica(host, self.id);
            }
            // An old node would not report it.
            Act::LostDisk if may_lose && !self.desk.fleet().is_old(host) => {
                let Some(disk) = self.disk(host) else { return Ok(()) };
                self.lost = Some((host.clone(), self.desk.held(host, Some(&disk))));
                self.desk.fleet().lose_disk(host, &disk);
            }
            _ => {}
        }
        Ok(())
    }

    /// A broken disk is replaced once the new replica has left it.
    pub(super) fn hit_target(&mut self) {
        let (fleet, id) = (self.desk.fleet(), self.id);
        self.broken.take_if(|it| !fleet.serves(it, id)).iter().for_each(|it| fleet.truth(it));
        let Some(mv) = self.moving() else { return };
        let target = &mv.to.addr;
        // The I/O errors would replace the node's report of its lost disk.
        let may_break = self.broken.is_none() && self.lost.iter().all(|it| it.0 != *target);
        match (self.armed, mv.phase) {
            (Some(Act::PowerLoss), Phase::Repairing) if fleet.bytes_on_disk(target, id) > 0 => {
                self.desk.stop(target);
                fleet.lose_unsynced(target, id);
                self.desk.start(target);
            }
            (Some(Act::IoErrors), Phase::Priming | Phase::Repairing) if may_break => {
                fleet.fail_io(target, id);
                let errors = json!([{"DiskPath": self.disk(target), "TotalPartitionCnt": 100, "DiskErrPartitionList": [id]}]);
                let node = [("BadDiskStats".to_owned(), errors)];
                let replica = [("PartitionStatus".to_owned(), json!(-1))];
                fleet.report(target, node.into_iter().collect(), replica.into_iter().collect(), id);
                self.broken = Some(target.clone());
            }
            _ => return,
        }
        self.armed = None;
    }

    pub(super) fn slow_down(&self, page_takes: Option<Duration>) {
        let fleet = self.desk.fleet();
        fleet.addrs().iter().for_each(|addr| fleet.copy_slowly(addr, page_takes));
    }

    pub(super) fn fill_meta_disks(&self, are_full: bool) {
        let fleet = self.desk.fleet();
        fleet.addrs().iter().for_each(|addr| fleet.fail_to_store(addr, are_full));
    }

    fn disk(&self, host: &str) -> Option<String> {
        self.desk.fleet().held(host).remove(&self.id)
    }

    /// In the zone of `host`. The last one to leave comes first.
    fn free_node(&self, host: &str) -> Option<String> {
        let (hosts, zone) = (self.hosts(), self.desk.fleet().zone_of(host));
        let nodes = self.desk.nodes(Kind::Data).into_iter();
        let free = nodes.filter(|it| it.zone == zone && !hosts.contains(&it.addr));
        free.map(|it| it.addr).max_by_key(|it| self.known.get(it))
    }
}
