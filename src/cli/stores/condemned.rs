//! Go masters do not know the scrubber's findings, and would let clients read condemned replicas again.

use cfs_master::state::State;
use cfs_master::wire::reply::printable;
use std::collections::BTreeSet;

/// Lists the condemned replicas, and refuses to go back to Go masters with them unless it `is_forced`.
pub(super) fn refuse(state: &State, is_forced: bool) -> Result<(), String> {
    let certain = state.damage.iter().flat_map(|(id, damage)| {
        let findings = damage.findings.iter().filter(|it| it.certain);
        findings.flat_map(move |it| it.nodes.iter().map(move |node| (id, printable(node))))
    });
    let all = BTreeSet::from_iter(certain);
    for (id, node) in &all {
        println!(
            "the replica of data partition {id} on {node} is damaged. Under Go masters: cfs-cli datapartition decommission {node} {id}"
        );
    }
    match all.is_empty() || is_forced {
        true => Ok(()),
        false => Err(
            "Go masters would let clients read these replicas. Start cfs-master and replace them \
            with cfs-master ctl scrub --repair, or use --force"
                .to_owned(),
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cfs_master::ids::Index;
    use cfs_master::model::{Damage, Finding};
    use cfs_master::state::Txn;

    #[test]
    fn only_a_certain_finding_needs_force() {
        for certain in [false, true] {
            let (empty, mut state) = (State::new(), State::new());
            let finding = Finding { nodes: vec!["a:1".into()], certain, ..Finding::default() };
            let mut txn = Txn::new(&empty);
            txn.put(Damage { findings: vec![finding], ..Damage::default() });
            state.apply(Index(1), &txn.finish("test", 0));
            assert_eq!([false, true].map(|it| refuse(&state, it).is_ok()), [!certain, true]);
        }
    }
}
