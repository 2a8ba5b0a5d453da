//! Broadcast, multicast, the default route and closed ports, between two hosts.

use std::net::Ipv4Addr;

use seedbed_linux::netstack::{GroupMembership, SocketError, SocketSettings};
use seedbed_sim::control::KernelFault;
use seedbed_sim::runtime::net::SocketKind;

use crate::machines::{Machines, address};
use crate::world::{N1, N2};

/// Sends from n1, and returns whether n1 and n2 receive the datagram.
fn reached(to: &str, change: fn(&mut SocketSettings), fault: Option<KernelFault>) -> [bool; 2] {
    let mut machines = Machines::new();
    let ends = [N1, N2].map(|host| {
        machines.on(host, |sockets| {
            let id = sockets.open(SocketKind::Udp);
            sockets.configure(id, change);
            sockets.bind(id, address("0.0.0.0:7")).unwrap();
            (host, id)
        })
    });
    if let Some(fault) = fault {
        machines.sim.inject(fault);
    }
    machines.on(N1, |sockets| sockets.send_to(ends[0].1, b"x", address(to))).unwrap();
    machines.wait(5);
    ends.map(|(host, id)| machines.on(host, |sockets| sockets.read(id, &mut [0]).is_ok()))
}

#[test]
fn a_broadcast_reaches_each_host_over_its_own_link() {
    let allow = |settings: &mut SocketSettings| settings.may_broadcast = true;
    assert_eq!(reached("255.255.255.255:7", allow, None), [true, true]);
    assert_eq!(reached("10.255.255.255:7", allow, None), [true, true]);
    assert_eq!(reached("127.255.255.255:7", allow, None), [true, false]);
    let cut = KernelFault::Cut(vec![(N1, N2)].into());
    assert_eq!(reached("255.255.255.255:7", allow, Some(cut)), [true, false]);
}

#[test]
fn a_multicast_reaches_only_the_members() {
    fn join(settings: &mut SocketSettings) {
        let group = Ipv4Addr::new(239, 1, 2, 3);
        settings.groups.push(GroupMembership { group, is_on_loopback: false });
    }
    assert_eq!(reached("239.1.2.3:7", join, None), [true, true]);
    assert_eq!(reached("239.1.2.4:7", join, None), [false, false]);
    let without_loop = |settings: &mut SocketSettings| {
        join(settings);
        settings.skips_own_host = true;
    };
    assert_eq!(reached("239.1.2.3:7", without_loop, None), [false, true]);
}

#[test]
fn a_closed_port_refuses_a_datagram_and_the_default_route_drops_it() {
    let cases = [("10.0.0.2:9", Err(SocketError::ConnectionRefused)), ("192.0.2.1:9", Ok(1))];
    for (peer, expected) in cases {
        let mut machines = Machines::new();
        let id = machines.on(N1, |sockets| {
            let id = sockets.open(SocketKind::Udp);
            sockets.connect(id, address(peer)).unwrap();
            assert_eq!(sockets.local_address(id), address("10.0.0.1:32768"));
            assert_eq!(sockets.write(id, b"x"), Ok(1));
            id
        });
        machines.wait(5);
        assert_eq!(machines.on(N1, |sockets| sockets.write(id, b"x")), expected);
    }
}
