//! Who sent a request, and whether it is authorized.
//!
//! A caller is identified by a token, a certificate or its address. A master that forwards a request
//! to the leader vouches for what it has seen, with a key that only masters know.

use crate::api::connection::browser::is_browser;
use crate::api::connection::server::Privileged;
use crate::api::forwarding::proxy;
use crate::api::routing::request::Ctx;
use crate::api::routing::route::Route;
use crate::env::{Mono, Names};
use crate::limits;
use crate::master::access::caller;
use crate::master::access::rights::hash;
use crate::model::own::protection::{Program, contains, least_role};
use crate::model::{Mode, Proof, Right, Role};
use crate::mutants::mutant;
use crate::state::State;
use crate::view::protection::LackingView;
use crate::wire::reply::{ApiError, errors};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, KeyInit, Mac};
use http::header::AUTHORIZATION;
use http::request::Parts;
use http::{HeaderName, HeaderValue};
use parking_lot::Mutex;
use sha2::Sha256;
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

/// Callers whose requests without the right to them are counted apart.
pub const UNENTITLED_CALLERS_MAX: usize = 1_000;

/// What a master has seen of the caller: address, certificate names, and the proof of it.
pub const VOUCHED: HeaderName = HeaderName::from_static("x-cfs-vouched");
/// In place of an address, for requests of the masters themselves.
pub const A_MASTER: &str = "master";
/// Among the vouched names, for a privileged caller. Release 1.0.0 takes it for a certificate without a role.
const PRIVILEGED: &str = "privileged caller";
/// Neither an address nor a name in a certificate has it.
const BETWEEN: &str = "\t";
/// No volume has a longer name.
const VOLUME_CHARS_MAX: usize = 63;

/// The caller, as far as it is authenticated.
#[derive(Clone, Debug, Default)]
pub struct Principal {
    /// The caller's address, without the port.
    pub addr: String,
    /// Its credential, such as `token anna`; "" if that grants no role.
    pub name: String,
    /// The forwarding master vouches for the caller. It cannot before it has learned that access
    /// control is on.
    pub is_vouched: bool,
    /// The sender that names `addr` as its caller, without proof.
    pub relay: Option<IpAddr>,
    /// It shows a token that is unknown, withdrawn or past its end.
    pub has_void_token: bool,
    /// Any web page can make a browser send requests, with its address and its certificate.
    pub is_browser: bool,
    /// It runs on a master's machine as root or as the master's user, and shows no credential.
    is_local_admin: bool,
    /// Granted to its token and its certificates.
    rights: Vec<Arc<Right>>,
    /// Time of the request, unix seconds.
    at: i64,
}

/// What can be seen of a caller.
struct Seen {
    addr: String,
    certified: Vec<String>,
    is_privileged: bool,
    is_vouched: bool,
}

impl Seen {
    fn of(head: &Parts, peer: SocketAddr, key: Option<&str>) -> Self {
        let vouched = vouched(head, key);
        let is_vouched = vouched.is_some();
        let vouched = vouched.filter(|_| !mutant!("the leader takes a follower for the caller"));
        // Before there is a key, rights are not asked for, and the word of a master has no proof.
        let passed_on_for = || key.is_none().then(|| proxy::passed_on_for(&head.headers))?;
        // A proxy's user says nothing about its callers.
        let is_relayed =
            ["forwarded", "via", "x-forwarded-for"].iter().any(|it| head.headers.contains_key(*it));
        vouched.unwrap_or_else(|| Self {
            is_vouched,
            is_privileged: head.extensions.get::<Privileged>().is_some() && !is_relayed,
            addr: passed_on_for().unwrap_or_else(|| peer.ip()).to_string(),
            certified: head
                .extensions
                .get::<Names>()
                .and_then(|names| names.get().cloned())
                .unwrap_or_default(),
        })
    }

    fn text(&self) -> String {
        let names = self.certified.iter().map(String::as_str).filter(|it| *it != PRIVILEGED);
        let all = [self.addr.as_str()].into_iter().chain(names);
        Vec::from_iter(all.chain(self.is_privileged.then_some(PRIVILEGED))).join(BETWEEN)
    }
}

fn mac(key: &str, target: &str, seen: &str) -> Hmac<Sha256> {
    let mut mac = Hmac::new_from_slice(key.as_bytes()).expect("a key may have any length");
    [target, "\n", seen].iter().for_each(|part| mac.update(part.as_bytes()));
    mac
}

fn target(head: &Parts) -> &str {
    head.uri.path_and_query().map_or("/", |target| target.as_str())
}

/// The header that lets the leader trust what this master has seen. None until there is a key.
pub fn vouch(state: &State, head: &Parts, peer: SocketAddr) -> Option<HeaderValue> {
    let key = &state.protection.as_ref()?.key;
    signed(key, target(head), &Seen::of(head, peer, Some(key)).text())
}

/// As [`vouch`], for a request of this master.
pub fn vouch_for_this_master(state: &State, target: &str) -> Option<HeaderValue> {
    signed(&state.protection.as_ref()?.key, target, A_MASTER)
}

fn signed(key: &str, target: &str, seen: &str) -> Option<HeaderValue> {
    let proof = STANDARD.encode(mac(key, target, seen).finalize().into_bytes());
    HeaderValue::from_bytes([&proof, BETWEEN, seen].concat().as_bytes()).ok()
}

fn vouched(head: &Parts, key: Option<&str>) -> Option<Seen> {
    let said = std::str::from_utf8(head.headers.get(VOUCHED)?.as_bytes()).ok()?;
    let (proof, seen) = said.split_once(BETWEEN)?;
    mac(key?, target(head), seen).verify_slice(&STANDARD.decode(proof).ok()?).ok()?;
    let mut parts = seen.split(BETWEEN).map(str::to_owned);
    let (addr, certified) = (parts.next()?, Vec::from_iter(parts));
    let is_privileged = certified.iter().any(|it| it == PRIVILEGED);
    Some(Seen { addr, certified, is_privileged, is_vouched: true })
}

/// The name and the secret of a token. CubeFS programs send `NAME:SECRET@` of a master's address as `Basic`.
fn token_of(authorization: &HeaderValue) -> Option<(String, String)> {
    let (scheme, text) = std::str::from_utf8(authorization.as_bytes()).ok()?.split_once(' ')?;
    let text = text.trim().trim_start_matches('\u{feff}');
    let split = |text: &str, at| text.split_once(at).map(|(a, b)| (a.to_owned(), b.to_owned()));
    match scheme.to_ascii_lowercase().as_str() {
        "bearer" => split(text, '.'),
        "basic" => split(std::str::from_utf8(&STANDARD.decode(text).ok()?).ok()?, ':'),
        _ => None,
    }
}

impl Principal {
    /// `now`: unix seconds.
    pub fn of(state: &State, now: i64, head: &Parts, peer: SocketAddr) -> Self {
        let seen = Seen::of(head, peer, state.protection.as_ref().map(|it| it.key.as_str()));
        let find = |proof: Proof, name: &str| {
            let right = state.rights.get(&(proof, name.to_owned()))?;
            right.is_valid(now).then(|| right.clone())
        };
        let token =
            head.headers.get(AUTHORIZATION).and_then(token_of).and_then(|(name, secret)| {
                find(Proof::Token, &name).filter(|right| right.hash == hash(&secret))
            });
        let has_void_token = token.is_none() && head.headers.contains_key(AUTHORIZATION);
        let certificates = seen.certified.iter().filter_map(|name| find(Proof::Certificate, name));
        let rights: Vec<Arc<Right>> = token.into_iter().chain(certificates).collect();
        let name = rights.first().map(|right| format!("{} {}", right.proof.text(), right.name));
        let is_local_admin = seen.is_privileged && rights.is_empty() && !has_void_token;
        let Seen { addr, is_vouched, .. } = seen;
        let relay = Some(peer.ip()).filter(|peer| !is_vouched && peer.to_string() != addr);
        let (name, is_browser) = (name.unwrap_or_default(), is_browser(&head.headers));
        Self {
            addr,
            name,
            is_vouched,
            relay,
            has_void_token,
            is_browser,
            is_local_admin,
            rights,
            at: now,
        }
    }

    /// The roles granted to the caller's address.
    fn local_rights<'a>(&self, state: &'a State) -> impl Iterator<Item = &'a Arc<Right>> + use<'a> {
        let (ip, at) = (self.addr.parse().ok(), self.at);
        let first = (Proof::Address, String::new());
        let ranges = ip.map(|ip| (ip, state.rights.range(first..))).into_iter();
        ranges
            .flat_map(|(ip, rights)| rights.map(move |(_, right)| (ip, right)))
            .take_while(|(_, right)| right.proof == Proof::Address)
            .filter(move |(ip, right)| {
                right.is_valid(at) && contains(&right.name, *ip) == Some(true)
            })
            .map(|(_, right)| right)
    }

    /// The grants that give a browser more than the reader role.
    fn browser_rights<'a>(&'a self, state: &'a State) -> impl Iterator<Item = &'a Arc<Right>> {
        let token = self.rights.iter().filter(|it| it.proof == Proof::Token);
        token.chain(self.local_rights(state).filter(|it| it.relays_browsers))
    }

    /// Whether the caller has the permissions of `needed`. `volume` is the requested volume, if any.
    pub fn may(&self, state: &State, needed: Role, volume: &str) -> bool {
        if self.is_browser && needed > Role::Reader {
            return self.browser_rights(state).any(|it| it.allows(needed, volume));
        }
        self.default_role(state).covers(needed)
            || self.rights.iter().any(|right| right.allows(needed, volume))
            || self.local_rights(state).any(|right| right.allows(needed, volume))
            || (Role::Node.covers(needed) && self.is_of_the_cluster(state))
    }

    /// What it may do without a grant.
    fn default_role(&self, state: &State) -> Role {
        match state.access_mode().has_default_roles() {
            false => Role::Anyone,
            true if self.is_local_admin || mutant!("every caller is local") => Role::Admin,
            true => Role::Reader,
        }
    }

    /// Exactly this role was granted to it.
    pub fn has_role(&self, state: &State, role: Role) -> bool {
        self.rights.iter().chain(self.local_rights(state)).any(|it| it.role() == role)
    }

    /// The cluster has learned that this program runs at the caller's address.
    pub fn is_known_as(&self, state: &State, program: Program) -> bool {
        let record = state.protection.as_ref().filter(|it| it.mode().has_default_roles());
        let known = record.and_then(|it| it.programs.get(&self.addr));
        !self.is_browser && known.is_some_and(|it| it.contains(&program))
    }

    /// Whether the request comes from the machine that has this `ip:port`.
    pub fn is_at(&self, addr: &str) -> bool {
        addr.rsplit_once(':').is_some_and(|(ip, _)| ip == self.addr)
    }

    /// A master, or the address of a registered node.
    fn is_of_the_cluster(&self, state: &State) -> bool {
        self.addr == A_MASTER
            || state.data_nodes.values().any(|node| self.is_at(&node.addr))
            || state.meta_nodes.values().any(|node| self.is_at(&node.addr))
            || state.lc_nodes.keys().any(|addr| self.is_at(addr))
            || state.flash_nodes.values().any(|node| self.is_at(&node.addr))
    }

    /// The caller's roles, for display.
    pub fn roles(&self, state: &State) -> Vec<String> {
        let right = |right: &Arc<Right>| match right.volume.as_str() {
            "" => right.role.clone(),
            volume => format!("{} of {volume}", right.role),
        };
        let node = self.is_of_the_cluster(state).then(|| Role::Node.text().to_owned());
        let all = self.rights.iter().chain(self.local_rights(state));
        if self.is_browser {
            let reader = self.may(state, Role::Reader, "").then(|| Role::Reader.text().to_owned());
            let granted: Vec<String> = self.browser_rights(state).map(right).collect();
            return if granted.is_empty() { reader.into_iter().collect() } else { granted };
        }
        let default = Some(self.default_role(state)).filter(|it| *it != Role::Anyone);
        let mut roles = Vec::from_iter(all.map(right).chain(node));
        let adds = |it: &Role| *it == Role::Admin || roles.is_empty();
        roles.extend(default.filter(adds).map(|it| it.text().to_owned()));
        roles
    }

    /// The command that gives it the least role for all these needs.
    fn cure(&self, state: &State, mut needs: Vec<(Role, String)>) -> String {
        let shown = self.rights.first().map(|right| (right.proof, right.name.as_str()));
        let (proof, name) = shown.unwrap_or((Proof::Address, &self.addr));
        // A grant replaces the role that was there.
        let before = state.rights.get(&(proof, name.to_owned()));
        needs.extend(before.map(|right| (right.role(), right.volume.clone())));
        let (role, volume) = least_role(&needs);
        let is_plain = |text: &str| {
            text.bytes().all(|it| it.is_ascii_alphanumeric() || b"_.:@-".contains(&it))
        };
        let word = |text: &str| if is_plain(text) { text.to_owned() } else { "NAME".to_owned() };
        let volume =
            if volume.is_empty() { String::new() } else { format!(" --volume {}", word(volume)) };
        let is_relay = before.is_some_and(|right| right.relays_browsers);
        let whom = match proof == Proof::Token
            || self.has_void_token
            || (self.is_browser && !is_relay && role > Role::Reader)
        {
            true => "token create NAME".to_owned(),
            false if is_relay => format!("grant --address {} --relays-browsers", word(name)),
            false => format!("grant --{} {}", proof.text(), word(name)),
        };
        format!("cfs-master ctl {whom} --role {}{volume}", role.text())
    }

    /// Its credential, or else its address.
    pub fn identity(&self) -> &str {
        if self.name.is_empty() { &self.addr } else { &self.name }
    }

    /// The caller's credential and address.
    pub fn text(&self) -> String {
        caller::text(&self.name, &self.addr)
    }
}

/// Requests without the right to them, by route and caller.
#[derive(Default)]
pub struct Guard {
    unentitled: Mutex<BTreeMap<(&'static str, String), Unentitled>>,
    /// Storage nodes that report from another address than their own, who reported for them, and when.
    reporters: Mutex<BTreeMap<String, (Arc<Principal>, Mono)>>,
}

struct Unentitled {
    count: u64,
    logged: Mono,
    /// The last of these requests: when it came, from whom, and what it needed.
    at: Mono,
    asker: Arc<Principal>,
    needed: (Role, String),
}

impl Guard {
    /// Counts a request that needs more than its caller may do, and logs it once a minute.
    pub fn count(&self, ctx: &Ctx, (needed, volume): (Role, &str), mode: Mode) -> ApiError {
        let (route, caller) = (ctx.route.path, ctx.asker.text());
        let mut why =
            format!("{route} requires the {} role, which {caller} does not have", needed.text());
        if ctx.asker.is_browser {
            why.push_str(" as a browser");
        }
        if ctx.asker.has_void_token {
            why.push_str("; the token is invalid, revoked or expired");
        }
        if ctx.asker.is_browser {
            why.push_str(
                "; a browser (User-Agent Mozilla/…) needs a token for any role above reader, \
                 unless its address was granted that role with --relays-browsers",
            );
        }
        let now = ctx.master.env.now();
        let mut all = self.unentitled.lock();
        let is_full = all.len() >= UNENTITLED_CALLERS_MAX;
        let key = (route, caller);
        let key =
            if is_full && !all.contains_key(&key) { (route, "others".to_owned()) } else { key };
        let (count, logged) = all.get(&key).map_or((0, now), |it| (it.count, it.logged));
        let volume = volume.chars().take(VOLUME_CHARS_MAX).collect();
        let seen = Unentitled {
            count,
            logged,
            at: now,
            asker: ctx.asker.clone(),
            needed: (needed, volume),
        };
        all.insert(key.clone(), seen);
        let seen = all.get_mut(&key).expect("just inserted");
        if seen.count == 0 || now.since(seen.logged) >= limits::COMPLAINT_INTERVAL {
            seen.logged = now;
            match mode.refuses() {
                true => tracing::warn!("request refused: {why}"),
                false => tracing::warn!(
                    "request would be refused if access control were enforced: {why}"
                ),
            }
        }
        seen.count += 1;
        // A role with keys should not go to everything at an address, but storage nodes cannot send a token.
        let is_of_nodes =
            ctx.route.registers.is_some() || ctx.route.programs.contains(&Program::Node);
        let cure = match needed {
            _ if needed == Role::Reader || is_of_nodes => {
                ctx.asker.cure(&ctx.master.state(), vec![seen.needed.clone()])
            }
            Role::Owner => "cfs-master ctl token create NAME --role owner --volume VOLUME".into(),
            _ => format!("cfs-master ctl token create NAME --role {}", needed.text()),
        };
        let who = match mode {
            Mode::Enforce => "an admin can run",
            _ => "be root on a master's machine, or have root run there",
        };
        errors::NO_PERMISSION.more(format!("{why}. To get access, {who}: {cure}"))
    }

    /// A storage node has reported.
    pub fn hear(&self, ctx: &Ctx, node: &str) {
        let (state, now) = (ctx.master.state(), ctx.master.env.now());
        let is_registered =
            state.data_node_by_addr(node).is_some() || state.meta_node_by_addr(node).is_some();
        let mut reporters = self.reporters.lock();
        if is_registered && !ctx.asker.is_at(node) {
            reporters.insert(node.to_owned(), (ctx.asker.clone(), now));
        } else {
            reporters.remove(node);
        }
        if is_registered && ctx.asker.is_at(node) {
            ctx.service.habits.note_own_report(node);
        }
    }

    /// Storage nodes that have no right to report in this state, and from where they do.
    pub fn would_silence(&self, state: &State, now: Mono) -> Vec<String> {
        let mut reporters = self.reporters.lock();
        reporters.retain(|_, (_, at)| now.since(*at) < limits::COMPLAINT_INTERVAL);
        let may_report =
            |it: &Principal| it.may(state, Role::Node, "") || it.is_known_as(state, Program::Node);
        let refused = reporters.iter().filter(|(_, (asker, _))| !may_report(asker));
        refused.map(|(node, (asker, _))| format!("{node} from {}", asker.addr)).collect()
    }

    /// The callers that still lack a right that they have needed, each with the command that gives it.
    pub fn lacking(&self, state: &State, now: Mono) -> Vec<LackingView> {
        let all = self.unentitled.lock();
        let mut by_caller: BTreeMap<&str, Vec<(&'static str, &Unentitled)>> = BTreeMap::new();
        for ((route, caller), seen) in all.iter() {
            if !seen.asker.may(state, seen.needed.0, &seen.needed.1) {
                by_caller.entry(caller).or_default().push((route, seen));
            }
        }
        let view = |(caller, rows): (&str, Vec<(&'static str, &Unentitled)>)| {
            let last =
                rows.iter().map(|(_, seen)| *seen).max_by_key(|seen| seen.at).expect("one row");
            let needs: Vec<_> = rows.iter().map(|(_, seen)| seen.needed.clone()).collect();
            LackingView {
                caller: caller.to_owned(),
                count: rows.iter().map(|(_, seen)| seen.count).sum(),
                routes: rows.iter().map(|(route, _)| *route).collect(),
                last_secs: now.since(last.at).as_secs(),
                cure: last.asker.cure(state, needs),
            }
        };
        by_caller.into_iter().map(view).collect()
    }

    /// Route, caller and number of the requests without the right to them.
    pub fn all(&self) -> Vec<(&'static str, String, u64)> {
        let all = self.unentitled.lock();
        all.iter().map(|((route, caller), seen)| (*route, caller.clone(), seen.count)).collect()
    }
}

/// The role that a request needs.
pub fn needed(ctx: &Ctx) -> Role {
    let Route { role, unless, .. } = ctx.route;
    match unless {
        Some(unless) if !unless.values.contains(&ctx.glimpse(unless.param).as_str()) => unless.role,
        _ => *role,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::Index;
    use crate::model::Protection;
    use crate::state::Txn;
    use http::Request;

    const KEY: &str = "key";

    fn state(rights: Vec<Right>) -> State {
        let mut state = State::new();
        let base = state.clone();
        let mut txn = Txn::new(&base);
        txn.put(Protection { key: KEY.into(), mode: "enforce".into(), ..Protection::default() });
        rights.into_iter().for_each(|right| txn.put(right));
        state.apply(Index(1), &txn.finish("test", 0));
        state
    }

    fn right(proof: Proof, name: &str, role: Role) -> Right {
        Right { proof, name: name.into(), role: role.text().into(), ..Right::default() }
    }

    fn head(target: &str, headers: &[(HeaderName, HeaderValue)]) -> Parts {
        let mut head = Request::get(target).body(()).unwrap().into_parts().0;
        head.headers.extend(headers.iter().cloned());
        head
    }

    const PEER: SocketAddr =
        SocketAddr::new(std::net::IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 5)), 4000);

    #[test]
    fn a_token_counts_with_its_secret_and_until_its_end() {
        let token =
            Right { hash: hash("secret"), until: 100, ..right(Proof::Token, "anna", Role::Admin) };
        let state = state(vec![token]);
        let asker = |said: &'static str, now| {
            let head = head("/x", &[(AUTHORIZATION, HeaderValue::from_static(said))]);
            Principal::of(&state, now, &head, PEER)
        };
        let anna = asker("Bearer anna.secret", 99);
        assert!(anna.may(&state, Role::Admin, "") && !anna.has_void_token);
        assert_eq!(anna.text(), "token anna from 10.0.0.5");
        assert_eq!(asker("Basic YW5uYTpzZWNyZXQ=", 99).text(), anna.text());
        for (said, now) in [
            ("Bearer anna.secret", 100),
            ("Bearer anna.other", 99),
            ("Bearer anna.", 99),
            ("Bearer anna", 99),
            ("Basic anna.secret", 99),
        ] {
            let nobody = asker(said, now);
            assert!(!nobody.may(&state, Role::Reader, ""), "{said} at {now}");
            assert!(nobody.may(&state, Role::Anyone, "") && nobody.name.is_empty());
            assert!(nobody.has_void_token);
        }
    }

    #[test]
    fn what_a_master_has_seen_counts_when_it_vouches_for_it() {
        let state = state(vec![
            right(Proof::Address, "10.0.0.0/24", Role::Reader),
            right(Proof::Certificate, "web1", Role::Operator),
        ]);
        let mut first = head("/vol/delete?name=a", &[]);
        first.extensions.insert(Names::new(vec!["web1".to_owned()].into()));
        let header = vouch(&state, &first, PEER).unwrap();
        let elsewhere = "10.9.9.9:1".parse().unwrap();
        let asked = |target: &str, header: &HeaderValue| {
            Principal::of(&state, 0, &head(target, &[(VOUCHED, header.clone())]), elsewhere)
        };
        let passed_on = asked("/vol/delete?name=a", &header);
        assert!(passed_on.may(&state, Role::Operator, ""));
        assert_eq!(passed_on.addr, "10.0.0.5");
        let other = asked("/vol/delete?name=b", &header);
        assert!(!other.may(&state, Role::Reader, "") && other.addr == "10.9.9.9");
        let forged = HeaderValue::from_static("00\t10.0.0.5\tweb1");
        assert!(!asked("/vol/delete?name=a", &forged).may(&state, Role::Reader, ""));
        let by_a_master = [
            (proxy::PASSED_ON_BY, HeaderValue::from_static("10.0.0.2:17010")),
            (HeaderName::from_static("x-forwarded-for"), HeaderValue::from_static("::7, 10.0.0.7")),
        ];
        let addr =
            |state: &State| Principal::of(state, 0, &head("/x", &by_a_master), elsewhere).addr;
        assert_eq!((&*addr(&State::new()), &*addr(&state)), ("10.0.0.7", "10.9.9.9"));
        let master = vouch_for_this_master(&state, "/client/partitions").unwrap();
        assert!(asked("/client/partitions", &master).may(&state, Role::Node, ""));
    }
}
