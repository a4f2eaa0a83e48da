//! Checks that every page which a comment or a document names is in the repository.

use std::fs;
use std::path::{Path, PathBuf};

/// All files below `folder`.
fn files(folder: &Path, found: &mut Vec<PathBuf>) {
    for entry in
        fs::read_dir(folder).expect("a folder").map(|entry| entry.expect("an entry").path())
    {
        if entry.is_dir() {
            files(&entry, found);
        } else {
            found.push(entry);
        }
    }
}

#[test]
fn every_page_that_is_named_is_in_the_repository() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut all: Vec<PathBuf> = ["README.md", "ARCHITECTURE.md", "CONTRIBUTING.md", "CHANGELOG.md"]
        .map(|page| root.join(page))
        .into();
    ["src", "sim", "tests", "benches", "fuzz/src", "fuzz/fuzz_targets", "ci", "docs"]
        .iter()
        .for_each(|folder| {
            if root.join(folder).is_dir() {
                files(&root.join(folder), &mut all);
            }
        });
    let mut named = 0;
    // The tests of released behaviour are never edited, so they name pages as they were. The
    // links that `openapi.rs` writes are checked in its page.
    let is_exempt = |file: &Path| {
        file.ends_with("tests/sources/pages.rs")
            || file.ends_with("tests/openapi.rs")
            || file.starts_with(root.join("tests/upgrade"))
    };
    for file in all.iter().filter(|file| !is_exempt(file)) {
        // A recorded packet or a store is no text.
        let Ok(text) = fs::read_to_string(file) else { continue };
        for (at, line) in text.lines().enumerate() {
            let place = format!("{}:{}", file.display(), at + 1);
            assert!(!line.contains('§'), "{place} cites a section: give the rule itself");
            let words = line.split(|c: char| !(c.is_alphanumeric() || "._/-".contains(c)));
            for page in
                words.map(|word| word.trim_end_matches('.')).filter(|word| word.ends_with(".md"))
            {
                named += 1;
                let beside = file.parent().expect("it is in a folder").join(page);
                assert!(
                    root.join(page).is_file() || beside.is_file(),
                    "{place} names {page}, which is not there"
                );
            }
        }
    }
    assert!(named > 10, "{named} pages are named");
}

#[test]
fn every_function_that_the_architecture_follows_is_in_its_file() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let page = fs::read_to_string(root.join("ARCHITECTURE.md")).expect("the page");
    let mut followed = 0;
    for line in page.lines() {
        // | `function` | `file` | what it does |
        let cells: Vec<&str> = line.split('|').map(str::trim).collect();
        let code = |cell: &&str| cell.strip_prefix('`')?.strip_suffix('`').map(str::to_owned);
        let [_, function, file, ..] = &cells[..] else { continue };
        let Some((function, file)) = code(function).zip(code(file)) else { continue };
        let source = fs::read_to_string(root.join(&file)).unwrap_or_default();
        let named = [format!("fn {function}("), format!("fn {function}<")];
        assert!(named.iter().any(|name| source.contains(name)), "{file} has no {function}");
        followed += 1;
    }
    assert!(followed > 20, "{followed} functions are followed");
}
