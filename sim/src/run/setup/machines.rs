//! Puts storage nodes on the masters' machines, and on each other's.

use super::cluster::master_ip;
use super::options::Options;
use crate::nodes::Fleet;

/// The nth node of each kind runs on the nth machine. The last data node joins the first one of its
/// zone, if that leaves three machines there.
pub fn share(fleet: &Fleet, options: &Options) {
    let addrs = fleet.addrs();
    let (data, meta) = addrs.split_at(options.data_nodes);
    for (n, addr) in data.iter().enumerate() {
        let is_second = n + 1 == data.len() && n >= 3 * options.zones;
        let (machine, port) = if is_second { (n % options.zones, 17_311) } else { (n, 17_310) };
        fleet.relocate(addr, &format!("{}:{port}", master_ip(machine)));
    }
    for (n, addr) in meta.iter().enumerate() {
        fleet.relocate(addr, &format!("{}:17210", master_ip(n)));
    }
}
