//! Lets verifiers strike from a scan the blocks that are equal on all replicas. Masters read the rest, so no
//! finding rests on a verifier's word.

use super::pace::Charges;
use super::scan::{Readers, Scan, Scanned};
use super::{Span, Use};
use crate::env::Purpose;
use crate::limits::PAGE;
use crate::master::Master;
use crate::master::replicas::replica::Replicas;
use crate::model::Reading;
use crate::mutants::mutant;
use crate::plan::cluster::reports::sum;
use crate::verifier::{self, BLOCK, Hashes, Order, hash};
use crate::wire::reply::ApiError;
use crate::wire::request::Extent;
use futures::future::join_all;
use futures::stream::{self, StreamExt};
use std::collections::BTreeMap;
use std::time::Duration;

const PINGS_AT_A_TIME: usize = 64;
const PING_TIMEOUT: Duration = Duration::from_secs(2);
/// A verifier that has timed out is not used for this time. It may still answer pings.
const BACKOFF: Duration = Duration::from_mins(5);

/// What this master knows of a node's verifier.
#[derive(Clone, Default)]
pub(crate) struct Standing {
    /// Why it is not used.
    pub error: Option<String>,
    pub bytes_hashed: u64,
    unused_until: Duration,
}

impl Master {
    /// By data node. Empty while verifiers are disabled.
    pub(crate) fn verifiers(&self) -> BTreeMap<String, Standing> {
        self.comparisons.verifiers.lock().clone()
    }

    pub(crate) fn has_verifiers<'a>(&self, hosts: impl IntoIterator<Item = &'a String>) -> bool {
        let all = self.comparisons.verifiers.lock();
        hosts.into_iter().all(|host| all.get(host).is_some_and(|it| it.error.is_none()))
    }
}

/// Finds out which verifiers can be used.
pub(crate) async fn ping_verifiers(master: &Master) {
    let (state, known) = (master.state(), &master.comparisons.verifiers);
    if state.scrubber().reading.verifier_port == 0 {
        return known.lock().clear();
    }
    known.lock().retain(|addr, _| state.data_node_by_addr(addr).is_some());
    let ping = |node: String| async move {
        let _ = ask(master, Order { node, ..Order::default() }).await;
    };
    let nodes = Vec::from_iter(state.data_nodes.values().map(|it| it.addr.clone()));
    stream::iter(nodes).for_each_concurrent(PINGS_AT_A_TIME, ping).await;
}

fn note(master: &Master, node: &str, outcome: Result<u64, &str>, backoff: Duration) {
    let (mut all, now) = (master.comparisons.verifiers.lock(), master.env.now().0);
    let it = all.entry(node.to_owned()).or_default();
    it.bytes_hashed = it.bytes_hashed.saturating_add(outcome.unwrap_or_default());
    if let (Err(why), None) = (outcome, &it.error) {
        tracing::warn!(
            node,
            why,
            "cannot use the verifier of a data node: masters read its replicas"
        );
    }
    if now >= it.unused_until {
        (it.error, it.unused_until) = (outcome.err().map(str::to_owned), now + backoff);
    }
}

async fn ask(master: &Master, order: Order) -> Option<Hashes> {
    let (env, state) = (&master.env, master.state());
    let Reading { verifier_port, verifier_key, .. } = &state.scrubber().reading;
    let (timeout, backoff) = match order.spans.is_empty() {
        true => (PING_TIMEOUT, Duration::ZERO),
        false => (verifier::TIMEOUT, BACKOFF),
    };
    let asked =
        env.until(env.now() + timeout, verifier::ask(env, *verifier_port, verifier_key, &order));
    let (outcome, backoff) =
        asked.await.map_or((Err("timeout".into()), backoff), |it| (it, Duration::ZERO));
    note(
        master,
        &order.node,
        outcome.as_ref().map(|it| it.bytes_read).map_err(|it| &**it),
        backoff,
    );
    outcome.ok()
}

/// The suspects of the result are what masters still have to read: everything, without verifiers.
pub(super) async fn narrow(
    replicas: Replicas<'_>,
    scan: &Scan,
    of: Use,
) -> Result<Scanned, ApiError> {
    let (master, hosts) = (replicas.master, &scan.hosts);
    let mut left = Scanned { suspects: scan.spans.clone(), ..Scanned::default() };
    if scan.bytes() <= (PAGE * hosts.len()) as u64 || !master.has_verifiers(hosts) {
        return Ok(left);
    }
    let (disks, mut charges) = (replicas.disks(hosts), Charges::new(master, scan.bytes()));
    charges.await_verifiers(of, &disks).await;
    if of == Use::Scrub {
        // Only the first reader of an extent learns that its file is gone.
        let normal = scan
            .spans
            .iter()
            .filter(|it| it.range.start == 0 && !Extent::SHARED.contains(&it.extent));
        let spans = normal.map(|it| Span { extent: it.extent, range: 0..1 }).collect();
        left.vanished = Scan { spans, ..scan.clone() }.run(&master.env).await?.vanished;
    }
    let seed = master.env.entropy.next_u64(Purpose::Request);
    let sample = sample(&scan.spans, seed);
    let spans =
        Vec::from_iter(scan.spans.iter().chain([&sample]).map(|it| (it.extent, it.range.clone())));
    let asked = hosts.iter().cloned().zip(disks).map(|(node, disk)| {
        ask(master, Order { node, disk, partition: scan.partition, seed, spans: spans.clone() })
    });
    let Some(answers) = join_all(asked).await.into_iter().collect::<Option<Vec<_>>>() else {
        return Ok(left);
    };
    left.bytes_read = sum(answers.iter().map(|it| it.bytes_read)).min(scan.bytes());
    charges.settle(left.bytes_read);
    if are_right(replicas, scan, (&sample, seed), &answers).await?
        || mutant!("verifiers are trusted")
    {
        left.suspects = unequal(&scan.spans, &answers);
        for (Span { extent, range }, crcs) in scan.spans.iter().zip(&answers[0].crcs) {
            let blocks = range.clone().step_by(BLOCK).map(|offset| (*extent, offset));
            left.crcs.extend(blocks.zip(crcs.iter().copied()));
        }
    }
    Ok(left)
}

/// A random page.
fn sample(spans: &[Span], random: u64) -> Span {
    let (Span { extent, range }, page) =
        (&spans[(random >> 32) as usize % spans.len()], PAGE as u64);
    let start = range.start + random % (range.end - range.start).div_ceil(page) * page;
    Span { extent: *extent, range: start..range.end.min(start + page) }
}

/// Verifiers with the same defect would agree, so the leader hashes the sample too.
async fn are_right(
    replicas: Replicas<'_>,
    scan: &Scan,
    (sample, seed): (&Span, u64),
    answers: &[Hashes],
) -> Result<bool, ApiError> {
    let mut readers = Readers::new(&replicas.master.env, replicas.id, &scan.hosts);
    let read = readers.read(sample.extent, sample.range.clone(), &mut 0).await?;
    let mut are_right = true;
    for ((host, read), answer) in scan.hosts.iter().zip(read).zip(answers) {
        let ours = read.map(|it| vec![hash(&it.bytes, seed)]);
        if ours.as_ref().is_some_and(|it| Some(it) != answer.spans.get(scan.spans.len())) {
            let why = "its hash of a sample was wrong, or a client overwrote that page meanwhile";
            note(replicas.master, host, Err(why), Duration::ZERO);
            are_right = false;
        }
        are_right &= ours.is_some();
    }
    Ok(are_right)
}

/// The blocks that do not have the same hash in all answers.
fn unequal(spans: &[Span], answers: &[Hashes]) -> Vec<Span> {
    let mut left: Vec<Span> = Vec::new();
    for (n, Span { extent, range }) in spans.iter().enumerate() {
        for (block, start) in range.clone().step_by(BLOCK).enumerate() {
            let hash = |it: &Hashes| it.spans.get(n)?.get(block).copied();
            if answers.iter().all(|it| hash(it).is_some() && hash(it) == hash(&answers[0])) {
                continue;
            }
            let end = range.end.min(start + BLOCK as u64);
            match left.last_mut() {
                Some(last) if block > 0 && (last.extent, last.range.end) == (*extent, start) => {
                    last.range.end = end
                }
                _ => left.push(Span { extent: *extent, range: start..end }),
            }
        }
    }
    left
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_blocks_with_the_same_hash_everywhere_are_struck() {
        const B: u64 = BLOCK as u64;
        let span = |extent, range| Span { extent, range };
        let answer = |blocks: &[u64]| Hashes { spans: vec![blocks.to_vec()], ..Hashes::default() };
        let answers = [answer(&[1, 2, 3, 4]), answer(&[1, 9, 3, 4]), answer(&[1, 2, 3])];
        assert_eq!(
            unequal(&[span(7, 0..4 * B + 5), span(8, 0..1)], &answers),
            [span(7, B..2 * B), span(7, 3 * B..4 * B + 5), span(8, 0..1)]
        );
    }
}
