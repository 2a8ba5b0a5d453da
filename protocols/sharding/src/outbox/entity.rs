//! An entity: its values, reservations, activities and outbox. Each command is a local transaction.

use std::collections::BTreeMap;

use seedbed_common::planted;
use seedbed_common::services::kv::Text;
use seedbed_raft::multi::{GroupId, GroupMachine};
use seedbed_sim::{Message, VecMap};
use serde::{Deserialize, Serialize};

use super::Bug;
use crate::transaction::{KeyVersion, Share, Timestamp, TxId};

/// A message to an entity. The receiver logs it.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum EntityMessage {
    /// From a session to the origin: the shares of all groups.
    Order(VecMap<GroupId, Share>),
    Reserve(Share),
    Reserved,
    Refused,
    Confirm,
    Cancel,
    /// The answer to `confirm` and `cancel`.
    Settled,
}

/// The state of a transaction at one entity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Activity {
    Reserved,
    Confirmed,
    Cancelled,
}

/// The result of a message.
#[derive(Clone, Debug)]
pub struct EntityEffect {
    pub(super) tx: TxId,
    /// The number of messages that the entity has applied.
    pub(super) step: u64,
    /// The new state of the transaction, if it has changed.
    pub(super) activity: Option<Activity>,
    pub(super) messages: Vec<(GroupId, EntityMessage)>,
    /// The end of the transaction, for its session.
    pub(super) answer: Option<Activity>,
    pub(super) milestone: Option<&'static str>,
    /// For the invariants: a key that has changed between a confirmed transaction's read and now.
    pub(super) stale_read: Option<Text>,
}

/// The state machine of a group.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Entity {
    values: BTreeMap<Text, (Timestamp, u64)>,
    reserved: VecMap<TxId, Share>,
    activities: BTreeMap<TxId, Activity>,
    /// The unanswered messages, by transaction and receiver.
    pub(super) outbox: VecMap<(TxId, GroupId), EntityMessage>,
    steps: u64,
}

impl GroupMachine for Entity {
    /// A message, with its transaction and its sender.
    type Command = (TxId, GroupId, EntityMessage);
    type Effect = EntityEffect;
    type Options = Option<Bug>;

    fn apply(
        &mut self,
        (tx, from, message): Self::Command,
        bug: &Option<Bug>,
    ) -> Option<EntityEffect> {
        self.steps += 1;
        let (step, (activity, messages, answer, milestone, stale_read)) =
            (self.steps, <_>::default());
        let effect = EntityEffect { tx, step, activity, messages, answer, milestone, stale_read };
        let mut local = LocalTransaction { entity: self, bug: *bug, tx, effect };
        local.receive(from, message);
        Some(local.effect)
    }
}

impl Entity {
    pub(super) fn version(&self, key: &Text) -> KeyVersion {
        self.values.get(key).copied()
    }

    pub(super) fn is_settled(&self) -> bool {
        self.reserved.is_empty() && self.outbox.is_empty()
    }

    fn can_reserve(&self, share: &Share, bug: Option<Bug>) -> bool {
        let overwrites = |one: &Share, other: &Share| {
            let reads = Some(&other.reads);
            planted!(in bug, ReadsNotReserved => let reads = None);
            let is_read = |key| reads.is_some_and(|reads| reads.contains_key(key));
            one.writes.keys().any(|key| is_read(key) || other.writes.contains_key(key))
        };
        share.reads.iter().all(|(key, version)| self.version(key) == *version)
            && self.reserved.values().all(|it| !overwrites(it, share) && !overwrites(share, it))
    }
}

/// The processing of one message.
struct LocalTransaction<'a> {
    entity: &'a mut Entity,
    bug: Option<Bug>,
    tx: TxId,
    effect: EntityEffect,
}

impl LocalTransaction<'_> {
    fn receive(&mut self, from: GroupId, message: EntityMessage) {
        let (tx, known) = (self.tx, self.entity.activities.get(&self.tx).copied());
        let is_awaited =
            matches!(self.entity.outbox.get(&(tx, from)), Some(EntityMessage::Reserve(_)));
        match (message, known) {
            (EntityMessage::Order(shares), None) => self.order(shares),
            (EntityMessage::Order(_), Some(known)) => {
                self.effect.answer = Some(known).filter(|it| *it != Activity::Reserved);
            }
            (EntityMessage::Reserve(share), _) => {
                let known = known.inspect(|_| self.effect.milestone = Some("duplicate-reserve"));
                let is_reserved =
                    known.map_or_else(|| self.reserve(share), |it| it != Activity::Cancelled);
                self.effect.messages.push((
                    from,
                    if is_reserved { EntityMessage::Reserved } else { EntityMessage::Refused },
                ));
            }
            (EntityMessage::Reserved, _) if is_awaited => {
                self.entity.outbox.remove(&(tx, from));
                self.confirm_if_complete();
            }
            (EntityMessage::Refused, _) if is_awaited => self.finish(Activity::Cancelled),
            (EntityMessage::Confirm, _) => self.settle_for(from, Activity::Confirmed, known),
            (EntityMessage::Cancel, _) => self.settle_for(from, Activity::Cancelled, known),
            (EntityMessage::Settled, _) if !is_awaited => {
                _ = self.entity.outbox.remove(&(tx, from))
            }
            (EntityMessage::Reserved | EntityMessage::Refused | EntityMessage::Settled, _) => {}
        }
    }

    fn record(&mut self, activity: Activity) {
        self.entity.activities.insert(self.tx, activity);
        self.effect.activity = Some(activity);
    }

    fn reserve(&mut self, share: Share) -> bool {
        let is_free = self.entity.can_reserve(&share, self.bug);
        self.entity.reserved.extend(is_free.then_some((self.tx, share)));
        self.record(if is_free { Activity::Reserved } else { Activity::Cancelled });
        is_free
    }

    fn enqueue(&mut self, to: GroupId, message: EntityMessage) {
        self.entity.outbox.insert((self.tx, to), message.clone());
        self.effect.messages.push((to, message));
    }

    fn order(&mut self, mut shares: VecMap<GroupId, Share>) {
        let Some((_, own)) = shares.pop_first() else { return };
        if !self.reserve(own) {
            self.effect.answer = Some(Activity::Cancelled);
            return;
        }
        shares
            .into_iter()
            .for_each(|(group, share)| self.enqueue(group, EntityMessage::Reserve(share)));
        self.confirm_if_complete();
    }

    fn confirm_if_complete(&mut self) {
        if self.entity.outbox.keys().all(|(tx, _)| *tx != self.tx) {
            self.finish(Activity::Confirmed);
        }
    }

    /// Ends the transaction at its origin.
    fn finish(&mut self, end: Activity) {
        let groups = self.entity.reserved[&self.tx].groups.clone();
        let message =
            if end == Activity::Confirmed { EntityMessage::Confirm } else { EntityMessage::Cancel };
        groups[1..].iter().for_each(|group| self.enqueue(*group, message.clone()));
        let (tx, outbox) = (self.tx, &mut self.entity.outbox);
        planted!(in self.bug, MessagesNotStored => outbox.retain(|(other, _), _| *other != tx));
        self.settle(end);
        self.effect.answer = Some(end);
    }

    fn settle_for(&mut self, origin: GroupId, end: Activity, known: Option<Activity>) {
        if known.is_none() {
            self.effect.milestone = Some("cancel-first");
        }
        if known.is_none_or(|it| it == Activity::Reserved) {
            self.settle(end);
        }
        let (tx, activities) = (self.tx, &mut self.entity.activities);
        planted!(in self.bug, ReserveNotDeduplicated if known.is_some() => activities.remove(&tx));
        planted!(in self.bug, EarlyCancelIgnored if known.is_none() => activities.remove(&tx));
        self.effect.messages.push((origin, EntityMessage::Settled));
    }

    fn settle(&mut self, end: Activity) {
        let share = self.entity.reserved.remove(&self.tx).filter(|_| end == Activity::Confirmed);
        let mut reads = share.iter().flat_map(|share| &share.reads);
        let stale = reads.find(|(key, version)| self.entity.version(key) != **version);
        self.effect.stale_read = stale.map(|(key, _)| key.clone());
        let version = self.entity.steps as Timestamp;
        for (key, value) in share.into_iter().flat_map(|share| share.writes) {
            self.entity.values.insert(key, (version, value));
        }
        self.record(end);
    }
}
