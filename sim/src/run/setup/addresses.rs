//! The addresses of the masters. They are kept by thread, because a run has a thread of its own.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

#[derive(Default)]
struct Addresses {
    is_ipv6: bool,
    /// How often each master has moved to another machine.
    moves: BTreeMap<usize, u8>,
}

thread_local! {
    static ADDRESSES: RefCell<Addresses> = RefCell::default();
}

/// A run begins.
pub(super) fn reset(is_ipv6: bool) {
    ADDRESSES.set(Addresses { is_ipv6, ..Addresses::default() });
}

/// The master gets an address that none has had in its last four moves.
pub(super) fn change(n: usize) {
    ADDRESSES.with_borrow_mut(|it| {
        let moves = it.moves.entry(n).or_default();
        *moves = (*moves + 1) % 5;
    });
}

fn ip(n: usize, subnet: u8, is_ipv6: bool) -> IpAddr {
    let host = n as u8 + 1;
    match is_ipv6 {
        true => IpAddr::from([0xfd00, 0, 0, 0, 0, 0, subnet.into(), u16::from(host)]),
        false => IpAddr::from([10, 0, subnet, host]),
    }
}

/// Those with which the master can begin a run.
pub(super) fn first_ips(n: usize) -> [IpAddr; 2] {
    [false, true].map(|is_ipv6| ip(n, 0, is_ipv6))
}

pub fn master_ip(n: usize) -> IpAddr {
    ADDRESSES.with_borrow(|it| ip(n, it.moves.get(&n).copied().unwrap_or_default(), it.is_ipv6))
}

/// The address of a master's HTTP service.
pub fn master_addr(n: usize) -> String {
    SocketAddr::new(master_ip(n), 17_010).to_string()
}
