//! Procedures of the manual that have one right outcome and few variants, under the checks of every run.

mod cache;
mod meta;
mod meta_drains;
mod node_sets;
mod placement;
mod races;
mod reasons;
mod repairs;
mod tickets;

use cfs_sim::run::operations::{Judged, desk::Desk};
use cfs_sim::run::setup::chores::of_chores;
use cfs_sim::run::setup::options::Options;
use futures::future::LocalBoxFuture;

type Procedure = fn(&mut Desk) -> LocalBoxFuture<'_, Judged>;

/// Runs it on the first clusters that fit.
fn holds(clusters: usize, fits: fn(&Options) -> bool, procedure: Procedure) {
    for options in (1..).map(of_chores).filter(fits).take(clusters) {
        let seed = options.seed;
        let judged = cfs_sim::world::run(seed, move |world| async move {
            let mut desk = Desk::founded(world, &options).await?;
            procedure(&mut desk).await?;
            desk.ends_well().await
        });
        assert_eq!(judged, Ok(()), "seed {seed}");
    }
}

/// Each zone has one node set.
fn plain(options: &Options) -> bool {
    options.config["nodeSetCap"] != 4
}

#[test]
fn clients_are_sent_to_the_flash_nodes_of_active_groups() {
    holds(1, plain, |desk| Box::pin(cache::cache(desk)));
}

#[test]
fn one_of_two_concurrent_requests_wins() {
    holds(2, plain, |desk| Box::pin(races::race(desk)));
}

#[test]
fn why_names_the_cause_of_a_read_only_partition() {
    holds(1, plain, |desk| Box::pin(reasons::explain(desk)));
}

#[test]
fn a_replica_count_is_repaired_only_if_that_is_enabled() {
    holds(6, plain, |desk| Box::pin(repairs::repair_replicas(desk)));
}

#[test]
fn a_route_needs_a_ticket_that_allows_it() {
    holds(3, plain, |desk| Box::pin(tickets::authenticate(desk)));
}

#[test]
fn node_sets_are_chosen_by_their_selector() {
    holds(8, |it| it.config["nodeSetCap"] == 4, |desk| Box::pin(node_sets::select_sets(desk)));
}

#[test]
fn a_leader_without_reports_places_by_its_records() {
    holds(1, plain, |desk| Box::pin(placement::place_unheard(desk)));
}

#[test]
fn configuration_keys_shape_a_volume() {
    holds(3, plain, |desk| Box::pin(placement::place_by_keys(desk)));
}

#[test]
fn no_partition_mixes_media() {
    holds(1, |it| it.hdd_nodes > 0, |desk| Box::pin(placement::tier(desk)));
}

#[test]
fn replicas_follow_their_volume_to_another_zone() {
    holds(1, |it| it.zones == 2, |desk| Box::pin(placement::change_zone(desk)));
}

#[test]
fn a_full_meta_partition_is_split() {
    holds(3, plain, |desk| Box::pin(meta::split(desk)));
}

#[test]
fn a_balance_plan_relieves_a_meta_node() {
    holds(3, plain, |desk| Box::pin(meta::balance(desk)));
}

#[test]
fn a_meta_drain_outlasts_a_lack_of_room_and_a_deleted_volume() {
    holds(2, plain, |desk| Box::pin(meta_drains::waits_for_room(desk)));
}

#[test]
fn a_meta_drain_moves_late_replicas() {
    holds(
        2,
        |it| plain(it) && it.zones == 1,
        |desk| Box::pin(meta_drains::moves_what_its_plan_lacks(desk)),
    );
}

#[test]
fn a_meta_drain_repeats_no_cancelled_move() {
    holds(2, |it| !plain(it), |desk| Box::pin(meta_drains::repeats_no_cancelled_move(desk)));
}
