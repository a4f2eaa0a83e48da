//! The console: one page, put together from the files in `console/`. It reads the other routes.

use crate::api::routing::reply::Reply;
use crate::api::routing::request::Ctx;
use crate::wire::reply::ApiError;
use base64::prelude::{BASE64_STANDARD, Engine};
use http::header::{CONTENT_SECURITY_POLICY, HeaderValue};
use sha2::{Digest, Sha256};
use std::sync::LazyLock;

const STYLE: &str = include_str!("../console/style.css");
/// Each file uses only those before it.
const SCRIPT: &str = concat!(
    include_str!("../console/dom.js"),
    include_str!("../console/api.js"),
    include_str!("../console/widgets.js"),
    include_str!("../console/table.js"),
    include_str!("../console/chart.js"),
    include_str!("../console/overview.js"),
    include_str!("../console/storage.js"),
    include_str!("../console/activity.js"),
    include_str!("../console/main.js"),
);

static PAGE: LazyLock<String> = LazyLock::new(|| {
    include_str!("../console/index.html")
        .replace("/* style */", STYLE)
        .replace("/* script */", SCRIPT)
});

/// The browser runs no other script, and sends the token to no other host.
static POLICY: LazyLock<HeaderValue> = LazyLock::new(|| {
    let [script, style] = [SCRIPT, STYLE].map(|it| BASE64_STANDARD.encode(Sha256::digest(it)));
    let policy = format!(
        "default-src 'none'; script-src 'sha256-{script}'; style-src 'sha256-{style}'; \
         connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'"
    );
    policy.try_into().expect("it is ASCII")
});

/// `/`.
pub async fn page(_: Ctx) -> Result<Reply, ApiError> {
    let page = Reply::raw("text/html; charset=utf-8", PAGE.as_str());
    Ok(page.with_header(CONTENT_SECURITY_POLICY, POLICY.clone()))
}
