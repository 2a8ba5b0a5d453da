//! Names, ports and interfaces, for both TCP and UDP.

use std::io::ErrorKind::{AddrInUse, AddrNotAvailable, ConnectionRefused, HostUnreachable};
use std::net::{IpAddr, SocketAddr};

use seedbed::tokio::{Result, Sim};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream, UdpSocket, UnixListener, UnixStream, lookup_host};

use super::{SECOND, error_of, hangs};

#[seedbed::test(seeds = 2)]
async fn names_resolve(sim: Sim) -> Result {
    sim.host("db.example", std::future::pending).await;
    let found = Vec::from_iter(lookup_host("db.example:5").await?);
    assert_eq!(found, [SocketAddr::new(sim.lookup("db.example"), 5)]);
    for wrong in ["cache:5", "db.example"] {
        assert!(lookup_host(wrong).await.is_err(), "{wrong}");
    }
    Ok(())
}

#[seedbed::test(seeds = 2)]
async fn a_port_has_one_owner() -> Result {
    for any in ["0.0.0.0", "::"] {
        let sockets = (TcpListener::bind((any, 0)).await?, UdpSocket::bind((any, 0)).await?);
        let (tcp, udp) = (sockets.0.local_addr()?, sockets.1.local_addr()?);
        for address in [tcp, udp] {
            assert_eq!(address.ip().to_string(), any);
            assert!((32_768..61_000).contains(&address.port()));
        }
        assert_eq!(error_of(TcpListener::bind(tcp).await), AddrInUse);
        assert_eq!(error_of(UdpSocket::bind(udp).await), AddrInUse);
        drop(sockets);
        TcpListener::bind(tcp).await?;
        UdpSocket::bind(udp).await?;
    }
    Ok(())
}

#[seedbed::test(seeds = 2)]
async fn an_address_without_a_host_is_unusable() -> Result {
    let unused = "10.9.9.9:5";
    assert_eq!(error_of(TcpListener::bind(unused).await), AddrNotAvailable);
    assert_eq!(error_of(UdpSocket::bind(unused).await), AddrNotAvailable);
    assert_eq!(error_of(TcpStream::connect(unused).await), HostUnreachable);
    assert!(!answers_udp(unused.parse()?).await?);
    Ok(())
}

/// Answers each connection and datagram with one byte.
async fn answer_on(address: SocketAddr) -> Result {
    let (tcp, udp) = (TcpListener::bind(address).await?, UdpSocket::bind(address).await?);
    let mut buffer = [0];
    loop {
        tokio::select! {
            accepted = tcp.accept() => accepted?.0.write(&[7]).await?,
            received = udp.recv_from(&mut buffer) => udp.send_to(&[7], received?.1).await?,
        };
    }
}

async fn answers_tcp(address: SocketAddr) -> Result<bool> {
    match TcpStream::connect(address).await {
        Err(error) if error.kind() == ConnectionRefused => Ok(false),
        stream => Ok(stream?.read_u8().await? == 7),
    }
}

async fn answers_udp(address: SocketAddr) -> Result<bool> {
    let socket = UdpSocket::bind(if address.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" }).await?;
    socket.send_to(&[0], address).await?;
    if hangs(socket.readable()).await {
        return Ok(false);
    }
    assert_eq!(socket.try_recv_from(&mut [0])?, (1, address));
    Ok(true)
}

#[seedbed::test(seeds = 2)]
async fn the_bound_address_decides_who_connects(sim: Sim) -> Result {
    for (server, bound, loopback, prefix) in [
        ("open4", "0.0.0.0", "127.0.0.1", ""),
        ("closed4", "127.0.0.1", "127.0.0.1", ""),
        ("open6", "::", "::1", "::ffff:"),
        ("closed6", "::1", "::1", "::ffff:"),
    ] {
        let bound: IpAddr = bound.parse()?;
        sim.host(server, move || answer_on((bound, 5).into())).await;
        let public = &*format!("{prefix}{}", sim.lookup(server));
        for (from, to) in [(server, loopback), (server, public), ("visitor", public)] {
            let expected = bound.is_unspecified() || to == loopback;
            let to = SocketAddr::new(to.parse()?, 5);
            assert_eq!(sim.client(from, answers_tcp(to)).await?, expected, "{from} to {to}");
            assert_eq!(sim.client(from, answers_udp(to)).await?, expected, "{from} to {to}");
        }
    }
    Ok(())
}

#[seedbed::test(seeds = 2, latency = "5s")]
async fn loopback_bypasses_the_network(sim: Sim) -> Result {
    let address = "127.0.0.1:5".parse()?;
    sim.host("server", move || answer_on(address)).await;
    let start = sim.elapsed();
    assert!(sim.client("server", answers_tcp(address)).await?);
    assert!(sim.client("server", answers_udp(address)).await?);
    assert!(sim.elapsed() - start < SECOND);
    Ok(())
}

#[seedbed::test(seeds = 2)]
async fn a_closed_connection_frees_its_port(sim: Sim) -> Result {
    sim.host("server", || answer_on(([0; 4], 5).into())).await;
    for closes_first in [false, true] {
        let mut stream = TcpStream::connect("server:5").await?;
        let local = stream.local_addr()?;
        if closes_first {
            stream.shutdown().await?;
        }
        stream.read_to_end(&mut Vec::new()).await?;
        assert_eq!(error_of(TcpListener::bind(local).await), AddrInUse);
        drop(stream);
        // The end that closes first holds its port in TIME_WAIT.
        sim.sleep(if closes_first { 61 * SECOND } else { SECOND }).await;
        TcpListener::bind(local).await?;
    }
    Ok(())
}

#[seedbed::test(seeds = 2)]
async fn unix_sockets_need_the_io_driver(sim: Sim) -> Result {
    let _listener = UnixListener::bind("/tmp/control")?;
    UnixStream::connect("/tmp/control").await?;

    sim.allow_panic("IO is disabled");
    let without_io = tokio::runtime::Builder::new_current_thread().build()?;
    let thread =
        std::thread::spawn(move || without_io.block_on(UnixStream::connect("/tmp/control")));
    assert!(thread.join().is_err());
    Ok(())
}
