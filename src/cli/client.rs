//! How the commands connect and authenticate to a running master.

mod masters;

use bytes::Bytes;
use cfs_master::api::connection::client::{Client, ClientError};
use cfs_master::api::routing::route::TICKET;
use cfs_master::env::tokio::production;
use cfs_master::env::{Env, saved, tls};
use cfs_master::wire::verdict::AGE_HEADER;
use clap::Args;
use http::header::{AUTHORIZATION, CONTENT_TYPE, HOST};
use http::{Method, Request, Response, StatusCode};
use parking_lot::Mutex;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// The variable that may hold a token.
const TOKEN: &str = "CFS_TOKEN";
/// A master that takes longer to respond at all is skipped, unless it is the last one.
const RESPONDS_WITHIN: Duration = Duration::from_secs(3);
const PROBE_BYTES_MAX: usize = 64 << 10;

#[derive(Args, Clone)]
pub struct ClientOptions {
    /// Masters to try in order; repeat it, or use commas. The default port is 17010. Without it, they come
    /// from CFS_MASTER_ADDR, /etc/cfs-master/master.json, 127.0.0.1 or ~/.cfs-cli.json.
    #[arg(long, value_name = "HOST[:PORT]", global = true, help_heading = "Connection")]
    addr: Vec<String>,
    /// Read the access token from this file instead of the environment variable CFS_TOKEN.
    #[arg(long, value_name = "FILE", global = true, help_heading = "Connection")]
    token_file: Option<PathBuf>,
    /// Read a clientIDKey from this file, for masters that require tickets.
    #[arg(long, value_name = "FILE", global = true, help_heading = "Connection")]
    ticket_file: Option<PathBuf>,
    /// Connect over TLS and verify the master against this CA certificate (PEM).
    #[arg(long, value_name = "FILE", global = true, help_heading = "Connection")]
    ca: Option<PathBuf>,
    /// Client certificate (PEM) to present. Requires --key and --ca.
    #[arg(long, value_name = "FILE", global = true, help_heading = "Connection")]
    cert: Option<PathBuf>,
    /// Private key (PEM) of the client certificate.
    #[arg(long, value_name = "FILE", global = true, help_heading = "Connection")]
    key: Option<PathBuf>,
    /// The one that answered last comes first. Empty until they are looked up.
    #[arg(skip)]
    masters: Arc<Mutex<Vec<String>>>,
    /// The one on this machine.
    #[arg(skip)]
    here: Arc<OnceLock<Option<String>>>,
    /// The token that their addresses began with.
    #[arg(skip)]
    address_token: Arc<OnceLock<String>>,
    #[arg(skip)]
    evidence_age_secs: Arc<Mutex<Option<u64>>>,
}

impl ClientOptions {
    /// A response with at most `bytes_max`, which must come `within` a time.
    ///
    /// # Errors
    /// The token cannot be read, or no master answers.
    pub async fn get(
        &self,
        target: &str,
        bytes_max: usize,
        within: Duration,
    ) -> Result<Response<Bytes>, String> {
        self.send(target, None, bytes_max, within).await
    }

    /// The same, as a POST if there is a JSON body.
    pub async fn send(
        &self,
        target: &str,
        json: Option<&str>,
        bytes_max: usize,
        within: Duration,
    ) -> Result<Response<Bytes>, String> {
        let (client, mut failures) = (Client::new(self.env()?, 0), Vec::new());
        let (mut all, target) = (self.masters()?, self.with_ticket(target)?);
        // Without a credential, only the master of this machine can tell who the caller is.
        if all.len() > 1 && self.token()?.is_none() && self.cert.is_none() {
            let here =
                self.here.get_or_init(|| all.iter().find(|it| masters::is_here(it)).cloned());
            all.sort_by_key(|it| Some(it) != here.as_ref());
        }
        for (at, addr) in all.clone().iter().enumerate() {
            let is_last = at + 1 == all.len();
            // Once a change is sent to a master that hangs, it is not safe to send it to the next.
            if !is_last && !self.responds(addr).await {
                failures.push(format!("{addr} does not respond"));
                continue;
            }
            let mut request = Request::get(&target).header(HOST, addr);
            if let Some(token) = self.token()? {
                request = request.header(AUTHORIZATION, format!("Bearer {token}"));
            }
            if json.is_some() {
                request = request.method(Method::POST).header(CONTENT_TYPE, "application/json");
            }
            let request = request
                .body(json.map(|it| it.to_owned().into()).unwrap_or_default())
                .map_err(|why| why.to_string())?;
            match client.fetch(addr, request, bytes_max, client.env().now() + within).await {
                // In both cases nothing was done, so it is safe to try the next master.
                Err(why @ ClientError::Connect { .. }) => failures.push(why.to_string()),
                Ok(it)
                    if !is_last
                        && it.status() == StatusCode::BAD_REQUEST
                        && it.body().starts_with(b"no leader") =>
                {
                    failures.push(format!("{addr} has no leader"))
                }
                answer => {
                    all.rotate_left(at);
                    *self.masters.lock() = all;
                    let age = answer.as_ref().ok().and_then(|it| it.headers().get(AGE_HEADER));
                    *self.evidence_age_secs.lock() =
                        age.and_then(|it| it.to_str().ok()?.parse().ok());
                    return answer.map_err(|why| why.to_string());
                }
            }
        }
        let hint = if failures.iter().any(|it| it.ends_with("has no leader")) {
            "; see cfs-master ctl status"
        } else if self.addr.is_empty() && std::env::var_os(masters::ADDR_VARIABLE).is_none() {
            "; name the masters with --addr or CFS_MASTER_ADDR"
        } else {
            ""
        };
        Err(failures.join("; ") + hint)
    }

    /// Whether a master at this address gives any HTTP response, with or without a leader.
    async fn responds(&self, addr: &str) -> bool {
        let Ok(env) = self.env() else { return false };
        let by = env.now() + RESPONDS_WITHIN;
        Client::new(env, 0).get(addr, "/livez", PROBE_BYTES_MAX, by).await.is_ok()
    }

    /// The same credentials for one master alone.
    pub fn only(&self, typed: &str) -> Result<Self, String> {
        let addr = vec![masters::master(masters::split_token(typed).1, self.ca.is_some())?];
        Ok(Self { masters: Arc::new(Mutex::new(addr.clone())), addr, ..self.clone() })
    }

    /// The master that answered last.
    pub fn addr(&self) -> String {
        self.masters.lock().first().cloned().unwrap_or_default()
    }

    /// The age of the evidence for the last response, if that came from `cfs-master inspect`.
    pub fn evidence_age_secs(&self) -> Option<u64> {
        *self.evidence_age_secs.lock()
    }

    /// Checks the options before any request is sent.
    pub fn check(&self) -> Result<(), String> {
        self.masters().and(self.token()).and(self.with_ticket("")).and(self.env()).map(drop)
    }

    pub fn masters(&self) -> Result<Vec<String>, String> {
        let mut all = self.masters.lock();
        if all.is_empty() {
            for found in masters::find(&self.addr, self.ca.is_some())? {
                let (token, addr) = masters::split_token(&found);
                token.into_iter().for_each(|it| _ = self.address_token.set(it.to_owned()));
                all.push(addr.to_owned());
            }
        }
        Ok(all.clone())
    }

    fn with_ticket(&self, target: &str) -> Result<String, String> {
        let Some(file) = &self.ticket_file else { return Ok(target.to_owned()) };
        let (key, separator) = (secret(file, "key")?, if target.contains('?') { '&' } else { '?' });
        Ok(format!(
            "{target}{separator}{TICKET}={}",
            utf8_percent_encode(key.trim(), NON_ALPHANUMERIC)
        ))
    }

    fn env(&self) -> Result<Env, String> {
        let own = match (&self.cert, &self.key) {
            (Some(cert), Some(key)) => Some((cert.as_path(), key.as_path())),
            (None, None) => None,
            _ => return Err("--cert and --key must be used together".to_owned()),
        };
        match &self.ca {
            Some(ca) => tls::client(&production(), ca, own).map_err(|why| why.to_string()),
            None if own.is_some() => Err("--cert requires TLS: specify --ca too".to_owned()),
            None => Ok(production()),
        }
    }

    fn token(&self) -> Result<Option<String>, String> {
        let text = match &self.token_file {
            Some(file) => Some(secret(file, "token")?),
            None => std::env::var(TOKEN).ok().or_else(|| self.address_token.get().cloned()),
        };
        let token = text.map(|text| {
            text.trim()
                .trim_matches(['\u{feff}', '"', '\''])
                .trim_start_matches("Bearer ")
                .replacen(':', ".", 1)
        });
        match token.filter(|token| !token.is_empty()) {
            Some(token) if !token.bytes().all(|it| it.is_ascii_graphic()) => {
                Err("the token must have the form NAME.SECRET, as printed by `token create`"
                    .to_owned())
            }
            token => Ok(token),
        }
    }
}

/// `HOST:PORT` of a master without TLS, as people type it.
pub fn plain_address(typed: &str) -> Result<String, String> {
    masters::master(masters::split_token(typed.trim()).1, false)
}

pub fn secret(file: &Path, what: &str) -> Result<String, String> {
    let bytes = std::fs::read(file).map_err(|why| format!("{}: {why}", file.display()))?;
    let text = saved::text(&bytes).filter(|text| !text.trim().is_empty());
    text.ok_or_else(|| format!("{}: the file contains no {what}", file.display()))
}
