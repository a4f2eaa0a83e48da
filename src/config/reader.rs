//! Reads keys of the configuration object by the rules of v3.5.3, with two differences: texts and
//! numbers may stand for each other, and what v3.5.3 ignores in silence becomes a warning.

use super::{ConfigError, Warning};
use serde::de::{Deserializer, IgnoredAny, MapAccess, Visitor};
use serde_json::{Map, Value};
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fmt::Display;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

/// Explains a JSON syntax error, for operators who write JSON by hand.
fn explained(text: &str, error: &serde_json::Error) -> String {
    let line = text.lines().nth(error.line().saturating_sub(1)).unwrap_or_default();
    // The error stands at the comment, or at the first character that cannot follow one.
    let comment = ["//", "/*", "#"].into_iter().find(|begin| {
        let at = error.column().saturating_sub(1);
        (at.saturating_sub(1)..=at)
            .any(|at| line.get(at..).is_some_and(|rest| rest.starts_with(begin)))
    });
    match comment {
        Some(begin) => format!(
            "JSON does not allow comments: on line {}, remove the comment that begins with {begin}",
            error.line()
        ),
        None => error.to_string(),
    }
}

/// The number of the line in which the byte `at` is.
pub(super) fn line_at(text: &str, at: usize) -> usize {
    text[..at].matches('\n').count() + 1
}

/// Reads the keys of an object, repeated ones too.
struct Keys;

impl<'de> Visitor<'de> for Keys {
    type Value = Vec<String>;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let next = || map.next_entry().transpose();
        std::iter::from_fn(next).map(|entry| entry.map(|(key, IgnoredAny)| key)).collect()
    }
}

/// One configuration object, and what was found odd about it so far.
pub(super) struct Reader<'a> {
    file: &'a str,
    values: Map<String, Value>,
    asked: RefCell<BTreeSet<&'static str>>,
    warnings: RefCell<Vec<Warning>>,
}

impl<'a> Reader<'a> {
    /// Reads the first JSON value, as Go does: a byte order mark before it and text behind it are
    /// passed over.
    pub(super) fn new(file: &'a str, text: &str) -> Result<Self, ConfigError> {
        let text = text.strip_prefix('\u{feff}').unwrap_or(text);
        let wrong = |reason: String| ConfigError { file: file.into(), key: String::new(), reason };
        let mut found = serde_json::Deserializer::from_str(text).into_iter::<Value>();
        let values = match found.next() {
            Some(Ok(Value::Object(values))) => values,
            Some(Ok(_)) => return Err(wrong("expected one JSON object".into())),
            Some(Err(error)) => {
                return Err(wrong(format!(
                    "expected one JSON object: {}",
                    explained(text, &error)
                )));
            }
            None => return Err(wrong("expected one JSON object: the file is empty".into())),
        };
        let reader = Self { file, values, asked: RefCell::default(), warnings: RefCell::default() };
        let mut seen = BTreeSet::new();
        let keys = serde_json::Deserializer::from_str(text).deserialize_map(Keys);
        for key in keys.into_iter().flatten().filter(|it| !seen.insert(it.clone())) {
            reader.warn(&key, "the key is repeated: only its last value counts");
        }
        let behind = &text[found.byte_offset()..];
        if !behind.trim().is_empty() {
            let begins = text.len() - behind.trim_start().len();
            reader.warn(
                "",
                format!(
                    "text after the closing brace is ignored, starting at line {}",
                    line_at(text, begins)
                ),
            );
        }
        Ok(reader)
    }

    /// The keys that were asked for.
    pub(super) fn keys(self) -> BTreeSet<&'static str> {
        self.asked.into_inner()
    }

    /// Every warning, those about keys that nothing asked for last.
    pub(super) fn into_warnings(self) -> Vec<Warning> {
        let asked = self.asked.into_inner();
        let mut warnings = self.warnings.into_inner();
        for key in self.values.keys().filter(|key| !asked.contains(key.as_str())) {
            let alike = asked.iter().map(|known| {
                (strsim::jaro_winkler(&known.to_lowercase(), &key.to_lowercase()), known)
            });
            let meant =
                alike.max_by(|a, b| a.0.total_cmp(&b.0)).filter(|(likeness, _)| *likeness > 0.9);
            let hint =
                meant.map(|(_, known)| format!("; did you mean {known:?}?")).unwrap_or_default();
            warnings
                .push(Warning { key: key.clone(), text: format!("unknown key, ignored{hint}") });
        }
        warnings
    }

    /// An error about `key`; `expected` says what its value should be.
    pub(super) fn error(&self, key: &str, expected: impl Display) -> ConfigError {
        ConfigError {
            file: self.file.into(),
            key: key.into(),
            reason: format!("expected {expected}"),
        }
    }

    pub(super) fn warn(&self, key: &str, text: impl Into<String>) {
        self.warnings.borrow_mut().push(Warning { key: key.into(), text: text.into() })
    }

    /// Keys that every CubeFS role knows, or another part reads: no warning about them.
    pub(super) fn accept(&self, keys: &'static [&'static str]) {
        self.asked.borrow_mut().extend(keys)
    }

    pub(super) fn has(&self, key: &str) -> bool {
        self.values.contains_key(key)
    }

    fn value(&self, key: &'static str) -> Option<&Value> {
        self.asked.borrow_mut().insert(key);
        self.values.get(key)
    }

    /// Text or number as text; anything else is warned of and counts as missing. Missing and empty
    /// are the same.
    pub(super) fn text(&self, key: &'static str) -> Option<String> {
        match self.value(key)? {
            Value::String(text) if text.is_empty() => None,
            Value::String(text) => Some(text.clone()),
            Value::Number(number) => Some(number.to_string()),
            other => {
                self.warn(
                    key,
                    format!("expected text or a number, found {}; ignored", kind(other)),
                );
                None
            }
        }
    }

    /// The same, or an array of texts joined by commas.
    pub(super) fn listed(&self, key: &'static str) -> Option<String> {
        let Value::Array(items) = self.value(key)? else { return self.text(key) };
        let texts =
            items.iter().map(|it| it.as_str().map_or_else(|| it.to_string(), str::to_owned));
        (!items.is_empty()).then(|| texts.collect::<Vec<_>>().join(","))
    }

    pub(super) fn required(
        &self,
        key: &'static str,
        expected: &str,
    ) -> Result<String, ConfigError> {
        self.text(key).ok_or_else(|| {
            let hint = match key {
                // As ChubaoFS called it.
                "listen" if self.has("port") => ". The key \"port\" was renamed to \"listen\"",
                _ => "",
            };
            self.error(key, format_args!("{expected}; it is missing or empty{hint}"))
        })
    }

    /// v3.5.3 `bool-def`: the default only where the key is absent; `true` and `"true"` are true,
    /// anything else is false.
    pub(super) fn flag(&self, key: &'static str, default: bool) -> bool {
        match self.value(key) {
            None => default,
            Some(Value::Bool(flag)) => *flag,
            Some(Value::String(text)) if text == "true" => true,
            Some(Value::String(text)) if text == "false" => false,
            Some(other) => {
                self.warn(key, format!("expected true or false, found {other}; treated as false"));
                false
            }
        }
    }

    /// A switch that protects something, off by default. What is neither on nor off stops the start.
    pub(super) fn safeguard(&self, key: &'static str) -> Result<bool, ConfigError> {
        match self.value(key) {
            None => Ok(false),
            Some(Value::Bool(flag)) => Ok(*flag),
            Some(Value::String(text)) if ["true", "false", ""].contains(&text.as_str()) => {
                Ok(text == "true")
            }
            Some(other) => Err(self.error(key, format_args!("true or false, found {other}"))),
        }
    }

    /// v3.5.3 `num-str`: missing is `None`, a text that is no integer stops the start.
    pub(super) fn integer(&self, key: &'static str) -> Result<Option<i64>, ConfigError> {
        let Some(text) = self.text(key) else { return Ok(None) };
        text.parse()
            .map(Some)
            .map_err(|_| self.error(key, format_args!("an integer, found {text:?}")))
    }

    /// As [`Self::integer`], but never an error: v3.5.3 reads these keys as 0 when it cannot make
    /// sense of them.
    pub(super) fn lenient(&self, key: &'static str) -> Option<i64> {
        let text = self.text(key)?;
        let value = text.parse().ok();
        if value.is_none() {
            self.warn(key, format!("expected an integer, found {text:?}; the default is used"));
        }
        value
    }

    /// A directory that must be the same at every start.
    pub(super) fn directory(&self, key: &'static str, what: &str) -> Result<PathBuf, ConfigError> {
        let path = PathBuf::from(self.required(key, what)?);
        if path.is_relative() {
            let text =
                "a relative path: started from another directory, the master finds no cluster";
            self.warn(key, text);
        }
        Ok(path)
    }

    /// A share of a whole.
    pub(super) fn fraction(&self, key: &'static str, default: f64) -> Result<f64, ConfigError> {
        let number = self.decimal(key, default)?;
        if !(0.0..=1.0).contains(&number) {
            self.warn(key, format!("{number} is no fraction: write 0.75 for 75 %"));
        }
        Ok(number)
    }

    /// A text that is no number stops the start.
    pub(super) fn decimal(&self, key: &'static str, default: f64) -> Result<f64, ConfigError> {
        let Some(text) = self.text(key) else { return Ok(default) };
        match text.parse() {
            Ok(number) if f64::is_finite(number) => Ok(number),
            _ => Err(self.error(key, format_args!("a number, found {text:?}"))),
        }
    }

    /// [`Self::integer`], and then [`Self::ranged`].
    pub(super) fn integer_in<T: TryFrom<i64> + Display>(
        &self,
        key: &'static str,
        range: RangeInclusive<i64>,
        default: T,
    ) -> Result<T, ConfigError> {
        Ok(self.ranged(key, self.integer(key)?, range, default))
    }

    /// [`Self::lenient`], and then [`Self::ranged`].
    pub(super) fn lenient_in<T: TryFrom<i64> + Display>(
        &self,
        key: &'static str,
        range: RangeInclusive<i64>,
        default: T,
    ) -> T {
        self.ranged(key, self.lenient(key), range, default)
    }

    /// `value` when it is in range, else `default` with a warning. Missing: `default`, no warning.
    pub(super) fn ranged<T: TryFrom<i64> + Display>(
        &self,
        key: &str,
        value: Option<i64>,
        range: RangeInclusive<i64>,
        default: T,
    ) -> T {
        let Some(value) = value else { return default };
        match T::try_from(value) {
            Ok(fit) if range.contains(&value) => fit,
            _ => {
                let range = match range.into_inner() {
                    (min, i64::MAX) => format!("at least {min}"),
                    (min, max) => format!("{min} to {max}"),
                };
                self.warn(
                    key,
                    format!("expected {range}, found {value}; the default {default} is used"),
                );
                default
            }
        }
    }

    /// Whole seconds.
    pub(super) fn seconds(&self, key: &'static str, default: u64) -> Result<Duration, ConfigError> {
        match self.integer(key)? {
            None => Ok(Duration::from_secs(default)),
            Some(secs) => u64::try_from(secs)
                .map(Duration::from_secs)
                .map_err(|_| self.error(key, "seconds, 0 or more")),
        }
    }
}

fn kind(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "true or false",
        Value::Number(_) => "a number",
        Value::String(_) => "text",
        Value::Array(_) => "a list",
        Value::Object(_) => "an object",
    }
}
