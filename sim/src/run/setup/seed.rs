//! Seeds: from the command line, for a revision of the code, and the profile of each.

use crate::run::setup::options::Profile;
use crate::world::entropy::Stream;
use crate::world::trace::hash_bytes;

/// A decimal number, or any other word (a commit hash) by its hash.
pub fn parse(text: &str) -> u64 {
    text.parse().unwrap_or_else(|_| hash_bytes(0, text.trim().to_lowercase().as_bytes()))
}

/// The profile of a seed in sweeps and tests, by its last digits.
pub fn profile(seed: u64) -> Profile {
    match seed % 10 {
        _ if seed % 100 == 49 => Profile::Bytes,
        0..=1 => Profile::Survivable,
        2 | 6 => Profile::Operations,
        3 => Profile::Storm,
        4..=5 => Profile::Swarm,
        7 => Profile::Moves,
        _ => Profile::Raft,
    }
}

/// How many of 100 fresh seeds end in each digit. `operations` and `moves` find the most bugs per CPU second, and get
/// about a third of the CPU time each. The three kinds with clients share most of the rest; `raft` is cheap.
const PER_HUNDRED: [usize; 10] = [2, 2, 16, 4, 2, 2, 16, 20, 18, 18];

/// `count` seeds drawn from `source`, short enough to type.
pub fn draw(source: u64, count: u64) -> Vec<u64> {
    let mut stream = Stream::new(source, &["fresh seeds"]);
    let digits: Vec<u64> = (0..).zip(PER_HUNDRED).flat_map(|(digit, n)| vec![digit; n]).collect();
    (0..count).map(|_| stream.below(100_000_000) * 10 + stream.pick(&digits)).collect()
}

#[cfg(test)]
mod tests {

    #[test]
    fn fresh_seeds_have_every_digit_at_its_share() {
        let seeds = super::draw(1, 10_000);
        for (digit, share) in (0..).zip(super::PER_HUNDRED) {
            let count = seeds.iter().filter(|seed| *seed % 10 == digit).count();
            assert!(count.abs_diff(share * 100) < 150, "{count} end in {digit}");
        }
    }

    #[test]
    fn numbers_stand_for_themselves_and_a_commit_for_its_hash() {
        assert_eq!(super::parse("8241"), 8241);
        let commit = "88b83dc0000000000000000000000000000000aa";
        assert_eq!(super::parse(commit), super::parse(&commit.to_uppercase()));
        assert_ne!(super::parse(commit), super::parse("88b83dc0000000000000000000000000000000ab"));
    }
}
