//! O9: of concurrent requests that exclude each other, exactly one succeeds.

use super::desk::{creation, Desk};
use super::Judged;
use futures::future::join_all;
use serde_json::json;

/// Each race is run so many times: the requests need not overlap.
pub const ROUNDS: u64 = 4;

impl Desk {
    /// Sends requests with their bodies at once.
    pub(super) async fn one_wins(&mut self, requests: [(String, String); 2]) -> Judged {
        let masters = [(); 2].map(|()| self.any_master());
        let sent = requests.iter().zip(masters);
        let replies = join_all(sent.map(|((target, body), master)| {
            self.send_to(master, &self.env, &[], target, body.clone())
        }))
        .await;
        let won = replies.iter().filter(|it| it["code"] == 0).count();
        self.expect(won == 1, format!("one of {requests:?} succeeds: {replies:?}"))
    }

    pub(super) async fn race(&mut self) -> Judged {
        let twice =
            |target: &str, body: String| [(); 2].map(|()| (target.to_owned(), body.clone()));
        let users = ["racer1", "racer2"];
        for _ in 0..ROUNDS {
            for user in users {
                self.one_wins(twice("/user/create", json!({"id": user, "type": 3}).to_string()))
                    .await?;
            }
            let take_key =
                |user| json!({"user_id": user, "access_key": "0123456789abcdef"}).to_string();
            self.one_wins(users.map(|user| ("/user/update".to_owned(), take_key(user)))).await?;
            for target in [
                "/user/delete?user=racer1",
                "/user/delete?user=racer2",
                "/right/grant?token=racer&role=reader&format=json",
                "/right/revoke?token=racer&format=json",
            ] {
                self.one_wins(twice(target, String::new())).await?;
            }
        }
        // Identical requests would count as a retry.
        let create = |count| creation("raced", &format!("dpCount={count}&{}", self.zones(false)));
        self.one_wins([3, 4].map(|count| (create(count), String::new()))).await?;
        self.delete("raced").await
    }
}
