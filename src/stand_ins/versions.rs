//! The snapshot versions that meta nodes have, and how they lose them.

use super::fleet::{Fleet, Kind, State};
use super::http;
use crate::env::Env;
use crate::wire::packet::{FLAG_VERSION_LIST, Packet, Version};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

impl State {
    /// The reply to an eviction of no inodes: the request, with the versions if there are snapshots.
    pub(super) fn evict_nothing(&self, request: &Packet, body: &Value) -> Packet {
        let mut reply = request.clone();
        if let Some(all) = body["vol"].as_str().and_then(|it| self.versions.get(it)) {
            let version = |ver: &u64| Version { ver: *ver, del_time: 0, status: 1 };
            reply.versions = [0].iter().chain(all).map(version).collect();
            reply.header.extent_type |= FLAG_VERSION_LIST;
        }
        reply
    }
}

impl Fleet {
    /// Masters that are lost later have taken a snapshot of the volume.
    pub fn add_version(&self, volume: &str, version: u64) {
        self.lock().versions.entry(volume.to_owned()).or_default().insert(version);
    }

    /// Those of the volumes of a meta node.
    fn versions_on(&self, addr: &str) -> BTreeMap<String, BTreeSet<u64>> {
        let mut state = self.lock();
        let mut all = state.versions.clone();
        let node = state.node(addr).filter(|it| it.view.kind == Kind::Meta);
        let parts = node.map(|it| &it.view.parts);
        all.retain(|volume, _| parts.is_some_and(|all| all.values().any(|it| it.vol == *volume)));
        all
    }

    /// A running node deletes the versions that the masters do not list, except for the newest one.
    pub(super) async fn compare_versions(&self, env: &Env, addr: &str) {
        for (volume, own) in self.versions_on(addr) {
            let target = format!("/multiVer/getAll?{}", http::query(&[("name", &volume)]));
            let Ok(list) = self.get(env, addr, &target).await else { continue };
            let listed = list["VerList"].as_array().cloned().unwrap_or_default();
            let mut older = own.iter().rev().skip(1);
            if let Some(version) = older.find(|ver| listed.iter().all(|it| it["Ver"] != **ver)) {
                self.breach(addr, format!("deletes snapshot {version} of {volume}"));
            }
        }
    }

    /// A starting node loads versions only if the masters say that snapshots are enabled.
    pub(super) async fn load_versions(&self, env: &Env, addr: &str) {
        if !self.versions_on(addr).is_empty()
            && let Ok(cluster) = self.get(env, addr, "/admin/getIp").await
            && cluster["ClusterEnableSnapshot"] != true
        {
            self.breach(addr, "drops the older versions of all files".to_owned());
        }
    }
}
