//! The errors and options of TCP, UDP, socket pairs and pipes.

use std::io::{self, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::raw::{settle, tcp_pair};
use crate::harness::Transcript;

subjects![
    tcp_errors,
    tcp_streams,
    tcp_resets,
    tcp_back_pressure,
    udp,
    options,
    shared_ports,
    pairs_and_pipes
];

const ANY_PORT: &str = "127.0.0.1:0";

fn tcp_errors(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let listener = TcpListener::bind(ANY_PORT)?;
    let address = listener.local_addr()?;
    log.outcome(TcpListener::bind(address));
    listener.set_nonblocking(true)?;
    log.outcome(listener.accept());
    log.outcome(TcpStream::connect_timeout(&address, Duration::from_secs(5)));
    // No server listens on the port of the obsolete `tcpmux`.
    log.outcome(TcpStream::connect("127.0.0.1:1"));
    log.outcome(TcpStream::connect_timeout(&([127, 0, 0, 1], 1).into(), Duration::from_secs(5)));
    Ok(())
}

fn tcp_streams(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let (mut client, mut server) = tcp_pair()?;
    log.value(client.local_addr()? == server.peer_addr()?);
    server.set_read_timeout(Some(Duration::from_millis(20)))?;
    log.result(server.read(&mut [0; 4]));
    log.result(client.write(b"hello"));
    log.result(client.shutdown(Shutdown::Write));
    log.result(client.write(b"late"));
    settle();
    log.result(server.peek(&mut [0; 3]));
    log.result(io::read_to_string(&server));
    log.result(server.try_clone()?.write(b"reply"));
    drop(server);
    log.result(io::read_to_string(&client));
    log.result(client.shutdown(Shutdown::Both));
    Ok(())
}

fn tcp_resets(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let (mut client, server) = tcp_pair()?;
    client.write_all(b"unread")?;
    settle();
    drop(server);
    settle();
    log.result(client.read(&mut [0; 4]));
    log.result(client.read(&mut [0; 4]));
    log.result(client.write(b"x"));
    log.outcome(client.peer_addr());

    let (mut client, server) = tcp_pair()?;
    drop(server);
    settle();
    log.result(client.write(b"first"));
    settle();
    log.result(client.write(b"second"));
    Ok(())
}

#[tokio::main]
async fn tcp_back_pressure(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let listener = tokio::net::TcpListener::bind(ANY_PORT).await?;
    let address = format!("localhost:{}", listener.local_addr()?.port());
    let mut client = tokio::net::TcpStream::connect(address).await?;
    let (mut server, _) = listener.accept().await?;
    let sent: Vec<u8> = (0..32 << 20).map(|index: u32| (index % 251) as u8).collect();
    let expected = sent.clone();
    let writer = tokio::spawn(async move { client.write_all(&sent).await });
    tokio::time::sleep(Duration::from_millis(100)).await;
    log.value(writer.is_finished());
    let mut received = Vec::new();
    log.result(server.read_to_end(&mut received).await);
    log.value(received == expected);
    Ok(())
}

fn udp(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let (first, second) = (UdpSocket::bind(ANY_PORT)?, UdpSocket::bind(ANY_PORT)?);
    let address = second.local_addr()?;
    log.outcome(UdpSocket::bind(address));
    log.result(first.send(b"x"));
    log.result(first.send_to(&vec![0; 70_000], address));
    log.result(first.send_to(b"truncated", address));
    settle();
    log.result(first.connect(address).and_then(|()| first.send(b"")));
    log.result(second.peek(&mut [0; 20]));
    let (count, from) = second.recv_from(&mut [0; 4])?;
    log.value((count, from == first.local_addr()?));
    log.result(second.recv(&mut [0; 4]));
    second.set_nonblocking(true)?;
    log.result(second.recv(&mut [0; 4]));
    Ok(())
}

fn options(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let (client, _server) = tcp_pair()?;
    log.result(client.nodelay());
    log.result(client.set_nodelay(true).and_then(|()| client.nodelay()));
    log.result(client.read_timeout());
    client.set_write_timeout(Some(Duration::from_secs(3)))?;
    log.result(client.write_timeout());
    log.result(client.set_ttl(9).and_then(|()| client.ttl()));
    log.result(client.take_error());
    Ok(())
}

fn sharing_listener(address: SocketAddr) -> io::Result<tokio::net::TcpListener> {
    let socket = tokio::net::TcpSocket::new_v4()?;
    socket.set_reuseport(true)?;
    socket.bind(address)?;
    socket.listen(8)
}

#[tokio::main]
async fn shared_ports(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let first = sharing_listener(([127, 0, 0, 1], 0).into())?;
    let address = first.local_addr()?;
    let second = sharing_listener(address)?;
    log.outcome(TcpListener::bind(address));
    drop(first);
    log.outcome(tokio::net::TcpStream::connect(address).await);
    log.outcome(second.accept().await);
    drop(second);
    log.outcome(tokio::net::TcpStream::connect(address).await);
    Ok(())
}

fn pairs_and_pipes(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let (mut first, mut second) = UnixStream::pair()?;
    log.result(first.write(b"over"));
    log.result(first.shutdown(Shutdown::Write));
    log.result(io::read_to_string(&second));
    first.set_nonblocking(true)?;
    log.result(first.read(&mut [0; 4]));
    log.result(first.shutdown(Shutdown::Read).and_then(|()| first.read(&mut [0; 4])));
    drop(first);
    log.result(second.write(b"back"));

    let (mut reader, mut writer) = io::pipe()?;
    let sender = std::thread::spawn(move || writer.write(&[7; 200_000]));
    log.result(reader.read_to_end(&mut Vec::new()));
    log.result(sender.join().unwrap());
    Ok(())
}
