//! Gives storage nodes older releases.

use crate::nodes::Fleet;
use crate::world::entropy::Stream;
use cfs_master::wire::release::Release;

/// A quarter, half or all of them. v3.4.0 is not mixed, because no replica may move to it from newer nodes.
pub fn mix(fleet: &Fleet, stream: &mut Stream) {
    let mixed = [Release::V3_5_0, Release::V3_5_1];
    let (share, releases): (u64, &[Release]) = *stream.pick(&[
        (250, &mixed[..]),
        (500, &mixed),
        (1_000, &mixed),
        (1_000, &[Release::V3_4_0]),
    ]);
    for addr in fleet.addrs() {
        if stream.chance(share) {
            fleet.set_release(&addr, *stream.pick(releases));
        }
    }
}
