//! A primary that copies each write to two backups before it answers.

use std::collections::BTreeMap;
use std::io::Result;

use tokio::sync::{mpsc, oneshot};
use tokio::time::{sleep, timeout};

use crate::wire::{PAUSE, TIMEOUT, TcpListener, TcpStream, connect, receive, send};

type Request = (Vec<u8>, oneshot::Sender<Vec<u8>>);

/// Serves on port 7000. A request is a key of one byte, followed by a value if it is a write.
pub async fn serve(backups: Vec<String>) -> Result<()> {
    let listener = TcpListener::bind("0.0.0.0:7000").await?;
    let (requests, queue) = mpsc::channel(64);
    tokio::spawn(store(backups, queue));
    loop {
        let (stream, _) = listener.accept().await?;
        stream.set_nodelay(true)?;
        tokio::spawn(answer(stream, requests.clone()));
    }
}

async fn answer(mut stream: TcpStream, requests: mpsc::Sender<Request>) -> Result<()> {
    loop {
        let (reply, answer) = oneshot::channel();
        requests.send((receive(&mut stream).await?, reply)).await.expect("the store runs");
        send(&mut stream, &answer.await.expect("the store answers")).await?;
    }
}

async fn store(addresses: Vec<String>, mut queue: mpsc::Receiver<Request>) -> Result<()> {
    let mut backups = Vec::new();
    for address in &addresses {
        backups.push(connect(address).await?);
    }
    let mut values = BTreeMap::new();
    while let Some((request, reply)) = queue.recv().await {
        if request.len() > 1 {
            for backup in &mut backups {
                send(backup, &request).await?;
            }
            for backup in &mut backups {
                timeout(TIMEOUT, receive(backup)).await??;
            }
            values.insert(request[0], request[1..].to_vec());
        }
        let _ = reply.send(values.get(&request[0]).cloned().unwrap_or_default());
    }
    Ok(())
}

/// Writes and reads its own key in each round, which takes eight messages.
pub async fn client(key: u8, primary: String, rounds: u32) -> Result<()> {
    let mut stream = connect(&primary).await?;
    for round in 0..rounds {
        let value = [round.to_le_bytes()[0]; 100];
        for request in [[&[key], &value[..]].concat(), vec![key]] {
            send(&mut stream, &request).await?;
            assert_eq!(timeout(TIMEOUT, receive(&mut stream)).await??, value);
        }
        sleep(PAUSE).await;
    }
    Ok(())
}
