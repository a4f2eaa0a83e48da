//! Reads parameters from query and body as Go's form parsing does. Pure.
//!
//! The first value of a key counts, and the body comes before the query. Pairs that cannot be
//! decoded are skipped.

use super::mime::MediaType;
use super::multipart;
use super::text::{quote, text_of};
use http::Method;
use http::request::Parts;
use std::sync::Arc;

/// A form-encoded body, bytes.
const BODY_BYTES_MAX: usize = 10 << 20;

/// Parameters that are read. More of them are an error.
pub const PAIRS_MAX: usize = 1_000;

/// The parameters of a request, in the order in which they count.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Form(Vec<(String, String)>);

impl Form {
    /// Adds a parameter behind the others.
    pub fn push(&mut self, key: String, value: String) {
        self.0.push((key, value));
    }

    /// All names and values.
    pub fn pairs(&self) -> &[(String, String)] {
        &self.0
    }

    /// The first value of a parameter, if it is there at all.
    pub fn first(&self, key: &str) -> Option<&str> {
        self.0.iter().find(|(name, _)| name == key).map(|(_, value)| value.as_str())
    }

    /// The first value of a parameter, or "".
    pub fn get(&self, key: &str) -> &str {
        self.first(key).unwrap_or_default()
    }
}

/// The parts of a request that parameters are read from.
#[derive(Clone, Copy)]
pub struct Source<'a> {
    pub method: &'a Method,
    /// The raw query, without `?`.
    pub query: &'a str,
    /// The raw header, if there is one.
    pub content_type: Option<&'a [u8]>,
    pub body: &'a [u8],
}

impl<'a> Source<'a> {
    /// From the head and the body of a request.
    pub fn of(head: &'a Parts, body: &'a [u8]) -> Self {
        let content_type = head.headers.get(http::header::CONTENT_TYPE);
        Self {
            method: &head.method,
            query: head.uri.query().unwrap_or_default(),
            content_type: content_type.map(|value| value.as_bytes()),
            body,
        }
    }
}

/// The parameters of a request as handlers read them.
#[derive(Clone, Debug)]
pub struct Forms {
    /// As `ParseForm`: the parameters, or the first error.
    pub explicit: Result<Arc<Form>, String>,
    /// As `FormValue`: whatever could be read, the fields of a multipart body last.
    pub implicit: Arc<Form>,
}

/// Reads the parameters of a request.
pub fn read(source: Source<'_>) -> Forms {
    let (form, error) = parse(source);
    let mut implicit = Arc::new(form);
    let explicit = error.map_or_else(|| Ok(implicit.clone()), Err);
    let boundary =
        source.content_type.and_then(|value| MediaType::parse(value).ok()).and_then(|media| {
            let form_data = media.name == "multipart/form-data";
            media.param("boundary").filter(|_| form_data).map(str::to_owned)
        });
    if let Some(fields) = boundary.and_then(|boundary| multipart::fields(source.body, &boundary)) {
        Arc::make_mut(&mut implicit).0.extend(fields);
    }
    Forms { explicit, implicit }
}

/// The body; empty for a form, which parsing consumes.
pub fn unread<'a>(source: Source<'a>) -> &'a [u8] {
    match has_form_body(source) {
        (true, _) => &[],
        (false, _) => source.body,
    }
}

/// Whether the body is read as a form, and what is wrong with its content type.
fn has_form_body(source: Source<'_>) -> (bool, Option<String>) {
    let reads_body = matches!(*source.method, Method::POST | Method::PUT | Method::PATCH);
    let content_type = source.content_type.filter(|value| reads_body && !value.is_empty());
    let (media, error) = match content_type.map(MediaType::parse) {
        None => return (false, None),
        Some(Ok(media)) => (media.name, None),
        Some(Err(error)) => (error.media_type, Some(error.text.to_owned())),
    };
    (media == "application/x-www-form-urlencoded", error)
}

fn parse(source: Source<'_>) -> (Form, Option<String>) {
    let mut form = Form::default();
    let error = parse_body(source, &mut form);
    let query_error = parse_pairs(source.query.as_bytes(), &mut form);
    (form, error.or(query_error))
}

/// Reads a form-encoded body, also after a bad parameter of the content type. Returns the error.
fn parse_body(source: Source<'_>, form: &mut Form) -> Option<String> {
    let (is_form, error) = has_form_body(source);
    if !is_form {
        return error;
    }
    if source.body.len() > BODY_BYTES_MAX {
        return Some("http: POST too large".into());
    }
    let pairs_error = parse_pairs(source.body, form);
    error.or(pairs_error)
}

/// Go's `url.ParseQuery`: adds the pairs, returns the error. One about a semicolon replaces others.
fn parse_pairs(text: &[u8], form: &mut Form) -> Option<String> {
    let mut error = None;
    for pair in text.split(|byte| *byte == b'&') {
        if pair.contains(&b';') {
            error = Some("invalid semicolon separator in query".to_owned());
            continue;
        }
        if pair.is_empty() {
            continue;
        }
        if form.0.len() > PAIRS_MAX {
            return Some(format!("more than {PAIRS_MAX} parameters"));
        }
        let mut halves = pair.splitn(2, |byte| *byte == b'=');
        let (key, value) = (halves.next().unwrap_or_default(), halves.next().unwrap_or_default());
        match unescape(key).and_then(|key| Ok((key, unescape(value)?))) {
            Ok((key, value)) => form.push(key, value),
            Err(bad) => error = error.or(Some(bad)),
        }
    }
    error
}

/// Go's `url.QueryUnescape`.
fn unescape(text: &[u8]) -> Result<String, String> {
    // The library would let a bad escape stand for itself.
    for at in (0..text.len()).filter(|at| text[*at] == b'%') {
        let escape = &text[at..text.len().min(at + 3)];
        if escape.len() < 3 || !escape[1..].iter().all(u8::is_ascii_hexdigit) {
            return Err(format!("invalid URL escape {}", quote(&text_of(escape))));
        }
    }
    let mut out = Vec::with_capacity(text.len());
    for (n, word) in text.split(|byte| *byte == b'+').enumerate() {
        out.extend((n > 0).then_some(b' '));
        out.extend(percent_encoding::percent_decode(word));
    }
    Ok(text_of(&out).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const FORM: &str = "application/x-www-form-urlencoded";

    fn post<'a>(query: &'a str, content_type: &'a str, body: &'a str) -> Source<'a> {
        Source {
            method: &Method::POST,
            query,
            content_type: Some(content_type.as_bytes()),
            body: body.as_bytes(),
        }
    }

    fn get(query: &str) -> Source<'_> {
        Source { method: &Method::GET, query, content_type: None, body: b"" }
    }

    fn explicit(source: Source<'_>) -> Result<Arc<Form>, String> {
        read(source).explicit
    }

    fn implicit(source: Source<'_>) -> Arc<Form> {
        read(source).implicit
    }

    fn error(source: Source<'_>) -> String {
        explicit(source).unwrap_err()
    }

    #[test]
    fn the_first_value_of_a_key_wins_and_the_body_comes_first() {
        assert_eq!(explicit(get("a=1&a=2&b")).unwrap().get("a"), "1");
        let params = explicit(post("a=q&c=3", FORM, "a=b&b=%C3%A9+x")).unwrap();
        assert_eq!(
            (params.get("a"), params.get("b"), params.get("c"), params.get("d")),
            ("b", "é x", "3", "")
        );
    }

    #[test]
    fn a_body_counts_only_when_its_method_and_type_say_so() {
        let all = |source| implicit(source).get("a").to_owned();
        assert_eq!(all(post("", FORM, "a=1")), "1");
        assert_eq!(all(post("", "APPLICATION/X-www-form-urlencoded ; charset=utf-8", "a=1")), "1");
        assert_eq!(all(post("", "text/plain", "a=1")), "");
        assert_eq!(all(post("", "application/json", "a=1")), "");
        assert_eq!(all(Source { method: &Method::DELETE, ..post("", FORM, "a=1") }), "");
        assert_eq!(all(Source { method: &Method::PUT, ..post("", FORM, "a=1") }), "1");
        assert_eq!(all(Source { content_type: None, ..post("", FORM, "a=1") }), "");
    }

    #[test]
    fn error_texts_are_those_of_go() {
        for (query, text) in [
            ("a=1;b=2", "invalid semicolon separator in query"),
            ("a=%zz", "invalid URL escape \"%zz\""),
            ("%", "invalid URL escape \"%\""),
            ("x=%4", "invalid URL escape \"%4\""),
            ("x=%\"1", "invalid URL escape \"%\\\"1\""),
            ("a=%zz&b;c", "invalid semicolon separator in query"),
            ("b;c&a=%zz", "invalid semicolon separator in query"),
        ] {
            assert_eq!(error(get(query)), text);
        }
        assert_eq!(error(post("a=%zz", FORM, "a=%yy")), "invalid URL escape \"%yy\"");
        assert_eq!(error(post("a=%zz", "a/b; =", "a=%yy")), "mime: invalid media parameter");
        assert_eq!(error(post("", "/", "")), "mime: no media type");
        assert_eq!(error(post("", FORM, "%zz")), "invalid URL escape \"%zz\"");
    }

    #[test]
    fn what_can_be_read_is_read_beside_an_error() {
        let params = implicit(get("name=nosuch&other=%zz&x;y=1&last=%31"));
        assert_eq!(
            (params.get("name"), params.get("other"), params.get("last")),
            ("nosuch", "", "1")
        );
        assert_eq!(implicit(post("", "application/x-www-form-urlencoded; =", "a=1")).get("a"), "1");
    }

    #[test]
    fn a_form_body_has_a_limit() {
        let large = format!("a={}", "x".repeat(BODY_BYTES_MAX));
        assert_eq!(error(post("", FORM, &large)), "http: POST too large");
        assert_eq!(implicit(post("q=1", FORM, &large)).get("q"), "1");
    }

    #[test]
    fn multipart_counts_only_without_an_explicit_parse() {
        let body =
            "--B\r\nContent-Disposition: form-data; name=\"name\"\r\n\r\nnosuch\r\n--B--\r\n";
        let source = post("authKey=k", "multipart/form-data; boundary=B", body);
        assert_eq!(implicit(source).get("name"), "nosuch");
        assert_eq!(implicit(source).get("authKey"), "k");
        assert_eq!(explicit(source).unwrap().get("name"), "");
    }

    #[test]
    fn bytes_that_are_no_text_become_one_replacement_each() {
        assert_eq!(implicit(get("a=%e4%b8x")).get("a"), "\u{fffd}\u{fffd}x");
    }

    proptest! {
        #[test]
        fn any_bytes_are_read_without_panic(query in "\\PC*", kind in "\\PC*", body in proptest::collection::vec(any::<u8>(), 0..200)) {
            for content_type in [kind.as_str(), FORM, "multipart/form-data; boundary=B"] {
                let source = Source { method: &Method::POST, query: &query, content_type: Some(content_type.as_bytes()), body: &body };
                let _ = explicit(source);
                implicit(source);
            }
        }

        #[test]
        fn what_is_encoded_is_read_back(pairs in proptest::collection::vec(("\\PC{1,8}", "\\PC{0,8}"), 0..6)) {
            let encode = |s: &str| percent_encoding::utf8_percent_encode(s, percent_encoding::NON_ALPHANUMERIC).to_string();
            let query = pairs.iter().map(|(k, v)| format!("{}={}", encode(k), encode(v))).collect::<Vec<_>>().join("&");
            let params = explicit(get(&query)).unwrap();
            for (key, _) in &pairs {
                let first = pairs.iter().find(|(k, _)| k == key).unwrap();
                prop_assert_eq!(params.get(key), &first.1);
            }
        }
    }
}
