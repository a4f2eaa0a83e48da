//! `cfs-master ctl verifier`.

use super::output::{number, state, table, text};
use super::request::to;
use super::{Ctl, Outcome};
use cfs_master::verifier::PORT_DEFAULT;
use cfs_master::view::scrub::VerifierRow;
use cfs_master::view::units::size;
use clap::Subcommand;

#[derive(Subcommand)]
pub enum Command {
    /// List the verifier of each data node, and why it is not used.
    #[command(after_help = example!("verifier list"))]
    List,
    /// Use verifiers wherever they run.
    #[command(after_help = example!("verifier enable"))]
    Enable {
        /// Port that all verifiers listen on.
        #[arg(long, default_value_t = PORT_DEFAULT, value_parser = clap::value_parser!(u16).range(1..))]
        port: u16,
        /// Replace the key. Masters read all bytes until the verifiers are restarted with the new one.
        #[arg(long)]
        new_key: bool,
    },
    /// Let the masters read all bytes.
    #[command(after_help = example!("verifier disable"))]
    Disable,
    /// Print the key, for `cfs-master verifier --key-file`.
    #[command(after_help = example!("verifier key"))]
    Key,
}

impl Command {
    pub async fn run(&self, ctl: &Ctl) -> Outcome {
        let (port, new_key, preview, result) = match *self {
            Self::List => return ctl.render(to("/verifier/list"), list).await,
            Self::Key => return ctl.render(to("/verifier/key"), |key: String| key).await,
            Self::Disable => {
                (0, false, "Stop using verifiers.".to_owned(), "Verifiers are disabled.")
            }
            Self::Enable { port, new_key } => (
                port,
                new_key,
                format!(
                    "Use verifiers on port {port}{}.",
                    if new_key { ", with a new key" } else { "" }
                ),
                "Verifiers are enabled. For their key: cfs-master ctl verifier key",
            ),
        };
        let change = ctl.preview(preview);
        change.send(to("/verifier/set").with("port", port).with("newKey", new_key)).await?;
        change.done(result.to_owned())
    }
}

fn list(all: Vec<VerifierRow>) -> String {
    let rows = all.iter().map(|it| {
        let word = if it.error.is_empty() { "up" } else { "unused" };
        [text(&it.node), state(word), number(size(it.bytes_hashed)), text(&it.error)]
    });
    table(
        ["NODE", "STATE", "HASHED", "ERROR"],
        rows,
        "Verifiers are disabled. To use them: cfs-master ctl verifier enable",
    )
}
