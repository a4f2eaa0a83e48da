//! What a deletion will hit.

pub use super::units::size;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Serialize;

/// `/deletion`.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct DeletionView {
    /// Such as `volume vol1`.
    pub what: String,
    /// What is lost or moved, a line each.
    pub hits: Vec<String>,
    /// The word by which a person confirms it.
    pub word: String,
    /// Path and parameters of the request that does it.
    pub request: String,
    /// Those of the one that takes it back; "" when nothing does.
    pub undo: String,
}

impl DeletionView {
    pub fn text(&self) -> String {
        let hits: String = self.hits.iter().map(|hit| format!("  {hit}\n")).collect();
        format!("{}\n{hit}", self.what, hit = hits)
    }
}

/// A parameter of a request that a reply offers.
pub fn encoded(text: &str) -> String {
    utf8_percent_encode(text, NON_ALPHANUMERIC).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_short() {
        let sizes = [0, 1023, 1536, 120 << 30, u64::MAX].map(size);
        assert_eq!(sizes, ["0 bytes", "1023 bytes", "1.5 KiB", "120 GiB", "16384 PiB"]);
    }
}
