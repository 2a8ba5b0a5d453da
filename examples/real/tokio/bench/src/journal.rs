//! Counters that survive crashes, because each new value goes to a log on disk before its answer.

use std::io::Result;
use std::sync::Arc;

use tokio::fs::{self, File, OpenOptions};
use tokio::io::AsyncWriteExt;
use tokio::sync::Mutex;
use tokio::time::{sleep, timeout};

use crate::wire::{PAUSE, TIMEOUT, TcpListener, TcpStream, connect, receive, send};

const LOG: &str = "/data/log";
/// A record has a key, a value, and the inverse of both, which reveals a torn write.
const RECORD_BYTES: usize = 10;

struct Counters {
    log: File,
    values: [u32; 256],
}

impl Counters {
    async fn recover() -> Result<Counters> {
        let log = OpenOptions::new().create(true).append(true).open(LOG).await?;
        File::open("/data").await?.sync_all().await?;
        let mut counters = Counters { log, values: [0; 256] };
        let mut length = 0;
        for record in fs::read(LOG).await?.as_chunks::<RECORD_BYTES>().0 {
            let [key, a, b, c, d, ..] = *record;
            let value = u32::from_be_bytes([a, b, c, d]);
            if record[..] != encode(key, value) {
                break;
            }
            counters.values[usize::from(key)] = value;
            length += RECORD_BYTES as u64;
        }
        counters.log.set_len(length).await?;
        counters.log.sync_data().await?;
        Ok(counters)
    }

    /// Returns the earlier value.
    async fn raise(&mut self, key: u8, value: u32) -> Result<u32> {
        let earlier = self.values[usize::from(key)];
        if value > earlier {
            self.log.write_all(&encode(key, value)).await?;
            self.log.sync_data().await?;
            self.values[usize::from(key)] = value;
        }
        Ok(earlier)
    }
}

fn encode(key: u8, value: u32) -> Vec<u8> {
    [&[key][..], &value.to_be_bytes(), &[!key], &(!value).to_be_bytes()].concat()
}

/// Serves on port 7000. A request is a key of one byte, followed by a value.
pub async fn serve() -> Result<()> {
    let counters = Arc::new(Mutex::new(Counters::recover().await?));
    let listener = TcpListener::bind("0.0.0.0:7000").await?;
    loop {
        let (stream, _) = listener.accept().await?;
        tokio::spawn(answer(stream, counters.clone()));
    }
}

async fn answer(mut stream: TcpStream, counters: Arc<Mutex<Counters>>) -> Result<()> {
    while let [key, a, b, c, d] = receive(&mut stream).await?[..] {
        let earlier = counters.lock().await.raise(key, u32::from_be_bytes([a, b, c, d])).await?;
        send(&mut stream, &earlier.to_be_bytes()).await?;
    }
    Ok(())
}

/// Raises its own counter in each round, and tries until that succeeds.
pub async fn client(key: u8, server: String, rounds: u32) {
    let mut connection = None;
    for value in 1..=rounds {
        loop {
            let attempt = timeout(TIMEOUT, raise(&mut connection, &server, key, value)).await;
            sleep(PAUSE).await;
            if let Ok(Ok(earlier)) = attempt {
                assert!(earlier + 1 >= value, "the server has lost an acknowledged value");
                break;
            }
        }
    }
}

/// Keeps the connection only after a success.
async fn raise(kept: &mut Option<TcpStream>, server: &str, key: u8, value: u32) -> Result<u32> {
    let mut stream = match kept.take() {
        Some(stream) => stream,
        None => connect(server).await?,
    };
    send(&mut stream, &[&[key][..], &value.to_be_bytes()].concat()).await?;
    let answer = receive(&mut stream).await?;
    *kept = Some(stream);
    Ok(u32::from_be_bytes(answer.try_into().expect("an answer has four bytes")))
}
