//! TLS behind the network seam. Whoever listens and connects knows nothing of it.
//!
//! A port tells TLS from plain bytes by the first one. Certificates are read again when their files
//! change.

mod files;
mod pem;
mod stream;

use super::{BoxFuture, Env, Listener, Mono, Network, Stream, Whom};
use files::Reloadable;
pub use files::{Files, TlsError};
use parking_lot::Mutex;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use stream::{Arriving, Begun};
use tokio_rustls::{TlsConnector, TlsStream};

/// How often the files are looked at.
const LOOK_INTERVAL: Duration = Duration::from_secs(5);

/// What a port takes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Accepts {
    Both,
    Tls,
    /// TLS from callers whose certificate has one of these names.
    Named(BTreeSet<String>),
}

/// Where TLS is spoken.
#[derive(Clone, Debug, Default)]
pub struct Places {
    /// Other ports take plain bytes only.
    pub ports: BTreeMap<u16, Accepts>,
    pub to_masters: bool,
    /// The certificates that auth nodes are believed by.
    pub auth_nodes: Option<std::path::PathBuf>,
}

/// A network that speaks TLS where it is told to.
///
/// # Errors
/// A certificate or a key cannot be read or used.
pub fn secure(env: &Env, files: Option<Files>, places: Places) -> Result<Env, TlsError> {
    secure_for(env, files, places, false)
}

/// The same. `is_shown`: other masters must accept the certificate.
pub fn secure_for(
    env: &Env,
    files: Option<Files>,
    places: Places,
    is_shown: bool,
) -> Result<Env, TlsError> {
    let kept = files.map(|files| Reloadable::read(files, is_shown).map(Arc::new)).transpose()?;
    if let Some(kept) = kept.clone() {
        let clock = env.clone();
        env.spawn("certificates", async move {
            loop {
                clock.sleep(LOOK_INTERVAL).await;
                kept.read_again();
            }
        });
    }
    let auth_nodes = places.auth_nodes.as_deref().map(|ca| files::client(ca, None)).transpose()?;
    let network = TlsNetwork {
        env: env.clone(),
        incoming: Incoming { ports: places.ports, kept },
        to_masters: places.to_masters,
        auth_nodes,
    };
    Ok(Env { network: Arc::new(network), ..env.clone() })
}

/// Checks that other masters will accept this certificate from this host.
///
/// # Errors
/// They will not, or it cannot be read.
pub fn check_host(certificate: &Path, host: &str) -> Result<(), TlsError> {
    match pem::is_for(&pem::certificates(certificate)?[0], host) {
        true => Ok(()),
        false => Err(files::wrong(certificate)(format!(
            "the certificate has no subject alternative name for {host}, this master's host in peers"
        ))),
    }
}

/// A network whose connections are all TLS, to servers that `ca` vouches for.
///
/// # Errors
/// A certificate or a key cannot be read or used.
pub fn client(env: &Env, ca: &Path, own: Option<(&Path, &Path)>) -> Result<Env, TlsError> {
    let trust = files::client(ca, own)?;
    Ok(Env { network: outgoing(env, trust), ..env.clone() })
}

fn outgoing(env: &Env, trust: Arc<ClientConfig>) -> Arc<dyn Network> {
    let trust = TrustRoots::Fixed(trust);
    let (incoming, names) = (Incoming::default(), Mutex::default());
    Arc::new(Outgoing { env: env.clone(), incoming, trust, names })
}

/// What ports take.
#[derive(Default)]
struct Incoming {
    ports: BTreeMap<u16, Accepts>,
    kept: Option<Arc<Reloadable>>,
}

impl Incoming {
    async fn listen(&self, env: &Env, addr: SocketAddr) -> io::Result<Box<dyn Listener>> {
        let listener = env.network.listen(addr).await?;
        Ok(match (self.ports.get(&addr.port()), &self.kept) {
            (Some(accepts), Some(kept)) => {
                Box::new(TlsListener { listener, accepts: accepts.clone(), kept: kept.clone() })
            }
            _ => listener,
        })
    }
}

struct TlsNetwork {
    env: Env,
    incoming: Incoming,
    to_masters: bool,
    auth_nodes: Option<Arc<ClientConfig>>,
}

impl Network for TlsNetwork {
    fn listen(&self, addr: SocketAddr) -> BoxFuture<'_, io::Result<Box<dyn Listener>>> {
        Box::pin(self.incoming.listen(&self.env, addr))
    }

    fn connect(&self, addr: SocketAddr, deadline: Mono) -> BoxFuture<'_, io::Result<Stream>> {
        self.env.network.connect(addr, deadline)
    }

    fn resolve<'a>(
        &'a self,
        host: &'a str,
        deadline: Mono,
    ) -> BoxFuture<'a, io::Result<Vec<IpAddr>>> {
        self.env.network.resolve(host, deadline)
    }

    fn connections_max(&self) -> usize {
        self.env.network.connections_max()
    }

    fn certificate_ends(&self) -> Option<i64> {
        self.incoming.kept.as_ref()?.ends()
    }

    fn toward(&self, whom: Whom) -> Option<Arc<dyn Network>> {
        match whom {
            Whom::Masters => {
                // It listens as this one does.
                let kept = self.incoming.kept.clone().filter(|_| self.to_masters)?;
                let incoming =
                    Incoming { ports: self.incoming.ports.clone(), kept: Some(kept.clone()) };
                let trust = TrustRoots::Reloadable(kept);
                let names = Mutex::default();
                Some(Arc::new(Outgoing { env: self.env.clone(), incoming, trust, names }))
            }
            Whom::AuthNodes => Some(outgoing(&self.env, self.auth_nodes.clone()?)),
        }
    }
}

struct TlsListener {
    listener: Box<dyn Listener>,
    accepts: Accepts,
    kept: Arc<Reloadable>,
}

impl Listener for TlsListener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(Stream, SocketAddr)>> {
        Box::pin(async move {
            let (stream, peer) = self.listener.accept().await?;
            // The handshake waits for the caller, so it is left to whoever reads.
            let arriving = Arriving::new(stream, self.accepts.clone(), self.kept.server());
            Ok((Box::new(arriving) as Stream, peer))
        })
    }

    fn local_addr(&self) -> SocketAddr {
        self.listener.local_addr()
    }
}

/// The CAs against which this process verifies servers.
enum TrustRoots {
    Fixed(Arc<ClientConfig>),
    Reloadable(Arc<Reloadable>),
}

struct Outgoing {
    env: Env,
    incoming: Incoming,
    trust: TrustRoots,
    /// The names by which addresses were looked up: certificates have them.
    names: Mutex<BTreeMap<IpAddr, String>>,
}

impl Outgoing {
    fn name(&self, addr: IpAddr) -> ServerName<'static> {
        let name = self.names.lock().get(&addr).cloned();
        let name = name.and_then(|name| ServerName::try_from(name).ok());
        name.unwrap_or_else(|| ServerName::from(addr))
    }
}

impl Network for Outgoing {
    fn listen(&self, addr: SocketAddr) -> BoxFuture<'_, io::Result<Box<dyn Listener>>> {
        Box::pin(self.incoming.listen(&self.env, addr))
    }

    fn connect(&self, addr: SocketAddr, deadline: Mono) -> BoxFuture<'_, io::Result<Stream>> {
        Box::pin(async move {
            let stream = self.env.network.connect(addr, deadline).await?;
            let trust = match &self.trust {
                TrustRoots::Fixed(config) => config.clone(),
                TrustRoots::Reloadable(kept) => kept.client(),
            };
            let shaking =
                TlsConnector::from(trust).connect(self.name(addr.ip()), Begun::new(stream));
            let stream =
                TlsStream::from(self.env.until(deadline, shaking).await?.map_err(pem::explained)?);
            Ok(Box::new(stream) as Stream)
        })
    }

    fn resolve<'a>(
        &'a self,
        host: &'a str,
        deadline: Mono,
    ) -> BoxFuture<'a, io::Result<Vec<IpAddr>>> {
        Box::pin(async move {
            let found = self.env.network.resolve(host, deadline).await?;
            if host.parse::<IpAddr>().is_err() {
                let named = found.iter().map(|addr| (*addr, host.to_owned()));
                self.names.lock().extend(named);
            }
            Ok(found)
        })
    }

    fn connections_max(&self) -> usize {
        self.env.network.connections_max()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tokio::production;
    use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    type Ca = CertifiedIssuer<'static, KeyPair>;

    fn ca(dir: &Path) -> Ca {
        let mut params = CertificateParams::new(Vec::new()).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let ca = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
        std::fs::write(dir.join("ca"), ca.pem()).unwrap();
        ca
    }

    /// Writes `NAME.cert` and `NAME.key`.
    fn issue(ca: &Ca, dir: &Path, name: &str, host: &str) -> Files {
        let key = KeyPair::generate().unwrap();
        let params = CertificateParams::new(vec![host.to_owned()]).unwrap();
        let certificate = params.signed_by(&key, ca).unwrap();
        let at = |end: &str| dir.join(format!("{name}.{end}"));
        std::fs::write(at("cert"), certificate.pem()).unwrap();
        std::fs::write(at("key"), key.serialize_pem()).unwrap();
        Files { certificate: at("cert"), key: at("key"), ca: Some(dir.join("ca")) }
    }

    /// What a listener that takes `accepts` makes of a caller: what it reads, and his names.
    async fn heard(env: &Env, caller: &Env) -> io::Result<(String, Vec<String>)> {
        let mut listener = env.network.listen("127.0.0.1:0".parse().unwrap()).await?;
        let by = env.now() + Duration::from_secs(5);
        let addr = listener.local_addr();
        let calls = async {
            let mut stream = caller.network.connect(addr, by).await?;
            stream.write_all(b"hello").await?;
            stream.shutdown().await?;
            let mut answer = String::new();
            stream.read_to_string(&mut answer).await?;
            io::Result::Ok(answer)
        };
        let hears = async {
            let mut stream = listener.accept().await?.0;
            let mut said = String::new();
            stream.read_to_string(&mut said).await?;
            let names = stream.certified().and_then(|names| names.get().cloned());
            io::Result::Ok((said, names.unwrap_or_default()))
        };
        let (_, heard) = tokio::join!(calls, hears);
        heard
    }

    fn listening(files: &Files, accepts: Accepts) -> Env {
        // Port 0 stands for the one that the system picks.
        let places = Places { ports: [(0, accepts)].into(), ..Places::default() };
        secure(&production(), Some(files.clone()), places).unwrap()
    }

    #[tokio::test]
    async fn a_port_takes_what_it_is_told_to() {
        let dir = tempfile::tempdir().unwrap();
        let ca = ca(dir.path());
        let files = issue(&ca, dir.path(), "master", "127.0.0.1");
        let web = issue(&ca, dir.path(), "web", "web1.example");
        let (plain, ca) = (production(), dir.path().join("ca"));
        let nameless = client(&plain, &ca, None).unwrap();
        let named = client(&plain, &ca, Some((&web.certificate, &web.key))).unwrap();
        let said = |names: &[&str]| {
            ("hello".to_owned(), names.iter().map(|name| name.to_string()).collect::<Vec<_>>())
        };
        let both = listening(&files, Accepts::Both);
        assert_eq!(heard(&both, &plain).await.unwrap(), said(&[]));
        assert_eq!(heard(&both, &nameless).await.unwrap().0, "hello");
        assert!(heard(&both, &named).await.unwrap().1.contains(&"web1.example".to_owned()));
        let tls = listening(&files, Accepts::Tls);
        assert!(heard(&tls, &plain).await.is_err());
        assert!(heard(&tls, &nameless).await.is_ok());
        let masters = listening(&files, Accepts::Named(["127.0.0.1".to_owned()].into()));
        for stranger in [&plain, &nameless, &named] {
            assert!(heard(&masters, stranger).await.is_err());
        }
        let other = client(&plain, &ca, Some((&files.certificate, &files.key))).unwrap();
        assert!(heard(&masters, &other).await.is_ok());
    }

    #[tokio::test]
    async fn both_ends_of_the_raft_port_accept_the_same_names() {
        let dir = tempfile::tempdir().unwrap();
        let ca = ca(dir.path());
        let own = issue(&ca, dir.path(), "own", "127.0.0.1");
        let peer = issue(&ca, dir.path(), "peer", "*.masters.example");
        let shown = Some((&*peer.certificate, &*peer.key));
        let caller = client(&production(), &dir.path().join("ca"), shown).unwrap();
        for (host, fits) in [("M1.Masters.example", true), ("m1.other.example", false)] {
            let port = listening(&own, Accepts::Named([host.to_owned()].into()));
            assert_eq!(heard(&port, &caller).await.is_ok(), fits, "{host}");
            assert_eq!(check_host(&peer.certificate, host).is_ok(), fits, "{host}");
        }
    }

    #[tokio::test]
    async fn an_expired_certificate_keeps_neither_its_connection_nor_its_session() {
        let dir = tempfile::tempdir().unwrap();
        let (ca, key) = (ca(dir.path()), KeyPair::generate().unwrap());
        let port = listening(&issue(&ca, dir.path(), "master", "127.0.0.1"), Accepts::Tls);
        let (certificate, key_file) = (dir.path().join("brief.cert"), dir.path().join("brief.key"));
        let mut params = CertificateParams::new(vec!["brief.example".to_owned()]).unwrap();
        let life = Duration::from_secs(4);
        params.not_after = rcgen::date_time_ymd(1970, 1, 1)
            + Duration::from_secs(port.wall().secs() as u64)
            + life;
        std::fs::write(&certificate, params.signed_by(&key, &ca).unwrap().pem()).unwrap();
        std::fs::write(&key_file, key.serialize_pem()).unwrap();
        let caller =
            client(&production(), &dir.path().join("ca"), Some((&certificate, &key_file))).unwrap();
        let mut listener = port.network.listen("127.0.0.1:0".parse().unwrap()).await.unwrap();
        let (addr, by) = (listener.local_addr(), port.now() + life);
        let (called, mut accepted) = tokio::join!(caller.network.connect(addr, by), async {
            let mut stream = listener.accept().await.unwrap().0;
            assert!(stream.is_write_vectored(), "hyper would copy every reply");
            stream.write_all(b"!").await.unwrap();
            stream.flush().await.unwrap();
            stream
        });
        let mut called = called.unwrap();
        // This takes in any session ticket.
        called.read_u8().await.unwrap();
        port.sleep(life + Duration::from_secs(1)).await;
        called.write_all(b"?").await.unwrap();
        assert!(accepted.read_u8().await.is_err());
        assert!(heard(&port, &caller).await.is_err());
    }

    #[tokio::test]
    async fn changed_files_are_used_when_they_are_right() {
        let dir = tempfile::tempdir().unwrap();
        let files = issue(&ca(dir.path()), dir.path(), "master", "127.0.0.1");
        let kept = Reloadable::read(files.clone(), false).unwrap();
        let first = kept.server();
        kept.read_again();
        assert!(Arc::ptr_eq(&first, &kept.server()), "nothing has changed");
        let touch = |text: String| {
            std::fs::write(&files.key, text).unwrap();
            let later = std::fs::metadata(&files.key).unwrap().modified().unwrap();
            let later = later + Duration::from_secs(60);
            std::fs::File::open(&files.key).unwrap().set_modified(later).unwrap();
        };
        let key = std::fs::read_to_string(&files.key).unwrap();
        touch("no key".to_owned());
        kept.read_again();
        assert!(Arc::ptr_eq(&first, &kept.server()), "the last one that was right stays");
        touch(format!("{key}\n"));
        std::fs::remove_file(&files.certificate).unwrap();
        issue(&ca(dir.path()), dir.path(), "master", "127.0.0.1");
        kept.read_again();
        assert!(!Arc::ptr_eq(&first, &kept.server()));
        std::fs::remove_file(&files.key).unwrap();
        let why = Reloadable::read(files, false).err().unwrap().to_string();
        assert!(why.contains("master.key: "), "{why}");
    }
}
