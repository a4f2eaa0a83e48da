//! An HTTP client that costs little: it shares the cores with the masters.

use std::io;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

const HEADERS_MAX: usize = 16;
const READ_BYTES: usize = 64 << 10;
pub const ANSWER_WITHIN: Duration = Duration::from_secs(120);

/// A connection that stays open.
pub struct Client {
    stream: TcpStream,
    reply: Vec<u8>,
}

/// What comes before a body of so many bytes. `headers` are whole lines.
pub fn head(target: &str, headers: &str, bytes: usize) -> String {
    let method = if bytes == 0 { "GET" } else { "POST" };
    format!("{method} {target} HTTP/1.1\r\nHost: m\r\n{headers}Content-Length: {bytes}\r\n\r\n")
}

impl Client {
    pub async fn connect(addr: &str) -> io::Result<Self> {
        let stream = TcpStream::connect(addr).await?;
        stream.set_nodelay(true)?;
        Ok(Self { stream, reply: Vec::with_capacity(READ_BYTES) })
    }

    /// Sends the pieces of a request, and returns the body of the reply.
    pub async fn ask(&mut self, request: &[&[u8]]) -> io::Result<&[u8]> {
        for piece in request {
            self.stream.write_all(piece).await?;
        }
        self.reply.clear();
        let mut body = None;
        loop {
            if self.stream.read_buf(&mut self.reply).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            if body.is_none() {
                body = body_of(&self.reply)?;
            }
            if let Some((start, _)) = body.filter(|(_, end)| *end <= self.reply.len()) {
                return Ok(&self.reply[start..]);
            }
        }
    }
}

/// Where the body of a reply begins and ends. `None`: its head is not there yet.
fn body_of(reply: &[u8]) -> io::Result<Option<(usize, usize)>> {
    let mut headers = [httparse::EMPTY_HEADER; HEADERS_MAX];
    let mut head = httparse::Response::new(&mut headers);
    let httparse::Status::Complete(start) = head.parse(reply).map_err(io::Error::other)? else {
        return Ok(None);
    };
    let length = head.headers.iter().find(|it| it.name.eq_ignore_ascii_case("content-length"));
    let length = length.and_then(|it| std::str::from_utf8(it.value).ok()?.parse::<usize>().ok());
    let length = length.ok_or_else(|| io::Error::other("response has no Content-Length"))?;
    Ok(Some((start, start + length)))
}
