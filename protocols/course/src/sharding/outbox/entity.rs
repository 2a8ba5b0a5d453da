//! An entity: the state machine that Raft replicates in each group.
//!
//! Each log entry is one message, and applying it is one *local transaction*. It changes the
//! values, records that the message was processed, and puts new messages into the outbox, all at
//! once. A crash can therefore never separate a change from the messages that it causes.

use std::collections::BTreeMap;
use std::fmt;

use seedbed_common::planted;
use seedbed_services::kv::Text;
use seedbed_sim::VecMap;
use serde::{Deserialize, Serialize};

use super::Bug;
use super::message::EntityMessage;
use crate::multi_raft::{GroupId, GroupMachine};
use crate::sharding::transaction::{Share, Timestamp, TxId, Version};

/// An entry of an entity's log: a message that it has received.
#[derive(Debug, Serialize, Deserialize)]
pub struct LoggedMessage {
    pub(super) tx: TxId,
    pub(super) sender: GroupId,
    pub(super) message: EntityMessage,
}

/// An entity's memory of a transaction (section 5). It makes every message idempotent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Activity {
    /// The keys are reserved, and the outcome is open.
    Reserved,
    /// The writes are applied. This is final.
    Confirmed,
    /// The transaction has no effect here. This is final.
    Cancelled,
}

impl fmt::Display for Activity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Activity::Reserved => "reserved",
            Activity::Confirmed => "confirmed",
            Activity::Cancelled => "cancelled",
        })
    }
}

/// The place of a message in the outbox. A transaction has at most one for each receiver.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct OutboxAddress {
    pub(super) tx: TxId,
    pub(super) receiver: GroupId,
}

/// A message that the leader sends after a local transaction.
#[derive(Clone, Debug)]
pub(super) struct Outgoing {
    pub(super) receiver: GroupId,
    pub(super) message: EntityMessage,
}

/// The result of a local transaction.
#[derive(Clone, Debug)]
pub struct EntityEffect {
    pub(super) tx: TxId,
    /// The new activity of the transaction, if it has changed.
    pub(super) activity: Option<Activity>,
    pub(super) outgoing: Vec<Outgoing>,
    /// At the origin: the outcome to report to the session.
    pub(super) outcome: Option<Activity>,
    pub(super) milestone: Option<&'static str>,
    /// For the invariants: the position of the message among all that the entity has applied.
    pub(super) position: u64,
    /// For the invariants: a key that has changed between a confirmed transaction's read and now.
    pub(super) stale_read: Option<Text>,
}

/// The state machine of a group.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Entity {
    /// The timestamp of a version is the value of `applied_count` at its write.
    values: BTreeMap<Text, Version>,
    /// The shares whose outcome is open. No two of them conflict.
    reservations: VecMap<TxId, Share>,
    pub(super) activities: BTreeMap<TxId, Activity>,
    /// The messages of an origin that have no answer yet. The leader repeats them.
    pub(super) outbox: VecMap<OutboxAddress, EntityMessage>,
    /// The number of messages that this entity has applied.
    applied_count: u64,
}

impl GroupMachine for Entity {
    type Command = LoggedMessage;
    type Effect = EntityEffect;
    type Options = Option<Bug>;

    fn apply(&mut self, entry: LoggedMessage, bug: &Option<Bug>) -> Option<EntityEffect> {
        self.applied_count += 1;
        let effect = EntityEffect {
            tx: entry.tx,
            activity: None,
            outgoing: Vec::new(),
            outcome: None,
            milestone: None,
            position: self.applied_count,
            stale_read: None,
        };
        let mut local = LocalTransaction { entity: self, bug: *bug, tx: entry.tx, effect };
        local.on_message(entry.sender, entry.message);
        Some(local.effect)
    }
}

impl Entity {
    pub(super) fn version(&self, key: &Text) -> Option<Version> {
        self.values.get(key).copied()
    }

    pub(super) fn is_settled(&self) -> bool {
        self.reservations.is_empty() && self.outbox.is_empty()
    }

    /// A key that has changed since the transaction read it. Reads take no locks, so this happens.
    fn find_stale_read<'s>(&self, share: &'s Share) -> Option<&'s Text> {
        let stale = share.reads.iter().find(|(key, version)| self.version(key) != **version);
        stale.map(|(key, _)| key)
    }
}

/// The processing of one message.
pub(super) struct LocalTransaction<'a> {
    pub(super) entity: &'a mut Entity,
    bug: Option<Bug>,
    pub(super) tx: TxId,
    effect: EntityEffect,
}

impl LocalTransaction<'_> {
    fn on_message(&mut self, sender: GroupId, message: EntityMessage) {
        match message {
            // At the origin.
            EntityMessage::Order(shares) => self.on_order(shares),
            EntityMessage::Reserved => self.on_reserved(sender),
            EntityMessage::Refused => self.on_refused(sender),
            EntityMessage::Settled => self.on_settled(sender),
            // At the other entities.
            EntityMessage::Reserve(share) => self.on_reserve(sender, share),
            EntityMessage::Confirm => self.on_outcome(sender, Activity::Confirmed),
            EntityMessage::Cancel => self.on_outcome(sender, Activity::Cancelled),
        }
    }

    /// Step 1: a session has sent its transaction. The origin reserves its own keys, and asks the
    /// other entities to reserve theirs.
    fn on_order(&mut self, mut shares: VecMap<GroupId, Share>) {
        // The session repeats its order until it hears the outcome.
        if let Some(activity) = self.activity() {
            if activity != Activity::Reserved {
                self.effect.outcome = Some(activity);
            }
            return;
        }
        let Some((_, own_share)) = shares.pop_first() else { return };
        if self.try_reserve(own_share) == Activity::Cancelled {
            self.effect.outcome = Some(Activity::Cancelled);
            return;
        }
        for (group, share) in shares {
            self.send_reliably(group, EntityMessage::Reserve(share));
        }
        self.confirm_if_all_reserved();
    }

    /// Step 2: the origin asks for a reservation.
    fn on_reserve(&mut self, origin: GroupId, share: Share) {
        let activity = match self.activity() {
            None => self.try_reserve(share),
            // Section 5: a duplicate gets the recorded answer. If it reserved again after the
            // outcome, no message would ever release the keys.
            Some(activity) => {
                self.effect.milestone = Some("duplicate-reserve");
                activity
            }
        };
        let answer = match activity {
            Activity::Reserved | Activity::Confirmed => EntityMessage::Reserved,
            Activity::Cancelled => EntityMessage::Refused,
        };
        self.send_once(origin, answer);
    }

    /// Reserves the keys of a share, or cancels the transaction. It never waits for another
    /// transaction, so there are no deadlocks.
    fn try_reserve(&mut self, share: Share) -> Activity {
        assert!(self.activity().is_none(), "an entity reserves only for a new transaction");
        let is_current = self.entity.find_stale_read(&share).is_none();
        let conflicts = |other| self.overwrites(other, &share) || self.overwrites(&share, other);
        let is_free = !self.entity.reservations.values().any(conflicts);
        let activity = if is_current && is_free {
            self.entity.reservations.insert(self.tx, share);
            Activity::Reserved
        } else {
            Activity::Cancelled
        };
        self.record(activity);
        activity
    }

    /// Whether `writer` writes a key that `other` has read or writes. The reads matter too: without
    /// them, two transactions could each overwrite what the other has read (write skew).
    fn overwrites(&self, writer: &Share, other: &Share) -> bool {
        if writer.writes.keys().any(|key| other.writes.contains_key(key)) {
            return true;
        }
        planted!(in self.bug, ReadsNotReserved => return false);
        writer.writes.keys().any(|key| other.reads.contains_key(key))
    }

    /// Whether the origin still waits for `group` to answer its `reserve`. If not, that answer is a
    /// duplicate, or comes after the outcome.
    fn awaits_reservation(&self, group: GroupId) -> bool {
        let unanswered = self.entity.outbox.get(&self.address(group));
        matches!(unanswered, Some(EntityMessage::Reserve(_)))
    }

    fn on_reserved(&mut self, sender: GroupId) {
        if self.awaits_reservation(sender) {
            self.entity.outbox.remove(&self.address(sender));
            self.confirm_if_all_reserved();
        }
    }

    /// An entity has refused, or the origin's leader has stopped waiting for it.
    fn on_refused(&mut self, sender: GroupId) {
        if self.awaits_reservation(sender) {
            self.decide(Activity::Cancelled, EntityMessage::Cancel);
        }
    }

    fn confirm_if_all_reserved(&mut self) {
        let awaits_any = self.entity.outbox.keys().any(|address| address.tx == self.tx);
        if !awaits_any {
            self.decide(Activity::Confirmed, EntityMessage::Confirm);
        }
    }

    /// Step 3: the origin decides, and answers the session at once. The other entities follow
    /// later, so a reader can see only a part of the transaction until then.
    fn decide(&mut self, outcome: Activity, message: EntityMessage) {
        // Even an entity that has not answered gets `cancel`: it may have reserved. The message
        // replaces its `reserve` in the outbox.
        let others: Vec<GroupId> = self.entity.reservations[&self.tx].participants().collect();
        for group in others {
            self.send_reliably(group, message.clone());
        }
        planted!(in self.bug, MessagesNotStored => self.forget_messages());
        self.settle(outcome);
        self.effect.outcome = Some(outcome);
    }

    /// The origin's `confirm` or `cancel` has arrived.
    fn on_outcome(&mut self, origin: GroupId, outcome: Activity) {
        match self.activity() {
            Some(Activity::Reserved) => {
                self.settle(outcome);
                planted!(in self.bug, ReserveNotDeduplicated => self.forget_activity());
            }
            // A `cancel` has overtaken its `reserve`. The entity records it, so that it will refuse
            // the `reserve`.
            None => {
                self.effect.milestone = Some("cancel-first");
                self.settle(outcome);
                planted!(in self.bug, EarlyCancelIgnored => self.forget_activity());
            }
            // The message is a duplicate, or this entity has refused the reservation.
            Some(Activity::Confirmed | Activity::Cancelled) => {
                planted!(in self.bug, ReserveNotDeduplicated => self.forget_activity());
            }
        }
        self.send_once(origin, EntityMessage::Settled);
    }

    /// An entity has logged the outcome, so the origin can stop repeating it.
    fn on_settled(&mut self, sender: GroupId) {
        if !self.awaits_reservation(sender) {
            self.entity.outbox.remove(&self.address(sender));
        }
    }

    /// Ends the reservation. If the transaction is confirmed, its writes become visible.
    fn settle(&mut self, outcome: Activity) {
        assert_ne!(outcome, Activity::Reserved, "a reservation ends as confirmed or cancelled");
        if let Some(share) = self.entity.reservations.remove(&self.tx)
            && outcome == Activity::Confirmed
        {
            self.effect.stale_read = self.entity.find_stale_read(&share).cloned();
            let timestamp = self.entity.applied_count as Timestamp;
            for (key, value) in share.writes {
                self.entity.values.insert(key, Version { timestamp, value });
            }
        }
        self.record(outcome);
    }

    fn activity(&self) -> Option<Activity> {
        self.entity.activities.get(&self.tx).copied()
    }

    fn record(&mut self, activity: Activity) {
        self.entity.activities.insert(self.tx, activity);
        self.effect.activity = Some(activity);
    }

    fn address(&self, receiver: GroupId) -> OutboxAddress {
        OutboxAddress { tx: self.tx, receiver }
    }

    /// Sends a message at least once. It stays in the outbox until its answer is in the log, so any
    /// later leader repeats it too.
    fn send_reliably(&mut self, receiver: GroupId, message: EntityMessage) {
        self.entity.outbox.insert(self.address(receiver), message.clone());
        self.send_once(receiver, message);
    }

    /// Sends a message without storing it. That is enough for an answer: if it is lost, the origin
    /// asks again.
    fn send_once(&mut self, receiver: GroupId, message: EntityMessage) {
        self.effect.outgoing.push(Outgoing { receiver, message });
    }
}
