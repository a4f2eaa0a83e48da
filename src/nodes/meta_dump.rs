//! Reads the inodes and dentries of one meta replica from its node's HTTP port. Packets would be passed on to
//! the raft leader.

use super::one_shot::{self, Pieces};
use super::pool::connect_beside;
use crate::env::Env;
use crate::ids::PartitionId;
use crate::limits::NODE_REPLY_TIMEOUT;
use crate::wire::reply::quoted;
use bytes::BytesMut;
use http::Request;
use serde::Deserialize;
use serde_json::Value;
use std::fmt;

/// Of one inode or dentry, and of the head of a response.
const LINE_BYTES_MAX: usize = 1 << 20;
const DENTRIES_BEGIN: &[u8] = br#"{"code": 200, "msg": "OK", "data":["#;
/// The fields of [`Replica::get`] that raft decides. Nodes set most times by their own clocks.
pub const REPLICATED: [&str; 7] = ["ino", "mode", "nlink", "sz", "uid", "gid", "tgt"];

/// The routes that list all inodes, and all dentries, each in the order of [`Item`].
pub const DUMPS: [&str; 2] = ["getAllInodes", "getAllDentry"];

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Item {
    Inode(u64),
    Dentry { parent: u64, name: String },
}

impl fmt::Display for Item {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Inode(inode) => write!(f, "inode {inode}"),
            Self::Dentry { parent, name } => write!(f, "dentry {} of inode {parent}", quoted(name)),
        }
    }
}

/// An inode or a dentry in a dump, with the fields of [`REPLICATED`].
#[derive(Debug, PartialEq, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Row {
    inode: u64,
    r#type: u32,
    parent_id: Option<u64>,
    name: Option<String>,
    n_link: Option<u32>,
    size: Option<u64>,
    uid: Option<u32>,
    gid: Option<u32>,
    link_target: Option<String>,
}

impl Row {
    pub fn item(&self) -> Item {
        let dentry = self.parent_id.zip(self.name.clone());
        dentry.map_or(Item::Inode(self.inode), |(parent, name)| Item::Dentry { parent, name })
    }

    /// `None`: the line has no row.
    fn parse(line: &[u8]) -> Result<Option<Self>, String> {
        let row = line.strip_prefix(DENTRIES_BEGIN).unwrap_or(line).trim_ascii();
        let first = serde_json::Deserializer::from_slice(row).into_iter().next();
        first.filter(|_| row != b"]}").transpose().map_err(|_| unexpected(line))
    }
}

fn unexpected(text: &[u8]) -> String {
    format!("unexpected response {}", quoted(&String::from_utf8_lossy(text)))
}

#[derive(Clone, Copy)]
pub struct Replica<'a> {
    pub env: &'a Env,
    pub host: &'a str,
    pub port: u16,
    pub partition: PartitionId,
}

/// A response, line by line.
pub struct Dump<'a> {
    replica: Replica<'a>,
    pieces: Pieces,
    unread: BytesMut,
    pub bytes_read: u64,
}

impl<'a> Replica<'a> {
    fn failed(self, why: impl fmt::Display) -> String {
        format!("HTTP port {} of {}: {why}", self.port, self.host)
    }

    pub async fn open(self, route: &str, query: &str) -> Result<Dump<'a>, String> {
        let request = Request::get(format!("/{route}?pid={}&{query}", self.partition));
        let request = request
            .header("Host", self.host)
            .body(Default::default())
            .map_err(|why| self.failed(why))?;
        let stream =
            connect_beside(self.env, self.host, self.port).await.map_err(|why| self.failed(why))?;
        let response = self.in_time(one_shot::open(stream, request, LINE_BYTES_MAX)).await?;
        if !response.status().is_success() {
            return Err(self.failed(response.status()));
        }
        Ok(Dump {
            replica: self,
            pieces: response.into_body(),
            unread: BytesMut::new(),
            bytes_read: 0,
        })
    }

    async fn in_time<T>(
        self,
        read: impl std::future::Future<Output = hyper::Result<T>>,
    ) -> Result<T, String> {
        let read = self.env.until(self.env.now() + NODE_REPLY_TIMEOUT, read).await;
        read.map_err(|_| self.failed("timeout"))?.map_err(|why| self.failed(why))
    }

    /// The item as it is now, without access times. Null: it does not exist.
    pub async fn get(self, item: &Item) -> Result<Value, String> {
        let (route, query) = match item {
            Item::Inode(inode) => ("getInode", format!("ino={inode}")),
            Item::Dentry { parent, name } => {
                let name: String = form_urlencoded::byte_serialize(name.as_bytes()).collect();
                ("getDentry", format!("parentIno={parent}&name={name}"))
            }
        };
        let line = self.open(route, &query).await?.line().await?.unwrap_or_default();
        let reply: Value = serde_json::from_slice(&line).unwrap_or_default();
        match (reply["msg"].as_str(), &reply["data"]) {
            (Some("Ok"), Value::Object(fields)) => Ok(fields
                .clone()
                .into_iter()
                .filter(|it| !["at", "pat"].contains(&&*it.0))
                .collect()),
            // The second: it was deleted between the two reads of the node's handler.
            (Some("NotExistErr" | "unexpected end of JSON input"), _) => Ok(Value::Null),
            _ => Err(self.failed(unexpected(&line))),
        }
    }
}

impl Dump<'_> {
    pub async fn next(&mut self) -> Result<Option<Row>, String> {
        while let Some(line) = self.line().await? {
            if let Some(row) = Row::parse(&line).map_err(|why| self.replica.failed(why))? {
                return Ok(Some(row));
            }
        }
        Ok(None)
    }

    async fn line(&mut self) -> Result<Option<BytesMut>, String> {
        loop {
            if let Some(end) = memchr::memchr(b'\n', &self.unread) {
                return Ok(Some(self.unread.split_to(end + 1)));
            } else if self.unread.len() > LINE_BYTES_MAX {
                return Err(self.replica.failed("a line is too long"));
            }
            let Some(piece) = self.replica.in_time(self.pieces.next()).await? else {
                return Ok(Some(self.unread.split()).filter(|it| !it.is_empty()));
            };
            self.bytes_read += piece.len() as u64;
            self.unread.extend_from_slice(&piece);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_are_found_in_both_dumps_and_errors_are_no_rows() {
        let item = |line: &[u8]| Row::parse(line).map(|it| it.map(|it| it.item().to_string()));
        let dentry = br#"{"ParentId":1,"Inode":9,"Name":"a]}","Type":420}"#;
        for line in [[DENTRIES_BEGIN, dentry, b",\n"].concat(), [&dentry[..], b"]}"].concat()] {
            assert_eq!(item(&line), Ok(Some(r#"dentry "a]}" of inode 1"#.into())));
        }
        assert_eq!(item(br#"{"Inode":7,"Type":1,"LinkTarget":null}"#), Ok(Some("inode 7".into())));
        assert_eq!(item(&[DENTRIES_BEGIN, b"]}"].concat()), Ok(None));
        assert!(item(br#"{"code":404,"msg":"unknown meta partition"}"#).is_err());
        assert!(item(b"[getAllInodesHandler] err(unknown)").is_err());
    }
}
