//! The master as the simulation starts it: the daemon's own start-up, on the world's Env.

use cfs_master::config::Config;
use cfs_master::env::{BoxFuture, Env};
use cfs_master::master::Master;
use cfs_master::start;
use std::sync::Arc;
use tokio::sync::oneshot;

/// Runs a master until it fails, or is asked to stop; says why it ended. `ready` gets it as soon as
/// it serves.
///
/// Boxed, so that the whole master is compiled here and not once more for each caller.
pub fn master<'a>(
    env: Env,
    config: &'a str,
    ready: Box<dyn FnOnce(Arc<Master>) + Send + 'a>,
    stop: oneshot::Receiver<()>,
) -> BoxFuture<'a, String> {
    Box::pin(run(env, config, ready, stop))
}

async fn run(
    env: Env,
    config: &str,
    ready: Box<dyn FnOnce(Arc<Master>) + Send + '_>,
    stop: oneshot::Receiver<()>,
) -> String {
    let config = match Config::parse("sim.json", config) {
        Ok((config, _)) => config,
        Err(error) => return error.to_string(),
    };
    match start::start(env, config).await {
        Ok(running) => {
            ready(running.master.clone());
            tokio::select! {
                biased;
                why = running.failed() => why,
                Ok(()) = stop => {
                    running.stop().await;
                    "it was asked to".to_owned()
                }
            }
        }
        Err(error) => error.to_string(),
    }
}

/// The same for a master's consensus alone.
pub async fn consensus(
    env: Env,
    config: &str,
    ready: Box<dyn FnOnce(Arc<Master>) + Send + '_>,
    stop: oneshot::Receiver<()>,
) -> String {
    let (config, _) =
        Config::parse("sim.json", config).expect("the simulation's own configuration");
    match start::start_consensus(env, config).await {
        Ok(running) => {
            ready(running.master.clone());
            tokio::select! {
                biased;
                why = running.failed() => why,
                Ok(()) = stop => running.master.raft().stop().await.to_string(),
            }
        }
        Err(error) => error.to_string(),
    }
}
