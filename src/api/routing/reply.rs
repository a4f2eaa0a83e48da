//! The answer of a handler, and the response that is made from it.

use crate::api::connection::browser::is_browser;
use crate::go;
use crate::mutants::mutant;
use crate::wire::gzip::Ready;
use crate::wire::reply::{ApiError, code};
use crate::wire::spliced::{Piece, Prepared};
use crate::wire::verdict::{self, Verdict};
use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use http::header::{self, CONTENT_TYPE, X_CONTENT_TYPE_OPTIONS};
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use serde::Serialize;
use std::sync::Arc;

/// Asks for a compressed reply.
pub const ACCEPT_ENCODING: HeaderName = HeaderName::from_static("x-cfs-accept-encoding");
/// Says how the reply is compressed.
pub const CONTENT_ENCODING: HeaderName = HeaderName::from_static("x-cfs-content-encoding");

/// A smaller reply grows by its compression and the headers for it.
const COMPRESSED_BYTES_MIN: usize = 320;

const JSON: HeaderValue = HeaderValue::from_static("application/json");
const PLAIN: HeaderValue = HeaderValue::from_static("text/plain; charset=utf-8");

/// The answer of a handler.
#[derive(Clone, Debug)]
pub struct Reply {
    kind: Kind,
    headers: Vec<(HeaderName, HeaderValue)>,
    /// The error of a refusal that carries data.
    pub(crate) refusal: Option<Box<ApiError>>,
}

#[derive(Clone, Debug)]
enum Kind {
    /// A success envelope: compressed when the request asks for it.
    Envelope(Prepared),
    /// A view for many clients: compressed only for the standard header.
    View(Prepared),
    /// Ready bytes, sent as they are.
    Ready {
        body: Bytes,
        content_type: HeaderValue,
        encoding: Option<&'static str>,
    },
    Plain {
        status: StatusCode,
        text: String,
    },
    Empty,
}

impl From<Kind> for Reply {
    fn from(kind: Kind) -> Self {
        Self { kind, headers: Vec::new(), refusal: None }
    }
}

#[derive(Serialize)]
struct Envelope<'a, T: Serialize + ?Sized> {
    code: i32,
    msg: &'a str,
    data: &'a T,
}

/// Bytes of an envelope; `None` when `data` holds a number that JSON has no text for.
fn envelope<T: Serialize + ?Sized>(code: i32, msg: &str, data: &T) -> Option<Bytes> {
    go::json::to_vec(&Envelope { code, msg, data }).ok().map(Bytes::from)
}

/// The whole success reply with `data`; `None` as for [`Reply::ok`].
pub fn success<T: Serialize + ?Sized>(data: &T) -> Option<Bytes> {
    envelope(code::SUCCESS, "success", data)
}

impl Reply {
    /// Success with data. NaN and infinity, which JSON lacks, give a plain reply with status 400.
    pub fn ok<T: Serialize + ?Sized>(data: &T) -> Self {
        match success(data) {
            Some(bytes) => Self::prepared(bytes.into()),
            None => Self::plain(StatusCode::BAD_REQUEST, "fail to marshal http reply"),
        }
    }

    /// Success with data whose empty lists get these items.
    pub(crate) fn filled(data: &impl Serialize, lists: &[(&str, &[Arc<Piece>])]) -> Self {
        match success(data) {
            Some(frame) => Self::prepared(Prepared::filled(&frame, lists)),
            None => Self::ok(data),
        }
    }

    /// A whole success reply.
    fn prepared(reply: Prepared) -> Self {
        Kind::Envelope(reply).into()
    }

    /// Success with a text as data.
    pub fn text(text: impl AsRef<str>) -> Self {
        Self::ok(text.as_ref())
    }

    /// Code 0 with a message other than `success`, data null.
    pub fn said(msg: &str) -> Self {
        match envelope(code::SUCCESS, msg, &()) {
            Some(bytes) => Self::prepared(bytes.into()),
            None => Self::empty(),
        }
    }

    /// A refusal that carries data: never compressed.
    pub fn refused<T: Serialize + ?Sized>(why: &ApiError, data: &T) -> Self {
        match envelope(why.code, &why.text(), data) {
            Some(bytes) => Self { refusal: Some(Box::new(why.clone())), ..Self::cached(bytes) },
            None => Self::plain(StatusCode::BAD_REQUEST, "fail to marshal http reply"),
        }
    }

    /// A cached reply, never compressed.
    pub fn cached(body: Bytes) -> Self {
        Kind::Ready { body, content_type: JSON, encoding: None }.into()
    }

    /// A cached reply, plain or as gzip.
    pub fn ready(ready: &Ready, as_gzip: bool) -> Self {
        Self::view(Prepared::Whole(ready.clone()), as_gzip)
    }

    pub(crate) fn view(ready: Prepared, as_gzip: bool) -> Self {
        if as_gzip {
            Kind::Ready { body: ready.gzip(), content_type: JSON, encoding: Some("gzip") }.into()
        } else {
            Kind::View(ready).into()
        }
    }

    /// Bytes of another type, as they are.
    pub fn raw(content_type: &'static str, body: impl Into<Bytes>) -> Self {
        Kind::Ready {
            body: body.into(),
            content_type: HeaderValue::from_static(content_type),
            encoding: None,
        }
        .into()
    }

    /// Status 200 with no body and no content type.
    pub fn empty() -> Self {
        Kind::Empty.into()
    }

    /// One line of plain text, without its line break.
    pub fn plain(status: StatusCode, text: impl Into<String>) -> Self {
        Kind::Plain { status, text: text.into() }.into()
    }

    /// Bytes of the body, before it is compressed.
    pub fn size(&self) -> usize {
        match &self.kind {
            Kind::Envelope(ready) | Kind::View(ready) => ready.size(),
            Kind::Ready { body, .. } => body.len(),
            Kind::Plain { text, .. } => text.len(),
            Kind::Empty => 0,
        }
    }

    /// The same with a warning: the member `warning` of an envelope, or a last line of a text.
    pub(crate) fn with_warning(mut self, warning: Option<String>) -> Self {
        let Some(warning) = warning else { return self };
        let within = |json: &Bytes| {
            let text = go::json::to_vec(&warning).unwrap_or_default();
            let open = json.trim_ascii_end().strip_suffix(b"}");
            open.map_or_else(
                || json.clone(),
                |open| [open, br#","warning":"#, &text, b"}"].concat().into(),
            )
        };
        match &mut self.kind {
            Kind::Envelope(ready) | Kind::View(ready) => {
                *ready = within(&ready.whole().plain).into()
            }
            Kind::Ready { body, content_type, encoding: None } if *content_type == PLAIN => {
                *body = [body, format!("warning: {warning}\n").as_bytes()].concat().into();
            }
            Kind::Ready { body, encoding: None, .. } => *body = within(body),
            Kind::Plain { text, .. } => *text += &format!("; warning: {warning}"),
            Kind::Empty => return Self::said("success").with_warning(Some(warning)),
            Kind::Ready { .. } => {}
        }
        self
    }

    pub(crate) fn with_verdict(self, verdict: Verdict) -> Self {
        let name = HeaderName::from_static(verdict::HEADER);
        self.with_header(name, HeaderValue::from_static(verdict.word()))
    }

    /// The same with one more header.
    pub fn with_header(mut self, name: HeaderName, value: HeaderValue) -> Self {
        self.headers.push((name, value));
        self
    }

    /// The body for a request with `Accept-Encoding`, which is kept. CubeFS's own header comes first.
    pub(crate) fn gzip_for(&self, request: &HeaderMap) -> Option<Bytes> {
        let is_wanted = !request.contains_key(ACCEPT_ENCODING) && accepts_gzip(request);
        match &self.kind {
            _ if !is_wanted || self.size() < COMPRESSED_BYTES_MIN => None,
            // CubeFS's dashboard relays a browser's headers, and some of its versions do not decompress.
            _ if is_browser(request) => None,
            Kind::Envelope(ready) => Some(ready.fast_gzip()),
            Kind::View(ready) => Some(ready.gzip()),
            _ => None,
        }
    }

    /// The response to a request with these headers.
    pub(crate) fn respond_to(mut self, request: &HeaderMap) -> Response {
        if let Some(body) = self.gzip_for(request) {
            self.kind = Kind::Ready { body, content_type: JSON, encoding: None };
            self.headers.push((header::CONTENT_ENCODING, HeaderValue::from_static("gzip")));
            self.headers.push((header::VARY, header::ACCEPT_ENCODING.into()));
        }
        self.into_response(request.get(ACCEPT_ENCODING))
    }

    /// The response to a request with this value of [`ACCEPT_ENCODING`].
    pub fn into_response(self, accept_encoding: Option<&HeaderValue>) -> Response {
        let mut response = match self.kind {
            Kind::Envelope(body) => enveloped(body, accept_encoding),
            Kind::View(body) => with_type(JSON, body.whole().plain),
            Kind::Ready { body, content_type, encoding } => {
                let mut response = with_type(content_type, body);
                if let Some(encoding) = encoding {
                    response
                        .headers_mut()
                        .insert(CONTENT_ENCODING, HeaderValue::from_static(encoding));
                }
                response
            }
            Kind::Plain { status, text } => {
                let mut response = with_type(PLAIN, Bytes::from(text + "\n"));
                *response.status_mut() = status;
                response
                    .headers_mut()
                    .insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
                response
            }
            Kind::Empty => Response::new(Body::empty()),
        };
        response.headers_mut().extend(self.headers);
        response
    }
}

/// `Accept-Encoding` names gzip, with a weight above 0.
pub(crate) fn accepts_gzip(request: &HeaderMap) -> bool {
    let lists = request.get_all(header::ACCEPT_ENCODING).iter().filter_map(|it| it.to_str().ok());
    lists.flat_map(|it| it.split(',')).any(|coding| {
        let (name, weight) = coding.split_once(';').unwrap_or((coding, ""));
        let weight = weight.split_once('=').and_then(|(_, it)| it.trim().parse::<f32>().ok());
        name.trim().eq_ignore_ascii_case("gzip") && weight.is_none_or(|it| it > 0.0)
    })
}

/// The reply to a refusal: never compressed.
pub fn refusal(fault: &ApiError) -> Response {
    let body = if mutant!("refusal without a body") {
        Bytes::new()
    } else {
        envelope(fault.code, &fault.text(), &()).unwrap_or_default()
    };
    with_type(JSON, body)
}

/// The header is echoed whatever it says, but only `gzip` changes the body.
fn enveloped(reply: Prepared, accept_encoding: Option<&HeaderValue>) -> Response {
    let Some(encoding) = accept_encoding.filter(|value| !value.is_empty()) else {
        return with_type(JSON, reply.whole().plain);
    };
    let body = if encoding == "gzip" { reply.gzip() } else { reply.whole().plain };
    let mut response = with_type(JSON, body);
    response.headers_mut().insert(CONTENT_ENCODING, encoding.clone());
    response
}

fn with_type(content_type: HeaderValue, body: Bytes) -> Response {
    let mut response = Response::new(Body::from(body));
    response.headers_mut().insert(CONTENT_TYPE, content_type);
    response
}

#[cfg(test)]
mod tests {
    use super::*;
    use flate2::read::GzDecoder;
    use http_body_util::BodyExt;
    use std::io::Read;

    async fn bytes(response: Response) -> Vec<u8> {
        response.into_body().collect().await.unwrap().to_bytes().to_vec()
    }

    async fn text(reply: Reply) -> String {
        String::from_utf8(bytes(reply.into_response(None)).await).unwrap()
    }

    #[tokio::test]
    async fn envelopes_have_their_keys_in_order() {
        assert_eq!(text(Reply::ok(&[1, 2])).await, r#"{"code":0,"msg":"success","data":[1,2]}"#);
        assert_eq!(
            text(Reply::text("<a>")).await,
            r#"{"code":0,"msg":"success","data":"\u003ca\u003e"}"#
        );
        assert_eq!(text(Reply::said("started")).await, r#"{"code":0,"msg":"started","data":null}"#);
        let refused = bytes(refusal(&ApiError::param("bad & wrong"))).await;
        assert_eq!(refused, br#"{"code":2,"msg":"bad \u0026 wrong","data":null}"#);
        let refused = bytes(refusal(&ApiError::param("bad").more("be good"))).await;
        assert_eq!(refused, br#"{"code":2,"msg":"bad; be good","data":null}"#);
        assert_eq!(
            text(Reply::refused(&ApiError::param("bad").more("be good"), &[1])).await,
            r#"{"code":2,"msg":"bad; be good","data":[1]}"#
        );
    }

    #[tokio::test]
    async fn the_type_has_no_charset_and_plain_text_has() {
        let response = Reply::text("x").into_response(None);
        assert_eq!(response.headers()[CONTENT_TYPE], "application/json");
        let response =
            Reply::plain(StatusCode::NOT_FOUND, "404 page not found").into_response(None);
        assert_eq!(response.status(), 404);
        assert_eq!(response.headers()[CONTENT_TYPE], "text/plain; charset=utf-8");
        assert_eq!(response.headers()[X_CONTENT_TYPE_OPTIONS], "nosniff");
        assert_eq!(bytes(response).await, b"404 page not found\n");
        let response = Reply::empty().into_response(None);
        assert!(response.headers().is_empty());
    }

    #[tokio::test]
    async fn only_gzip_compresses_but_every_value_is_echoed() {
        let gzip = HeaderValue::from_static("gzip");
        let response = Reply::text("x").into_response(Some(&gzip));
        assert_eq!(response.headers()[CONTENT_ENCODING], "gzip");
        let mut plain = String::new();
        GzDecoder::new(bytes(response).await.as_slice()).read_to_string(&mut plain).unwrap();
        assert_eq!(plain, text(Reply::text("x")).await);

        let response = Reply::text("x").into_response(Some(&HeaderValue::from_static("snappy")));
        assert_eq!(response.headers()[CONTENT_ENCODING], "snappy");
        assert_eq!(bytes(response).await, text(Reply::text("x")).await.as_bytes());

        let response = Reply::text("x").into_response(Some(&HeaderValue::from_static("")));
        assert!(!response.headers().contains_key(CONTENT_ENCODING));
        let response = Reply::cached(Bytes::from_static(b"{}")).into_response(Some(&gzip));
        assert!(!response.headers().contains_key(CONTENT_ENCODING));
    }

    #[tokio::test]
    async fn a_number_without_json_is_a_plain_reply() {
        let response = Reply::ok(&f64::NAN).into_response(None);
        assert_eq!(response.status(), 400);
        assert_eq!(bytes(response).await, b"fail to marshal http reply\n");
    }

    #[tokio::test]
    async fn a_large_reply_is_compressed_once_for_a_caller_that_accepts_gzip() {
        let cases = [
            ("gzip", COMPRESSED_BYTES_MIN, true),
            ("br, GZip; q=0.5", COMPRESSED_BYTES_MIN, true),
            ("gzip;q=0", COMPRESSED_BYTES_MIN, false),
            ("identity", COMPRESSED_BYTES_MIN, false),
            ("gzip", COMPRESSED_BYTES_MIN - 1, false),
        ];
        for (accepted, bytes, is_compressed) in cases {
            let ready = Ready::new(vec![b' '; bytes].into());
            let request = HeaderMap::from_iter([(
                header::ACCEPT_ENCODING,
                HeaderValue::from_static(accepted),
            )]);
            let response = Reply::ready(&ready, false).respond_to(&request);
            assert_eq!(response.headers().contains_key(header::CONTENT_ENCODING), is_compressed);
            let body = axum::body::to_bytes(response.into_body(), usize::MAX).await.unwrap();
            assert_eq!(body, if is_compressed { ready.gzip() } else { ready.plain.clone() });
            let own = Reply::ready(&ready, true).respond_to(&request);
            assert!(!own.headers().contains_key(header::CONTENT_ENCODING));
        }
    }
}
