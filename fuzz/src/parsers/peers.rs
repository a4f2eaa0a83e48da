//! Responses of nodes that decide about data, and both sides of the verifier protocol.

use super::site::{self, PEER_IP, Site, json_body, message};
use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::{Buf, Bytes};
use cfs_master::env::Listener;
use cfs_master::ids::PartitionId;
use cfs_master::nodes::meta_dump::{Item, Replica, Row};
use cfs_master::nodes::read::Reader;
use cfs_master::verifier::{Hashes, Order, Verifier, ask};
use cfs_master::wire::packet::Packet;
use cfs_master::wire::result_code::ResultCode;
use hmac::{Hmac, KeyInit, Mac};
use std::future::Future;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

const PORT: u16 = 1_000;
const ADDR: &str = "10.0.9.201:1000";
/// Nothing listens there.
const NODE: &str = "10.0.9.200:17310";
const KEY: &str = "key";

/// Runs `call` while the peer runs `serve`.
async fn beside<T>(
    site: &Site,
    serve: impl AsyncFnOnce(Box<dyn Listener>),
    call: impl Future<Output = T>,
) -> T {
    let listener = site.peer.network.listen((PEER_IP, PORT).into()).await.expect("a free port");
    tokio::select! {
        biased;
        () = serve(listener) => unreachable!("it serves until it is dropped"),
        outcome = call => outcome,
    }
}

/// Runs `call` while the peer gives every request this response.
async fn answered<T>(site: &Site, response: &[u8], call: impl Future<Output = T>) -> T {
    let serve = async |mut listener: Box<dyn Listener>| {
        while let Ok((mut stream, _)) = listener.accept().await {
            let respond = async {
                stream.read_u8().await?;
                stream.write_all(response).await?;
                stream.shutdown().await?;
                stream.read_to_end(&mut Vec::new()).await
            };
            // The caller may hang up at the first bad byte.
            let _ = respond.await;
        }
    };
    beside(site, serve, call).await
}

/// Packets that answer a read. Each byte of a success comes from an intact packet for its offset.
pub fn extent_read(input: &[u8]) {
    site::run(input, |site, input| Box::pin(read_extent(site, input)));
}

async fn read_extent(site: &Site, input: &[u8]) {
    const RANGE: std::ops::Range<u64> = 4_096..4_128;
    let (mut rest, mut packets) = (Bytes::copy_from_slice(input), Vec::new());
    while let Ok((mut packet, taken)) = Packet::decode(&rest) {
        // So 0 stands for the right CRC.
        packet.header.crc ^= crc32fast::hash(&packet.data);
        packets.push(packet);
        rest.advance(taken);
    }
    let response = Vec::from_iter(packets.iter().flat_map(Packet::encode).chain(rest));
    let mut reader = Reader::new(&site.caller, ADDR, PartitionId(1));
    let Ok(contents) = answered(site, &response, reader.read(1, RANGE)).await else { return };
    // Only the argument of a packet can say that bytes are zeros.
    let may_be_sparse = packets.iter().any(|it| !it.arg.is_empty());
    packets.retain(|it| {
        it.header.result_code == ResultCode::OK && it.header.crc == crc32fast::hash(&it.data)
    });
    assert_eq!(contents.bytes.len(), RANGE.count());
    for (offset, byte) in RANGE.zip(contents.bytes) {
        let sent = |it: &Packet| {
            it.data.get(offset.checked_sub(it.header.extent_offset as u64)? as usize).copied()
        };
        assert!(
            packets.iter().any(|it| sent(it) == Some(byte)) || (byte == 0 && may_be_sparse),
            "at {offset}"
        );
    }
}

/// The body of a dump. Its rows do not depend on its chunks, and one that breaks off is an error.
pub fn meta_dump(input: &[u8]) {
    site::run(input, |site, input| Box::pin(read_dump(site, input)));
}

async fn read_dump(site: &Site, body: &[u8]) {
    let replica = Replica { env: &site.caller, host: ADDR, port: PORT, partition: PartitionId(1) };
    let rows = async || -> Result<Vec<Row>, String> {
        let (mut dump, mut rows) = (replica.open("getAllInodes", "").await?, Vec::new());
        while let Some(row) = dump.next().await? {
            rows.push(row);
        }
        Ok(rows)
    };
    let whole = message(b"HTTP/1.1 200 OK", body);
    let mut chunked = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n".to_vec();
    for chunk in body.chunks(1 + body.len() / 5) {
        chunked.extend([format!("{:x}\r\n", chunk.len()).as_bytes(), chunk, b"\r\n"].concat());
    }
    assert!(answered(site, &chunked, rows()).await.is_err());
    chunked.extend(b"0\r\n\r\n");
    assert_eq!(answered(site, &chunked, rows()).await, answered(site, &whole, rows()).await);
    let item = || replica.get(&Item::Inode(1));
    assert_eq!(answered(site, &chunked, item()).await, answered(site, &whole, item()).await);
}

fn signature(key: &str, request: &[u8], response: &[u8]) -> String {
    let mut mac =
        Hmac::<sha2::Sha256>::new_from_slice(key.as_bytes()).expect("a key of any length");
    mac.update(&[&(request.len() as u64).to_be_bytes(), request, response].concat());
    format!("x-signature: {}", BASE64_STANDARD.encode(mac.finalize().into_bytes()))
}

/// A body, as an order and as its response. Each counts only with the right key.
pub fn verifier(input: &[u8]) {
    site::run(input, |site, input| Box::pin(give_order(site, input)));
    site::run(input, |site, input| Box::pin(take_hashes(site, input)));
}

async fn give_order(site: &Site, body: &[u8]) {
    let verifier = Verifier {
        env: site.peer.clone(),
        key: KEY.into(),
        nodes: vec![NODE.into()],
        disk_mib: 1_000,
        fault: None,
    };
    let post = async |key| {
        let header = signature(key, body, &[]);
        beside(
            site,
            async |it| verifier.serve(it).await,
            site.post(ADDR, "/v1/hash", &header, body),
        )
        .await
    };
    assert!(post("other").await.starts_with("HTTP/1.1 401"));
    let response = post(KEY).await;
    if !["HTTP/1.1 400", "HTTP/1.1 403"].iter().any(|it| response.starts_with(it)) {
        let order: Order = serde_json::from_slice(body).expect("it was served");
        let hashes: Hashes = serde_json::from_value(json_body(&response)).expect("hashes");
        assert_eq!((&*order.node, hashes.spans), (NODE, vec![Vec::new(); order.spans.len()]));
    }
}

async fn take_hashes(site: &Site, body: &[u8]) {
    let order = Order { node: ADDR.into(), ..Order::default() };
    let request = serde_json::to_vec(&order).expect("numbers and texts");
    for key in [KEY, "other"] {
        let head = format!("HTTP/1.1 200 OK\r\n{}", signature(key, &request, body));
        let taken =
            answered(site, &message(head.as_bytes(), body), ask(&site.caller, PORT, KEY, &order))
                .await;
        assert_eq!(taken.is_ok(), key == KEY && serde_json::from_slice::<Hashes>(body).is_ok());
    }
}
