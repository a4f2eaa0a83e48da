//! `cfs-master verifier`.

use super::arguments;
use super::client::secret;
use cfs_master::api::routing::typed;
use cfs_master::env::tokio::production;
use cfs_master::verifier::{self, PORT_DEFAULT};
use clap::Args;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitCode;
use tokio::signal::unix::{SignalKind, signal};

#[derive(Args)]
#[command(
    after_help = "Example:\n  cfs-master verifier --node 10.0.1.7:17310 --key-file verifier.key"
)]
pub struct Verifier {
    /// This machine's data nodes, as `ctl node list` shows them. The verifier listens on their host.
    #[arg(long, value_name = "HOST:PORT,...", value_parser = arguments::list)]
    node: String,
    /// File with the output of `cfs-master ctl verifier key`.
    #[arg(long, value_name = "FILE")]
    key_file: PathBuf,
    /// Port to listen on.
    #[arg(long, default_value_t = PORT_DEFAULT, value_parser = clap::value_parser!(u16).range(1..))]
    port: u16,
    /// Read rate limit per disk, in MiB/s. The limits of the masters apply too.
    #[arg(long, value_name = "MIB", default_value = "150", value_parser = arguments::mib)]
    disk_mib: u64,
}

impl Verifier {
    pub async fn run(&self) -> Result<ExitCode, String> {
        let key = secret(&self.key_file, "key")?.trim().trim_matches(['\u{feff}', '"']).to_owned();
        if !key.bytes().all(|it| it.is_ascii_alphanumeric()) || key.is_empty() {
            let file = self.key_file.display();
            return Err(format!("{file}: expected the output of `cfs-master ctl verifier key`"));
        }
        if self.disk_mib == 0 {
            return Err("--disk-mib must be at least 1".into());
        }
        let nodes = Vec::from_iter(typed::list(&self.node).map(|it| typed::address(it).to_owned()));
        let (env, addr) = (production(), self.address(&nodes).await?);
        let listener = env
            .network
            .listen(addr)
            .await
            .map_err(|why| format!("cannot listen on {addr}: {why}"))?;
        // Process 1 of a container ignores the signals that it does not handle.
        let mut terminate = signal(SignalKind::terminate()).map_err(|why| why.to_string())?;
        eprintln!("verifier of {} listens on {addr}", nodes.join(", "));
        let verifier = verifier::Verifier { env, key, nodes, disk_mib: self.disk_mib, fault: None };
        tokio::select! {
            biased;
            _ = terminate.recv() => {}
            () = verifier.serve(listener) => {}
        }
        Ok(ExitCode::SUCCESS)
    }

    async fn address(&self, nodes: &[String]) -> Result<SocketAddr, String> {
        let mut hosts = Vec::new();
        for node in nodes {
            let found = tokio::net::lookup_host(node).await;
            let mut found =
                found.map_err(|why| format!("--node {node}: expected HOST:PORT: {why}"))?;
            hosts.extend(found.next().map(|it| it.ip()));
        }
        hosts.dedup();
        match hosts[..] {
            [host] => Ok(SocketAddr::new(host, self.port)),
            _ => Err("all nodes of a verifier must have the same host: start one for each".into()),
        }
    }
}
