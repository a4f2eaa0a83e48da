//! A Go master of the same cluster, as far as other masters can see it.

use crate::http::HyperIo;
use crate::world::{HostId, World};
use cfs_master::model::Record;
use cfs_master::state::State;
use http::StatusCode;
use hyper::{Request, Response, body::Incoming, server::conn::http1, service::service_fn};

pub const ADDR: &str = "10.0.4.1:17010";

/// It serves the settings of this state, and is in an election now and then.
pub fn start(world: &World, state: &State) -> HostId {
    let record = state.cluster.as_ref().expect("a founded cluster").encode();
    let settings =
        format!(r#"{{"code":0,"msg":"success","data":{}}}"#, String::from_utf8_lossy(&record));
    let (host, mut stream) = (world.add_server(ADDR), world.stream(&["Go leader"]));
    world.boot(host, move |env| async move {
        let mut listener =
            env.network.listen(ADDR.parse().expect("an address")).await.expect("a free port");
        while let Ok((connection, _)) = listener.accept().await {
            let (settings, has_leader) = (settings.clone(), stream.chance(800));
            let service = service_fn(move |request: Request<Incoming>| {
                let (status, body) = match request.uri().path() {
                    "/admin/getClusterValue" if has_leader => (StatusCode::OK, settings.as_str()),
                    "/admin/getClusterValue" => (StatusCode::BAD_REQUEST, "no leader"),
                    _ => (StatusCode::NOT_FOUND, "404 page not found"),
                };
                std::future::ready(Response::builder().status(status).body(body.to_owned()))
            });
            let served = http1::Builder::new()
                .auto_date_header(false)
                .serve_connection(HyperIo(connection), service);
            drop(env.spawn("Go connection", async move { drop(served.await) }));
        }
    });
    host
}
