//! Small programs for the tests.

use std::time::Duration;

use seedbed::tokio::{Result, Sim};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

pub fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

/// Adds hosts that run nothing.
pub fn add_hosts(sim: Sim, names: &[&str]) {
    for name in names {
        sim.client(name, async {});
    }
}

/// Answers each connection with the next number. It forgets the count in a crash.
pub async fn counter() -> Result {
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    println!("the counter listens");
    for number in 1.. {
        let _ = listener.accept().await?.0.write_u32(number).await;
    }
    Ok(())
}

pub async fn next_number() -> Result<u32> {
    let request = async { TcpStream::connect("server:80").await?.read_u32().await };
    Ok(tokio::time::timeout(ms(500), request).await??)
}
