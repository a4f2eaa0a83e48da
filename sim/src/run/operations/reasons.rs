//! O14: `why` names the cause that makes a partition read-only, and no other.

use super::desk::{read_only, Desk};
use super::{Judged, VOLUME};
use crate::nodes::Kind;
use serde_json::{json, Value};

impl Desk {
    pub(super) async fn explain(&mut self) -> Judged {
        let mut all = Vec::from_iter(self.holders(Kind::Data, VOLUME));
        all.retain(|(id, _)| !self.fleet().usage(*id).1);
        let (id, hosts) = self.stream.pick(&all).clone();
        let (host, why) =
            (self.stream.pick(&hosts).clone(), format!("/why?dataPartition={id}&format=json"));
        // The last chore may have moved it.
        let is_writable =
            |it: &Value| it["State"].as_str().is_some_and(|it| it.starts_with("is writable"));
        let is_explained = |it: &Value| is_writable(it) || it["Because"] != json!([]);
        self.shows_now(&why, "a reason unless it is writable", is_explained).await?;
        self.shows(&why, "that it is writable", is_writable).await?;
        self.says(&why, "is writable", None).await?;
        let switches = [
            (read_only(Kind::Data, &host), "its node is set read-only"),
            (format!("/admin/setDpRdOnly?id={id}&rdOnly="), "the partition is set read-only"),
            (format!("/vol/forbidden?name={VOLUME}&forbidden="), "its volume is forbidden"),
        ];
        for (switch, cause) in switches {
            self.order(&format!("{switch}true")).await?;
            self.says(&why, "is read-only", Some(cause)).await?;
            self.order(&format!("{switch}false")).await?;
            self.says(&why, "is writable", None).await?;
        }
        self.replicas_report(Kind::Data, id, &json!({"PartitionStatus": 1, "ReadOnlyReasons": 2}));
        self.says(&why, "is read-only", Some("it has reached the extent limit")).await?;
        self.fleet().heal();
        self.says(&why, "is writable", None).await
    }

    /// A node accepts new partitions exactly if it is not barred, and otherwise says why.
    pub(super) async fn says_whether_it_accepts(&mut self, addr: &str, accepts: bool) -> Judged {
        let is_true = |it: &Value| {
            (it["State"] == "accepts new partitions") == accepts
                && (it["Because"] == json!([])) == accepts
        };
        let what = format!("accepts: {accepts}");
        self.shows_now(&format!("/why?node={addr}&format=json"), what, is_true).await
    }

    async fn says(&mut self, why: &str, state: &str, cause: Option<&str>) -> Judged {
        let is_true = |it: &Value| {
            let because = it["Because"].as_array().into_iter().flatten().filter_map(Value::as_str);
            it["State"].as_str().is_some_and(|it| it.starts_with(state))
                && because.clone().next().is_some() == cause.is_some()
                && because.into_iter().all(|it| cause.is_some_and(|cause| it.ends_with(cause)))
        };
        self.shows(why, format!("that it {state}, because of {cause:?}"), is_true).await
    }
}
