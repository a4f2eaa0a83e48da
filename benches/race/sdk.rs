//! Calls as the SDK of v3.5.3 does: a connection for each request, and the next master at once after a failure.

use crate::client::head;
use crate::polls::{QOS, VIEW};
use memchr::memmem::find;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpSocket;

const TIMEOUT: Duration = Duration::from_secs(30);
/// A response's head and code lie within so many bytes.
const BEGINNING_BYTES: u64 = 1 << 10;

pub fn request(template: &str, target: &str, source: SocketAddr) -> String {
    let own = if template == VIEW { "x-cfs-Accept-Encoding: gzip\r\n" } else { "" };
    let body = match template {
        QOS => format!(
            r#"{{"ID":1,"FactorMap":{{"1":{{}},"2":{{}},"3":{{}},"4":{{}}}},"Host":"{}","Status":1}}"#,
            source.ip()
        ),
        _ => String::new(),
    };
    let head =
        head(target, &format!("Connection: close\r\nAccept-Encoding: gzip\r\n{own}"), body.len());
    head.replacen("POST", "GET", 1) + &body
}

/// The master that has responded with success, and the bytes of its response.
pub async fn call(
    source: SocketAddr,
    masters: impl Iterator<Item = SocketAddr>,
    request: &str,
) -> Option<(SocketAddr, u64)> {
    for master in masters {
        let Ok(Ok((beginning, bytes))) =
            tokio::time::timeout(TIMEOUT, exchange(source, master, request)).await
        else {
            continue;
        };
        if beginning.starts_with(b"HTTP/1.1 200") {
            // Refusals are never compressed.
            let is_success =
                find(&beginning, b"Encoding: gzip").or(find(&beginning, br#"{"code":0,"#));
            return is_success.map(|_| (master, bytes));
        }
    }
    None
}

async fn exchange(
    source: SocketAddr,
    master: SocketAddr,
    request: &str,
) -> io::Result<(Vec<u8>, u64)> {
    let socket = TcpSocket::new_v4()?;
    socket.bind(source)?;
    let mut stream = socket.connect(master).await?;
    stream.write_all(request.as_bytes()).await?;
    let mut beginning = Vec::with_capacity(BEGINNING_BYTES as usize);
    let first = (&mut stream).take(BEGINNING_BYTES).read_to_end(&mut beginning).await?;
    let rest = tokio::io::copy(&mut stream, &mut tokio::io::sink()).await?;
    Ok((beginning, first as u64 + rest))
}
