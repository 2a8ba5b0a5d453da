//! Connections between hosts.

use std::io::ErrorKind::{BrokenPipe, ConnectionRefused, ConnectionReset, WouldBlock};

use seedbed::tokio::{Result, Sim};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpSocket, TcpStream};

use super::{SECOND, error_of, hangs};

async fn echo() -> Result {
    let listener = TcpListener::bind("0.0.0.0:7").await?;
    loop {
        let (mut reader, mut writer) = listener.accept().await?.0.into_split();
        tokio::task::spawn_local(async move { tokio::io::copy(&mut reader, &mut writer).await });
    }
}

async fn round_trip(number: u64) -> Result {
    let mut stream = TcpStream::connect("server:7").await?;
    stream.write_u64(number).await?;
    assert_eq!(stream.read_u64().await?, number);
    Ok(())
}

/// Runs the two ends of one connection on the hosts `server` and `alice`.
async fn converse(
    sim: Sim,
    server: impl AsyncFnOnce(TcpStream) -> Result + 'static,
    alice: impl AsyncFnOnce(TcpStream) -> Result + 'static,
) -> Result {
    let listener = sim.client("server", TcpListener::bind("0.0.0.0:7")).await?;
    let server = sim.try_client("server", async move { server(listener.accept().await?.0).await });
    sim.try_client("alice", async { alice(TcpStream::connect("server:7").await?).await }).await?;
    server.await
}

/// Writes until the connection takes no further byte. Returns the number of bytes.
async fn fill(stream: &TcpStream) -> usize {
    let mut total = 0;
    while !hangs(stream.writable()).await {
        match stream.try_write(&[0; 50_000]) {
            Ok(count) => total += count,
            Err(error) => assert_eq!(error.kind(), WouldBlock),
        }
        assert!(total < 10_000_000, "the connection has no backpressure");
    }
    total
}

#[seedbed::test(seeds = 2)]
async fn clients_run_concurrently(sim: Sim) {
    sim.host("server", echo).await;
    for number in 0..4 {
        sim.client(format!("user-{number}"), round_trip(number));
    }
    sim.run().await;
}

#[seedbed::test(seeds = 2)]
async fn a_fault_delays_only_its_own_handshake(sim: Sim) -> Result {
    sim.host("server", echo).await;
    sim.client("alice", round_trip(1)).await?;
    sim.partition("alice", "server");
    assert!(sim.client("alice", hangs(TcpStream::connect("server:7"))).await);
    sim.repair("alice", "server");

    sim.hold("alice", "server");
    assert!(sim.client("alice", hangs(TcpStream::connect("server:7"))).await);
    sim.client("bob", round_trip(2)).await?;
    sim.release("alice", "server");
    sim.client("alice", round_trip(3)).await
}

#[seedbed::test(seeds = 2)]
async fn an_abandoned_handshake_is_never_accepted(sim: Sim) -> Result {
    let listener = sim.client("server", TcpListener::bind("0.0.0.0:7")).await?;
    let give_up = async move {
        sim.hold("alice", "server");
        assert!(hangs(TcpStream::connect("server:7")).await);
        sim.release("alice", "server");
    };
    sim.client("alice", give_up).await;
    assert!(sim.client("server", async move { hangs(listener.accept()).await }).await);
    Ok(())
}

#[seedbed::test(seeds = 2, latency = "20ms")]
async fn a_partition_stops_only_data_that_is_held(sim: Sim) -> Result {
    sim.host("server", echo).await;
    let alice = async move {
        let mut stream = TcpStream::connect("server:7").await?;
        for partition in [Sim::partition, Sim::partition_oneway] {
            sim.hold("alice", "server");
            stream.write_u8(1).await?;
            assert!(hangs(stream.read_u8()).await);
            partition(sim, "alice", "server");
            sim.release("alice", "server");
            assert!(hangs(stream.read_u8()).await);
            sim.repair("alice", "server");
            assert_eq!(stream.read_u8().await?, 1);
        }
        stream.write_u8(2).await?;
        // The echo is halfway back.
        sim.sleep(SECOND * 30 / 1000).await;
        sim.partition("alice", "server");
        assert_eq!(stream.read_u8().await?, 2);
        Ok(())
    };
    sim.try_client("alice", alice).await
}

#[seedbed::test(seeds = 2)]
async fn a_listener_queues_connections(sim: Sim) -> Result {
    let socket = TcpSocket::new_v4()?;
    socket.bind("0.0.0.0:7".parse()?)?;
    let listener = socket.listen(1)?;
    let connect = || TcpStream::connect("test:7");
    let read = move || async move { connect().await?.read_u8().await };

    // Linux queues one connection more than the backlog, even if its client has left.
    for is_full in [false, false, true] {
        assert_eq!(sim.client("alice", hangs(connect())).await, is_full);
        sim.sleep(SECOND).await;
    }
    for _ in 0..2 {
        assert_eq!(listener.accept().await?.0.read(&mut [0]).await?, 0);
    }

    let accepted = sim.client("alice", read());
    let (mut stream, _) = listener.accept().await?;
    let queued = sim.client("bob", read());
    sim.sleep(SECOND).await;
    drop(listener);
    assert_eq!(error_of(queued.await), ConnectionReset);
    assert_eq!(error_of(sim.client("bob", read()).await), ConnectionRefused);
    stream.write_u8(5).await?;
    assert_eq!(accepted.await?, 5);
    Ok(())
}

#[seedbed::test(seeds = 2)]
async fn reads_and_peeks_ignore_the_bounds_of_writes(sim: Sim) -> Result {
    let server = async |stream: TcpStream| {
        for part in ["abc", "", "defg"] {
            stream.writable().await?;
            assert_eq!(stream.try_write(part.as_bytes())?, part.len());
        }
        Ok(())
    };
    let alice = async move |mut stream: TcpStream| {
        sim.sleep(SECOND).await;
        for expected in ["", "ab", "cde", "fg"] {
            let mut buffers = [vec![0; expected.len()], vec![0; expected.len()]];
            assert_eq!(stream.peek(&mut buffers[0]).await?, expected.len());
            assert_eq!(stream.read(&mut buffers[1]).await?, expected.len());
            assert_eq!(buffers, [expected.as_bytes(); 2]);
        }
        Ok(())
    };
    converse(sim, server, alice).await
}

#[seedbed::test(seeds = 2)]
async fn a_shutdown_ends_one_direction(sim: Sim) -> Result {
    let server = async |mut stream: TcpStream| {
        let length = stream.read_to_end(&mut Vec::new()).await?;
        Ok(stream.write_u8(length.try_into()?).await?)
    };
    let alice = async |stream: TcpStream| {
        let (reader, mut writer) = stream.into_split();
        writer.write_all(b"four").await?;
        writer.shutdown().await?;
        assert_eq!(error_of(writer.write_u8(0).await), BrokenPipe);
        assert_eq!(reader.reunite(writer)?.read_u8().await?, 4);
        Ok(())
    };
    converse(sim, server, alice).await
}

#[seedbed::test(seeds = 2)]
async fn a_close_reaches_the_peer(sim: Sim) -> Result {
    let alice = async move |mut stream: TcpStream| {
        assert_eq!(stream.read(&mut [0]).await?, 0);
        stream.write_u8(0).await?;
        sim.sleep(SECOND).await;
        assert_eq!(error_of(stream.write_u8(0).await), BrokenPipe);
        Ok(())
    };
    converse(sim, async |_| Ok(()), alice).await?;

    // This server leaves the byte unread.
    let alice = async |mut stream: TcpStream| {
        stream.write_u8(0).await?;
        assert_eq!(error_of(stream.read_u8().await), ConnectionReset);
        Ok(())
    };
    converse(sim, async |stream| Ok(stream.peek(&mut [0]).await.map(drop)?), alice).await
}

#[seedbed::test(seeds = 2)]
async fn a_fault_causes_backpressure(sim: Sim) -> Result {
    for is_held in [true, false] {
        let server = async move |mut stream: TcpStream| {
            stream.write_u8(1).await?;
            sim.sleep(SECOND).await;
            stream.write_u8(2).await?;
            assert!(tokio::io::copy(&mut stream, &mut tokio::io::sink()).await? > 600_000);
            Ok(())
        };
        let alice = async move |mut stream: TcpStream| {
            stream.read_u8().await?;
            if is_held {
                sim.hold("alice", "server");
            } else {
                sim.partition_oneway("alice", "server");
            }
            fill(&stream).await;
            assert_eq!(hangs(stream.peek(&mut [0])).await, is_held);
            sim.heal().await;
            assert_eq!(stream.read_u8().await?, 2);
            Ok(stream.write_all(&vec![0; 600_000]).await?)
        };
        converse(sim, server, alice).await?;
    }
    Ok(())
}

#[seedbed::test(seeds = 2)]
async fn a_slow_reader_causes_backpressure(sim: Sim) -> Result {
    let listener = TcpListener::bind("0.0.0.0:7").await?;
    let write = || async {
        let mut stream = TcpStream::connect("test:7").await?;
        let total = fill(&stream).await;
        stream.write_u8(0).await?;
        std::io::Result::Ok(total + 1)
    };
    let read_late = async || {
        sim.sleep(5 * SECOND).await;
        listener.accept().await?.0.read_to_end(&mut Vec::new()).await
    };
    let remote = tokio::try_join!(sim.client("alice", write()), read_late())?;
    let local = tokio::try_join!(write(), read_late())?;
    for (written, read) in [remote, local] {
        assert_eq!(written, read);
    }
    Ok(())
}
