//! The codes of the invariants. sim/INVARIANTS.md says what each one means.

use cfs_master::state::invariants::Code;
use std::fmt;

macro_rules! invariants {
    ($($code:ident)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Invariant {
            $($code),*
        }

        impl Invariant {
            pub const ALL: &[Self] = &[$(Self::$code),*];
        }
    };
}

invariants! {
    R1 R2 R3 R4 R5 R6 R7 R8 R9 R10 R11 R12 R13
    D1 D2
    C1
    G1 G2 G3 G4 G5 G6 G7 G8 G9 G10 G11 G12 G13 G14 G15
    T1 T2 T3 T4 T5 T6 T7 T8 T9 T10 T11 T12 T13 T14 T15
    B1 B2 B3 B4
    L1 L2 L3 L4 L5 L6
    A1 A2 A3 A4 A5 A6 A7 A8 A9 A10 A11 A12
    P1 P2 P3 P4 P5 P6 P7 P8
    O1 O2 O3 O4 O5 O6 O8 O10 O11 O12 O13 O15 O16 O17 O18 O19 O20 O21
}

impl fmt::Display for Invariant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

impl From<Code> for Invariant {
    fn from(code: Code) -> Self {
        match code {
            Code::G1 => Self::G1,
            Code::G2 => Self::G2,
            Code::G3 => Self::G3,
            Code::G4 => Self::G4,
            Code::G6 => Self::G6,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_page_has_a_row_for_each_invariant_and_no_other() {
        let rows =
            include_str!("../../INVARIANTS.md").lines().filter_map(|it| it.strip_prefix("| "));
        let listed = rows.filter_map(|row| row.split(' ').next()).filter(|it| *it != "Code");
        assert!(listed.eq(Invariant::ALL.iter().map(Invariant::to_string)));
    }
}
