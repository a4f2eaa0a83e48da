//! `cfs-master ctl master`.

use super::answer::{Failure, ask};
use super::output::{number, print, print_json, state, table, text};
use super::progress::{Poll, follow};
use super::request::to;
use super::{Ctl, Outcome, quorum};
use crate::cli::arguments;
use cfs_master::api::routing::typed;
use cfs_master::features::status::views::{GroupStatus, Summary};
use cfs_master::quorum::Quorum;
use cfs_master::view::masters::MasterView;
use cfs_master::view::units::count;
use cfs_master::wire::report::RaftStatus;
use clap::Subcommand;
use std::time::{Duration, Instant};

const TRANSFER_WITHIN: Duration = Duration::from_secs(30);

#[derive(Subcommand)]
pub enum Command {
    /// List the masters with version, term and index, and how many log entries each is behind.
    #[command(after_help = example!("master list --wait"))]
    List {
        /// First wait until every master is up and has caught up, such as after a restart.
        #[arg(long)]
        wait: bool,
    },
    /// Add a master that runs with empty directories.
    #[command(after_help = example!("master add 4 10.0.0.4:17010 --wait"))]
    Add {
        /// The id in its configuration.
        id: u64,
        /// Its address, as in peers.
        #[arg(value_name = "HOST[:PORT]")]
        master: String,
        /// Wait until it has caught up and votes.
        #[arg(long)]
        wait: bool,
    },
    /// Remove a master from the group.
    #[command(after_help = example!("master remove 10.0.0.4:17010"))]
    Remove {
        /// Its ID or address.
        master: String,
        /// Remove it even if the remaining reachable masters have no quorum.
        #[arg(long)]
        force: bool,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
    /// Make another master the leader. Exits 1 if it does not lead within 30 seconds.
    #[command(after_help = example!("master transfer-leader 10.0.0.2:17010"))]
    TransferLeader {
        /// Its ID or address. The default is the follower that is least behind.
        master: Option<String>,
    },
    /// Set the log level of one master until it restarts.
    #[command(after_help = example!("master log-level 10.0.0.1:17020 debug"))]
    LogLevel {
        /// Its host, with the port of prof or exporterPort.
        #[arg(value_name = "HOST:PORT")]
        master: String,
        #[arg(value_parser = arguments::keyword(["debug", "info", "warn", "error", "critical"]))]
        level: String,
    },
}

impl Command {
    pub async fn run(&self, ctl: &Ctl) -> Outcome {
        match self {
            Self::List { wait } => {
                if *wait {
                    await_caught_up(ctl, None).await?;
                }
                quorum::or_explain(ctl, list(ctl)).await
            }
            Self::Add { id, master, wait } => {
                add(ctl, *id, &ctl.client.only(master)?.addr(), *wait).await
            }
            Self::Remove { master, force, yes } => remove(ctl, master, *force, *yes).await,
            Self::TransferLeader { master } => transfer(ctl, master.as_deref()).await,
            Self::LogLevel { master, level } => {
                let change = ctl.preview(format!("Set the log level of {master} to {level}."));
                change
                    .send_to(&ctl.client.only(master)?, to("/loglevel/set").with("level", level))
                    .await?;
                change.done(format!("The log level is {level} until the master restarts."))
            }
        }
    }
}

async fn members(ctl: &Ctl) -> Result<Vec<MasterView>, Failure> {
    Ok(ctl.read::<Summary>(to("/status")).await?.masters)
}

/// By its ID, its address, or its host.
fn find<'a>(all: &'a [MasterView], typed: &str) -> Result<&'a MasterView, String> {
    let typed = typed::address(typed);
    let is_meant = |it: &&MasterView| {
        it.id.to_string() == typed
            || it.addr == typed
            || it.addr.rsplit_once(':').is_some_and(|it| it.0 == typed)
    };
    match all.iter().filter(is_meant).collect::<Vec<_>>()[..] {
        [only] => Ok(only),
        _ => Err(format!("{typed:?} does not identify a master; see cfs-master ctl master list")),
    }
}

fn role(it: &MasterView) -> &'static str {
    match (it.leads, it.active, it.votes) {
        (true, ..) => "leader",
        (_, false, _) => "down",
        (.., true) => "follower",
        _ => "joining",
    }
}

/// Waits until all masters, or the one with this ID, vote and have what is committed now.
pub(super) async fn await_caught_up(ctl: &Ctl, id: Option<u64>) -> Result<(), String> {
    let mut goal = None;
    follow(async || {
        let raft: RaftStatus = ctl.read(to("/get/raftStatus")).await?;
        let (goal, progress) =
            (*goal.get_or_insert(raft.commit), raft.replicas.unwrap_or_default());
        let all = ctl.read::<Summary>(to("/status?probe=true")).await?.masters;
        for it in all.iter().filter(|it| id.is_none_or(|id| id == it.id)) {
            if !it.active {
                return Ok(Poll::Waiting(format!(
                    "master {} at {} is not responding",
                    it.id, it.addr
                )));
            } else if !it.votes || progress.get(&it.id).is_none_or(|it| it.r#match < goal) {
                return Ok(Poll::Waiting(format!(
                    "master {} is {} log entries behind",
                    it.id, it.behind
                )));
            }
        }
        Ok(Poll::Ended(()))
    })
    .await
}

async fn list(ctl: &Ctl) -> Outcome {
    let all = members(ctl).await?;
    let told = ctl.read::<GroupStatus>(to("/status/masters")).await?.masters;
    let all = all.iter().map(|it| (it, told.iter().find(|row| row.id == it.id)));
    let skew = |it: &MasterView| {
        text(it.clock_ahead.map(|secs| format!("{secs:+} s")).unwrap_or_default())
    };
    if ctl.json {
        return print_json(&Vec::from_iter(all.map(|(it, row)| {
            let mut json = serde_json::json!(it);
            json["Status"] = serde_json::json!(row);
            json
        })));
    }
    let rows = all.map(|(it, row)| {
        let [version, term, index] = quorum::details(row);
        [
            text(it.id),
            text(&it.addr),
            state(role(it)),
            number(it.behind),
            skew(it),
            term,
            index,
            version,
        ]
    });
    print(&table(
        ["ID", "ADDRESS", "STATE", "BEHIND", "CLOCK SKEW", "TERM", "INDEX", "VERSION"],
        rows,
        "",
    ))
}

/// What the group is like without the master `id`, and with `added` others that are up.
fn afterwards(all: &[MasterView], id: u64, added: usize) -> String {
    let others = all.iter().filter(|it| it.id != id && it.votes);
    let (up, voters) =
        (others.clone().filter(|it| it.active).count() + added, others.count() + added);
    let margin = Quorum::new(up, voters)
        .spare()
        .map_or("has no quorum".into(), |it| format!("tolerates {}", count(it, "failure")));
    format!("With {up} of {} up, the group then {margin}.", count(voters, "master"))
}

async fn add(ctl: &Ctl, id: u64, addr: &str, wait: bool) -> Outcome {
    let change = ctl
        .preview(format!("Add master {id} at {addr}. {}", afterwards(&members(ctl).await?, id, 1)));
    let has_joined =
        change.send(to("/raftNode/add").with("id", id).with("addr", addr)).await?.is_some() && wait;
    if has_joined {
        await_caught_up(ctl, Some(id)).await?;
    }
    let state = if has_joined {
        "has caught up, and votes"
    } else {
        "is added, and votes once it has caught up"
    };
    change.done(format!(
        "Master {id} {state}. If its address is new, add it to peers and masterAddr."
    ))
}

async fn remove(ctl: &Ctl, typed: &str, force: bool, yes: bool) -> Outcome {
    let all = members(ctl).await?;
    let it @ MasterView { id, addr, .. } = find(&all, typed)?;
    let change = ctl.preview(format!(
        "Remove master {id} at {addr} ({}). {}",
        role(it),
        afterwards(&all, *id, 0)
    ));
    change.confirm(yes)?;
    change
        .send(to("/raftNode/remove").with("id", id).with("addr", addr).with("force", force))
        .await?;
    change
        .done(format!("Removed master {id}. Stop it, and empty its directories before it rejoins."))
}

/// The master that is to lead: the named one, or the follower that is least behind.
async fn successor(ctl: &Ctl, typed: Option<&str>) -> Result<MasterView, String> {
    let all = members(ctl).await?;
    let best = all.iter().filter(|it| role(it) == "follower").min_by_key(|it| it.behind);
    let it = typed.map_or(best.ok_or("no follower is up".into()), |it| find(&all, it))?;
    if !it.active || !it.votes {
        return Err(format!("master {} cannot lead: it is {}", it.id, role(it)));
    }
    Ok(it.clone())
}

async fn transfer(ctl: &Ctl, typed: Option<&str>) -> Outcome {
    let it @ MasterView { id, addr, .. } = &successor(ctl, typed).await?;
    let change = ctl.preview(format!(
        "Make master {id} at {addr} the leader. Requests wait during the election."
    ));
    if change.send_to(&ctl.client.only(addr)?, to("/master/changeleader")).await?.is_none() {
        return change.previewed();
    }
    change.ended(await_election(ctl, it).await?)
}

/// Lets any other master lead.
pub(super) async fn step_down(ctl: &Ctl) -> Result<String, String> {
    let it = successor(ctl, None).await?;
    ask(&ctl.client.only(&it.addr)?, &to("/master/changeleader")).await?;
    await_election(ctl, &it).await?
}

/// The inner error: it has not won in time.
async fn await_election(
    ctl: &Ctl,
    MasterView { id, addr, .. }: &MasterView,
) -> Result<Result<String, String>, String> {
    let began = Instant::now();
    follow(async || {
        Ok(match members(ctl).await?.iter().any(|it| it.leads && it.id == *id) {
            true => Poll::Ended(Ok(format!("Master {id} at {addr} is the leader."))),
            false if began.elapsed() > TRANSFER_WITHIN => {
                Poll::Ended(Err(format!("Master {id} did not become the leader.")))
            }
            false => Poll::Waiting("the election".into()),
        })
    })
    .await
}
