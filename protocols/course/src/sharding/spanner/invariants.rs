//! The invariants of Spanner. They read messages and applied log entries.

use std::collections::BTreeMap;
use std::time::Duration;

use seedbed_common::units::Nanos;
use seedbed_raft::Term;
use seedbed_services::kv::Text;
use seedbed_sim::Observation::{Handled, Received, Sent};
use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, NodeId, VecMap, VecSet, View, Watch, ensure,
    invariant, state_invariant, violation,
};

use super::message::{Decision, GroupRequest};
use super::tablet::TabletEffect;
use super::true_time::describe_timestamp;
use super::{Spanner, SpannerMessage, SpannerParams};
use crate::multi_raft::{GroupId, raft_safety};
use crate::sharding::transaction::{Share, Timestamp, TxId};

/// The invariants that hold with these options.
pub(super) fn all(params: &SpannerParams) -> Vec<Box<dyn Invariant<Spanner>>> {
    let mut all = vec![raft_safety(), outcomes_agree()];
    if params.true_time {
        all.push(snapshots_exact());
        all.push(external_consistency(params.staleness));
        all.push(leases_disjoint());
    }
    all
}

/// Two-phase commit is atomic.
fn outcomes_agree() -> Box<dyn Invariant<Spanner>> {
    let mut outcomes = Outcomes::default();
    let about = "a transaction has one outcome, and commits only if all its groups have prepared";
    let watches = Watch::HANDLED | Watch::SENT;
    invariant::<Spanner>("outcomes-agree", about, watches, move |seen, _| match *seen {
        Sent { from, message: &SpannerMessage::TransactionResult { tx, decision, .. }, .. } => {
            outcomes.check_agreement(tx, decision, from)
        }
        Handled { host, node } => outcomes.on_step(host, node),
        _ => Ok(()),
    })
}

#[derive(Default)]
struct Outcomes {
    /// The first decision that any host has applied or announced for each transaction.
    first: BTreeMap<TxId, SeenDecision>,
    /// The groups that have applied a prepare record of each transaction.
    prepared: BTreeMap<TxId, VecSet<GroupId>>,
}

struct SeenDecision {
    decision: Decision,
    host: NodeId,
}

impl Outcomes {
    fn on_step(&mut self, host: NodeId, node: &Spanner) -> InvariantResult {
        for (group, effect) in node.groups.effects() {
            match effect {
                TabletEffect::Leased => {}
                TabletEffect::Prepared(tx) => {
                    self.prepared.entry(*tx).or_default().insert(*group);
                }
                TabletEffect::Decided { tx, decision, share } => {
                    if *decision != Decision::Abort {
                        self.check_all_prepared(*tx, share, host)?;
                    }
                    self.check_agreement(*tx, *decision, host)?;
                }
            }
        }
        Ok(())
    }

    fn check_all_prepared(&self, tx: TxId, share: &Share, host: NodeId) -> InvariantResult {
        for group in share.participants() {
            let has_prepared = self.prepared.get(&tx).is_some_and(|groups| groups.contains(&group));
            ensure(has_prepared, || {
                let text = format!("{tx} commits, but group {group} has not prepared");
                InvariantError::new(text).hosts(&[host]).item(tx.op)
            })?;
        }
        Ok(())
    }

    fn check_agreement(&mut self, tx: TxId, decision: Decision, host: NodeId) -> InvariantResult {
        let first = self.first.entry(tx).or_insert(SeenDecision { decision, host });
        ensure(first.decision == decision, || {
            let text = format!(
                "the outcome of {tx} is {} on {}, but {decision} on {host}",
                first.decision, first.host
            );
            InvariantError::new(text).hosts(&[first.host, host]).item(tx.op)
        })
    }
}

/// Section 4.1.3: no replica answers a read above its safe time.
fn snapshots_exact() -> Box<dyn Invariant<Spanner>> {
    let mut spans = VersionSpans::default();
    let about = "a read at a timestamp sees exactly the commits up to that timestamp";
    invariant::<Spanner>("snapshots-exact", about, Watch::HANDLED | Watch::SENT, move |seen, _| {
        match *seen {
            Sent {
                message: SpannerMessage::Versions { read_timestamp: Some(read_at), versions, .. },
                ..
            } => {
                for (key, version) in versions {
                    // A key without a value has been so from the beginning of time.
                    let written_at = version.map_or(Timestamp::MIN, |version| version.timestamp);
                    spans.add(key, written_at, *read_at)?;
                }
            }
            Handled { node, .. } => {
                for (_, effect) in node.groups.effects() {
                    let TabletEffect::Decided { decision, share, .. } = effect else { continue };
                    let Some(written_at) = decision.commit_timestamp() else { continue };
                    for key in share.writes.keys() {
                        spans.add(key, written_at, written_at)?;
                    }
                }
            }
            _ => {}
        }
        Ok(())
    })
}

/// The span of a version runs from its commit timestamp to the highest timestamp at which a read
/// has returned it. If the spans of two versions of a key overlap, a read has missed the later one.
#[derive(Default)]
struct VersionSpans {
    /// For each key, the end of each span by its start.
    ends: BTreeMap<Text, VecMap<Timestamp, Timestamp>>,
}

impl VersionSpans {
    /// Records that the version of `key` from `written_at` is still the latest one at `read_at`.
    fn add(&mut self, key: &Text, written_at: Timestamp, read_at: Timestamp) -> InvariantResult {
        let ends = self.ends.entry(key.clone()).or_default();
        let end = ends.entry(written_at).or_insert(read_at);
        *end = read_at.max(*end);

        let check_read_before_write = |read_at: Timestamp, written_at: Timestamp| {
            ensure(read_at < written_at, || {
                format!(
                    "a snapshot at {} misses the write of {key} at {}",
                    describe_timestamp(read_at),
                    describe_timestamp(written_at)
                )
            })
        };
        if let Some((_, previous_end)) = ends.range(..written_at).next_back() {
            check_read_before_write(*previous_end, written_at)?;
        }
        if let Some((next_start, _)) = ends.range(written_at + 1..).next() {
            check_read_before_write(read_at, *next_start)?;
        }
        Ok(())
    }
}

/// Section 4.1.2: the order of the timestamps agrees with the order in real time.
fn external_consistency(staleness: Nanos) -> Box<dyn Invariant<Spanner>> {
    let mut order = ExternalOrder::default();
    let about = "a transaction that starts after another one has committed gets a later timestamp";
    let watches = Watch::HANDLED | Watch::SENT | Watch::RECEIVED;
    invariant::<Spanner>("external-consistency", about, watches, move |seen, world| match *seen {
        Handled { host, node } => order.on_step(host, node, world),
        Received { message: &SpannerMessage::TransactionResult { tx, decision, .. }, .. } => {
            if let Decision::Commit(timestamp) = decision {
                order.newest = order.newest.max(Some(AcknowledgedCommit { timestamp, tx }));
            }
            Ok(())
        }
        Sent { from, message: SpannerMessage::ToGroup(envelope), .. } => {
            order.watch_clock(from, world);
            let GroupRequest::SnapshotRead { read_timestamp, .. } = envelope.request else {
                return Ok(());
            };
            // A read sees the commits at its own timestamp too. A stale read may miss later ones.
            let max_predecessor = read_timestamp.saturating_add_unsigned(staleness.0);
            order.check(envelope.address.tx, read_timestamp, max_predecessor)
        }
        _ => Ok(()),
    })
}

#[derive(Default)]
struct ExternalOrder {
    /// The commit with the highest timestamp that any session has heard of.
    newest: Option<AcknowledgedCommit>,
    /// The value of `newest` when each transaction began.
    predecessors: BTreeMap<TxId, Option<AcknowledgedCommit>>,
    /// The largest clock error so far. A violation mentions it as the likely cause.
    worst_clock: Option<ClockError>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct AcknowledgedCommit {
    timestamp: Timestamp,
    tx: TxId,
}

/// The true time has been outside the TrueTime interval of a host.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct ClockError {
    excess: Duration,
    host: NodeId,
}

impl ExternalOrder {
    fn on_step(
        &mut self,
        host: NodeId,
        node: &Spanner,
        world: &View<'_, Spanner>,
    ) -> InvariantResult {
        for session in node.sessions.values() {
            self.predecessors.entry(session.tx).or_insert(self.newest);
        }
        for (_, effect) in node.groups.effects() {
            let TabletEffect::Decided { tx, decision, .. } = effect else { continue };
            self.watch_clock(host, world);
            if let Decision::Commit(timestamp) = *decision {
                self.check(*tx, timestamp, timestamp - 1)?;
            }
        }
        Ok(())
    }

    fn watch_clock(&mut self, host: NodeId, world: &View<'_, Spanner>) {
        let (earliest, latest) = world.wall_clock_interval(host);
        let true_time = world.now().nanos() as i64;
        let ahead_ns = earliest.nanos().saturating_sub(true_time);
        let behind_ns = true_time.saturating_sub(latest.nanos());
        let excess_ns = ahead_ns.max(behind_ns);
        if excess_ns > 0 {
            let excess = Duration::from_nanos(excess_ns.unsigned_abs());
            self.worst_clock = self.worst_clock.max(Some(ClockError { excess, host }));
        }
    }

    /// Checks that no commit above `max_predecessor` was acknowledged before `tx` began.
    fn check(&self, tx: TxId, timestamp: Timestamp, max_predecessor: Timestamp) -> InvariantResult {
        let Some(Some(earlier)) = self.predecessors.get(&tx) else { return Ok(()) };
        if earlier.timestamp <= max_predecessor {
            return Ok(());
        }
        let mut text = format!(
            "{tx} started after {} had committed, but its timestamp is not higher: {} against {}",
            earlier.tx,
            describe_timestamp(timestamp),
            describe_timestamp(earlier.timestamp)
        );
        if let Some(ClockError { excess, host }) = self.worst_clock {
            text += &format!("; the clock of {host} exceeded its declared bound by {excess:.1?}");
        }
        let error = InvariantError::new(text).hosts(&[earlier.tx.host, tx.host]);
        violation(error.item(earlier.tx.op).item(tx.op))
    }
}

/// Section 4.1.1: the disjointness invariant. The commit wait often hides a breach from clients.
fn leases_disjoint() -> Box<dyn Invariant<Spanner>> {
    // The leaders that have logged a lease.
    let mut checked = VecSet::<(GroupId, Term)>::new();
    let about = "a leader takes a lease only after that of its predecessor has certainly ended";
    state_invariant("leases-disjoint", about, move |host, node: &Spanner, world| {
        for (&group, leadership) in &node.leaders {
            if leadership.lease_requested_until == 0 || !checked.insert((group, leadership.term)) {
                continue;
            }
            let previous = node.tablet(group).lease;
            let has_predecessor = previous.was_granted() && !leadership.owns(previous);
            let (earliest, _) = world.wall_clock_interval(host);
            ensure(!has_predecessor || previous.until < earliest.nanos(), || {
                let text = format!(
                    "{host} takes a lease of group {group}, although its predecessor's lasts \
                     until {}",
                    describe_timestamp(previous.until)
                );
                InvariantError::new(text).hosts(&[host])
            })?;
        }
        Ok(())
    })
}
