//! JSON exactly as Go's `encoding/json` writes it and as leniently as it reads it.
//!
//! Any serde type works with [`to_vec`] and [`from_slice`]; [`List`], [`super::Time`] and [`uint_keys`]
//! fill in what serde's own types cannot express: a nil slice, a `time.Time`, a map with number
//! keys.
//!
//! Must not know: which structures there are.

mod float;
mod list;
mod object;
mod read;
pub mod uint_keys;
mod write;

pub use float::{text_of_f32, text_of_f64};
pub use list::List;
pub use object::{Json, Object, VALUES_MAX, check, parse, parse_start, wrong_type};
pub use read::{Reader, from_slice, from_start_of, from_str, from_untrusted, seed_from_str};
pub use write::{to_string, to_vec};

/// What went wrong in either direction, with the place where there is one.
pub type Error = serde_json::Error;
