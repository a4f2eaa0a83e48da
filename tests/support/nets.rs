//! Each test has a network of its own, 127.0.NET.x.

use std::ops::Range;

/// `ci/check` runs the chapters beside all other tests.
pub const OF_CHAPTERS: Range<u8> = 120..180;

/// Fails also when the test runs alone, where its ports would be free.
pub fn check(net: u8) {
    let is_chapter = env!("CARGO_CRATE_NAME") == "recorded_responses";
    assert!(is_chapter || !OF_CHAPTERS.contains(&net), "the chapters use networks {OF_CHAPTERS:?}");
}
