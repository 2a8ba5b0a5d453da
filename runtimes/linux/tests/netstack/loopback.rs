//! Applies the same calls to simulated sockets and to real ones on 127.0.0.1, and compares them.
//!
//! A real call can come before the packets of an earlier call have been processed. A sequence that
//! differs is therefore repeated with longer pauses, and fails only if it still differs.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::time::Duration;

use seedbed_linux::netstack::SocketError;
use seedbed_sim::rng::{Purpose, Streams};
use seedbed_sim::runtime::net::SocketKind;

use crate::machines::{Machines, address};
use crate::world::N1;

#[derive(Clone, Copy, Debug)]
enum Call {
    Write(&'static [u8]),
    Read(usize),
    Peek(usize),
    Shutdown(Shutdown),
    TakeError,
    PeerAddress,
    Close,
}

const CALLS: [Call; 12] = [
    Call::Write(b"a"),
    Call::Write(b"bcd"),
    Call::Write(b"efghi"),
    Call::Read(2),
    Call::Read(64),
    Call::Read(64),
    Call::Peek(3),
    Call::Shutdown(Shutdown::Write),
    Call::Shutdown(Shutdown::Read),
    Call::TakeError,
    Call::PeerAddress,
    Call::Close,
];

#[derive(Clone, Copy, Debug)]
struct ComparedCall {
    /// 0 for the client, and 1 for the server.
    side: usize,
    call: Call,
}

/// The bytes that a call has read or written.
type Outcome = Result<Vec<u8>, ErrorKind>;

fn simulated(steps: &[ComparedCall]) -> Vec<Outcome> {
    let mut machines = Machines::new();
    let listener = machines.listen(N1, "127.0.0.1:80", 8);
    let client = machines.connect(N1, "127.0.0.1:80");
    let ends = [client, machines.on(N1, |sockets| sockets.accept(listener)).unwrap()];
    let apply = |&ComparedCall { side, call }: &ComparedCall| {
        let (id, mut buffer) = (ends[side], [0; 64]);
        let count = machines.on(N1, |sockets| match call {
            Call::Write(bytes) => sockets.write(id, bytes),
            Call::Read(count) => sockets.read(id, &mut buffer[..count]),
            Call::Peek(count) => sockets.peek_from(id, &mut buffer[..count]).map(|found| found.0),
            Call::Shutdown(how) => sockets.shutdown(id, how).map(|()| 0),
            Call::TakeError => sockets.take_error(id).map_or(Ok(0), Err),
            Call::PeerAddress => sockets.peer_address(id).map(|_| 0),
            Call::Close => {
                sockets.close(id);
                Ok(0)
            }
        });
        count.map(|count| buffer[..count].to_vec()).map_err(SocketError::kind)
    };
    steps.iter().map(apply).collect()
}

fn real(listener: &TcpListener, steps: &[ComparedCall], pause: Duration) -> Vec<Outcome> {
    let client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    let mut ends = [client, listener.accept().unwrap().0].map(|stream| {
        stream.set_nonblocking(true).unwrap();
        stream.set_nodelay(true).unwrap();
        Some(stream)
    });
    let apply = |&ComparedCall { side, call }: &ComparedCall| {
        std::thread::sleep(pause);
        let (stream, mut buffer) = (ends[side].as_mut().unwrap(), [0; 64]);
        let count = match call {
            Call::Write(bytes) => stream.write(bytes),
            Call::Read(count) => stream.read(&mut buffer[..count]),
            Call::Peek(count) => stream.peek(&mut buffer[..count]),
            Call::Shutdown(how) => stream.shutdown(how).map(|()| 0),
            Call::TakeError => stream.take_error().unwrap().map_or(Ok(0), Err),
            Call::PeerAddress => stream.peer_addr().map(|_| 0),
            Call::Close => {
                ends[side] = None;
                Ok(0)
            }
        };
        count.map(|count| buffer[..count].to_vec()).map_err(|error| error.kind())
    };
    steps.iter().map(apply).collect()
}

fn random_steps(seed: u64) -> Vec<ComparedCall> {
    let mut rng = Streams::new(seed).open(Purpose::Script, 0);
    let (mut steps, mut is_closed) = (Vec::new(), [false; 2]);
    for _ in 0..16 {
        let (side, call) = (rng.below(2) as usize, CALLS[rng.below(CALLS.len() as u64) as usize]);
        if !is_closed[side] {
            is_closed[side] = matches!(call, Call::Close);
            steps.push(ComparedCall { side, call });
        }
    }
    steps
}

#[test]
fn random_calls_on_a_stream_give_the_results_of_linux() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let mut errors = Vec::new();
    for seed in 0..2_000 {
        let steps = random_steps(seed);
        let expected = simulated(&steps);
        let mut found = Vec::new();
        for pause_ms in [0, 5, 50, 500] {
            found = real(&listener, &steps, Duration::from_millis(pause_ms));
            if found == expected {
                break;
            }
        }
        for (index, outcome) in found.iter().enumerate() {
            assert_eq!(expected[index], *outcome, "seed {seed}: {:?}", &steps[..=index]);
        }
        errors.extend(found.into_iter().filter_map(Result::err));
    }
    use ErrorKind::{BrokenPipe, ConnectionReset, NotConnected, WouldBlock};
    for kind in [BrokenPipe, ConnectionReset, NotConnected, WouldBlock] {
        assert!(errors.contains(&kind), "no sequence has caused {kind:?}");
    }
}

fn kind_of<T>(result: io::Result<T>) -> Option<ErrorKind> {
    result.err().map(|error| error.kind())
}

#[test]
fn listeners_give_the_errors_of_linux() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let local = listener.local_addr().unwrap();
    listener.set_nonblocking(true).unwrap();
    let mut expected = vec![kind_of(TcpListener::bind(local)), kind_of(listener.accept())];
    let mut unaccepted = TcpStream::connect(local).unwrap();
    // The client's port is in use, so no other test can start to listen on it.
    expected.push(kind_of(TcpStream::connect(unaccepted.local_addr().unwrap())));
    drop(listener);
    unaccepted.set_read_timeout(Some(Duration::from_secs(30))).unwrap();
    expected.push(kind_of(unaccepted.read(&mut [0])));

    let mut machines = Machines::new();
    let listener = machines.listen(N1, "127.0.0.1:80", 8);
    let mut found = machines.on(N1, |sockets| {
        let second = sockets.open(SocketKind::Tcp);
        vec![sockets.bind(second, address("127.0.0.1:80")).err(), sockets.accept(listener).err()]
    });
    let unaccepted = machines.connect(N1, "127.0.0.1:80");
    let refused = machines.connect(N1, "127.0.0.1:32768");
    found.push(machines.on(N1, |sockets| sockets.take_error(refused)));
    machines.on(N1, |sockets| sockets.close(listener));
    found.push(machines.on(N1, |sockets| sockets.read(unaccepted, &mut [0]).err()));
    let found: Vec<_> = found.into_iter().map(|error| error.map(SocketError::kind)).collect();
    assert_eq!(found, expected);
}

#[test]
fn datagrams_give_the_results_of_linux() {
    let real = UdpSocket::bind("127.0.0.1:0").unwrap();
    real.set_read_timeout(Some(Duration::from_secs(30))).unwrap();
    let SocketAddr::V4(local) = real.local_addr().unwrap() else { panic!("an IPv4 address") };
    let mut machines = Machines::new();
    let socket = machines.on(N1, |sockets| {
        let [socket, second] = [SocketKind::Udp; 2].map(|kind| sockets.open(kind));
        sockets.bind(socket, local).unwrap();
        let error = sockets.bind(second, local).err().map(SocketError::kind);
        assert_eq!(error, kind_of(UdpSocket::bind(local)));
        socket
    });
    for bytes in [&b"truncated"[..], b"", b"ab", &[7; 65_507], &[7; 65_508]] {
        let sent = machines.on(N1, |sockets| sockets.send_to(socket, bytes, local)).ok();
        assert_eq!(sent, real.send_to(bytes, local).ok());
        if sent.is_some() {
            let (mut found, mut expected) = ([0; 4], [0; 4]);
            let received = machines.on(N1, |sockets| sockets.receive_from(socket, &mut found));
            let (count, from) = received.unwrap();
            assert_eq!((count, from.into()), real.recv_from(&mut expected).unwrap());
            assert_eq!(found, expected);
        }
    }
}
