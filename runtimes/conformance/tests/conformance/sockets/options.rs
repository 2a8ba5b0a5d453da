//! The defaults, checks and inheritance of options.

use std::io::{self, Read};
use std::net::{TcpListener, TcpStream};
use std::path::Path;

use libc::*;

use super::raw::{self, get, set, settle};
use crate::harness::Transcript;

subjects![defaults_and_checks, structured_values, inheritance, a_low_water_mark];

/// The options whose defaults do not depend on the settings of the real machine.
const NUMBERS: [(i32, &[i32]); 7] = [
    (SOL_SOCKET, &[SO_REUSEADDR, SO_KEEPALIVE, SO_BROADCAST, SO_TYPE, SO_DOMAIN, SO_PROTOCOL]),
    (SOL_SOCKET, &[SO_ERROR, SO_ACCEPTCONN, SO_SNDLOWAT, SO_LINGER, SO_RCVTIMEO]),
    (IPPROTO_IP, &[IP_TOS, IP_TTL, IP_PKTINFO, IP_MTU_DISCOVER, IP_MTU, IP_MULTICAST_TTL, 9999]),
    (IPPROTO_IPV6, &[IPV6_V6ONLY, IPV6_UNICAST_HOPS, IPV6_RECVTCLASS, 9999]),
    (IPPROTO_TCP, &[TCP_NODELAY, TCP_MAXSEG, TCP_USER_TIMEOUT]),
    (IPPROTO_UDP, &[UDP_SEGMENT, UDP_GRO]),
    (999, &[1]),
];

fn defaults_and_checks(log: &mut Transcript, _: &Path) -> io::Result<()> {
    for family in [AF_INET, AF_INET6, AF_UNIX] {
        for kind in [SOCK_STREAM, SOCK_DGRAM] {
            for (level, names) in NUMBERS {
                for &name in names {
                    let socket = raw::open(family, kind);
                    let read = || get(&socket, level, name);
                    let default = read();
                    let changed = [-1, 0, 7, 300]
                        .map(|value| set(&socket, level, name, value).and_then(|_| read()));
                    let short = set(&socket, level, name, 1_u8);
                    log.value(([family, kind, level, name], default, changed, short));
                }
            }
        }
    }
    Ok(())
}

fn structured_values(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let (mut client, server) = raw::tcp_pair()?;
    for time in [[2_i64, 0], [0, 1_000_000], [0, 0]] {
        log.value(set(&client, SOL_SOCKET, SO_SNDTIMEO, time));
        log.value(get(&client, SOL_SOCKET, SO_SNDTIMEO));
    }
    for name in [TCP_KEEPIDLE, TCP_KEEPINTVL, TCP_KEEPCNT, TCP_SYNCNT, 9999] {
        log.value([0, 7, 300, 40_000].map(|value| set(&client, IPPROTO_TCP, name, value)));
        log.value(get(&client, IPPROTO_TCP, name));
    }
    set(&client, SOL_SOCKET, SO_RCVBUF, 50_000)?;
    log.value(get(&client, SOL_SOCKET, SO_RCVBUF));
    set(&server, SOL_SOCKET, SO_LINGER, [5, 0])?;
    log.value(get(&server, SOL_SOCKET, SO_LINGER));
    drop(server);
    log.result(client.read(&mut [0]));
    Ok(())
}

fn inheritance(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    set(&listener, SOL_SOCKET, SO_RCVTIMEO, [0_i64, 20_000])?;
    let _early = TcpStream::connect(listener.local_addr()?)?;
    settle();
    set(&listener, IPPROTO_TCP, TCP_USER_TIMEOUT, 900)?;
    let _late = TcpStream::connect(listener.local_addr()?)?;
    settle();
    for _ in 0..2 {
        let (mut server, _) = listener.accept()?;
        log.value(get(&server, IPPROTO_TCP, TCP_USER_TIMEOUT));
        log.value(get(&server, SOL_SOCKET, SO_ACCEPTCONN));
        log.result(server.read(&mut [0]));
    }
    log.outcome(listener.accept());
    Ok(())
}

/// An option that is not simulated must not be ignored.
fn a_low_water_mark(log: &mut Transcript, _: &Path) -> io::Result<()> {
    log.value(set(&raw::tcp_pair()?.0, SOL_SOCKET, SO_RCVLOWAT, 8));
    Ok(())
}
