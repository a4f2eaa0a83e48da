//! Reads certificates and keys, and says in an operator's words why one cannot be used.

use super::files::{TlsError, wrong};
use crate::saved;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use std::io;
use std::path::Path;
use x509_cert::der::Decode;
use x509_cert::der::oid::db::rfc5280::{ID_KP_CLIENT_AUTH, ID_KP_SERVER_AUTH};
use x509_cert::ext::pkix::{BasicConstraints, ExtendedKeyUsage};
use x509_cert::{Certificate, Version};

const IS_A_CA: &str = "this is a CA certificate (basicConstraints CA:TRUE, the default of openssl req -x509): \
    create one with -addext basicConstraints=critical,CA:FALSE";

/// The bytes of a file, and its PEM text without indentation; `None` for a binary file.
fn read(file: &Path) -> Result<(Vec<u8>, Option<String>), TlsError> {
    let bytes = std::fs::read(file).map_err(wrong(file))?;
    let lines = |text: String| text.lines().flat_map(|line| [line.trim(), "\n"]).collect();
    let text = saved::text(&bytes).map(lines);
    Ok((bytes, text))
}

/// All certificates in a file: PEM, or a single one as DER.
pub fn certificates(file: &Path) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let all = match read(file)? {
        (_, Some(text)) => {
            let all =
                CertificateDer::pem_slice_iter(text.as_bytes()).collect::<Result<Vec<_>, _>>();
            all.map_err(|why| {
                wrong(file)(format!("the PEM data is corrupt or truncated ({why}): copy it again"))
            })?
        }
        (bytes, None) if Certificate::from_der(&bytes).is_ok() => vec![bytes.into()],
        (_, None) => {
            return Err(wrong(file)(
                "expected a PEM certificate, found binary data: convert a PKCS#12 file with openssl pkcs12 -nokeys",
            ));
        }
    };
    match all.is_empty() {
        true => Err(wrong(file)("expected a PEM certificate, found none")),
        false => Ok(all),
    }
}

/// The private key in a file.
pub fn key(file: &Path, provider: &CryptoProvider) -> Result<PrivateKeyDer<'static>, TlsError> {
    let key = match read(file)? {
        (_, Some(text)) if text.contains("ENCRYPTED") => {
            return Err(wrong(file)(
                "the key is encrypted: decrypt it with openssl pkey -in KEY -out NEW",
            ));
        }
        (_, Some(text)) => PrivateKeyDer::from_pem_slice(text.as_bytes()).ok(),
        (bytes, None) => PrivateKeyDer::try_from(bytes).ok(),
    };
    let key =
        key.ok_or_else(|| wrong(file)("expected a PEM private key, but it is missing or corrupt"))?;
    provider.key_provider.load_private_key(key.clone_key()).map_err(|_| {
        wrong(file)("the key is corrupt or of an unsupported type (such as P-521): use RSA of 2048 to 4096 bits, P-256, P-384 or Ed25519")
    })?;
    Ok(key)
}

/// Checks the certificate that a process shows. `to_masters`: other masters must accept it, from a
/// server and from a client.
pub(crate) fn check_own(
    file: &Path,
    own: &CertificateDer<'_>,
    to_masters: bool,
) -> Result<(), TlsError> {
    let Ok(own) = Certificate::from_der(own) else { return Ok(()) };
    let own = own.tbs_certificate();
    let usages = own.get_extension::<ExtendedKeyUsage>().ok().flatten();
    let lacks = |usage| usages.as_ref().is_some_and(|(_, all)| !all.0.contains(&usage));
    let is_ca = own.get_extension::<BasicConstraints>().ok().flatten().is_some_and(|(_, it)| it.ca);
    Err(wrong(file)(match () {
        () if own.version() != Version::V3 => {
            "the certificate has X.509 version 1: sign it again with extensions, for example with openssl x509 -req -extfile and a subjectAltName"
        }
        () if to_masters && is_ca => IS_A_CA,
        () if to_masters && (lacks(ID_KP_CLIENT_AUTH) || lacks(ID_KP_SERVER_AUTH)) => {
            "with tlsMasters the certificate needs the extended key usages serverAuth and clientAuth, because masters present it both as servers and as clients"
        }
        () => return Ok(()),
    }))
}

/// When a certificate expires, unix seconds.
pub(crate) fn end_of(certificate: &CertificateDer<'_>) -> Option<i64> {
    let end = Certificate::from_der(certificate).ok()?.tbs_certificate().validity().not_after;
    i64::try_from(end.to_unix_duration().as_secs()).ok()
}

/// A failed handshake, with its remedy where one is known.
pub fn explained(why: io::Error) -> io::Error {
    let text = why.to_string();
    let remedies = [
        ("CaUsedAsEndEntity", IS_A_CA),
        (
            "UnknownIssuer",
            "the server's certificate is not signed by the trusted CA (--ca, tlsCa), or the server does not send its intermediate certificates",
        ),
        (
            "not valid for name",
            "the address you connect to must be a subjectAltName of the server's certificate",
        ),
        ("certificate expired", "renew the server's certificate"),
        ("InvalidContentType", "this port does not use TLS"),
    ];
    match remedies.iter().find(|(sign, _)| text.contains(sign)) {
        Some((_, remedy)) => io::Error::new(why.kind(), format!("{text}: {remedy}")),
        None => why,
    }
}

/// The certificate is valid for this host, by the check that outgoing connections use.
pub(super) fn is_for(certificate: &CertificateDer<'_>, host: &str) -> bool {
    let parsed = rustls::server::ParsedCertificate::try_from(certificate).ok();
    let name = rustls::pki_types::ServerName::try_from(host).ok();
    parsed
        .zip(name)
        .is_some_and(|(it, name)| rustls::client::verify_server_name(&it, &name).is_ok())
}
