//! JSON as a tree, for readers that must refuse it in Go's words: these name the Go type of each
//! member, which no type of ours has.
//!
//! [`parse`] checks the whole text first. An [`Object`] finds members by name in any case; the last
//! one counts. The error is that of the first member with a wrong type, as in Go.
//!
//! Must not know: what a text is for.

use super::Error;
use super::read::{END, Reader};
use crate::Time;
use crate::date::parse_json_time;
use serde::de::{Deserialize, Error as _, IgnoredAny};
use std::fmt;

/// Values in one tree. Each takes far more memory than its text.
pub const VALUES_MAX: usize = 50_000;

/// A JSON value; numbers keep their text.
#[derive(Clone, Debug, PartialEq)]
pub enum Json {
    Null,
    Bool(bool),
    Number(String),
    Text(String),
    Array(Vec<Json>),
    Object(Vec<(String, Json)>),
}

impl Json {
    /// What Go calls the kind of the value in its messages.
    fn kind(&self) -> &'static str {
        match self {
            Json::Null => "null",
            Json::Bool(_) => "bool",
            Json::Number(_) => "number",
            Json::Text(_) => "string",
            Json::Array(_) => "array",
            Json::Object(_) => "object",
        }
    }
}

/// As compact JSON.
impl fmt::Display for Json {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let quoted = |text: &str| serde_json::Value::from(text).to_string();
        match self {
            Json::Null => f.write_str("null"),
            Json::Bool(flag) => write!(f, "{flag}"),
            Json::Number(text) => f.write_str(text),
            Json::Text(text) => f.write_str(&quoted(text)),
            Json::Array(items) => {
                write!(f, "[{}]", items.iter().map(Json::to_string).collect::<Vec<_>>().join(","))
            }
            Json::Object(members) => {
                let members =
                    members.iter().map(|(name, value)| format!("{}:{value}", quoted(name)));
                write!(f, "{{{}}}", members.collect::<Vec<_>>().join(","))
            }
        }
    }
}

/// Checks the syntax of a text of any length, and keeps nothing.
///
/// # Errors
/// Go's words for a syntax error.
pub fn check(text: &[u8]) -> Result<(), Error> {
    let mut reader = Reader::new(text);
    IgnoredAny::deserialize(&mut reader).and_then(|_| reader.end())
}

/// Reads a whole text.
///
/// # Errors
/// Go's words for a syntax error.
pub fn parse(text: &[u8]) -> Result<Json, Error> {
    let mut reader = Reader::new(text);
    let json = value(&mut reader, &mut 0)?;
    reader.end().map(|()| json)
}

/// Reads the value that a text begins with, as Go's `Decoder` does, and ignores what follows.
///
/// # Errors
/// Go's words: `EOF` when there is nothing.
pub fn parse_start(text: &[u8]) -> Result<Json, Error> {
    let mut reader = Reader::new(text);
    if reader.next_visible().is_none() {
        return Err(Error::custom("EOF"));
    }
    value(&mut reader, &mut 0).map_err(|error| match error.to_string().as_str() {
        END => Error::custom("unexpected EOF"),
        _ => error,
    })
}

fn value(reader: &mut Reader<'_>, count: &mut usize) -> Result<Json, Error> {
    *count += 1;
    if *count > VALUES_MAX {
        return Err(Error::custom(format_args!("the JSON text has more than {VALUES_MAX} values")));
    }
    Ok(match reader.begins()? {
        b'{' => reader.inside(&[], |object| {
            let mut members = Vec::new();
            while object.more()? {
                members.push((object.key()?.into_owned(), value(object.reader, count)?));
            }
            Ok(Json::Object(members))
        })?,
        b'[' => reader.inside(&[], |array| {
            let mut items = Vec::new();
            while array.more()? {
                items.push(value(array.reader, count)?);
            }
            Ok(Json::Array(items))
        })?,
        b'"' => Json::Text(reader.text()?.into_owned()),
        b't' | b'f' | b'n' => reader.word()?.map_or(Json::Null, Json::Bool),
        _ => Json::Number(reader.number()?.into_owned()),
    })
}

/// Go's refusal of a value that cannot become `go_type`.
pub fn wrong_type(json: &Json, go_type: &str) -> Error {
    Error::custom(format!("json: cannot unmarshal {} into Go value of type {go_type}", json.kind()))
}

/// An object being read into a Go struct: collects the first error of a type.
pub struct Object<'a> {
    members: &'a [(String, Json)],
    /// Name of the Go struct, without its package.
    name: String,
    /// Path of the object in the body: the name of each member with a dot behind it.
    path: String,
    /// The error of the member that comes first in the text, with the place of that member.
    fault: Option<(usize, Error)>,
}

impl<'a> Object<'a> {
    /// The members of `json`; `null` has none. `go_type` is the Go name with its package:
    /// `proto.UserCreateParam`.
    ///
    /// # Errors
    /// Go's words when it is another kind of value.
    pub fn new(json: &'a Json, go_type: &str) -> Result<Self, Error> {
        Self::at(json, go_type, String::new()).ok_or_else(|| wrong_type(json, go_type))
    }

    fn at(json: &'a Json, go_type: &str, path: String) -> Option<Self> {
        let members: &[_] = match json {
            Json::Object(members) => members,
            Json::Null => &[],
            _ => return None,
        };
        let name = go_type.rsplit('.').next().unwrap_or(go_type).to_owned();
        Some(Self { members, name, path, fault: None })
    }

    /// The object in the member `key`, if there is one.
    ///
    /// # Errors
    /// As [`Object::new`].
    pub fn member(&self, key: &str, go_type: &str) -> Result<Option<Self>, Error> {
        self.get(key).map(|json| self.inner(key, json, go_type)).transpose()
    }

    /// A time member, if it is there.
    ///
    /// # Errors
    /// Go's words when it is no time.
    pub fn time(&self, key: &str) -> Result<Option<Time>, Error> {
        let raw = match self.get(key) {
            None => return Ok(None),
            Some(Json::Text(text)) => format!("\"{text}\""),
            Some(Json::Number(text)) => text.clone(),
            Some(Json::Bool(flag)) => flag.to_string(),
            Some(Json::Array(_)) => "[]".to_owned(),
            Some(Json::Null | Json::Object(_)) => "{}".to_owned(),
        };
        parse_json_time(&raw).map(Some).map_err(Error::custom)
    }

    /// The object `json`, which is the member `key` or an item of the list there.
    ///
    /// # Errors
    /// As [`Object::new`].
    pub fn inner(&self, key: &str, json: &'a Json, go_type: &str) -> Result<Self, Error> {
        Self::at(json, go_type, format!("{}{key}.", self.path))
            .ok_or_else(|| self.unfit(key, json.kind(), go_type))
    }

    /// The items of a list member; nothing where there is none.
    ///
    /// # Errors
    /// Go's words when it is another kind of value.
    pub fn items(&self, key: &str, go_type: &str) -> Result<&'a [Json], Error> {
        match self.get(key) {
            None => Ok(&[]),
            Some(Json::Array(items)) => Ok(items),
            Some(other) => Err(self.unfit(key, other.kind(), go_type)),
        }
    }

    /// The member of this name, if it is there and not null.
    pub fn get(&self, key: &str) -> Option<&'a Json> {
        let named = |(name, _): &&(String, Json)| name.eq_ignore_ascii_case(key);
        self.members
            .iter()
            .rev()
            .find(named)
            .map(|(_, value)| value)
            .filter(|value| **value != Json::Null)
    }

    /// Go's refusal of a member that cannot become `go_type`.
    fn unfit(&self, key: &str, value: &str, go_type: &str) -> Error {
        let (name, path) = (&self.name, &self.path);
        Error::custom(format!(
            "json: cannot unmarshal {value} into Go struct field {name}.{path}{key} of type {go_type}"
        ))
    }

    fn mismatch<T: Default>(&mut self, key: &str, value: &str, go_type: &str) -> T {
        let place = self
            .members
            .iter()
            .rposition(|(name, _)| name.eq_ignore_ascii_case(key))
            .unwrap_or(usize::MAX);
        if self.fault.as_ref().is_none_or(|(first, _)| place < *first) {
            self.fault = Some((place, self.unfit(key, value, go_type)));
        }
        T::default()
    }

    /// A text member, "" when absent.
    pub fn text(&mut self, key: &str) -> String {
        match self.get(key) {
            None => String::new(),
            Some(Json::Text(text)) => text.clone(),
            Some(other) => self.mismatch(key, other.kind(), "string"),
        }
    }

    /// A bool member, false when absent.
    pub fn flag(&mut self, key: &str) -> bool {
        match self.get(key) {
            None => false,
            Some(Json::Bool(value)) => *value,
            Some(other) => self.mismatch(key, other.kind(), "bool"),
        }
    }

    /// An integer member, 0 when absent. `go_type` is the name of the Go type, whose range is that
    /// of `T`.
    pub fn number<T: std::str::FromStr + Default>(&mut self, key: &str, go_type: &str) -> T {
        match self.get(key) {
            None => T::default(),
            Some(Json::Number(text)) => match text.parse() {
                Ok(value) => value,
                Err(_) => self.mismatch(key, &format!("number {text}"), go_type),
            },
            Some(other) => self.mismatch(key, other.kind(), go_type),
        }
    }

    /// A list of texts, empty when absent.
    pub fn texts(&mut self, key: &str) -> Vec<String> {
        let items = match self.get(key) {
            None => return Vec::new(),
            Some(Json::Array(items)) => items,
            Some(other) => return self.mismatch(key, other.kind(), "[]string"),
        };
        let mut out = Vec::with_capacity(items.len());
        for item in items {
            out.push(match item {
                Json::Text(text) => text.clone(),
                Json::Null => String::new(),
                other => self.mismatch(key, other.kind(), "string"),
            });
        }
        out
    }

    /// `value`, unless a member had a wrong type.
    ///
    /// # Errors
    /// Go's words.
    pub fn finish<T>(self, value: T) -> Result<T, Error> {
        match self.fault {
            Some((_, fault)) => Err(fault),
            None => Ok(value),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fault(text: &str) -> String {
        parse(text.as_bytes()).unwrap_err().to_string()
    }

    #[test]
    fn syntax_errors_have_gos_texts() {
        for (text, want) in [
            ("", "unexpected end of JSON input"),
            ("xyz", "invalid character 'x' looking for beginning of value"),
            ("{", "unexpected end of JSON input"),
            ("{a}", "invalid character 'a' looking for beginning of object key string"),
            (r#"{"a"}"#, "invalid character '}' after object key"),
            (r#"{"a":1 "b"}"#, "invalid character '\"' after object key:value pair"),
            ("[1 2]", "invalid character '2' after array element"),
            ("{} x", "invalid character 'x' after top-level value"),
            ("trux", "invalid character 'x' in literal true (expecting 'e')"),
            ("-x", "invalid character 'x' in numeric literal"),
            ("01", "invalid character '1' after top-level value"),
            ("1.", "unexpected end of JSON input"),
            ("\"\n\"", "invalid character '\\n' in string literal"),
            (r#""\x""#, "invalid character 'x' in string escape code"),
        ] {
            assert_eq!(fault(text), want, "{text}");
        }
    }

    #[test]
    fn types_that_do_not_fit_are_named() {
        for (text, want) in [
            (
                r#"{"id":"ua","type":"3"}"#,
                "json: cannot unmarshal string into Go struct field UserCreateParam.type of type proto.UserType",
            ),
            (
                r#"{"type":300}"#,
                "json: cannot unmarshal number 300 into Go struct field UserCreateParam.type of type proto.UserType",
            ),
            (
                r#"{"id":1,"type":300}"#,
                "json: cannot unmarshal number into Go struct field UserCreateParam.id of type string",
            ),
            (
                r#"{"type":"","id":1}"#,
                "json: cannot unmarshal string into Go struct field UserCreateParam.type of type proto.UserType",
            ),
        ] {
            let json = parse(text.as_bytes()).unwrap();
            let mut object = Object::new(&json, "proto.UserCreateParam").unwrap();
            let (id, kind) = (object.text("id"), object.number::<u8>("type", "proto.UserType"));
            assert_eq!(object.finish((id, kind)).unwrap_err().to_string(), want);
        }
        let array = parse(b"[]").unwrap();
        let want = "json: cannot unmarshal array into Go value of type proto.UserCreateParam";
        assert_eq!(Object::new(&array, "proto.UserCreateParam").err().unwrap().to_string(), want);
    }

    #[test]
    fn what_does_not_fit_further_inside_is_named_by_its_way() {
        let json = parse(br#"{"Rules":[{"Filter":{"Prefix":1}}],"VolName":[]}"#).unwrap();
        let whole = Object::new(&json, "proto.LcConfiguration").unwrap();
        let rule = whole
            .inner("Rules", &whole.items("Rules", "[]*proto.Rule").unwrap()[0], "proto.Rule")
            .unwrap();
        let mut filter = rule.inner("Filter", rule.get("Filter").unwrap(), "proto.Filter").unwrap();
        let text = filter.text("Prefix");
        let want = "json: cannot unmarshal number into Go struct field Filter.Rules.Filter.Prefix of type string";
        assert_eq!(filter.finish(text).unwrap_err().to_string(), want);
        let want = "json: cannot unmarshal array into Go struct field LcConfiguration.VolName of type proto.X";
        assert_eq!(
            whole
                .inner("VolName", whole.get("VolName").unwrap(), "proto.X")
                .err()
                .unwrap()
                .to_string(),
            want
        );
        assert_eq!(
            rule.items("Filter", "[]X").unwrap_err().to_string(),
            "json: cannot unmarshal object into Go struct field Rule.Rules.Filter of type []X"
        );
    }

    #[test]
    fn names_match_in_any_case_and_null_is_absent() {
        let json = parse(br#"{"ID":"uc","Type":3,"Extra":[{}],"policy":null}"#).unwrap();
        let mut object = Object::new(&json, "proto.X").unwrap();
        assert_eq!(
            (object.text("id"), object.number::<u8>("type", "uint8"), object.texts("policy")),
            ("uc".into(), 3, vec![])
        );
        assert!(object.finish(()).is_ok());
    }

    #[test]
    fn deep_nesting_is_refused_without_a_crash() {
        assert_eq!(fault(&"[".repeat(1 << 20)), "exceeded max depth");
    }

    #[test]
    fn escapes_are_resolved() {
        assert_eq!(
            parse(br#""a\n\u00e9\ud83d\ude00\ud800x""#).unwrap(),
            Json::Text("a\né😀\u{FFFD}x".into())
        );
    }
}
