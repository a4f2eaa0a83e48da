//! `cfs-master ctl autopilot`.

use super::{encoded, listed};
use clap::Subcommand;

#[derive(Subcommand)]
pub enum Order {
    /// Preview all moves, as if the duties were on and no brake held them. Changes nothing.
    Plan {
        /// Duties, separated by commas. The default is all that are not off.
        duty: Option<String>,
        /// Assume that this many empty data nodes join.
        #[arg(long, value_name = "COUNT")]
        add: Option<String>,
        /// The zone of the added nodes. The default is each zone in turn.
        #[arg(long, requires = "add")]
        zone: Option<String>,
        /// Assume that this node is lost. Can be repeated.
        #[arg(long, value_name = "HOST:PORT")]
        without: Vec<String>,
    },
    /// Set the mode of duties, or a budget.
    #[command(arg_required_else_help = true)]
    Set {
        /// heal, space, placement, balance or leaders, separated by commas; or all.
        #[arg(requires = "mode")]
        duty: Option<String>,
        /// advise only shows what on would start.
        #[arg(value_parser = ["off", "advise", "on"])]
        mode: Option<String>,
        /// How long a node is unreachable before it is healed, such as 10m.
        #[arg(long, value_name = "TIME")]
        wait: Option<String>,
        /// Concurrent repairs into a node, and out of it.
        #[arg(long, value_name = "COUNT")]
        node_copies: Option<String>,
        /// Concurrent repairs into a disk, and out of it.
        #[arg(long, value_name = "COUNT")]
        disk_copies: Option<String>,
        /// GiB that balance may copy in 24 hours; 0 means 5 % of the stored bytes, at least 1 TiB.
        #[arg(long, value_name = "GIB")]
        balance_gib: Option<String>,
        /// When balance may start moves, in UTC: such as 22:00-06:00, or always.
        #[arg(long, value_name = "FROM-TO")]
        window: Option<String>,
    },
    /// Run duties until nothing is left to do, without changing their modes.
    Run {
        /// heal, space, placement, balance or leaders, separated by commas; or all.
        duty: String,
    },
    /// Start nothing for a period. Moves in flight continue.
    Hold {
        /// Duration, such as 40m, 4h or 2d.
        #[arg(long = "for", value_name = "TIME", default_value = "1h")]
        time: String,
        /// Reason to display.
        #[arg(long, default_value = "")]
        reason: String,
        /// End the hold now.
        #[arg(long)]
        end: bool,
    },
    /// Confirm that unreachable nodes are lost, so that they are healed without waiting, however many have failed.
    Approve {
        /// Addresses of the nodes.
        #[arg(value_name = "HOST:PORT", required = true)]
        nodes: Vec<String>,
    },
}

/// Path and query, to which further parameters can be appended.
pub fn target(order: Option<&Order>) -> String {
    let given = |pairs: &[(&str, &Option<String>)]| -> String {
        pairs
            .iter()
            .filter_map(|(name, value)| Some(format!("{name}={}&", encoded(value.as_deref()?))))
            .collect()
    };
    match order {
        None => "/autopilot?".to_owned(),
        Some(Order::Plan { duty, add, zone, without }) => {
            format!(
                "/autopilot/plan?{}without={}&",
                given(&[("duty", duty), ("add", add), ("zone", zone)]),
                listed(without)
            )
        }
        Some(Order::Set { duty, mode, wait, node_copies, disk_copies, balance_gib, window }) => {
            let modes =
                given(&[("duty", duty), ("mode", mode), ("wait", wait), ("window", window)]);
            let budgets = given(&[
                ("nodeCopies", node_copies),
                ("diskCopies", disk_copies),
                ("balanceGiB", balance_gib),
            ]);
            format!("/autopilot/set?{modes}{budgets}")
        }
        Some(Order::Run { duty }) => format!("/autopilot/run?duty={}&", encoded(duty)),
        Some(Order::Hold { time, reason, end }) => {
            format!("/autopilot/hold?for={}&reason={}&end={end}&", encoded(time), encoded(reason))
        }
        Some(Order::Approve { nodes }) => format!("/autopilot/approve?node={}&", listed(nodes)),
    }
}
