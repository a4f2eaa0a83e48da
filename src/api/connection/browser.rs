//! Recognizes the headers of a browser, also when a server relays them.

use http::HeaderMap;
use http::header::{ACCEPT_LANGUAGE, USER_AGENT};

/// A script can change the `User-Agent` of some browsers, but cannot remove the other headers.
pub fn is_browser(headers: &HeaderMap) -> bool {
    headers.get(USER_AGENT).is_some_and(|agent| agent.as_bytes().starts_with(b"Mozilla/"))
        || ["origin", "referer", "sec-fetch-site"].iter().any(|name| headers.contains_key(*name))
        || headers.get(ACCEPT_LANGUAGE).is_some_and(|languages| languages != "*")
}
