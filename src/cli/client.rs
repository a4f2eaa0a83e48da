//! How the commands connect and authenticate to a running master.

use bytes::Bytes;
use cfs_master::api::client::{Client, ClientError};
use cfs_master::env::tokio::production;
use cfs_master::env::{saved, tls, Env};
use clap::Args;
use http::header::{AUTHORIZATION, HOST};
use http::{Request, StatusCode};
use std::net::Ipv6Addr;
use std::path::PathBuf;
use std::time::Duration;

/// The variable that may hold a token.
const TOKEN: &str = "CFS_TOKEN";
const PORT: u16 = 17010;

#[derive(Args, Clone)]
pub struct ClientOptions {
    /// Address of any master, or a comma-separated list to try in order. The default port is 17010.
    #[arg(long, value_name = "HOST[:PORT]", default_value = "127.0.0.1:17010", global = true)]
    pub addr: String,
    /// Read the access token from this file instead of the environment variable CFS_TOKEN.
    #[arg(long, value_name = "FILE", global = true)]
    token_file: Option<PathBuf>,
    /// Connect over TLS and verify the master against this CA certificate (PEM).
    #[arg(long, value_name = "FILE", global = true)]
    ca: Option<PathBuf>,
    /// Client certificate (PEM) to present. Requires --key and --ca.
    #[arg(long, value_name = "FILE", global = true)]
    cert: Option<PathBuf>,
    /// Private key (PEM) of the client certificate.
    #[arg(long, value_name = "FILE", global = true)]
    key: Option<PathBuf>,
}

impl ClientOptions {
    /// Status and body of an answer with at most `bytes_max`, which must come `within` a time.
    ///
    /// # Errors
    /// The token cannot be read, or no master answers.
    pub async fn get(
        &self,
        target: &str,
        bytes_max: usize,
        within: Duration,
    ) -> Result<(StatusCode, Bytes), String> {
        let (client, mut failures) = (Client::new(self.env()?, 0), Vec::new());
        for addr in self.masters()? {
            let mut request = Request::get(target).header(HOST, &addr);
            if let Some(token) = self.token()? {
                request = request.header(AUTHORIZATION, format!("Bearer {token}"));
            }
            let request = request.body(Default::default()).map_err(|why| why.to_string())?;
            match client.ask(&addr, request, bytes_max, client.env().now() + within).await {
                // Nothing was sent, so it is safe to try the next master.
                Err(why @ ClientError::Connect { .. }) => failures.push(why.to_string()),
                answer => return answer.map_err(|why| why.to_string()),
            }
        }
        Err(failures.join("; "))
    }

    /// Checks the options before any request is sent.
    pub fn check(&self) -> Result<(), String> {
        self.masters().and(self.token()).and(self.env()).map(drop)
    }

    /// `HOST:PORT` of each master in `--addr`.
    fn masters(&self) -> Result<Vec<String>, String> {
        let typed = self.addr.split([',', ' ']).filter(|it| !it.is_empty());
        let all: Vec<String> =
            typed.map(|it| master(it, self.ca.is_some())).collect::<Result<_, _>>()?;
        if all.is_empty() {
            Err("--addr is empty: specify at least one master".to_owned())
        } else {
            Ok(all)
        }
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
            Some(file) => {
                let bytes =
                    std::fs::read(file).map_err(|why| format!("{}: {why}", file.display()))?;
                let text = saved::text(&bytes).filter(|text| !text.trim().is_empty());
                Some(text.ok_or_else(|| format!("{}: the file contains no token", file.display()))?)
            }
            None => std::env::var(TOKEN).ok(),
        };
        let token = text.map(|text| {
            text.trim()
                .trim_matches(['\u{feff}', '"', '\''])
                .trim_start_matches("Bearer ")
                .to_owned()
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

/// `HOST:PORT` of a master as people type it.
fn master(typed: &str, has_ca: bool) -> Result<String, String> {
    let wrong = |why: &str| Err(format!("--addr {typed:?}: {why}"));
    let rest =
        match typed.split_once("://").map(|(scheme, rest)| (scheme.to_ascii_lowercase(), rest)) {
            None => typed,
            Some((scheme, rest)) if scheme == if has_ca { "https" } else { "http" } => rest,
            Some((scheme, _)) if scheme == "https" => {
                return wrong("https requires a CA certificate: specify --ca")
            }
            Some(_) => return wrong("the scheme must be http, or https with --ca"),
        };
    let rest = rest.trim_end_matches('/');
    if let Ok(ip) = rest.trim_matches(['[', ']']).parse::<Ipv6Addr>() {
        return Ok(format!("[{ip}]:{PORT}"));
    }
    let (host, port) =
        rest.rsplit_once(':').map_or((rest, Ok(PORT)), |(host, port)| (host, port.parse()));
    match port {
        Ok(port) if !host.is_empty() && !host.contains(['/', '@']) => Ok(format!("{host}:{port}")),
        _ => wrong("expected HOST or HOST:PORT, without a path"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_taken_as_people_type_them() {
        for (typed, meant) in [
            ("m1", "m1:17010"),
            ("HTTP://10.0.0.1:80/", "10.0.0.1:80"),
            ("::1", "[::1]:17010"),
            ("[::1]", "[::1]:17010"),
            ("http://[fd00::1]:7", "[fd00::1]:7"),
        ] {
            assert_eq!(master(typed, false).unwrap(), meant);
        }
        assert!(master("https://m1", false).unwrap_err().contains("--ca"));
        assert_eq!(master("https://m1", true).unwrap(), "m1:17010");
        assert!(["m1:x", "m1/admin", ":1", "ftp://m1"].iter().all(|it| master(it, false).is_err()));
    }
}
