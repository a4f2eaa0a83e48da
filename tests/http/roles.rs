//! Every grant against every need. The truth is the manual's table of roles.

use cfs_master::api::access::guard::Principal;
use cfs_master::master::access::rights::hash;
use cfs_master::model::Role::{self, *};
use cfs_master::model::{Proof, Protection, Right};
use cfs_master::plan::world::{World, choices::for_all};

/// Each role, and the others that it includes for all volumes.
const ROLES: [(Role, &[Role]); 6] = [
    (Reader, &[]),
    (Node, &[Reader]),
    (Owner, &[Reader]),
    (ObjectNode, &[Reader, Node, Owner]),
    (Operator, &[Reader, Owner, ObjectNode]),
    (Admin, &[Reader, Node, Owner, ObjectNode, Operator]),
];

#[test]
fn a_caller_may_do_exactly_what_a_valid_grant_includes() {
    for_all(|choose| {
        let (role, included) = choose.one(ROLES);
        let (proof, name) = choose.one([(Proof::Token, "ops"), (Proof::Address, "10.0.0.4/31")]);
        let mut world = World::new();
        world.put(Protection { mode: "enforce".into(), ..Protection::default() });
        world.put(Right {
            proof,
            name: name.into(),
            role: role.text().into(),
            volume: if role == Owner { "own" } else { "" }.into(),
            hash: hash("secret"),
            until: 100,
            ..Right::default()
        });
        let token = choose.one(["ops.secret", "ops.other", "other.secret", "10.0.0.4/31.secret"]);
        let (host, now) = (choose.one(3..=6), choose.one([99, 100]));
        let request = http::Request::get("/").header("Authorization", format!("Bearer {token}"));
        let head = request.body(()).unwrap().into_parts().0;
        let caller = Principal::of(&world.state, now, &head, ([10, 0, 0, host], 1).into());
        let is_proven = match proof {
            Proof::Token => token == "ops.secret",
            _ => [4, 5].contains(&host),
        };
        for_all(|choose| {
            let (needed, volume) = (choose.one(ROLES).0, choose.one(["", "own", "other"]));
            let is_own = needed == role && (role != Owner || volume == "own");
            assert_eq!(
                caller.may(&world.state, needed, volume),
                is_proven && now < 100 && (is_own || included.contains(&needed)),
                "{role:?} for {name} as {needed:?} of {volume:?}: {token} from host {host} at {now}"
            );
        });
    });
}
