//! `cfs-master rebuild`.

use super::target::{NEXT, are_empty, fill};
use cfs_master::api::connection::client::Client;
use cfs_master::config::Config;
use cfs_master::env::tokio::production;
use cfs_master::ids::Index;
use cfs_master::model::{MediaType, PartitionKind};
use cfs_master::offline::rebuild::census::{self, NodeKey};
use cfs_master::offline::rebuild::records::{self, Given};
use cfs_master::offline::restore;
use clap::Args;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Storage nodes answer within this time when a cluster is rebuilt.
const NODES_ANSWER_WITHIN: Duration = Duration::from_secs(30);

const MASTER_ANSWERS_WITHIN: Duration = Duration::from_secs(3);

const MASTER_BYTES_MAX: usize = 64 << 10;

const ALL_ADDRESSES: IpAddr = IpAddr::V4(Ipv4Addr::UNSPECIFIED);

#[derive(Args)]
pub struct Rebuild {
    /// A data node of the cluster (repeatable). Nodes that share partitions with it are discovered
    /// automatically.
    #[arg(long, value_name = "HOST:PORT", required = true)]
    data_node: Vec<String>,
    /// A meta node of the cluster (repeatable).
    #[arg(long, value_name = "HOST:PORT", required = true)]
    meta_node: Vec<String>,
    /// Set the owner of a volume (repeatable). The default is a user named after the volume.
    #[arg(long, value_name = "VOLUME=USER")]
    owner: Vec<String>,
    /// Configuration file of the new master.
    #[arg(short = 'c', long, value_name = "FILE")]
    config: PathBuf,
    /// Write the rebuilt metadata to storeDir. The default is a dry run.
    #[arg(long)]
    yes: bool,
    /// Write it even if some nodes are unreachable. Their replicas can be adopted when they start.
    #[arg(long, requires = "yes")]
    force: bool,
}

impl Rebuild {
    /// The configuration file of the new master.
    pub fn config(&self) -> &Path {
        &self.config
    }

    /// `cfs-master rebuild`.
    pub async fn run(&self, config: &Config) -> Result<(), String> {
        are_empty(config)?;
        let owner = |said: &String| {
            let (volume, owner) = said.split_once('=')?;
            Some((volume.to_owned(), owner.to_owned()))
        };
        let owners: Option<BTreeMap<String, String>> = self.owner.iter().map(owner).collect();
        let owners = owners.ok_or("--owner takes VOLUME=USER")?;
        let of = |kind, nodes: &[String]| -> Vec<NodeKey> {
            nodes.iter().map(|addr| (kind, addr.clone())).collect()
        };
        let (data, meta) =
            (of(PartitionKind::Data, &self.data_node), of(PartitionKind::Meta, &self.meta_node));
        let nodes = data.into_iter().chain(meta).collect();
        let env = production();
        for addr in config.peers.values().filter(|addr| **addr != config.own_addr()) {
            let by = env.now() + MASTER_ANSWERS_WITHIN;
            let client = Client::new(env.clone(), 0);
            if client.get(addr, "/admin/getIp", MASTER_BYTES_MAX, by).await.is_ok() {
                return Err(format!(
                    "a master is running at {addr}: use its metadata instead of rebuilding"
                ));
            }
        }
        let listen = SocketAddr::new(config.bind_addr().unwrap_or(ALL_ADDRESSES), config.listen);
        println!("querying the nodes: this takes up to {} seconds", NODES_ANSWER_WITHIN.as_secs());
        let census = census::take(&env, (listen, config.own_addr()), nodes, NODES_ANSWER_WITHIN);
        let census = census.await.map_err(|why| format!("{listen}: {why}"))?;
        if let Some(addr) = census.without_members().first().filter(|_| !self.force) {
            return Err(format!(
                "nothing written: {addr} does not report raft members, which needs CubeFS v3.5.2 or later. \
                 Restore a backup, or add --force to leave out such replicas until their nodes are upgraded"
            ));
        }
        let media = MediaType(config.legacy_data_media_type).or_legacy(MediaType::SSD);
        let (now, cluster) = (env.wall().secs(), config.cluster_name.as_str());
        let given =
            Given { cluster, media, node_set_cap: config.node_set_cap, owners: &owners, now };
        let rebuilt = records::records(&census, &given);
        print!("{}", rebuilt.text(&census, media));
        if !self.yes {
            println!("dry run: nothing written; rerun with --yes");
            return Ok(());
        }
        if !census.silent.is_empty() && !self.force {
            return Err(format!(
                "nothing written: {} nodes are unreachable. Check their addresses. A node that is down cannot start without a master: \
                add --force, start the masters and then the node, and run cfs-master ctl adopt",
                census.silent.len()
            ));
        }
        let mut records = restore::restored(&rebuilt.pairs, now).map_err(|why| why.to_string())?;
        restore::stagger_ids(&mut records, now);
        fill(config, &records, "the storage nodes", Index(1), Default::default()).await?;
        println!("{NEXT}");
        Ok(())
    }
}
