//! Which user of this machine has opened a TCP connection. The kernel knows.

use netlink_packet_core::{NLM_F_REQUEST, NetlinkHeader, NetlinkMessage, NetlinkPayload};
use netlink_packet_sock_diag::SockDiagMessage;
use netlink_packet_sock_diag::constants::{AF_INET, AF_INET6, IPPROTO_TCP};
use netlink_packet_sock_diag::inet::{ExtensionFlags, InetRequest, SocketId, StateFlags};
use rustix::net::{
    AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType, netlink, recv, send, socket_with,
};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// Matches any socket.
const NO_COOKIE: [u8; 8] = [0xff; 8];

/// Whether root or this process's user has connected from `peer` to `local`, on this machine. A program
/// that binds another of the machine's addresses is known by that address alone.
pub(crate) fn is_privileged(peer: SocketAddr, local: SocketAddr) -> bool {
    (peer.ip() == local.ip() || peer.ip() == IpAddr::V4(Ipv4Addr::LOCALHOST))
        && owner(peer, local).is_some_and(|it| it == 0 || it == rustix::process::geteuid().as_raw())
}

/// The user of the open socket at `from` that is connected to `to`, in this network namespace.
fn owner(from: SocketAddr, to: SocketAddr) -> Option<u32> {
    let socket_id = SocketId {
        source_address: from.ip(),
        source_port: from.port(),
        destination_address: to.ip(),
        destination_port: to.port(),
        interface_id: 0,
        cookie: NO_COOKIE,
    };
    let query = InetRequest {
        family: if from.is_ipv4() { AF_INET } else { AF_INET6 },
        protocol: IPPROTO_TCP,
        extensions: ExtensionFlags::empty(),
        states: StateFlags::all(),
        socket_id,
    };
    let mut request =
        NetlinkMessage::new(NetlinkHeader::default(), SockDiagMessage::InetRequest(query).into());
    request.header.flags = NLM_F_REQUEST;
    request.finalize();
    let mut bytes = [0; 1024];
    request.serialize(&mut bytes);

    let (family, protocol) = (AddressFamily::NETLINK, Some(netlink::SOCK_DIAG));
    let kernel = socket_with(family, SocketType::DGRAM, SocketFlags::CLOEXEC, protocol).ok()?;
    send(&kernel, &bytes[..request.buffer_len()], SendFlags::empty()).ok()?;
    let (length, _) = recv(&kernel, &mut bytes, RecvFlags::DONTWAIT).ok()?;
    let NetlinkPayload::InnerMessage(SockDiagMessage::InetResponse(found)) =
        NetlinkMessage::deserialize(&bytes[..length]).ok()?.payload
    else {
        return None;
    };
    // Without such a connection the kernel names a listener on that port. A closed socket seems to be root's.
    let it = found.header;
    (it.socket_id.destination_port == to.port() && it.inode != 0).then_some(it.uid)
}

#[cfg(test)]
#[allow(clippy::disallowed_types, clippy::disallowed_methods)]
mod tests {
    use super::*;
    use std::net::{TcpListener, TcpStream};

    #[test]
    fn only_an_open_connection_has_an_owner() {
        let [server, other] = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let local = server.local_addr().unwrap();
        let client = TcpStream::connect(local).unwrap();
        let (_accepted, peer) = server.accept().unwrap();
        assert!(is_privileged(peer, local));
        assert!(!is_privileged(other.local_addr().unwrap(), local), "it only listens");
        drop(client);
        assert!(!is_privileged(peer, local), "it is closed");
    }
}
