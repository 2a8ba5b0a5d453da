//! The control messages of UDP, its segmentation, and multicast groups.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV4};

use crate::netstack::{GroupMembership, ReceivedDatagram, Sockets};
use libc::{EINVAL, IPPROTO_IP, IPPROTO_IPV6, IPPROTO_UDP, SOL_SOCKET};
use seedbed_sim::runtime::net::{DatagramHeader, IPV6_LOOPBACK, Payload, is_for_many};

use super::addresses::parse_inet;
use super::inet::{InetSocket, check_foreign_control, to_ipv6};
use super::interfaces::Interface;
use super::options::Options;
use super::{ControlMessage, Incoming, Reply, fail, not_simulated};
use crate::errno::CallResult;
use crate::machine::WALL_CLOCK_AT_START_S;
use crate::memory::{field_at, int_at};

/// The headers of IPv4 and UDP.
const HEADER_BYTES: usize = 28;
/// `UDP_MAX_SEGMENTS`
const SEGMENTS_MAX: usize = 128;
/// `net.ipv4.igmp_max_memberships`
const GROUPS_MAX: usize = 20;

/// The choices of one sending call. Its control messages override the socket's options.
#[derive(Clone, Copy, Debug)]
pub(super) struct Departure {
    is_over_ipv6: bool,
    header: DatagramHeader,
    source: Option<Ipv4Addr>,
    /// `UDP_SEGMENT`, or 0.
    segment_bytes: usize,
}

impl Departure {
    /// The choices for any IPv4 address of one host.
    pub(super) fn of_unicast(options: &Options) -> Departure {
        Departure::of(options, Ipv4Addr::LOCALHOST)
    }

    fn of(options: &Options, to: Ipv4Addr) -> Departure {
        let (level, class, hops) = match to {
            IPV6_LOOPBACK => (IPPROTO_IPV6, libc::IPV6_TCLASS, libc::IPV6_UNICAST_HOPS),
            _ if to.is_multicast() => (IPPROTO_IP, libc::IP_TOS, libc::IP_MULTICAST_TTL),
            _ => (IPPROTO_IP, libc::IP_TOS, libc::IP_TTL),
        };
        let [traffic_class, hop_limit] =
            [class, hops].map(|name| options.number(level, name) as u8);
        Departure {
            is_over_ipv6: to == IPV6_LOOPBACK,
            header: DatagramHeader { traffic_class, hop_limit, ..DatagramHeader::default() },
            source: None,
            segment_bytes: options.number(IPPROTO_UDP, libc::UDP_SEGMENT) as usize,
        }
    }

    fn apply(&mut self, control: &ControlMessage, own: Ipv4Addr) -> CallResult {
        let number = control.exactly().map(i32::from_ne_bytes);
        let byte = || u8::try_from(number.clone()?).or(fail(EINVAL));
        let own_level = if self.is_over_ipv6 { IPPROTO_IPV6 } else { IPPROTO_IP };
        match control.key {
            [IPPROTO_UDP, libc::UDP_SEGMENT] => {
                self.segment_bytes = u16::from_ne_bytes(control.exactly()?).into();
            }
            [IPPROTO_UDP, _] => return fail(EINVAL),
            [IPPROTO_IPV6, libc::IPV6_PKTINFO] => {
                let source = Ipv6Addr::from(field_at::<16>(&control.data, 0)?).to_canonical();
                let index = int_at(&control.data, 16)?;
                match source {
                    IpAddr::V4(ip) if !self.is_over_ipv6 => self.choose_source(ip, index, own)?,
                    IpAddr::V6(Ipv6Addr::UNSPECIFIED | Ipv6Addr::LOCALHOST)
                        if self.is_over_ipv6 => {}
                    _ => return fail(EINVAL),
                }
            }
            [level, _] if level != own_level => check_foreign_control(control.key)?,
            [IPPROTO_IP, libc::IP_PKTINFO] => {
                let info = control.exactly::<12>()?;
                self.choose_source(ip_at(&info, 4)?, int_at(&info, 0)?, own)?;
            }
            [IPPROTO_IPV6, libc::IPV6_TCLASS | libc::IPV6_HOPLIMIT] if number == Ok(-1) => {}
            [IPPROTO_IPV6, libc::IPV6_DONTFRAG] => {}
            [IPPROTO_IP, libc::IP_TOS] if control.data.len() == 1 => {
                self.header.traffic_class = control.data[0];
            }
            [IPPROTO_IP, libc::IP_TOS] | [IPPROTO_IPV6, libc::IPV6_TCLASS] => {
                self.header.traffic_class = byte()?;
            }
            [IPPROTO_IP, libc::IP_TTL] if number == Ok(0) => return fail(EINVAL),
            [IPPROTO_IP, libc::IP_TTL] | [IPPROTO_IPV6, libc::IPV6_HOPLIMIT] => {
                self.header.hop_limit = byte()?;
            }
            [level, kind] => {
                return not_simulated(format!("the control message {kind} of level {level}"));
            }
        }
        Ok(())
    }

    fn choose_source(&mut self, address: Ipv4Addr, index: i32, own: Ipv4Addr) -> CallResult {
        if index != 0 {
            self.source = Some(Interface::with_index(index)?.address(own));
        }
        if !address.is_unspecified() {
            self.source = Some(address);
        }
        Ok(())
    }
}

fn ip_at(bytes: &[u8], offset: usize) -> CallResult<Ipv4Addr> {
    field_at::<4>(bytes, offset).map(Ipv4Addr::from)
}

/// Whether a datagram of this length needs no fragments.
#[inline]
fn fits(length: usize, interface: Interface) -> bool {
    length + HEADER_BYTES <= interface.mtu() as usize
}

/// Checks a call that `UDP_SEGMENT` splits into several datagrams.
fn check_segments(length: usize, segment_bytes: usize, interface: Interface) -> CallResult {
    if !fits(segment_bytes, interface) || length + HEADER_BYTES > u16::MAX.into() {
        return fail(libc::EMSGSIZE);
    }
    if length > segment_bytes * SEGMENTS_MAX {
        return fail(EINVAL);
    }
    Ok(())
}

impl InetSocket {
    pub(super) fn send_datagram(
        &mut self,
        sockets: &mut Sockets,
        bytes: &[u8],
        to: Option<&[u8]>,
        controls: &[ControlMessage],
    ) -> CallResult<usize> {
        // Even a call that fails leaves the socket with a port.
        sockets.bind_if_unbound(self.id)?;
        let to = match to {
            Some(address) => self.destination(address)?,
            None => sockets.peer_address(self.id).or(fail(libc::EDESTADDRREQ))?,
        };
        let ip = *to.ip();
        let is_unicast = ip != IPV6_LOOPBACK && !ip.is_multicast();
        let mut departure =
            if is_unicast { self.unicast } else { Departure::of(&self.options, ip) };
        for control in controls {
            departure.apply(control, sockets.own_address())?;
        }
        let Departure { source, header, segment_bytes, .. } = departure;
        let interface = Interface::towards(sockets, ip);
        if segment_bytes == 0 || bytes.len() <= segment_bytes {
            if !fits(bytes.len(), interface) && self.forbids_fragments() {
                return fail(libc::EMSGSIZE);
            }
            sockets.send_datagram(self.id, bytes, to, source, header)?;
        } else {
            check_segments(bytes.len(), segment_bytes, interface)?;
            for segment in bytes.chunks(segment_bytes) {
                sockets.send_datagram(self.id, segment, to, source, header)?;
            }
        }
        self.has_local_output = interface == Interface::Loopback || is_for_many(ip);
        Ok(bytes.len())
    }

    /// The destination and the header of a datagram that needs none of the rules of
    /// [`InetSocket::send_datagram`]: it is small, and goes over IPv4 to one other host.
    #[inline(always)]
    pub(super) fn plain_route(
        &self,
        sockets: &Sockets,
        length: usize,
        to: &[u8],
    ) -> Option<(SocketAddrV4, DatagramHeader)> {
        let Ok(SocketAddr::V4(to)) = parse_inet(to) else { return None };
        let is_plain = !self.is_ipv6()
            && self.unicast.segment_bytes == 0
            && fits(length, Interface::Ethernet)
            && !is_for_many(*to.ip())
            && Interface::towards(sockets, *to.ip()) == Interface::Ethernet;
        is_plain.then_some((to, self.unicast.header))
    }

    fn forbids_fragments(&self) -> bool {
        let discovery = self.options.number(IPPROTO_IP, libc::IP_MTU_DISCOVER);
        (libc::IP_PMTUDISC_DO..libc::IP_PMTUDISC_OMIT).contains(&discovery)
    }

    pub(super) fn receive_datagram(
        &self,
        sockets: &mut Sockets,
        incoming: Incoming,
    ) -> CallResult<Reply> {
        let datagram = if incoming.reads_errors {
            sockets.take_refusal(self.id).map_or(fail(libc::EAGAIN), Ok)?
        } else {
            sockets.receive_datagram(self.id, incoming.peeks)?
        };
        let controls = self.describe_arrival(&datagram, sockets.own_address());
        let Payload { source, bytes, .. } = datagram.payload;
        let address = self.encode(source).to_vec();
        let mut reply = Reply { bytes, address, controls, ..Reply::default() };
        if incoming.reads_errors {
            reply.flags = libc::MSG_ERRQUEUE;
            reply.controls.push(self.describe_refusal(*source.ip()));
        }
        Ok(reply)
    }

    /// The control messages that the options ask for, in the order of Linux.
    fn describe_arrival(&self, datagram: &ReceivedDatagram, own: Ipv4Addr) -> Vec<ControlMessage> {
        const SECOND_NS: i64 = 1_000_000_000;
        let Payload { source, destination, header, .. } = &datagram.payload;
        let (to, mut controls) = (*destination.ip(), Vec::new());
        let mut add = |level: i32, option: i32, kind: i32, parts: &[&[u8]]| {
            if self.options.is_on(level, option) {
                controls.push(ControlMessage { key: [level, kind], data: parts.concat() });
            }
        };
        let time_ns = WALL_CLOCK_AT_START_S as i64 * SECOND_NS + datagram.arrival.nanos();
        for (option, unit_ns) in [(libc::SO_TIMESTAMP, 1_000), (libc::SO_TIMESTAMPNS, 1)] {
            let time = [time_ns / SECOND_NS, time_ns % SECOND_NS / unit_ns].map(i64::to_ne_bytes);
            add(SOL_SOCKET, option, option, &[time.as_flattened()]);
        }
        let interface = Interface::with_address(if is_for_many(to) { *source.ip() } else { to });
        let [index, hops, class] =
            [interface as i32, header.hop_limit.into(), header.traffic_class.into()]
                .map(i32::to_ne_bytes);
        add(
            IPPROTO_IPV6,
            libc::IPV6_RECVPKTINFO,
            libc::IPV6_PKTINFO,
            &[&to_ipv6(to).octets(), &index],
        );
        if to == IPV6_LOOPBACK {
            add(IPPROTO_IPV6, libc::IPV6_RECVHOPLIMIT, libc::IPV6_HOPLIMIT, &[&hops]);
            add(IPPROTO_IPV6, libc::IPV6_RECVTCLASS, libc::IPV6_TCLASS, &[&class]);
        } else {
            let local = if is_for_many(to) { interface.address(own) } else { to };
            add(
                IPPROTO_IP,
                libc::IP_PKTINFO,
                libc::IP_PKTINFO,
                &[&index, &local.octets(), &to.octets()],
            );
            add(IPPROTO_IP, libc::IP_RECVTTL, libc::IP_TTL, &[&hops]);
            add(IPPROTO_IP, libc::IP_RECVTOS, libc::IP_TOS, &[&[header.traffic_class]]);
        }
        controls
    }

    /// A `sock_extended_err` for "port unreachable", and the host that has sent it.
    fn describe_refusal(&self, host: Ipv4Addr) -> ControlMessage {
        let origin_type_and_code = match host {
            IPV6_LOOPBACK => [libc::SO_EE_ORIGIN_ICMP6, 1, 4],
            _ => [libc::SO_EE_ORIGIN_ICMP, 3, 3],
        };
        let (error, sender) =
            (libc::ECONNREFUSED.to_ne_bytes(), self.encode(SocketAddrV4::new(host, 0)));
        let key = if self.is_ipv6() {
            [IPPROTO_IPV6, libc::IPV6_RECVERR]
        } else {
            [IPPROTO_IP, libc::IP_RECVERR]
        };
        ControlMessage {
            key,
            data: [&error[..], &origin_type_and_code, &[0; 9], &*sender].concat(),
        }
    }

    /// Sets `IP_MULTICAST_IF` from an `in_addr`, an `ip_mreq` or an `ip_mreqn`.
    pub(super) fn choose_interface(&self, sockets: &mut Sockets, value: &[u8]) -> CallResult {
        let address = ip_at(value, 4).or(ip_at(value, 0))?;
        let source = named_source(sockets, address, int_at(value, 8).unwrap_or(0));
        let source = source.or(fail(libc::EADDRNOTAVAIL))?;
        sockets.configure(self.id, |settings| settings.multicast_source = source);
        Ok(())
    }

    /// Joins or leaves the group in an `ip_mreq`, an `ip_mreqn` or a `group_req`.
    pub(super) fn change_membership(
        &self,
        sockets: &mut Sockets,
        name: i32,
        value: &[u8],
    ) -> CallResult {
        if self.options.socket_type.is_tcp() {
            return fail(libc::EPROTO);
        }
        let (group, address, index) = match name {
            libc::MCAST_JOIN_GROUP | libc::MCAST_LEAVE_GROUP => {
                (ip_at(value, 12)?, Ipv4Addr::UNSPECIFIED, int_at(value, 0)?)
            }
            _ => (ip_at(value, 0)?, ip_at(value, 4)?, int_at(value, 8).unwrap_or(0)),
        };
        let is_on_loopback =
            named_source(sockets, address, index)?.is_some_and(|ip| ip.is_loopback());
        let membership = GroupMembership { group, is_on_loopback };
        let joins = matches!(name, libc::IP_ADD_MEMBERSHIP | libc::MCAST_JOIN_GROUP);
        let mut groups = sockets.settings(self.id).groups.clone();
        match (joins, groups.contains(&membership)) {
            (true, _) if !group.is_multicast() => return fail(EINVAL),
            (true, true) => return fail(libc::EADDRINUSE),
            (true, false) if groups.len() == GROUPS_MAX => return fail(libc::ENOBUFS),
            (true, false) => groups.push(membership),
            (false, true) => groups.retain(|other| *other != membership),
            (false, false) => return fail(libc::EADDRNOTAVAIL),
        }
        sockets.configure(self.id, |settings| settings.groups = groups);
        Ok(())
    }
}

/// The address of the interface that an option names. `None` leaves the choice to the routes.
fn named_source(sockets: &Sockets, address: Ipv4Addr, index: i32) -> CallResult<Option<Ipv4Addr>> {
    match index {
        0 if address.is_unspecified() => Ok(None),
        0 if sockets.is_own(address) => Ok(Some(address)),
        _ => Ok(Some(Interface::with_index(index)?.address(sockets.own_address()))),
    }
}
