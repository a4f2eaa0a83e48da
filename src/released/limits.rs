//! Limits and intervals: the shared ones, and released ones that are defined beside their users.

pub use crate::shared_limits::*;

pub use crate::api::auth::{AUTH_RETRY_PAUSE, AUTH_TIMEOUT};
pub use crate::api::bodies::{HTTP_BODY_BYTES_PER_SEC_MIN, HTTP_BODY_TIMEOUT};
pub use crate::api::cache::{REPLIES_KEPT_BYTES_MAX, REPLY_KEPT_FOR};
pub use crate::api::client::PROXY_CONNECT_TIMEOUT;
pub use crate::api::follower_views::FOLLOWER_FETCH_TIMEOUT;
pub use crate::api::guard::UNENTITLED_CALLERS_MAX;
pub use crate::api::handlers::data_node::NODE_ID_MAX;
pub use crate::api::server::{HTTP_CONNECTIONS_MAX, HTTP_HEADERS_MAX, HTTP_STOP_TIMEOUT};
pub use crate::api::service::forward::FORMER_LEADER_ANSWERS_WITHIN;
pub use crate::api::service::pending::{HTTP_BODY_BYTES_MAX, WAITING_BODY_BYTES_MAX};
pub use crate::api::service::run::ANSWER_WITHIN;
pub use crate::api::share::{CALLER_REQUESTS_MAX, CALLER_WAITING_MAX, CALLER_WAITS_MAX};
pub use crate::api::waiting::{WAITING_LOOK_INTERVAL, WAITING_PAUSE, WAITING_WITH_TICKET};
pub use crate::config::{
    DATA_NODE_REPORT_INTERVAL_MAX, ELECTION_TICK_DEFAULT, RETAIN_LOGS_DEFAULT,
    TICK_INTERVAL_DEFAULT, TICK_INTERVAL_FLOOR,
};
pub use crate::features::diagnostics::run::QUIETS_MAX;
pub use crate::features::flash::routes::groups::{FLASH_SLOTS_NAMED_MAX, FLASH_WEIGHT_MAX};
pub use crate::features::flash::rules::FLASH_EVICT_AFTER;
pub use crate::features::flash::rules::groups::{
    FLASH_REDUCE_INTERVAL, FLASH_RESTORE_INTERVAL, FLASH_SLOTS_PER_WEIGHT, FLASH_STEP_INTERVAL,
};
pub use crate::features::flash::rules::tasks::{
    FLASH_DISPATCH_AGAIN, FLASH_DISPATCH_INTERVAL, FLASH_TASK_LOST_AFTER, FLASH_TASKS_MAX,
    FLASH_WARMUP_TTL_MIN_SECS,
};
pub use crate::features::hooks::{
    BALANCE_LOOK_INTERVAL, BALANCE_PLANS_INTERVAL, FLASH_CHECK_INTERVAL, FLOW_LIMITS_INTERVAL,
    HEALTH_INTERVAL, LC_CHECK_INTERVAL, LEADERS_BACK_INTERVAL, VERSION_STRATEGY_INTERVAL,
};
pub use crate::features::lifecycle::rules::{
    LC_DELETION_KEPT, LC_DELETIONS_WAITING_MAX, LC_START_AFTER,
};
pub use crate::features::lifecycle::run::{LC_STOP_PAUSE, LC_STOP_TRIES};
pub use crate::features::versions::run::{VERSION_PHASE_POLL, VERSION_PHASE_TIMEOUT};
pub use crate::master::audit::AUDIT_KEPT_SECS;
pub use crate::master::cached::{CHANGED_VIEWS_BYTES_MAX, READY_VIEW_KEPT_FOR};
pub use crate::master::commit::CONFLICT_RETRIES_MAX;
pub use crate::master::followed::FOLLOWER_VIEW_AGE_MAX;
pub use crate::master::heartbeat::{HEARTBEAT_KEPT_FOR, HEARTBEATS_SPREAD_OVER};
pub use crate::master::leadership::{
    DISKS_LOOK_INTERVAL, HANDOVER_AFTER_PANIC_INTERVAL, META_LOAD_INTERVAL,
    REPAIRING_CHECK_INTERVAL,
};
pub use crate::master::live::FIRST_REPORTS_A_ROUND;
pub use crate::master::masters::HEARD_LOOK_INTERVAL;
pub use crate::master::moves::decommission::STOP_REPAIR_TRIES;
pub use crate::master::moves::extents::EXTENT_QUESTIONS_MAX;
pub use crate::master::moves::members::{MEMBER_ASK_PAUSE, MEMBER_ASK_WITHIN};
pub use crate::master::moves::meta::META_MOVE_WAIT_TIMEOUT;
pub use crate::master::moves::replicas::MOVE_WAIT_TIMEOUT;
pub use crate::master::rights::RIGHTS_MAX;
pub use crate::master::setting_history::SETTING_CHANGES_KEPT;
pub use crate::master::standstill::{DISK_HANGS_FOR, DISKS_WATCH_INTERVAL};
pub use crate::nodes::client::{
    NODE_ACK_TIMEOUT, NODE_COMMAND_WAITS_MAX, NODE_COMMANDS_MAX, POOLS_IDLE_MAX,
};
pub use crate::nodes::exchange::NODE_WRITE_TIMEOUT;
pub use crate::nodes::http::{NODE_HTTP_BYTES_MAX, NODE_HTTP_TIMEOUT};
pub use crate::nodes::pool::NODE_CONNECT_TIMEOUT;
pub use crate::nodes::queue::{
    TASK_EXPIRES_AFTER_SECS, TASK_RESEND_AFTER_SECS, TASK_ROUND_INTERVAL, TASKS_PER_NODE_MAX,
};
pub use crate::plan::moves::disks::NODE_GIVEN_UP_AFTER;
pub use crate::view::volume::PARTITIONS_COUNTED_MAX;
pub use crate::wire::packet::{PACKET_ARG_BYTES_MAX, PACKET_BODY_BYTES_MAX};
