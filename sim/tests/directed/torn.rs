//! Changes that were prepared on each other stay whole when other entries get between them in the log.

use crate::support::{done, led, visitor};
use ::http::Method;
use cfs_master::state::State;
use cfs_sim::run::setup::options::Options;
use cfs_sim::run::{Cluster, master_addr};
use cfs_sim::{http, world};
use serde_json::json;
use std::time::Duration;

const SEC: Duration = Duration::from_secs(1);
/// Each goes back and forth between the same two users, so all transfers build on each other.
const VOLUMES: usize = 6;
const USERS: [&str; 2] = ["alice", "bob"];

fn assert_one_owner(state: &State) {
    for volume in state.volumes.values() {
        let owns = |id: &&String| state.users[*id].policy.own_vols.contains(&volume.name);
        let owners: Vec<&String> = state.users.keys().filter(owns).collect();
        assert_eq!(owners, [&volume.owner], "{} at index {}", volume.name, state.applied);
    }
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
            for n in 0..VOLUMES {
                let owner = USERS[n % 2];
                let target = format!("/admin/createVol?name=vol{n}&owner={owner}&capacity=10");
                done(&cluster, &env, &target).await;
            }
            let (leader, before) = led(&cluster).await;
            let until = env.now() + SEC * 3;
            let transfers = (0..VOLUMES).map(|n| {
                let (env, cluster) = (&env, &cluster);
                async move {
                    for turn in (n..).take_while(|_| env.now() < until) {
                        let body = json!({"volume": format!("vol{n}"),
                            "user_src": USERS[turn % 2], "user_dst": USERS[(turn + 1) % 2]});
                        let (addr, by) = (master_addr(leader), env.now() + SEC * 30);
                        let (path, body) = ("/user/transferVol", body.to_string().into());
                        http::call(env, &addr, Method::POST, path, body, by, by).await.unwrap();
                        assert_one_owner(&led(cluster).await.1);
                    }
                }
            });
            // A machine that is up refuses the leader's first question at once.
            let newcomer = cluster.fleet().addrs().remove(0);
            let mut changes = 0;
            let members = async {
                while env.now() < until {
                    for change in ["add", "remove"] {
                        let target = format!("/raftNode/{change}?id=9&addr={newcomer}");
                        changes += 1;
                        done(&cluster, &env, &target).await;
                    }
                }
            };
            futures::future::join(futures::future::join_all(transfers), members).await;
            let entries = led(&cluster).await.1.applied.0 - before.applied.0;
            assert!(entries > 200 && changes > 20, "only {changes} of {entries} entries");
        });
    }
}
