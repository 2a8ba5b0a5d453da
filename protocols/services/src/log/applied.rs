//! The state machine that an implementation of a log needs in order to offer the service.

use seedbed_sim::{Context, Node, OpId, VecMap};
use serde::{Deserialize, Serialize};

use super::{Command, Committed, Log, LogOp, LogRet};

/// A client's operation as the content of a log entry. See [`AppliedLog`] for an example.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proposal {
    /// The operation.
    pub id: OpId,
    /// `None` for a read that goes through the log.
    pub command: Option<Command>,
}

/// The entries that a host has applied, and the clients that wait for theirs.
///
/// It delivers the items of the service and answers the clients. An adapter for a consensus crate
/// only has to propose entries, and to apply the committed ones in order.
///
/// ```
/// # use {seedbed_services::log::*, seedbed_sim::*};
/// /// A log on one host, which commits each proposal at once.
/// fn request<N: Node<Service = Log>>(
///     log: &mut AppliedLog,
///     ctx: &mut Context<'_, N>,
///     id: OpId,
///     op: LogOp,
/// ) {
///     match log.wait_for(id, op) {
///         Some(proposal) => log.apply(ctx, Some(proposal)),
///         None => ctx.reject(id),
///     }
/// }
/// ```
#[derive(Clone, Debug, Default, Serialize)]
pub struct AppliedLog {
    /// `None` is an internal entry.
    entries: Vec<Option<Proposal>>,
    waiting: VecMap<OpId, LogOp>,
}

impl AppliedLog {
    /// The index of the last applied entry, from 1. It is 0 at first.
    #[must_use]
    pub fn index(&self) -> u64 {
        self.entries.len() as u64
    }

    /// The content of a snapshot, for [`AppliedLog::install`].
    #[must_use]
    pub fn entries(&self) -> &[Option<Proposal>] {
        &self.entries
    }

    /// Returns the entry to propose for an operation. The client gets its reply when this host
    /// applies that entry. `None` for `Members` and `Lead`, which are not entries of the service.
    pub fn wait_for(&mut self, id: OpId, op: LogOp) -> Option<Proposal> {
        let command = match &op {
            LogOp::Append(command) => Some(command.clone()),
            LogOp::Read | LogOp::Barrier => None,
            LogOp::Members { .. } | LogOp::Lead(_) => return None,
        };
        // The client has given up on its earlier operations, whose entries may be lost.
        self.waiting.retain(|other, _| other.client != id.client || other.number > id.number);
        self.waiting.insert(id, op);
        Some(Proposal { id, command })
    }

    /// Applies the next committed entry. Pass `None` for an internal entry, such as a no-op.
    pub fn apply<N>(&mut self, ctx: &mut Context<'_, N>, entry: Option<Proposal>)
    where
        N: Node<Service = Log>,
    {
        let id = entry.as_ref().map(|proposal| proposal.id);
        self.entries.push(entry);
        self.deliver(ctx, self.index());
        if let Some(id) = id
            && let Some(op) = self.waiting.remove(&id)
        {
            ctx.reply(id, self.result_of(&op));
        }
    }

    /// Replaces the applied entries with those of a snapshot, and applies the new ones.
    ///
    /// If the snapshot changes an applied entry, the host delivers that index again, which violates
    /// `state-machine-safety`.
    ///
    /// # Panics
    /// If the snapshot lacks applied entries.
    #[track_caller]
    pub fn install<N>(&mut self, ctx: &mut Context<'_, N>, mut snapshot: Vec<Option<Proposal>>)
    where
        N: Node<Service = Log>,
    {
        let (length, applied) = (snapshot.len(), self.entries.len());
        assert!(length >= applied, "a snapshot has {length} entries, but {applied} were applied");
        let later = snapshot.split_off(applied);
        let changed = self.entries.iter().zip(&snapshot).position(|(old, new)| old != new);
        self.entries = snapshot;
        if let Some(offset) = changed {
            self.deliver(ctx, offset as u64 + 1);
        }
        for entry in later {
            self.apply(ctx, entry);
        }
    }

    /// The result of an operation that takes effect now. Use it for reads that bypass the log, once
    /// this host has applied all entries that were committed before the read.
    #[must_use]
    pub fn result_of(&self, op: &LogOp) -> LogRet {
        match op {
            LogOp::Append(_) => LogRet::Index(self.index()),
            LogOp::Read => LogRet::Log(self.entries.iter().map(command_of).collect()),
            LogOp::Barrier | LogOp::Members { .. } | LogOp::Lead(_) => LogRet::Done,
        }
    }

    fn deliver<N: Node<Service = Log>>(&self, ctx: &mut Context<'_, N>, index: u64) {
        let command = command_of(&self.entries[index as usize - 1]);
        ctx.deliver(Committed { index, term: 0, command });
    }
}

fn command_of(entry: &Option<Proposal>) -> Option<Command> {
    entry.as_ref()?.command.clone()
}
