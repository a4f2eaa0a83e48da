//! When each fault of a schedule begins and ends: by the clock, or when a master reaches a mark.

use crate::run::faults::fault::{Fault, Planned};
use crate::tally;
use crate::world::{HostId, World, running_host};
use cfs_master::marks::{self, Branch};
use cfs_master::state::State;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::Notify;

/// What is due of the fault with this number.
pub enum Due {
    /// `at`: the mark, and the host that has reached it.
    Begin {
        n: usize,
        lasts: Duration,
        at: Option<(Branch, Option<HostId>)>,
    },
    End {
        n: usize,
    },
}

/// Of two at the same time, an end comes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Edge {
    End,
    Wait,
    Begin,
}

#[derive(Default)]
struct Aims {
    waiting: BTreeMap<usize, Option<Branch>>,
    hit: BTreeSet<Branch>,
    fired: Vec<(usize, Branch, Option<HostId>)>,
}

impl Aims {
    /// Fires the first fault that waits for this mark. False: there is none.
    fn reach(&mut self, mark: Branch, host: Option<HostId>) -> bool {
        let is_new = !self.hit.contains(&mark);
        let wants = |(_, aim): &(&usize, &Option<Branch>)| aim.map_or(is_new, |aim| aim == mark);
        let Some(n) = self.waiting.iter().find(wants).map(|(n, _)| *n) else { return false };
        self.waiting.remove(&n);
        self.hit.insert(mark);
        self.fired.push((n, mark, host));
        true
    }
}

pub struct Timeline<'a> {
    world: World,
    schedule: &'a [Planned],
    edges: BTreeSet<(Duration, Edge, usize)>,
    aims: Arc<(Mutex<Aims>, Notify)>,
}

impl<'a> Timeline<'a> {
    /// Listens to the marks of this run from now on, and counts them.
    pub fn new(world: World, schedule: &'a [Planned]) -> Self {
        let mut edges = BTreeSet::new();
        for (n, planned) in schedule.iter().enumerate() {
            edges.extend(planned.aim.map(|_| (planned.at, Edge::Wait, n)));
            edges.insert((planned.at + waits(planned), Edge::Begin, n));
        }
        let aims: Arc<(Mutex<Aims>, Notify)> = Arc::default();
        let heard = aims.clone();
        marks::follow(move |mark| {
            tally::count(format!("reached/{mark:?}"));
            if heard.0.lock().expect("lock").reach(mark, running_host()) {
                tally::count(format!("aimed/{mark:?}"));
                heard.1.notify_one();
            }
        });
        Self { world, schedule, edges, aims }
    }

    /// Waits for the next beginning or end. `None`: all faults have ended.
    pub async fn next(&mut self) -> Option<Due> {
        loop {
            let fired = self.aims.0.lock().expect("lock").fired.pop();
            if let Some((n, mark, host)) = fired {
                return Some(self.begin(n, Some((mark, host))));
            }
            let (at, edge, n) = *self.edges.first()?;
            tokio::select! {
                biased;
                () = self.aims.1.notified() => continue,
                () = self.world.sleep_until(at) => self.edges.pop_first(),
            };
            match edge {
                Edge::End => return Some(Due::End { n }),
                Edge::Begin => return Some(self.begin(n, None)),
                Edge::Wait => {
                    let mark = self.schedule[n].aim.and_then(|aim| aim.mark);
                    self.aims.0.lock().expect("lock").waiting.insert(n, mark);
                }
            }
        }
    }

    fn begin(&mut self, n: usize, at: Option<(Branch, Option<HostId>)>) -> Due {
        let planned = &self.schedule[n];
        let (latest, lasts) = (planned.at + waits(planned), planned.lasts - waits(planned));
        self.aims.0.lock().expect("lock").waiting.remove(&n);
        self.edges.remove(&(latest, Edge::Begin, n));
        self.edges.insert((self.world.now().min(latest) + lasts, Edge::End, n));
        Due::Begin { n, lasts, at }
    }
}

fn waits(planned: &Planned) -> Duration {
    planned.aim.map_or(Duration::ZERO, |aim| aim.within.min(planned.lasts))
}

/// At a mark, a fault of a storage node hits a node of the move that changed last. `nodes`: the addresses
/// by position; `number` chooses.
pub fn near_a_move(fault: Fault, state: &State, nodes: &[String], number: usize) -> Fault {
    let Some((key, mv)) = state.moves.iter().max_by_key(|(_, mv)| mv.since) else { return fault };
    let mut near = crate::checks::copies::counted(state, *key);
    near.push(mv.to.addr.clone());
    let position = nodes.iter().position(|addr| *addr == near[number % near.len()]);
    position.map_or(fault, |position| fault.on_node(position as u64))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::faults::fault::{Aim, Target};

    #[test]
    fn a_fault_begins_at_its_mark_or_when_its_wait_is_over() {
        let secs = Duration::from_secs;
        let aimed = move |at, mark| Planned {
            at: secs(at),
            lasts: secs(12),
            fault: Fault::Pause { who: Target::Leader },
            aim: Some(Aim { mark, within: secs(10) }),
        };
        let seen = crate::world::run(1, move |world| async move {
            let schedule = [aimed(1, Some(Branch::TermEnds)), aimed(2, None), aimed(3, None)];
            let mut timeline = Timeline::new(world.clone(), &schedule);
            for (at, mark) in
                [(4, Branch::TermBegins), (5, Branch::TermBegins), (7, Branch::TermEnds)]
            {
                world.call(secs(at), move || mark.reach());
            }
            let mut seen = Vec::new();
            while let Some(due) = timeline.next().await {
                seen.push(match due {
                    Due::Begin { n, .. } => (world.now().as_secs(), n, true),
                    Due::End { n } => (world.now().as_secs(), n, false),
                });
            }
            seen
        });
        let (begins, ends) = ([(4, 1), (7, 0), (13, 2)], [(6, 1), (9, 0), (15, 2)]);
        let of = |is: bool| seen.iter().filter(move |it| it.2 == is).map(|it| (it.0, it.1));
        assert!(of(true).eq(begins) && of(false).eq(ends), "{seen:?}");
    }
}
