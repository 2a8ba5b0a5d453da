//! The lists of rtnetlink(7), from which `getifaddrs` learns the interfaces and their addresses.
//! Nothing in them ever changes, so a subscriber gets no messages.

use std::collections::VecDeque;
use std::mem::offset_of;
use std::net::{Ipv4Addr, Ipv6Addr};

use crate::netstack::Readiness;
use libc::{AF_INET, AF_INET6, nlmsghdr};

use super::addresses::family_bytes;
use super::interfaces::{Interface, NETMASK, PREFIX_BITS};
use super::options::Options;
use super::{Reply, Request, SocketHandle, SocketType, fail, not_simulated};
use crate::errno::CallResult;
use crate::memory::{field_at, int_at};

const HEADER_BYTES: usize = size_of::<nlmsghdr>();
/// The port of the kernel.
const KERNEL: i32 = 0;
/// The router of the default route. It forwards nothing.
pub(super) const GATEWAY: Ipv4Addr = Ipv4Addr::new(10, 255, 255, 254);

#[derive(Debug)]
pub(super) struct NetlinkSocket {
    pub(super) options: Options,
    port: i32,
    replies: VecDeque<Vec<u8>>,
}

impl NetlinkSocket {
    pub(super) fn new(handle: SocketHandle, socket_type: SocketType) -> NetlinkSocket {
        let options = Options::new(socket_type);
        NetlinkSocket { options, port: handle.0 as i32, replies: VecDeque::new() }
    }

    pub(super) fn readiness(&self) -> Readiness {
        let mut ready = Readiness::WRITABLE;
        ready.set(Readiness::READABLE, !self.replies.is_empty());
        ready
    }

    pub(super) fn answer(&mut self, own: Ipv4Addr, request: Request) -> CallResult<Reply> {
        let mut reply = Reply::default();
        match request {
            Request::Bind(address) => match int_at(address.bytes(), 4)? {
                0 => {}
                port => self.port = port,
            },
            Request::Connect(address) if int_at(address.bytes(), 4)? == KERNEL => {}
            Request::Connect(_) => return fail(libc::EPERM),
            Request::LocalAddress => reply.address = encode_port(self.port),
            Request::PeerAddress => reply.address = encode_port(KERNEL),
            Request::SetOption(key, value) => self.options.set(key, &value)?,
            Request::GetOption(key) => reply.bytes = self.options.get(key)?,
            Request::Send(message) => {
                self.dump(own, &message.bytes)?;
                reply.count = message.bytes.len();
            }
            Request::Receive(incoming) => {
                let next = if incoming.peeks {
                    self.replies.front().cloned()
                } else {
                    self.replies.pop_front()
                };
                reply.bytes = next.map_or(fail(libc::EAGAIN), Ok)?;
                reply.address = encode_port(KERNEL);
            }
            Request::CountUnread => return fail(libc::ENOTTY),
            Request::Listen(_) | Request::Accept | Request::Shutdown(_) => {
                return fail(libc::EOPNOTSUPP);
            }
        }
        Ok(reply)
    }

    fn dump(&mut self, own: Ipv4Addr, request: &[u8]) -> CallResult {
        let kind = u16::from_ne_bytes(field_at(request, offset_of!(nlmsghdr, nlmsg_type))?);
        let flags = u16::from_ne_bytes(field_at(request, offset_of!(nlmsghdr, nlmsg_flags))?);
        let sequence = int_at(request, offset_of!(nlmsghdr, nlmsg_seq))?;
        let is_dump = i32::from(flags) & libc::NLM_F_DUMP != 0;
        let (reply_kind, mut entries) = match kind {
            libc::RTM_GETLINK if is_dump => (libc::RTM_NEWLINK, links(own)),
            libc::RTM_GETLINK if int_at(request, HEADER_BYTES + 4)? > 0 => {
                let interface = Interface::with_index(int_at(request, HEADER_BYTES + 4)?)?;
                (libc::RTM_NEWLINK, vec![links(own).remove(interface as usize - 1)])
            }
            // Hosts find each other without ARP, and have only the main table of routes.
            libc::RTM_GETNEIGH if is_dump => (libc::RTM_NEWNEIGH, Vec::new()),
            libc::RTM_GETRULE if is_dump => (libc::RTM_NEWRULE, Vec::new()),
            libc::RTM_GETADDR if is_dump => (libc::RTM_NEWADDR, addresses(own)),
            libc::RTM_GETROUTE if is_dump => (libc::RTM_NEWROUTE, routes(own)),
            _ => {
                return not_simulated(format!(
                    "the netlink request {kind} with the flags {flags:#x}"
                ));
            }
        };
        // The body of each request and entry starts with its family.
        let [family] = field_at(request, HEADER_BYTES)?;
        if kind != libc::RTM_GETLINK && [AF_INET, AF_INET6].contains(&family.into()) {
            entries.retain(|entry| entry[0] == family);
        }
        let frame = |kind: u16, body: &[u8]| {
            let length = ((HEADER_BYTES + body.len()) as u32).to_ne_bytes();
            let kind_and_flags = [kind, libc::NLM_F_MULTI as u16].map(u16::to_ne_bytes);
            let ids = [sequence, self.port].map(i32::to_ne_bytes);
            [&length, kind_and_flags.as_flattened(), ids.as_flattened(), body].concat()
        };
        let mut list = Vec::from_iter(entries.iter().flat_map(|entry| frame(reply_kind, entry)));
        list.extend(frame(libc::NLMSG_DONE as u16, &[0; 4]));
        self.replies.push_back(list);
        Ok(())
    }
}

/// A `sockaddr_nl`.
fn encode_port(port: i32) -> Vec<u8> {
    [&family_bytes(libc::AF_NETLINK)[..], &[0; 2], &port.to_ne_bytes(), &[0; 4]].concat()
}

fn add_attribute(entry: &mut Vec<u8>, kind: u16, value: &[u8]) {
    entry.extend([4 + value.len() as u16, kind].map(u16::to_ne_bytes).as_flattened());
    entry.extend(value);
    entry.resize(entry.len().next_multiple_of(4), 0);
}

/// Each entry is an `ifinfomsg` with attributes.
fn links(own: Ipv4Addr) -> Vec<Vec<u8>> {
    let describe = |interface: Interface| {
        let mut entry = [0, interface.hardware_type()].map(u16::to_ne_bytes).concat();
        entry.extend([interface as i32, interface.flags(), 0].map(i32::to_ne_bytes).concat());
        add_attribute(&mut entry, libc::IFLA_IFNAME, interface.name());
        add_attribute(&mut entry, libc::IFLA_MTU, &interface.mtu().to_ne_bytes());
        add_attribute(&mut entry, libc::IFLA_ADDRESS, &interface.hardware_address(own));
        entry
    };
    Interface::ALL.map(describe).to_vec()
}

/// Each entry is an `ifaddrmsg` with attributes.
fn addresses(own: Ipv4Addr) -> Vec<Vec<u8>> {
    let start = |family: i32, prefix_bits: u8, interface: Interface, address: &[u8]| {
        let scope = match interface {
            Interface::Loopback => libc::RT_SCOPE_HOST,
            Interface::Ethernet => libc::RT_SCOPE_UNIVERSE,
        };
        let head = [family as u8, prefix_bits, libc::IFA_F_PERMANENT as u8, scope];
        let mut entry = [head, (interface as i32).to_ne_bytes()].concat();
        add_attribute(&mut entry, libc::IFA_ADDRESS, address);
        entry
    };
    let mut entries = Vec::new();
    for interface in Interface::ALL {
        let address = interface.address(own).octets();
        let mut entry = start(AF_INET, PREFIX_BITS, interface, &address);
        add_attribute(&mut entry, libc::IFA_LOCAL, &address);
        if let Some(broadcast) = interface.broadcast() {
            add_attribute(&mut entry, libc::IFA_BROADCAST, &broadcast.octets());
        }
        add_attribute(&mut entry, libc::IFA_LABEL, interface.name());
        entries.push(entry);
    }
    entries.push(start(AF_INET6, 128, Interface::Loopback, &Ipv6Addr::LOCALHOST.octets()));
    entries
}

/// The default route, and that of the hosts' network. Each is an `rtmsg` with attributes.
fn routes(own: Ipv4Addr) -> Vec<Vec<u8>> {
    let route = |prefix_bits: u8, scope: u8, kind: u16, address: Ipv4Addr| {
        let origin = [libc::RT_TABLE_MAIN, libc::RTPROT_BOOT, scope, libc::RTN_UNICAST];
        let mut entry = [[AF_INET as u8, prefix_bits, 0, 0], origin, [0; 4]].concat();
        add_attribute(&mut entry, kind, &address.octets());
        add_attribute(&mut entry, libc::RTA_PREFSRC, &own.octets());
        add_attribute(&mut entry, libc::RTA_OIF, &(Interface::Ethernet as i32).to_ne_bytes());
        entry
    };
    vec![
        route(0, libc::RT_SCOPE_UNIVERSE, libc::RTA_GATEWAY, GATEWAY),
        route(PREFIX_BITS, libc::RT_SCOPE_LINK, libc::RTA_DST, own & NETMASK),
    ]
}
