//! Requests to a group: how they reach its leader, and when their sender repeats them.

use std::time::Duration;

use seedbed_sim::{Context, Message, Node, NodeId};
use serde::{Deserialize, Serialize};

use crate::multi_raft::{GroupId, GroupMachine, Groups};

/// A host stops repeating a client's request after this time. The client has timed out by then.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);

/// A request for the leader of a group. A follower forwards it once, so it cannot loop between
/// hosts that disagree about the leader.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub struct Envelope<A, R> {
    /// The group, and the transaction or session that the request belongs to.
    pub address: A,
    is_forwarded: bool,
    /// The request. It gives the message its kind.
    #[message(flatten)]
    pub request: R,
}

impl<A, R> Envelope<A, R> {
    /// Wraps a request at its original sender.
    pub fn new(address: A, request: R) -> Self {
        Envelope { address, is_forwarded: false, request }
    }

    /// Whether the message comes from a follower instead of its original sender.
    pub fn is_forwarded(&self) -> bool {
        self.is_forwarded
    }
}

/// The time at which a host sent a request, on its monotonic clock.
#[derive(Clone, Copy, Debug, Serialize)]
#[serde(transparent)]
pub struct RetryClock {
    started: Duration,
}

impl RetryClock {
    /// Starts the clock now.
    pub fn start<N: Node>(ctx: &Context<'_, N>) -> RetryClock {
        RetryClock { started: ctx.monotonic_clock() }
    }

    /// The time since the start.
    pub fn age<N: Node>(self, ctx: &Context<'_, N>) -> Duration {
        ctx.monotonic_clock() - self.started
    }

    /// Whether the request has had a whole retry period for its reply. If not, the next tick of the
    /// retry timer must skip it.
    pub fn is_due<N: Node>(self, ctx: &Context<'_, N>, period: Duration) -> bool {
        self.age(ctx) >= period
    }

    /// Whether [`REQUEST_TIMEOUT`] has passed.
    pub fn has_expired<N: Node>(self, ctx: &Context<'_, N>) -> bool {
        self.age(ctx) >= REQUEST_TIMEOUT
    }
}

impl<M: GroupMachine> Groups<M> {
    /// The presumed leader of a group. After a timeout, `is_retry` tries a random replica.
    pub fn route<N: Node>(
        &self,
        ctx: &mut Context<'_, N>,
        group: GroupId,
        is_retry: bool,
    ) -> NodeId {
        let hosts = self.params.hosts_of(group, ctx.members());
        let random_replica = if is_retry { ctx.rng().pick(&hosts).copied() } else { None };
        // This host's own replica knows best, because it hears the leader's heartbeats.
        if self.replicas.get(&group).is_some_and(|replica| replica.raft.is_leader()) {
            return ctx.me();
        }
        if let Some(leader) = self.leader_of(group) {
            return leader;
        }
        // The host that answered last may have failed, so a retry does not trust it. Without any
        // information, the preferred leader is the best guess.
        let last_to_answer = self.hints.get(&group).copied();
        random_replica.or(last_to_answer).unwrap_or(hosts[0])
    }

    /// Sends a message to the host that [`Groups::route`] chooses.
    pub fn send<N: Node>(
        &self,
        ctx: &mut Context<'_, N>,
        group: GroupId,
        message: N::Message,
        is_retry: bool,
    ) {
        let leader = self.route(ctx, group, is_retry);
        ctx.send(leader, message);
    }

    /// Forwards a request if this host follows a leader and got the request from its original
    /// sender. Otherwise returns the request, for this host to serve or drop. `variant` makes a
    /// message of the envelope.
    pub fn forward<N: Node, A, R>(
        &self,
        ctx: &mut Context<'_, N>,
        group: GroupId,
        envelope: Envelope<A, R>,
        variant: fn(Envelope<A, R>) -> N::Message,
    ) -> Option<Envelope<A, R>> {
        match self.leader_of(group) {
            Some(leader) if !envelope.is_forwarded => {
                ctx.send(leader, variant(Envelope { is_forwarded: true, ..envelope }));
                None
            }
            _ => Some(envelope),
        }
    }

    /// Remembers the host that has answered for a group.
    pub fn note_leader(&mut self, group: GroupId, host: NodeId) {
        self.hints.insert(group, host);
    }

    /// The leader that this host's replica follows.
    fn leader_of(&self, group: GroupId) -> Option<NodeId> {
        self.replicas.get(&group)?.raft.leader()
    }
}
