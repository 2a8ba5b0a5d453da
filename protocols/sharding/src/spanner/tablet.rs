//! The replicated state of a group: versions, prepared transactions, outcomes and the lease.

use std::collections::BTreeMap;

use seedbed_common::services::kv::Text;
use seedbed_raft::Term;
use seedbed_raft::multi::GroupMachine;
use seedbed_sim::VecMap;
use serde::{Deserialize, Serialize};

use super::message::{Decision, KeyVersion, Share, Timestamp, TxId};

/// An entry of a group's log.
#[derive(Debug, Serialize, Deserialize)]
pub enum TabletCommand {
    Prepare(TxId, Timestamp, Share),
    /// The first decision for a transaction wins. A participant's share is already prepared.
    Decide(TxId, Decision, Share),
    Lease(Lease),
    /// Promises that later transactions get higher timestamps.
    Advance(Timestamp),
}

/// The leader of `term` may promise timestamps up to `until` without logging them.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Lease {
    pub(super) term: Term,
    pub(super) until: Timestamp,
}

/// The result of an entry.
#[derive(Clone, Debug)]
pub enum TabletEffect {
    Leased,
    Prepared(TxId),
    /// The share lacks its groups and keys if the group has never logged them.
    Decided(TxId, Decision, Share),
}

/// The state machine of a group.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Tablet {
    versions: BTreeMap<Text, VecMap<Timestamp, u64>>,
    /// The prepared transactions, which hold the locks of their keys.
    pub(super) prepared: VecMap<TxId, (Timestamp, Share)>,
    /// Kept so that a late `prepare` cannot run a transaction again.
    pub(super) outcomes: BTreeMap<TxId, Decision>,
    pub(super) lease: Lease,
    /// The highest timestamp in the log. Only prepared transactions can still commit below it.
    pub(super) logged: Timestamp,
    /// The number of `Prepare` and `Decide` entries, including duplicates.
    pub(super) entries: u64,
}

impl GroupMachine for Tablet {
    type Command = TabletCommand;
    type Effect = TabletEffect;
    type Options = ();

    fn apply(&mut self, command: TabletCommand, (): &()) -> Option<TabletEffect> {
        self.entries +=
            u64::from(matches!(command, TabletCommand::Prepare(..) | TabletCommand::Decide(..)));
        match command {
            TabletCommand::Prepare(tx, at, share) if !self.outcomes.contains_key(&tx) => {
                self.logged = self.logged.max(at);
                self.prepared.entry(tx).or_insert((at, share));
                return Some(TabletEffect::Prepared(tx));
            }
            TabletCommand::Decide(tx, decision, share) if !self.outcomes.contains_key(&tx) => {
                self.outcomes.insert(tx, decision);
                let share = self.prepared.remove(&tx).map_or(share, |(_, share)| share);
                if let Decision::Commit(at) = decision {
                    self.logged = self.logged.max(at);
                    for (key, value) in &share.writes {
                        self.versions.entry(key.clone()).or_default().insert(at, *value);
                    }
                }
                return Some(TabletEffect::Decided(tx, decision, share));
            }
            TabletCommand::Lease(lease) => {
                self.lease = lease;
                return Some(TabletEffect::Leased);
            }
            TabletCommand::Advance(at) => self.logged = self.logged.max(at),
            TabletCommand::Prepare(..) | TabletCommand::Decide(..) => {}
        }
        None
    }
}

impl Tablet {
    /// The latest version of a key at or below `at`.
    pub(super) fn version(&self, key: &Text, at: Timestamp) -> KeyVersion {
        self.versions.get(key)?.range(..=at).next_back().map(|(at, value)| (*at, *value))
    }
}
