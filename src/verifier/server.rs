//! The verifier's side of the protocol. It keeps nothing but the pace of each disk.

use super::{
    BLOCK, BODY_BYTES_MAX, Hashes, Order, PATH, SIGNATURE, TIMEOUT, hash, is_signed, mac, signature,
};
use crate::env::{Env, Listener, Mono, Stream};
use crate::limits;
use crate::nodes::one_shot::HyperIo;
use crate::nodes::read::Reader;
use crate::plan::cluster::reports::sum;
use crate::plan::integrity::bandwidth::Pace;
use bytes::Bytes;
use futures::stream::{self, StreamExt};
use http::{Request, Response, StatusCode};
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, Semaphore};

/// Signed orders that are served at a time. Each holds about a read's bytes.
const ORDERS_MAX: usize = 128;
/// Connections that have not presented a signature yet. One more closes the oldest: a master sends
/// its order at once, so idle connections cannot keep it out.
const UNSIGNED_MAX: usize = 128;
/// Connections of both kinds, with signed orders that wait for their turn.
const CONNECTIONS_MAX: usize = 512;
const ACCEPT_AGAIN: Duration = Duration::from_millis(100);

type Disks = Mutex<Pace<String>>;

/// What all connections share.
struct Limits {
    disks: Disks,
    orders: Semaphore,
    /// Oldest first. Notifying one closes its connection.
    unsigned: Mutex<VecDeque<Arc<Notify>>>,
}

impl Limits {
    fn add_unsigned(&self) -> Arc<Notify> {
        let mut all = self.unsigned.lock();
        if all.len() == UNSIGNED_MAX {
            all.pop_front().expect("it is full").notify_one();
        }
        let evicted = Arc::new(Notify::new());
        all.push_back(evicted.clone());
        evicted
    }

    fn remove_unsigned(&self, evicted: &Arc<Notify>) {
        self.unsigned.lock().retain(|it| !Arc::ptr_eq(it, evicted));
    }
}

pub struct Verifier {
    pub env: Env,
    pub key: String,
    /// The data nodes that it may read.
    pub nodes: Vec<String>,
    /// MiB/s that it reads from one disk, whatever the masters ask for.
    pub disk_mib: u64,
    /// Changes each response, in tests of the masters.
    pub fault: Option<fn(&mut Hashes)>,
}

impl Verifier {
    /// Serves until it is dropped.
    pub async fn serve(&self, listener: Box<dyn Listener>) {
        let limits = &Limits {
            disks: Disks::default(),
            orders: Semaphore::new(ORDERS_MAX),
            unsigned: Mutex::default(),
        };
        let connections = stream::unfold(listener, |mut listener| async move {
            loop {
                match listener.accept().await {
                    Ok((stream, _)) => return Some((stream, listener)),
                    Err(_) => self.env.sleep(ACCEPT_AGAIN).await,
                }
            }
        });
        connections.for_each_concurrent(CONNECTIONS_MAX, |it| self.serve_one(it, limits)).await;
    }

    async fn serve_one(&self, stream: Stream, limits: &Limits) {
        let evicted = &limits.add_unsigned();
        let service = hyper::service::service_fn(|request| async move {
            let refusal = |status| Response::builder().status(status).body(Full::default());
            Ok::<_, Infallible>(
                self.respond(request, limits, evicted).await.or_else(refusal).expect("a status"),
            )
        });
        let served = http1::Builder::new()
            .keep_alive(false)
            .auto_date_header(false)
            .serve_connection(HyperIo(stream), service);
        // After any error the master reads the bytes itself.
        tokio::select! {
            biased;
            _ = self.env.until(self.env.now() + TIMEOUT, served) => {}
            () = evicted.notified() => {}
        }
        limits.remove_unsigned(evicted);
    }

    async fn respond(
        &self,
        request: Request<Incoming>,
        limits: &Limits,
        evicted: &Arc<Notify>,
    ) -> Result<Response<Full<Bytes>>, StatusCode> {
        let (head, body) = request.into_parts();
        if head.uri.path() != PATH {
            return Err(StatusCode::NOT_FOUND);
        }
        let body = Limited::new(body, BODY_BYTES_MAX).collect().await.ok();
        let body = body.ok_or(StatusCode::PAYLOAD_TOO_LARGE)?.to_bytes();
        if !is_signed(&head.headers, mac(&self.key, &body, &[])) {
            return Err(StatusCode::UNAUTHORIZED);
        }
        limits.remove_unsigned(evicted);
        let order = serde_json::from_slice(&body).ok().filter(is_within_limits);
        let order = order.ok_or(StatusCode::BAD_REQUEST)?;
        if !self.nodes.contains(&order.node) {
            return Err(StatusCode::FORBIDDEN);
        }
        let _turn = limits.orders.acquire().await;
        let mut hashes = self.hash(&order, &limits.disks).await;
        self.fault.iter().for_each(|fault| fault(&mut hashes));
        let text = serde_json::to_vec(&hashes).expect("numbers");
        let signed = Response::builder().header(SIGNATURE, signature(mac(&self.key, &body, &text)));
        Ok(signed.body(text.into()).expect("a valid header"))
    }

    async fn hash(&self, order: &Order, disks: &Disks) -> Hashes {
        let (env, disk) = (&self.env, &order.disk);
        let (mut reader, mut all) =
            (Reader::new(env, &order.node, order.partition), Hashes::default());
        for (extent, range) in &order.spans {
            let (mut hashes, mut crcs) = (Vec::new(), Vec::new());
            for start in range.clone().step_by(limits::READ_BYTES as usize) {
                let len = limits::READ_BYTES.min(range.end - start);
                let begins = disks.lock().charge(disk.clone(), len, self.disk_mib, env.now().0);
                env.clock.sleep_until(Mono(begins)).await;
                let Ok(read) = reader.read(*extent, start..start + len).await else { break };
                disks.lock().refund(disk, len.saturating_sub(read.received), self.disk_mib);
                hashes.extend(read.bytes.chunks(BLOCK).map(|block| hash(block, order.seed)));
                crcs.extend(read.bytes.chunks(BLOCK).map(crc32fast::hash));
                all.bytes_read += read.received;
            }
            all.spans.push(hashes);
            all.crcs.push(crcs);
        }
        all
    }
}

/// One scan, and the sample that checks the verifier.
fn is_within_limits(order: &Order) -> bool {
    let bytes = sum(order.spans.iter().map(|(_, it)| it.end.saturating_sub(it.start)));
    order.spans.len() <= limits::SCAN_SPANS_MAX + 1
        && bytes <= limits::SCAN_BYTES_MAX + BLOCK as u64
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::verifier::ask;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    /// Its port, and an order that it accepts.
    async fn start(env: &Env) -> (u16, Order) {
        let node = "127.0.0.1:1".to_owned();
        let listener = env.network.listen("127.0.0.1:0".parse().unwrap()).await.unwrap();
        let (port, nodes) = (listener.local_addr().port(), vec![node.clone()]);
        let verifier =
            Verifier { env: env.clone(), key: "k".into(), nodes, disk_mib: 1, fault: None };
        env.spawn("verifier", async move { verifier.serve(listener).await });
        (port, Order { node, ..Order::default() })
    }

    #[tokio::test]
    async fn another_key_another_node_and_too_much_work_are_refused() {
        let env = crate::env::tokio::production();
        let (port, ping) = start(&env).await;
        let with = |spans| Order { spans, ..ping.clone() };
        for (key, order, refusal) in [
            ("k", ping.clone(), None),
            ("other", ping.clone(), Some("it has another key")),
            (
                "k",
                Order { node: "127.0.0.1:2".into(), ..ping.clone() },
                Some("this node is not its --node"),
            ),
            ("k", with(vec![(1, 0..u64::MAX); 2]), Some("HTTP status 400")),
            ("k", with(vec![(1, 0..1); limits::SCAN_SPANS_MAX + 2]), Some("HTTP status 400")),
        ] {
            assert_eq!(ask(&env, port, key, &order).await.err().as_deref(), refusal);
        }
    }

    #[tokio::test]
    async fn idle_connections_make_way_for_a_master() {
        let env = crate::env::tokio::production();
        let (port, ping) = start(&env).await;
        let mut idle = Vec::new();
        for _ in 0..2 * UNSIGNED_MAX {
            idle.push(
                env.network
                    .connect(([127, 0, 0, 1], port).into(), env.now() + TIMEOUT)
                    .await
                    .unwrap(),
            );
        }
        assert!(ask(&env, port, "k", &ping).await.is_ok());
        assert!(idle[0].read_u8().await.is_err());
        // This one is still open, so no timeout has made the room.
        let newest = idle.last_mut().unwrap();
        newest.write_all(b"GET / HTTP/1.1\r\n\r\n").await.unwrap();
        assert_eq!(newest.read_u8().await.unwrap(), b'H');
    }
}
