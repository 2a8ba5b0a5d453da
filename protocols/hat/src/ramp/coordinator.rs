//! The coordinator: up to two rounds of reads, then two rounds of writes.

use seedbed_common::planted;
use seedbed_common::services::kv::Text;
use seedbed_common::services::transactions::{Access, ReadValues};
use seedbed_sim::{NodeId, OpId, VecMap, VecSet};
use serde::Serialize;

use super::partition::{Metadata, PreparedWrite, RampVersion};
use super::{Bug, Ramp, RampCtx, RampMessage, RampVariant, RoundId};
use crate::{Stamp, pick};

/// A coordinator gives up on a round after this many periods.
const RETRIES_MAX: u32 = 10;

#[derive(Clone, Copy, Debug, Serialize)]
enum RampPhase {
    FirstRead,
    SecondRead,
    Prepare(Stamp),
    Commit,
}

#[derive(Debug, Serialize)]
pub(super) struct RampTransaction {
    round: RoundId,
    phase: RampPhase,
    steps: Vec<Access>,
    /// The keys that the transaction reads before it writes them.
    reads: VecSet<Text>,
    versions: VecMap<Text, RampVersion>,
    /// The unanswered messages of this round.
    waiting: VecMap<NodeId, RampMessage>,
    retries: u32,
}

impl RampTransaction {
    /// Repeats messages that have been unanswered for a whole period. Returns false to give up.
    pub(super) fn retry(&mut self, ctx: &mut RampCtx<'_>) -> bool {
        if self.retries > 0 {
            self.send(ctx);
        }
        self.retries += 1;
        self.retries <= RETRIES_MAX
    }

    fn send(&self, ctx: &mut RampCtx<'_>) {
        self.waiting.iter().for_each(|(host, message)| ctx.send(*host, message.clone()));
    }

    /// The values that the reads return, and the last write of each key.
    fn evaluate(&self) -> (ReadValues, VecMap<Text, u64>) {
        let (mut results, mut writes) = (Vec::new(), VecMap::new());
        for step in &self.steps {
            match step {
                Access::Write(key, value) => _ = writes.insert(key.clone(), *value),
                Access::Read(key) => {
                    let stored = self.versions.get(key).and_then(|version| version.value);
                    results.push(writes.get(key).copied().or(stored));
                }
            }
        }
        (results, writes)
    }

    /// For each key, the stamps of the first round that may hide a newer version of it.
    fn candidates(&self, variant: RampVariant) -> Vec<(Text, Option<VecSet<Stamp>>)> {
        let is_small = variant == RampVariant::Small;
        let of_key = |key: &Text| {
            let known = self.versions.get(key).map(|it| it.stamp).filter(|_| !is_small);
            let newer = self.versions.values().filter(|it| Some(it.stamp) > known);
            let stamps: VecSet<Stamp> =
                newer.filter(|it| it.metadata.may_include(key)).map(|it| it.stamp).collect();
            (is_small || !stamps.is_empty()).then(|| (key.clone(), Some(stamps)))
        };
        self.reads.iter().filter_map(of_key).collect()
    }
}

/// Groups entries by the partition of their key.
fn by_partition<V>(
    ctx: &RampCtx<'_>,
    entries: impl IntoIterator<Item = (Text, V)>,
) -> VecMap<NodeId, VecMap<Text, V>> {
    let mut groups: VecMap<NodeId, VecMap<Text, V>> = VecMap::new();
    for (key, value) in entries {
        groups.entry(*pick(ctx.members(), &key, 0)).or_default().insert(key, value);
    }
    groups
}

fn gets(
    ctx: &RampCtx<'_>,
    round: RoundId,
    keys: Vec<(Text, Option<VecSet<Stamp>>)>,
) -> VecMap<NodeId, RampMessage> {
    let groups = by_partition(ctx, keys).into_iter();
    groups.map(|(host, keys)| (host, RampMessage::Get { round, keys })).collect()
}

impl Ramp {
    pub(super) fn begin(&mut self, ctx: &mut RampCtx<'_>, id: OpId, steps: Vec<Access>) {
        let (mut reads, mut written) = (VecSet::new(), VecSet::new());
        for step in &steps {
            match step {
                Access::Read(key) => reads.extend((!written.contains(key)).then(|| key.clone())),
                Access::Write(key, _) => _ = written.insert(key),
            }
        }
        let (round, phase, versions) = ((id, 1), RampPhase::FirstRead, VecMap::new());
        let waiting = gets(ctx, round, reads.iter().map(|key| (key.clone(), None)).collect());
        self.run(
            ctx,
            RampTransaction { round, phase, steps, reads, versions, waiting, retries: 0 },
        );
    }

    /// Sends the messages of the current round. Skips rounds that have none.
    fn run(&mut self, ctx: &mut RampCtx<'_>, mut transaction: RampTransaction) {
        while transaction.waiting.is_empty() {
            transaction.round.1 += 1;
            let Some(next) = self.next_round(ctx, &transaction) else {
                return ctx.reply(transaction.round.0, transaction.evaluate().0);
            };
            (transaction.phase, transaction.waiting, transaction.retries) = (next.0, next.1, 0);
        }
        transaction.send(ctx);
        self.transactions.insert(transaction.round.0.client, transaction);
    }

    fn next_round(
        &mut self,
        ctx: &mut RampCtx<'_>,
        transaction: &RampTransaction,
    ) -> Option<(RampPhase, VecMap<NodeId, RampMessage>)> {
        let (round, variant) = (transaction.round, self.params.variant);
        let writes = transaction.evaluate().1;
        let shares = by_partition(ctx, writes.clone());
        Some(match transaction.phase {
            RampPhase::FirstRead => {
                let keys = transaction.candidates(variant);
                planted!(self, NoSecondRound => let keys = Vec::new());
                if !keys.is_empty() {
                    ctx.reached("second-round");
                }
                (RampPhase::SecondRead, gets(ctx, round, keys))
            }
            RampPhase::SecondRead => {
                transaction.versions.values().for_each(|it| self.clock.observe(it.stamp));
                let (stamp, metadata) =
                    (self.clock.next(ctx), Metadata::new(variant, writes.keys()));
                let partitions: VecSet<NodeId> = shares.keys().copied().collect();
                let prepare = |(host, values)| {
                    let (metadata, partitions) = (metadata.clone(), partitions.clone());
                    let write = PreparedWrite { stamp, values, metadata, partitions };
                    (host, RampMessage::Prepare { round, write })
                };
                (RampPhase::Prepare(stamp), shares.into_iter().map(prepare).collect())
            }
            RampPhase::Prepare(stamp) => {
                let commit = |host: &NodeId| (*host, RampMessage::Commit { round, stamp });
                (RampPhase::Commit, shares.keys().map(commit).collect())
            }
            RampPhase::Commit => return None,
        })
    }

    fn take(&mut self, round: RoundId) -> Option<RampTransaction> {
        let client = round.0.client;
        self.transactions.get(&client).filter(|it| it.round == round)?;
        self.transactions.remove(&client)
    }

    pub(super) fn on_answer(
        &mut self,
        ctx: &mut RampCtx<'_>,
        from: NodeId,
        round: RoundId,
        versions: VecMap<Text, RampVersion>,
    ) {
        let Some(mut transaction) = self.take(round) else { return };
        if transaction.waiting.remove(&from).is_some() {
            transaction.versions.extend(versions);
        }
        let is_prepare = matches!(transaction.phase, RampPhase::Prepare(_));
        planted!(self, CommitsAfterOneAck if is_prepare => transaction.waiting.clear());
        if transaction.waiting.is_empty() {
            return self.run(ctx, transaction);
        }
        self.transactions.insert(round.0.client, transaction);
    }

    /// The write can never commit, so the other partitions will discard it.
    pub(super) fn on_refusal(&mut self, ctx: &mut RampCtx<'_>, round: RoundId) {
        self.take(round).into_iter().for_each(|_| ctx.reject(round.0));
    }
}
