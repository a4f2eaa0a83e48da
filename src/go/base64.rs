//! Base64 as Go's `encoding/base64` decodes it, with its error text, because that reaches clients.
//! Pure.

use base64::engine::general_purpose::{GeneralPurpose, PAD};
use base64::{Engine, alphabet};

static LENIENT: GeneralPurpose =
    GeneralPurpose::new(&alphabet::STANDARD, PAD.with_decode_allow_trailing_bits(true));

/// `base64.StdEncoding.DecodeString`: padded, line breaks skipped, spare bits ignored.
///
/// # Errors
/// Go's text, with the position it names.
pub fn decode(text: &str) -> Result<Vec<u8>, String> {
    if let Some(at) = illegal_at(text) {
        return Err(format!("illegal base64 data at input byte {at}"));
    }
    LENIENT.decode(text.replace(['\r', '\n'], "")).map_err(|why| why.to_string())
}

/// The position that Go names if it refuses the text. The library would name other ones.
fn illegal_at(text: &str) -> Option<usize> {
    let mut rest = text.bytes().enumerate().filter(|(_, byte)| !matches!(byte, b'\r' | b'\n'));
    // Characters of the current group of four.
    let mut count = 0;
    while let Some((at, byte)) = rest.next() {
        match (byte, count) {
            (b'A'..=b'Z' | b'a'..=b'z' | b'0'..=b'9' | b'+' | b'/', _) => count = (count + 1) % 4,
            // After two characters a second `=` must follow. Then only line breaks may.
            (b'=', 2) => match rest.next() {
                Some((_, b'=')) => return rest.next().map(|(at, _)| at),
                Some((at, _)) => return Some(at - 1),
                None => return Some(text.len()),
            },
            (b'=', 3) => return rest.next().map(|(at, _)| at),
            _ => return Some(at),
        }
    }
    (count > 0).then(|| text.len() - count)
}

#[cfg(test)]
mod tests {
    use super::*;
    use base64::engine::general_purpose::STANDARD;
    use proptest::prelude::*;

    /// Each line was printed by Go 1.19.
    #[test]
    fn texts_and_positions() {
        for (text, want) in [
            ("", Ok("")),
            ("eA==", Ok("x")),
            ("eA\n=\r\n=\n", Ok("x")),
            ("eHk=", Ok("xy")),
            ("eB==", Ok("x")),
            ("eHl6", Ok("xyz")),
            ("***", Err(0)),
            ("abc", Err(0)),
            ("eHl6abc", Err(4)),
            ("eHl6a", Err(4)),
            ("e===", Err(1)),
            ("=", Err(0)),
            ("eA=", Err(3)),
            ("eA=x", Err(2)),
            ("eA==x", Err(4)),
            ("eHk=x", Err(4)),
            ("eHl-", Err(3)),
        ] {
            let want = want
                .map(|text| text.as_bytes().to_vec())
                .map_err(|at| format!("illegal base64 data at input byte {at}"));
            assert_eq!(decode(text), want, "{text:?}");
        }
    }

    proptest! {
        #[test]
        fn what_is_encoded_is_read_back(bytes in proptest::collection::vec(any::<u8>(), 0..80)) {
            prop_assert_eq!(decode(&STANDARD.encode(&bytes)), Ok(bytes));
        }

        #[test]
        fn no_text_panics(text in "[A-Za-z0-9+/=\r\n*]{0,12}") {
            let _ = decode(&text);
        }
    }
}
