//! The configuration file, and the values that are read as Go reads them.

use base64::prelude::{BASE64_STANDARD, Engine};
use cfs_master::config::Config;
use cfs_master::go::{self, date, duration, json, number};
use cfs_master::wire::request::Extent;
use serde_json::Value;

/// A file means the same after an editor on Windows has saved it.
pub fn config(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    let read =
        |text: &str| Config::parse("fuzz.json", text).map(|it| it.0).map_err(|it| it.to_string());
    match read(&text) {
        Err(why) => assert!(why.contains("fuzz.json"), "{why}"),
        Ok(config) => {
            assert!(!config.own_addr().is_empty());
            let lines = Vec::from_iter(text.trim_start_matches('\u{feff}').lines());
            assert_eq!(read(&format!("\u{feff}{}", lines.join("\r\n"))), Ok(config));
        }
    }
}

/// JSON, numbers, base64, durations and dates, against other libraries or their own writers.
pub fn go_values(input: &[u8]) {
    agrees_with_serde(input);
    let text = &*String::from_utf8_lossy(input);
    assert_eq!(number::atoi(text).ok(), text.parse().ok());
    if let (Ok(ours), Ok(theirs)) = (number::parse_float(text), text.parse::<f64>()) {
        assert!(ours == theirs || (ours.is_nan() && theirs.is_nan()));
    }
    if let (ours, Ok(theirs)) = (go::base64::decode(text), BASE64_STANDARD.decode(text)) {
        assert_eq!(ours, Ok(theirs));
    }
    if let Some(nanos) = duration::parse(text) {
        assert_eq!(duration::parse(&duration::to_text(nanos)), Some(nanos));
    }
    if let Ok(secs) = date::parse_date_time(text) {
        assert_eq!(date::parse_date_time(&date::date_time(secs)), Ok(secs));
    }
    if let Some(written) = date::parse_json_time(text).ok().and_then(|it| json::to_string(&it).ok())
    {
        assert_eq!(date::parse_json_time(&written), date::parse_json_time(text));
    }
    if let Ok(mut listing) = json::from_slice::<Vec<Extent>>(input) {
        // Only nodes write it.
        listing.iter_mut().for_each(|it| it.crc = 0);
        let written = json::to_vec(&listing).expect("numbers and texts");
        assert_eq!(json::from_slice(&written).ok(), Some(listing));
    }
}

/// Go has one type of number.
fn with_floats(value: Value) -> Value {
    match value {
        Value::Number(it) => it.as_f64().into(),
        Value::Array(all) => all.into_iter().map(with_floats).collect(),
        Value::Object(all) => all.into_iter().map(|(key, it)| (key, with_floats(it))).collect(),
        other => other,
    }
}

fn agrees_with_serde(input: &[u8]) {
    let (ours, is_valid) =
        (json::from_slice(input).ok().map(with_floats), json::parse(input).is_ok());
    // Go takes more: invalid UTF-8, and half a surrogate pair.
    let Ok(theirs) = serde_json::from_slice(input).map(with_floats) else { return };
    assert_eq!((is_valid, ours.as_ref()), (true, Some(&theirs)));
    let written = json::to_vec(&theirs).expect("finite numbers");
    assert_eq!(serde_json::from_slice(&written).ok().map(with_floats), Some(theirs));
}
