//! Replies of a master: the error codes of v3.5.3 and the parts of the reply envelope.
//!
//! A code belongs to a predefined error itself, not to its text: wrapping an error in more words
//! makes it code 1.

use crate::go;
use std::borrow::Cow;

/// A refusal: the code and the text that the client gets. It displays as v3.5.3's text alone.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{msg}")]
pub struct ApiError {
    /// Code of the reply envelope, never 0.
    pub code: i32,
    /// The text of v3.5.3. Clients search for it, and other texts of v3.5.3 contain it.
    pub msg: Cow<'static, str>,
    /// Text added behind it: the cause, and what can be done.
    more: Cow<'static, str>,
    lack: Option<Lack>,
}

/// What a move lacks, where the master acts on that. It is not sent, but stored with the move, so
/// a new variant needs a group version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Lack {
    /// No retry helps.
    SpareNode,
    DiskSpace,
    /// The disk of the new replica has I/O errors.
    WorkingDisk,
    /// The partition has no raft leader.
    Leader,
    /// A client keeps appending through a fence.
    PauseOfAppends,
}

/// The added text does not make it another refusal.
impl PartialEq for ApiError {
    fn eq(&self, other: &Self) -> bool {
        (self.code, &self.msg) == (other.code, &other.msg)
    }
}

impl Eq for ApiError {}

impl ApiError {
    /// Our own words, for places where no program expects those of v3.5.3.
    pub fn explanation(&self) -> &str {
        if self.more.is_empty() { &self.msg } else { &self.more }
    }

    /// A refusal with a code of the caller's choice.
    pub fn new(code: i32, msg: impl Into<Cow<'static, str>>) -> Self {
        Self { code, msg: msg.into(), more: Cow::Borrowed(""), lack: None }
    }

    /// Code 1: an error with a text of its own.
    pub fn internal(msg: impl Into<Cow<'static, str>>) -> Self {
        Self::new(code::INTERNAL_ERROR, msg)
    }

    /// Code 2: a bad parameter.
    pub fn param(msg: impl Into<Cow<'static, str>>) -> Self {
        Self::new(code::PARAM_ERROR, msg)
    }

    /// Code 2: the parameter is missing.
    pub fn no_key(key: &str) -> Self {
        Self::param(format!("parameter {key} not found"))
    }

    /// Code 2: the parameter has a bad value.
    pub fn bad_key(key: &str) -> Self {
        Self::param(format!("parameter {key} not match"))
    }

    /// A predefined error with its own code.
    pub const fn predefined(code: i32, msg: &'static str) -> Self {
        Self { code, msg: Cow::Borrowed(msg), more: Cow::Borrowed(""), lack: None }
    }

    pub fn for_lack_of(self, lack: Lack) -> Self {
        Self { lack: Some(lack), ..self }
    }

    pub fn lack(&self) -> Option<Lack> {
        self.lack
    }

    pub fn lacks(&self, lack: Lack) -> bool {
        self.lack == Some(lack)
    }

    /// The same text under another code.
    pub fn with_code(self, code: i32) -> Self {
        Self { code, ..self }
    }

    /// The same under code 1, which some routes give every refusal.
    pub fn into_internal(self) -> Self {
        self.with_code(code::INTERNAL_ERROR)
    }

    /// Adds text behind that of v3.5.3, unless it is empty: the cause, or what can be done.
    pub fn more(self, more: impl Into<Cow<'static, str>>) -> Self {
        let more = more.into();
        let more = match (self.more.is_empty(), more.is_empty()) {
            (true, _) => more,
            (_, true) => self.more,
            _ => format!("{}; {more}", self.more).into(),
        };
        Self { more, ..self }
    }

    /// Adds what was added to `inner`, for a text that contains the text of `inner`.
    pub fn more_of(self, inner: &Self) -> Self {
        self.more(inner.more.clone())
    }

    /// The whole text for the client (docs/reference/differences.md, 22).
    pub fn text(&self) -> Cow<'_, str> {
        if self.more.is_empty() {
            return Cow::Borrowed(&self.msg);
        }
        let msg = self.msg.trim_end();
        let between = if msg.ends_with('.') { " " } else { "; " };
        Cow::Owned([msg, between, &self.more].concat())
    }
}

/// Quotes a client's text inside one of ours, cut to its first 80 characters.
pub fn quoted(text: &str) -> String {
    const SHOWN_MAX: usize = 80;
    match text.char_indices().nth(SHOWN_MAX) {
        Some((end, _)) => format!("{:?}…", &text[..end]),
        None => format!("{text:?}"),
    }
}

/// The first `most` names with commas between them, and an ellipsis if there are more.
pub fn abridged(names: impl IntoIterator<Item = impl ToString>, most: usize) -> String {
    let mut names = names.into_iter();
    let shown: Vec<String> = names.by_ref().take(most).map(|it| it.to_string()).collect();
    shown.join(", ") + if names.next().is_some() { ", …" } else { "" }
}

/// A text of a caller or a node as one line for a terminal: control characters are escaped, and the
/// rest of a long text is cut.
pub fn printable(text: &str) -> String {
    const SHOWN_MAX: usize = 1_000;
    let mut chars = text.chars();
    let shown = inert(&chars.by_ref().take(SHOWN_MAX).collect::<String>()).replace('\n', "\\n");
    shown + if chars.next().is_some() { "…" } else { "" }
}

/// Lines that a terminal shows and does not obey: all control characters but line feeds are escaped,
/// and those that change the direction of writing.
pub fn inert(text: &str) -> Cow<'_, str> {
    let acts = |c: char| {
        (c.is_control() && c != '\n')
            || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
    };
    if !text.contains(acts) {
        return Cow::Borrowed(text);
    }
    text.chars()
        .map(|c| if acts(c) { c.escape_default().to_string() } else { c.to_string() })
        .collect()
}

/// v3.5.3's text for an address that is no registered node of this kind, `data` or `meta`.
pub fn no_node(kind: &str, addr: &str) -> String {
    format!("{addr} not found :: {kind} node[{addr}] not found")
}

/// Code 2: a body that cannot be read, in Go's words.
impl From<go::json::Error> for ApiError {
    fn from(error: go::json::Error) -> Self {
        Self::param(error.to_string())
    }
}

/// Each line: name, code and text of a predefined error with a code of its own.
macro_rules! faults {
    ($($name:ident = $code:literal, $text:literal;)*) => {
        /// Reply codes by name.
        pub mod code {
            pub const SUCCESS: i32 = 0;
            $(pub const $name: i32 = $code;)*
        }

        /// The predefined errors.
        pub mod errors {
            use super::ApiError;

            $(pub const $name: ApiError = ApiError::predefined($code, $text);)*

            /// All that have a code of their own.
            pub const CODED: &[ApiError] = &[$($name),*];

            // Predefined texts that v3.5.3 maps to no code of their own.
            pub const KEY_NOT_EXISTS: ApiError = ApiError::predefined(1, "key not exists");
            pub const VOL_NO_AVAILABLE_SPACE: ApiError = ApiError::predefined(1, "vol has no available space");
            pub const SNAPSHOT_NOT_ENABLED: ApiError = ApiError::predefined(1, "cluster not enable snapshot");

            /// The predefined error of a code: clients take the text from the code.
            pub fn of_code(code: i32) -> Option<ApiError> {
                CODED.iter().find(|fault| fault.code == code).cloned()
            }
        }
    };
}

faults! {
    INTERNAL_ERROR = 1, "internal error";
    PARAM_ERROR = 2, "parameter error";
    INVALID_CFG = 3, "bad configuration file";
    PERSISTENCE_BY_RAFT = 4, "persistence by raft occurred error";
    MARSHAL_DATA = 5, "marshal data error";
    VOL_NOT_EXISTS = 7, "vol not exists";
    VOL_HAS_DELETED = 8, "vol has been deleted";
    VOL_NOT_DELETE = 9, "vol was not previously deleted or already deleted";
    META_PARTITION_NOT_EXISTS = 10, "meta partition not exists";
    DATA_PARTITION_NOT_EXISTS = 11, "data partition not exists";
    DATA_NODE_NOT_EXISTS = 12, "data node not exists";
    META_NODE_NOT_EXISTS = 13, "meta node not exists";
    DUPLICATE_VOL = 14, "duplicate vol";
    NO_AVAIL_DATA_PARTITION = 18, "no available data partition";
    HAS_ONE_MISSING_REPLICA = 22, "there is a missing replica";
    CANNOT_BE_OFF_LINE = 25, "cannot take the data replica offline";
    NO_DATA_NODE_TO_CREATE_DATA_PARTITION = 26, "no enough data nodes for creating a data partition";
    NO_ZONE_TO_CREATE_DATA_PARTITION = 27, "no zone available for creating a data partition";
    NO_NODE_SET_TO_CREATE_DATA_PARTITION = 28, "no node set available for creating a data partition, no node set has enough data node to allocate partitions";
    NO_NODE_SET_TO_CREATE_META_PARTITION = 29, "no node set available for creating a meta partition, no node set has enough meta node to allocate partitions";
    NO_ENOUGH_REPLICA = 32, "no enough replicas";
    NO_LEADER = 33, "no leader";
    VOL_AUTH_KEY_NOT_MATCH = 34, "client and server auth key do not match";
    ACCESS_KEY_NOT_EXISTS = 40, "access key not exists";
    INVALID_TICKET = 41, "invalid ticket";
    INVALID_CLIENT_ID_KEY = 42, "invalid clientIDKey";
    EXPIRED_TICKET = 43, "expired ticket";
    MASTER_API_GEN_RESP_ERROR = 44, "master API generate response error";
    DUPLICATE_USER_ID = 45, "duplicate user id";
    USER_NOT_EXISTS = 46, "user not exists";
    DUPLICATE_ACCESS_KEY = 49, "duplicate access key";
    HAVE_NO_POLICY = 50, "no vol policy";
    NO_ZONE_TO_CREATE_META_PARTITION = 51, "no zone available for creating a meta partition";
    ZONE_NOT_EXISTS = 52, "zone not exists";
    OWN_VOL_EXISTS = 53, "own vols not empty";
    INVALID_USER_ID = 55, "invalid user ID";
    INVALID_USER_TYPE = 56, "invalid user type";
    NO_PERMISSION = 57, "no permission";
    INVALID_ACCESS_KEY = 59, "invalid access key";
    INVALID_SECRET_KEY = 60, "invalid secret key";
    IS_OWNER = 61, "user owns the volume";
    VERSION_OP_ERROR = 63, "version op failed";
    NODE_SET_NOT_EXISTS = 64, "node set not exists";
    NO_SUCH_LIFECYCLE_CONFIGURATION = 65, "The lifecycle configuration does not exist";
    NO_SUPPORT_STORAGE_CLASS = 66, "Lifecycle storage class not allowed";
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn more_is_said_behind_the_text_and_is_no_part_of_it() {
        let gone = errors::VOL_NOT_EXISTS.more("no volume has that name");
        assert_eq!(gone.text(), "vol not exists; no volume has that name");
        assert_eq!((gone.to_string().as_str(), &gone), ("vol not exists", &errors::VOL_NOT_EXISTS));
        let outer = ApiError::internal(format!("update failed, err:{gone} ")).more_of(&gone);
        assert_eq!(outer.text(), "update failed, err:vol not exists; no volume has that name");
        assert_eq!(ApiError::internal("as it is ").more("").text(), "as it is ");
        assert_eq!(
            gone.more("").more("look").text(),
            "vol not exists; no volume has that name; look"
        );
    }

    #[test]
    fn a_long_text_is_quoted_in_part() {
        assert_eq!(quoted("a\"b\n"), r#""a\"b\n""#);
        assert_eq!(quoted(&"é".repeat(81)), format!("\"{}\"…", "é".repeat(80)));
    }
}
