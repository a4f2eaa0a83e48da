//! The least that a request costs: the master's HTTP library on one thread, with nothing behind it.
//! A change also waits for the disk.

use crate::cluster::MASTERS;
use crate::figure::{Figure, Number};
use bytes::Bytes;
use cfs_master::env::tokio::production;
use cfs_sim::http::HyperIo;
use http::Response;
use http_body_util::Full;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use std::convert::Infallible;
use std::io::{self, Write};
use std::net::SocketAddr;
use std::process::Stdio;
use std::thread;
use std::time::{Duration, Instant};
use tokio::io::AsyncReadExt;
use tokio::process::{Child, Command};

/// Starts this program as such a server.
pub async fn start(addr: &str) -> io::Result<Child> {
    let mut command = Command::new(std::env::current_exe()?);
    let mut server =
        command.args(["--floor", addr]).stdout(Stdio::piped()).kill_on_drop(true).spawn()?;
    server.stdout.as_mut().expect("it is piped").read_u8().await?;
    Ok(server)
}

/// Prints a line when it listens.
pub async fn serve(addr: SocketAddr) -> io::Result<()> {
    let mut listener = production().network.listen(addr).await?;
    println!();
    let reply = Bytes::from_static(br#"{"code":0,"msg":"success","data":null}"#);
    loop {
        let ((stream, _), reply) = (listener.accept().await?, reply.clone());
        let answer = move |_| {
            std::future::ready(Ok::<_, Infallible>(Response::new(Full::new(reply.clone()))))
        };
        tokio::spawn(http1::Builder::new().serve_connection(HyperIo(stream), service_fn(answer)));
    }
}

pub const DISK: &str = "synced log writes, each of 3 concurrent writers";

/// The masters share a disk, and each syncs a change before it counts.
pub fn disk() -> io::Result<Figure> {
    const LASTS: Duration = Duration::from_secs(2);
    let log = || {
        let (mut file, begun, mut writes) = (tempfile::tempfile()?, Instant::now(), 0.0);
        while begun.elapsed() < LASTS {
            file.write_all(&[b'x'; 2_000])?;
            file.sync_data()?;
            writes += 1.0;
        }
        Ok(writes / LASTS.as_secs_f64())
    };
    let logs = [(); MASTERS].map(|()| thread::spawn(log));
    let rates = logs.into_iter().map(|log| log.join().expect("it does not panic"));
    let rate = rates.sum::<io::Result<f64>>()? / MASTERS as f64;
    Ok(Figure::new(DISK, &[Number(rate, "writes/s")]))
}
