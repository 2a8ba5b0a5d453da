//! Streams, datagrams and shared ports.

use std::io::{self, Read as _, Write as _};
use std::iter;
use std::net::{Shutdown, TcpListener, TcpStream, UdpSocket};
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::Duration;

use nix::poll::PollTimeout;
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags};
use nix::sys::socket::{self, AddressFamily, Backlog, SockFlag, SockType, SockaddrIn, sockopt};

use crate::harness::Transcript;

subjects![
    a_half_closed_connection_still_carries_the_reply,
    errors_of_connections,
    listeners_share_a_port_until_the_last_one_closes,
    udp_sockets_on_one_port_share_the_datagrams,
    a_connected_socket_on_a_shared_port_gets_only_the_datagrams_of_its_peer,
    a_slow_reader_blocks_the_writer,
    an_edge_triggered_epoll_reports_each_event_once,
    a_connection_lives_until_its_last_descriptor_closes,
    datagrams_keep_their_bounds_and_their_sender,
    processes_of_one_host_can_use_unix_sockets
];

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

fn a_half_closed_connection_still_carries_the_reply(
    log: &mut Transcript,
    _: &Path,
) -> io::Result<()> {
    let [mut client, mut server] = connection();
    client.write_all(b"question")?;
    client.shutdown(Shutdown::Write)?;
    log.result(client.write(b"more"));
    log.result(server.peek(&mut [0; 3]));
    log.result(io::read_to_string(&server));
    server.write_all(b"answer")?;
    drop(server);
    log.result(io::read_to_string(&client));
    Ok(())
}

fn errors_of_connections(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let address = listener.local_addr()?;
    log.result(TcpListener::bind(address).map(drop));
    drop(listener);
    log.result(TcpStream::connect(address).map(drop));
    log.result(TcpStream::connect_timeout(&address, MOMENT).map(drop));

    let [mut client, server] = connection();
    client.set_read_timeout(Some(MOMENT))?;
    log.result(client.read(&mut [0]));
    client.write_all(b"unread")?;
    thread::sleep(MOMENT);
    drop(server);
    thread::sleep(MOMENT);
    log.result(client.read(&mut [0]));
    log.result(client.write(b"late"));
    Ok(())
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

fn listeners_share_a_port_until_the_last_one_closes(
    log: &mut Transcript,
    _: &Path,
) -> io::Result<()> {
    let first = sharing_listener(0);
    let address = first.local_addr()?;
    let second = sharing_listener(address.port());
    log.result(TcpListener::bind(address).map(drop));

    let clients = Vec::from_iter((0..40).map(|_| TcpStream::connect(address).unwrap()));
    thread::sleep(MOMENT);
    let accept_all = |listener: &TcpListener| listener.incoming().map_while(Result::ok).count();
    let counts = [&first, &second].map(accept_all);
    log.text(counts.iter().sum::<usize>() == clients.len());
    log.text(counts.contains(&0));

    drop(first);
    log.result(TcpStream::connect(address).map(drop));
    drop(second);
    log.result(TcpStream::connect(address).map(drop));
    Ok(())
}

fn count_datagrams(socket: &UdpSocket) -> usize {
    iter::from_fn(|| socket.recv(&mut [0]).ok()).count()
}

fn udp_sockets_on_one_port_share_the_datagrams(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let first = UdpSocket::from(sharing_socket(SockType::Datagram, 0));
    let address = first.local_addr()?;
    let second = UdpSocket::from(sharing_socket(SockType::Datagram, address.port()));
    log.result(UdpSocket::bind(address).map(drop));

    let senders = Vec::from_iter((0..40).map(|_| UdpSocket::bind("127.0.0.1:0").unwrap()));
    for sender in &senders {
        sender.send_to(b"x", address)?;
    }
    thread::sleep(MOMENT);
    let counts = [&first, &second].map(count_datagrams);
    log.text(counts.iter().sum::<usize>() == senders.len());
    log.text(counts.contains(&0));
    Ok(())
}

fn a_connected_socket_on_a_shared_port_gets_only_the_datagrams_of_its_peer(
    log: &mut Transcript,
    _: &Path,
) -> io::Result<()> {
    let unconnected = UdpSocket::from(sharing_socket(SockType::Datagram, 0));
    let address = unconnected.local_addr()?;
    let connected = UdpSocket::from(sharing_socket(SockType::Datagram, address.port()));
    let senders = Vec::from_iter((0..20).map(|_| UdpSocket::bind("127.0.0.1:0").unwrap()));
    connected.connect(senders[0].local_addr()?)?;
    for sender in &senders {
        sender.send_to(b"x", address)?;
    }
    thread::sleep(MOMENT);
    log.value([&unconnected, &connected].map(count_datagrams));
    Ok(())
}

fn a_slow_reader_blocks_the_writer(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let [mut client, server] = connection();
    let writer = thread::spawn(move || client.write_all(&vec![7; 16 << 20]));
    thread::sleep(MOMENT);
    log.text(writer.is_finished());
    log.result(io::copy(&mut io::BufReader::with_capacity(1 << 20, server), &mut io::sink()));
    log.result(writer.join().unwrap());
    Ok(())
}

fn an_edge_triggered_epoll_reports_each_event_once(
    log: &mut Transcript,
    _: &Path,
) -> io::Result<()> {
    let [mut client, mut server] = connection();
    let epoll = Epoll::new(EpollCreateFlags::empty())?;
    let wanted = EpollFlags::EPOLLIN | EpollFlags::EPOLLRDHUP | EpollFlags::EPOLLET;
    epoll.add(&server, EpollEvent::new(wanted, 0))?;
    let report = || {
        let mut events = [EpollEvent::empty()];
        epoll.wait(&mut events, PollTimeout::try_from(MOMENT).unwrap()).unwrap();
        log.value(events[0].events());
    };
    for _ in 0..2 {
        report();
        client.write_all(b"x")?;
        report();
    }
    log.result(server.read(&mut [0; 9]));
    drop(client);
    report();
    Ok(())
}

fn a_connection_lives_until_its_last_descriptor_closes(
    log: &mut Transcript,
    _: &Path,
) -> io::Result<()> {
    let [client, server] = connection();
    let script = ["-c", "sleep 0.1; echo from the child"];
    let mut child = Command::new("sh").args(script).stdout(OwnedFd::from(server)).spawn()?;
    log.result(io::read_to_string(client));
    child.wait()?;
    Ok(())
}

fn datagrams_keep_their_bounds_and_their_sender(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let [one, other] = [(); 2].map(|()| UdpSocket::bind("127.0.0.1:0").unwrap());
    let mut buffer = [0; 4];
    for text in ["too long", "", "ok"] {
        one.send_to(text.as_bytes(), other.local_addr()?)?;
        let (count, sender) = other.recv_from(&mut buffer)?;
        log.text(format!("{:?} {}", &buffer[..count], sender == one.local_addr()?));
    }
    other.set_nonblocking(true)?;
    log.result(other.recv(&mut buffer));
    Ok(())
}

fn processes_of_one_host_can_use_unix_sockets(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let listener = UnixListener::bind("socket")?;
    thread::spawn(|| {
        thread::sleep(MOMENT);
        UnixStream::connect("socket").unwrap().write_all(b"local").unwrap();
    });
    log.result(io::read_to_string(listener.accept()?.0));
    log.result(std::fs::remove_file("socket"));
    Ok(())
}
