//! Proves that a copy is no worse than the old replicas. Its source may be damaged, and the copy would hide
//! that: its node computes new CRCs from the bytes that it receives.
//!
//! Those CRCs prove a large copy without a read, once they equal the stored CRCs of the old hosts. A small copy is
//! read instead, beside a replica that was not its source. The scrubber judges whatever differs.

mod crcs;

use super::extents::{Listing, at_risk, listed_extents};
use super::target::Target;
use super::verify_bytes::PIECE_BYTES;
use crate::master::replicas::compare::{Holes, Span, Use, compare};
use crate::master::replicas::replica::on;
use crate::master::scrub;
use crate::model::Phase;
use crate::model::own::move_details::Proof;
use crate::mutants::mutant;
use crate::plan::cluster::reports::Reports;
use crate::plan::integrity::origins::Origins;
use crate::plan::integrity::overdue;
use crate::plan::moves::gate::is_failing;
use crate::plan::moves::settling::is_deferred;
use crate::plan::waits::Reason;
use crate::wire::reply::ApiError;
use crate::wire::request::Extent;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::sync::SemaphorePermit;

const REPORTS_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Extents on which the scrubber is to compare all replicas.
pub(crate) struct Inquiry<'a> {
    /// The old hosts, and what they list.
    pub hosts: &'a [String],
    pub listings: &'a [Listing],
    pub extents: &'a [Extent],
    /// The hosts of the new and of the leaving replica, if any.
    pub new: Option<&'a String>,
    pub leaving: Option<&'a String>,
}

#[derive(Default)]
pub(crate) struct Ruling {
    pub bytes_read: u64,
    /// Why the move would make the partition worse.
    pub objection: Option<String>,
    /// The move is harmless only if a hole is a deletion: only the leaving replica has the page, or those that
    /// have it differ.
    pub assumes_deletion: bool,
}

pub(super) fn bytes(extents: &[Extent]) -> u64 {
    extents.iter().map(Extent::bytes).fold(0, u64::saturating_add)
}

/// Cuts extents into the pieces after which progress is noted.
fn pieces(extents: &[Extent]) -> Vec<&[Extent]> {
    let mut size = 0;
    let is_last = |it: &Extent| {
        size = if size >= PIECE_BYTES { it.bytes() } else { size + it.bytes() };
        size >= PIECE_BYTES
    };
    extents.split_inclusive(is_last).collect()
}

/// Reports whose restarts are on record. Those decide which extents are doubtful.
async fn reports_on_record(target: Target<'_>) -> Result<Reports, ApiError> {
    let master = target.master;
    if mutant!("a comparison precedes the record of restarts") {
        return Ok(master.reports());
    }
    while scrub::awaits_reports(master) {
        target.note_wait(Reason::NewMasterLeader);
        master.env.sleep(REPORTS_POLL_INTERVAL).await;
    }
    let reports = master.reports();
    scrub::restarts::record(master).await?;
    Ok(reports)
}

/// A comparison among the old hosts that can be read.
pub(super) struct Survey<'a> {
    pub target: Target<'a>,
    pub hosts: Vec<String>,
    pub listings: Vec<Listing>,
    pub proof: Proof,
}

impl<'a> Survey<'a> {
    /// Resumes the last one, unless its hosts have changed or restarted. After an error it leaves out failing disks.
    pub async fn begin(target: Target<'a>) -> Result<Self, ApiError> {
        let Target { master, mv, from } = target;
        let reports = reports_on_record(target).await?;
        let moment = master.moment();
        let (cluster, dp) =
            (moment.view(&reports), moment.state.data_partitions.get(&mv.partition));
        let has_failed = master.live().moves.progress(mv).memory.failed_at.is_some();
        let mut hosts = from.to_vec();
        hosts.retain(|it| !(has_failed && dp.is_some_and(|dp| is_failing(&cluster, dp, it))));
        let all = dp.iter().flat_map(|it| it.hosts.iter());
        let absent =
            Vec::from_iter(all.filter(|it| **it != mv.to.addr && !hosts.contains(it)).cloned());
        let mut witnesses =
            Vec::from_iter(hosts.iter().map(|it| (it.clone(), cluster.data_node(it).start_time)));
        witnesses.sort();
        target.remember(|it| {
            if it.witnesses != witnesses {
                it.proven.clear();
                it.has_awaited_crcs = false;
                it.witnesses = witnesses;
            }
        });
        let proof =
            Proof { is_made: true, is_complete: absent.is_empty(), absent, ..Proof::default() };
        Ok(Self { target, listings: target.replicas().listings(&hosts).await?, hosts, proof })
    }

    /// A host that has restarted may have lost an overwrite that is newer than the listed CRCs. They would then prove it right.
    fn check_witnesses(&self) -> Result<(), ApiError> {
        let (witnesses, reports) =
            (self.target.remember(|it| it.witnesses.clone()), self.target.master.reports());
        let has_restarted = |(host, started): &&(String, i64)| {
            reports.data_node(host).is_some_and(|it| it.start_time != *started)
        };
        match witnesses.iter().find(has_restarted) {
            Some((host, _)) => {
                Err(ApiError::internal(format!("{host} restarted during the comparison")))
            }
            None => Ok(()),
        }
    }

    pub fn leaving(&self) -> Option<usize> {
        self.hosts.iter().position(|it| *it == self.target.mv.from)
    }

    pub fn retain_unproven(&self, extents: &mut Vec<Extent>) {
        self.target.remember(|it| extents.retain(|extent| !it.proven.contains(&extent.id)));
    }

    /// What is not proven is read again by each retry, so it must not postpone the move's timeout.
    fn note_read<'e>(
        &self,
        bytes_read: u64,
        proven: impl Iterator<Item = &'e Extent>,
        how_far: Reason,
    ) {
        let proven = Vec::from_iter(proven.map(|it| it.id));
        match proven.is_empty() {
            true => self.target.note_wait(how_far),
            false => self.target.note_progress(how_far),
        }
        self.target.remember(|it| {
            it.bytes_read += bytes_read;
            it.proven.extend(proven);
        });
    }

    /// The extents whose CRCs may be right beside wrong bytes, or the reverse.
    fn doubtful(&self) -> BTreeSet<u64> {
        let (state, id) = (self.target.master.state(), self.target.mv.partition);
        let (overdue, dp) = (&state.scrubber().overdue, state.data_partitions.get(&id));
        let due = dp.and_then(|dp| overdue.due(dp));
        let since =
            due.and_then(
                |it| if it.deep && it.restart > 0 { Some(i64::MIN) } else { it.at_risk_since },
            );
        let mut all = since.map(|it| at_risk(&self.listings, it)).unwrap_or_default();
        // After restarts of unknown date a witness may share the source's loss, and only a CRC would show it.
        if dp.is_some_and(|dp| overdue.joint_restarts(dp).any(|it| it.at_risk_since.is_none()))
            && !mutant!("hosts with an unknown past vouch for each other")
        {
            for listing in &self.listings {
                all.extend(listing.extents.keys().filter(|id| listing.crc(**id) == 0));
            }
        }
        all.extend(state.damage.get(&id).iter().flat_map(|it| &it.findings).map(|it| it.extent));
        all
    }

    /// No old host stores another CRC.
    fn matches(&self, id: u64, crc: u32) -> bool {
        self.listings.iter().all(|it| [0, crc].contains(&it.crc(id)))
    }

    /// Leaves to a later scrub all extents that are not doubtful, unless this CRC of theirs differs.
    pub fn defer(&mut self, open: &mut Vec<Extent>, crc: impl Fn(&Extent) -> u32) {
        let doubtful = self.doubtful();
        open.retain(|it| {
            doubtful.contains(&it.id) || (crc(it) != 0 && !self.matches(it.id, crc(it)))
        });
        self.proof.is_complete = false;
    }

    /// Masters read only a few large partitions at a time. Side by side, all would end late.
    fn needs_turn(&self, extents: &[Extent]) -> bool {
        bytes(extents) > PIECE_BYTES && !self.target.master.has_verifiers(&self.hosts)
    }

    async fn await_turn(&self, extents: &[Extent]) -> Option<SemaphorePermit<'a>> {
        self.target.note_wait(Reason::Comparing { done: 0, all: bytes(extents) });
        self.needs_turn(extents).then(|| self.target.master.comparisons.long.acquire())?.await.ok()
    }

    /// A host that has all of the extent and is independent of its source: the leaving one if possible.
    fn witness(&self, origins: &Origins, extent: &Extent) -> Option<usize> {
        let at = self
            .leaving()
            .into_iter()
            .chain(0..self.hosts.len())
            .find(|at| self.hosts[*at] != extent.source)?;
        // The first host's timer may have copied it instead of the source.
        let is_independent = at > 0 && !origins.may_be_related([&self.hosts[at], &extent.source]);
        (is_independent && self.listings[at].bytes(extent.id) == extent.bytes()).then_some(at)
    }

    /// Strikes the extents that equal their witness and its CRC.
    async fn read_beside_witnesses(&self, open: &mut Vec<Extent>) -> Result<(), ApiError> {
        let (target, doubtful, all) = (self.target, self.doubtful(), bytes(open));
        let (state, id) = (target.master.state(), target.mv.partition);
        let Some(dp) = state.data_partitions.get(&id) else { return Ok(()) };
        let origins = Origins::of(&state, &overdue::with_last_copies(&state, id), dp);
        let mut done = 0;
        for (at, host) in self.hosts.iter().enumerate() {
            let is_own = |it: &&Extent| self.witness(&origins, it) == Some(at);
            let own = open.iter().filter(is_own).filter(|it| !doubtful.contains(&it.id));
            for piece in pieces(&Vec::from_iter(own.cloned())) {
                let spans = Vec::from_iter(piece.iter().flat_map(Span::all_of));
                let hosts = [target.addr().to_owned(), host.clone()];
                let (compared, read) =
                    compare(target.replicas(), &hosts, &spans, (Use::Move, Holes::First)).await?;
                let is_equal = |extent: &&Extent| {
                    compared.differences.is_empty()
                        && read.crc_of(extent).is_none_or(|crc| self.matches(extent.id, crc))
                };
                done += bytes(piece);
                self.note_read(
                    compared.bytes_read,
                    piece.iter().filter(is_equal),
                    Reason::Comparing { done, all },
                );
            }
        }
        self.retain_unproven(open);
        Ok(())
    }

    /// Has the scrubber compare these extents on all replicas, and store its findings.
    pub async fn inquire(mut self, open: &[Extent]) -> Result<Proof, ApiError> {
        let Target { master, mv, .. } = self.target;
        let _turn = self.await_turn(open).await;
        let mut done = 0;
        for extents in pieces(open) {
            self.check_witnesses()?;
            let inquiry = Inquiry {
                hosts: &self.hosts,
                listings: &self.listings,
                extents,
                new: Some(&mv.to.addr).filter(|it| !it.is_empty() && mv.phase != Phase::Leaving),
                leaving: self.leaving().map(|_| &mv.from),
            };
            let Ruling { bytes_read, objection, assumes_deletion } =
                scrub::inquiry::inquire(master, mv.partition, inquiry).await?;
            // The rest is read too, so that the next attempt knows every damaged source.
            let proven = extents.iter().filter(|_| objection.is_none() && !assumes_deletion);
            done += bytes(extents);
            self.note_read(bytes_read, proven, Reason::Comparing { done, all: bytes(open) });
            self.proof.objection = self.proof.objection.or(objection);
            self.proof.may_have_more |= assumes_deletion;
            self.proof.is_complete &= !assumes_deletion;
        }
        Ok(self.proof)
    }
}

/// `open`: the extents of the new replica, each with its source. `is_idle`: nothing was overwritten during the copy.
pub(super) async fn prove(
    target: Target<'_>,
    mut open: Vec<Extent>,
    is_idle: bool,
) -> Result<Proof, ApiError> {
    let mut survey = Survey::begin(target).await?;
    if survey.hosts.is_empty() {
        return Ok(survey.proof);
    }
    let Target { master, mv, .. } = target;
    // A damaged extent is no source, but it may be the longest.
    let leaving = survey.leaving().map(|at| &survey.listings[at]);
    if let Some(short) =
        open.iter().find(|it| leaving.is_some_and(|old| old.bytes(it.id) > it.bytes()))
    {
        let why = format!("{} has more of extent {} than the copy", mv.from, short.id);
        return Ok(Proof { objection: Some(why), ..survey.proof });
    }
    if is_deferred(mv.task, bytes(&open)) {
        let new =
            listed_extents(master, &mv.to.addr, mv.partition).await.map_err(on(&mv.to.addr))?;
        survey.defer(&mut open, |it| new.crc(it.id));
    } else {
        survey.await_crcs(&mut open).await?;
    }
    let turn = survey.await_turn(&open).await;
    survey.read_beside_witnesses(&mut open).await?;
    drop(turn);
    survey.await_old_crcs(&open, is_idle).await?;
    survey.inquire(&open).await
}
