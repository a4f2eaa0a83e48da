//! What a sweep covered: the share of the seeds that had each class of faults, and how often each
//! crash point was hit.

use super::worker::{CPU_MILLIS, Line};
use cfs_master::api::routing::route::Effect;
use cfs_master::api::routing::table;
use cfs_master::marks::Branch;
use cfs_sim::checks::exemptions;
use cfs_sim::checks::model::Verb;
use cfs_sim::run::clients::routes;
use cfs_sim::run::faults::fault::CLASSES;
use cfs_sim::run::faults::together::{Pair, all_pairs};
use cfs_sim::run::setup::options::Profile;
use cfs_sim::tally::{CONSTANT, MOVE_STEPS, VARIED, VERIFICATIONS};
use std::collections::{BTreeMap, BTreeSet};

/// The rarest pairs of classes are named.
const PAIRS_SHOWN: usize = 8;

/// Prints the coverage of a sweep.
pub fn print(lines: &[Line]) {
    if lines.is_empty() {
        return;
    }
    let sums = sums(lines);
    let share = |seeds: u64| 100.0 * seeds as f64 / lines.len() as f64;
    let directions = sums.iter().filter_map(|(name, seeds)| {
        Some(format!("{} {:.0} %", name.strip_prefix("direction/")?, share(*seeds)))
    });
    println!("directions that were open: {}", directions.collect::<Vec<_>>().join(", "));
    println!("fault classes (share of the {} seeds; times begun):", lines.len());
    for class in CLASSES {
        let prefix = format!("fault/{class}/");
        let with = |line: &&Line| {
            line.counts.iter().any(|(name, count)| name.starts_with(&prefix) && *count > 0)
        };
        let seeds = lines.iter().filter(with).count() as u64;
        let of_class =
            sums.range(prefix.clone()..).take_while(|(name, _)| name.starts_with(&prefix));
        let parts: Vec<String> = of_class
            .map(|(name, sum)| format!("{} {}", name[prefix.len()..].replace('-', " "), sum))
            .collect();
        println!(
            "  {class} {:>3.0} % {} {}",
            share(seeds),
            if share(seeds) < 20.0 { "RARE" } else { "    " },
            parts.join(", ")
        );
    }
    print_pairs(lines);
    print_counts("moves that a new leader found under way", "takeover/", &sums);
    print_counts("chores", "chore/", &sums);
    print_counts("acts of churns", "churn/", &sums);
    print_counts("times each check ran", "ran/", &sums);
    print_routes(&sums);
    print_exemptions(lines, &sums);
    println!("crash points (power lost there / steps passed):");
    let crashes: Vec<(&str, u64)> =
        sums.iter().filter_map(|(name, sum)| Some((name.strip_prefix("crash/")?, *sum))).collect();
    for row in crashes.chunks(4) {
        let cell = |(name, times): &(&str, u64)| {
            let passed = sums.get(&format!("pass/{name}")).copied().unwrap_or_default();
            format!("{:<20} {times:>5} / {passed:<9}", name)
        };
        println!("  {}", row.iter().map(cell).collect::<Vec<_>>().join(" "));
    }
    let never: Vec<&str> =
        crashes.iter().filter(|(_, times)| *times == 0).map(|(name, _)| *name).collect();
    println!(
        "  never hit: {}",
        if never.is_empty() { "none".to_owned() } else { never.join(", ") }
    );
    print_marks(&sums);
    print_model(&sums);
    print_constants(lines);
    print_rates(lines);
}

/// Prints the counts with this prefix in one line.
fn print_counts(title: &str, prefix: &str, sums: &BTreeMap<String, u64>) {
    let counts =
        sums.iter().filter_map(|(name, sum)| Some(format!("{} {sum}", name.strip_prefix(prefix)?)));
    println!("{title}: {}", counts.collect::<Vec<_>>().join(", "));
}

/// Prints the marks that were never reached, and those at which no fault began.
fn print_marks(sums: &BTreeMap<String, u64>) {
    let without = |what: &str| {
        let names = Branch::ALL.iter().map(|mark| format!("{mark:?}"));
        let names: Vec<String> =
            names.filter(|name| !sums.contains_key(&format!("{what}/{name}"))).collect();
        if names.is_empty() { "none".to_owned() } else { names.join(" ") }
    };
    let aimed: u64 =
        sums.iter().filter(|(name, _)| name.starts_with("aimed/")).map(|(_, sum)| sum).sum();
    println!(
        "{} marks, {aimed} faults begun at them; never reached: {}; never hit: {}",
        Branch::ALL.len(),
        without("reached"),
        without("aimed")
    );
}

/// Prints the fields of reports and records that had one value in all runs.
fn print_constants(lines: &[Line]) {
    let mut values: BTreeMap<&str, BTreeSet<Option<u64>>> = BTreeMap::new();
    for (name, hash) in lines.iter().flat_map(|line| &line.counts) {
        let seen = name
            .strip_prefix(CONSTANT)
            .map(|it| (it, Some(*hash)))
            .or(name.strip_prefix(VARIED).map(|it| (it, None)));
        seen.into_iter()
            .for_each(|(field, value)| _ = values.entry(field).or_default().insert(value));
    }
    let constant = values.iter().filter(|(_, it)| it.len() == 1 && !it.contains(&None));
    let constant: Vec<(&str, &str)> =
        constant.filter_map(|(field, _)| field.rsplit_once('.')).collect();
    println!(
        "{} of {} sampled fields of reports and records never varied:",
        constant.len(),
        values.len()
    );
    for of in constant.chunk_by(|a, b| a.0 == b.0) {
        println!("  {}: {}", of[0].0, Vec::from_iter(of.iter().map(|it| it.1)).join(" "));
    }
}

/// Prints in which stages of a thing's life each command of the model was judged.
fn print_model(sums: &BTreeMap<String, u64>) {
    let (mut stages, mut replies): (BTreeMap<Vec<&str>, Vec<String>>, u64) = Default::default();
    for verb in Verb::ALL {
        let prefix = format!("model/{verb:?}/");
        let seen: Vec<_> = sums
            .iter()
            .filter_map(|(name, sum)| Some((name.strip_prefix(&prefix)?, sum)))
            .collect();
        replies += seen.iter().map(|(_, sum)| *sum).sum::<u64>();
        stages
            .entry(seen.iter().map(|(stage, _)| *stage).collect())
            .or_default()
            .push(format!("{verb:?}"));
    }
    println!(
        "replies compared with the model: {replies}; commands by the stages in which they were:"
    );
    for (stages, verbs) in stages {
        println!("  {stages:?}: {}", verbs.join(" "));
    }
}

/// Prints the faults and steps of moves per CPU second, for each kind of run and for all.
fn print_rates(lines: &[Line]) {
    println!(
        "{:<11} {:>6} {:>8} {:>13} {:>17} {:>20}",
        "kind", "seeds", "CPU s", "faults/CPU s", "move steps/CPU s", "verifications/CPU s"
    );
    for profile in Profile::ALL.map(Some).into_iter().chain([None]) {
        let of: Vec<&Line> =
            lines.iter().filter(|line| profile.is_none_or(|it| it == line.profile)).collect();
        let sum = |prefix: &str| -> f64 {
            let counts = of
                .iter()
                .flat_map(|line| &line.counts)
                .filter(|(name, _)| name.starts_with(prefix));
            counts.map(|(_, count)| count).sum::<u64>() as f64
        };
        let (kind, secs) =
            (profile.map_or("all", Profile::word), sum(CPU_MILLIS).max(1.0) / 1_000.0);
        println!(
            "{kind:<11} {:>6} {secs:>8.0} {:>13.0} {:>17.0} {:>20.1}",
            of.len(),
            sum("fault/") / secs,
            sum(MOVE_STEPS) / secs,
            sum(VERIFICATIONS) / secs
        );
    }
}

/// Prints the changing routes that never succeeded, but for those that cannot.
fn print_routes(sums: &BTreeMap<String, u64>) {
    let changing: Vec<&str> =
        table::routes().filter(|it| it.effect == Effect::Change).map(|it| it.path).collect();
    let has_failed = |path: &&&str| sums.get(&format!("done{path}")).is_none_or(|sum| *sum == 0);
    let (listed, failed): (Vec<&str>, Vec<&str>) = changing
        .iter()
        .filter(has_failed)
        .partition(|path| routes::NEVER_SUCCEED.iter().any(|(it, _)| it == *path));
    println!(
        "changing routes: {} of {} succeeded, {} are listed as unable to; others that never did: {}",
        changing.len() - listed.len() - failed.len(),
        changing.len(),
        listed.len(),
        if failed.is_empty() { "none".to_owned() } else { failed.join(" ") }
    );
}

/// Prints how often each exemption applied: in checks, and in the seeds that had its subject.
fn print_exemptions(lines: &[Line], sums: &BTreeMap<String, u64>) {
    println!("exemptions (times excused / checked; seeds excused / with the subject):");
    for (n, (_, case)) in exemptions::ALL.iter().enumerate() {
        let [(excused, excused_seeds), (met, met_seeds)] = ["excused", "met"].map(|kind| {
            let name = format!("{kind}/{n}");
            let has =
                |line: &&Line| line.counts.iter().any(|(it, count)| *it == name && *count > 0);
            (sums.get(&name).copied().unwrap_or_default(), lines.iter().filter(has).count())
        });
        let share = 100 * excused_seeds / met_seeds.max(1);
        let flag = if excused_seeds * 10 > met_seeds { " OFTEN" } else { "" };
        println!(
            "  {case:<50} {excused:>7} / {met:<9} {excused_seeds:>4} / {met_seeds:<4} {share:>3} %{flag}"
        );
    }
}

/// Prints which classes of faults overlapped, and in how many seeds.
fn print_pairs(lines: &[Line]) {
    let seeds = |(one, other): Pair| {
        let name = format!("pair/{one}+{other}");
        lines.iter().filter(|line| line.counts.iter().any(|(met, _)| *met == name)).count()
    };
    let mut met: Vec<(usize, String)> =
        all_pairs().map(|pair| (seeds(pair), format!("{}+{}", pair.0, pair.1))).collect();
    met.sort();
    let never = met.iter().filter(|(seeds, _)| *seeds == 0).count();
    let rare: Vec<String> =
        met.iter().take(PAIRS_SHOWN).map(|(seeds, pair)| format!("{pair} {seeds}")).collect();
    println!(
        "pairs of classes that met: {} of {}; in the fewest seeds: {}",
        met.len() - never,
        met.len(),
        rare.join(", ")
    );
}

/// Each count over all seeds.
fn sums(lines: &[Line]) -> BTreeMap<String, u64> {
    let mut sums: BTreeMap<String, u64> = BTreeMap::new();
    for (name, count) in lines.iter().flat_map(|line| &line.counts) {
        *sums.entry(name.clone()).or_default() += count;
    }
    sums
}
