//! The state machine that Raft replicates in each group: a *tablet* (section 2.1).
//!
//! The tablet has everything that must survive a change of leader: the versions of the keys, the
//! prepared transactions, the decisions, and the lease. The lock table is not here. Only the leader
//! has one (`locks.rs`).

use std::collections::BTreeMap;

use seedbed_services::kv::Text;
use seedbed_sim::VecMap;
use serde::{Deserialize, Serialize};

use super::lease::Lease;
use super::message::Decision;
use crate::multi_raft::GroupMachine;
use crate::sharding::transaction::{Share, Timestamp, TxId, Version};

/// An entry of a group's log.
#[derive(Debug, Serialize, Deserialize)]
pub enum TabletCommand {
    /// A participant's *prepare record*: it promises to commit `share` if the coordinator says so.
    Prepare { tx: TxId, timestamp: Timestamp, share: Share },
    /// The coordinator's *commit record* or abort, or a participant's copy of it. Only the
    /// coordinator's commit has reads and writes in `share`: a participant has logged them before.
    Decide { tx: TxId, decision: Decision, share: Share },
    /// The leader takes or extends its lease.
    Lease(Lease),
    /// The leader promises that later entries get higher timestamps. This lets followers serve
    /// reads up to this timestamp, even if the group has no writes.
    Advance(Timestamp),
}

impl TabletCommand {
    /// The timestamp that this entry assigns or promises.
    pub(super) fn timestamp(&self) -> Option<Timestamp> {
        match self {
            TabletCommand::Prepare { timestamp, .. } | TabletCommand::Advance(timestamp) => {
                Some(*timestamp)
            }
            TabletCommand::Decide { decision, .. } => decision.commit_timestamp(),
            TabletCommand::Lease(_) => None,
        }
    }
}

/// The result of an applied entry. The leader reacts to it.
#[derive(Clone, Debug)]
pub enum TabletEffect {
    /// The lease has changed.
    Leased,
    /// A majority of the group has stored the prepare record.
    Prepared(TxId),
    /// A majority of the group has stored the decision. `share` has no reads and writes if the
    /// group has never logged them.
    Decided { tx: TxId, decision: Decision, share: Share },
}

/// A transaction for which this group is a participant, and waits for the coordinator's decision.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct PreparedTx {
    /// The prepare timestamp. The commit timestamp will be at least as high.
    pub(super) timestamp: Timestamp,
    pub(super) share: Share,
}

/// The state machine of a group.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Tablet {
    /// All committed values of each key, by commit timestamp. A write never replaces a value, so a
    /// read can choose any timestamp.
    versions: BTreeMap<Text, VecMap<Timestamp, u64>>,
    /// Invariant: no transaction is both here and in `decisions`.
    pub(super) prepared: VecMap<TxId, PreparedTx>,
    /// Kept so that a late `prepare` cannot run a transaction again, and a late `vote` gets its
    /// answer.
    pub(super) decisions: BTreeMap<TxId, Decision>,
    pub(super) lease: Lease,
    /// The highest timestamp in the applied log: the *Paxos safe time* of section 4.1.3. Only the
    /// transactions in `prepared` can still commit at or below it.
    pub(super) max_applied_timestamp: Timestamp,
    /// For the measures: the number of `Prepare` and `Decide` entries, including duplicates.
    pub(super) transaction_entries: u64,
}

impl GroupMachine for Tablet {
    type Command = TabletCommand;
    type Effect = TabletEffect;
    type Options = ();

    fn apply(&mut self, command: TabletCommand, (): &()) -> Option<TabletEffect> {
        match command {
            TabletCommand::Prepare { tx, timestamp, share } => {
                self.transaction_entries += 1;
                self.apply_prepare(tx, PreparedTx { timestamp, share })
            }
            TabletCommand::Decide { tx, decision, share } => {
                self.transaction_entries += 1;
                self.apply_decision(tx, decision, share)
            }
            TabletCommand::Lease(lease) => {
                self.lease = lease;
                Some(TabletEffect::Leased)
            }
            TabletCommand::Advance(timestamp) => {
                self.advance_to(timestamp);
                None
            }
        }
    }
}

impl Tablet {
    /// The latest version of a key.
    pub(super) fn latest_version(&self, key: &Text) -> Option<Version> {
        self.version_at(key, Timestamp::MAX)
    }

    /// The latest version of a key at or below `read_timestamp`.
    pub(super) fn version_at(&self, key: &Text, read_timestamp: Timestamp) -> Option<Version> {
        let (&timestamp, &value) = self.versions.get(key)?.range(..=read_timestamp).next_back()?;
        Some(Version { timestamp, value })
    }

    fn advance_to(&mut self, timestamp: Timestamp) {
        self.max_applied_timestamp = self.max_applied_timestamp.max(timestamp);
    }

    fn apply_prepare(&mut self, tx: TxId, prepared: PreparedTx) -> Option<TabletEffect> {
        if self.decisions.contains_key(&tx) {
            return None;
        }
        self.advance_to(prepared.timestamp);
        // If the log has two prepare records, the first one counts: its vote may have left.
        self.prepared.entry(tx).or_insert(prepared);
        Some(TabletEffect::Prepared(tx))
    }

    fn apply_decision(
        &mut self,
        tx: TxId,
        decision: Decision,
        logged_share: Share,
    ) -> Option<TabletEffect> {
        // The first decision in the log is final. All replicas apply the same log, so they agree.
        if self.decisions.contains_key(&tx) {
            return None;
        }
        self.decisions.insert(tx, decision);

        // A participant has its writes in the prepare record, and the coordinator in this entry.
        let share = match self.prepared.remove(&tx) {
            Some(prepared) => prepared.share,
            None => logged_share,
        };
        // Section 4.2.1: all groups apply the writes with the same timestamp. A read at any
        // timestamp therefore sees all writes of the transaction, or none.
        if let Decision::Commit(commit_timestamp) = decision {
            self.advance_to(commit_timestamp);
            for (key, value) in &share.writes {
                self.versions.entry(key.clone()).or_default().insert(commit_timestamp, *value);
            }
        }
        Some(TabletEffect::Decided { tx, decision, share })
    }
}
