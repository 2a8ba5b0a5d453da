//! The invariants and measures of Spanner. They read messages and applied log entries.

use std::collections::BTreeMap;
use std::time::Duration;

use seedbed_common::Measure;
use seedbed_common::parts::tally::{Formula, tallied};
use seedbed_common::services::kv::Text;
use seedbed_common::units::Nanos;
use seedbed_raft::multi::GroupId;
use seedbed_sim::Observation::{self, Crashed, Handled, Received, Sent};
use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, NodeId, SimTime, VecMap, VecSet, View, Watch,
    ensure, invariant, violation,
};

use super::message::{Decision, GroupRequest, Share, Timestamp, TxId};
use super::tablet::TabletEffect;
use super::{Spanner, SpannerMessage};

/// The decisions that a host has applied in its last step.
fn decided(node: &Spanner) -> impl Iterator<Item = (GroupId, TxId, Decision, &Share)> {
    node.groups.effects().iter().filter_map(|(group, effect)| match effect {
        TabletEffect::Decided(tx, decision, share) => Some((*group, *tx, *decision, share)),
        TabletEffect::Prepared(_) | TabletEffect::Leased => None,
    })
}

fn show(at: Timestamp) -> String {
    format!("{:.3} ms", at as f64 / 1e6)
}

pub(super) fn outcomes_agree() -> Box<dyn Invariant<Spanner>> {
    let mut decisions = BTreeMap::<TxId, (Decision, NodeId)>::new();
    let mut prepared = BTreeMap::<TxId, VecSet<GroupId>>::new();
    let about = "a transaction has one outcome, and commits only if all its groups have prepared";
    invariant::<Spanner>("outcomes-agree", about, Watch::HANDLED | Watch::SENT, move |seen, _| {
        let mut agree = |tx: TxId, decision, host| {
            let (first, other) = *decisions.entry(tx).or_insert((decision, host));
            ensure(first == decision, || {
                let text =
                    format!("{tx:?} ends as {first:?} on {other}, but {decision:?} on {host}");
                InvariantError::new(text).hosts(&[other, host]).item(tx.op)
            })
        };
        match *seen {
            Sent { from, message: &SpannerMessage::Ended { tx, decision, .. }, .. } => {
                agree(tx, decision, from)
            }
            Handled { host, node } => {
                node.groups.effects().iter().try_for_each(|(group, effect)| {
                    let (tx, decision, share) = match effect {
                        TabletEffect::Leased => return Ok(()),
                        TabletEffect::Prepared(tx) => {
                            prepared.entry(*tx).or_default().insert(*group);
                            return Ok(());
                        }
                        TabletEffect::Decided(tx, decision, share) => (*tx, *decision, share),
                    };
                    let has_prepared =
                        |group| prepared.get(&tx).is_some_and(|it| it.contains(group));
                    match share.groups.iter().skip(1).find(|group| !has_prepared(group)) {
                        Some(group) if decision != Decision::Abort => {
                            let text =
                                format!("{tx:?} commits, but group {group} has not prepared");
                            violation(InvariantError::new(text).hosts(&[host]).item(tx.op))
                        }
                        _ => agree(tx, decision, host),
                    }
                })
            }
            _ => Ok(()),
        }
    })
}

/// For each version of a key, the highest timestamp at which a snapshot has returned it.
#[derive(Default)]
struct VersionSpans(BTreeMap<Text, VecMap<Timestamp, Timestamp>>);

impl VersionSpans {
    /// Records that `key` has the version `from` until `until`. Spans must not overlap.
    fn add(&mut self, key: &Text, from: Timestamp, until: Timestamp) -> InvariantResult {
        let spans = self.0.entry(key.clone()).or_default();
        let end = spans.entry(from).or_insert(until);
        *end = until.max(*end);
        let earlier = spans.range(..from).next_back().map(|(_, read)| (*read, from));
        let later = spans.range(from + 1..).next().map(|(write, _)| (until, *write));
        let missed = earlier.into_iter().chain(later).find(|(read, write)| write <= read);
        missed.map_or(Ok(()), |(read, write)| {
            violation(format!(
                "a snapshot at {} misses the write of {key} at {}",
                show(read),
                show(write)
            ))
        })
    }
}

pub(super) fn snapshots_exact() -> Box<dyn Invariant<Spanner>> {
    let mut spans = VersionSpans::default();
    let about = "a read at a timestamp sees exactly the commits up to that timestamp";
    invariant::<Spanner>("snapshots-exact", about, Watch::HANDLED | Watch::SENT, move |seen, _| {
        match *seen {
            Sent { message: SpannerMessage::Versions { at: Some(at), versions, .. }, .. } => {
                for (key, version) in versions {
                    spans.add(key, version.map_or(Timestamp::MIN, |(from, _)| from), *at)?;
                }
            }
            Handled { node, .. } => {
                for (_, _, decision, share) in decided(node) {
                    let Decision::Commit(at) = decision else { continue };
                    share.writes.keys().try_for_each(|key| spans.add(key, at, at))?;
                }
            }
            _ => {}
        }
        Ok(())
    })
}

#[derive(Default)]
struct ExternalOrder {
    /// The acknowledged commit with the highest timestamp.
    newest: Option<(Timestamp, TxId)>,
    /// The value of `newest` when each transaction began.
    predecessors: BTreeMap<TxId, Option<(Timestamp, TxId)>>,
    /// The largest distance of the true time from a host's interval so far.
    excess: Option<(u64, NodeId)>,
}

impl ExternalOrder {
    fn watch_clock(&mut self, host: NodeId, world: &View<'_, Spanner>) {
        let ((earliest, latest), now) =
            (world.wall_clock_interval(host), world.now().nanos() as i64);
        let excess = earliest.nanos().saturating_sub(now).max(now.saturating_sub(latest.nanos()));
        if excess > 0 {
            self.excess = self.excess.max(Some((excess.unsigned_abs(), host)));
        }
    }

    /// A transaction with the timestamp `at` comes after the commits up to `follows`.
    fn check(&self, tx: TxId, at: Timestamp, follows: Timestamp) -> InvariantResult {
        let before = self.predecessors.get(&tx).copied().flatten();
        let Some((earlier_at, earlier)) = before.filter(|(earlier_at, _)| follows < *earlier_at)
        else {
            return Ok(());
        };
        let (at, earlier_at) = (show(at), show(earlier_at));
        let clocks = self.excess.map(|(excess, host)| {
            let excess = Duration::from_nanos(excess);
            format!("; the clock of {host} exceeded its declared bound by {excess:.1?}")
        });
        let text = format!(
            "{tx:?} started after {earlier:?} had committed, but its timestamp is not higher: {at} \
             against {earlier_at}{}",
            clocks.unwrap_or_default()
        );
        violation(
            InvariantError::new(text).hosts(&[earlier.host, tx.host]).item(earlier.op).item(tx.op),
        )
    }
}

pub(super) fn external_consistency(staleness: Nanos) -> Box<dyn Invariant<Spanner>> {
    let mut order = ExternalOrder::default();
    let about = "a transaction that starts after another one has committed gets a later timestamp";
    let watches = Watch::HANDLED | Watch::SENT | Watch::RECEIVED;
    invariant::<Spanner>("external-consistency", about, watches, move |seen, world| match *seen {
        Handled { host, node } => {
            for session in node.sessions.values() {
                order.predecessors.entry(session.tx).or_insert(order.newest);
            }
            decided(node).try_for_each(|(_, tx, decision, _)| {
                order.watch_clock(host, world);
                let Decision::Commit(at) = decision else { return Ok(()) };
                order.check(tx, at, at - 1)
            })
        }
        Received {
            message: &SpannerMessage::Ended { tx, decision: Decision::Commit(at), .. },
            ..
        } => {
            order.newest = order.newest.max(Some((at, tx)));
            Ok(())
        }
        Sent { from, message: SpannerMessage::ToGroup(envelope), .. } => {
            order.watch_clock(from, world);
            let GroupRequest::SnapshotRead(_, at) = envelope.request else { return Ok(()) };
            order.check(envelope.address.tx, at, at.saturating_add_unsigned(staleness.0))
        }
        _ => Ok(()),
    })
}

/// Everything that the measures count. Each measure keeps its own copy.
#[derive(Default)]
struct Tally {
    /// The number of `Prepare` and `Decide` entries in each group.
    entries: VecMap<GroupId, u64>,
    /// The steps that a replica has already applied. The flag is true for `Prepare`.
    seen: VecSet<(TxId, GroupId, bool)>,
    commits: VecSet<TxId>,
    messages: usize,
    /// When each undecided share was prepared.
    prepared: VecMap<(TxId, GroupId), SimTime>,
    longest_prepared: Option<Duration>,
    /// The host that serves each group, and the time of its crash.
    servers: VecMap<GroupId, (NodeId, Option<SimTime>)>,
    outages: Vec<Duration>,
}

impl Tally {
    fn on_step(&mut self, host: NodeId, node: &Spanner, now: SimTime) {
        for (group, effect) in node.groups.effects() {
            let (TabletEffect::Prepared(tx) | TabletEffect::Decided(tx, ..)) = effect else {
                continue;
            };
            let is_prepare = matches!(effect, TabletEffect::Prepared(_));
            if !self.seen.insert((*tx, *group, is_prepare)) {
                continue;
            }
            if is_prepare {
                self.prepared.insert((*tx, *group), now);
            } else if let Some(since) = self.prepared.remove(&(*tx, *group)) {
                self.longest_prepared = self.longest_prepared.max(Some(now - since));
            }
            if matches!(effect, TabletEffect::Decided(_, Decision::Commit(_), _)) {
                self.commits.insert(*tx);
            }
        }
        for (&group, leader) in &node.leaders {
            let entries = self.entries.entry(group).or_default();
            *entries = node.tablet(group).entries.max(*entries);
            if !node.params.true_time || leader.can_promise(node.tablet(group).lease, 0) {
                let crashed = self.servers.insert(group, (host, None)).and_then(|(_, at)| at);
                self.outages.extend(crashed.map(|at| now - at));
            }
        }
    }

    fn per_commit(&self, count: usize) -> Option<f64> {
        (!self.commits.is_empty()).then(|| count as f64 / self.commits.len() as f64)
    }
}

fn observe(tally: &mut Tally, seen: &Observation<'_, Spanner>, world: &View<'_, Spanner>) {
    use GroupRequest::{Outcome, Prepare, Vote};
    match *seen {
        Handled { host, node } => tally.on_step(host, node, world.now()),
        Crashed { host } => {
            for (_, crashed) in tally.servers.values_mut().filter(|it| it.0 == host) {
                crashed.get_or_insert(world.now());
            }
        }
        Sent { message: SpannerMessage::Ended { .. }, .. } => tally.messages += 1,
        Sent { message: SpannerMessage::ToGroup(envelope), .. } => {
            if matches!(envelope.request, Prepare(_) | Vote(..) | Outcome(_)) {
                tally.messages += 1;
            }
        }
        _ => {}
    }
}

pub(super) fn measures() -> Vec<Box<dyn Measure<Spanner>>> {
    let formulas: Vec<Formula<Tally>> = vec![
        Formula::new(
            "entries_per_commit",
            "prepare and decision entries for each commit",
            |tally| tally.per_commit(tally.entries.values().sum::<u64>() as usize),
        ),
        Formula::new(
            "messages_per_commit",
            "prepares, votes and outcomes for each commit",
            |tally| tally.per_commit(tally.messages),
        ),
        Formula::new(
            "longest_prepared_ns",
            "the longest time from a prepare to its outcome",
            |tally| tally.longest_prepared.map(|time| time.as_nanos() as f64),
        ),
        Formula::new(
            "longest_outage_ns",
            "the longest time from a leader's crash to a new lease",
            |tally| tally.outages.iter().max().map(|time| time.as_nanos() as f64),
        ),
        Formula::new(
            "mean_outage_ns",
            "the mean time from a leader's crash to a new lease",
            |tally| {
                let total = tally.outages.iter().sum::<Duration>().as_nanos() as f64;
                (!tally.outages.is_empty()).then(|| total / tally.outages.len() as f64)
            },
        ),
    ];
    tallied(Watch::HANDLED | Watch::SENT | Watch::CRASHED, observe, formulas)
}
