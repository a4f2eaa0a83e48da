//! Who may talk to the masters' raft.

use crate::ask::{READY_WITHIN, done, get, leader, started, until};
use crate::masters::Masters;
use cfs_master::raft::frame::{Frame, FrameHeader, HEADER_LEN};
use cfs_master::raft::message::{Envelope, Hello};
use raft::eraftpb::{Message, MessageType};
use serde_json::Map;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

const NET: u8 = 101;

/// The answer to a frame. `None`: the master has closed the connection.
async fn exchange(stream: &mut TcpStream, frames: &[Frame]) -> Option<Frame> {
    let mut bytes = Vec::new();
    frames.iter().for_each(|frame| frame.encode(&mut bytes));
    stream.write_all(&bytes).await.ok()?;
    let mut header = [0; HEADER_LEN];
    stream.read_exact(&mut header).await.ok()?;
    let header = FrameHeader::decode(&header).unwrap();
    let mut body = vec![0; header.body_len()];
    stream.read_exact(&mut body).await.ok()?;
    Some(header.finish(&body).unwrap())
}

/// Sends a heartbeat in the name of master `from`. Returns whether master `to` has taken it.
async fn forge(from: u64, to: usize, term: u64) -> bool {
    let mut stream = TcpStream::connect(format!("127.0.{NET}.{to}:5902")).await.unwrap();
    let asked = exchange(&mut stream, &[Frame::Hello(Hello::default())]).await;
    let Some(Frame::HelloReply(reply)) = asked else { panic!("{asked:?}") };
    let (to, msg_type) = (to as u64, MessageType::MsgHeartbeat as i32);
    let message = Some(Message { msg_type, from, to, term, ..Message::default() });
    let to_incarnation = reply.incarnation;
    let envelope = Envelope { from, to, to_incarnation, message, token: 7, ..Envelope::default() };
    exchange(&mut stream, &[Frame::Message(envelope), Frame::Ping(1)]).await.is_some()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_members_reach_raft() {
    let mut lab = started(Masters::new(NET, 3, Map::new()).unwrap()).await;
    let first = leader(&lab).await;
    assert!(!forge(9, first, 1).await);
    let member = lab.ids().find(|i| *i != first).unwrap() as u64;
    assert!(!forge(9, first, 1_000).await && !forge(member, first, 1_000).await);
    let status = done(&lab, "/get/raftStatus").await;
    assert!(status["data"]["Term"].as_u64().unwrap() < 1_000, "{status}");

    // Each process has a new secret, and is trusted again.
    for i in lab.ids() {
        lab.kill(i).await;
        lab.start(i).unwrap();
        let is_back = || async {
            let reply = get(&lab.addr(i), "/cluster/freeze?enable=true").await;
            (reply["code"] == 0).then_some(())
        };
        until(READY_WITHIN, || format!("a change through master {i}"), is_back).await;
    }
}
