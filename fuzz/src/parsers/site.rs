//! The simulated world of the targets that need a network. No input can reach a real one.

use cfs_master::env::Env;
use cfs_sim::run::Cluster;
use cfs_sim::world::{self, World};
use futures::future::LocalBoxFuture;
use std::cell::RefCell;
use std::sync::mpsc::{Sender, channel};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::OnceCell;

/// A world takes longer to start than an input takes, so it serves this many.
const INPUTS_PER_WORLD: usize = 250;
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(40);
pub const PEER_IP: [u8; 4] = [10, 0, 9, 201];

pub struct Site {
    pub world: World,
    pub caller: Env,
    pub peer: Env,
    pub cluster: OnceCell<Cluster>,
}

type Check = for<'a> fn(&'a Site, &'a [u8]) -> LocalBoxFuture<'a, ()>;

struct Job {
    check: Check,
    input: Vec<u8>,
    done: Sender<()>,
}

fn start() -> Sender<Job> {
    let (jobs, waiting) = channel();
    let serve = |world: World| async move {
        let caller = world.enter(world.add_host("caller", [10, 0, 9, 200].into())).await;
        let peer = world.enter(world.add_host("peer", PEER_IP.into())).await;
        let site = Site { world, caller, peer, cluster: OnceCell::new() };
        // Virtual time does not pass while this waits.
        for Job { check, input, done } in waiting {
            check(&site, &input).await;
            done.send(()).expect("the fuzzer waits");
        }
    };
    std::thread::spawn(|| world::run(1, serve));
    jobs
}

pub fn run(input: &[u8], check: Check) {
    thread_local!(static WORLD: RefCell<(Sender<Job>, usize)> = (start(), 0).into());
    let (done, outcome) = channel();
    WORLD.with_borrow_mut(|(jobs, served)| {
        if *served == INPUTS_PER_WORLD {
            (*jobs, *served) = (start(), 0);
        }
        *served += 1;
        jobs.send(Job { check, input: input.to_vec(), done }).expect("the world runs");
    });
    outcome.recv().expect("the check passes");
}

impl Site {
    /// Sends bytes, and returns what arrives until the connection ends or times out.
    pub async fn exchange(&self, addr: &str, request: &[u8], half_closes: bool) -> String {
        let (env, mut response) = (&self.caller, Vec::new());
        let deadline = env.now() + RESPONSE_TIMEOUT;
        let connected = env.network.connect(addr.parse().expect("an address"), deadline).await;
        let mut stream = connected.expect("the server runs");
        let exchange = async {
            stream.write_all(request).await?;
            if half_closes {
                stream.shutdown().await?;
            }
            stream.read_to_end(&mut response).await
        };
        // A server may reset the connection after garbage.
        let _ = env.until(deadline, exchange).await;
        String::from_utf8_lossy(&response).into()
    }

    /// The response to a valid request with one further header.
    pub async fn post(&self, addr: &str, target: &str, header: &str, body: &[u8]) -> String {
        let head = format!("POST {target} HTTP/1.1\r\nConnection: close\r\n{header}");
        self.exchange(addr, &message(head.as_bytes(), body), false).await
    }
}

/// An HTTP request or response with the right length.
pub fn message(head: &[u8], body: &[u8]) -> Vec<u8> {
    [head, format!("\r\nContent-Length: {}\r\n\r\n", body.len()).as_bytes(), body].concat()
}

pub fn json_body(response: &str) -> serde_json::Value {
    let body = response.split_once("\r\n\r\n").unwrap_or_default().1;
    serde_json::from_str(body).unwrap_or_else(|why| panic!("{why}: {response}"))
}
