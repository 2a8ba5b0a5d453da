//! An entity: its values, reservations, activities and outbox. Each command is a local transaction.

use std::collections::BTreeMap;

use seedbed_services::kv::Text;
use seedbed_services::planted;
use seedbed_sim::{Message, VecMap};
use serde::{Deserialize, Serialize};

use super::Bug;
use crate::groups::{GroupId, GroupMachine};
use crate::transaction::{KeyVersion, Share, Timestamp, TxId};

/// A message to an entity. The receiver logs it.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum Letter {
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

/// The result of a letter.
#[derive(Clone, Debug)]
pub struct LetterEffect {
    pub(super) tx: TxId,
    /// The number of letters that the entity has applied.
    pub(super) step: u64,
    /// The new state of the transaction, if it has changed.
    pub(super) activity: Option<Activity>,
    pub(super) letters: Vec<(GroupId, Letter)>,
    /// The end of the transaction, for its session.
    pub(super) answer: Option<Activity>,
    pub(super) milestone: Option<&'static str>,
}

/// The state machine of a group.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Entity {
    values: BTreeMap<Text, (Timestamp, u64)>,
    reserved: VecMap<TxId, Share>,
    activities: BTreeMap<TxId, Activity>,
    /// The unanswered letters, by transaction and receiver.
    pub(super) outbox: VecMap<(TxId, GroupId), Letter>,
    steps: u64,
}

impl GroupMachine for Entity {
    /// A letter, with its transaction and its sender.
    type Command = (TxId, GroupId, Letter);
    type Effect = LetterEffect;
    type Options = Option<Bug>;

    fn apply(
        &mut self,
        (tx, from, letter): Self::Command,
        bug: &Option<Bug>,
    ) -> Option<LetterEffect> {
        self.steps += 1;
        let (activity, letters, answer, milestone) = Default::default();
        let effect = LetterEffect { tx, step: self.steps, activity, letters, answer, milestone };
        let mut local = LocalTransaction { entity: self, bug: *bug, tx, effect };
        local.receive(from, letter);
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

    fn can_reserve(&self, share: &Share) -> bool {
        let overwrites = |one: &Share, other: &Share| {
            one.writes
                .keys()
                .any(|it| other.reads.contains_key(it) || other.writes.contains_key(it))
        };
        share.reads.iter().all(|(key, version)| self.version(key) == *version)
            && self.reserved.values().all(|it| !overwrites(it, share) && !overwrites(share, it))
    }
}

/// The processing of one letter.
struct LocalTransaction<'a> {
    entity: &'a mut Entity,
    bug: Option<Bug>,
    tx: TxId,
    effect: LetterEffect,
}

impl LocalTransaction<'_> {
    fn receive(&mut self, from: GroupId, letter: Letter) {
        let (tx, known) = (self.tx, self.entity.activities.get(&self.tx).copied());
        let is_awaited = matches!(self.entity.outbox.get(&(tx, from)), Some(Letter::Reserve(_)));
        match (letter, known) {
            (Letter::Order(shares), None) => self.order(shares),
            (Letter::Order(_), Some(known)) => {
                self.effect.answer = Some(known).filter(|it| *it != Activity::Reserved);
            }
            (Letter::Reserve(share), _) => {
                let known = known.inspect(|_| self.effect.milestone = Some("duplicate-reserve"));
                let is_reserved =
                    known.map_or_else(|| self.reserve(share), |it| it != Activity::Cancelled);
                self.effect
                    .letters
                    .push((from, if is_reserved { Letter::Reserved } else { Letter::Refused }));
            }
            (Letter::Reserved, _) if is_awaited => {
                self.entity.outbox.remove(&(tx, from));
                self.confirm_if_complete();
            }
            (Letter::Refused, _) if is_awaited => self.finish(Activity::Cancelled),
            (Letter::Confirm, _) => self.settle_for(from, Activity::Confirmed, known),
            (Letter::Cancel, _) => self.settle_for(from, Activity::Cancelled, known),
            (Letter::Settled, _) if !is_awaited => _ = self.entity.outbox.remove(&(tx, from)),
            (Letter::Reserved | Letter::Refused | Letter::Settled, _) => {}
        }
    }

    fn record(&mut self, activity: Activity) {
        self.entity.activities.insert(self.tx, activity);
        self.effect.activity = Some(activity);
    }

    fn reserve(&mut self, share: Share) -> bool {
        let is_free = self.entity.can_reserve(&share);
        self.entity.reserved.extend(is_free.then_some((self.tx, share)));
        self.record(if is_free { Activity::Reserved } else { Activity::Cancelled });
        is_free
    }

    fn post(&mut self, to: GroupId, letter: Letter) {
        self.entity.outbox.insert((self.tx, to), letter.clone());
        self.effect.letters.push((to, letter));
    }

    fn order(&mut self, mut shares: VecMap<GroupId, Share>) {
        let Some((_, own)) = shares.pop_first() else { return };
        if !self.reserve(own) {
            self.effect.answer = Some(Activity::Cancelled);
            return;
        }
        shares.into_iter().for_each(|(group, share)| self.post(group, Letter::Reserve(share)));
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
        let letter = if end == Activity::Confirmed { Letter::Confirm } else { Letter::Cancel };
        groups[1..].iter().for_each(|group| self.post(*group, letter.clone()));
        let (tx, outbox) = (self.tx, &mut self.entity.outbox);
        planted!(in self.bug, LettersNotStored => outbox.retain(|(other, _), _| *other != tx));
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
        self.effect.letters.push((origin, Letter::Settled));
    }

    fn settle(&mut self, end: Activity) {
        let share = self.entity.reserved.remove(&self.tx).filter(|_| end == Activity::Confirmed);
        let version = self.entity.steps as Timestamp;
        for (key, value) in share.into_iter().flat_map(|share| share.writes) {
            self.entity.values.insert(key, (version, value));
        }
        self.record(end);
    }
}
