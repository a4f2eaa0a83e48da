//! L3: a master that cannot lead does not say that it leads, to clients or at `/readyz`.

use super::Violation;
use crate::checks::Invariant;
use std::time::Duration;

/// A leader that was replaced knows it after two election time-outs. Slow disks make them longer.
const KNOWN_WITHIN: Duration = Duration::from_secs(20);

/// When at most one master last said that it leads.
#[derive(Default)]
pub struct Claims(Duration);

impl Claims {
    /// Judges the masters that say so now, by id.
    pub fn observe(&mut self, now: Duration, leaders: &[usize]) -> Result<(), Violation> {
        super::ran("claims");
        if leaders.len() <= 1 {
            self.0 = now;
        }
        if now <= self.0 + KNOWN_WITHIN {
            return Ok(());
        }
        Err(Violation::late(
            Invariant::L3,
            format!("masters {leaders:?} say since {:?} that they lead", self.0),
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_that_go_on_saying_so_are_seen() {
        let mut claims = Claims::default();
        assert!(claims.observe(KNOWN_WITHIN, &[1]).is_ok());
        assert!(claims.observe(KNOWN_WITHIN * 2, &[1, 2]).is_ok());
        assert!(claims.observe(KNOWN_WITHIN * 3, &[1, 2]).is_err());
    }
}
