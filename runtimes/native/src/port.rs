//! A host's only port. The first byte of a connection tells a peer, RESP and HTTP apart.

use std::sync::Arc;
use std::time::Duration;

use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio::task::JoinHandle;

use crate::gateway::Gateway;
use crate::links::Endpoint;
use crate::{http, resp};

/// The limit for clients, and again for connections that have sent nothing yet. Neither kind can
/// use up the descriptors that the log and the peers need.
const CONNECTIONS_MAX: usize = 384;
/// The pause after `accept` has failed.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

pub(crate) async fn accept_all(listener: TcpListener, endpoint: Endpoint, gateway: Arc<Gateway>) {
    let clients = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    let mut silent: Vec<JoinHandle<()>> = Vec::new();
    loop {
        let Ok((stream, _)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_PAUSE).await;
            continue;
        };
        silent.retain(|task| !task.is_finished());
        if silent.len() == CONNECTIONS_MAX {
            silent.remove(0).abort();
        }
        let task = dispatch(stream, endpoint.clone(), gateway.clone(), clients.clone());
        silent.push(tokio::spawn(task));
    }
}

/// Returns at the first byte.
async fn dispatch(
    stream: TcpStream,
    endpoint: Endpoint,
    gateway: Arc<Gateway>,
    clients: Arc<Semaphore>,
) {
    let mut first = [0];
    if stream.set_nodelay(true).is_err() || !matches!(stream.peek(&mut first).await, Ok(1)) {
        return;
    }
    tokio::spawn(async move {
        // The highest byte of a record's length.
        if first == [0] {
            return endpoint.accept(stream).await;
        }
        let Ok(_slot) = clients.try_acquire() else { return };
        match first {
            [b'*'] => resp::serve(stream, &gateway).await,
            _ => http::serve(stream, &gateway).await,
        }
    });
}
