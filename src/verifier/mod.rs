//! `cfs-master verifier`: hashes the replicas of a data node on its own machine, for the masters.
//!
//! The protocol is one HTTP POST with a JSON body. Request and response carry an HMAC-SHA256 under a
//! shared key; that of the response also covers the request. The master picks a new seed for each request,
//! so no hash can be reused.

mod server;

pub use server::Verifier;

use crate::env::Env;
use crate::ids::PartitionId;
use crate::nodes::{one_shot, pool::connect_beside};
use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use hmac::{Hmac, KeyInit, Mac};
use http::{HeaderMap, Request};
use http_body_util::Full;
use serde::{Deserialize, Serialize};
use sha2::Sha256;
use std::ops::Range;
use std::time::Duration;

pub const PORT_DEFAULT: u16 = 17_350;
/// Each hash stands for this many bytes, counted from the start of its span.
pub(crate) const BLOCK: usize = 128 << 10;
const PATH: &str = "/v1/hash";
const SIGNATURE: &str = "x-signature";
/// Of a request or a response.
const BODY_BYTES_MAX: usize = 64 << 10;
/// A request is answered within this time, or not at all.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(20);

/// Without spans it only checks the key and the node.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Order {
    pub node: String,
    pub disk: String,
    pub partition: PartitionId,
    pub seed: u64,
    /// Extents, each with a range.
    pub spans: Vec<(u64, Range<u64>)>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Hashes {
    /// For each span its blocks, up to the first read that failed.
    pub spans: Vec<Vec<u64>>,
    /// The CRC-32 of the same blocks, as data nodes store them.
    #[serde(default)]
    pub crcs: Vec<Vec<u32>>,
    pub bytes_read: u64,
}

pub(crate) fn hash(bytes: &[u8], seed: u64) -> u64 {
    xxhash_rust::xxh3::xxh3_64_with_seed(bytes, seed)
}

/// A request is signed with an empty response.
fn mac(key: &str, request: &[u8], response: &[u8]) -> Hmac<Sha256> {
    let mac = Hmac::<Sha256>::new_from_slice(key.as_bytes()).expect("a key of any length");
    mac.chain_update((request.len() as u64).to_be_bytes())
        .chain_update(request)
        .chain_update(response)
}

fn signature(mac: Hmac<Sha256>) -> String {
    BASE64_STANDARD.encode(mac.finalize().into_bytes())
}

fn is_signed(headers: &HeaderMap, mac: Hmac<Sha256>) -> bool {
    let given = headers.get(SIGNATURE).and_then(|it| BASE64_STANDARD.decode(it).ok());
    given.is_some_and(|it| mac.verify_slice(&it).is_ok())
}

/// Sends an order to the verifier on its node's machine. The caller sets the deadline.
pub async fn ask(env: &Env, port: u16, key: &str, order: &Order) -> Result<Hashes, String> {
    let body = Bytes::from(serde_json::to_vec(order).expect("numbers and texts"));
    let request = Request::post(PATH)
        .header("Host", "verifier")
        .header(SIGNATURE, signature(mac(key, &body, &[])))
        .body(Full::new(body.clone()))
        .expect("valid headers");
    let stream = connect_beside(env, &order.node, port).await.map_err(|why| why.to_string())?;
    let response =
        one_shot::exchange(stream, request, BODY_BYTES_MAX).await.map_err(|why| why.to_string())?;
    match response.status().as_u16() {
        200 if is_signed(response.headers(), mac(key, &body, response.body())) => {
            serde_json::from_slice(response.body()).map_err(|why| why.to_string())
        }
        200 | 401 => Err("it has another key".into()),
        403 => Err("this node is not its --node".into()),
        status => Err(format!("HTTP status {status}")),
    }
}
