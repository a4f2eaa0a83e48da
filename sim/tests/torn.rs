//! Changes that were prepared on each other stay whole when other entries get between them in the log.
#![cfg(madsim)]

mod support;

use ::http::Method;
use cfs_master::state::State;
use cfs_sim::http;
use cfs_sim::run::options::Options;
use cfs_sim::run::{master_addr, Cluster};
use cfs_sim::world;
use serde_json::json;
use std::time::Duration;
use support::{done, led, visitor};

const SEC: Duration = Duration::from_secs(1);
const USERS: usize = 6;

fn assert_one_owner(state: &State) {
    let volume = state.volumes.values().find(|volume| volume.name == "vol0").expect("the volume");
    let owns = |id: &&String| state.users[*id].policy.own_vols.contains(&volume.name);
    let owners: Vec<&String> = state.users.keys().filter(owns).collect();
    assert_eq!(owners, [&volume.owner], "at index {}", state.applied);
}

#[test]
fn a_volume_has_one_owner_while_it_is_transferred_beside_changes_of_the_membership() {
    for seed in 1..=3 {
        world::run(seed, |world| async move {
            let options = Options { data_nodes: 3, meta_nodes: 3, ..Options::calm() };
            let cluster = Cluster::new(world.clone(), &options);
            cluster.start_all();
            world.sleep(SEC * 30).await;
            let env = visitor(&world).await;
            for n in 0..USERS {
                let target = format!("/admin/createVol?name=vol{n}&owner=user{n}&capacity=10");
                done(&cluster, &env, &target).await;
            }
            let (leader, before) = led(&cluster).await;
            let until = env.now() + SEC * 10;
            let transfers = (0..USERS).map(|n| {
                let (env, cluster) = (&env, &cluster);
                let body = json!({"volume": "vol0", "user_src": format!("user{n}"),
                    "user_dst": format!("user{}", (n + 1) % USERS)});
                async move {
                    while env.now() < until {
                        let (addr, by) = (master_addr(leader), env.now() + SEC * 30);
                        let (path, body) = ("/user/transferVol", body.to_string().into());
                        http::call(env, &addr, Method::POST, path, body, by, by).await.unwrap();
                        assert_one_owner(&led(cluster).await.1);
                    }
                }
            });
            let members = async {
                while env.now() < until {
                    for change in ["add", "remove"] {
                        let target = format!("/raftNode/{change}?id=9&addr=10.0.9.9:17010");
                        done(&cluster, &env, &target).await;
                    }
                }
            };
            futures::future::join(futures::future::join_all(transfers), members).await;
            let entries = led(&cluster).await.1.applied.0 - before.applied.0;
            assert!(entries > 100, "only {entries} entries");
        });
    }
}
