//! A host's only port. The first byte of a connection tells a peer, RESP and HTTP apart.

use std::sync::Arc;
use std::time::Duration;

use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;

use crate::gateway::Gateway;
use crate::links::Endpoint;
use crate::{http, resp};

/// Further connections wait in the kernel, so that the log and the links get their descriptors.
const CONNECTIONS_MAX: usize = 512;
/// The pause after `accept` has failed.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

pub(crate) async fn accept_all(listener: TcpListener, endpoint: Endpoint, gateway: Arc<Gateway>) {
    let slots = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    while let Ok(slot) = slots.clone().acquire_owned().await {
        let Ok((stream, _)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let connection = dispatch(stream, endpoint.clone(), gateway.clone());
        tokio::spawn(async move {
            connection.await;
            drop(slot);
        });
    }
}

async fn dispatch(stream: TcpStream, endpoint: Endpoint, gateway: Arc<Gateway>) {
    let mut first = [0];
    if stream.set_nodelay(true).is_err() || !matches!(stream.peek(&mut first).await, Ok(1)) {
        return;
    }
    match first {
        // The highest byte of a record's length.
        [0] => endpoint.accept(stream).await,
        [b'*'] => resp::serve(stream, &gateway).await,
        _ => http::serve(stream, &gateway).await,
    }
}
