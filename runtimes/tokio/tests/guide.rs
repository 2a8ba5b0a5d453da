//! Examples of simulation tests. The README and docs/reference/simulation-tests.md show some of
//! them, and a test in `xtask` compares the texts.

#![cfg(has_runtime)]

use std::time::Duration;

use seedbed::tokio::{Result, Sim};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

/// Stores one byte. A request of 0 reads it, and any other request replaces it.
async fn serve() -> Result {
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    loop {
        let (mut stream, _) = listener.accept().await?;
        tokio::spawn(async move {
            if let value @ 1.. = stream.read_u8().await? {
                std::fs::write("/data/new", [value])?;
                std::fs::File::open("/data/new")?.sync_all()?;
                std::fs::rename("/data/new", "/data/value")?;
            }
            std::fs::File::open("/data")?.sync_all()?;
            stream.write_all(&std::fs::read("/data/value").unwrap_or(vec![0])).await
        });
    }
}

async fn put(value: u8) -> Result<u8> {
    let request = async {
        let mut stream = TcpStream::connect("server:80").await?;
        stream.write_u8(value).await?;
        stream.read_u8().await
    };
    Ok(tokio::time::timeout(Duration::from_secs(2), request).await??)
}

async fn get() -> Result<u8> {
    put(0).await
}

#[seedbed::test(seeds = 20)]
async fn a_write_survives(sim: Sim) -> Result {
    sim.host("server", serve).await;
    sim.client("alice", put(7)).await?;
    sim.partition("alice", "server");
    assert!(sim.client("alice", get()).await.is_err());
    sim.crash("server");
    sim.restart("server").await;
    assert_eq!(sim.client("bob", get()).await?, 7);
    Ok(())
}

#[seedbed::test(seeds = 20)]
async fn a_reboot_resets_an_open_connection(sim: Sim) -> Result {
    sim.host("server", serve).await;
    let alice = async move {
        let mut stream = TcpStream::connect("server:80").await?;
        sim.bounce("server").await;
        stream.write_u8(0).await?;
        assert!(stream.read_u8().await.is_err());
        Ok(())
    };
    sim.try_client("alice", alice).await
}

#[seedbed::test(seeds = 20)]
async fn the_body_watches_a_cluster(sim: Sim) -> Result {
    let (sender, mut booted) = tokio::sync::watch::channel(Vec::new());
    for name in ["a", "b", "c"] {
        let sender = sender.clone();
        sim.host(name, move || {
            let sender = sender.clone();
            async move {
                sender.send_modify(|addresses| addresses.push(sim.lookup(name)));
                serve().await
            }
        });
    }
    booted.wait_for(|addresses| addresses.len() == 3).await?;
    sim.bounce(["a", "b"]).await;
    assert_eq!(booted.borrow().len(), 5);
    Ok(())
}

#[seedbed::test(seeds = 20)]
async fn a_full_disk_keeps_the_old_value(sim: Sim) -> Result {
    use seedbed::tokio::Fault;

    sim.host("server", serve).await;
    sim.client("alice", put(1)).await?;
    let full = sim.inject(Fault::disk_full("server", 0));
    assert!(sim.client("alice", put(2)).await.is_err());
    full.end();
    assert_eq!(sim.client("alice", get()).await?, 1);
    Ok(())
}

#[seedbed::test(seeds = 20)]
async fn the_store_is_linearizable(sim: Sim) -> Result {
    use seedbed::models::{Register, RegisterOp, RegisterRet};
    use seedbed::tokio::sometimes;

    sim.host("server", serve).await;
    sim.random_faults();
    let history = sim.history(Register::new(0));
    for (name, values) in [("alice", 1..10), ("bob", 11..20)] {
        let history = history.clone();
        sim.client(name, async move {
            for value in values {
                let write = async { put(value).await.map(|_| RegisterRet::Done) };
                let written = history.record(RegisterOp::Write(value), write).await;
                sim.sleep(Duration::from_secs(1)).await;
                let read = async { get().await.map(RegisterRet::Value) };
                let read = history.record(RegisterOp::Read, read).await;
                sometimes!(written.is_err() && read.is_ok(), "a read follows a failed write");
            }
        });
    }
    sim.run().await;
    sim.heal().await;
    sim.client("alice", get()).await?;
    Ok(())
}

#[seedbed::test(seeds = 20)]
async fn a_write_survives_many_crashes(sim: Sim) -> Result {
    use seedbed::tokio::{RandomFaults, RandomKind};

    sim.host("server", serve).await;
    sim.client("alice", put(7)).await?;
    let crashes = RandomFaults::new().kinds([RandomKind::Crash]).on("server");
    sim.inject(crashes.lasting(Duration::from_secs(1)..=Duration::from_secs(3)));
    sim.sleep(Duration::from_secs(10)).await;
    sim.heal().await;
    assert_eq!(sim.client("alice", get()).await?, 7);
    Ok(())
}

#[seedbed::test(seeds = 20)]
async fn the_last_write_wins(sim: Sim) -> Result {
    let values = seedbed::tokio::draw(proptest::collection::vec(1..=255_u8, 1..10));
    sim.host("server", serve).await;
    for value in &values {
        sim.client("alice", put(*value)).await?;
    }
    assert_eq!(Some(&sim.client("alice", get()).await?), values.last());
    Ok(())
}
