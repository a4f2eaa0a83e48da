//! A scrub compares the inodes and dentries that meta nodes serve on their HTTP ports.

use super::choices::all;
use crate::scrub::ended;
use crate::support::partition::{OnPartition, on_single_master};
use cfs_sim::nodes::Kind;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};

const PORT: u16 = 17_220;

/// Modes by inode number. A dentry is in the root directory, and has that number as its name.
#[derive(Clone, Debug, Default, PartialEq)]
struct Contents {
    inodes: BTreeMap<u64, u32>,
    dentries: BTreeMap<u64, u32>,
}

impl Contents {
    fn respond(&self, target: &str) -> String {
        let one = |all: &BTreeMap<u64, u32>| {
            let inode = target.rsplit_once('=').unwrap().1.parse().unwrap();
            match all.get(&inode) {
                Some(mode) => json!({"msg": "Ok", "data": {"ino": inode, "mode": mode}}),
                None => json!({"msg": "NotExistErr"}),
            }
        };
        let inode = |(inode, mode)| json!({"Inode": inode, "Type": mode}).to_string();
        let dentry = |(inode, mode)| {
            json!({"ParentId": 1, "Name": format!("{inode}"), "Inode": inode, "Type": mode})
                .to_string()
        };
        match target.split_once('?').unwrap().0 {
            "/getInode" => one(&self.inodes).to_string(),
            "/getDentry" => one(&self.dentries).to_string(),
            "/getAllInodes" => Vec::from_iter(self.inodes.iter().map(inode)).join("\n"),
            "/getAllDentry" => {
                let rows = Vec::from_iter(self.dentries.iter().map(dentry)).join(",\n");
                format!(r#"{{"code": 200, "msg": "OK", "data":[{rows}]}}"#)
            }
            other => panic!("no route {other}"),
        }
    }
}

/// Serves the returned contents as partition 1 of this node. Its other partitions are empty.
fn serve(it: &OnPartition, node: &str) -> Arc<Mutex<Contents>> {
    let addr = format!("{}:{PORT}", node.split_once(':').unwrap().0);
    let contents = Arc::<Mutex<Contents>>::default();
    let (world, served) = (it.cluster.world(), contents.clone());
    world.boot(world.add_server(&addr), |env| async move {
        let mut listener = env.network.listen(addr.parse().unwrap()).await.unwrap();
        while let Ok((stream, _)) = listener.accept().await {
            let (mut stream, mut head) = (BufReader::new(stream), String::new());
            while stream.read_line(&mut head).await.unwrap() > "\r\n".len() {}
            let target = head.split(' ').nth(1).unwrap();
            let body = match target.contains("pid=1&") {
                true => served.lock().unwrap().respond(target),
                false => Contents::default().respond(target),
            };
            let response =
                format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{body}", body.len());
            stream.write_all(response.as_bytes()).await.unwrap();
        }
    });
    contents
}

#[test]
fn a_scrub_names_the_first_item_that_a_replica_lacks_adds_or_changes() {
    let cases = all(|choose| {
        (choose.one(0..3), choose.flag(), choose.list(3, &[None, Some(0o644), Some(0o600)]))
    });
    on_single_master(1, |it| async move {
        it.stop_healing().await;
        let nodes = it.cluster.fleet().kinds().into_iter().filter(|it| it.0 == Kind::Meta);
        let served = BTreeMap::from_iter(nodes.map(|(_, addr)| (addr.clone(), serve(&it, &addr))));
        it.ask(&format!("/scrub/set?metaHttpPort={PORT}")).await;
        let files = BTreeMap::from([(2, 0o644), (4, 0o644)]);
        let right = Contents { inodes: files.clone(), dentries: files.clone() };
        for (odd, of_dentries, modes) in cases {
            let other =
                BTreeMap::from_iter((2..).zip(modes).filter_map(|(at, it)| Some((at, it?))));
            let first = (2..5).find(|it| files.get(it) != other.get(it));
            let wrong = match of_dentries {
                true => Contents { dentries: other, ..right.clone() },
                false => Contents { inodes: other, ..right.clone() },
            };
            for (at, host) in it.holders(Kind::Meta).iter().enumerate() {
                served[host].lock().unwrap().clone_from(if at == odd { &wrong } else { &right });
            }
            let status = ended(&it, it.ask("/scrub/start?volume=vol1").await).await;
            let case = format!("{wrong:?} on {odd}: {status}");
            assert_eq!(status["Ended"][0]["Meta"]["Skipped"], 0, "{case}");
            assert_eq!(status["Ok"], wrong == right, "{case}");
            let item = first.map(|it| match of_dentries {
                true => format!(r#"dentry \"{it}\" of inode 1:"#),
                false => format!("inode {it}:"),
            });
            assert!(item.is_none_or(|it| status.to_string().contains(&it)), "{case}");
        }
    });
}
