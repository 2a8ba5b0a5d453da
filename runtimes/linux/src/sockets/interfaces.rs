//! The two network interfaces of a host, and the requests of netdevice(7).

use std::net::{Ipv4Addr, SocketAddr};

use libc::IFNAMSIZ;
use seedbed_sim::runtime::net::NETWORK_BROADCAST;

use super::{InetAddress, fail};
use crate::errno::CallResult;
use crate::memory::{CallerMemory, int_at, length_of, word_at};
use crate::netstack::Sockets;

/// Both networks have this prefix: 127.0.0.0/8 and 10.0.0.0/8.
pub(super) const PREFIX_BITS: u8 = 8;
pub(super) const NETMASK: Ipv4Addr = Ipv4Addr::from_bits(!(u32::MAX >> PREFIX_BITS));
const REQUEST_BYTES: usize = size_of::<libc::ifreq>();

// The requests of `linux/sockios.h` that the libc crate lacks.
const SIOCGIFVLAN: u64 = 0x8982;
const SIOCSIFVLAN: u64 = 0x8983;
const SIOCBONDENSLAVE: u64 = 0x8990;
const SIOCBONDSLAVEINFOQUERY: u64 = 0x8993;
const SIOCBONDINFOQUERY: u64 = 0x8994;
const SIOCBONDCHANGEACTIVE: u64 = 0x8995;
const SIOCBRADDBR: u64 = 0x89a0;
const SIOCBRDELIF: u64 = 0x89a3;
/// The first of the requests that each driver defines for itself.
const SIOCDEVPRIVATE: u64 = 0x89f0;
const LAST_PRIVATE_REQUEST: u64 = SIOCDEVPRIVATE + 15;

/// The requests that need `CAP_NET_ADMIN`, apart from those that change bonds and bridges.
const PRIVILEGED_REQUESTS: &[u64] = &[
    libc::SIOCSIFFLAGS,
    libc::SIOCSIFADDR,
    libc::SIOCSIFDSTADDR,
    libc::SIOCSIFBRDADDR,
    libc::SIOCSIFNETMASK,
    libc::SIOCSIFMETRIC,
    libc::SIOCSIFMTU,
    libc::SIOCSIFNAME,
    libc::SIOCSIFHWADDR,
    libc::SIOCSIFSLAVE,
    libc::SIOCADDMULTI,
    libc::SIOCDELMULTI,
    libc::SIOCSIFHWBROADCAST,
    libc::SIOCSIFTXQLEN,
    libc::SIOCSIFMAP,
    libc::SIOCSHWTSTAMP,
    libc::SIOCGMIIPHY,
    libc::SIOCGMIIREG,
    libc::SIOCSMIIREG,
    libc::SIOCGSKNS,
    libc::SIOCDARP,
    libc::SIOCSARP,
];

/// An interface. Its value is its index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Interface {
    Loopback = 1,
    Ethernet = 2,
}

impl Interface {
    pub(super) const ALL: [Interface; 2] = [Interface::Loopback, Interface::Ethernet];

    fn find(is_wanted: impl Fn(&Interface) -> bool) -> CallResult<Interface> {
        Interface::ALL.into_iter().find(is_wanted).map_or(fail(libc::ENODEV), Ok)
    }

    pub(super) fn with_index(index: i32) -> CallResult<Interface> {
        Interface::find(|interface| *interface as i32 == index)
    }

    pub(super) fn with_address(address: Ipv4Addr) -> Interface {
        if address.is_loopback() { Interface::Loopback } else { Interface::Ethernet }
    }

    /// The interface that carries packets to an address.
    #[inline]
    pub(super) fn towards(sockets: &Sockets, to: Ipv4Addr) -> Interface {
        if sockets.is_own(to) || to.is_unspecified() {
            Interface::Loopback
        } else {
            Interface::Ethernet
        }
    }

    /// The name, with its final zero.
    pub(super) fn name(self) -> &'static [u8] {
        match self {
            Interface::Loopback => b"lo\0",
            Interface::Ethernet => b"eth0\0",
        }
    }

    pub(super) fn address(self, own: Ipv4Addr) -> Ipv4Addr {
        match self {
            Interface::Loopback => Ipv4Addr::LOCALHOST,
            Interface::Ethernet => own,
        }
    }

    pub(super) fn broadcast(self) -> Option<Ipv4Addr> {
        (self == Interface::Ethernet).then_some(NETWORK_BROADCAST)
    }

    pub(super) fn mtu(self) -> i32 {
        match self {
            Interface::Loopback => 65_536,
            Interface::Ethernet => 1_500,
        }
    }

    pub(super) fn flags(self) -> i32 {
        let running = libc::IFF_UP | libc::IFF_RUNNING | libc::IFF_LOWER_UP;
        match self {
            Interface::Loopback => running | libc::IFF_LOOPBACK,
            Interface::Ethernet => running | libc::IFF_BROADCAST | libc::IFF_MULTICAST,
        }
    }

    pub(super) fn hardware_type(self) -> u16 {
        match self {
            Interface::Loopback => libc::ARPHRD_LOOPBACK,
            Interface::Ethernet => libc::ARPHRD_ETHER,
        }
    }

    /// Programs derive ids from this address, so each host has its own.
    pub(super) fn hardware_address(self, own: Ipv4Addr) -> Vec<u8> {
        const LOCALLY_ADMINISTERED: [u8; 2] = [2, 0];
        match self {
            Interface::Loopback => vec![0; 6],
            Interface::Ethernet => [&LOCALLY_ADMINISTERED[..], &own.octets()].concat(),
        }
    }
}

fn socket_address(ip: Ipv4Addr) -> Vec<u8> {
    InetAddress::from(SocketAddr::new(ip.into(), 0)).to_vec()
}

/// Handles an `ioctl` about interfaces, which works on any socket. `own` is the host's address.
/// Returns `None` for another request.
pub fn control_interface(
    memory: &dyn CallerMemory,
    own: Ipv4Addr,
    [_, request, pointer, ..]: [u64; 6],
) -> Option<CallResult> {
    match u64::from(request as u32) {
        // Hosts find each other without ARP, so its table is empty.
        libc::SIOCGARP => Some(fail(libc::ENXIO)),
        libc::SIOCGIFCONF => Some(list_addresses(memory, own, pointer)),
        request @ libc::SIOCGIFNAME..=LAST_PRIVATE_REQUEST if request != libc::SIOCOUTQNSD => {
            Some(refusal_of(request).map_or_else(|| describe(memory, own, request, pointer), fail))
        }
        libc::SIOCIWFIRST..=libc::SIOCIWLAST => Some(fail(libc::ENOTTY)),
        _ => None,
    }
}

/// The error with which Linux refuses a request about any interface of a container, which lacks
/// `CAP_NET_ADMIN`.
fn refusal_of(request: u64) -> Option<i32> {
    match request {
        libc::SIOCGIFNAME
        | libc::SIOCGIFINDEX
        | libc::SIOCGIFFLAGS
        | libc::SIOCGIFMTU
        | libc::SIOCGIFADDR
        | libc::SIOCGIFDSTADDR
        | libc::SIOCGIFNETMASK
        | libc::SIOCGIFBRDADDR
        | libc::SIOCGIFHWADDR
        | libc::SIOCGIFMETRIC
        | libc::SIOCGIFTXQLEN
        | libc::SIOCGIFMAP => None,
        // These are questions for the device's driver.
        libc::SIOCETHTOOL | libc::SIOCWANDEV | libc::SIOCGHWTSTAMP => None,
        SIOCBONDSLAVEINFOQUERY | SIOCBONDINFOQUERY | SIOCDEVPRIVATE..=LAST_PRIVATE_REQUEST => None,
        _ if PRIVILEGED_REQUESTS.contains(&request) => Some(libc::EPERM),
        SIOCBONDENSLAVE..=SIOCBONDCHANGEACTIVE | SIOCBRADDBR..=SIOCBRDELIF => Some(libc::EPERM),
        libc::SIOCGIFSLAVE | libc::SIOCSIFPFLAGS | libc::SIOCGIFPFLAGS => Some(libc::EINVAL),
        libc::SIOCGIFBR | libc::SIOCSIFBR => Some(libc::EOPNOTSUPP),
        SIOCGIFVLAN | SIOCSIFVLAN => Some(libc::ENOPKG),
        _ => Some(libc::ENOTTY),
    }
}

fn describe(memory: &dyn CallerMemory, own: Ipv4Addr, request: u64, pointer: u64) -> CallResult {
    let fields = memory.read_bytes(pointer, REQUEST_BYTES)?;
    if request == libc::SIOCGIFNAME {
        return memory
            .write_bytes(pointer, Interface::with_index(int_at(&fields, IFNAMSIZ)?)?.name());
    }
    let interface = Interface::find(|interface| fields.starts_with(interface.name()))?;
    let value = match request {
        libc::SIOCGIFINDEX => (interface as i32).to_ne_bytes().to_vec(),
        libc::SIOCGIFFLAGS => (interface.flags() as u16).to_ne_bytes().to_vec(),
        libc::SIOCGIFMTU => interface.mtu().to_ne_bytes().to_vec(),
        libc::SIOCGIFADDR | libc::SIOCGIFDSTADDR => socket_address(interface.address(own)),
        libc::SIOCGIFNETMASK => socket_address(NETMASK),
        libc::SIOCGIFBRDADDR => {
            socket_address(interface.broadcast().unwrap_or(Ipv4Addr::UNSPECIFIED))
        }
        libc::SIOCGIFHWADDR => {
            [&interface.hardware_type().to_ne_bytes()[..], &interface.hardware_address(own)]
                .concat()
        }
        libc::SIOCGIFMETRIC | libc::SIOCGIFTXQLEN => vec![0; size_of::<i32>()],
        libc::SIOCGIFMAP => vec![0; REQUEST_BYTES - IFNAMSIZ],
        // Many virtual devices lack the questions for their driver too.
        _ => return fail(libc::EOPNOTSUPP),
    };
    memory.write_bytes(pointer + IFNAMSIZ as u64, &value)
}

/// Fills an `ifconf`. Without a buffer, the program asks only for the size.
fn list_addresses(memory: &dyn CallerMemory, own: Ipv4Addr, pointer: u64) -> CallResult {
    let fields = memory.read_bytes(pointer, size_of::<libc::ifconf>())?;
    let mut entries = Vec::new();
    for interface in Interface::ALL {
        let mut entry = interface.name().to_vec();
        entry.resize(IFNAMSIZ, 0);
        entry.extend(socket_address(interface.address(own)));
        entry.resize(REQUEST_BYTES, 0);
        entries.extend(entry);
    }
    let buffer = word_at(&fields, 8)?;
    if buffer != 0 {
        entries.truncate(length_of(int_at(&fields, 0)?)? / REQUEST_BYTES * REQUEST_BYTES);
        memory.write_bytes(buffer, &entries)?;
    }
    memory.write_bytes(pointer, &(entries.len() as i32).to_ne_bytes())
}
