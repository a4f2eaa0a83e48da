//! What a sweep covered: the share of the seeds that had each class of faults, and how often each
//! crash point was hit.

use crate::worker::Line;
use cfs_sim::checks::exemptions;
use cfs_sim::run::fault::CLASSES;
use cfs_sim::run::options::Profile;
use cfs_sim::run::routes;
use cfs_sim::run::together::{all_pairs, Pair};
use std::collections::BTreeMap;

/// A passed run with fewer writes, or without a fault of the masters, counts as quiet.
const WRITES_FEW: u64 = 80;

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
    let takeovers = sums
        .range("takeover/".to_owned()..)
        .map_while(|(name, sum)| Some(format!("{} {sum}", name.strip_prefix("takeover/")?)));
    println!(
        "moves that a new leader found under way: {}",
        takeovers.collect::<Vec<_>>().join(", ")
    );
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
    let faults = |line: &Line| {
        line.counts
            .iter()
            .filter(|(name, _)| name.starts_with("fault/"))
            .map(|(_, count)| count)
            .sum::<u64>()
    };
    let mean = |profile: Profile| {
        let of: Vec<u64> =
            lines.iter().filter(|line| line.profile == profile).map(faults).collect();
        of.iter().sum::<u64>() as f64 / of.len().max(1) as f64
    };
    let writes = |line: &Line| {
        line.counts.iter().find(|(name, _)| name == "writes").map_or(0, |(_, count)| *count)
    };
    let quiet: Vec<String> = lines
        .iter()
        .filter(|line| line.profile == Profile::Survivable && writes(line) < WRITES_FEW)
        .map(|line| line.seed.to_string())
        .collect();
    println!(
        "faults a run: {:.0} survivable, {:.0} storm; survivable runs with fewer than {WRITES_FEW} writes: {} {}",
        mean(Profile::Survivable),
        mean(Profile::Storm),
        quiet.len(),
        quiet.iter().take(10).cloned().collect::<Vec<_>>().join(" "),
    );
}

/// Prints the routes that clients called, and those that never succeeded.
fn print_routes(sums: &BTreeMap<String, u64>) {
    let without = |what: &str| {
        routes::paths()
            .filter(|path| sums.get(&format!("{what}{path}")).is_none_or(|sum| *sum == 0))
            .collect::<Vec<_>>()
    };
    let (all, never, failed) = (routes::paths().count(), without("called"), without("done"));
    println!(
        "routes that clients called: {} of {all}, {} with success; never: {}",
        all - never.len(),
        all - failed.len(),
        failed.join(" ")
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
