//! `why` names the cause that makes a partition read-only, and no other.

use cfs_sim::nodes::Kind;
use cfs_sim::run::operations::desk::{Desk, read_only};
use cfs_sim::run::operations::{Judged, VOLUME};
use serde_json::{Value, json};

pub async fn explain(desk: &mut Desk) -> Judged {
    let mut all = Vec::from_iter(desk.holders(Kind::Data, VOLUME));
    all.retain(|(id, _)| !desk.fleet().usage(*id).1);
    let (id, hosts) = desk.stream.pick(&all).clone();
    let (host, why) =
        (desk.stream.pick(&hosts).clone(), format!("/why?dataPartition={id}&format=json"));
    // The last chore may have moved it.
    let is_writable =
        |it: &Value| it["State"].as_str().is_some_and(|it| it.starts_with("is writable"));
    let is_explained = |it: &Value| is_writable(it) || it["Because"] != json!([]);
    desk.shows_now(&why, "a reason unless it is writable", is_explained).await?;
    desk.shows(&why, "that it is writable", is_writable).await?;
    says(desk, &why, "is writable", None).await?;
    let switches = [
        (read_only(Kind::Data, &host), "its node is set read-only"),
        (format!("/admin/setDpRdOnly?id={id}&rdOnly="), "the partition is set read-only"),
        (format!("/vol/forbidden?name={VOLUME}&forbidden="), "its volume is forbidden"),
    ];
    for (switch, cause) in switches {
        desk.order(&format!("{switch}true")).await?;
        says(desk, &why, "is read-only", Some(cause)).await?;
        desk.order(&format!("{switch}false")).await?;
        says(desk, &why, "is writable", None).await?;
    }
    desk.replicas_report(Kind::Data, id, &json!({"PartitionStatus": 1, "ReadOnlyReasons": 2}));
    says(desk, &why, "is read-only", Some("it has reached the extent limit")).await?;
    desk.fleet().heal();
    says(desk, &why, "is writable", None).await
}

async fn says(desk: &mut Desk, why: &str, state: &str, cause: Option<&str>) -> Judged {
    let is_true = |it: &Value| {
        let because = it["Because"].as_array().into_iter().flatten().filter_map(Value::as_str);
        it["State"].as_str().is_some_and(|it| it.starts_with(state))
            && because.clone().next().is_some() == cause.is_some()
            && because.into_iter().all(|it| cause.is_some_and(|cause| it.ends_with(cause)))
    };
    desk.shows(why, format!("that it {state}, because of {cause:?}"), is_true).await
}
