//! The highest group version that this master supports. The simulation raises it, to try upgrades.

use crate::limits::GROUP_VERSION;

#[cfg(feature = "simulation")]
type Lookup = Box<dyn Fn() -> Option<u32>>;

#[cfg(feature = "simulation")]
thread_local!(static LOOKUP: std::cell::RefCell<Option<Lookup>> = const { std::cell::RefCell::new(None) });

pub fn supported() -> u32 {
    #[cfg(feature = "simulation")]
    if let Some(version) = LOOKUP.with_borrow(|it| it.as_ref()?()) {
        return version;
    }
    GROUP_VERSION
}

/// From now on, this function tells the version of the master that runs on this thread.
#[cfg(feature = "simulation")]
pub fn simulate(lookup: impl Fn() -> Option<u32> + 'static) {
    LOOKUP.set(Some(Box::new(lookup)));
}
