//! The request as its handler gets it: parameters, headers, body and caller.

use crate::api::access::guard::Principal;
use crate::api::routing::params::Params;
use crate::api::routing::reply::Reply;
use crate::api::routing::route::Route;
use crate::api::service::Service;
use crate::go::form::{Forms, Source, unread};
use crate::go::json::{self, Json, Object};
use crate::limits;
use crate::master::Master;
use crate::master::access::caller::Caller;
use crate::master::access::rights::has_secret;
use crate::master::group::masters::masters;
use crate::model::{Actor, Role};
use crate::wire::reply::{ApiError, inert};
use crate::wire::verdict::Verdict;
use bytes::Bytes;
use http::request::Parts;
use serde::Serialize;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;

/// The most addresses that one request names.
pub(crate) const ADDRS_MAX: usize = 1_000;

const VOLUME_PARAMS: [&str; 4] = ["name", "volume", "vol", "volName"];

/// What is kept of a request in the audit record.
pub const ASKED_CHARS_MAX: usize = 500;
/// Parts of the names of parameters that nobody may read again.
const SECRETS: [&str; 5] = ["key", "secret", "password", "ticket", "pwd"];
/// Whole names of others: access key, secret key, and GraphQL, which may hold any of them.
const SECRET_NAMES: [&str; 4] = ["ak", "sk", "query", "variables"];

/// One request on its way to its handler.
#[derive(Clone)]
pub struct Ctx {
    pub master: Arc<Master>,
    pub service: Arc<Service>,
    pub route: &'static Route,
    /// The sender's address: that of the follower, if the request was forwarded.
    pub peer: SocketAddr,
    /// The caller, as far as it is authenticated.
    pub asker: Arc<Principal>,
    /// The same for the records of changes.
    pub caller: Arc<Caller>,
    pub head: Arc<Parts>,
    pub body: Bytes,
    /// Read once for the ticket, the metrics and the handler.
    pub form: Forms,
}

impl Ctx {
    /// The requester of the moves that this request starts.
    pub fn actor(&self) -> Actor {
        Actor::Route(self.route.path.to_owned())
    }

    /// The parameters for handlers that parse the form explicitly: code 2 with the first error.
    pub fn form(&self) -> Result<Params, ApiError> {
        match &self.form.explicit {
            Ok(form) => Ok(Params::of(form.clone(), self.route)),
            Err(why) => Err(ApiError::param(why.clone())),
        }
    }

    /// The parameters for all other handlers: errors are ignored, multipart fields count.
    pub fn params(&self) -> Params {
        Params::of(self.form.implicit.clone(), self.route)
    }

    /// A parameter for statistics, which does not count as read by the handler.
    pub fn glimpse(&self, key: &str) -> String {
        self.form.implicit.get(key).to_owned()
    }

    /// The body; empty for a form, which [`Ctx::form`] consumes.
    pub fn unread_body(&self) -> &[u8] {
        unread(Source::of(&self.head, &self.body))
    }

    /// Reads `format`, or else the header `Accept`.
    pub(crate) fn wants_json(&self) -> Result<bool, ApiError> {
        match self.form()?.get("format") {
            "json" => Ok(true),
            "text" => Ok(false),
            "" => Ok(self.header("accept").contains("application/json")),
            other => Err(ApiError::param(format!("format must be json or text, found {other:?}"))),
        }
    }

    /// JSON for programs, text for people: the parameter `format` says which, or the header
    /// `Accept`.
    pub fn answer(&self, view: &impl Serialize, text: String) -> Result<Reply, ApiError> {
        Ok(if self.wants_json()? {
            Reply::ok(view)
        } else {
            Reply::raw("text/plain; charset=utf-8", inert(&text).into_owned())
        })
    }

    /// The same for a route that answers yes or no. Its text gets the verdict as a header.
    pub(crate) fn verdict(&self, view: &impl Serialize, text: String) -> Result<Reply, ApiError> {
        let reply = self.answer(view, text)?;
        Ok(match self.wants_json()? {
            true => reply,
            false => {
                reply.with_verdict(Verdict::of(&serde_json::to_value(view).unwrap_or_default()))
            }
        })
    }

    /// A header as text; "" when missing or not ASCII.
    pub fn header(&self, name: &str) -> &str {
        self.head.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
    }

    /// The required parameter `addr`, with a host name replaced by its address.
    pub async fn addr(&self, params: &Params) -> Result<String, ApiError> {
        Ok(self.resolved(params.required("addr")?).await)
    }

    /// The same for several addresses, separated by commas, all in `addr`.
    pub async fn addrs(&self, params: &Params) -> Result<Vec<String>, ApiError> {
        let mut addrs = Vec::new();
        for addr in params.required("addr")?.split(',').take(ADDRS_MAX + 1) {
            addrs.push(self.resolved(addr.trim()).await);
        }
        if addrs.len() > ADDRS_MAX {
            return Err(ApiError::param(format!("addr lists more than {ADDRS_MAX} addresses")));
        }
        Ok(addrs)
    }

    /// `host:port` with the host's address when it has exactly one; anything else as it is.
    pub async fn resolved(&self, addr: &str) -> String {
        let Some((host, port)) = addr.split_once(':').filter(|(_, port)| !port.contains(':'))
        else {
            return addr.to_owned();
        };
        let (host, port) = (host.trim_matches(' '), port.trim_matches(' '));
        if host.is_empty() || host.parse::<Ipv4Addr>().is_ok() {
            return addr.to_owned();
        }
        let deadline = self.master.env.now() + limits::RESOLVE_TIMEOUT;
        match self.master.env.network.resolve(host, deadline).await.as_deref() {
            Ok([first, others @ ..]) if others.iter().all(|other| other == first) => {
                format!("{first}:{port}")
            }
            _ => addr.to_owned(),
        }
    }

    /// The volume that the handler will act on, if the request names one beyond doubt.
    pub fn volume(&self) -> Option<String> {
        if let Some(member) = self.route.volume_in_body {
            return Some(Object::new(&json::parse(&self.body).ok()?, "").ok()?.text(member));
        }
        let param = self.route.params().find(|input| VOLUME_PARAMS.contains(&input.name))?.name;
        // A handler reads the one form or the other.
        let name = self.glimpse(param);
        (self.form.explicit.as_ref().ok()?.get(param) == name).then_some(name)
    }

    /// Whether the caller is authorized: it has this role, or access control is not enforced.
    pub fn gets(&self, needed: Role, volume: &str) -> bool {
        let state = self.master.state();
        !self.service.mode(&state).refuses() || self.asker.may(&state, needed, volume)
    }

    /// Names and values of what the request says, without its secrets.
    pub fn asked(&self) -> String {
        let mut said = String::new();
        let of_body = match json::parse(self.unread_body()) {
            Ok(Json::Object(members)) => members.into_iter().collect(),
            _ => BTreeMap::new(),
        };
        let of_body = of_body.into_iter().filter_map(|(name, value)| match value {
            Json::Object(_) => None,
            Json::Text(text) => Some((name, text)),
            other => Some((name, other.to_string())),
        });
        let of_form = self
            .route
            .params()
            .map(|input| (input.name.to_owned(), self.form.implicit.get(input.name).to_owned()));
        let is_said = |(name, value): &(String, String)| !value.is_empty() && name != "format";
        for (name, value) in of_form.chain(of_body).filter(is_said) {
            let plain = name.to_ascii_lowercase().replace('_', "");
            let is_secret = SECRETS.iter().any(|secret| plain.contains(secret))
                || SECRET_NAMES.contains(&plain.as_str())
                || (plain == "token" && has_secret(&value));
            let value = if is_secret { "***" } else { &*value };
            let space = if said.is_empty() { "" } else { " " };
            said.extend([space, &name, "=", value]);
            if let Some((end, _)) = said.char_indices().nth(ASKED_CHARS_MAX) {
                said.truncate(end);
                said.push('…');
                break;
            }
        }
        // One request is one line.
        said.replace(char::is_control, " ")
    }

    /// The caller's address, and the original client's if the caller claims to be a proxy.
    pub fn from(&self) -> String {
        let is_master = |relay: &IpAddr| {
            let all = masters(&self.master).into_values();
            all.filter_map(|it| it.parse::<SocketAddr>().ok()).any(|it| it.ip() == *relay)
        };
        if let Some(relay) = self.asker.relay.filter(|relay| !is_master(relay)) {
            return format!("{}, as {relay} says", self.asker.addr);
        }
        let (addr, has) = (&self.asker.addr, |name| self.head.headers.contains_key(name));
        if !self.asker.is_vouched && !has("x-forwarded-for") && !has("x-real-ip") {
            return addr.clone();
        }
        match self.said_addr().parse::<IpAddr>() {
            Ok(said) if said.to_string() != *addr => format!("{said}, as {addr} says"),
            _ => addr.clone(),
        }
    }

    /// The client's address as proxies and followers say, or anybody who writes their headers.
    pub fn said_addr(&self) -> String {
        let passed_on = self
            .header("X-Forwarded-For")
            .split(',')
            .map(str::trim)
            .chain([self.header("X-Real-Ip")]);
        passed_on
            .into_iter()
            .find(|ip| !ip.is_empty())
            .map_or_else(|| self.peer.ip().to_string(), str::to_owned)
    }

    /// The caller's address as `/admin/getIp` of v3.5.3 shows it: without proxy headers that of the
    /// connection, else the first public one of `X-Forwarded-For`, else `X-Real-Ip`, possibly "".
    pub fn real_ip(&self) -> String {
        let (real, forwarded) = (self.header("x-real-ip"), self.header("x-forwarded-for"));
        if real.is_empty() && forwarded.is_empty() {
            return self.peer.ip().to_string();
        }
        let public =
            forwarded.split(',').map(str::trim).find(|text| text.parse().is_ok_and(is_public));
        public.unwrap_or(real).to_owned()
    }
}

/// Outside the private ranges of v3.5.3.
fn is_public(ip: IpAddr) -> bool {
    match ip {
        IpAddr::V4(ip) => !(ip.is_loopback() || ip.is_private() || ip.is_link_local()),
        IpAddr::V6(ip) => match ip.to_ipv4_mapped() {
            Some(mapped) => is_public(mapped.into()),
            None => !(ip.is_loopback() || ip.is_unique_local() || ip.is_unicast_link_local()),
        },
    }
}
