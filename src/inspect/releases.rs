//! Finds storage nodes that are too old, without a heartbeat: that would change them.

use super::sandbox;
use crate::env::Env;
use crate::model::InPool;
use crate::model::PartitionKind;
use crate::nodes::{NodeClient, Shared, encode, new_task};
use crate::plan::cluster::capability::{MOVES, describe};
use crate::state::State;
use crate::wire::opcode::Opcode;
use crate::wire::packet::Packet;
use crate::wire::release::Release;
use crate::wire::reply::abridged;
use crate::wire::request::MetaPartitionRequest;
use crate::wire::task::Subject;
use futures::future::{LocalBoxFuture, join_all};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

const NODES_AT_A_TIME: usize = 64;
const RESPONDS_WITHIN: Duration = Duration::from_secs(3);
/// Replicas of a node that are tried, because it may have lost one.
const REPLICAS_MAX: usize = 3;
const NODES_NAMED_MAX: usize = 10;

type OldNodes = BTreeMap<String, Release>;

/// What has to be upgraded before a takeover of these records.
pub fn missing_upgrades<'a>(env: &'a Env, state: &'a State) -> LocalBoxFuture<'a, Vec<String>> {
    Box::pin(async move { obstacles(state, &old_nodes(&sandbox::around(env), state).await) })
}

pub(super) fn obstacles(state: &State, old: &OldNodes) -> Vec<String> {
    let mut found = Vec::new();
    let legacy = state.settings.legacy_data_media_type;
    if state.data_nodes.values().any(|it| !it.pool(legacy).media().is_valid()) {
        found.push(
            "data nodes from before v3.5.0 have no media type, so they could not restart: upgrade \
             the Go masters to v3.5 with legacyDataMediaType in their configuration, then request \
             /admin/setNodeInfo?dataMediaType=1 (SSD) or 2 (HDD)"
                .to_owned(),
        );
    }
    let old = Vec::from_iter(old.iter().filter(|(_, it)| MOVES.is_missing_in(**it)).map(describe));
    if !old.is_empty() {
        let nodes = abridged(old, NODES_NAMED_MAX);
        found.push(MOVES.refusal(&nodes).to_string());
    }
    found
}

/// A node that is down or has no replica shows nothing.
pub(super) async fn old_nodes(env: &Env, state: &State) -> OldNodes {
    let shared = &Arc::new(Shared::new(env, env.wall().secs(), || true));
    let data = state.data_nodes.values().map(|it| (PartitionKind::Data, it.addr.clone()));
    let meta = state.meta_nodes.values().map(|it| (PartitionKind::Meta, it.addr.clone()));
    let nodes = Vec::from_iter(data.chain(meta));
    let probe = |(kind, addr): (PartitionKind, String)| async move {
        let client = NodeClient::start(env.clone(), addr.clone(), shared.clone());
        let read = release(env, state, &client, kind, &addr);
        let release = env.until(env.now() + RESPONDS_WITHIN, read).await;
        client.stop();
        Some((addr, release.ok()?.filter(|it| *it < Release::default())?))
    };
    let mut old = OldNodes::new();
    for some in nodes.chunks(NODES_AT_A_TIME) {
        old.extend(join_all(some.iter().cloned().map(probe)).await.into_iter().flatten());
    }
    old
}

async fn release(
    env: &Env,
    state: &State,
    client: &NodeClient,
    kind: PartitionKind,
    addr: &str,
) -> Option<Release> {
    let data = state.data_partitions_on(addr).map(|it| it.partition_id);
    let meta = state.meta_partitions_on(addr).map(|it| it.partition_id);
    for id in Vec::from_iter(data.chain(meta).take(REPLICAS_MAX)) {
        let shown = match kind {
            PartitionKind::Data => {
                // The first tiny extent, which every replica has.
                let mut request = Packet::request(Opcode::GET_ALL_WATERMARKS, 0, id, "[1]".into());
                request.header.extent_type = 0;
                client.call_plain(request).await.map(|it| Release::of_extents(&it.data))
            }
            PartitionKind::Meta => {
                let request = encode(&MetaPartitionRequest { partition_id: id });
                let task = new_task(
                    env,
                    addr,
                    Opcode::LOAD_META_PARTITION,
                    Subject::MetaPartition(id),
                    request,
                );
                client.call(&task).await.map(|it| Release::of_meta_load(&it))
            }
        };
        if let Ok(release) = shown {
            return release;
        }
    }
    None
}
