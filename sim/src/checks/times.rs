//! G8: the wall clock decides nothing that lasts. With all wall clocks an hour ahead masters keep the
//! same, but for times.

use cfs_master::env::storage::Pair;
use xxhash_rust::xxh3::xxh3_64;

/// Digits of Unix seconds and milliseconds in this century. Ids that begin with a time have more.
const DIGITS_OF_TIMES: [usize; 2] = [10, 13];
const DIGITS_OF_IDS: usize = 16;
const FORM: &[u8] = b"0000-00-00T00:00:00";

/// The records of a store, a line each, without the times in them. Leaves out what sums them up.
pub fn timeless(store: &[Pair]) -> String {
    let records = store.iter().filter(|(key, _)| !key.starts_with(b"~state#"));
    records
        .map(|(key, value)| format!("{} {}\n", without_times(key), without_times(value)))
        .collect()
}

/// A number for what masters keep.
pub fn outcome(store: &[Pair]) -> u64 {
    xxh3_64(timeless(store).as_bytes())
}

fn without_times(text: &[u8]) -> String {
    let mut said = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(first) = rest.first() {
        let digits = rest.iter().take_while(|byte| byte.is_ascii_digit()).count();
        let is_date = digits > 0 && is_date(rest);
        let is_number =
            digits >= DIGITS_OF_IDS || DIGITS_OF_TIMES.contains(&digits) && *first == b'1';
        let length = if is_date { FORM.len() } else { digits.max(1) };
        match *first {
            _ if is_date || is_number => said.push('T'),
            b' '..=b'~' => said.extend(rest[..length].iter().copied().map(char::from)),
            other => said.extend(other.escape_ascii().map(char::from)),
        }
        rest = &rest[length..];
    }
    said
}

/// It begins with a date and a time of the day.
fn is_date(text: &[u8]) -> bool {
    text.len() >= FORM.len()
        && text.iter().zip(FORM).all(|(byte, form)| match form {
            b'0' => byte.is_ascii_digit(),
            b'T' => b"T ".contains(byte),
            _ => byte == form,
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_do_not_matter_and_everything_else_does() {
        let kept = |value: &str| outcome(&[(b"key".to_vec(), value.as_bytes().to_vec())]);
        let first = r#"{"at":1767225600,"since":"2026-01-01 00:00:00","id":7}"#;
        assert_eq!(kept(first), kept(r#"{"at":1767229200,"since":"2026-01-01 01:00:00","id":7}"#));
        assert_ne!(kept(first), kept(r#"{"at":1767225600,"since":"2026-01-01 00:00:00","id":8}"#));
        assert_ne!(kept(first), kept(r#"{"at":0,"since":"2026-01-01 00:00:00","id":7}"#));
    }
}
