//! Counts which classes of faults overlapped in a run, since one fault may only show together with
//! another.

use crate::run::faults::fault::CLASSES;
use crate::run::setup::options::Options;
use std::collections::BTreeMap;
use std::time::Duration;

/// Two classes, or one class twice, in the order of [`CLASSES`].
pub type Pair = (&'static str, &'static str);

/// A fault counts as present for this long after its end.
const FELT_FOR: Duration = Duration::from_secs(5);

/// The present faults, and the pairs that overlapped.
#[derive(Default)]
pub struct Together {
    felt: Vec<(Duration, &'static str)>,
    pub pairs: BTreeMap<Pair, u64>,
}

impl Together {
    /// Before the first fault: small limits last for the whole run.
    pub fn of(options: &Options) -> Self {
        let felt = if options.is_small() { vec![(Duration::MAX, "FR1")] } else { Vec::new() };
        Self { felt, ..Self::default() }
    }

    /// A fault begins.
    pub fn begin(&mut self, class: &'static str, at: Duration, lasts: Duration) {
        self.felt.retain(|(until, _)| *until >= at);
        for (_, other) in &self.felt {
            let place = |class: &str| CLASSES.iter().position(|one| *one == class);
            let pair = if place(class) <= place(other) { (class, *other) } else { (*other, class) };
            *self.pairs.entry(pair).or_default() += 1;
        }
        self.felt.push((at + lasts + FELT_FOR, class));
    }
}

/// Every pair that can meet: limits are small or not, which makes no pair of its own.
pub fn all_pairs() -> impl Iterator<Item = Pair> {
    let pairs = CLASSES
        .iter()
        .enumerate()
        .flat_map(|(n, one)| CLASSES[n..].iter().map(move |other| (*one, *other)));
    pairs.filter(|pair| *pair != ("FR1", "FR1"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn faults_meet_as_long_as_one_is_felt() {
        let secs = Duration::from_secs;
        let mut together = Together::default();
        together.begin("FS1", secs(10), secs(1));
        together.begin("FN1", secs(16), secs(1));
        together.begin("FN1", secs(20), secs(1));
        together.begin("FS1", secs(40), secs(1));
        assert_eq!(together.pairs, BTreeMap::from([(("FN1", "FS1"), 1), (("FN1", "FN1"), 1)]));
        assert!(together.pairs.keys().all(|pair| all_pairs().any(|one| one == *pair)));
    }
}
