//! With `authenticate`: a route that declares a ticket runs only with an unexpired one that allows it.
//! One of the two auth nodes is down.

use base64::prelude::{BASE64_STANDARD as BASE64, Engine};
use cfs_master::api::access::auth::message;
use cfs_master::api::routing::table::routes;
use cfs_master::env::Env;
use cfs_master::env::tls::{self, Accepts, Files, Places};
use cfs_master::wire::reply::code::INVALID_CLIENT_ID_KEY;
use cfs_sim::http::{HyperIo, query};
use cfs_sim::nodes::Kind;
use cfs_sim::run::operations::Judged;
use cfs_sim::run::operations::desk::{Desk, creation};
use cfs_sim::run::setup::certificates::Authority;
use http_body_util::BodyExt;
use hyper::{Request, Response, body::Incoming, server::conn::http1, service::service_fn};
use serde_json::{Value, json};
use std::net::SocketAddr;

const SERVICE_KEY: &[u8] = b"key of a service";
const CLIENT_KEY: &[u8] = b"key of a client.";
const OTHER_KEY: &[u8] = b"key of no one...";
const CREATES: &str = "master:createvol:access";
/// Each client with the capability of its ticket, its lifetime in seconds, and the key that seals it.
const CLIENTS: [(&str, &str, i64, &[u8]); 4] = [
    ("deleter", "master:deletevol:access", 60, SERVICE_KEY),
    ("expired", CREATES, -1, SERVICE_KEY),
    ("forger", CREATES, 60, OTHER_KEY),
    ("creator", CREATES, 60, SERVICE_KEY),
];

pub async fn authenticate(desk: &mut Desk) -> Judged {
    const VOLUME: &str = "ticketed";
    let (world, authority) = (desk.cluster.world().clone(), Authority::default());
    let addr = SocketAddr::from(([10, 0, 6, world.names().len() as u8], 8080));
    let files =
        desk.stream.chance(500).then(|| authority.issue("auth", vec![addr.ip().to_string()]));
    let keys = json!({"authenticate": true, "masterServiceKey": BASE64.encode(SERVICE_KEY),
            "authNodeHost": format!("{}:1,{addr}", addr.ip()), "authNodeEnableHTTPS": files.is_some(),
            "authNodeCertFile": authority.ca()});
    let host = world.add_host("auth node", addr.ip());
    world.boot(host, move |env| serve(env, addr, files));
    desk.reconfigure(&keys).await?;
    for route in routes().filter(|it| it.ticket.is_some()) {
        // A route that takes only POST answers a GET with no envelope.
        let mut reply = desk.ask(route.path).await;
        if reply.is_null() {
            reply = desk.send(&desk.env.clone(), &[], route.path, "{}".into()).await;
        }
        desk.expect(
            reply["code"] == INVALID_CLIENT_ID_KEY,
            format!("{} needs a ticket: {reply}", route.path),
        )?;
    }
    let impostors = [("unknown", CLIENT_KEY), ("creator", OTHER_KEY)];
    for (client, key) in impostors.into_iter().chain(CLIENTS.map(|it| (it.0, CLIENT_KEY))) {
        let id = BASE64.encode(json!({"id": client, "auth_key": BASE64.encode(key)}).to_string());
        let params = format!("dpCount=3&{}&{}", desk.zones(false), query(&[("clientIDKey", &id)]));
        let reply = desk.ask(&creation(VOLUME, &params)).await;
        let may = (client, key) == ("creator", CLIENT_KEY);
        let has = !desk.holders(Kind::Data, VOLUME).is_empty();
        desk.expect(has == may, format!("{client} creates a volume: {may}; {reply}"))?;
    }
    desk.reconfigure(&json!({})).await?;
    world.kill(host, cfs_sim::world::Crash::Process);
    desk.delete(VOLUME).await
}

/// An auth node, with HTTPS if it has `files`.
async fn serve(env: Env, addr: SocketAddr, files: Option<Files>) {
    let places = Places { ports: [(addr.port(), Accepts::Tls)].into(), ..Places::default() };
    let env = tls::secure(&env, files, places).expect("valid files");
    let mut listener = env.network.listen(addr).await.expect("a free port");
    while let Ok((stream, _)) = listener.accept().await {
        let service = service_fn(|request: Request<Incoming>| async {
            let reply = match issue(&request.collect().await?.to_bytes()) {
                Some(data) => json!({"code": 0, "data": data}),
                None => json!({"code": 2, "msg": "unknown client or key"}),
            };
            Ok::<_, hyper::Error>(Response::new(reply.to_string()))
        });
        let connection = http1::Builder::new()
            .auto_date_header(false)
            .serve_connection(HyperIo(stream), service);
        drop(env.spawn("auth connection", async move { drop(connection.await) }));
    }
}

/// The encrypted reply to a request for a ticket.
fn issue(form: &[u8]) -> Option<String> {
    let seal = |json: Value, key: &[u8]| {
        message::encode(json.to_string().as_bytes(), key, 0, [0; 16]).ok()
    };
    let (_, token) = form_urlencoded::parse(form).find(|(key, _)| key == "Token")?;
    let request: Value = serde_json::from_slice(&BASE64.decode(&*token).ok()?).ok()?;
    let (client, capability, lifetime, key) =
        CLIENTS.into_iter().find(|it| request["client_id"] == it.0)?;
    let verifier = message::decode(request["verifier"].as_str()?, CLIENT_KEY).ok()?;
    let now = i64::from_le_bytes(*verifier.first_chunk()?);
    let caps = BASE64.encode(json!({"API": [capability]}).to_string());
    let ticket = seal(json!({"exp": now + lifetime, "caps": caps}), key)?;
    let reply = json!({"type": request["type"].as_u64()? + 1, "client_id": client,
        "service_id": request["service_id"], "verifier": now + 1, "ticket": ticket});
    seal(reply, CLIENT_KEY)
}
