//! Every name and value in a request, wherever a caller may have put it.

use super::declares;
use crate::api::routing::request::Ctx;
use crate::go::form::PAIRS_MAX;
use crate::go::json::{self, Json};
use crate::wire::reply::ApiError;
use percent_encoding::percent_decode;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// The query, or a body that is read as a form.
    Form,
    /// A body that looks like a form, and is not sent as one.
    Body,
    /// A member of a JSON body. Its name has dots between the levels.
    Member,
    Header,
}

pub struct Item {
    pub name: String,
    pub value: String,
    pub place: Place,
    /// The route gets to see it.
    pub is_read: bool,
}

/// # Errors
/// It has too many parameters or values.
pub fn by(ctx: &Ctx) -> Result<Vec<Item>, ApiError> {
    let (route, form) = (ctx.route, &ctx.form.implicit);
    let item = |place: Place| {
        move |(name, value): (String, String)| {
            let is_read =
                place == Place::Form && declares(route, &name) && form.first(&name) == Some(&value);
            Item { name, value, place, is_read }
        }
    };
    let mut all: Vec<Item> = form.pairs().iter().cloned().map(item(Place::Form)).collect();
    let body = ctx.body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&ctx.body).trim_ascii_start();
    let is_json = body.starts_with(b"{") || body.starts_with(b"[");
    let is_form = ctx.unread_body().is_empty();
    // `curl -d` calls any body a form.
    if is_json && is_form {
        all.retain(|it| it.is_read || pairs(query(ctx)).any(|(name, _)| name == it.name));
    }
    if ctx.form.explicit.is_err() {
        let dropped = pairs(query(ctx)).chain(pairs(if is_form && !is_json { body } else { &[] }));
        all.extend(dropped.map(item(Place::Form)).filter(|it| !it.is_read));
    }
    if ctx.header("content-type").starts_with("multipart/") {
        // Only some handlers read its fields.
        let explicit = ctx.form.explicit.as_ref().ok();
        let is_field = |it: &&mut Item| explicit.is_none_or(|form| form.first(&it.name).is_none());
        all.iter_mut().filter(is_field).for_each(|it| it.is_read &= !route.is_strict);
    } else if !is_json && !is_form {
        all.extend(
            pairs(body)
                .filter(|(_, value)| !value.is_empty() || route.body.is_none())
                .map(item(Place::Body)),
        );
    }
    if all.len() > PAIRS_MAX {
        return Err(ApiError::param(format!("a request can have at most {PAIRS_MAX} parameters")));
    }
    // The handler says what is wrong with a body that it reads.
    match is_json.then(|| json::parse(body)) {
        Some(Ok(json)) => members(route.members, "", &json, &mut all),
        Some(Err(_)) if route.body.is_none() => all.extend(pairs(body).map(item(Place::Body))),
        _ => {}
    }
    let headers = ctx.head.headers.iter();
    let header = |(name, value): (&http::HeaderName, &http::HeaderValue)| {
        (name.to_string(), String::from_utf8_lossy(value.as_bytes()).into_owned())
    };
    all.extend(headers.map(header).map(item(Place::Header)));
    Ok(all)
}

fn query(ctx: &Ctx) -> &[u8] {
    ctx.head.uri.query().unwrap_or_default().as_bytes()
}

/// Pairs as their sender may have meant them, one more than a request may have at most.
fn pairs(text: &[u8]) -> impl Iterator<Item = (String, String)> + '_ {
    let decoded = |text: &[u8]| percent_decode(text).decode_utf8_lossy().replace('+', " ");
    let all =
        text.split(|byte| b"&;?\n".contains(byte)).filter(|pair| !pair.trim_ascii().is_empty());
    all.take(PAIRS_MAX + 1).map(move |pair| {
        let mut halves = pair.trim_ascii().splitn(2, |byte| *byte == b'=');
        (decoded(halves.next().unwrap_or_default()), decoded(halves.next().unwrap_or_default()))
    })
}

/// Adds the values in `json`, which has the name `path`.
fn members(known: &[&str], path: &str, json: &Json, all: &mut Vec<Item>) {
    /// A longer name is unknown, and is not copied for each value below it.
    const NAME_BYTES_MAX: usize = 200;
    let is_below = |inner: &str, outer: &str| {
        inner.get(..outer.len()).is_some_and(|it| it.eq_ignore_ascii_case(outer))
            && matches!(inner.as_bytes().get(outer.len()), None | Some(b'.'))
    };
    let is_read = known.iter().any(|known| is_below(known, path) || is_below(path, known));
    let value = match json {
        Json::Object(inside) => {
            for (name, json) in inside {
                let dot = if path.is_empty() { "" } else { "." };
                let path = path.chars().chain(dot.chars()).chain(name.chars()).take(NAME_BYTES_MAX);
                members(known, &path.collect::<String>(), json, all);
            }
            return;
        }
        Json::Array(items) => return items.iter().for_each(|it| members(known, path, it, all)),
        Json::Null => return,
        Json::Text(text) if text.is_empty() || path.is_empty() => return,
        Json::Text(text) | Json::Number(text) => text.clone(),
        Json::Bool(flag) => flag.to_string(),
    };
    if !path.is_empty() {
        all.push(Item { name: path.to_owned(), value, place: Place::Member, is_read });
    }
}
