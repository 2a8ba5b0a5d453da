//! Conditional writes: the replica's part. Each replica of a row is a Paxos acceptor for that row.
//!
//! There is no log. One [`PaxosState`] serves all updates of the row, one after another. Sections
//! refer to Lamport, "Paxos Made Simple".

use std::fmt;

use seedbed_services::kv::Text;
use seedbed_sim::{DiskResult, NodeId};
use serde::{Deserialize, Serialize};

use super::node::CassandraCtx;
use super::{Cassandra, CassandraMessage, Columns};
use crate::dynamo::replica::flush_memtable;
use crate::paxos::{Acceptor, Ballot};

/// An update in a ballot.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Proposal {
    pub(super) ballot: Ballot,
    /// The columns to write. Empty for a read, and for a condition that has failed.
    pub(super) update: Columns,
}

/// An acceptor's state for one row. It is on disk before each reply.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct PaxosState {
    /// The highest promised ballot, and the latest accepted proposal.
    pub(super) acceptor: Acceptor<Columns>,
    /// The commit with the highest ballot. The replica has applied it to the row.
    pub(super) committed: Option<Proposal>,
}

impl PaxosState {
    pub(super) fn committed_ballot(&self) -> Option<Ballot> {
        self.committed.as_ref().map(|proposal| proposal.ballot)
    }
}

impl Cassandra {
    /// Section 2.2, phase 1b: the acceptor promises a ballot that is higher than all before it, and
    /// reports what it has accepted.
    pub(super) fn on_prepare(
        &mut self,
        ctx: &mut CassandraCtx<'_>,
        from: NodeId,
        request: u64,
        key: Text,
        ballot: Ballot,
    ) -> DiskResult {
        let mut state = self.paxos_state(&key);
        let promised = state.acceptor.promised;

        // Each ballot is promised only once, so two operations that draw the same ballot cannot
        // both get a quorum. A `nack` would make the sender of a mere duplicate back off.
        if ballot == promised {
            return Ok(());
        }
        if !state.acceptor.prepare(ballot) {
            ctx.send(from, CassandraMessage::Nack { request, promised });
            return Ok(());
        }
        let promise = CassandraMessage::Promise { request, state: Box::new(state.clone()) };
        self.persist_and_reply(ctx, key, state, from, promise)
    }

    /// Section 2.2, phase 2b: the acceptor accepts a proposal unless it has promised a higher
    /// ballot. The row does not change yet, because the proposal may still miss its quorum.
    pub(super) fn on_propose(
        &mut self,
        ctx: &mut CassandraCtx<'_>,
        from: NodeId,
        request: u64,
        key: Text,
        proposal: Proposal,
    ) -> DiskResult {
        let mut state = self.paxos_state(&key);
        let promised = state.acceptor.promised;
        if !state.acceptor.accept(proposal.ballot, proposal.update) {
            ctx.send(from, CassandraMessage::Nack { request, promised });
            return Ok(());
        }
        self.persist_and_reply(ctx, key, state, from, CassandraMessage::Accepted { request })
    }

    /// A quorum has accepted the proposal, so the replica applies it, whatever it has promised. The
    /// update has a timestamp like any write, so a late commit cannot undo a newer one.
    pub(super) fn on_commit(
        &mut self,
        ctx: &mut CassandraCtx<'_>,
        from: NodeId,
        request: u64,
        key: Text,
        proposal: Proposal,
    ) -> DiskResult {
        let mut state = self.paxos_state(&key);
        self.storage.store_row(ctx, key.clone(), &proposal.update)?;
        let is_latest = state.committed_ballot().is_none_or(|ballot| proposal.ballot >= ballot);
        if is_latest {
            state.committed = Some(proposal);
        }
        self.persist_and_reply(ctx, key, state, from, CassandraMessage::Committed { request })
    }

    fn paxos_state(&self, key: &Text) -> PaxosState {
        self.paxos.entries().get(key).cloned().unwrap_or_default()
    }

    /// Section 2.5: an acceptor must remember its replies after a crash. It therefore syncs here,
    /// even if plain writes use the periodic commit log.
    fn persist_and_reply(
        &mut self,
        ctx: &mut CassandraCtx<'_>,
        key: Text,
        state: PaxosState,
        coordinator: NodeId,
        reply: CassandraMessage,
    ) -> DiskResult {
        if let Some(stored) = self.paxos.entries().get(&key) {
            assert!(
                state.acceptor.promised >= stored.acceptor.promised,
                "the promised ballot of {key} must not decrease"
            );
            assert!(
                state.committed_ballot() >= stored.committed_ballot(),
                "the committed ballot of {key} must not decrease"
            );
        }
        self.paxos.set(&mut ctx.disk(), key, Some(state))?;
        if self.paxos.changes() >= self.params().ring.memtable {
            flush_memtable(ctx, &mut self.paxos)?;
        }
        ctx.sync();
        ctx.send(coordinator, reply);
        Ok(())
    }
}

impl fmt::Display for PaxosState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ballot {}", self.acceptor.promised)?;
        if let Some((ballot, update)) = &self.acceptor.accepted {
            write!(f, ", accepted [{update}] in ballot {ballot}")?;
        }
        if let Some(ballot) = self.committed_ballot() {
            write!(f, ", committed ballot {ballot}")?;
        }
        Ok(())
    }
}
