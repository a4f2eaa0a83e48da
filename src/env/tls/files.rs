//! Certificates and keys in PEM files.
#![allow(clippy::disallowed_types, reason = "the age of a file of the operating system")]

use super::pem::{self, certificates};
use parking_lot::Mutex;
use rustls::crypto::{CryptoProvider, ring};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

/// A certificate or a key that cannot be used.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{file}: {reason}")]
pub struct TlsError {
    pub file: String,
    pub reason: String,
}

pub(super) fn wrong<E: Display>(file: &Path) -> impl FnOnce(E) -> TlsError + '_ {
    move |why| TlsError { file: file.display().to_string(), reason: why.to_string() }
}

/// The files of this process.
#[derive(Clone, Debug)]
pub struct Files {
    pub certificate: PathBuf,
    pub key: PathBuf,
    /// Whom callers and other masters are believed by.
    pub ca: Option<PathBuf>,
}

/// What the files hold, as it was when it was last right.
pub struct Reloadable {
    files: Files,
    /// The certificate is shown to other masters.
    to_masters: bool,
    held: Mutex<(Stamp, Loaded)>,
}

struct Loaded {
    server: Arc<ServerConfig>,
    client: Arc<ClientConfig>,
    /// When the own chain or the last CA expires, unix seconds.
    ends: Option<i64>,
}

/// When the files were changed.
type Stamp = Vec<Option<SystemTime>>;

impl Files {
    fn stamp(&self) -> Stamp {
        let all = [Some(&self.certificate), Some(&self.key), self.ca.as_ref()];
        let changed = |file: &PathBuf| std::fs::metadata(file).ok()?.modified().ok();
        all.into_iter().flatten().map(changed).collect()
    }

    fn load(&self, to_masters: bool) -> Result<Loaded, TlsError> {
        let own = (self.certificate.as_path(), self.key.as_path());
        let (certificates, key) = identity(own, to_masters)?;
        let trusted = self.ca.as_deref().map(pem::certificates).transpose()?.unwrap_or_default();
        let last_ca = trusted.iter().filter_map(pem::end_of).max();
        let ends = certificates.iter().filter_map(pem::end_of).chain(last_ca).min();
        let server = ServerConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .map_err(wrong(own.0))?;
        let server = match &self.ca {
            None => server.with_no_client_auth(),
            Some(ca) => {
                let known = Arc::new(roots(ca)?);
                let verifier = WebPkiClientVerifier::builder_with_provider(known, provider())
                    .allow_unauthenticated()
                    .build();
                server.with_client_cert_verifier(verifier.map_err(wrong(ca))?)
            }
        };
        let mut server = server.with_single_cert(certificates, key).map_err(|why| {
            wrong(own.1)(format!(
                "the key does not match the first certificate in {} ({why})",
                own.0.display()
            ))
        })?;
        // A resumed session would keep the role of a certificate that has expired since.
        server.session_storage = Arc::new(NoServerSessionStorage {});
        server.send_tls13_tickets = 0;
        let client = match &self.ca {
            Some(ca) => client(ca, Some(own))?,
            None => Arc::new(believer(own.0, RootCertStore::empty(), None)?),
        };
        Ok(Loaded { server: Arc::new(server), client, ends })
    }
}

impl Reloadable {
    /// # Errors
    /// A file cannot be read, or does not fit the others.
    pub fn read(files: Files, to_masters: bool) -> Result<Self, TlsError> {
        let stamp = files.stamp();
        let held = Mutex::new((stamp, files.load(to_masters)?));
        Ok(Self { files, to_masters, held })
    }

    /// Reads the files again if they have changed. What cannot be used changes nothing.
    pub fn read_again(&self) {
        let stamp = self.files.stamp();
        if self.held.lock().0 == stamp {
            return;
        }
        match self.files.load(self.to_masters) {
            Ok(loaded) => {
                tracing::info!(file = %self.files.certificate.display(), "certificate reloaded");
                *self.held.lock() = (stamp, loaded);
            }
            Err(why) => {
                tracing::error!("certificate reload failed, keeping the previous one: {why}");
                self.held.lock().0 = stamp;
            }
        }
    }

    pub fn server(&self) -> Arc<ServerConfig> {
        self.held.lock().1.server.clone()
    }

    pub fn client(&self) -> Arc<ClientConfig> {
        self.held.lock().1.client.clone()
    }

    pub fn ends(&self) -> Option<i64> {
        self.held.lock().1.ends
    }
}

#[allow(deprecated, reason = "the other provider needs cmake to build")]
fn provider() -> Arc<CryptoProvider> {
    Arc::new(ring::default_provider())
}

type Identity = (Vec<CertificateDer<'static>>, PrivateKeyDer<'static>);

fn identity((certificate, key): (&Path, &Path), to_masters: bool) -> Result<Identity, TlsError> {
    let certificates = certificates(certificate)?;
    pem::check_own(certificate, &certificates[0], to_masters)?;
    Ok((certificates, pem::key(key, &provider())?))
}

fn roots(ca: &Path) -> Result<RootCertStore, TlsError> {
    let mut known = RootCertStore::empty();
    for certificate in certificates(ca)? {
        known.add(certificate).map_err(wrong(ca))?;
    }
    Ok(known)
}

fn believer(
    file: &Path,
    known: RootCertStore,
    own: Option<Identity>,
) -> Result<ClientConfig, TlsError> {
    let client = ClientConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()
        .map_err(wrong(file))?
        .with_root_certificates(known);
    match own {
        None => Ok(client.with_no_client_auth()),
        Some((certificates, key)) => {
            client.with_client_auth_cert(certificates, key).map_err(wrong(file))
        }
    }
}

/// For connections to servers that `ca` vouches for.
pub fn client(ca: &Path, own: Option<(&Path, &Path)>) -> Result<Arc<ClientConfig>, TlsError> {
    let shown = own.map(|own| identity(own, false)).transpose()?;
    believer(own.map_or(ca, |own| own.0), roots(ca)?, shown).map(Arc::new)
}
