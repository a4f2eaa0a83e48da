//! How a Go program reads and writes: JSON, numbers, forms, times, MIME, base64. Clients and nodes
//! see these rules, also in the words of refusals.
//!
//! * [`json`]: JSON of any serde type. [`List`] is a slice, which may be nil.
//! * [`number`]: numbers and truth values from text.
//! * [`text`]: what `%v` and `%q` show, and text from bytes.
//! * [`time`]: `time.Time`. [`date`]: dates in other forms. [`duration`]: `2h0m0s`.
//! * [`form`], [`mime`], [`multipart`]: parameters in the query and the body of a request.
//! * [`base64`]: base64 from text.
//!
//! Invariant: pure, and usable in any program: nothing here knows what the values mean.

pub mod base64;
pub mod date;
pub mod duration;
pub mod form;
pub mod json;
pub mod mime;
pub mod multipart;
pub mod number;
pub mod text;
pub mod time;

pub use json::List;
pub use time::Time as GoTime;
pub use time::Time;
