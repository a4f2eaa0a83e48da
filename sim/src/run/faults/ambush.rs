//! Failovers at marks, for runs that have no schedule of faults.

use crate::run::setup::cluster::Cluster;
use crate::tally;
use cfs_master::marks;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

/// The chance that a mark is hit when it is first reached.
const PER_MILLE: u64 = 300;

#[derive(Clone, Copy, Default, PartialEq)]
enum Stage {
    #[default]
    Idle,
    Armed,
    Struck,
}

#[derive(Default)]
pub struct Ambush(Arc<Mutex<Stage>>);

impl Ambush {
    /// Listens to the marks of this run from now on, and counts them.
    pub fn new(cluster: &Cluster) -> Self {
        let (it, cluster) = (Self::default(), cluster.clone());
        let (stage, luck) =
            (it.0.clone(), Mutex::new((cluster.world().stream(&["ambush"]), BTreeSet::new())));
        marks::follow(move |mark| {
            tally::count(format!("reached/{mark:?}"));
            let (mut stage, (stream, seen)) =
                (stage.lock().expect("lock"), &mut *luck.lock().expect("lock"));
            if *stage == Stage::Armed && seen.insert(mark) && stream.chance(PER_MILLE) {
                *stage = Stage::Struck;
                tally::count(format!("aimed/{mark:?}"));
                let hit = cluster.clone();
                cluster.world().call(cluster.world().now(), move || hit.fail_over());
            }
        });
        it
    }

    pub fn arm(&self) {
        *self.0.lock().expect("lock") = Stage::Armed;
    }

    /// Returns whether the leader was hit since [`Self::arm`].
    pub fn disarm(&self) -> bool {
        std::mem::take(&mut *self.0.lock().expect("lock")) == Stage::Struck
    }
}
