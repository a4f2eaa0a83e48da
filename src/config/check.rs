//! Names everything that is wrong with a configuration file at once.

use super::reader::line_at;
use super::{Config, ConfigError, SMALLEST};
use serde_json::{Map, Value};
use std::fmt;

/// Something wrong with a configuration file, or odd about it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Complaint {
    /// The line of the key, where the file has it.
    pub line: Option<usize>,
    /// A master does not start with it.
    pub stops: bool,
    pub key: String,
    pub text: String,
}

impl fmt::Display for Complaint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.stops { "error: " } else { "warning: " })?;
        if !self.key.is_empty() {
            write!(f, "key {:?}: ", self.key)?;
        }
        f.write_str(&self.text)
    }
}

/// Keys that are wrong together: what one of them says is judged by the others.
const TOGETHER: [&[&str]; 4] = [
    &["id", "peers"],
    &["ip", "bindIp"],
    &["authenticate", "authNodeEnableHTTPS", "authNodeCertFile"],
    &["tlsCert", "tlsKey", "tlsCa", "tlsListen", "tlsOnly", "tlsMasters"],
];

impl Config {
    /// All errors and warnings, the errors first. After an error the file is read again with a
    /// value of that key that is right.
    pub fn complaints(text: &str) -> Vec<Complaint> {
        let complaint = |stops: bool, key: String, text_of_it: String| Complaint {
            line: line_of(text, &key),
            stops,
            key,
            text: text_of_it,
        };
        let mut found = Vec::new();
        let mut now = text.to_owned();
        loop {
            match Self::parse("", &now) {
                Ok((_, warnings)) => {
                    let warnings = warnings.into_iter();
                    found.extend(warnings.map(|w| complaint(false, w.key, w.text)));
                    return found;
                }
                Err(ConfigError { key, reason, .. }) => {
                    let is_new = found.iter().all(|known| known.key != key);
                    found.push(complaint(true, key.clone(), reason));
                    match without(&now, &key).filter(|_| is_new) {
                        Some(corrected) => now = corrected,
                        None => return found,
                    }
                }
            }
        }
    }
}

/// The same configuration with a right value of `key`, or without it if it may be missing.
fn without(text: &str, key: &str) -> Option<String> {
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    let first = serde_json::Deserializer::from_str(text).into_iter::<Map<String, Value>>().next();
    let mut values = first?.ok()?;
    let right: Map<String, Value> = serde_json::from_str(SMALLEST).expect("an object");
    let keys = TOGETHER.into_iter().find(|keys| keys.contains(&key)).unwrap_or(&[key][..]).to_vec();
    for key in keys {
        match right.get(key) {
            Some(value) => _ = values.insert(key.to_owned(), value.clone()),
            None => _ = values.remove(key),
        }
    }
    Some(Value::Object(values).to_string())
}

/// The line in which the key stands.
fn line_of(text: &str, key: &str) -> Option<usize> {
    let name = Value::from(key).to_string();
    let is_key = |at: &usize| text[at + name.len()..].trim_start().starts_with(':');
    let at = text.match_indices(&name).map(|(at, _)| at).find(is_key)?;
    Some(line_at(text, at))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(text: &str) -> Vec<String> {
        let said = |it: &Complaint| format!("{} {it}", it.line.unwrap_or_default());
        Config::complaints(text).iter().map(said).collect()
    }

    #[test]
    fn everything_is_named_at_once_with_its_line() {
        let text = r#"{
  "role": "master",
  "clusterName": "c",
  "id": "3",
  "listen": "many",
  "peers": "1:10.0.0.1:17010",
  "storeDir": "/s",
  "retainLogs": "x",
  "bindip": true,
  "nodeSetCap": 1
}"#;
        let found = lines(text);
        let begins = [
            "6 error: key \"peers\": expected an entry for this master's own id 3",
            "5 error: key \"listen\": ",
            "0 error: key \"walDir\": ",
            "8 error: key \"retainLogs\": expected an integer, found \"x\"",
            "10 warning: key \"nodeSetCap\": expected at least 3, found 1",
            "9 warning: key \"bindip\": unknown key, ignored; did you mean \"bindIp\"?",
        ];
        assert_eq!(found.len(), begins.len(), "{found:#?}");
        for (line, begin) in found.iter().zip(begins) {
            assert!(line.starts_with(begin), "{line}");
        }
    }

    #[test]
    fn a_text_that_is_no_object_has_one_complaint() {
        assert_eq!(lines("[]"), ["0 error: expected one JSON object"]);
        assert_eq!(lines("").len(), 1);
        assert_eq!(lines("{\"id\": 1, // the first\n}").len(), 1);
    }

    #[test]
    fn a_good_file_has_none() {
        assert_eq!(lines(SMALLEST), [""; 0]);
    }
}
