//! Routes of the manual tasks of the flash cache.

use crate::api::routing::params::parse;
use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::features::flash::run;
use crate::features::flash::run::tasks::Command;
use crate::go;
use crate::go::List;
use crate::go::json::Object;
use crate::model::{FlashTask, FlashTaskConfig, FlashTaskStatistics, FlashTaskStatus};
use crate::wire::reply::ApiError;

pub const ROUTES: &[Route] = &[
    open(
        "/flashNode/createFlashManualTask",
        POST,
        Leader,
        Change,
        Operator,
        "create a flash cache warm-up or clear task",
    )
    .body(
        "FlashManualTask",
        concat!(
            r#"{"Action": "warmup", "VolName": "vol1", "#,
            r#""ManualTaskConfig": {"Prefix": "hot/"}}"#
        ),
    )
    .members(&[
        "Id",
        "Action",
        "VolName",
        "Status",
        "StartTime",
        "UpdateTime",
        "EndTime",
        "Done",
        "ManualTaskStatistics",
        "ManualTaskConfig.Prefix",
        "ManualTaskConfig.TraverseFileConcurrency",
        "ManualTaskConfig.HandlerFileConcurrency",
        "ManualTaskConfig.TotalFileSizeLimit",
        "ManualTaskConfig.MinFileSizeLimit",
        "ManualTaskConfig.MaxFileSizeLimit",
        "ManualTaskConfig.WarmUpPathExpire",
    ])
    .to(&create),
    open(
        "/flashNode/manualTask",
        GET,
        Leader,
        Change,
        Operator,
        "list or control flash cache tasks",
    )
    .reads(&[must("op", Text), may("vol", Text), may("tid", Text), may("total_limit", I32)])
    .only_reads_with("op", "info")
    .to(&admin),
];

fn config(mut object: Object<'_>) -> Result<FlashTaskConfig, go::json::Error> {
    let config = FlashTaskConfig {
        prefix: object.text("Prefix"),
        traverse_file_concurrency: object.number("TraverseFileConcurrency", "int"),
        handler_file_concurrency: object.number("HandlerFileConcurrency", "int"),
        total_file_size_limit: object.number("TotalFileSizeLimit", "int64"),
        min_file_size_limit: object.number("MinFileSizeLimit", "int64"),
        max_file_size_limit: object.number("MaxFileSizeLimit", "int64"),
        warm_up_path_expire: object.number("WarmUpPathExpire", "int64"),
        ..FlashTaskConfig::default()
    };
    object.finish(config)
}

fn statistics(mut object: Object<'_>) -> Result<FlashTaskStatistics, go::json::Error> {
    let statistics = FlashTaskStatistics {
        total_file_scanned_num: object.number("TotalFileScannedNum", "int64"),
        total_file_cached_num: object.number("TotalFileCachedNum", "int64"),
        total_dir_scanned_num: object.number("TotalDirScannedNum", "int64"),
        total_extent_key_num: object.number("TotalExtentKeyNum", "int64"),
        error_cache_num: object.number("ErrorCacheNum", "int64"),
        error_read_dir_num: object.number("ErrorReadDirNum", "int64"),
        total_cache_size: object.number("TotalCacheSize", "int64"),
        last_cache_size: object.number("LastCacheSize", "int64"),
        flash_node: object.text("FlashNode"),
        ..FlashTaskStatistics::default()
    };
    object.finish(statistics)
}

fn task(body: &[u8]) -> Result<FlashTask, go::json::Error> {
    let json = go::json::parse(body)?;
    let mut object = Object::new(&json, "proto.FlashManualTask")?;
    let told =
        object.member("ManualTaskConfig", "proto.ManualTaskConfig")?.map(config).transpose()?;
    let counted = object
        .member("ManualTaskStatistics", "proto.ManualTaskStatistics")?
        .map(statistics)
        .transpose()?;
    let task = FlashTask {
        id: object.text("Id"),
        action: object.text("Action"),
        vol_name: object.text("VolName"),
        status: FlashTaskStatus(object.number("Status", "int")),
        config: told.unwrap_or_default(),
        statistics: counted.map(Box::new),
        end_time: object.time("EndTime")?,
        done: object.flag("Done"),
        ..FlashTask::default()
    };
    object.finish(task)
}

/// `/flashNode/createFlashManualTask`: the body is the task.
pub async fn create(ctx: Ctx) -> Result<Reply, ApiError> {
    let task = task(&ctx.body)?;
    run::tasks::create_task(&ctx.master, ctx.route.path, task).await?;
    Ok(Reply::text("set flashNode manual task success"))
}

/// `/flashNode/manualTask`: lists and controls tasks, and limits how many run at a time.
pub async fn admin(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let id = p.get("tid");
    let actor = ctx.route.path;
    let command = match p.get("op") {
        "info" => {
            let tasks: List<FlashTask> =
                run::tasks::all_tasks(&ctx.master, p.optional("vol"), p.optional("tid"))
                    .into_iter()
                    .collect();
            return Ok(Reply::ok(&tasks));
        }
        "set" => {
            let limit = p.get("total_limit");
            if !limit.is_empty() {
                let limit = parse::<i32>("total_limit", limit)?;
                run::tasks::limit_tasks(&ctx.master, actor, limit).await?;
            }
            return Ok(Reply::said(&format!("total limit {limit}")));
        }
        "delete" => {
            run::tasks::delete_task(&ctx.master, actor, id).await?;
            return Ok(Reply::said(&format!("tid({id}), delete success")));
        }
        "stop" => Command::Stop,
        "pause" => Command::Pause,
        "resume" => Command::Resume,
        _ => {
            return Err(ApiError::param("invalid op")
                .more("op must be one of info, set, delete, stop, pause or resume"));
        }
    };
    if id.is_empty() {
        return Err(ApiError::param("req param miss tid info").more("tid is missing"));
    }
    run::tasks::command_task(&ctx.master, actor, id, command).await?;
    Ok(Reply::said(&format!("tid({id}), op({}), send to flashnode", command.text())))
}
