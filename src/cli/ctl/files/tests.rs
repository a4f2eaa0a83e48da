use super::*;
use cfs_master::wire::opcode::Opcode;
use cfs_master::wire::packet::{HEADER_LEN, Header, Packet};
use cfs_master::wire::result_code::ResultCode;
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

/// `/d` has a link to the root, and 2,500 files of 10 bytes that share one extent. File 7 has just been deleted.
async fn serve(mut stream: TcpStream) {
    let mut fixed = [0; HEADER_LEN];
    while stream.read_exact(&mut fixed).await.is_ok() {
        let request = Packet { header: Header::decode(&fixed).unwrap(), ..Packet::default() };
        let mut body = vec![0; request.header.size as usize];
        stream.read_exact(&mut body).await.unwrap();
        let it: Value = serde_json::from_slice(&body).unwrap();
        let reply = match (request.header.opcode, it["pino"].as_u64()) {
            (Opcode::META_READ_DIR_LIMIT, Some(1)) => {
                json!({"children": [{"name": "d", "ino": 2, "type": 1u32 << 31}]})
            }
            (Opcode::META_READ_DIR_LIMIT, _) => {
                let files = (0..2_500)
                    .map(|n| json!({"name": format!("{n:04}"), "ino": 100 + n, "type": 0o644}));
                let all = files.chain([json!({"name": "up", "ino": 1, "type": 1u32 << 31})]);
                let page = all.filter(|entry| entry["name"].as_str() >= it["marker"].as_str());
                json!({"children": Vec::from_iter(page.take(it["limit"].as_u64().unwrap() as usize))})
            }
            _ => {
                assert_eq!(it["inner"], true);
                json!({"eks": [{"PartitionId": 9, "ExtentId": 3, "ExtentOffset": 10 * (it["ino"].as_u64().unwrap() - 100), "Size": 10}]})
            }
        };
        let code = if it["ino"] == 107 { ResultCode::NOT_EXIST_ERR } else { ResultCode::OK };
        stream.write_all(&request.reply(code, reply.to_string().into()).encode()).await.unwrap();
    }
}

async fn found(wanted: Wanted) -> Vec<(String, Effect)> {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (up, down) = (
        listener.local_addr().unwrap(),
        TcpListener::bind("127.0.0.1:0").await.unwrap().local_addr().unwrap(),
    );
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(serve(stream));
        }
    });
    let partitions = [(1, 0), (2, 2_599)].map(|(id, start)| json!({"PartitionID": id, "Start": start, "Members": [up, down], "LeaderAddr": down}));
    let namespace = Namespace::of(
        "v",
        serde_json::from_value(json!(partitions)).unwrap(),
        Pace { rate: 1_000_000 },
    )
    .unwrap();
    let mut all = Vec::new();
    let searched = wanted
        .search(&namespace, "/", |path, _, effect| all.push((path.to_owned(), effect.unwrap())));
    assert_eq!(searched.await, Ok(2_502));
    all
}

#[tokio::test]
async fn each_affected_path_is_listed_once_although_a_meta_node_is_down() {
    assert_eq!(
        found(Wanted { data: [(9, Effect::Stored)].into(), ..Wanted::default() }).await.len(),
        2_499
    );
    assert_eq!(
        found(Wanted { meta: [(2, Effect::Lost)].into(), ..Wanted::default() }).await,
        [("/d/2499".into(), Effect::Lost)]
    );
    assert_eq!(found(Wanted { written: [(9, 3)].into(), ..Wanted::default() }).await.len(), 2_499);
    assert_eq!(found(Wanted { written: [(9, 4)].into(), ..Wanted::default() }).await, []);
    // The last file's inode is in partition 2, and no other name.
    let cut_off =
        found(Wanted { meta: [(1, Effect::Unavailable)].into(), ..Wanted::default() }).await;
    assert_eq!(cut_off.len(), 2_502);
    assert_eq!(
        found(Wanted { extents: [((9, 3), vec![24_980])].into(), ..Wanted::default() }).await,
        [("/d/2498".into(), Effect::Differs), ("/d/2499".into(), Effect::Suspect)]
    );
}
