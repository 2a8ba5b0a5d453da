//! A server that hands out numbered tickets, and its client. This is ordinary tokio code.
//!
//! A request is one line with an id, and its answer is one line with a number. The server logs each
//! id, so a repeated request gets the same number.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tokio::fs::{self, File};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Mutex;

const TIMEOUT: Duration = Duration::from_secs(2);

/// Answers requests, and keeps its log in `folder`.
pub async fn serve(address: &str, folder: &Path) -> io::Result<()> {
    let listener = TcpListener::bind(address).await?;
    let folder = Arc::new(Mutex::new(folder.to_owned()));
    loop {
        let (stream, _) = listener.accept().await?;
        let folder = folder.clone();
        tokio::spawn(async move {
            let mut stream = BufReader::new(stream);
            let id = read_line(&mut stream).await?;
            let number = number_of(&id, &folder.lock().await).await?;
            stream.write_all(format!("{number}\n").as_bytes()).await
        });
    }
}

/// Returns the position of the id in the log, which is durable by then.
async fn number_of(id: &str, folder: &Path) -> io::Result<usize> {
    let (path, temporary) = (folder.join("log"), folder.join("log.new"));
    let log = match fs::read_to_string(&path).await {
        Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
        log => log?,
    };
    let mut ids: Vec<&str> = log.lines().collect();
    let number = ids.iter().position(|known| *known == id).unwrap_or(ids.len());
    if number == ids.len() {
        ids.push(id);
    }
    fs::write(&temporary, ids.join("\n")).await?;
    File::open(&temporary).await?.sync_all().await?;
    fs::rename(temporary, path).await?;
    File::open(folder).await?.sync_all().await?;
    Ok(number)
}

/// Makes one attempt to get a ticket.
pub async fn take(address: &str, id: &str) -> io::Result<usize> {
    let attempt = async {
        let mut stream = BufReader::new(TcpStream::connect(address).await?);
        stream.write_all(format!("{id}\n").as_bytes()).await?;
        read_line(&mut stream).await?.parse().map_err(io::Error::other)
    };
    tokio::time::timeout(TIMEOUT, attempt).await?
}

async fn read_line(stream: &mut BufReader<TcpStream>) -> io::Result<String> {
    let mut line = String::new();
    stream.read_line(&mut line).await?;
    line.strip_suffix('\n').map(str::to_owned).ok_or(io::ErrorKind::UnexpectedEof.into())
}
