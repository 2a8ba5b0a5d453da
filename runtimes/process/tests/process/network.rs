//! TCP and UDP behave as on Linux, and follow the simulated network.

use std::io::{self, Read as _, Write as _};
use std::iter;
use std::net::{Shutdown, TcpListener, TcpStream, ToSocketAddrs as _, UdpSocket};
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::os::unix::net::{UnixListener, UnixStream};
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use nix::poll::PollTimeout;
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags};
use nix::sys::socket::{self, AddressFamily, Backlog, SockFlag, SockType, SockaddrIn, sockopt};
use nix::sys::utsname::uname;
use seedbed_sim::{CrashModel, Fault, NodeId};

use crate::guest::{assert_as_on_linux, guest};
use crate::host::{HOST, say, show};

const OTHER: NodeId = NodeId::host(1);
/// A packet on the loopback interface has arrived after this time.
const MOMENT: Duration = Duration::from_millis(100);

/// Both ends of a new connection.
fn connection() -> [TcpStream; 2] {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    let (server, peer) = listener.accept().unwrap();
    assert_eq!(peer, client.local_addr().unwrap());
    [client, server]
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_half_closed_connection_still_carries_the_reply() {
    assert_as_on_linux(|| {
        let [mut client, mut server] = connection();
        client.write_all(b"question").unwrap();
        client.shutdown(Shutdown::Write).unwrap();
        show(client.write(b"more"));
        show(server.peek(&mut [0; 3]));
        show(io::read_to_string(&server));
        server.write_all(b"answer").unwrap();
        drop(server);
        show(io::read_to_string(&client));
    });
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn errors_of_connections() {
    assert_as_on_linux(|| {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        show(TcpListener::bind(address).map(drop));
        drop(listener);
        show(TcpStream::connect(address).map(drop));
        show(TcpStream::connect_timeout(&address, MOMENT).map(drop));

        let [mut client, server] = connection();
        client.set_read_timeout(Some(MOMENT)).unwrap();
        show(client.read(&mut [0]));
        client.write_all(b"unread").unwrap();
        thread::sleep(MOMENT);
        drop(server);
        thread::sleep(MOMENT);
        show(client.read(&mut [0]));
        show(client.write(b"late"));
    });
}

/// A socket with `SO_REUSEPORT` on the loopback interface. Its calls do not block.
fn sharing_socket(kind: SockType, port: u16) -> OwnedFd {
    let flags = SockFlag::SOCK_NONBLOCK;
    let socket = socket::socket(AddressFamily::Inet, kind, flags, None).unwrap();
    socket::setsockopt(&socket, sockopt::ReusePort, &true).unwrap();
    socket::bind(socket.as_raw_fd(), &SockaddrIn::new(127, 0, 0, 1, port)).unwrap();
    socket
}

fn sharing_listener(port: u16) -> TcpListener {
    let socket = sharing_socket(SockType::Stream, port);
    socket::listen(&socket, Backlog::MAXCONN).unwrap();
    TcpListener::from(socket)
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn listeners_share_a_port_until_the_last_one_closes() {
    assert_as_on_linux(|| {
        let first = sharing_listener(0);
        let address = first.local_addr().unwrap();
        let second = sharing_listener(address.port());
        show(TcpListener::bind(address).map(drop));

        let clients = Vec::from_iter((0..40).map(|_| TcpStream::connect(address).unwrap()));
        thread::sleep(MOMENT);
        let accept_all = |listener: &TcpListener| listener.incoming().map_while(Result::ok).count();
        let counts = [&first, &second].map(accept_all);
        say(counts.iter().sum::<usize>() == clients.len());
        say(counts.contains(&0));

        drop(first);
        show(TcpStream::connect(address).map(drop));
        drop(second);
        show(TcpStream::connect(address).map(drop));
    });
}

fn count_datagrams(socket: &UdpSocket) -> usize {
    iter::from_fn(|| socket.recv(&mut [0]).ok()).count()
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn udp_sockets_on_one_port_share_the_datagrams() {
    assert_as_on_linux(|| {
        let first = UdpSocket::from(sharing_socket(SockType::Datagram, 0));
        let address = first.local_addr().unwrap();
        let second = UdpSocket::from(sharing_socket(SockType::Datagram, address.port()));
        show(UdpSocket::bind(address).map(drop));

        let senders = Vec::from_iter((0..40).map(|_| UdpSocket::bind("127.0.0.1:0").unwrap()));
        for sender in &senders {
            sender.send_to(b"x", address).unwrap();
        }
        thread::sleep(MOMENT);
        let counts = [&first, &second].map(count_datagrams);
        say(counts.iter().sum::<usize>() == senders.len());
        say(counts.contains(&0));
    });
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_connected_socket_on_a_shared_port_gets_only_the_datagrams_of_its_peer() {
    assert_as_on_linux(|| {
        let unconnected = UdpSocket::from(sharing_socket(SockType::Datagram, 0));
        let address = unconnected.local_addr().unwrap();
        let connected = UdpSocket::from(sharing_socket(SockType::Datagram, address.port()));
        let senders = Vec::from_iter((0..20).map(|_| UdpSocket::bind("127.0.0.1:0").unwrap()));
        connected.connect(senders[0].local_addr().unwrap()).unwrap();
        for sender in &senders {
            sender.send_to(b"x", address).unwrap();
        }
        thread::sleep(MOMENT);
        say(format!("{:?}", [&unconnected, &connected].map(count_datagrams)));
    });
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_slow_reader_blocks_the_writer() {
    assert_as_on_linux(|| {
        let [mut client, server] = connection();
        let writer = thread::spawn(move || client.write_all(&vec![7; 16 << 20]));
        thread::sleep(MOMENT);
        say(writer.is_finished());
        show(io::copy(&mut io::BufReader::with_capacity(1 << 20, server), &mut io::sink()));
        show(writer.join().unwrap());
    });
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn an_edge_triggered_epoll_reports_each_event_once() {
    assert_as_on_linux(|| {
        let [mut client, mut server] = connection();
        let epoll = Epoll::new(EpollCreateFlags::empty()).unwrap();
        let wanted = EpollFlags::EPOLLIN | EpollFlags::EPOLLRDHUP | EpollFlags::EPOLLET;
        epoll.add(&server, EpollEvent::new(wanted, 0)).unwrap();
        let report = || {
            let mut events = [EpollEvent::empty()];
            epoll.wait(&mut events, PollTimeout::try_from(MOMENT).unwrap()).unwrap();
            say(format!("{:?}", events[0].events()));
        };
        for _ in 0..2 {
            report();
            client.write_all(b"x").unwrap();
            report();
        }
        show(server.read(&mut [0; 9]));
        drop(client);
        report();
    });
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_connection_lives_until_its_last_descriptor_closes() {
    assert_as_on_linux(|| {
        let [client, server] = connection();
        let script = ["-c", "sleep 0.1; echo from the child"];
        let mut child =
            Command::new("sh").args(script).stdout(OwnedFd::from(server)).spawn().unwrap();
        show(io::read_to_string(client));
        child.wait().unwrap();
    });
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn datagrams_keep_their_bounds_and_their_sender() {
    assert_as_on_linux(|| {
        let [one, other] = [(); 2].map(|()| UdpSocket::bind("127.0.0.1:0").unwrap());
        let mut buffer = [0; 4];
        for text in ["too long", "", "ok"] {
            one.send_to(text.as_bytes(), other.local_addr().unwrap()).unwrap();
            let (count, sender) = other.recv_from(&mut buffer).unwrap();
            say(format!("{:?} {}", &buffer[..count], sender == one.local_addr().unwrap()));
        }
        other.set_nonblocking(true).unwrap();
        show(other.recv(&mut buffer));
    });
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn processes_of_one_host_can_use_unix_sockets() {
    assert_as_on_linux(|| {
        let listener = UnixListener::bind("socket").unwrap();
        thread::spawn(|| {
            thread::sleep(MOMENT);
            UnixStream::connect("socket").unwrap().write_all(b"local").unwrap();
        });
        show(io::read_to_string(listener.accept().unwrap().0));
        show(std::fs::remove_file("socket"));
    });
}

/// n2 sends a byte each second. n1 says the second at which each arrives, or the error.
fn send_ticks() {
    if uname().unwrap().nodename() == "n2" {
        let mut stream = TcpListener::bind("0.0.0.0:7").unwrap().accept().unwrap().0;
        loop {
            thread::sleep(Duration::from_secs(1));
            stream.write_all(b"t").unwrap();
        }
    }
    let start = Instant::now();
    thread::sleep(MOMENT);
    let mut stream = TcpStream::connect("n2:7").unwrap();
    loop {
        match stream.read(&mut [0]) {
            Ok(1) => say(start.elapsed().as_secs()),
            end => return show(end),
        }
    }
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_partition_delays_a_stream_without_loss() {
    let mut cluster = guest(send_ticks);
    cluster.hosts = 2;
    let mut run = cluster.start(0);
    run.until_ms(1_500);
    run.sim.inject(Fault::Cut(vec![(OTHER, HOST)].into()));
    run.until_ms(4_500);
    assert_eq!(run.lines(), ["1"]);
    run.sim.heal();
    run.until_ms(9_500);
    assert_eq!(run.lines().len(), 9);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_peer_notices_a_kill_but_not_a_power_failure() {
    let mut cluster = guest(send_ticks);
    cluster.hosts = 2;
    for (model, expected) in
        [(CrashModel::Process, &["1", "Ok(0)"][..]), (CrashModel::Strict, &["1"])]
    {
        let mut run = cluster.start(0);
        run.until_ms(1_500);
        run.sim.inject(Fault::Crash(OTHER, Some(model)));
        run.until_ms(9_500);
        assert_eq!(run.lines(), expected);
    }
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn the_list_of_interfaces_has_the_address_of_the_host() {
    let cluster = guest(|| {
        for interface in nix::ifaddrs::getifaddrs().unwrap() {
            if let Some(address) = interface.address.as_ref().and_then(|any| any.as_sockaddr_in()) {
                say(address.ip());
            }
        }
    });
    assert_eq!(cluster.run(0).lines(), ["127.0.0.1", "10.0.0.1"]);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn only_the_names_of_hosts_resolve() {
    let cluster = guest(|| {
        for name in ["n1:1", "localhost:1", "example.com:1"] {
            say(format!("{:?}", name.to_socket_addrs().ok().map(Vec::from_iter)));
        }
    });
    assert_eq!(cluster.run(0).lines(), ["Some([10.0.0.1:1])", "Some([127.0.0.1:1])", "None"]);
}
