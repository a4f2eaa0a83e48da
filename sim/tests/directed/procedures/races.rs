//! Of concurrent requests that exclude each other, exactly one succeeds.

use cfs_sim::run::operations::Judged;
use cfs_sim::run::operations::desk::{Desk, RACES, creation};
use serde_json::json;

pub async fn race(desk: &mut Desk) -> Judged {
    let twice = |target: &str, body: String| [(); 2].map(|()| (target.to_owned(), body.clone()));
    let users = ["racer1", "racer2"];
    for _ in 0..RACES {
        for user in users {
            desk.one_wins(twice("/user/create", json!({"id": user, "type": 3}).to_string()))
                .await?;
        }
        let take_key =
            |user| json!({"user_id": user, "access_key": "0123456789abcdef"}).to_string();
        desk.one_wins(users.map(|user| ("/user/update".to_owned(), take_key(user)))).await?;
        for target in [
            "/user/delete?user=racer1",
            "/user/delete?user=racer2",
            "/right/grant?token=racer&role=reader&format=json",
            "/right/revoke?token=racer&format=json",
        ] {
            desk.one_wins(twice(target, String::new())).await?;
        }
    }
    // Identical requests would count as a retry.
    let create = |count| creation("raced", &format!("dpCount={count}&{}", desk.zones(false)));
    desk.one_wins([3, 4].map(|count| (create(count), String::new()))).await?;
    desk.delete("raced").await
}
