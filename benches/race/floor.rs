//! The least that a request costs: the master's HTTP library on one thread, with nothing behind it.

use bytes::Bytes;
use cfs_master::env::tokio::production;
use cfs_sim::http::HyperIo;
use http::Response;
use http_body_util::Full;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::process::Stdio;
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
