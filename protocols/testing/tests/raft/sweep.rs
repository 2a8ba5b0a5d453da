//! Sweeps: many seeds with faults, in which every property must hold.

use std::collections::BTreeMap;

use seedbed_common::CLIENTS_FINISHED;
use seedbed_common::units::Nanos;
use seedbed_raft::{Entry, LogCursor, Membership, Raft, Reads};
use seedbed_sim::{Invariant, InvariantResult, NodeId, Observation, View, Watch, violation};

use crate::raft::driver::{Plan, run, run_with};

/// A naive Log Matching check that compares whole logs at every change.
#[derive(Debug, Default)]
struct WholeLogs {
    seen: BTreeMap<NodeId, LogCursor>,
}

impl Invariant<Raft> for WholeLogs {
    fn name(&self) -> &'static str {
        "whole-logs"
    }

    fn about(&self) -> &'static str {
        "logs that share an entry are identical up to it"
    }

    fn watches(&self) -> Watch {
        Watch::HANDLED
    }

    fn observe(&mut self, seen: &Observation<'_, Raft>, world: &View<'_, Raft>) -> InvariantResult {
        let Observation::Handled { host, node } = *seen else {
            return Ok(());
        };
        let cursor = self.seen.entry(host).or_default();
        if node.log().seen_by(cursor) {
            return Ok(());
        }
        node.log().changed_since(cursor);
        for (other, peer) in world.nodes().filter(|(other, _)| *other != host) {
            let mine = whole(node);
            let theirs = whole(peer);
            let same_term = mine.iter().zip(&theirs).rposition(|(a, b)| a.term == b.term);
            let agreed = same_term.map_or(0, |last| last + 1);
            if mine[..agreed] != theirs[..agreed] {
                return violation(format!("{host} and {other} differ at or below {agreed}"));
            }
        }
        Ok(())
    }
}

/// A host's full log, including the entries in its snapshot.
fn whole(node: &Raft) -> Vec<Entry> {
    let applied = node.snapshot().applied();
    let later = node.log().from(applied.len() as u64 + 1, usize::MAX);
    applied.iter().chain(later).cloned().collect()
}

fn sweep(plan: &Plan, seeds: std::ops::Range<u64>) {
    let mut reached = BTreeMap::new();
    let mut ok = 0;
    let count = seeds.end - seeds.start;
    for seed in seeds {
        let result = run_with(plan, seed, vec![Box::<WholeLogs>::default()]);
        if let Some((property, message)) = result.violation {
            panic!("seed {seed}: {property}: {message}");
        }
        ok += result.ok;
        for name in result.milestones {
            *reached.entry(name).or_insert(0) += 1;
        }
    }
    // Guard against a sweep that tests nothing.
    assert!(ok >= 15 * count, "only {ok} operations in {count} runs");
    for name in ["leader-elected", "leader-deposed", "commit-after-restart", "logs-agree"] {
        let share = reached.get(name).copied().unwrap_or(0) * 100 / count;
        assert!(share >= 50, "{name} was reached in {share} % of the runs: {reached:?}");
    }
    let some =
        ["split-vote", "stale-term-message", "uncommitted-entry-truncated", "unsynced-data-lost"];
    for name in some.into_iter().filter(|_| !plan.operator) {
        assert!(reached.contains_key(name), "{name} was never reached: {reached:?}");
    }
}

#[test]
fn three_hosts_satisfy_all_properties() {
    sweep(&Plan::new(3), 0..50);
}

#[test]
fn five_hosts_satisfy_all_properties() {
    sweep(&Plan::new(5), 1000..1050);
}

#[test]
fn hosts_with_short_logs_satisfy_all_properties() {
    sweep(&Plan::new(5).compacting(), 2000..2040);
}

#[test]
fn members_that_change_satisfy_all_properties() {
    for membership in [Membership::Joint, Membership::Single] {
        let mut plan = Plan::new(5).compacting();
        plan = plan.operated();
        plan.params.membership = membership;
        sweep(&plan, 3000..3040);
    }
}

/// Lease reads stay linearizable under all faults except clock faults.
#[test]
fn leases_satisfy_all_properties() {
    let mut plan = Plan::new(3).operated();
    plan.params.reads = Reads::Lease;
    sweep(&plan, 4000..4040);
}

/// With small batches and without a no-op, entries of earlier terms stay uncommitted longer. The
/// final reads may block forever, so only safety is checked.
#[test]
fn entries_of_earlier_terms_are_safe_without_a_noop() {
    let mut plan = Plan::new(5);
    plan.params.noop = false;
    plan.params.batch_max = 1;
    for seed in 0..40 {
        let result = run(&plan, seed);
        let safe =
            result.violation.as_ref().is_none_or(|(property, _)| property == CLIENTS_FINISHED);
        assert!(safe, "seed {seed}: {:?}", result.violation);
    }
}

/// The client timeout is long enough to span a leader change.
#[test]
fn patient_clients_of_four_hosts_see_one_log() {
    let mut plan = Plan::new(4);
    plan.client_timeout = Nanos::from_secs(2);
    sweep(&plan, 0..20);
}

#[test]
fn a_seed_runs_the_same_twice() {
    let plan = Plan::new(3);
    let first = run(&plan, 7);
    let second = run(&plan, 7);
    assert_eq!((first.digest, first.events), (second.digest, second.events));
    assert_ne!(first.digest, run(&plan, 8).digest);
}
