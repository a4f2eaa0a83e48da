//! How the machines of a rollback agree on its records.
//!
//! Go masters must all start from the same records, and any machine may have the newest. Each machine *stages* the newest
//! that it is offered, which also keeps its cfs-master from starting. Once all have staged the same ones, no newer ones
//! can exist, and each gives them to its Go master.

use super::offers::Offer;
use cfs_master::quorum::Quorum;

/// What responds on another machine.
pub(super) enum Peer {
    Silent,
    /// It has rolled back, or was never taken over.
    GoMaster,
    Offers(Offer),
}

#[derive(Debug, PartialEq)]
pub(super) enum Step {
    Wait,
    /// The records of this peer, or else this machine's own.
    Stage(Option<usize>),
    Finish,
    /// The others have gone on, perhaps `--without` this machine and with other records. Its Go master must copy theirs.
    Rejoin,
}

pub(super) fn next(own: &Offer, peers: &[Peer]) -> Result<Step, String> {
    let (mut newest, mut go_masters, mut all_agree) = ((None, own), 0, own.is_staged);
    let mut imported = own.imported;
    let rank = |it: &Offer| (it.end, it.obstacle.is_none());
    for (at, peer) in peers.iter().enumerate() {
        match peer {
            Peer::Silent => return Ok(Step::Wait),
            Peer::GoMaster => go_masters += 1,
            Peer::Offers(offer) => {
                imported = imported.max(offer.imported);
                all_agree &= offer.is_staged && offer.end == own.end;
                newest = if rank(offer) > rank(newest.1) { (Some(at), offer) } else { newest };
            }
        }
    }
    match newest {
        _ if all_agree && own.end.is_some() && Quorum::new(go_masters, peers.len() + 1).holds() => Ok(Step::Rejoin),
        _ if all_agree => Ok(Step::Finish),
        (_, Offer { end: Some((_, index)), .. }) if *index < imported => {
            Err("a machine has missed an earlier rollback, and its records are outdated: roll back the others --without it".into())
        }
        (_, Offer { obstacle: Some(why), .. }) => Err(why.clone()),
        // A machine finishes only after all have staged, so that Go master has other records.
        (_, Offer { end: Some(_), .. }) if go_masters > 0 => {
            Err("a Go master runs although the rollback is unfinished: stop it at once, unless the others were rolled back --without this machine".into())
        }
        (None, _) if own.is_staged => Ok(Step::Wait),
        (from, _) => Ok(Step::Stage(from)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// An index, with `s` if it is staged and `!` for an obstacle. `-` stands for an import at index 5.
    fn offer(text: &str) -> Offer {
        let (end, obstacle) =
            (text[..1].parse().ok().map(|index| (1, index)), text.contains('!').then(String::new));
        Offer {
            cluster: String::new(),
            end,
            imported: if end.is_none() { 5 } else { 0 },
            is_staged: text.contains('s'),
            obstacle,
            records: Default::default(),
        }
    }

    #[test]
    fn no_machine_finishes_before_all_have_staged_the_newest_records() {
        let peer = |text| match text {
            "silent" => Peer::Silent,
            "go" => Peer::GoMaster,
            _ => Peer::Offers(offer(text)),
        };
        for (own, others, step) in [
            ("7", ["7", "silent"], Some(Step::Wait)),
            ("7", ["6!", "-"], Some(Step::Stage(None))),
            ("7", ["8", "9"], Some(Step::Stage(Some(1)))),
            ("7", ["7", "8!"], None),
            ("7!", ["6", "7"], Some(Step::Stage(Some(1)))),
            ("7s", ["7s", "7"], Some(Step::Wait)),
            ("7s", ["7s", "6s"], Some(Step::Wait)),
            ("7s", ["9", "7s"], Some(Step::Stage(Some(0)))),
            ("7s", ["7s", "silent"], Some(Step::Wait)),
            ("7s", ["7s", "go"], Some(Step::Finish)),
            ("7s", ["go", "go"], Some(Step::Rejoin)),
            ("-", ["-", "4"], None),
            ("7", ["7", "go"], None),
            ("-", ["7", "go"], None),
            ("-", ["-", "go"], Some(Step::Stage(None))),
            ("-s", ["-s", "go"], Some(Step::Finish)),
        ] {
            assert_eq!(next(&offer(own), &others.map(peer)).ok(), step, "{own} {others:?}");
        }
    }
}
