//! The rules of sockets that need two hosts, or time. `loopback.rs` checks the others.

use std::net::Ipv4Addr;

use seedbed_linux::netstack::{Readiness, SocketError};
use seedbed_sim::CrashModel;
use seedbed_sim::control::KernelFault;
use seedbed_sim::runtime::net::{CONNECTION_WINDOW, DatagramHeader, Payload, SocketKind};

use crate::machines::{Machines, address};
use crate::world::{N1, N2};

#[test]
fn names_and_addresses_map_to_each_other() {
    Machines::new().on(N1, |sockets| {
        let second = Ipv4Addr::new(10, 0, 0, 2);
        assert_eq!(["n2", "N2", "10.0.0.2"].map(|name| sockets.resolve(name)), [[second]; 3]);
        assert_eq!(sockets.resolve("localhost"), [Ipv4Addr::LOCALHOST]);
        assert_eq!(sockets.resolve("node"), [sockets.own_address(), second]);
        assert_eq!(["n0", "n3", "n02", "c1"].map(|name| sockets.resolve(name).len()), [0; 4]);
        assert_eq!(sockets.name_of(second).unwrap(), "n2");
        let socket = sockets.open(SocketKind::Tcp);
        let unreachable = sockets.connect(socket, address("192.0.2.1:80"));
        assert_eq!(unreachable, Err(SocketError::NetworkUnreachable));
        let foreign = sockets.bind(socket, address("10.0.0.2:80"));
        assert_eq!(foreign, Err(SocketError::AddressNotAvailable));
    });
}

#[test]
fn both_ends_agree_on_their_addresses() {
    let mut machines = Machines::new();
    let [client, server] = machines.pair();
    let (near, far) = (address("10.0.0.1:32768"), address("10.0.0.2:80"));
    machines.on(N1, |sockets| {
        assert_eq!((sockets.local_address(client), sockets.peer_address(client)), (near, Ok(far)));
    });
    machines.on(N2, |sockets| {
        assert_eq!((sockets.local_address(server), sockets.peer_address(server)), (far, Ok(near)));
    });
}

#[test]
fn a_port_is_free_again_after_its_socket_closes() {
    let mut machines = Machines::new();
    let listener = machines.listen(N1, "0.0.0.0:32768", 1);
    machines.on(N1, |sockets| {
        let [any, same] = [SocketKind::Tcp; 2].map(|kind| sockets.open(kind));
        sockets.bind(any, address("0.0.0.0:0")).unwrap();
        assert_eq!(sockets.local_address(any).port(), 32_769);
        let taken = address("127.0.0.1:32768");
        assert_eq!(sockets.bind(same, taken), Err(SocketError::AddressInUse));
        let udp = sockets.open(SocketKind::Udp);
        assert_eq!(sockets.bind(udp, taken), Ok(()));
        sockets.close(listener);
        assert_eq!(sockets.bind(same, taken), Ok(()));
    });
}

#[test]
fn a_loopback_listener_refuses_other_hosts() {
    let mut machines = Machines::new();
    machines.listen(N2, "127.0.0.1:80", 8);
    let remote = machines.connect(N1, "10.0.0.2:80");
    let local = machines.connect(N2, "127.0.0.1:80");
    machines.wait(5);
    let error = machines.on(N1, |sockets| sockets.take_error(remote));
    assert_eq!(error, Some(SocketError::ConnectionRefused));
    assert_eq!(machines.on(N2, |sockets| sockets.readiness(local)), Readiness::WRITABLE);
}

#[test]
fn a_full_backlog_delays_connections() {
    let mut machines = Machines::new();
    let listener = machines.listen(N2, "0.0.0.0:80", 1);
    let clients = [(); 3].map(|()| {
        machines.wait(10);
        machines.connect(N1, "10.0.0.2:80")
    });
    let connected = |machines: &mut Machines| {
        machines.wait(2_000);
        machines.on(N1, |sockets| clients.map(|client| sockets.peer_address(client).is_ok()))
    };
    assert_eq!(connected(&mut machines), [true, true, false]);
    machines.on(N2, |sockets| sockets.accept(listener)).unwrap();
    assert_eq!(connected(&mut machines), [true; 3]);
}

#[test]
fn listeners_that_share_a_port_fill_all_their_backlogs() {
    let mut machines = Machines::new();
    let listeners = machines.on(N2, |sockets| {
        [(); 2].map(|()| {
            let listener = sockets.open(SocketKind::Tcp);
            sockets.configure(listener, |settings| settings.shares_port = true);
            sockets.bind(listener, address("0.0.0.0:80")).unwrap();
            sockets.listen(listener, 0).unwrap();
            listener
        })
    });
    // Even ports all select the first listener.
    let clients = ["0.0.0.0:1000", "0.0.0.0:1002", "0.0.0.0:1004"].map(|local| {
        machines.wait(10);
        machines.on(N1, |sockets| {
            let client = sockets.open(SocketKind::Tcp);
            sockets.bind(client, address(local)).unwrap();
            sockets.connect(client, address("10.0.0.2:80")).unwrap();
            client
        })
    });
    machines.wait(1_000);
    let connected = machines.on(N1, |sockets| clients.map(|id| sockets.peer_address(id).is_ok()));
    assert_eq!(connected, [true, true, false]);
    let accepted = machines.on(N2, |sockets| listeners.map(|id| sockets.accept(id).is_ok()));
    assert_eq!(accepted, [true, true]);
}

#[test]
fn a_slow_reader_blocks_the_writer_and_then_wakes_it() {
    let mut machines = Machines::new();
    let [client, server] = machines.pair();
    let (mut buffer, mut written) = (vec![0; 1 << 20], 0);
    while let Ok(count) = machines.on(N1, |sockets| sockets.write(client, &buffer)) {
        written += count;
        assert!(written as u64 <= 2 * CONNECTION_WINDOW, "the writer must block");
        machines.wait(10);
    }
    machines.on(N1, |sockets| {
        assert_eq!(sockets.readiness(client), Readiness::empty());
        while sockets.take_changed().is_some() {}
    });
    while let Ok(count) = machines.on(N2, |sockets| sockets.read(server, &mut buffer)) {
        written -= count;
        machines.wait(10);
    }
    assert_eq!(written, 0);
    machines.on(N1, |sockets| {
        assert_eq!([sockets.take_changed(), sockets.take_changed()], [Some(client), None]);
        assert_eq!(sockets.readiness(client), Readiness::WRITABLE);
    });
}

#[test]
fn a_killed_process_resets_a_socket_only_if_it_has_unread_bytes() {
    let kill = |reads: bool| {
        let mut machines = Machines::new();
        let [client, server] = machines.pair();
        machines.on(N1, |sockets| sockets.write(client, b"x")).unwrap();
        machines.wait(5);
        if reads {
            machines.on(N2, |sockets| sockets.read(server, &mut [0])).unwrap();
        }
        machines.sim.inject(KernelFault::Crash(N2, Some(CrashModel::Process)));
        machines.wait(1);
        machines.on(N1, |sockets| sockets.read(client, &mut [0]))
    };
    assert_eq!(kill(true), Ok(0));
    assert_eq!(kill(false), Err(SocketError::ConnectionReset));
}

#[test]
fn a_datagram_reaches_only_its_port_and_keeps_its_bounds() {
    let mut machines = Machines::new();
    let [receiver, connected] = machines.on(N2, |sockets| {
        let both = ["0.0.0.0:53", "0.0.0.0:54"].map(|local| {
            let socket = sockets.open(SocketKind::Udp);
            sockets.bind(socket, address(local)).unwrap();
            socket
        });
        sockets.connect(both[1], address("10.0.0.1:9")).unwrap();
        both
    });
    machines.on(N1, |sockets| {
        let sender = sockets.open(SocketKind::Udp);
        assert_eq!(sockets.write(sender, b"x"), Err(SocketError::DestinationRequired));
        let too_long = sockets.send_to(sender, &[0; 65_508], address("10.0.0.2:53"));
        assert_eq!(too_long, Err(SocketError::MessageTooLong));
        for (bytes, port) in [("abc", 53), ("d", 54), ("e", 55), ("f", 53)] {
            let to = address(&format!("10.0.0.2:{port}"));
            sockets.send_to(sender, bytes.as_bytes(), to).unwrap();
        }
    });
    machines.wait(5);
    machines.on(N2, |sockets| {
        let (mut buffer, sender) = ([0; 2], address("10.0.0.1:32768"));
        assert_eq!([sockets.take_changed(), sockets.take_changed()], [Some(receiver), None]);
        assert_eq!(
            (sockets.receive_from(receiver, &mut buffer), &buffer),
            (Ok((2, sender)), b"ab")
        );
        assert_eq!((sockets.read(receiver, &mut buffer), buffer[0]), (Ok(1), b'f'));
        for socket in [receiver, connected] {
            assert_eq!(sockets.read(socket, &mut buffer), Err(SocketError::WouldBlock));
        }
    });
}

#[test]
fn a_full_receive_buffer_drops_datagrams() {
    Machines::new().on(N1, |sockets| {
        let (socket, local) = (sockets.open(SocketKind::Udp), address("10.0.0.1:53"));
        sockets.bind(socket, local).unwrap();
        for _ in 0..10 {
            let bytes = vec![0; 60_000];
            let (source, destination, header) = (local, local, DatagramHeader::default());
            sockets.on_datagram(Payload { source, destination, header, bytes });
        }
        assert_eq!((0..10).filter(|_| sockets.read(socket, &mut [0]).is_ok()).count(), 4);
    });
}
