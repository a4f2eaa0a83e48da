//! Where the bytes of a file are, as its meta node lists them.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::ops::Range;

#[derive(Deserialize, Serialize)]
pub struct Extents {
    #[serde(rename = "sz", default)]
    pub size: u64,
    pub eks: Option<Vec<Key>>,
}

impl Extents {
    /// Without `inner` the meta node would update the file's access time.
    pub fn request(inode: u64) -> Value {
        json!({"ino": inode, "inner": true})
    }
}

#[derive(Clone, Copy, Default, Deserialize, Serialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Key {
    pub file_offset: u64,
    pub partition_id: u64,
    pub extent_id: u64,
    pub extent_offset: u64,
    pub size: u64,
}

impl Key {
    pub fn part(self, range: Range<u64>) -> Self {
        Self {
            file_offset: self.file_offset + range.start,
            extent_offset: self.extent_offset + range.start,
            size: range.end - range.start,
            ..self
        }
    }
}
