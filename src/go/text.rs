//! Texts as Go's fmt and strconv write them.
//!
//! Invariant: pure functions of their arguments.

use std::borrow::Cow;
use std::fmt::Write as _;

use unicode_properties::{GeneralCategoryGroup, UnicodeGeneralCategory as _};

/// `%v` of a float64: the shortest digits that read back, with an exponent below 0.0001 and from a
/// million on (`1e+06`).
pub fn float(v: f64) -> String {
    if v == 0.0 || (1e-4..1e6).contains(&v.abs()) {
        return v.to_string();
    }

    general(v, format!("{v:e}"), v.to_string())
}

/// `%v` of a float32.
pub fn float32(v: f32) -> String {
    general(f64::from(v), format!("{v:e}"), v.to_string())
}

fn general(v: f64, exponential: String, plain: String) -> String {
    if v.is_nan() {
        return "NaN".into();
    }
    if v.is_infinite() {
        return if v > 0.0 { "+Inf".into() } else { "-Inf".into() };
    }
    let Some((mantissa, exponent)) =
        exponential.split_once('e').and_then(|(m, e)| Some((m, e.parse::<i32>().ok()?)))
    else {
        return plain;
    };
    if v != 0.0 && !(-4..6).contains(&exponent) {
        return format!(
            "{mantissa}e{}{:02}",
            if exponent < 0 { '-' } else { '+' },
            exponent.unsigned_abs()
        );
    }
    plain
}

/// `%v` of a slice: `[1 2 3]`, `[]`.
pub fn list<T: std::fmt::Display>(items: impl IntoIterator<Item = T>) -> String {
    let mut out = String::from("[");
    for (i, item) in items.into_iter().enumerate() {
        let _ = write!(out, "{}{item}", if i == 0 { "" } else { " " });
    }
    out.push(']');
    out
}

/// `%v` of a map, the keys sorted: `map[a:1 b:2]`.
pub fn map(pairs: &std::collections::BTreeMap<&str, String>) -> String {
    let inner: Vec<String> = pairs.iter().map(|(k, v)| format!("{k}:{v}")).collect();
    format!("map[{}]", inner.join(" "))
}

/// `strconv.Quote`, also `%q` of a text.
pub fn quote(text: &str) -> String {
    let mut out = String::with_capacity(text.len() + 2);
    out.push('"');
    for c in text.chars() {
        match c {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\x07' => out.push_str("\\a"),
            '\x08' => out.push_str("\\b"),
            '\x0c' => out.push_str("\\f"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            '\x0b' => out.push_str("\\v"),
            _ if is_print(c) => out.push(c),
            '\0'..='\x7f' => out.push_str(&format!("\\x{:02x}", c as u32)),
            '\u{80}'..='\u{ffff}' => out.push_str(&format!("\\u{:04x}", c as u32)),
            _ => out.push_str(&format!("\\U{:08x}", c as u32)),
        }
    }
    out.push('"');
    out
}

/// Go's `unicode.IsPrint`: letters, marks, numbers, punctuation, symbols and the space.
fn is_print(c: char) -> bool {
    use GeneralCategoryGroup::{Other, Separator};
    c == ' ' || !matches!(c.general_category_group(), Separator | Other)
}

/// Text of bytes: each byte that is not UTF-8 becomes U+FFFD. Copied only if there is one.
pub fn text_of(bytes: &[u8]) -> Cow<'_, str> {
    if let Ok(text) = std::str::from_utf8(bytes) {
        return Cow::Borrowed(text);
    }
    let mut out = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        out.push_str(chunk.valid());
        out.extend(chunk.invalid().iter().map(|_| char::REPLACEMENT_CHARACTER));
    }
    Cow::Owned(out)
}

/// Bytes in hexadecimal digits.
pub fn hex(bytes: &[u8]) -> String {
    const DIGITS: &[u8; 16] = b"0123456789abcdef";
    let mut text = String::with_capacity(2 * bytes.len());
    for digit in bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]) {
        text.push(char::from(DIGITS[usize::from(digit)]));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn floats_are_the_shortest_that_read_back() {
        assert_eq!(float(0.6543210987), "0.6543210987");
        assert_eq!(float(7.0), "7");
        assert_eq!(float32(1.1), "1.1");
        assert_eq!(float(0.00001), "1e-05");
        assert_eq!(float(0.0001), "0.0001");
        assert_eq!(float(999_999.0), "999999");
        assert_eq!(float(16_777_216.0), "1.6777216e+07");
        assert_eq!(float(f64::NAN), "NaN");
        assert_eq!(float(0.0), "0");
    }

    #[test]
    fn quoting() {
        for (input, want) in [
            ("a\"\\b", r#""a\"\\b""#),
            ("\u{7}\u{8}\u{c}\n\r\t\u{b}\0\u{7f}", r#""\a\b\f\n\r\t\v\x00\x7f""#),
            ("é\u{301}", "\"é\u{301}\""),
            ("\u{301}", "\"\u{301}\""),
            ("\u{a0}\u{200b}\u{e000}\u{10ffff}", r#""\u00a0\u200b\ue000\U0010ffff""#),
            ("'", "\"'\""),
        ] {
            assert_eq!(quote(input), want);
        }
    }

    #[test]
    fn lists_and_maps_are_written_as_percent_v() {
        assert_eq!(list([1, 2, 3]), "[1 2 3]");
        assert_eq!(list(Vec::<u64>::new()), "[]");
        assert_eq!(map(&[("b", "2".to_owned()), ("a", "1".to_owned())].into()), "map[a:1 b:2]");
    }
}
