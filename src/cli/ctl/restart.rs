//! Planned restarts and downtime: `ok-to-stop`, `prepare-restart`, `maintenance` and `mute`.

use super::answer::{Judged, ask_verdict, show_verdict};
use super::output::note;
use super::progress::NO_ANSWER_FOR;
use super::request::{Request, listed, to};
use super::waiting::Patience;
use super::{Ctl, Outcome};
use cfs_master::wire::reply::{code, printable};
use clap::{Args, Subcommand, ValueEnum};
use std::time::Duration;

/// A preparation expires, and a new leader does not know it. This is longer than `Patience` waits for a leader.
const PREPARES_EVERY: Duration = NO_ANSWER_FOR.saturating_add(Duration::from_secs(30));
const PAUSE: Duration = Duration::from_secs(1);

#[derive(Subcommand)]
pub enum Command {
    /// Check whether these storage nodes and masters can safely be stopped together. Exits 1 if
    /// not. A yes reserves the stop for 5 minutes, unless this is a --dry-run.
    #[command(after_help = example!("ok-to-stop 10.0.1.1:17310 --wait"))]
    OkToStop {
        /// HOST:PORT of a node or master, HOST for all of them on that machine, rack=[ZONE/]NAME or zone=NAME.
        #[arg(required_unless_present_any = ["rack", "zone"])]
        nodes: Vec<String>,
        /// All machines with a storage node in this rack.
        #[arg(long)]
        rack: Option<String>,
        /// The storage nodes of this zone, and the masters on their machines. With --rack, the zone of the rack.
        #[arg(long)]
        zone: Option<String>,
        /// Wait until it is safe to stop them and every restarted node has loaded its partitions.
        #[arg(long)]
        wait: bool,
        #[command(flatten)]
        terms: Terms,
    },
    /// Move clients and raft leaders off a storage node before a restart. Exits 0 if it is safe to restart.
    #[command(after_help = example!("prepare-restart 10.0.1.1:17310"))]
    PrepareRestart {
        /// HOST:PORT of a storage node, HOST for all storage nodes on that machine, rack=[ZONE/]NAME or zone=NAME.
        #[arg(value_name = "HOST[:PORT]")]
        node: String,
        /// Wait until it is safe to restart, and clients write elsewhere.
        #[arg(long)]
        wait: bool,
        #[command(flatten)]
        terms: Terms,
    },
    /// Put a node, rack or zone into maintenance. While all other nodes are up, `health` does not report
    /// it as down and its disks are not decommissioned automatically.
    #[command(after_help = example!("maintenance node 10.0.1.1:17310 --for 40m --reason 'new memory'"))]
    Maintenance {
        place: Place,
        /// HOST:PORT of a node, HOST for all on that machine, or the name of the rack or zone.
        name: String,
        /// The zone of the rack, if several have one of that name.
        #[arg(long)]
        zone: Option<String>,
        #[command(flatten)]
        period: Period,
    },
    /// Temporarily hide the present cases of a health code. Later ones are shown.
    #[command(after_help = example!("mute DISK_FULL --for 4h"))]
    Mute {
        /// Health code, such as NODE_DOWN.
        code: String,
        #[command(flatten)]
        period: Period,
    },
}

/// What a stop may cost clients.
#[derive(Args, Clone, Copy)]
pub struct Terms {
    /// Fail if a volume would be left without a writable partition. This is the default.
    #[arg(long, conflicts_with = "allow_failed_writes")]
    pub keep_writable: bool,
    /// Accept that writes of new data fail where no other nodes can take them.
    #[arg(long)]
    pub allow_failed_writes: bool,
    /// Accept that overwrites in volumes with two replicas wait until the node is back.
    #[arg(long)]
    pub allow_stalls: bool,
}

impl Terms {
    fn request(self, path: &str, nodes: &str) -> Request {
        to(path)
            .with("addr", nodes)
            .with("keepWritable", !self.allow_failed_writes)
            .given("allowStalls", &self.allow_stalls.then_some(true))
    }

    /// Waits until these nodes and masters may stop.
    pub async fn await_approval(self, ctl: &Ctl, nodes: &str) -> Result<Judged, String> {
        let question = || self.request("/okToStop", nodes);
        // During an upgrade, this machine's master may be too old to tell the leader who the caller is.
        match Patience::STOP.ask(&ctl.client, &question().with("reserve", true)).await {
            Err(why) if why.code == code::NO_PERMISSION => {
                note("warning: this stop cannot be reserved without the operator role");
                Ok(Patience::STOP.ask(&ctl.client, &question()).await?)
            }
            answer => Ok(answer?),
        }
    }

    /// The same, and until clients and raft leaders have left the storage nodes.
    pub async fn await_preparation(self, ctl: &Ctl, nodes: &str) -> Result<Judged, String> {
        let request = ctl.formatted(self.request("/prepareRestart", nodes));
        let mut is_approved = false;
        loop {
            match ask_verdict(&ctl.client, &request).await {
                Ok(answer) if is_approved && answer.verdict.is_final() => return Ok(answer),
                Ok(_) if is_approved => {
                    note("waiting: clients or raft leaders are still being moved")
                }
                Err(why) if why.is_final() => return Err(why.text),
                Err(why) => note(&printable(&format!("waiting: {}", why.text))),
                Ok(_) => {}
            }
            tokio::time::sleep(PAUSE).await;
            let approval = tokio::time::timeout(PREPARES_EVERY, self.await_approval(ctl, nodes));
            is_approved = approval.await.ok().transpose()?.is_some();
        }
    }
}

#[derive(Clone, Copy, ValueEnum)]
pub enum Place {
    Node,
    Rack,
    Zone,
}

#[derive(Args)]
pub struct Period {
    /// Duration, such as 40m, 4h or 2d.
    #[arg(long = "for", value_name = "TIME", default_value = "1h")]
    time: String,
    /// Reason to display.
    #[arg(long, default_value = "")]
    reason: String,
    /// End it now.
    #[arg(long)]
    end: bool,
}

impl Period {
    /// Starts or ends `what`.
    pub async fn apply(&self, ctl: &Ctl, what: &str, request: Request) -> Outcome {
        let Self { time, reason, end } = self;
        let preview =
            if *end { format!("End {what}.") } else { format!("Start {what}, for {time}.") };
        ctl.preview(preview)
            .show(request.with("for", time).with("reason", reason).with("end", end))
            .await
    }
}

impl Command {
    pub async fn run(&self, ctl: &Ctl) -> Outcome {
        match self {
            Self::OkToStop { nodes, rack, zone, wait, terms } => {
                let request = terms
                    .request("/okToStop", &listed(nodes))
                    .given("rack", rack)
                    .given("zone", zone)
                    .given("reserve", &(!ctl.dry_run).then_some(true));
                match wait {
                    true => show_verdict(
                        &Patience::STOP.ask(&ctl.client, &ctl.formatted(request)).await?,
                    ),
                    false => ctl.show_verdict(request).await,
                }
            }
            Self::PrepareRestart { node, wait, terms } => {
                prepare(ctl, &listed(std::slice::from_ref(node)), *terms, *wait).await
            }
            Self::Maintenance { place, name, zone, period } => {
                let place = match place {
                    Place::Rack => "rack",
                    _ if zone.is_some() => return Err("--zone applies to a rack only".into()),
                    Place::Node => "node",
                    Place::Zone => "zone",
                };
                period
                    .apply(
                        ctl,
                        &format!("maintenance of {place} {name}"),
                        to("/maintenance").with(place, name).given("zone", zone),
                    )
                    .await
            }
            Self::Mute { code, period } => {
                period
                    .apply(ctl, &format!("the mute of {code}"), to("/mute").with("code", code))
                    .await
            }
        }
    }
}

async fn prepare(ctl: &Ctl, node: &str, terms: Terms, wait: bool) -> Outcome {
    let request = |path| terms.request(path, node);
    let preview = format!("Move clients and raft leaders off {node}, if it is safe to stop.");
    if ctl.dry_run {
        let Judged { text, verdict } = ask_verdict(&ctl.client, &request("/okToStop")).await?;
        let change = ctl.preview(format!("{preview}\n{text}"));
        return change.ended(if verdict.is_good() { Ok(text) } else { Err(text) });
    }
    ctl.preview(preview);
    match wait {
        true => show_verdict(&terms.await_preparation(ctl, node).await?),
        false => ctl.show_verdict(request("/prepareRestart")).await,
    }
}
