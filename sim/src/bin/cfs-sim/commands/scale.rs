//! Runs the autopilot's benchmarks on all cores, and prints the worst value of each figure.

use cfs_sim::scale::{Figure, LONG, SCENARIOS, Scenario, a_million_partitions, a_rehearsal};

/// It is timed, so it is no test either.
const REHEARSE: &str = "rehearse";
/// It takes gigabytes of memory, so it runs alone, and only by name.
const MILLION: &str = "million";

pub fn run(seeds: u64, only: Option<&str>) -> u8 {
    let all = SCENARIOS.into_iter().chain(LONG);
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let (chosen, threads): (Vec<Scenario>, usize) = match only {
        Some(REHEARSE) => (vec![a_rehearsal], 1),
        Some(MILLION) => (vec![a_million_partitions], 1),
        Some(name) => (all.clone().filter(|it| it.0 == name).map(|it| it.1).collect(), cores),
        None => (SCENARIOS.map(|it| it.1).into(), cores),
    };
    if chosen.is_empty() || seeds == 0 {
        eprintln!(
            "expected at least one seed, and one of: {}, {REHEARSE}, {MILLION}",
            Vec::from_iter(all.map(|it| it.0)).join(", ")
        );
        return 2;
    }
    let mut missed = 0;
    for scenario in chosen {
        let runs: Vec<(u64, Vec<Figure>)> = std::thread::scope(|scope| {
            let share = |first: u64| {
                move || {
                    (first..=seeds)
                        .step_by(threads)
                        .map(|seed| (seed, scenario(seed)))
                        .collect::<Vec<_>>()
                }
            };
            let workers: Vec<_> =
                (1..).take(threads).map(|first| scope.spawn(share(first))).collect();
            workers
                .into_iter()
                .flat_map(|it| it.join().expect("no invariant is violated"))
                .collect()
        });
        for n in 0..runs[0].1.len() {
            let all = runs.iter().map(|(seed, figures)| (seed, figures[n]));
            let (seed, (name, value, goal)) =
                all.max_by(|a, b| a.1.1.total_cmp(&b.1.1)).expect("a seed");
            let is_met = value <= goal;
            println!(
                "{name} = {value:.3} (goal: at most {goal}; seed {seed}){}",
                if is_met { "" } else { " MISSED" }
            );
            missed += usize::from(!is_met);
        }
    }
    println!("autopilot: worst of {seeds} seeds, {missed} goals missed");
    u8::from(missed > 0)
}
