//! TCP and UDP sockets. The simulator knows only IPv4, so this file translates the addresses of
//! IPv6: `::`, `::1` and `::ffff:a.b.c.d`.

use std::collections::VecDeque;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, Shutdown, SocketAddr, SocketAddrV4};

use crate::netstack::{Readiness, SocketError, SocketId, Sockets};
use libc::{EINVAL, IPPROTO_IP, IPPROTO_IPV6, IPPROTO_TCP, SOL_SOCKET};
use seedbed_sim::runtime::net::{IPV6_LOOPBACK, IpVersions, NAME_SERVER, SocketKind};

use super::addresses::parse_inet;
use super::datagrams::Departure;
use super::interfaces::Interface;
use super::option_rules::has_level;
use super::options::Options;
use super::table::{NO_CREDENTIALS, parse_shutdown};
use super::{
    Domain, Incoming, InetAddress, Outgoing, RawAddress, Reply, Request, SocketType, errno_of,
    fail, not_simulated,
};
use crate::errno::{CallError, CallResult};

#[derive(Debug)]
pub(super) struct InetSocket {
    pub(super) id: SocketId,
    pub(super) options: Options,
    /// The effect of `options` on a datagram to one IPv4 address.
    pub(super) unicast: Departure,
    /// Whether the current request has sent a packet to this host.
    pub(super) has_local_output: bool,
    /// Whether `connect` has started a handshake, and has not yet returned its result.
    is_connecting: bool,
    /// A `shutdown` of a TCP socket without a connection. It fails, but Linux remembers it.
    early_shutdown: Option<Shutdown>,
    has_listened: bool,
    /// Whether `connect` has reported a failed handshake.
    has_failed_to_connect: bool,
    /// The former options of a listener, for the oldest connections in its backlog.
    inherited: VecDeque<Options>,
}

impl InetSocket {
    fn new(id: SocketId, options: Options) -> InetSocket {
        let inherited = VecDeque::new();
        InetSocket {
            id,
            unicast: Departure::of_unicast(&options),
            options,
            has_local_output: false,
            is_connecting: false,
            early_shutdown: None,
            has_listened: false,
            has_failed_to_connect: false,
            inherited,
        }
    }

    pub(super) fn open(sockets: &mut Sockets, socket_type: SocketType) -> InetSocket {
        let id = sockets.open(if socket_type.is_tcp() { SocketKind::Tcp } else { SocketKind::Udp });
        let socket = InetSocket::new(id, Options::new(socket_type));
        socket.apply_options(sockets);
        socket
    }

    #[inline]
    pub(super) fn is_ipv6(&self) -> bool {
        self.options.socket_type.domain == Domain::Ipv6
    }

    fn is_ipv6_only(&self) -> bool {
        self.is_ipv6() && self.options.is_on(IPPROTO_IPV6, libc::IPV6_V6ONLY)
    }

    #[inline]
    pub(super) fn is_tcp(&self) -> bool {
        self.options.socket_type.is_tcp()
    }

    fn is_bound(&self, sockets: &Sockets) -> bool {
        sockets.local_address(self.id).port() != 0
    }

    /// Whether the socket may have a connection to its own host.
    pub(super) fn has_local_peer(&self, sockets: &Sockets) -> bool {
        let is_local = sockets.remote_of(self.id).is_some_and(|peer| sockets.is_own(*peer.ip()));
        (self.is_tcp() && is_local) || sockets.backlog_length(self.id) > Some(0)
    }

    pub(super) fn answer(&mut self, sockets: &mut Sockets, request: Request) -> CallResult<Reply> {
        let (id, mut reply) = (self.id, Reply::default());
        match request {
            Request::Accept => unreachable!("the table creates sockets"),
            Request::Connect(_) | Request::Listen(_) if self.early_shutdown.is_some() => {
                return not_simulated("a TCP socket again after `shutdown` without a connection");
            }
            Request::Connect(_) if self.has_listened && sockets.backlog_length(id).is_none() => {
                return not_simulated("`connect` for a former listener");
            }
            // Linux 7.3 refuses this, and we have not compared other versions.
            Request::Listen(_) if self.has_failed_to_connect && sockets.remote_of(id).is_none() => {
                return not_simulated("`listen` after a failed `connect`");
            }
            Request::Bind(_) if self.has_ended(sockets) => {
                return not_simulated("`bind` for a socket whose connection has ended");
            }
            Request::Bind(address) => match self.bind(sockets, &address) {
                Err(CallError::Errno(libc::EADDRNOTAVAIL)) if self.binds_freely() => {
                    return not_simulated("`IP_FREEBIND` with the address of another host");
                }
                result => result?,
            },
            Request::Connect(address) => self.connect(sockets, &address)?,
            Request::Listen(backlog) => {
                sockets.listen(id, backlog)?;
                self.has_listened = true;
            }
            Request::Shutdown(how) => self.shut_down(sockets, parse_shutdown(how)?)?,
            Request::LocalAddress => {
                reply.address = self.encode(sockets.local_address(id)).to_vec()
            }
            Request::PeerAddress => reply.address = self.encode(sockets.peer_address(id)?).to_vec(),
            Request::SetOption(key, value) => self.set_option(sockets, key, &value)?,
            Request::GetOption(key) => reply.bytes = self.get_option(sockets, key)?,
            Request::Send(part) if self.is_tcp() => reply.count = self.write(sockets, &part)?,
            Request::Send(Outgoing { bytes, to, controls }) => {
                let to = to.as_ref().map(RawAddress::bytes);
                reply.count = self.send_datagram(sockets, &bytes, to, &controls)?;
            }
            Request::Receive(room) if self.is_tcp() => reply.bytes = self.read(sockets, room)?,
            Request::Receive(incoming) => return self.receive_datagram(sockets, incoming),
            Request::CountUnread if sockets.backlog_length(id).is_some() => return fail(EINVAL),
            Request::CountUnread => reply.count = sockets.unread_bytes(id),
        }
        Ok(reply)
    }

    fn binds_freely(&self) -> bool {
        self.options.is_on(IPPROTO_IP, libc::IP_FREEBIND)
            || self.options.is_on(IPPROTO_IPV6, libc::IPV6_FREEBIND)
    }

    fn has_ended(&self, sockets: &Sockets) -> bool {
        let has_stream = self.is_tcp() && sockets.remote_of(self.id).is_some();
        has_stream && sockets.readiness(self.id).contains(Readiness::HUNG_UP)
    }

    fn is_read_shut_early(&self) -> bool {
        matches!(self.early_shutdown, Some(Shutdown::Read | Shutdown::Both))
    }

    #[inline]
    pub(super) fn readiness(&self, sockets: &Sockets) -> Readiness {
        let mut ready = sockets.readiness(self.id);
        if self.is_read_shut_early() {
            ready |= Readiness::READABLE | Readiness::READ_CLOSED;
        }
        ready
    }

    fn shut_down(&mut self, sockets: &mut Sockets, how: Shutdown) -> CallResult {
        let is_active =
            sockets.peer_address(self.id).is_ok() || sockets.backlog_length(self.id).is_some();
        if self.is_tcp() && !is_active && !self.is_read_shut_early() {
            self.early_shutdown = Some(how);
        }
        // A later `connect` no longer reports the result of the handshake.
        self.is_connecting = false;
        self.has_local_output = self.has_local_peer(sockets);
        Ok(sockets.shutdown(self.id, how)?)
    }

    /// The address as the program sees it.
    #[inline(always)]
    pub(super) fn encode(&self, address: SocketAddrV4) -> InetAddress {
        let ip = *address.ip();
        let shown = if self.is_ipv6() { IpAddr::V6(to_ipv6(ip)) } else { IpAddr::V4(ip) };
        SocketAddr::new(shown, address.port()).into()
    }

    /// Checks the family of an address, and unwraps a mapped IPv4 address.
    #[inline(always)]
    fn decode(&self, raw: &[u8], allows_ipv4: bool) -> CallResult<SocketAddr> {
        let address = parse_inet(raw)?;
        match address.ip().to_canonical() {
            _ if address.is_ipv6() && !self.is_ipv6() => fail(libc::EAFNOSUPPORT),
            _ if address.is_ipv4() && self.is_ipv6() && !allows_ipv4 => fail(EINVAL),
            IpAddr::V4(IPV6_LOOPBACK) => not_simulated(format!("the address {IPV6_LOOPBACK}")),
            IpAddr::V6(ip) if ip.is_multicast() => not_simulated("multicast over IPv6"),
            ip => Ok(SocketAddr::new(ip, address.port())),
        }
    }

    #[inline(always)]
    pub(super) fn destination(&self, raw: &[u8]) -> CallResult<SocketAddrV4> {
        match self.decode(raw, !self.is_tcp())? {
            SocketAddr::V4(address) if !self.is_ipv6_only() => Ok(address),
            SocketAddr::V6(to) if to.ip().is_loopback() || to.ip().is_unspecified() => {
                Ok(SocketAddrV4::new(IPV6_LOOPBACK, to.port()))
            }
            _ => fail(libc::ENETUNREACH),
        }
    }

    fn bind(&mut self, sockets: &mut Sockets, raw: &RawAddress) -> CallResult {
        let address = self.decode(raw.bytes(), false)?;
        let ip = match address.ip() {
            IpAddr::V4(_) if self.is_ipv6_only() => return fail(EINVAL),
            IpAddr::V4(ip) => ip,
            IpAddr::V6(Ipv6Addr::UNSPECIFIED) => Ipv4Addr::UNSPECIFIED,
            IpAddr::V6(Ipv6Addr::LOCALHOST) => IPV6_LOOPBACK,
            IpAddr::V6(_) => return fail(libc::EADDRNOTAVAIL),
        };
        if address.is_ipv4() && !self.is_bound(sockets) {
            sockets.configure(self.id, |settings| settings.versions = IpVersions::V4);
        }
        let result = sockets.bind(self.id, SocketAddrV4::new(ip, address.port()));
        // This restores the versions if the socket is still unbound.
        self.apply_options(sockets);
        result?;
        if ip == IPV6_LOOPBACK {
            self.options.set([IPPROTO_IPV6, libc::IPV6_V6ONLY], &1_i32.to_ne_bytes())?;
        }
        Ok(())
    }

    fn connect(&mut self, sockets: &mut Sockets, address: &RawAddress) -> CallResult {
        if address.family()? == libc::AF_UNSPEC {
            self.has_local_output = self.has_local_peer(sockets);
            self.is_connecting = false;
            sockets.disconnect(self.id);
            return Ok(());
        }
        // A program that needs a real machine would fail for a reason that is not its own.
        if let Some(outside) = address.outside().filter(|_| self.is_tcp()) {
            return not_simulated(format!("the address {outside}"));
        }
        if !self.is_connecting {
            let (own, destination) =
                (sockets.local_address(self.id), self.destination(address.bytes())?);
            if self.is_tcp() && destination == NAME_SERVER {
                return not_simulated("DNS over TCP");
            }
            sockets.connect(self.id, destination)?;
            if self.is_tcp() && own.port() != 0 && own == destination {
                return not_simulated("a TCP socket that connects to itself");
            }
            self.has_local_output = self.has_local_peer(sockets);
            self.is_connecting = self.is_tcp();
            return if self.is_connecting { fail(libc::EINPROGRESS) } else { Ok(()) };
        }
        let is_connected = sockets.peer_address(self.id).is_ok();
        if !is_connected && sockets.readiness(self.id).is_empty() {
            return fail(libc::EALREADY);
        }
        self.is_connecting = false;
        if is_connected {
            return Ok(());
        }
        // Once `connect` has reported the failure, the program may use the socket again.
        let error = sockets.take_error(self.id).unwrap_or(SocketError::ConnectionAborted);
        sockets.disconnect(self.id);
        self.has_failed_to_connect = true;
        Err(error.into())
    }

    /// Returns the new socket, and the address of its peer.
    pub(super) fn accept(&mut self, sockets: &mut Sockets) -> CallResult<(InetSocket, Vec<u8>)> {
        let id = sockets.accept(self.id)?;
        let options = self.inherited.pop_front().unwrap_or_else(|| self.options.clone());
        let peer = sockets.remote_of(id).expect("an accepted socket has a peer");
        Ok((InetSocket::new(id, options), self.encode(peer).to_vec()))
    }

    fn write(&mut self, sockets: &mut Sockets, part: &Outgoing) -> CallResult<usize> {
        for control in &part.controls {
            check_foreign_control(control.key)?;
        }
        self.write_bytes(sockets, &part.bytes)
    }

    pub(super) fn write_bytes(&mut self, sockets: &mut Sockets, bytes: &[u8]) -> CallResult<usize> {
        let count = sockets.write(self.id, bytes)?;
        self.has_local_output = self.has_local_peer(sockets);
        Ok(count)
    }

    fn read(&mut self, sockets: &mut Sockets, incoming: Incoming) -> CallResult<Vec<u8>> {
        if incoming.reads_errors {
            return fail(libc::EAGAIN);
        }
        let mut bytes = vec![0; incoming.room.min(sockets.unread_bytes(self.id))];
        self.read_into(sockets, &mut bytes, incoming.peeks)?;
        Ok(bytes)
    }

    #[inline]
    pub(super) fn read_into(
        &self,
        sockets: &mut Sockets,
        buffer: &mut [u8],
        peeks: bool,
    ) -> CallResult<usize> {
        let receive = if peeks { Sockets::peek_from } else { Sockets::receive_from };
        match receive(sockets, self.id, buffer) {
            Err(SocketError::NotConnected) if self.is_read_shut_early() => Ok(0),
            Err(error) => Err(error.into()),
            Ok((count, _)) => Ok(count),
        }
    }

    fn set_option(&mut self, sockets: &mut Sockets, key: [i32; 2], value: &[u8]) -> CallResult {
        match key {
            [IPPROTO_IP, libc::IP_MULTICAST_IF | libc::IP_MULTICAST_TTL] if self.is_tcp() => {
                return fail(EINVAL);
            }
            [IPPROTO_IP, libc::IP_MULTICAST_IF] => return self.choose_interface(sockets, value),
            [IPPROTO_IP, name @ (libc::IP_ADD_MEMBERSHIP | libc::IP_DROP_MEMBERSHIP)]
            | [IPPROTO_IP, name @ (libc::MCAST_JOIN_GROUP | libc::MCAST_LEAVE_GROUP)] => {
                return self.change_membership(sockets, name, value);
            }
            [IPPROTO_IPV6, libc::IPV6_V6ONLY] if self.is_ipv6() && self.is_bound(sockets) => {
                return fail(EINVAL);
            }
            _ => {}
        }
        // A connection inherits the options at its handshake, and not at `accept`.
        let waiting = sockets.backlog_length(self.id).unwrap_or(0);
        self.inherited.resize_with(waiting, || self.options.clone());
        self.options.set(key, value)?;
        self.unicast = Departure::of_unicast(&self.options);
        self.apply_options(sockets);
        Ok(())
    }

    fn apply_options(&self, sockets: &mut Sockets) {
        let chooses_versions = self.is_ipv6() && !self.is_bound(sockets);
        let versions = if self.is_ipv6_only() { IpVersions::V6 } else { IpVersions::DualStack };
        sockets.configure(self.id, |settings| {
            self.options.apply(settings);
            if chooses_versions {
                settings.versions = versions;
            }
        });
    }

    fn get_option(&self, sockets: &mut Sockets, key: [i32; 2]) -> CallResult<Vec<u8>> {
        /// The headers of IPv4 and TCP, with timestamps.
        const SEGMENT_HEADERS: i32 = 52;
        let peer = sockets.peer_address(self.id);
        let mtu = peer.map(|peer| Interface::towards(sockets, *peer.ip()).mtu());
        let number = match key {
            [level, _] if !has_level(self.options.socket_type, level) => {
                return self.options.get(key);
            }
            [SOL_SOCKET, libc::SO_ERROR] => sockets.take_error(self.id).map_or(0, errno_of),
            [SOL_SOCKET, libc::SO_ACCEPTCONN] => sockets.backlog_length(self.id).is_some().into(),
            [SOL_SOCKET, libc::SO_PEERCRED] => {
                return Ok(NO_CREDENTIALS.map(u32::to_ne_bytes).concat());
            }
            [IPPROTO_IP, libc::IP_MTU] => mtu?.min(u16::MAX.into()),
            [IPPROTO_IPV6, libc::IPV6_MTU] => mtu?,
            [IPPROTO_IP, libc::IP_MULTICAST_IF] => {
                let source = sockets.settings(self.id).multicast_source;
                i32::from_ne_bytes(source.unwrap_or(Ipv4Addr::UNSPECIFIED).octets())
            }
            [IPPROTO_TCP, libc::TCP_MAXSEG] if mtu.is_ok() => mtu? - SEGMENT_HEADERS,
            [IPPROTO_TCP, libc::TCP_INFO] => return Ok(self.tcp_info(sockets)),
            _ => return self.options.get(key),
        };
        Ok(number.to_ne_bytes().to_vec())
    }

    fn tcp_info(&self, sockets: &Sockets) -> Vec<u8> {
        const BYTES: usize = 104;
        let mut info = vec![0; BYTES];
        info[0] = self.state(sockets);
        info
    }

    /// The number of its state in `TCP_INFO` and in `/proc/net`.
    pub(super) fn state(&self, sockets: &Sockets) -> u8 {
        const ESTABLISHED: u8 = 1;
        const SYN_SENT: u8 = 2;
        const CLOSE: u8 = 7;
        const CLOSE_WAIT: u8 = 8;
        const LISTEN: u8 = 10;
        match sockets.readiness(self.id) {
            _ if !self.is_tcp() && sockets.peer_address(self.id).is_err() => CLOSE,
            _ if sockets.backlog_length(self.id).is_some() => LISTEN,
            ready if ready.contains(Readiness::HUNG_UP) => CLOSE,
            ready if ready.contains(Readiness::READ_CLOSED) => CLOSE_WAIT,
            _ if sockets.peer_address(self.id).is_err() => SYN_SENT,
            _ => ESTABLISHED,
        }
    }
}

pub(super) fn to_ipv6(ip: Ipv4Addr) -> Ipv6Addr {
    match ip {
        Ipv4Addr::UNSPECIFIED => Ipv6Addr::UNSPECIFIED,
        IPV6_LOOPBACK => Ipv6Addr::LOCALHOST,
        _ => ip.to_ipv6_mapped(),
    }
}

/// Linux skips the control messages of other protocols, and those of Unix sockets.
pub(super) fn check_foreign_control(key: [i32; 2]) -> CallResult {
    match key {
        [SOL_SOCKET, libc::SCM_RIGHTS | libc::SCM_CREDENTIALS] => Ok(()),
        [SOL_SOCKET, kind] => not_simulated(format!("the control message {kind} of `SOL_SOCKET`")),
        _ => Ok(()),
    }
}
