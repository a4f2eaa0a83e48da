//! The switch of planted bugs; `src/mutants.rs` lists them. Without the feature `mutants`, which no
//! release has, [`mutant!`] is `false`.

/// Whether this process runs with the planted bug: the variable `MUTANT` names it.
#[cfg(feature = "mutants")]
#[inline]
pub fn on(name: &str) -> bool {
    static CHOSEN: std::sync::OnceLock<Option<String>> = std::sync::OnceLock::new();
    CHOSEN.get_or_init(|| std::env::var("MUTANT").ok()).as_deref() == Some(name)
}

/// True in a process that runs with this planted bug.
#[cfg(feature = "mutants")]
#[macro_export]
macro_rules! mutant {
    ($name:literal) => {
        $crate::mutants::on($name)
    };
}

/// True in a process that runs with this planted bug.
#[cfg(not(feature = "mutants"))]
#[macro_export]
macro_rules! mutant {
    ($name:literal) => {{
        false
    }};
}

pub use mutant;
