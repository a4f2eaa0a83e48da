//! Checks the layering that the compiler cannot (ARCHITECTURE.md): which folder of the root crate
//! may use which, and which words a layer must not know.
//!
//! Reads the sources as text. Comments do not count; tests do.

use cfs_master::mutants::{DIRECTIONS, OF_TESTS};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// Folders that are crates of their own, and the modules of `base`. Cargo checks what they use.
const CRATES: &[&str] =
    &["base", "ids", "limits", "go", "wire", "model", "state", "plan", "env", "raft"];

/// Each layer of the root crate, and the others that it may name.
const ARROWS: &[(&str, &[&str])] = &[
    ("view", &["ids", "limits", "go", "wire", "model", "state", "plan", "config", "mutants"]),
    ("config", &["ids", "limits", "model"]),
    ("mutants", &[]),
    ("nodes", &["ids", "limits", "wire", "env", "mutants"]),
    ("verifier", &["ids", "limits", "plan", "env", "nodes"]),
    ("observe", &["ids", "limits", "config"]),
    (
        "master",
        &[
            "ids", "limits", "go", "wire", "model", "state", "plan", "view", "config", "env",
            "raft", "nodes", "observe", "mutants", "verifier",
        ],
    ),
    (
        "api",
        &[
            "ids", "limits", "go", "wire", "model", "state", "plan", "view", "config", "env",
            "master", "observe", "mutants",
        ],
    ),
    ("embedded", &["config", "env", "master", "api", "start"]),
    ("stand_ins", &["ids", "limits", "go", "wire", "env", "nodes", "api"]),
    ("offline", &["ids", "limits", "wire", "model", "state", "env", "nodes", "master", "api"]),
    (
        "start",
        &["ids", "limits", "state", "config", "env", "observe", "raft", "master", "api", "mutants"],
    ),
    (
        "inspect",
        &[
            "ids", "limits", "go", "wire", "model", "state", "plan", "view", "config", "env",
            "nodes", "master", "api", "start",
        ],
    ),
];

/// Layers that are functions of their arguments: no clock, no randomness, nothing to wait for.
const PURE: &[&str] = &["base", "limits", "go", "wire", "model", "state", "plan", "view", "config"];
const IMPURE_WORDS: &[&str] =
    &["async", "await", "Instant", "SystemTime", "rand", "getrandom", "tokio", "spawn"];

/// What the layer `go` must not know, in lower case.
const WORDS_OF_CUBEFS: &[&str] =
    &["cubefs", "cluster", "volume", "partition", "replica", "master", "metanode", "datanode"];

/// The code of one file, without its comments.
struct Source {
    /// Below `src`.
    path: String,
    lines: Vec<String>,
}

impl Source {
    fn layer(&self) -> &str {
        layer_of(self.path.trim_end_matches(".rs").split('/'))
    }

    /// The feature whose folder has the file.
    fn feature(&self) -> Option<&str> {
        let (feature, _) = self.path.strip_prefix("features/")?.split_once('/')?;
        Some(feature).filter(|it| *it != "hooks")
    }

    /// Lines that match, as `path:line`.
    fn places(&self, matches: impl Fn(&str) -> bool) -> Vec<String> {
        let lines = self.lines.iter().enumerate().filter(|(_, line)| matches(line));
        lines.map(|(at, line)| format!("src/{}:{}: {}", self.path, at + 1, line.trim())).collect()
    }
}

/// The layer of a path. The parts of a feature belong to the layers of the core that do the same.
fn layer_of<'a>(mut path: impl Iterator<Item = &'a str>) -> &'a str {
    let first = path.next().unwrap_or_default();
    if first != "features" {
        return first;
    }
    path.find_map(|part| match part {
        "rules" => Some("plan"),
        "views" | "gauges" | "memory" => Some("view"),
        "run" | "hooks" => Some("master"),
        "routes" => Some("api"),
        _ => None,
    })
    .unwrap_or(first)
}

fn sources() -> Vec<Source> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let mut folders = vec![root.clone()];
    let mut files: Vec<PathBuf> = Vec::new();
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(&folder)
            .expect("a folder of src")
            .map(|entry| entry.expect("an entry").path())
        {
            if entry.is_dir() {
                folders.push(entry);
            } else if entry.extension().is_some_and(|extension| extension == "rs") {
                files.push(entry);
            }
        }
    }
    files.sort();
    let read = |path: PathBuf| Source {
        path: path.strip_prefix(&root).expect("below src").display().to_string(),
        lines: fs::read_to_string(&path).expect("text").lines().map(without_comment).collect(),
    };
    files.into_iter().map(read).collect()
}

fn without_comment(line: &str) -> String {
    let mut code = line;
    while let Some(at) = code.rfind("//") {
        // `://` stands in addresses, not before comments.
        if code[..at].ends_with(':') {
            break;
        }
        code = &code[..at];
    }
    code.to_owned()
}

/// True when `word` stands in the line, not as a part of a longer name.
fn names(line: &str, word: &str) -> bool {
    let part_of_name = |c: char| c.is_alphanumeric() || c == '_';
    line.match_indices(word).any(|(at, _)| {
        !line[..at].ends_with(part_of_name) && !line[at + word.len()..].starts_with(part_of_name)
    })
}

/// The paths that a line names by `crate::…`, alone or in braces, without `crate`.
fn paths_in(line: &str) -> Vec<Vec<&str>> {
    let mut found = Vec::new();
    for (at, _) in line.match_indices("crate::") {
        let rest = &line[at + "crate::".len()..];
        let mut depth = 0;
        for item in rest.strip_prefix('{').unwrap_or(rest).split(',') {
            if depth == 0 {
                let end = item.trim().find(|c: char| !(c.is_alphanumeric() || "_:".contains(c)));
                let path = &item.trim()[..end.unwrap_or(item.trim().len())];
                found.push(path.split("::").filter(|part| !part.is_empty()).collect());
            }
            depth += item.matches('{').count() as i32 - item.matches('}').count() as i32;
            if depth < 0 || !rest.starts_with('{') {
                break;
            }
        }
    }
    found
}

/// The layers that a line names.
fn layers_in(line: &str) -> BTreeSet<&str> {
    paths_in(line).into_iter().map(|path| layer_of(path.into_iter())).collect()
}

#[test]
fn each_layer_names_only_those_below_it() {
    let arrows: BTreeMap<&str, &[&str]> = ARROWS.iter().copied().collect();
    let mut wrong = Vec::new();
    for source in sources() {
        let layer = source.layer();
        if matches!(layer, "lib" | "main" | "cli" | "features") || CRATES.contains(&layer) {
            continue;
        }
        let Some(allowed) = arrows.get(layer) else {
            wrong.push(format!(
                "src/{}: give the layer {layer} its arrows in tests/sources/layers.rs",
                source.path
            ));
            continue;
        };
        wrong.extend(source.places(|line| {
            // A list over several lines would hide what it names: one `use` per layer instead.
            line.ends_with("crate::{")
                || layers_in(line).iter().any(|named| {
                    let is_layer = arrows.contains_key(named) || CRATES.contains(named);
                    is_layer && *named != layer && !allowed.contains(named)
                })
        }));
    }
    assert!(wrong.is_empty(), "arrows that point the wrong way:\n{}", wrong.join("\n"));
}

#[test]
fn only_its_own_folder_names_a_feature() {
    let mut wrong = Vec::new();
    for source in sources() {
        // The list of all routes.
        if source.path == "api/routing/table.rs" {
            continue;
        }
        wrong.extend(source.places(|line| {
            paths_in(line).iter().any(|path| match path.as_slice() {
                ["features", "memory" | "hooks", ..] => source.feature().is_some(),
                ["features", feature, ..] => source.feature() != Some(feature),
                ["features"] => true,
                _ => false,
            })
        }));
    }
    assert!(wrong.is_empty(), "a feature is named outside its folder:\n{}", wrong.join("\n"));
}

#[test]
fn views_and_limits_name_nothing_above_them() {
    let is_low = |it: &&Source| it.path.starts_with("view/") || it.path == "limits.rs";
    let mut wrong = Vec::new();
    for source in sources().iter().filter(is_low).filter(|it| !it.path.ends_with("tests.rs")) {
        wrong.extend(source.places(|line| {
            paths_in(line).iter().any(|it| matches!(it[..], ["features" | "master" | "api", ..]))
        }));
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn the_arrows_have_no_circle() {
    let mut below: BTreeSet<&str> = CRATES.iter().copied().collect();
    while below.len() < CRATES.len() + ARROWS.len() {
        let next = ARROWS.iter().find(|(layer, named)| {
            !below.contains(layer) && named.iter().all(|name| below.contains(name))
        });
        let (layer, _) = next.expect("some layer names only layers that stand below it");
        below.insert(layer);
    }
}

#[test]
fn pure_layers_know_no_clock_no_randomness_and_no_waiting() {
    let mut wrong = Vec::new();
    for source in sources().iter().filter(|source| PURE.contains(&source.layer())) {
        wrong.extend(source.places(|line| IMPURE_WORDS.iter().any(|word| names(line, word))));
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn the_rules_of_go_know_nothing_of_cubefs() {
    let mut wrong = Vec::new();
    for source in sources().iter().filter(|source| source.layer() == "go") {
        wrong.extend(source.places(|line| {
            let line = line.to_lowercase().replace('_', "");
            WORDS_OF_CUBEFS.iter().any(|word| line.contains(word))
        }));
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn no_source_knows_of_the_simulation() {
    let mut wrong = Vec::new();
    for source in sources() {
        wrong.extend(source.places(|line| line.contains("madsim")));
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn every_select_looks_at_its_branches_in_order() {
    let mut wrong = Vec::new();
    for source in sources() {
        for (at, line) in source.lines.iter().enumerate() {
            let next = source.lines.get(at + 1).map_or("", |line| line.trim());
            if line.contains("select!") && !line.contains("biased;") && next != "biased;" {
                wrong.push(format!("src/{}:{}: a select without biased", source.path, at + 1));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn the_planted_bugs_of_the_sources_are_those_of_the_list() {
    let code: String =
        sources().iter().flat_map(|source| &source.lines).map(|it| it.trim()).collect();
    let planted = code.split("mutant!(\"").skip(1).filter_map(|rest| rest.split('"').next());
    let listed = DIRECTIONS.iter().flat_map(|(_, mutants)| *mutants).chain(OF_TESTS);
    let (planted, listed): (BTreeSet<_>, BTreeSet<_>) =
        (planted.collect(), listed.map(|mutant| mutant.name).collect());
    let differing: Vec<_> = planted.symmetric_difference(&listed).collect();
    assert!(
        differing.is_empty(),
        "planted but not in src/mutants.rs, or the reverse: {differing:?}"
    );
}

#[test]
fn layers_are_found_in_uses() {
    let found = |line| layers_in(line).into_iter().collect::<Vec<_>>().join(" ");
    assert_eq!(found("use crate::env::{self, Env};"), "env");
    assert_eq!(found("use crate::{env::{a, b}, limits};"), "env limits");
    assert_eq!(found("use crate::features::flash::rules::{groups, Fleet};"), "plan");
    assert_eq!(found("let x = crate::ids::Term(1) + crate::limits::X;"), "ids limits");
    assert!(
        names("tokio::time::sleep", "tokio::time")
            && !names("tokio::timer", "tokio::time")
            && !names("my_tokio", "tokio")
    );
    assert_eq!(without_comment("let a = \"http://x\"; // async"), "let a = \"http://x\"; ");
}

#[test]
fn only_the_gate_removes_a_data_replica() {
    let allowed = [
        "plan/moves/gate.rs",
        "plan/moves/data/records.rs",
        "plan/moves/meta",
        "plan/volumes/partition.rs",
    ];
    for source in sources().iter().filter(|it| {
        !allowed.iter().any(|path| it.path.starts_with(path)) && !it.path.ends_with("tests.rs")
    }) {
        let removes = |line: &&String| {
            line.contains(".remove_host(") || line.contains("Action::Ask(Ask::RemoveMember")
        };
        assert_eq!(source.lines.iter().find(removes), None, "{}", source.path);
    }
}

#[test]
fn only_members_counts_the_quorum_of_a_partition() {
    let of_partitions =
        ["plan/", "master/moves", "master/replicas", "features/recovery", "api/", "view/"];
    let is_judged = |path: &str| {
        of_partitions.iter().any(|it| path.starts_with(it)) && !path.contains("small_worlds")
    };
    for source in sources().iter().filter(|it| is_judged(&it.path)) {
        assert_eq!(source.places(|line| line.contains("Quorum::new(")), [""; 0]);
    }
}

#[test]
fn each_module_of_plan_names_only_those_before_it() {
    let listed = include_str!("../../src/plan/lib.rs").lines();
    let order =
        Vec::from_iter(listed.filter_map(|it| it.strip_prefix("//! * [`")?.split('`').next()));
    assert_eq!(order.len(), 9);
    let is_test =
        |path: &str| ["tests", "small_worlds", "stage"].iter().any(|it| path.contains(it));
    for source in sources().iter().filter(|it| !is_test(&it.path)) {
        let module = source.path.strip_prefix("plan/").and_then(|it| it.split(['/', '.']).next());
        let Some(own) = order.iter().position(|it| Some(*it) == module) else { continue };
        for line in source.lines.iter().take_while(|it| *it != "mod tests {") {
            let later = layers_in(line).into_iter().find(|it| order[own + 1..].contains(it));
            assert_eq!(later, None, "src/{}: {line}", source.path);
        }
    }
}
