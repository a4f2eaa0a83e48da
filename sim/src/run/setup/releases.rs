//! Gives storage nodes older releases.

use crate::nodes::Fleet;
use crate::world::entropy::Stream;
use cfs_master::internal::wire::release::Release;

/// A quarter, half or all of them.
pub fn mix(fleet: &Fleet, stream: &mut Stream) {
    let share = *stream.pick(&[250, 500, 1_000]);
    for addr in fleet.addrs() {
        let release = *stream.pick(&[Release::V3_4_0, Release::V3_5_0, Release::V3_5_1]);
        if stream.chance(share) {
            fleet.set_release(&addr, release);
        }
    }
}
