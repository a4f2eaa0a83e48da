//! From cfs-master back to the Go master. It needs no running master.

use super::agreement::{Peer, Step, next};
use super::directories::{self, at, has_store, is_retired};
use super::offers::{self, Key, Offer};
use super::site::Site;
use super::{Awaited, GO_RESPONDS_WITHIN, once_stopped};
use crate::cli::preflight::ROLLED_BACK;
use crate::cli::stores::condemned;
use crate::cli::stores::source::state_of;
use bytes::Bytes;
use cfs_master::env::rocks::StoppedStore;
use cfs_master::env::tokio::production;
use cfs_master::env::{Env, View, Whom};
use cfs_master::ids::Index;
use cfs_master::model::key::MEMBERSHIP;
use cfs_master::model::{Mode, Phase};
use cfs_master::nodes::go_master;
use cfs_master::offline::restore;
use cfs_master::quorum::Quorum;
use cfs_master::raft::{Membership, Tail};
use cfs_master::start;
use cfs_master::state::{Backup, State};
use cfs_master::wire::reply::printable;
use futures::future::join_all;
use sha2::{Digest, Sha256};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;

const ROUND_INTERVAL: Duration = Duration::from_millis(100);
/// The other machines have seen this one's last offer by then.
const LINGERS_FOR: Duration = Duration::from_secs(1);
const DONE: &str = "The Go master can start on its directories.";

pub(super) async fn roll_back(site: &Site, lost: &[String], is_forced: bool) -> Result<(), String> {
    let others = others_without(site, lost)?;
    let (go, new) = (&site.go.store_dir, &site.new.store_dir);
    let _lock = directories::lock(go)?;
    if !is_retired(go)? {
        if StoppedStore::open_unlocked(go)
            .and_then(|it| it.get(MEMBERSHIP.as_bytes()))
            .is_ok_and(|it| it.is_some())
        {
            return Err(format!(
                "{} belongs to cfs-master: pass the Go master's configuration",
                go.display()
            ));
        } else if has_store(&site.new.wal_dir) && !new.join(ROLLED_BACK).exists() {
            return Err(
                "cfs-master has run here without retiring the Go store: use cfs-master export"
                    .into(),
            );
        } else if !new.join(ROLLED_BACK).exists() {
            println!(
                "No takeover has retired this Go store. If cfs-master runs on an import of it, use cfs-master export instead."
            );
        } else {
            println!("{DONE}");
        }
        return Ok(());
    }
    println!("Waiting for this machine's cfs-master to stop.");
    let store = once_stopped(new).await?;
    let state = state_of(&store)?;
    condemned::refuse(&state, is_forced)?;
    let env = start::secure(production(), &site.new)
        .map_err(|why| why.to_string())?
        .toward(Whom::Masters);
    let (own, key) = (watch::Sender::new(own_offer(site, state.clone())?), key_of(&state)?);
    let addr = offers::own_socket(&site.new, site.new.replica_port)?;
    let listener =
        env.network.listen(addr).await.map_err(|why| format!("cannot listen on {addr}: {why}"))?;
    tokio::spawn(offers::serve(listener, own.subscribe(), key));
    let agreed = agree(&env, site, &others, &own, key).await;
    sleep(LINGERS_FOR).await;
    match agreed? {
        None => directories::refill(&site.go, Default::default(), 0)?,
        Some(Offer { end: None, .. }) => directories::reinstate(go)?,
        Some(Offer { end: Some((_, index)), records, .. }) => {
            let records =
                restore::for_go(&unpack(&records)?.1.pairs).map_err(|why| why.to_string())?;
            directories::refill(&site.go, records, index)?;
        }
    }
    if state.protection.as_ref().is_some_and(|it| it.mode() != Mode::Off) {
        println!("warning: Go masters do not enforce access control");
    }
    println!("{DONE}");
    Ok(())
}

fn others_without<'a>(site: &'a Site, lost: &[String]) -> Result<Vec<&'a String>, String> {
    if let Some(addr) = lost.iter().find(|addr| site.others().all(|it| it != *addr)) {
        return Err(format!("--without: {addr:?} is none of the other masters in peers"));
    }
    let others = Vec::from_iter(site.others().filter(|it| !lost.contains(it)));
    match Quorum::new(others.len() + 1, site.go.peers.len()).holds() {
        true => Ok(others),
        false => Err(
            "--without: a minority of the masters may lack changes: see docs/operating/restore.md"
                .into(),
        ),
    }
}

/// Only a machine with this cluster's store knows it.
fn key_of(state: &State) -> Result<Key, String> {
    let root =
        state.users.get("root").ok_or("the store has no root user: use cfs-master export")?;
    Ok(Sha256::digest(format!("rollback {}", root.secret_key)).into())
}

fn own_offer(site: &Site, mut state: State) -> Result<Offer, String> {
    let (log, file) = (&site.new.wal_dir, site.new.store_dir.join(ROLLED_BACK));
    if file.exists() {
        return staged(site, std::fs::read(&file).map_err(at(&file))?.into());
    }
    let mut offer = Offer { cluster: site.new.cluster_name.clone(), ..Offer::default() };
    let tail = has_store(log).then(|| Tail::read(&StoppedStore::open(log)?, state.applied));
    let Some(Tail { end: (term, index), commands }) =
        tail.transpose().map_err(|why| why.to_string())?.flatten()
    else {
        return match state.membership {
            Some(_) => Err(format!(
                "{} has no raft log: start the masters, or roll back the others --without this one",
                log.display()
            )),
            None => Ok(Offer { imported: state.applied.0, ..offer }),
        };
    };
    offer.end = Some((term, index));
    let Some(commands) = commands.filter(|_| state.check_seal().is_ok()) else {
        let why = format!(
            "the store of {} is damaged: start the masters to repair it, or roll back the others --without it",
            site.new.own_addr()
        );
        return Ok(Offer { obstacle: Some(why), ..offer });
    };
    state.apply_all(&commands);
    if state.applied < Index(index) {
        state.skip(Index(index));
    }
    let records =
        [&term.to_be_bytes()[..], &state.backup(&offer.cluster, production().wall().secs())]
            .concat()
            .into();
    Ok(Offer { obstacle: obstacle(site, &state), records, ..offer })
}

/// Empty `records` stand for the retired store.
fn staged(site: &Site, records: Bytes) -> Result<Offer, String> {
    let mut end = None;
    if !records.is_empty() {
        let (term, backup) = unpack(&records)?;
        end = Some((term, state_of(&backup.pairs)?.applied.0));
    }
    Ok(Offer {
        cluster: site.new.cluster_name.clone(),
        end,
        is_staged: true,
        records,
        ..Offer::default()
    })
}

fn unpack(records: &[u8]) -> Result<(u64, Backup), String> {
    let (term, file) = records.split_first_chunk().unwrap_or((&[0; 8], &[]));
    let backup = Backup::read(file)
        .map_err(|why| format!("cannot use the records for the rollback: {why}"))?;
    Ok((u64::from_be_bytes(*term), backup))
}

fn obstacle(site: &Site, state: &State) -> Option<String> {
    let members = Membership::decode(state.membership.as_ref()?).ok()?.members;
    let why = if !members.iter().map(|(id, it)| (id, &it.addr)).eq(&site.go.peers) {
        "the masters are no longer the Go master's peers: use cfs-master export"
    } else if state.may_lack_replicas() {
        "the metadata may lack replicas since a restore: start the masters, and finish cfs-master ctl adopt"
    } else if state.moves.values().any(|it| it.phase != Phase::Waiting) {
        // Go masters would take an unfinished copy for a complete replica.
        "replicas are being moved: start the masters, run cfs-master ctl autopilot hold, and wait until cfs-master ctl move list is empty. A move that cannot end needs cfs-master ctl move cancel NUMBER --force"
    } else {
        return None;
    };
    Some(why.to_owned())
}

/// Returns what all machines have staged. `None`: the Go masters have a quorum already.
async fn agree(
    env: &Env,
    site: &Site,
    others: &[&String],
    own: &watch::Sender<Offer>,
    key: Key,
) -> Result<Option<Offer>, String> {
    let (port, mut awaited) = (site.new.replica_port, Awaited::default());
    loop {
        let (peers, mine) =
            (join_all(others.iter().map(|it| peer_at(env, site, it))).await, own.borrow().clone());
        match next(&mine, &peers).map_err(|why| printable(&why))? {
            Step::Finish => return Ok(Some(mine)),
            Step::Rejoin => return Ok(None),
            Step::Stage(from) => {
                let records = match from.map(|at| others[at]) {
                    Some(addr) => match offers::records_of(env, addr, port, key).await {
                        Ok(records) if !records.is_empty() => records.into(),
                        _ => {
                            return Err(format!(
                                "{addr} did not send its records: repeat this command"
                            ));
                        }
                    },
                    None => mine.records,
                };
                let offer = staged(site, records)?;
                if offer.end >= mine.end {
                    directories::write_atomically(
                        &site.new.store_dir.join(ROLLED_BACK),
                        &offer.records,
                    )?;
                    println!("Staged the newest records. cfs-master can no longer start here.");
                    own.send_replace(offer);
                }
            }
            Step::Wait => {
                let silent = others.iter().zip(&peers).filter(|it| matches!(it.1, Peer::Silent));
                let silent = Vec::from_iter(silent.map(|it| it.0.as_str())).join(", ");
                if !silent.is_empty() {
                    awaited.say(format!(
                        "{silent}: run this command there, or start the Go master if it has ended"
                    ));
                }
            }
        }
        sleep(ROUND_INTERVAL).await;
    }
}

async fn peer_at(env: &Env, site: &Site, addr: &str) -> Peer {
    if go_master::responds(&production(), addr, GO_RESPONDS_WITHIN).await {
        return Peer::GoMaster;
    }
    let offer = offers::offer_of(env, addr, site.new.replica_port).await;
    offer.filter(|it| it.cluster == site.new.cluster_name).map_or(Peer::Silent, Peer::Offers)
}
