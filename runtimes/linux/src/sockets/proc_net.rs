//! The tables in `/proc/net`, in the formats of proc_net(5). All counters read 0.

use std::net::{Ipv4Addr, SocketAddrV4};

use super::inet::to_ipv6;
use super::interfaces::NETMASK;
use super::netlink::GATEWAY;
use super::{SocketHandle, SocketTable};
use crate::netstack::Sockets;

const SOCKETS_HEADER: &str = "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when \
                              retrnsmt   uid  timeout inode\n";
const ROUTES_HEADER: &str =
    "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT\n";
const DEVICES_HEADER: &str = "Inter-|   Receive |  Transmit\n face |bytes    packets errs drop \
    fifo frame compressed multicast|bytes    packets errs drop fifo colls carrier compressed\n";

/// Linux prints each word of an address as a number.
fn hex(octets: &[u8]) -> String {
    octets.as_chunks().0.iter().map(|word| format!("{:08X}", u32::from_ne_bytes(*word))).collect()
}

fn list_routes(own: Ipv4Addr) -> String {
    let route = |addresses: [Ipv4Addr; 3], flags: u16| {
        let [network, mask, gateway] = addresses.map(|address| hex(&address.octets()));
        format!("eth0\t{network}\t{gateway}\t{flags:04X}\t0\t0\t0\t{mask}\t0\t0\t0\n")
    };
    let any = Ipv4Addr::UNSPECIFIED;
    let default = route([any, any, GATEWAY], libc::RTF_UP | libc::RTF_GATEWAY);
    format!("{ROUTES_HEADER}{default}{}", route([own & NETMASK, NETMASK, any], libc::RTF_UP))
}

impl SocketTable {
    /// The text of `/proc/net/NAME`, if the simulation has that file. `inode_of` gives the number
    /// that the program sees for a socket.
    pub fn proc_file(
        &self,
        sockets: &Sockets,
        name: &str,
        inode_of: impl Fn(SocketHandle) -> u64,
    ) -> Option<String> {
        Some(match name {
            "tcp" | "tcp6" | "udp" | "udp6" => self.list(sockets, name, inode_of),
            "raw" | "raw6" => SOCKETS_HEADER.to_owned(),
            "route" => list_routes(sockets.own_address()),
            "dev" => format!("{DEVICES_HEADER}    lo:{0}\n  eth0:{0}\n", " 0".repeat(16)),
            "arp" => "IP address  HW type  Flags  HW address  Mask  Device\n".to_owned(),
            _ => return None,
        })
    }

    fn list(
        &self,
        sockets: &Sockets,
        name: &str,
        inode_of: impl Fn(SocketHandle) -> u64,
    ) -> String {
        let (is_tcp, is_ipv6) = (name.starts_with("tcp"), name.ends_with('6'));
        let show = |address: SocketAddrV4| {
            let ip = *address.ip();
            let ip = if is_ipv6 { hex(&to_ipv6(ip).octets()) } else { hex(&ip.octets()) };
            format!("{ip}:{:04X}", address.port())
        };
        let listed = self.inet.iter().filter(|(_, socket)| {
            // A TCP socket that is only bound has no row.
            let is_active = match is_tcp {
                true => {
                    sockets.remote_of(socket.id).is_some()
                        || sockets.backlog_length(socket.id).is_some()
                }
                false => sockets.local_address(socket.id).port() != 0,
            };
            is_active
                && socket.options.socket_type.is_tcp() == is_tcp
                && socket.is_ipv6() == is_ipv6
        });
        let mut text = SOCKETS_HEADER.to_owned();
        for (row, (handle, socket)) in listed.enumerate() {
            let no_peer = SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0);
            text += &format!(
                "{row:4}: {} {} {:02X} 00000000:{:08X} 00:00000000 00000000 0 0 {} 1 0 0\n",
                show(sockets.local_address(socket.id)),
                show(sockets.remote_of(socket.id).unwrap_or(no_peer)),
                socket.state(sockets),
                sockets.unread_bytes(socket.id),
                inode_of(*handle),
            );
        }
        text
    }
}
