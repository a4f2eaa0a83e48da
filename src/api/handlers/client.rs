//! Routes of mounted clients: views and statistics of a volume.

use super::{look, volume};
use crate::api::access::{auth, programs};
use crate::api::forwarding::deltas::Deltas;
use crate::api::forwarding::follower_views::{self, CHANGED, with_age};
use crate::api::load::cache::cached;
use crate::api::routing::params::{Params, parse};
use crate::api::routing::reply::{ACCEPT_ENCODING, Reply};
use crate::api::routing::request::Ctx;
use crate::api::routing::route::*;
use crate::master::nodes::releases::Client;
use crate::master::volumes::mounts;
use crate::model::{Volume, VolumeType};
use crate::mutants::mutant;
use crate::plan::volumes::local_clients;
use crate::plan::volumes::writes::refuses_old_clients;
use crate::view::volume::VolStatInfo;
use crate::wire::reply::{ApiError, errors};

pub const ROUTES: &[Route] = &[
    open("/client/vol", GET_POST, Leader, Read, Reader, "client view of a volume")
        .limiter("clientvol")
        .reads(&[must("name", Text), may("authKey", Text), may("Token", Text)])
        .to(&vol),
    open("/client/volStat", GET, Leader, Read, Reader, "capacity and usage of a volume (statfs)")
        .limiter("clientvolstat")
        .reads(&[
            must("name", Text),
            may("version", U32),
            may("countByMeta", Bool),
            may("clientVer", Text),
            may("role", Text),
            may("host", Text),
            may("enableBcacheNotSSD", Text),
            may("enableRemoteCache", Text),
        ])
        .to(&volume_stat),
    open("/getAllClients", GET, Leader, Read, Reader, "clients seen by the leader")
        .reads(&[may("name", Text)])
        .to(&all),
    open(
        "/client/metaPartitions",
        GET,
        Leader,
        Read,
        Reader,
        "client view of a volume's meta partitions",
    )
    .limiter("clientmetapartitions")
    .reads(&[must("name", Text)])
    .to(&meta_partitions),
    open(
        "/client/partitions",
        GET,
        LeaderOrView,
        Read,
        Reader,
        "client view of a volume's data partitions",
    )
    .limiter("clientdatapartitions")
    .reads(&[must("name", Text)])
    .to(&partitions),
    open(
        CHANGED,
        GET,
        Leader,
        Read,
        Node,
        "changed data partition views, polled by follower masters",
    )
    .reads(&[may("term", U64), may("since", U64)])
    .to(&changed_partitions),
];

/// `/client/vol`: the ready view of a volume.
pub async fn vol(ctx: Ctx) -> Result<Reply, ApiError> {
    let skip = match ctx.header("Skip-Owner-Validation") {
        "" => false,
        text => parse::<bool>("the Skip-Owner-Validation header", text)?,
    };
    let p = ctx.params();
    let name = p.name()?;
    let auth_key = if skip { "" } else { p.required("authKey")? };
    let record = volume::named(&ctx, name)?;
    if !skip && !volume::is_auth_key(auth_key, &record.owner) {
        return Err(volume::wrong_key(name, auth_key));
    }
    let (reply, partitions) = ctx.master.volume_views(name)?;
    // An object node accepts a volume's own keys. A plain mount sends an authKey, and needs none.
    let is_object_node = || skip && programs::gets_volume_keys(&ctx, &ctx.master.state());
    let reply =
        if ctx.gets(Owner, name) || is_object_node() { &reply.whole } else { reply.redacted() };
    if record.authenticate && !skip {
        let key = ctx.master.config.service_key.bytes();
        return auth::volume_reply(&ctx.master.env, key, ctx.form(), name, &reply.plain)
            .map(Reply::text);
    }
    Ok(with_age(&ctx.master, Reply::ready(reply, false), partitions.inherited))
}

/// `/client/partitions`: the ready view of the data partitions, compressed for exactly `gzip`.
pub async fn partitions(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let view = ctx.master.data_listing(p.name()?)?;
    let gzip = ctx.header(ACCEPT_ENCODING.as_str()) == "gzip";
    Ok(with_age(&ctx.master, Reply::view(view.reply, gzip), view.inherited))
}

/// `/client/changedPartitions`.
pub async fn changed_partitions(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let term = ctx.master.ready_term().ok_or(errors::NO_LEADER)?.0;
    let (its_term, since) = (p.valid_or("term", 0)?, p.valid_or("since", 0)?);
    let since = if its_term == term { since } else { 0 };
    let (known, mut deltas) = (serde_json::from_slice(&ctx.body).ok(), Deltas::default());
    let whole = ctx.master.changed_views(since, |of, view| {
        known.as_ref().is_some_and(|known| deltas.add(of, view, known))
    });
    Ok(Reply::cached(follower_views::encode_with(term, &whole.await, &deltas)))
}

/// `/client/metaPartitions`.
pub async fn meta_partitions(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let (_, view) = ctx.master.volume_views(p.name()?)?;
    Ok(with_age(&ctx.master, Reply::view(view.reply, false), view.inherited))
}

/// `/client/volStat`: capacity and use. Remembers the client for `/getAllClients`.
pub async fn volume_stat(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.form()?;
    let name = p.name()?;
    let version = p.legal_u32("version")?;
    let by_meta = p.valid_or("countByMeta", false)?;
    let record = volume::named(&ctx, name)?;
    let now = ctx.master.env.wall().secs();
    ctx.master.clients.saw(client_text(&ctx, &p, name), now);
    note_mount(&ctx, name, p.names("clientVer")).await;
    if is_mount(&ctx, &p) {
        // An old client that is mounted already goes on after a refusal.
        mounts::note(&ctx.master, &record).await;
        refuse_old_client(&ctx, &p, &record)?;
    }
    if record.vol_type == VolumeType::COLD && version != 1 {
        return Err(ApiError::param("ec-vol is supported by LF client only")
            .more("clients that can read from the blobstore must send version=1"));
    }
    cached(&ctx, || {
        let record = volume::named(&ctx, name)?;
        Ok(Reply::ok(&look(&ctx, |cluster| VolStatInfo::of(cluster, &record, by_meta))))
    })
}

/// A client before v3.5.0 does not report the writes that nodes refuse it. Without this response it does not mount.
fn refuse_old_client(ctx: &Ctx, p: &Params, volume: &Volume) -> Result<(), ApiError> {
    let is_refused_by_nodes = refuses_old_clients(&ctx.master.state(), volume);
    match is_refused_by_nodes && !p.names("clientVer") && !mutant!("an old client may mount") {
        true => {
            Err(ApiError::param("this client is too old for the volume, and would lose writes")
                .more("upgrade it to v3.5.0 or later, or set forbidWriteOpOfProtoVersion0=false"))
        }
        false => Ok(()),
    }
}

/// The caller can keep files open. Nodes and tools name their role; old clients name none.
fn is_mount(ctx: &Ctx, p: &Params) -> bool {
    programs::is_from_sdk(ctx) && !matches!(p.get("role"), "Server" | "cfs-cli" | "CLI" | "FSCK")
}

/// Remembers the release of a client, and whether it runs beside a data node. Those from v3.5.0 on send `clientVer`.
async fn note_mount(ctx: &Ctx, volume: &str, is_current: bool) {
    let (master, agent, now) =
        (&ctx.master, ctx.header("user-agent"), ctx.master.env.wall().secs());
    let addr = ctx.asker.addr.to_string();
    let client = Client { volume: volume.to_owned(), addr, is_old: !is_current };
    master.client_releases.hear_client(client, agent, now);
    if local_clients::is_news(&master.state(), &ctx.said_addr(), now) {
        let stored = master.edit_autopilot("local clients", |it| it.local_client_seen = Some(now));
        if let Err(why) = stored.await {
            tracing::info!(%why, "failed to record a client on a data node's machine: will retry");
        }
    }
}

/// The client's text in `/getAllClients`.
fn client_text(ctx: &Ctx, p: &Params, volume: &str) -> String {
    let or = |key: &str, default: &'static str| p.optional(key).unwrap_or(default).to_owned();
    let ip = ctx.said_addr();
    format!(
        "_{volume}_{}_{}_{ip}_{}_enableBcache-{}_enableRCache-{}",
        or("clientVer", "0.0.0"),
        or("role", "defRole"),
        or("host", "defHost"),
        or("enableBcacheNotSSD", "false"),
        or("enableRemoteCache", "false"),
    )
}

/// `/getAllClients`: clients that asked for statistics within the last hour, with the time.
pub async fn all(ctx: Ctx) -> Result<Reply, ApiError> {
    let p = ctx.params();
    let part = p.name().map_or_else(|_| String::new(), |name| format!("_{name}_"));
    Ok(Reply::ok(&ctx.master.clients.seen(&part, ctx.master.env.wall().secs())))
}
