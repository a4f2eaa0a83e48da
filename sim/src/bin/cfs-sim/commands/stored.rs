//! The seeds that CI runs: few, but together they reach all that a large sweep has reached.

use super::sweep;
use super::worker::{CPU_MILLIS, Line};
use cfs_sim::tally::CONSTANT;
use std::collections::BTreeSet;

const FILE: &str = "sim/seeds.txt";
const HEADING: &str =
    "# Chosen by coverage. `ci/sim renew` writes this file, and `ci/sim stored` runs it.";

/// Runs the stored seeds. Fails also if `SIM_MINUTES` has left one out.
pub fn run() -> u8 {
    let text = std::fs::read_to_string(FILE).map_err(|why| why.to_string());
    match text.and_then(|text| parse(&text)) {
        Ok(seeds) => {
            let swept = sweep::run(&seeds, "mixed");
            swept.code.max(u8::from(swept.lines.len() < seeds.len()))
        }
        Err(why) => {
            eprintln!("{FILE}: {why}");
            2
        }
    }
}

/// Sweeps fresh seeds and, if all pass, stores a selection of them.
pub fn renew(count: u64) -> u8 {
    let swept = sweep::run(&sweep::fresh_seeds(count), "mixed");
    if swept.code != 0 || swept.lines.is_empty() {
        println!("{FILE} is unchanged");
        return swept.code;
    }
    let chosen = choose(&swept.lines);
    let seeds: String = chosen.iter().map(|it| format!("{}\n", it.seed)).collect();
    if let Err(why) = std::fs::write(FILE, format!("{HEADING}\n{seeds}")) {
        eprintln!("{FILE}: {why}");
        return 2;
    }
    println!(
        "{FILE}: {} of {} seeds reach all {} counters, in {} of {} CPU seconds",
        chosen.len(),
        swept.lines.len(),
        swept.lines.iter().flat_map(reached).collect::<BTreeSet<_>>().len(),
        chosen.iter().copied().map(cpu_millis).sum::<u64>() / 1_000,
        swept.lines.iter().map(cpu_millis).sum::<u64>() / 1_000,
    );
    0
}

/// The lines of a file, without comments.
pub fn entries(text: &str) -> impl Iterator<Item = &str> {
    let lines = text.trim_start_matches('\u{feff}').lines().map(str::trim);
    lines.filter(|line| !line.is_empty() && !line.starts_with('#'))
}

fn parse(text: &str) -> Result<Vec<u64>, String> {
    let seeds = entries(text)
        .map(|line| line.parse().map_err(|_| format!("{line:?} is not a seed")))
        .collect::<Result<Vec<u64>, _>>()?;
    (!seeds.is_empty()).then_some(seeds).ok_or_else(|| "it has no seed".to_owned())
}

/// The counters of a run that are not zero.
fn reached(line: &Line) -> impl Iterator<Item = &str> {
    let counts = line
        .counts
        .iter()
        .filter(|(name, count)| *count > 0 && name != CPU_MILLIS && !name.starts_with(CONSTANT));
    counts.map(|(name, _)| name.as_str())
}

fn cpu_millis(line: &Line) -> u64 {
    line.counts.iter().find(|(name, _)| name == CPU_MILLIS).map_or(0, |(_, millis)| *millis)
}

/// Takes the seed with the most new counters per CPU second, until none has any. A run that is cut short
/// therefore loses the least.
fn choose(lines: &[Line]) -> Vec<&Line> {
    let (mut covered, mut chosen) = (BTreeSet::new(), Vec::new());
    loop {
        let gain = |line| {
            let new = reached(line).filter(|name| !covered.contains(name)).count();
            (new as f64 / cpu_millis(line).max(1) as f64, line)
        };
        let best = lines.iter().map(gain).max_by(|a, b| a.0.total_cmp(&b.0));
        let Some((_, line)) = best.filter(|(gain, _)| *gain > 0.0) else { return chosen };
        covered.extend(reached(line));
        chosen.push(line);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cheap_seeds_are_preferred_and_no_counter_is_lost() {
        let counts =
            ["a=1,b=1,cpu-ms=900", "a=1,c=0,cpu-ms=10", "b=2,cpu-ms=20", "c=1,cpu-ms=5000"];
        let line = |(seed, counts)| Line::parse(&format!("{seed} raft 0 0 passed 1 0 {counts} -"));
        let lines: Vec<Line> = counts.iter().enumerate().filter_map(line).collect();
        assert_eq!(choose(&lines).iter().map(|it| it.seed).collect::<Vec<_>>(), [1, 2, 3]);
    }

    #[test]
    fn a_file_needs_seeds_and_nothing_else() {
        assert_eq!(parse("\u{feff}# Seeds.\r\n7\r\n\r\n 12\r\n"), Ok(vec![7, 12]));
        assert!(parse(HEADING).is_err() && parse("7 storm").is_err());
    }
}
