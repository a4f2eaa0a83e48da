//! O12: no directory is under two quotas, and the meta nodes block exactly the quotas that are exceeded.

use super::Judged;
use super::desk::{Desk, REPORTED_WITHIN};
use crate::nodes::Kind;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::Path;

const VOLUME: &str = "shared";
const DIRECTORIES: [&str; 7] = ["/a", "/a/b", "/a/b/c", "/ab", "/d", "/d/e", "/f/"];
const COMMANDS: usize = 12;
/// Each partition holds one file and one byte under each quota, so limits around their number matter.
const PARTITIONS: u64 = 3;

/// A quota's directory, and its limits of files and of bytes.
type Quota = (&'static str, [u64; 2]);

impl Desk {
    pub(super) async fn set_quotas(&mut self) -> Judged {
        self.create(VOLUME, &format!("dpCount=3&enableQuota=true&{}", self.zones(false))).await?;
        let mut quotas = BTreeMap::new();
        for _ in 0..COMMANDS {
            self.change_a_quota(&mut quotas).await?;
        }
        let reported = Vec::from_iter(quotas.keys().copied());
        let used = |id: &u64| json!({"QuotaId": id, "UsedInfo": {"UsedFiles": 1, "UsedBytes": 1}});
        let report = json!({"QuotaReportInfos": Vec::from_iter(reported.iter().map(used))});
        for id in self.holders(Kind::Meta, VOLUME).into_keys() {
            self.replicas_report(Kind::Meta, id, &report);
        }
        self.nodes_block_what_is_exceeded(&quotas).await?;
        self.change_a_quota(&mut quotas).await?;
        self.fail_over();
        self.pass(REPORTED_WITHIN).await?;
        quotas.retain(|id, _| reported.contains(id));
        self.nodes_block_what_is_exceeded(&quotas).await?;
        self.delete(VOLUME).await
    }

    async fn change_a_quota(&mut self, quotas: &mut BTreeMap<u64, Quota>) -> Judged {
        let limits = [(); 2].map(|()| self.stream.range(PARTITIONS - 1, PARTITIONS + 1));
        let [files, bytes] = limits;
        let at = self.stream.below(3 * quotas.len().max(1) as u64) as usize;
        match quotas.keys().nth(at).copied() {
            Some(id) if self.stream.chance(400) => {
                let delete = format!("/quota/delete?name={VOLUME}&quotaId={id}");
                self.order(&delete).await?;
                self.is_refused(&delete).await?;
                quotas.remove(&id);
            }
            Some(id) => {
                self.order(&format!("/quota/update?name={VOLUME}&quotaId={id}&maxBytes={bytes}"))
                    .await?;
                quotas.entry(id).and_modify(|it| it.1[1] = bytes);
            }
            None => {
                let inode = self.stream.below(DIRECTORIES.len() as u64);
                let path = DIRECTORIES[inode as usize];
                let is_nested = quotas.values().any(|(other, _)| {
                    Path::new(path).starts_with(other) || Path::new(other).starts_with(path)
                });
                let body = json!([{"FullPath": path, "RootInode": 10 + inode, "PartitionId": 1}]);
                let target =
                    format!("/quota/create?name={VOLUME}&maxFiles={files}&maxBytes={bytes}");
                let reply = self.send(&self.env.clone(), &[], &target, body.to_string()).await;
                let id = reply["data"].as_u64().filter(|id| !quotas.contains_key(id));
                self.expect(
                    id.is_none() == is_nested,
                    format!("{path} gets a quota exactly if it is apart from {quotas:?}: {reply}"),
                )?;
                quotas.extend(id.map(|id| (id, (path, limits))));
            }
        }
        let row = |it: &Value| {
            json!([it["QuotaId"], it["PathInfos"][0]["FullPath"], it["MaxFiles"], it["MaxBytes"]])
        };
        let wanted =
            quotas.iter().map(|(id, (path, [files, bytes]))| json!([id, path, files, bytes]));
        let is_listed =
            |it: &Value| it["Quotas"].as_array().into_iter().flatten().map(row).eq(wanted.clone());
        self.shows_now(&format!("/quota/list?name={VOLUME}"), format!("{quotas:?}"), is_listed)
            .await
    }

    async fn nodes_block_what_is_exceeded(&mut self, quotas: &BTreeMap<u64, Quota>) -> Judged {
        let obeys = |orders: &Value, id: u64, limits: [u64; 2]| {
            let mut all = orders["QuotaHbInfos"].as_array().into_iter().flatten();
            let told = all.find(|it| it["QuotaId"] == id).map(|it| &it["LimitedInfo"]);
            let blocks = |what| told.is_some_and(|it| it[what] == true);
            [blocks("LimitedFiles"), blocks("LimitedBytes")] == limits.map(|it| PARTITIONS > it)
        };
        let all_obey = |it: &Self| {
            it.holders(Kind::Meta, VOLUME).into_values().flatten().all(|host| {
                let orders = it.fleet().orders(&host);
                quotas.iter().all(|(id, (_, limits))| obeys(&orders, *id, *limits))
            })
        };
        self.until(&format!("the meta nodes enforce {quotas:?}"), all_obey).await
    }
}
