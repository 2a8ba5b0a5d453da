//! The coordinator: the client's side of the paper's algorithms 1 to 3.
//!
//! A transaction takes up to two rounds of reads, and then two rounds of writes. A round that has
//! no messages is skipped.

use seedbed_common::planted;
use seedbed_services::kv::Text;
use seedbed_services_extra::transactions::{Access, ReadValues};
use seedbed_sim::{NodeId, OpId, VecMap, VecSet};
use serde::Serialize;

use super::message::{Metadata, PreparedWrite, RampVersion, RoundId, WantedVersion};
use super::{Bug, Ramp, RampCtx, RampMessage, RampVariant};
use crate::hat::Stamp;
use crate::hat::keys::host_of;

/// A coordinator gives up on a round after this many periods.
const RETRIES_MAX: u32 = 10;

/// The messages of one round, by partition.
type RoundMessages = VecMap<NodeId, RampMessage>;

#[derive(Clone, Copy, Debug, Serialize)]
enum RampPhase {
    /// Gets the latest committed version of each key.
    FirstRead,
    /// Gets the versions that the first round has missed.
    SecondRead,
    /// Stores the new versions with this stamp.
    Prepare(Stamp),
    /// Makes the new versions visible.
    Commit,
}

#[derive(Debug, Serialize)]
pub(super) struct RampTransaction {
    round: RoundId,
    phase: RampPhase,
    accesses: Vec<Access>,
    /// The keys that the transaction reads before it writes them.
    read_keys: VecSet<Text>,
    /// The versions read so far. The second round replaces those of the first.
    versions: VecMap<Text, RampVersion>,
    unanswered: RoundMessages,
    /// How often the retry timer has fired in this round.
    age: u32,
}

impl RampTransaction {
    fn send_unanswered(&self, ctx: &mut RampCtx<'_>) {
        for (&partition, message) in &self.unanswered {
            ctx.send(partition, message.clone());
        }
    }

    /// The last value that the transaction writes to each key.
    fn writes(&self) -> VecMap<Text, u64> {
        let mut writes = VecMap::new();
        for access in &self.accesses {
            if let Access::Write(key, value) = access {
                writes.insert(key.clone(), *value);
            }
        }
        writes
    }

    /// The results of the reads. A read sees the transaction's own earlier writes.
    fn results(&self) -> ReadValues {
        let mut own_writes = VecMap::new();
        let mut results = Vec::new();
        for access in &self.accesses {
            match access {
                Access::Write(key, value) => {
                    own_writes.insert(key, *value);
                }
                Access::Read(key) => {
                    let stored = self.versions.get(key).and_then(|version| version.value);
                    results.push(own_writes.get(&key).copied().or(stored));
                }
            }
        }
        results
    }

    /// The request for `key` in the second round, or `None` if the first round is enough.
    fn second_read_of(&self, key: &Text, variant: RampVariant) -> Option<WantedVersion> {
        let first_round = self.versions.values();
        // Section 4.3: RAMP-Small cannot tell which transaction has written which key. It sends all
        // stamps that it has seen, and each partition returns its latest version among them.
        if variant == RampVariant::Small {
            return Some(WantedVersion::Among(first_round.map(|version| version.stamp).collect()));
        }
        // Sections 4.2 and 4.4: the version of another key shows that its transaction has also
        // written `key`, with a higher stamp than the one returned. That transaction's `commit` has
        // reached one partition, but not yet the other. The result would be a *fractured read*.
        let returned = self.versions.get(key).map(|version| version.stamp);
        let mut missed = VecSet::new();
        for version in first_round {
            let is_newer = returned.is_none_or(|stamp| version.stamp > stamp);
            if is_newer && version.metadata.may_include(key) {
                missed.insert(version.stamp);
            }
        }
        if missed.is_empty() { None } else { Some(WantedVersion::Among(missed)) }
    }
}

impl Ramp {
    pub(super) fn begin(&mut self, ctx: &mut RampCtx<'_>, id: OpId, accesses: Vec<Access>) {
        let round = RoundId { request: id, number: 1 };
        let read_keys = keys_to_fetch(&accesses);
        let wanted = read_keys.iter().map(|key| (key.clone(), WantedVersion::LastCommit));
        let transaction = RampTransaction {
            round,
            phase: RampPhase::FirstRead,
            unanswered: get_messages(ctx, round, wanted.collect()),
            accesses,
            read_keys,
            versions: VecMap::new(),
            age: 0,
        };
        self.start_round(ctx, transaction);
    }

    /// Sends the next round that has messages. After the last round, replies to the client.
    fn start_round(&mut self, ctx: &mut RampCtx<'_>, mut transaction: RampTransaction) {
        while transaction.unanswered.is_empty() {
            transaction.round.number += 1;
            transaction.age = 0;
            match transaction.phase {
                RampPhase::FirstRead => self.plan_second_read(ctx, &mut transaction),
                RampPhase::SecondRead => self.plan_prepare(ctx, &mut transaction),
                RampPhase::Prepare(stamp) => plan_commit(ctx, &mut transaction, stamp),
                RampPhase::Commit => {
                    ctx.reply(transaction.round.request, transaction.results());
                    return;
                }
            }
        }
        transaction.send_unanswered(ctx);
        self.transactions.insert(transaction.round.request.client, transaction);
    }

    /// Asks for the versions that the first round has missed. A third round is never needed: these
    /// versions belong to transactions whose metadata the first round has already shown.
    fn plan_second_read(&self, ctx: &mut RampCtx<'_>, transaction: &mut RampTransaction) {
        transaction.phase = RampPhase::SecondRead;
        planted!(self, NoSecondRound => return);
        let mut wanted = VecMap::new();
        for key in &transaction.read_keys {
            if let Some(version) = transaction.second_read_of(key, self.params.variant) {
                wanted.insert(key.clone(), version);
            }
        }
        if !wanted.is_empty() {
            ctx.reached("second-round");
        }
        transaction.unanswered = get_messages(ctx, transaction.round, wanted);
    }

    /// The first round of a write: all versions get the same stamp and the same metadata.
    fn plan_prepare(&mut self, ctx: &RampCtx<'_>, transaction: &mut RampTransaction) {
        // The new versions must win over those that the transaction has read.
        for version in transaction.versions.values() {
            planted!(self, ReadStampsIgnored => continue);
            self.clock.observe(version.stamp);
        }
        let stamp = self.clock.next(ctx);
        transaction.phase = RampPhase::Prepare(stamp);

        let writes = transaction.writes();
        let metadata = Metadata::new(self.params.variant, writes.keys());
        let shares = by_partition(ctx, writes);
        let partitions: VecSet<NodeId> = shares.keys().copied().collect();
        for (partition, values) in shares {
            let write = PreparedWrite {
                stamp,
                values,
                metadata: metadata.clone(),
                partitions: partitions.clone(),
            };
            let prepare = RampMessage::Prepare { round: transaction.round, write };
            transaction.unanswered.insert(partition, prepare);
        }
    }

    /// Removes the transaction that waits for replies to `round`. A late reply finds none.
    fn take_transaction(&mut self, round: RoundId) -> Option<RampTransaction> {
        let client = round.request.client;
        if self.transactions.get(&client)?.round != round {
            return None;
        }
        self.transactions.remove(&client)
    }

    /// A partition has answered a round. Only the replies to `get` have versions.
    pub(super) fn on_reply(
        &mut self,
        ctx: &mut RampCtx<'_>,
        from: NodeId,
        round: RoundId,
        versions: VecMap<Text, RampVersion>,
    ) {
        let Some(mut transaction) = self.take_transaction(round) else { return };
        if transaction.unanswered.remove(&from).is_some() {
            transaction.versions.extend(versions);
        }
        planted!(self, CommitsAfterOneAck if matches!(transaction.phase, RampPhase::Prepare(_)) => {
            transaction.unanswered.clear()
        });
        if transaction.unanswered.is_empty() {
            self.start_round(ctx, transaction);
        } else {
            self.transactions.insert(round.request.client, transaction);
        }
    }

    /// A partition has refused `prepare`. The write can never commit, and the partitions that have
    /// prepared it will discard it (section 4.6).
    pub(super) fn on_refusal(&mut self, ctx: &mut RampCtx<'_>, round: RoundId) {
        if self.take_transaction(round).is_some() {
            ctx.reject(round.request);
        }
    }

    /// Repeats the messages that have been unanswered for a whole period. If a coordinator gives
    /// up, the partitions finish its write.
    pub(super) fn retry_transactions(&mut self, ctx: &mut RampCtx<'_>) {
        for transaction in self.transactions.values_mut() {
            if transaction.age > 0 {
                transaction.send_unanswered(ctx);
            }
            transaction.age += 1;
        }
        self.transactions.retain(|_, transaction| transaction.age <= RETRIES_MAX);
    }
}

/// The second round of a write. Section 4.2: it starts only after all partitions have prepared. A
/// reader that sees one committed version can therefore fetch all the others without waiting.
fn plan_commit(ctx: &RampCtx<'_>, transaction: &mut RampTransaction, stamp: Stamp) {
    assert!(transaction.unanswered.is_empty(), "a write commits only after its first round");
    transaction.phase = RampPhase::Commit;
    for key in transaction.writes().keys() {
        let commit = RampMessage::Commit { round: transaction.round, stamp };
        transaction.unanswered.insert(host_of(key, ctx.members()), commit);
    }
}

/// The keys that a transaction reads before it writes them.
fn keys_to_fetch(accesses: &[Access]) -> VecSet<Text> {
    let mut written = VecSet::new();
    let mut keys = VecSet::new();
    for access in accesses {
        match access {
            Access::Write(key, _) => {
                written.insert(key);
            }
            Access::Read(key) => {
                if !written.contains(key) {
                    keys.insert(key.clone());
                }
            }
        }
    }
    keys
}

fn get_messages(
    ctx: &RampCtx<'_>,
    round: RoundId,
    wanted: VecMap<Text, WantedVersion>,
) -> RoundMessages {
    let shares = by_partition(ctx, wanted).into_iter();
    shares.map(|(partition, keys)| (partition, RampMessage::Get { round, keys })).collect()
}

/// Splits a map by the partitions of its keys.
fn by_partition<V>(ctx: &RampCtx<'_>, entries: VecMap<Text, V>) -> VecMap<NodeId, VecMap<Text, V>> {
    let mut shares: VecMap<NodeId, VecMap<Text, V>> = VecMap::new();
    for (key, value) in entries {
        shares.entry(host_of(&key, ctx.members())).or_default().insert(key, value);
    }
    shares
}
