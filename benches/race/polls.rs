//! What mounts and storage nodes of v3.5.3 ask the masters, and how often.

use crate::{Size, nodes};
use Caller::*;
use cfs_master::state::State;
use cfs_sim::nodes::Kind;
use std::net::{Ipv4Addr, SocketAddr};

#[derive(Clone, Copy)]
pub enum Caller {
    Mount,
    DataNode,
    DataReplica,
    /// Once for each volume of which it has a replica.
    MetaNode,
    Operator,
}

pub const VIEW: &str = "/client/partitions?name={volume}";
pub const QOS: &str = "/admin/qosUpload?name={volume}&qosEnable=true";

/// Requests a minute of each caller.
pub const POLLS: [(Caller, f64, &str); 15] = [
    (Mount, 4.0, "/client/flashGroups"),
    (Mount, 2.5, "/admin/getVol?name={volume}"),
    (Mount, 1.0, "/admin/getCluster?volStorageClass=false"),
    (Mount, 1.0, VIEW),
    (Mount, 1.0, "/admin/aclOp?name={volume}&ip={ip}&op=3"),
    (Mount, 1.0, QOS),
    (Mount, 0.2, "/client/vol?name={volume}&authKey=7b2f1bf38b87d32470c4557c7ff02e75"),
    (Mount, 0.2, "/client/volStat?name={volume}&version=1&clientVer=3.5.3"),
    (Mount, 0.2, "/admin/getIp"),
    (DataNode, 6.0, "/admin/cluster/getAllDataNodes"),
    (DataNode, 1.0, "/dataNode/get?addr={addr}"),
    (DataReplica, 1.0 / 11.0, "/dataPartition/get?id={id}&name={volume}"),
    (MetaNode, 0.5, "/admin/getVol?name={volume}"),
    (MetaNode, 0.5, VIEW),
    // A commit and a changed view each second, as when partitions fill.
    (Operator, 60.0, "/admin/setDpRdOnly?id={id}&rdOnly=true"),
];

/// A prime, to visit partitions in a scattered order.
const STRIDE: usize = 1_000_003;

pub struct Callers {
    mounts: usize,
    data_nodes: Vec<String>,
    /// With the name of each one's volume.
    partitions: Vec<(u64, String)>,
    /// Addresses and volumes.
    meta_nodes: Vec<(String, String)>,
}

impl Callers {
    pub fn of(state: &State, size: &Size, net: u8) -> Self {
        let mut meta_nodes = Vec::new();
        for mp in state.meta_partitions.values() {
            meta_nodes.extend(mp.hosts.iter().map(|it| (it.clone(), mp.vol_name.clone())));
        }
        meta_nodes.sort();
        meta_nodes.dedup();
        Self {
            mounts: size.mounts.unwrap_or_default(),
            data_nodes: (0..size.nodes).map(|n| nodes::addr(Kind::Data, n, net)).collect(),
            partitions: state
                .data_partitions
                .iter()
                .map(|(id, it)| (id.0, it.vol_name.to_string()))
                .collect(),
            meta_nodes,
        }
    }

    pub fn count(&self, caller: Caller) -> usize {
        match caller {
            Mount => self.mounts,
            DataNode => self.data_nodes.len(),
            DataReplica => 3 * self.partitions.len(),
            MetaNode => self.meta_nodes.len(),
            Operator => 1,
        }
    }

    /// The source and the target of a poll's request with this number. Volumes have mounts in proportion to their size.
    pub fn request(&self, caller: Caller, template: &str, number: usize) -> (SocketAddr, String) {
        let number = if matches!(caller, Mount) { number % self.mounts } else { number };
        let (id, volume) = &self.partitions[number * STRIDE % self.partitions.len()];
        let (addr, volume) = match caller {
            Mount | Operator => {
                (format!("{}:0", Ipv4Addr::from_bits(0x7fc8_0001 + number as u32)), volume.clone())
            }
            DataNode | DataReplica => {
                (self.data_nodes[number % self.data_nodes.len()].clone(), volume.clone())
            }
            MetaNode => self.meta_nodes[number * STRIDE % self.meta_nodes.len()].clone(),
        };
        let ip = addr.parse::<SocketAddr>().expect("an address").ip();
        let target = template.replace("{volume}", &volume).replace("{id}", &id.to_string());
        ((ip, 0).into(), target.replace("{addr}", &addr).replace("{ip}", &ip.to_string()))
    }
}
