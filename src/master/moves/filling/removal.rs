//! Compares a data replica that is not replaced with those that stay.

use super::extents::{bytes_up_to, last_extent};
use super::numbering;
use super::survivors::{Survey, bytes};
use super::target::Target;
use super::verify::store;
use crate::master::nodes::fresh::report_now;
use crate::master::replicas::replica::on;
use crate::model::own::move_details::Proof;
use crate::model::{PartitionKind, Settling, Task};
use crate::mutants::mutant;
use crate::plan::integrity::origins::Origins;
use crate::plan::integrity::overdue;
use crate::plan::moves::Reached;
use crate::plan::moves::precedence::is_automatic;
use crate::plan::moves::settling::quickly_read_bytes;
use crate::wire::reply::ApiError;
use crate::wire::request::Extent;
use std::time::Duration;

/// An append has reached all hosts after this time. Sizes are compared so many times, because a deletion
/// reaches them one by one too.
const IN_FLIGHT_FOR: Duration = Duration::from_secs(1);
const TRIES: u32 = 10;

/// Stores the proof in the move, which ends this step. The gate decides what follows from it.
pub(crate) async fn compare(target: Target<'_>) -> Result<Reached, ApiError> {
    let Target { master, mv, .. } = target;
    let mut survey = Survey::begin(target).await?;
    let Some(leaving) = survey.leaving() else {
        return store(target, Settling::default(), survey.proof).await;
    };
    let mut staying = survey.hosts.clone();
    staying.remove(leaving);
    survey.proof.heirs.extend(
        target.remember(|it| it.witnesses.clone()).into_iter().filter(|it| it.0 != mv.from),
    );

    let mut open = Vec::from_iter(survey.listings[leaving].extents.values().cloned());
    let state = master.state();
    let dp = state.data_partitions.get(&mv.partition);
    let has_two_sources = |dp| {
        let overdue = overdue::with_last_copies(&state, mv.partition);
        !Origins::of(&state, &overdue, dp).may_share_source(&staying)
    };
    // Two replicas that stay can prove each other later, while the backup is kept.
    if mv.task == Task::Remove
        && !is_automatic(mv)
        && staying.len() > 1
        && bytes(&open) > quickly_read_bytes()
        && (dp.is_some_and(|it| has_two_sources(it)) || mutant!("a copy vouches for its source"))
    {
        survey.defer(&mut open, |it| it.crc);
    }
    survey.retain_unproven(&mut open);
    let mut proof = survey.inquire(&open).await?;
    if !open.is_empty() {
        // The gate has to see a restart during the comparison.
        report_now(master, staying.iter().map(|it| (PartitionKind::Data, it.clone())).collect())
            .await;
    }
    if proof.objection.is_none() {
        compare_sizes(target, &staying, &mut proof).await?;
    }
    // A new replica has got its counter with its verification.
    if proof.objection.is_none() && mv.task == Task::Remove {
        numbering::hand_over(target).await?;
    }
    store(target, Settling::default(), proof).await
}

/// A client that opened a file before the others became hosts appends to the old replica alone.
async fn compare_sizes(
    target: Target<'_>,
    staying: &[String],
    proof: &mut Proof,
) -> Result<(), ApiError> {
    let (replicas, from) = (target.replicas(), &target.mv.from);
    for _ in 0..TRIES {
        let old = replicas.listings(std::slice::from_ref(from)).await?.remove(0);
        let others = replicas.listings(staying).await?;
        let is_kept = |it: &Extent| others.iter().any(|other| other.bytes(it.id) >= it.bytes());
        if old.extents.values().all(is_kept)
            && (old.is_complete || is_sum_kept(target, staying).await?)
        {
            // The extents that are growing count only in the sum, where other appends can hide a small gap.
            proof.may_have_more |= !old.is_complete;
            return Ok(());
        }
        target.master.env.sleep(IN_FLIGHT_FOR).await;
    }
    proof.objection = Some(format!("{from} has more bytes than any replica that would stay"));
    Ok(())
}

async fn is_sum_kept(
    Target { master, mv, .. }: Target<'_>,
    staying: &[String],
) -> Result<bool, ApiError> {
    let (last, bytes) = last_extent(master, &mv.from, mv.partition).await.map_err(on(&mv.from))?;
    for host in staying {
        if bytes_up_to(master, host, mv.partition, last).await.map_err(on(host))? >= bytes {
            return Ok(true);
        }
    }
    Ok(false)
}
