//! The switch of planted bugs; `src/mutants.rs` lists them. Without the feature `mutants`, which no
//! release has, [`mutant!`] is `false`.

/// Whether this process runs with the planted bug: the variable `MUTANT` names it.
#[cfg(feature = "mutants")]
pub fn on(name: &str) -> bool {
    std::env::var("MUTANT").is_ok_and(|it| it == name)
}

/// True in a process that runs with this planted bug.
#[cfg(feature = "mutants")]
#[macro_export]
macro_rules! mutant {
    ($name:literal) => {{
        static IS_ON: std::sync::OnceLock<bool> = std::sync::OnceLock::new();
        *IS_ON.get_or_init(|| $crate::mutants::on($name))
    }};
}

/// True in a process that runs with this planted bug.
#[cfg(not(feature = "mutants"))]
#[macro_export]
macro_rules! mutant {
    ($name:literal) => {{ false }};
}

pub use mutant;
