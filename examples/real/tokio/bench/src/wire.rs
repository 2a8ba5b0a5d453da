//! Connections, and messages that begin with their length.

use std::io::Result;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
#[cfg(not(feature = "turmoil"))]
pub use tokio::net::{TcpListener, TcpStream};
#[cfg(feature = "turmoil")]
pub use turmoil::net::{TcpListener, TcpStream};

pub const TIMEOUT: Duration = Duration::from_secs(1);
/// The time that a client waits after each round.
pub const PAUSE: Duration = Duration::from_millis(50);

pub async fn send(stream: &mut TcpStream, body: &[u8]) -> Result<()> {
    let length = u32::try_from(body.len()).expect("a short message");
    let mut frame = length.to_be_bytes().to_vec();
    frame.extend_from_slice(body);
    stream.write_all(&frame).await?;
    stream.flush().await
}

pub async fn receive(stream: &mut TcpStream) -> Result<Vec<u8>> {
    let mut body = vec![0; stream.read_u32().await? as usize];
    stream.read_exact(&mut body).await?;
    Ok(body)
}

/// Tries until the server listens.
pub async fn connect(address: &str) -> Result<TcpStream> {
    loop {
        if let Ok(stream) = TcpStream::connect(address).await {
            stream.set_nodelay(true)?;
            return Ok(stream);
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}
