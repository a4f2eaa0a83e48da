//! Answers of nodes to asynchronous tasks, heartbeats above all.

use crate::api::access::programs;
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::go;
use crate::go::json::{Object, parse_start};
use crate::master::nodes::heartbeat;
use crate::wire::release::Release;
use crate::wire::reply::ApiError;

/// The example of an answer: a heartbeat of the node at this address.
macro_rules! heartbeat {
    ($addr:literal) => {
        concat!(
            r#"{"ID": "1_heartbeat", "OpCode": 64, "OperatorAddr": ""#,
            $addr,
            r#"", "Status": 2, "Response": {}}"#
        )
    };
}

pub const ROUTES: &[Route] = &[
    open(
        "/dataNode/response",
        GET_POST,
        Leader,
        Report,
        Node,
        "receive task responses from data nodes",
    )
    .limiter("getdatanodetaskresponse")
    .body("AdminTask", heartbeat!("10.0.0.21:17310"))
    .called_by(&[Program::Node])
    .to(&take),
    open(
        "/metaNode/response",
        GET_POST,
        Leader,
        Report,
        Node,
        "receive task responses from meta nodes",
    )
    .limiter("getmetanodetaskresponse")
    .body("AdminTask", heartbeat!("10.0.0.11:17210"))
    .called_by(&[Program::Node])
    .to(&take),
    open(
        "/lcNode/response",
        GET_POST,
        Leader,
        Report,
        Node,
        "receive task responses from lifecycle nodes",
    )
    .body("AdminTask", heartbeat!("10.0.0.31:17510"))
    .called_by(&[Program::Node])
    .to(&take),
    open(
        "/flashNode/response",
        GET_POST,
        Leader,
        Report,
        Node,
        "receive task responses from flash nodes",
    )
    .body("AdminTask", heartbeat!("10.0.0.41:17510"))
    .called_by(&[Program::Node])
    .to(&take),
];

/// `/dataNode/response` and those of the other nodes. Acknowledges every answer that can be read.
pub async fn take(ctx: Ctx) -> Result<Reply, ApiError> {
    let body = ctx.unread_body();
    let (task, repeats) = heartbeat::read(&ctx.master, body).map_err(|e| refusal(body, &e))?;
    let (state, addr) = (ctx.master.state(), task.operator_addr.as_str());
    let is_registered = state.data_node_by_addr(addr).is_some()
        || state.meta_node_by_addr(addr).is_some()
        || state.flash_node_by_addr(addr).is_some()
        || state.lc_nodes.contains_key(addr);
    programs::check_reporter(&ctx, addr, is_registered).await?;
    ctx.service.guard.hear(&ctx, addr);
    if is_registered {
        ctx.master.node_releases.hear(addr, ctx.header("user-agent"), ctx.master.env.wall().secs());
    }
    let is_heartbeat = task.opcode.is_storage_heartbeat();
    if let Some(release) =
        (is_registered && is_heartbeat).then(|| Release::of_heartbeat(body)).flatten()
    {
        ctx.master.live().reports.set_release(addr, release);
    }
    heartbeat::task_answered(&ctx.master, task, repeats).await;
    Ok(Reply::text("200"))
}

/// Why a body is no task, in Go's words.
fn refusal(body: &[u8], error: &go::json::Error) -> ApiError {
    let in_words = || {
        let json = parse_start(body)?;
        let mut task = Object::new(&json, "proto.AdminTask")?;
        task.text("ID");
        task.number::<u64>("PartitionID", "uint64");
        task.text("Disk");
        task.number::<u8>("OpCode", "uint8");
        task.text("OperatorAddr");
        task.number::<i8>("Status", "int8");
        task.number::<i64>("SendTime", "int64");
        task.number::<i64>("CreateTime", "int64");
        task.number::<u8>("SendCount", "uint8");
        task.text("RequestID");
        task.finish(())
    };
    ApiError::param(in_words().err().as_ref().unwrap_or(error).to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::report::Incoming;

    #[test]
    fn what_is_no_task_is_refused_in_gos_words() {
        for (body, want) in [
            (" ", "EOF"),
            (r#"{"ID":"#, "unexpected EOF"),
            ("{ID:1}", "invalid character 'I' looking for beginning of object key string"),
            ("[]", "json: cannot unmarshal array into Go value of type proto.AdminTask"),
            (
                r#"{"id":5}"#,
                "json: cannot unmarshal number into Go struct field AdminTask.ID of type string",
            ),
            (
                r#"{"OpCode":256}"#,
                "json: cannot unmarshal number 256 into Go struct field AdminTask.OpCode of type uint8",
            ),
            (
                r#"{"CreateTime":true}"#,
                "json: cannot unmarshal bool into Go struct field AdminTask.CreateTime of type int64",
            ),
        ] {
            let error = Incoming::decode(body.as_bytes()).unwrap_err();
            assert_eq!(refusal(body.as_bytes(), &error).msg, want, "{body}");
        }
        assert!(Incoming::decode(br#"{"ID":"x"} x"#).is_ok());
    }
}
