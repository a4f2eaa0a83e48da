//! Replies as gzip.

use bytes::Bytes;
use flate2::write::GzEncoder;
use flate2::Compression;
use std::io::Write;
use std::sync::{Arc, OnceLock};

/// That of the Go master. A reply is compressed once, and sent many times.
pub(crate) const LEVEL: Compression = Compression::new(6);

/// A whole reply for many clients. It is compressed on first use; clones share the result.
#[derive(Clone, Debug)]
pub struct Ready {
    pub plain: Bytes,
    gzip: Arc<OnceLock<Bytes>>,
}

impl Ready {
    /// A ready reply from its plain bytes.
    pub fn new(plain: Bytes) -> Self {
        Self { plain, gzip: Arc::default() }
    }

    /// The reply as gzip.
    pub fn gzip(&self) -> Bytes {
        self.gzip.get_or_init(|| gzip(&self.plain)).clone()
    }
}

/// The bytes as gzip.
pub fn gzip(plain: &[u8]) -> Bytes {
    let mut encoder = GzEncoder::new(Vec::new(), LEVEL);
    encoder.write_all(plain).expect("a Vec takes every byte");
    Bytes::from(encoder.finish().expect("a Vec takes every byte"))
}
