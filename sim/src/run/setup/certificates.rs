//! A certificate authority, with its files in a temporary directory.
//!
//! Keys are random. With Ed25519 and a fixed serial number, all lengths are the same in every run.

use super::addresses::first_ips;
use cfs_master::env::tls::Files;
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair, PKCS_ED25519,
};
use serde_json::{Map, Value, json};
use std::path::PathBuf;
use tempfile::TempDir;

pub struct Authority {
    dir: TempDir,
    issuer: CertifiedIssuer<'static, KeyPair>,
}

fn request(name: &str, hosts: Vec<String>) -> (CertificateParams, KeyPair) {
    let mut params = CertificateParams::new(hosts).expect("host names");
    params.serial_number = Some(1.into());
    params.distinguished_name.push(DnType::CommonName, name);
    (params, KeyPair::generate_for(&PKCS_ED25519).expect("a key"))
}

impl Default for Authority {
    fn default() -> Self {
        let (mut params, key) = request("ca", Vec::new());
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        // A name that collides is drawn again, which would use the run's randomness.
        let name = format!("cfs-sim-{:x}", xxhash_rust::xxh3::xxh3_64(key.public_key_raw()));
        let dir =
            tempfile::Builder::new().prefix(&name).rand_bytes(0).tempdir().expect("a directory");
        let it = Self { dir, issuer: CertifiedIssuer::self_signed(params, key).expect("a CA") };
        it.write("ca", &it.issuer.pem());
        it
    }
}

impl Authority {
    /// The configuration keys of one certificate for so many masters.
    pub fn keys_of_masters(&self, count: usize) -> Map<String, Value> {
        let hosts = (0..count).flat_map(first_ips).map(|it| it.to_string());
        let files = self.issue("master", hosts.collect());
        let paths = [("tlsCert", files.certificate), ("tlsKey", files.key), ("tlsCa", self.ca())];
        paths.into_iter().map(|(key, path)| (key.to_owned(), json!(path))).collect()
    }

    pub fn ca(&self) -> PathBuf {
        self.dir.path().join("ca")
    }

    pub fn issue(&self, name: &str, hosts: Vec<String>) -> Files {
        let (params, key) = request(name, hosts);
        let certificate = params.signed_by(&key, &self.issuer).expect("a certificate");
        Files {
            certificate: self.write(name, &certificate.pem()),
            key: self.write(&format!("{name}.key"), &key.serialize_pem()),
            ca: Some(self.ca()),
        }
    }

    fn write(&self, name: &str, pem: &str) -> PathBuf {
        let path = self.dir.path().join(name);
        std::fs::write(&path, pem).expect("a writable directory");
        path
    }
}
