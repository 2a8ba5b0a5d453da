//! Each fault of lookups, connections, addresses and ports has its effect.

use std::io::ErrorKind;
use std::time::Duration;

use seedbed::RandomKind;
use seedbed::tokio::{Fault, RandomFaults, Result, Sim};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream, UdpSocket, lookup_host};
use tokio::time::timeout;

use crate::support::{counter, ms, next_number};

/// Echoes on the ports 80 and 81, over TCP and UDP.
async fn echo() -> Result {
    for port in [80, 81] {
        let listener = TcpListener::bind(("0.0.0.0", port)).await?;
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let (mut input, mut output) = stream.into_split();
                tokio::spawn(async move { tokio::io::copy(&mut input, &mut output).await });
            }
        });
        let socket = UdpSocket::bind(("0.0.0.0", port)).await?;
        tokio::spawn(async move {
            while let Ok((_, sender)) = socket.recv_from(&mut [0]).await {
                socket.send_to(b"x", sender).await.unwrap();
            }
        });
    }
    Ok(())
}

async fn ping(stream: &mut TcpStream) -> std::io::Result<u8> {
    stream.write_u8(1).await?;
    timeout(ms(500), stream.read_u8()).await?
}

/// Whether a port answers soon, over TCP and over UDP.
async fn answers(port: u16) -> Result<[bool; 2]> {
    let connection = timeout(ms(500), TcpStream::connect(("server", port))).await;
    let socket = UdpSocket::bind("0.0.0.0:0").await?;
    socket.send_to(b"x", ("server", port)).await?;
    Ok([connection.is_ok(), timeout(ms(500), socket.recv(&mut [0])).await.is_ok()])
}

async fn finds(name: &str) -> bool {
    lookup_host((name, 80)).await.is_ok()
}

#[seedbed::test(seeds = 2)]
async fn lookups_fail_only_on_the_chosen_host(sim: Sim) {
    sim.host("server", echo).await;
    let errors = sim.inject(Fault::dns_errors("test"));
    let error = TcpStream::connect("server:80").await.unwrap_err();
    assert!(error.to_string().contains("Temporary failure"), "{error}");
    assert!(finds("test").await && finds("localhost").await);
    assert!(sim.client("alice", finds("server")).await);
    errors.end();
    assert!(finds("server").await);
}

#[seedbed::test(seeds = 1)]
async fn a_slow_lookup_has_two_attempts_of_five_seconds(sim: Sim) {
    sim.host("server", echo).await;
    for (delay_s, lasts_s, expected) in
        [(3, 9, (true, 3)), (7, 9, (true, 7)), (30, 1, (true, 5)), (30, 9, (false, 10))]
    {
        let slow = Fault::dns_slow("test", Duration::from_secs(delay_s));
        let slow = sim.inject(slow.lasting(Duration::from_secs(lasts_s)));
        let start = sim.elapsed();
        assert_eq!((finds("server").await, (sim.elapsed() - start).as_secs()), expected);
        slow.end();
    }
}

#[seedbed::test(seeds = 2)]
async fn only_a_new_lookup_finds_a_new_address(sim: Sim) -> Result {
    sim.host("server", counter).await;
    let old = sim.lookup("server");
    sim.restart_with_new_address("server").await;
    assert_eq!(TcpStream::connect((old, 80)).await.unwrap_err().kind(), ErrorKind::HostUnreachable);
    assert_eq!(sim.reverse_lookup(old), None);
    assert_eq!(next_number().await?, 1);

    let second = sim.lookup("server");
    sim.inject(Fault::rolling_restart("server", ms(10), ms(0)).with_new_address());
    sim.sleep(ms(1000)).await;
    assert!(![old, second].contains(&sim.lookup("server")));
    assert_eq!(next_number().await?, 1);
    Ok(())
}

#[seedbed::test(seeds = 2)]
async fn a_connection_to_an_old_address_gets_no_reset(sim: Sim) -> Result {
    sim.host("server", echo).await;
    let mut stream = TcpStream::connect("server:80").await?;
    ping(&mut stream).await?;
    sim.inject(Fault::crash("server").with_new_address()).end().await;
    assert_eq!(ping(&mut stream).await.unwrap_err().kind(), ErrorKind::TimedOut);
    assert_eq!(answers(80).await?, [true; 2]);
    Ok(())
}

#[seedbed::test(seeds = 2)]
async fn a_reset_ends_only_the_connections_of_its_port(sim: Sim) -> Result {
    sim.host("server", echo).await;
    let mut first = TcpStream::connect("server:80").await?;
    let mut second = TcpStream::connect("server:81").await?;
    sim.inject(Fault::reset("server", "test").ports([80]));
    assert_eq!(first.read_u8().await.unwrap_err().kind(), ErrorKind::ConnectionReset);
    ping(&mut second).await?;
    assert_eq!(answers(80).await?, [true; 2]);
    Ok(())
}

#[seedbed::test(seeds = 2)]
async fn a_fault_on_one_port_spares_the_other(sim: Sim) -> Result {
    sim.host("server", echo).await;
    let flapping = Fault::isolate("server").flapping(ms(5000), ms(10));
    let cut_replies = Fault::partition_oneway("server", "test");
    for fault in [flapping, cut_replies, Fault::loss(1.0), Fault::delay(ms(600))] {
        let mut stream = TcpStream::connect("server:80").await?;
        let injected = sim.inject(fault.ports([80]));
        assert!(ping(&mut stream).await.is_err());
        assert_eq!([answers(80).await?, answers(81).await?], [[false; 2], [true; 2]]);
        injected.end();
        assert_eq!(stream.read_u8().await?, 1);
    }
    Ok(())
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "takes effect before the test ends")]
async fn a_fault_on_an_unused_port_proves_nothing(sim: Sim) {
    sim.host("server", counter).await;
    sim.inject(Fault::isolate("server").ports([8080]));
    next_number().await.unwrap();
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "(new address)")]
async fn random_faults_find_a_cached_address(sim: Sim) -> Result {
    sim.host("server", counter).await;
    let cached = sim.lookup("server");
    sim.inject(RandomFaults::new().kinds([RandomKind::NewAddress]).count(1..=1).during(ms(100)));
    sim.sleep(ms(2000)).await;
    TcpStream::connect((cached, 80)).await?;
    Ok(())
}
