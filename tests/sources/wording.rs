//! Refuses words in the manual and in `--help` that an operator would not search for, and names the
//! standard term.

use regex::Regex;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// A pattern, and what to write instead.
const REFUSED: &[(&str, &str)] = &[
    ("he|him|his", "it, the caller"),
    ("anew", "again, rebuild, regenerate"),
    ("for good", "permanently"),
    ("under way", "in progress, in flight"),
    (r"(ends?|ended) with [0-9]", "exits N"),
    ("believe[sd]?", "trust, verify"),
    ("needs? care", "health problem"),
    ("standstill|(stands?|stood) still", "downtime, stall, be unavailable"),
    ("(pass|passes|passed|passing) on to", "forward"),
    ("stand-ins?", "fake node"),
    ("is silent|are silent|silent nodes?", "unreachable"),
    ("counts? no more", "is revoked, has expired"),
    ("mends?|mended", "fix, repair"),
    ("for 99 %", "p99"),
    ("found a (new )?group", "bootstrap"),
    ("time-outs?", "timeout"),
];

/// One line for each refused word. Code spans are skipped: names stay as they were released.
fn findings(name: &str, text: &str) -> Vec<String> {
    let prose = Regex::new("`[^`]*`").unwrap().replace_all(text, "");
    let prose = prose.split_whitespace().collect::<Vec<_>>().join(" ");
    let mut found = Vec::new();
    for (pattern, instead) in REFUSED {
        let words = Regex::new(&format!(r"(?i)\b({pattern})\b")).unwrap();
        let hits = words.find_iter(&prose).map(|hit| hit.as_str());
        found.extend(hits.map(|word| format!("{name}: {word:?}: write {instead:?}")));
    }
    found
}

fn files(folder: &Path, recursive: bool) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let below = |path: PathBuf| match path.is_dir() {
        true if recursive => files(&path, true),
        true => Vec::new(),
        false if path.extension().is_some_and(|it| it == "png") => Vec::new(),
        false => vec![path],
    };
    entries.flat_map(below).collect()
}

fn assert_standard(files: &[PathBuf]) {
    assert!(files.len() > 20, "{files:?}");
    let check = |file: &PathBuf| {
        let text = fs::read_to_string(file).unwrap().replace(r"\-", "-");
        findings(&file.display().to_string(), &text)
    };
    let found: Vec<String> = files.iter().flat_map(check).collect();
    assert!(found.is_empty(), "{}", found.join("\n"));
}

#[test]
fn the_documents_use_standard_terms() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut pages = files(root, false);
    pages.retain(|page| page.extension().is_some_and(|it| it == "md"));
    pages.extend(files(&root.join("docs"), true));
    assert_standard(&pages);
}

/// The man pages have the `--help` text of every subcommand.
#[test]
fn the_help_texts_use_standard_terms() {
    let dir = tempfile::tempdir().unwrap();
    let mut manual = Command::new(env!("CARGO_BIN_EXE_cfs-master"));
    assert!(manual.arg("manual").arg(dir.path()).status().unwrap().success());
    assert_standard(&files(dir.path(), false));
}

#[test]
fn a_refused_word_is_named_with_its_replacement() {
    let found = findings("page", "Ends\nwith 1 if the `he` is theirs.");
    assert_eq!(found, [r#"page: "Ends with 1": write "exits N""#]);
}
