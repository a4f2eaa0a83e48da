//! The keys of TLS.

use super::reader::Reader;
use super::{ConfigError, port};
use std::path::PathBuf;

/// How a master speaks TLS.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tls {
    /// `tlsCert`, PEM.
    pub certificate: PathBuf,
    /// `tlsKey`, PEM.
    pub key: PathBuf,
    /// `tlsCa`: whom callers and other masters are believed by, PEM.
    pub ca: Option<PathBuf>,
    /// `tlsListen`: a further port, for HTTPS alone.
    pub listen: Option<u16>,
    /// `tlsOnly`: `listen` takes no plain HTTP.
    pub only: bool,
    /// `tlsMasters`.
    pub masters: TlsOfMasters,
}

/// `tlsMasters`: how masters reach each other.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TlsOfMasters {
    /// In plain bytes. They accept both.
    #[default]
    Off,
    /// With TLS. They still accept both.
    On,
    /// With TLS, and they accept nothing else.
    Only,
}

pub(super) fn read(r: &Reader<'_>) -> Result<Option<Tls>, ConfigError> {
    let [certificate, key, ca] =
        ["tlsCert", "tlsKey", "tlsCa"].map(|key| r.text(key).map(PathBuf::from));
    let listen = r.text("tlsListen").map(|_| port(r, "tlsListen")).transpose()?;
    let (only, text) = (r.safeguard("tlsOnly")?, r.text("tlsMasters").unwrap_or_default());
    let masters = match text.as_str() {
        "" | "off" => TlsOfMasters::Off,
        "on" => TlsOfMasters::On,
        "only" => TlsOfMasters::Only,
        _ => return Err(r.error("tlsMasters", format_args!("off, on or only, found {text:?}"))),
    };
    let between = masters != TlsOfMasters::Off;
    if between && ca.is_none() {
        return Err(r.error("tlsCa", "a CA certificate (PEM) for verifying the other masters"));
    }
    if only && !between && r.text("peers").is_some_and(|peers| peers.contains(',')) {
        return Err(r.error(
            "tlsMasters",
            "on or only, because with tlsOnly followers need TLS to reach the leader",
        ));
    }
    match (certificate, key) {
        (Some(certificate), Some(key)) => {
            Ok(Some(Tls { certificate, key, ca, listen, only, masters }))
        }
        (None, None) if listen.is_none() && !only && !between && ca.is_none() => Ok(None),
        (None, _) => Err(
            r.error("tlsCert", "this master's certificate file, because other TLS options are set")
        ),
        (_, None) => Err(r.error("tlsKey", "the private key file for tlsCert")),
    }
}
