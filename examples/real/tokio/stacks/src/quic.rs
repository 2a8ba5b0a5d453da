//! An echo service on quinn.

use std::net::SocketAddr;

use quinn::{ClientConfig, Connection, Endpoint, Incoming, ServerConfig};
use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;

use crate::{Identity, Result};

const MESSAGE_BYTES_MAX: usize = 1 << 20;

/// Returns the content of each stream to its sender.
pub async fn serve(address: SocketAddr, identity: Identity) -> Result {
    let key = identity.key().into();
    let config = ServerConfig::with_single_cert(vec![identity.certificate], key)?;
    let endpoint = Endpoint::server(config, address)?;
    while let Some(incoming) = endpoint.accept().await {
        tokio::spawn(answer(incoming));
    }
    Ok(())
}

async fn answer(incoming: Incoming) -> Result {
    let connection = incoming.await?;
    loop {
        let (mut sender, mut receiver) = connection.accept_bi().await?;
        sender.write_all(&receiver.read_to_end(MESSAGE_BYTES_MAX).await?).await?;
        sender.finish()?;
    }
}

/// Connects to port 443 of the host.
pub async fn connect(host: &str, trusted: CertificateDer<'static>) -> Result<Connection> {
    let mut roots = RootCertStore::empty();
    roots.add(trusted)?;
    let config = ClientConfig::with_root_certificates(roots.into())?;
    let address = tokio::net::lookup_host((host, 443)).await?.next().ok_or("no address")?;
    Ok(Endpoint::client("0.0.0.0:0".parse()?)?.connect_with(config, address, host)?.await?)
}

/// Sends the message on a new stream, and returns the answer.
pub async fn echo(connection: &Connection, message: &[u8]) -> Result<Vec<u8>> {
    let (mut sender, mut receiver) = connection.open_bi().await?;
    sender.write_all(message).await?;
    sender.finish()?;
    Ok(receiver.read_to_end(MESSAGE_BYTES_MAX).await?)
}
