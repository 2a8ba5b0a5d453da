//! The names of the socket options that can end a run.

macro_rules! named {
    ($($name:ident)*) => { &[$((libc::$name, stringify!($name))),*] };
}

type Names = &'static [(i32, &'static str)];

const OF_SOCKETS: Names = named! {
    SO_ATTACH_FILTER SO_BINDTODEVICE SO_BPF_EXTENSIONS SO_DEBUG SO_DETACH_FILTER SO_LOCK_FILTER
    SO_NOFCS SO_PASSCRED SO_PASSSEC SO_PEEK_OFF SO_PEERNAME SO_RCVLOWAT SO_RXQ_OVFL
    SO_SELECT_ERR_QUEUE SO_TIMESTAMP SO_TIMESTAMPING SO_TIMESTAMPNS SO_WIFI_STATUS
};
const OF_IPV4: Names = named! {
    IP_ADD_SOURCE_MEMBERSHIP IP_BLOCK_SOURCE IP_CHECKSUM IP_DROP_SOURCE_MEMBERSHIP IP_HDRINCL
    IP_IPSEC_POLICY IP_MINTTL IP_MSFILTER IP_NODEFRAG IP_OPTIONS IP_PASSSEC IP_PKTOPTIONS
    IP_RECVFRAGSIZE IP_RECVORIGDSTADDR IP_ROUTER_ALERT IP_UNBLOCK_SOURCE IP_UNICAST_IF
    IP_XFRM_POLICY MCAST_JOIN_SOURCE_GROUP MCAST_MSFILTER
};
const OF_IPV6: Names = named! {
    IPV6_ADDRFORM IPV6_ADDR_PREFERENCES IPV6_ADD_MEMBERSHIP IPV6_AUTOFLOWLABEL IPV6_CHECKSUM
    IPV6_DROP_MEMBERSHIP IPV6_FLOWINFO IPV6_HOPLIMIT IPV6_MINHOPCOUNT IPV6_PKTINFO
    IPV6_RECVORIGDSTADDR IPV6_RECVPATHMTU IPV6_UNICAST_IF MCAST_JOIN_GROUP
};
const OF_TCP: Names = named! {
    TCP_MD5SIG TCP_QUEUE_SEQ TCP_REPAIR TCP_REPAIR_OPTIONS TCP_REPAIR_QUEUE TCP_TIMESTAMP
};
const OF_UDP: Names = named! {
    UDP_CORK UDP_ENCAP
};

/// A text such as ``the socket option `SO_RCVLOWAT` ``.
pub(super) fn describe_option([level, option]: [i32; 2]) -> String {
    let (names, level) = match level {
        libc::SOL_SOCKET => (OF_SOCKETS, "SOL_SOCKET"),
        libc::IPPROTO_IP => (OF_IPV4, "IPPROTO_IP"),
        libc::IPPROTO_IPV6 => (OF_IPV6, "IPPROTO_IPV6"),
        libc::IPPROTO_TCP => (OF_TCP, "IPPROTO_TCP"),
        _ => (OF_UDP, "IPPROTO_UDP"),
    };
    match names.iter().find(|(number, _)| *number == option) {
        Some((_, name)) => format!("the socket option `{name}`"),
        None => format!("the socket option {option} of `{level}`"),
    }
}
