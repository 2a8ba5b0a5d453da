//! The measures of Spanner: the cost of a commit, the replicas that serve snapshots, and the time
//! for which failures block a group.

use std::time::Duration;

use seedbed_common::Measure;
use seedbed_common::parts::repeats::repeated_requests;
use seedbed_common::parts::tally::{Formula, tallied};
use seedbed_sim::Observation::{self, Crashed, Handled, Sent};
use seedbed_sim::{NodeId, SimTime, VecMap, VecSet, View, Watch};

use super::message::{Decision, GroupRequest};
use super::tablet::TabletEffect;
use super::{Spanner, SpannerMessage};
use crate::multi_raft::GroupId;
use crate::sharding::transaction::TxId;

pub(super) fn all() -> Vec<Box<dyn Measure<Spanner>>> {
    let formulas: Vec<Formula<Tally>> = vec![
        Formula::<Tally>::new(
            "entries_per_commit",
            "prepare and decision entries for each commit",
            |tally| tally.per_commit(tally.entries.values().sum()),
        )
        .absent_because("no transaction committed a write"),
        Formula::<Tally>::new(
            "messages_per_commit",
            "prepares, votes and outcomes for each commit",
            |tally| tally.per_commit(tally.messages),
        )
        .absent_because("no transaction committed a write"),
        Formula::new(
            "longest_prepared_ns",
            "the longest time from a prepare to its outcome",
            Tally::longest_prepared_ns,
        )
        .absent_because("no transaction was prepared"),
        Formula::new(
            "longest_outage_ns",
            "the longest time from a leader's crash to a new lease",
            Tally::longest_outage_ns,
        )
        .absent_because("no leader crashed"),
        Formula::new(
            "mean_outage_ns",
            "the mean time from a leader's crash to a new lease",
            Tally::mean_outage_ns,
        )
        .absent_because("no leader crashed"),
        Formula::new("follower_reads", "the snapshot reads that a follower served", |tally| {
            Some(tally.follower_reads as f64)
        }),
        Formula::new(
            "remote_reads",
            "the snapshot reads that another host served, although the session's had a replica",
            |tally| Some(tally.remote_reads as f64),
        ),
    ];
    let mut all = tallied(Watch::HANDLED | Watch::SENT | Watch::CRASHED, Tally::observe, formulas);
    all.push(repeated_requests(awaits_reply_to_session));
    all
}

/// Everything that the measures count. Each measure keeps its own copy.
#[derive(Default)]
struct Tally {
    /// The number of `Prepare` and `Decide` entries in each group.
    entries: VecMap<GroupId, u64>,
    /// The messages of two-phase commit, without those of Raft.
    messages: u64,
    commits: VecSet<TxId>,
    /// Each transaction in each of its groups. Only the first replica that applies an entry counts.
    progress: VecMap<(TxId, GroupId), Progress>,
    longest_prepared: Option<Duration>,
    /// The leader that has last held the lease of each group.
    servers: VecMap<GroupId, Server>,
    outages: Vec<Duration>,
    follower_reads: u64,
    remote_reads: u64,
}

#[derive(Default)]
struct Progress {
    prepared_at: Option<SimTime>,
    is_decided: bool,
}

struct Server {
    host: NodeId,
    crashed_at: Option<SimTime>,
}

impl Tally {
    fn observe(&mut self, seen: &Observation<'_, Spanner>, world: &View<'_, Spanner>) {
        match *seen {
            Handled { host, node } => {
                for (group, effect) in node.groups.effects() {
                    self.on_applied(*group, effect, world.now());
                }
                self.watch_leaders(host, node, world.now());
            }
            Crashed { host } => {
                for server in self.servers.values_mut().filter(|server| server.host == host) {
                    server.crashed_at.get_or_insert(world.now());
                }
            }
            Sent { message, .. } if is_part_of_commit(message) => self.messages += 1,
            Sent {
                from,
                to,
                message: &SpannerMessage::Versions { group, read_timestamp: Some(_), .. },
            } => {
                if world.node(from).is_some_and(|node| !node.leaders.contains_key(&group)) {
                    self.follower_reads += 1;
                }
                let has_replica = |node: &Spanner| node.groups.replicas().contains_key(&group);
                if from != to && world.node(to).is_some_and(has_replica) {
                    self.remote_reads += 1;
                }
            }
            _ => {}
        }
    }

    fn on_applied(&mut self, group: GroupId, effect: &TabletEffect, now: SimTime) {
        match *effect {
            TabletEffect::Leased => {}
            TabletEffect::Prepared(tx) => {
                self.progress.entry((tx, group)).or_default().prepared_at.get_or_insert(now);
            }
            TabletEffect::Decided { tx, decision, .. } => {
                let progress = self.progress.entry((tx, group)).or_default();
                if progress.is_decided {
                    return;
                }
                progress.is_decided = true;
                if let Some(prepared_at) = progress.prepared_at {
                    self.longest_prepared = self.longest_prepared.max(Some(now - prepared_at));
                }
                if decision != Decision::Abort {
                    self.commits.insert(tx);
                }
            }
        }
    }

    fn watch_leaders(&mut self, host: NodeId, node: &Spanner, now: SimTime) {
        for (&group, leadership) in &node.leaders {
            let tablet = node.tablet(group);
            let entries = self.entries.entry(group).or_default();
            *entries = tablet.transaction_entries.max(*entries);

            let can_serve = !node.params.true_time || leadership.owns(tablet.lease);
            if !can_serve {
                continue;
            }
            let previous = self.servers.insert(group, Server { host, crashed_at: None });
            if let Some(Server { crashed_at: Some(crashed_at), .. }) = previous {
                self.outages.push(now - crashed_at);
            }
        }
    }

    fn per_commit(&self, count: u64) -> Option<f64> {
        if self.commits.is_empty() {
            return None;
        }
        Some(count as f64 / self.commits.len() as f64)
    }

    fn longest_prepared_ns(&self) -> Option<f64> {
        // An entry that is not decided exists only because of a prepare.
        if self.progress.values().any(|progress| !progress.is_decided) {
            return Some(f64::INFINITY);
        }
        self.longest_prepared.map(|time| time.as_nanos() as f64)
    }

    fn has_open_outage(&self) -> bool {
        self.servers.values().any(|server| server.crashed_at.is_some())
    }

    fn longest_outage_ns(&self) -> Option<f64> {
        if self.has_open_outage() {
            return Some(f64::INFINITY);
        }
        self.outages.iter().max().map(|time| time.as_nanos() as f64)
    }

    fn mean_outage_ns(&self) -> Option<f64> {
        if self.has_open_outage() {
            return Some(f64::INFINITY);
        }
        if self.outages.is_empty() {
            return None;
        }
        let total: Duration = self.outages.iter().sum();
        Some(total.as_nanos() as f64 / self.outages.len() as f64)
    }
}

fn awaits_reply_to_session(message: &SpannerMessage) -> bool {
    let SpannerMessage::ToGroup(envelope) = message else { return false };
    matches!(
        envelope.request,
        GroupRequest::Read { .. } | GroupRequest::SnapshotRead { .. } | GroupRequest::Prepare(_)
    )
}

fn is_part_of_commit(message: &SpannerMessage) -> bool {
    match message {
        SpannerMessage::TransactionResult { .. } => true,
        SpannerMessage::ToGroup(envelope) => matches!(
            envelope.request,
            GroupRequest::Prepare(_) | GroupRequest::Vote { .. } | GroupRequest::Outcome(_)
        ),
        _ => false,
    }
}
