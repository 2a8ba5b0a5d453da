//! Remote calls as lines of JSON, over a pool of TCP connections.

use std::collections::HashMap;
use std::io::{self, ErrorKind};
use std::sync::{Arc, Mutex, MutexGuard};

use openraft::error::{
    InstallSnapshotError, NetworkError, RPCError, RaftError, RemoteError, Unreachable,
};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use openraft::{BasicNode, Raft, RaftNetwork, RaftNetworkFactory};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

use super::{LogId, Types};

type Connection = BufReader<TcpStream>;
type CallError<E = RaftError<u64>> = RPCError<u64, BasicNode, E>;

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Call {
    Append(AppendEntriesRequest<Types>),
    Vote(VoteRequest<u64>),
    Snapshot(InstallSnapshotRequest<Types>),
    ReadIndex {},
}

fn line_of(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("a message is JSON") + "\n"
}

async fn read_line<T: DeserializeOwned>(connection: &mut Connection) -> io::Result<T> {
    let mut line = String::new();
    connection.read_line(&mut line).await?;
    Ok(serde_json::from_str(&line)?)
}

pub async fn serve(listener: TcpListener, raft: Raft<Types>) -> io::Result<()> {
    loop {
        let (stream, _) = listener.accept().await?;
        tokio::spawn(answer_calls(BufReader::new(stream), raft.clone()));
    }
}

async fn answer_calls(mut connection: Connection, raft: Raft<Types>) -> io::Result<()> {
    loop {
        let reply = match read_line(&mut connection).await? {
            Call::Append(request) => line_of(&raft.append_entries(request).await),
            Call::Vote(request) => line_of(&raft.vote(request).await),
            Call::Snapshot(request) => line_of(&raft.install_snapshot(request).await),
            Call::ReadIndex {} => line_of(&raft.get_read_log_id().await.map(|(id, _)| id)),
        };
        connection.write_all(reply.as_bytes()).await?;
    }
}

/// The idle connections, by address.
#[derive(Clone, Default)]
pub struct Connections(Arc<Mutex<HashMap<String, Vec<Connection>>>>);

impl Connections {
    fn idle(&self) -> MutexGuard<'_, HashMap<String, Vec<Connection>>> {
        self.0.lock().expect("no caller panics")
    }

    /// A call that is cancelled drops its connection, so no reply reaches the wrong caller.
    async fn call<T: DeserializeOwned>(&self, address: &str, call: Call) -> io::Result<T> {
        let idle = self.idle().get_mut(address).and_then(Vec::pop);
        let mut connection = match idle {
            Some(connection) => connection,
            None => BufReader::new(TcpStream::connect(address).await?),
        };
        connection.write_all(line_of(&call).as_bytes()).await?;
        let reply = read_line(&mut connection).await?;
        self.idle().entry(address.to_owned()).or_default().push(connection);
        Ok(reply)
    }

    pub async fn read_index(&self, leader: &str) -> io::Result<Option<u64>> {
        let reply: Result<Option<LogId>, serde_json::Value> =
            self.call(leader, Call::ReadIndex {}).await?;
        Ok(reply.map_err(|error| io::Error::other(error.to_string()))?.map(|id| id.index))
    }
}

impl RaftNetworkFactory<Types> for Connections {
    type Network = Peer;

    async fn new_client(&mut self, id: u64, node: &BasicNode) -> Peer {
        Peer { connections: self.clone(), id, address: node.addr.clone(), entries_max: usize::MAX }
    }
}

pub struct Peer {
    connections: Connections,
    id: u64,
    address: String,
    /// openraft cancels a call after one heartbeat interval, and repeats its whole batch. On a thin
    /// link that never ends, so each failure halves the batch, and each success doubles it.
    entries_max: usize,
}

impl Peer {
    async fn call<T, E>(&self, call: Call) -> Result<T, CallError<E>>
    where
        T: DeserializeOwned,
        E: std::error::Error + DeserializeOwned,
    {
        match self.connections.call::<Result<T, E>>(&self.address, call).await {
            Ok(reply) => reply.map_err(|error| RemoteError::new(self.id, error).into()),
            // openraft retries any other error at once.
            Err(error) if error.kind() == ErrorKind::ConnectionRefused => {
                Err(Unreachable::new(&error).into())
            }
            Err(error) => Err(NetworkError::new(&error).into()),
        }
    }
}

impl RaftNetwork<Types> for Peer {
    async fn append_entries(
        &mut self,
        mut request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Result<AppendEntriesResponse<u64>, CallError> {
        if request.entries.is_empty() {
            return self.call(Call::Append(request)).await;
        }
        let (entries_max, is_partial) =
            (self.entries_max, request.entries.len() > self.entries_max);
        request.entries.truncate(entries_max);
        let last = request.entries.last().map(|entry| entry.log_id);
        self.entries_max = request.entries.len().div_ceil(2);
        let response = self.call(Call::Append(request)).await?;
        self.entries_max = entries_max.saturating_mul(2);
        Ok(match response {
            AppendEntriesResponse::Success if is_partial => {
                AppendEntriesResponse::PartialSuccess(last)
            }
            other => other,
        })
    }

    async fn install_snapshot(
        &mut self,
        request: InstallSnapshotRequest<Types>,
        _: RPCOption,
    ) -> Result<InstallSnapshotResponse<u64>, CallError<RaftError<u64, InstallSnapshotError>>> {
        self.call(Call::Snapshot(request)).await
    }

    async fn vote(
        &mut self,
        request: VoteRequest<u64>,
        _: RPCOption,
    ) -> Result<VoteResponse<u64>, CallError> {
        self.call(Call::Vote(request)).await
    }
}
