//! An exported RUSTFLAGS replaces the flags of `.cargo/config.toml`. The other tests are then empty, so
//! this one fails.
#![cfg(not(madsim))]

#[test]
fn the_simulation_is_built() {
    panic!("built without --cfg madsim: unset RUSTFLAGS, or add that flag to it");
}
