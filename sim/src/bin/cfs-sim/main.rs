//! `ci/sim`: replays one seed, sweeps many over all cores, shrinks a failing one, or measures how
//! soon planted bugs are found.

#[cfg(madsim)]
mod commands;

#[cfg(madsim)]
fn main() -> std::process::ExitCode {
    commands::main().into()
}

#[cfg(not(madsim))]
fn main() {
    eprintln!("built without --cfg madsim: unset RUSTFLAGS, or use ci/sim");
    std::process::exit(2);
}
