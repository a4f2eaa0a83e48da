//! The real verifier beside each data node, once the masters have a key. It lies, hangs and restarts at random.

use super::cluster::Cluster;
use crate::nodes::Kind;
use cfs_master::env::Env;
use cfs_master::verifier::{Hashes, PORT_DEFAULT, Verifier};
use std::net::SocketAddr;
use std::time::Duration;

const LOOK_AGAIN: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mood {
    Honest,
    /// Every hash is the same, which would hide damage.
    Blind,
    /// Its first hash is wrong, which would invent damage.
    Alarmed,
    /// It returns no hashes.
    Mute,
    Hung,
    Dead,
}

impl Mood {
    pub const ALL: [Self; 6] =
        [Self::Honest, Self::Blind, Self::Alarmed, Self::Mute, Self::Hung, Self::Dead];

    fn fault(self) -> Option<fn(&mut Hashes)> {
        match self {
            Self::Blind => Some(|it| it.spans.iter_mut().for_each(|hashes| hashes.fill(0))),
            Self::Alarmed => {
                Some(|it| it.spans.iter_mut().flatten().take(1).for_each(|hash| *hash ^= 1))
            }
            Self::Mute => Some(|it| it.spans.clear()),
            _ => None,
        }
    }
}

pub(super) async fn run(cluster: Cluster, env: Env, node: String) {
    let mut stream = cluster.world().stream(&["verifier", &node]);
    let addr =
        SocketAddr::new(node.parse::<SocketAddr>().expect("an IP address").ip(), PORT_DEFAULT);
    let kinds = cluster.fleet().kinds();
    let here = cluster.nodes_at(addr.ip()).filter(|n| kinds[*n].0 == Kind::Data);
    let nodes = Vec::from_iter(here.map(|n| kinds[n].1.clone()));
    // One verifier serves all data nodes of a machine.
    if nodes[0] != node {
        return;
    }
    loop {
        let key = cluster
            .ready_leader()
            .map(|it| it.1.scrubber().reading.verifier_key.clone())
            .unwrap_or_default();
        let drawn = if stream.chance(750) { Mood::Honest } else { *stream.pick(&Mood::ALL) };
        let mood = cluster.verifier_mood().unwrap_or(drawn);
        let life = async {
            if !key.is_empty() && mood != Mood::Dead {
                let listener = env.network.listen(addr).await.expect("the port is free");
                if mood == Mood::Hung {
                    return std::future::pending().await;
                }
                let (env, nodes) = (env.clone(), nodes.clone());
                Verifier { env, key, nodes, disk_mib: 150, fault: mood.fault() }
                    .serve(listener)
                    .await;
            }
            std::future::pending::<()>().await
        };
        let _ = env.until(env.now() + LOOK_AGAIN, life).await;
    }
}
