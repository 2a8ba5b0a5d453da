//! Datagrams between hosts.

use std::io::ErrorKind::PermissionDenied;
use std::net::Ipv4Addr;

use seedbed::tokio::{Result, Sim};
use tokio::net::UdpSocket;

use super::{SECOND, error_of, hangs};

const GROUP: Ipv4Addr = Ipv4Addr::new(239, 4, 5, 6);

/// Joins the group, and answers each datagram with the number of datagrams since the boot.
async fn count(port: u16) -> Result {
    let socket = UdpSocket::bind(("0.0.0.0", port)).await?;
    socket.join_multicast_v4(GROUP, Ipv4Addr::UNSPECIFIED)?;
    for number in 1..=u8::MAX {
        let (_, sender) = socket.recv_from(&mut [0]).await?;
        socket.send_to(&[number], sender).await?;
    }
    Ok(())
}

/// The first byte of each datagram, until the socket stays silent.
async fn drain(socket: &UdpSocket) -> Vec<u8> {
    let mut bytes = Vec::new();
    while !hangs(socket.readable()).await {
        let mut buffer = [0];
        if socket.try_recv(&mut buffer).is_ok() {
            bytes.push(buffer[0]);
        }
    }
    bytes
}

async fn ask(socket: &UdpSocket, address: impl tokio::net::ToSocketAddrs) -> Result<Vec<u8>> {
    socket.send_to(&[0], address).await?;
    Ok(drain(socket).await)
}

#[seedbed::test(seeds = 2)]
async fn faults_drop_or_hold_datagrams(sim: Sim) -> Result {
    sim.host("server", || count(9)).await;
    let alice = async move {
        let socket = UdpSocket::bind("0.0.0.0:0").await?;
        assert_eq!(ask(&socket, "server:9").await?, [1]);
        sim.partition("alice", "server");
        assert!(ask(&socket, "server:9").await?.is_empty());
        sim.repair("alice", "server");
        sim.hold("alice", "server");
        assert!(ask(&socket, "server:9").await?.is_empty());
        sim.release("alice", "server");
        assert_eq!(drain(&socket).await, [2]);
        sim.bounce("server").await;
        assert_eq!(ask(&socket, "server:9").await?, [1]);
        Ok(())
    };
    sim.try_client("alice", alice).await
}

#[seedbed::test(seeds = 2)]
async fn broadcast_and_multicast_reach_one_port(sim: Sim) -> Result {
    for (name, port) in [("first", 9), ("second", 9), ("other", 10)] {
        sim.host(name, move || count(port)).await;
    }
    let socket = UdpSocket::bind("0.0.0.0:11").await?;
    assert_eq!(error_of(socket.send_to(&[0], "255.255.255.255:9").await), PermissionDenied);
    socket.set_broadcast(true)?;
    assert_eq!(ask(&socket, "255.255.255.255:9").await?, [1, 1]);
    assert_eq!(ask(&socket, (GROUP, 9)).await?, [2, 2]);

    socket.join_multicast_v4(GROUP, Ipv4Addr::UNSPECIFIED)?;
    for loops in [false, true] {
        socket.set_multicast_loop_v4(loops)?;
        assert_eq!(ask(&socket, (GROUP, 11)).await? == [0], loops);
    }
    socket.leave_multicast_v4(GROUP, Ipv4Addr::UNSPECIFIED)?;
    assert!(ask(&socket, (GROUP, 11)).await?.is_empty());
    Ok(())
}

#[seedbed::test(seeds = 2)]
async fn a_receiver_clips_filters_and_overflows(sim: Sim) -> Result {
    let send = |from, byte: u8, times| {
        sim.try_client(from, async move {
            let socket = UdpSocket::bind("0.0.0.0:9").await?;
            for _ in 0..times {
                socket.writable().await?;
                socket.try_send_to(&[byte; 1400], (sim.lookup("test"), 9).into())?;
            }
            Ok(())
        })
    };
    let socket = UdpSocket::bind("0.0.0.0:9").await?;
    send("alice", 1, 300).await?;
    sim.sleep(SECOND).await;
    assert!((50..300).contains(&drain(&socket).await.len()));

    socket.connect("alice:9").await?;
    send("bob", 2, 1).await?;
    send("alice", 3, 1).await?;
    assert_eq!(drain(&socket).await, [3]);
    Ok(())
}
