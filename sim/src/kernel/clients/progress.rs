//! How far the clients have come.

use std::collections::BTreeSet;
use std::fmt::Debug;

use crate::kernel::clients::{Attempts, Client, ClientPool, ClientState};
use crate::kernel::core::Core;
use crate::kernel::erased_nodes::Nodes;
use crate::node::client::ClientConfig;
use crate::util::id::NodeId;
use crate::util::time::SimTime;

/// A read-only view of the clients.
#[derive(Clone, Copy)]
pub struct ClientProgress<'a> {
    pub(crate) pool: &'a ClientPool,
    pub(crate) core: &'a Core,
    pub(crate) nodes: &'a dyn Nodes,
}

impl<'a> ClientProgress<'a> {
    /// The hosts that have answered a final operation with a result.
    pub fn hosts_with_final_replies(self) -> &'a BTreeSet<NodeId> {
        &self.pool.final_repliers
    }

    /// Whether every client has done all its final operations.
    pub fn have_finished(self) -> bool {
        self.pool.clients.iter().all(|client| matches!(client.state, ClientState::Finished))
    }

    /// A client that still repeats an operation of a quiet period; see
    /// [`require_answers`](crate::control::ClientDriver::require_answers).
    pub fn unanswered_client(self) -> Option<NodeId> {
        let index = self.pool.clients.iter().position(|client| client.needs_answer_since.is_some());
        Some(NodeId::client(index? as u32))
    }

    /// Whether any client still waits for the outcome of an operation of its workload.
    pub fn have_pending_work(self) -> bool {
        self.pool.clients.iter().any(|client| {
            let is_pending = client.current.as_ref().is_some_and(|current| !current.last);
            is_pending || client.needs_answer_since.is_some()
        })
    }

    /// The client that has repeated an operation of a quiet period for the longest time.
    pub fn longest_unanswered(self) -> Option<UnfinishedClient> {
        let clients = (0..).map(NodeId::client).zip(&self.pool.clients);
        let waiting = clients.filter_map(|(id, client)| Some((client.needs_answer_since?, id)));
        let (since, id) = waiting.min()?;
        Some(self.describe_client(id, since))
    }

    /// The unfinished client that has gone longest without progress. `None` if all have finished.
    pub fn unfinished_client(self) -> Option<UnfinishedClient> {
        let clients = (0..).map(NodeId::client).zip(&self.pool.clients);
        let unfinished =
            clients.filter(|(_, client)| !matches!(client.state, ClientState::Finished));
        let (id, client) =
            unfinished.min_by_key(|(_, client)| self.pool.waiting_since(client, self.core.now))?;
        Some(self.describe_client(id, self.pool.waiting_since(client, self.core.now)))
    }

    fn describe_client(self, id: NodeId, since: SimTime) -> UnfinishedClient {
        let client = &self.pool.clients[id.index()];
        UnfinishedClient {
            since,
            description: self.describe_wait(id, client),
            was_refused: client.attempts.refused > client.attempts.sent / 2,
            was_undecided: client.attempts.undecided > 0,
        }
    }

    fn describe_wait(self, id: NodeId, client: &Client) -> String {
        let repeated = match client.needs_answer_since {
            Some(_) => client.last.as_ref(),
            None => client.last_final.as_ref().filter(|_| client.is_repeating()),
        };
        let repeated = repeated.map(|(op, _)| op);
        let Some(op) = client.current.as_ref().map(|current| &current.op).or(repeated) else {
            return format!("{id} has not begun its next final operation");
        };
        let Attempts { hosts, sent, refused, undecided, .. } = &client.attempts;
        let hosts = hosts.iter().map(NodeId::to_string).collect::<Vec<String>>().join(", ");
        let unanswered = sent.saturating_sub(refused + undecided);
        let op = self.nodes.op_text(op);
        format!(
            "{id} still waits for `{op}`. It asked {hosts}. Attempts: {refused} refused, \
             {unanswered} not answered in time, {undecided} with unknown outcome"
        )
    }

    /// The settings of each client, in order.
    pub fn configs(self) -> impl Iterator<Item = &'a ClientConfig> {
        self.pool.clients.iter().map(|client| &client.config)
    }

    /// The time until which the workloads have gone on: the heal, or the present. `None` if they
    /// have all run out of operations before that.
    pub fn workloads_until(self) -> Option<SimTime> {
        let has_run_out = |client: &Client| client.has_run_out;
        let until = self.pool.workloads_ended.unwrap_or(self.core.now);
        (!self.pool.clients.iter().all(has_run_out)).then_some(until)
    }

    /// The operations that were due in an open loop, but that their busy client has not sent.
    pub fn unsent_operations(self) -> impl Iterator<Item = UnsentOperation> {
        let until = self.pool.workloads_ended.unwrap_or(self.core.now);
        (0..).map(NodeId::client).zip(&self.pool.clients).flat_map(move |(id, client)| {
            client.due.iter().map(move |&due| UnsentOperation { client: id, due, until })
        })
    }

    /// Whether a client has not yet completed the steps of
    /// [`resume`](crate::control::ClientDriver::resume).
    pub fn are_resuming(self) -> bool {
        self.pool.clients.iter().any(|client| client.resumption.is_some())
    }
}

/// A client that still waits for an operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnfinishedClient {
    /// Since when the client has waited for the hosts without completing an operation.
    pub since: SimTime,
    /// Names the client, its pending operation and the attempts so far.
    pub description: String,
    /// Whether hosts have refused most of its attempts.
    pub was_refused: bool,
    /// Whether a host has answered that the outcome is unknown.
    pub was_undecided: bool,
}

/// An operation that waited in the backlog of its client, and was never sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnsentOperation {
    /// The client.
    pub client: NodeId,
    /// When the open loop scheduled the operation.
    pub due: SimTime,
    /// When the workload ended, or the present time.
    pub until: SimTime,
}
