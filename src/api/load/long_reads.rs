//! Reads that grow with the cluster, such as that of a node with thousands of replicas. A route's reads
//! go to threads of their own while they take long. Those of nodes and clients never wait behind diagnostics.

use crate::api::connection::presence::Watch;
use crate::api::forwarding::follower_views::CHANGED;
use crate::api::load::workers::Workers;
use crate::api::routing::request::Ctx;
use crate::api::routing::table::{find, routes};
use crate::env::Env;
use crate::state::ByText;
use std::future::Future;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::oneshot;

/// Reads that take so long are worth the way to another thread.
const LONG: Duration = Duration::from_millis(1);
/// The mean follows about so many of the last reads.
const READS_COUNTED: u64 = 16;
/// Rendering or compressing more data partitions takes long.
const PARTITIONS_SHORT_MAX: usize = 2_000;

/// What nodes and clients poll, besides their views.
const POLLED: [&str; 4] =
    ["/admin/getVol", "/admin/getCluster", "/admin/cluster/getAllDataNodes", "/dataPartition/get"];

fn serves_data_path(path: &str) -> bool {
    path.starts_with("/client/")
        || POLLED.contains(&path)
        || find(path).is_some_and(|it| it.asked_at_start)
}

#[derive(Default)]
pub struct Read {
    path: &'static str,
    caller: Option<Watch>,
    /// It may take long even if most reads of its route do not.
    is_large: bool,
}

impl Read {
    pub fn of(ctx: &Ctx) -> Self {
        let partitions = match ctx.route.path {
            CHANGED => ctx.master.state().data_partitions.len(),
            "/client/partitions" => {
                let state = ctx.master.state();
                let volume = state.volume_by_name(&ctx.glimpse("name"));
                volume.map_or(0, |it| state.data_partition_count_of(it.id))
            }
            _ => 0,
        };
        let caller = ctx.head.extensions.get().cloned();
        Self { path: ctx.route.path, caller, is_large: partitions > PARTITIONS_SHORT_MAX }
    }
}

pub struct LongReads {
    env: Env,
    workers: Workers,
    large_views: OnceLock<Workers>,
    diagnostics: OnceLock<Workers>,
    by_path: ByText<Arc<Mean>>,
}

/// How long the last reads took, nanoseconds. Of two that end at the same time one may not count.
#[derive(Default)]
struct Mean(AtomicU64);

impl Mean {
    fn add(&self, took: Duration) {
        // One read that had to wait for a core does not make the route's reads long.
        let took = took.min(LONG * 4).as_nanos() as u64;
        let others = self.0.load(Ordering::Relaxed) * (READS_COUNTED - 1);
        self.0.store((others + took) / READS_COUNTED, Ordering::Relaxed);
    }

    fn is_long(&self) -> bool {
        Duration::from_nanos(self.0.load(Ordering::Relaxed)) >= LONG
    }
}

impl LongReads {
    pub fn start(env: &Env) -> Self {
        let by_path = routes().map(|route| (Arc::from(route.path), Arc::<Mean>::default()));
        let workers = Workers::start(env, "long reads");
        Self {
            env: env.clone(),
            workers,
            large_views: OnceLock::new(),
            diagnostics: OnceLock::new(),
            by_path: by_path.collect(),
        }
    }

    /// Runs a read. It ends with its caller. `None`: that has left, or the master stops.
    pub async fn run<T, F>(
        &self,
        Read { path, caller, is_large }: Read,
        read: impl FnOnce() -> F,
    ) -> Option<T>
    where
        T: Send + 'static,
        F: Future<Output = T> + Send + 'static,
    {
        let mean = &self.by_path[path];
        if !mean.is_long() && !is_large {
            let began = self.env.now();
            let output = read().await;
            mean.add(self.env.now().since(began));
            return Some(output);
        }
        let (env, mean, read) = (self.env.clone(), mean.clone(), Box::pin(read()));
        let (mut done, output) = oneshot::channel();
        let workers = match serves_data_path(path) {
            true if is_large => {
                self.large_views.get_or_init(|| Workers::start(&self.env, "large views"))
            }
            true => &self.workers,
            false => self.diagnostics.get_or_init(|| Workers::start(&self.env, "diagnostics")),
        };
        workers.run(Box::pin(async move {
            if let Some(caller) = caller
                && caller.has_left(&env).await
            {
                return;
            }
            let began = env.now();
            let output = tokio::select! {
                biased;
                () = done.closed() => return,
                output = read => output,
            };
            if !is_large {
                mean.add(env.now().since(began));
            }
            drop(done.send(output));
        }));
        output.await.ok()
    }
}

#[cfg(all(test, feature = "production"))]
mod tests {
    use super::*;
    use crate::api::connection::presence::tests::connection;
    use crate::env::tokio::production;
    use tokio::io::AsyncReadExt;

    fn read(path: &'static str) -> Read {
        Read { path, ..Read::default() }
    }

    #[test]
    fn the_mean_follows_many_reads_and_not_one() {
        let mean = Mean::default();
        mean.add(Duration::MAX);
        assert!(!mean.is_long());
        (0..READS_COUNTED).for_each(|_| mean.add(LONG * 2));
        assert!(mean.is_long());
        (0..READS_COUNTED).for_each(|_| mean.add(Duration::ZERO));
        assert!(!mean.is_long());
    }

    #[tokio::test]
    async fn diagnostics_share_no_thread_with_nodes_and_clients() {
        let reads = LongReads::start(&production());
        let threads = async |path: &'static str| {
            (0..READS_COUNTED).for_each(|_| reads.by_path[path].add(LONG * 4));
            let thread = || async { std::thread::current().id() };
            [
                reads.run(read(path), thread).await.unwrap(),
                reads.run(read(path), thread).await.unwrap(),
            ]
        };
        let of_diagnostics = threads("/health").await;
        for path in POLLED.into_iter().chain(["/client/partitions", "/dataNode/get"]) {
            assert!(threads(path).await.iter().all(|it| !of_diagnostics.contains(it)), "{path}");
        }
    }

    #[tokio::test]
    async fn a_long_read_does_not_begin_after_its_caller_has_left() {
        let env = production();
        let (reads, (caller, mut server)) = (LongReads::start(&env), connection(&env).await);
        let large = |caller| Read { caller: Some(caller), is_large: true, ..read("/health") };
        assert_eq!(reads.run(large(server.watch()), || async { 1 }).await, Some(1));
        drop(caller);
        assert!(server.read_u8().await.is_err());
        assert_eq!(reads.run(large(server.watch()), || async { 1 }).await, None);
    }

    #[tokio::test]
    async fn only_the_route_with_long_reads_gets_other_threads() {
        let reads = LongReads::start(&production());
        (0..READS_COUNTED).for_each(|_| reads.by_path["/dataNode/get"].add(LONG * 2));
        let thread = || async { std::thread::current().id() };
        assert_ne!(reads.run(read("/dataNode/get"), thread).await.unwrap(), thread().await);
        assert_eq!(reads.run(read("/admin/getVol"), thread).await.unwrap(), thread().await);
    }
}
