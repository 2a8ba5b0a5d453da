//! Tests that each planted bug violates the property listed for it in `BUGS`.

use std::collections::BTreeMap;
use std::time::Duration;

use seedbed_common::units::{Nanos, Size};
use seedbed_common::{CLIENTS_FINISHED, Protocol};
use seedbed_raft::{BUGS, Bug, Raft, RaftParams, Reads};
use seedbed_sim::CrashModel;

use crate::raft::driver::{Plan, run};

/// Each bug must be caught within this number of seeds.
const SEEDS: u64 = 300;

/// These bugs need a scripted situation, a disk fault or load. A library scenario covers each.
const BY_SCENARIO: &[Bug] = &[
    // Its scenario disables `election-quorum`, which fails before there are two leaders.
    Bug::StaleVoteCounted,
    Bug::BothLogEndsCompared,
    Bug::PreVoteHidesTerm,
    Bug::CandidatesDeposeLeaders,
    Bug::StaleAppendResetsTimer,
    Bug::DeafLeaderStays,
    Bug::StalledLeaderStays,
    Bug::LeaderIgnoresHigherTerm,
    Bug::CommitStopsAtOlderTerm,
    Bug::BackUpIgnoresHint,
    Bug::RemovedTooEarly,
    Bug::LearnerRefusesToVote,
    Bug::HandoverWithoutEnd,
    Bug::StaleRoundConfirmed,
    Bug::LeaseKeptInHandover,
    Bug::LeaseForgottenByRestart,
    Bug::SyncErrorRetried,
    Bug::FailedWriteTakenBack,
    Bug::DamageIsEndOfLog,
    Bug::TornTailIsDamage,
    Bug::DamagedLogStartsEmpty,
    Bug::SnapshotRenamedBeforeSync,
    Bug::RecoveredLogTrusted,
    Bug::LogNeverCompacted,
    Bug::ChunksNotKept,
    Bug::ReadIdsReused,
    Bug::StallNeverEnds,
    Bug::RoundsForgotten,
    Bug::LearnerNeedsAllCommits,
];

/// The conditions that expose a bug fastest.
fn plan_for(bug: Bug) -> Plan {
    let mut plan = Plan::new(5);
    match bug {
        // These bugs need a vote or entry that arrives one term late, or two candidates in one
        // term.
        Bug::StaleVoteCounted
        | Bug::VoteReplyCountedTwice
        | Bug::SameTermStepDownClearsVote
        | Bug::StaleAppendAccepted => plan = plan.with_short_timeouts().plain(),
        // Disable the no-op. Otherwise the leader sends it together with the entries of earlier
        // terms.
        Bug::PriorTermCommit => {
            plan = plan.plain();
            plan.params.noop = false;
            plan.params.batch_max = 1;
        }
        Bug::ProgressSurvivesLeadership => plan = plan.with_short_timeouts().plain(),
        // A crash can tear a record only during the write, and only if the record spans sectors.
        Bug::TornTailNotCut => {
            plan.clients = 6;
            plan.payload = Some(Size(2000));
            plan.duration = Duration::from_secs(2);
            plan.fault_interval = Duration::from_millis(60);
            plan.crash_models = vec![CrashModel::Torn, CrashModel::Reorder];
        }
        Bug::CompactedIsConflict | Bug::SnapshotOfUncommitted => plan = plan.compacting(),
        // With a single chunk, one delayed message delivers a whole stale snapshot.
        Bug::InstallErasesSuffix | Bug::InstallRollsBack => {
            plan = plan.compacting();
            plan.params.snapshot_chunk = Size(1 << 20);
        }
        // A crash must lose renames and deletions independently.
        Bug::LogCutBeforeSnapshot => {
            plan = plan.compacting();
            plan.crash_models = vec![CrashModel::Reorder];
        }
        Bug::SnapshotWithLatestMembers
        | Bug::JointDecidedByUnion
        | Bug::ChangeBeforeOwnCommit
        | Bug::ChangesOverlap
        | Bug::RestartForgetsMembers
        | Bug::RemovedMembersStay => plan = plan.compacting().operated(),
        Bug::ReadBeforeOwnCommit | Bug::ReadWithoutRound => plan = plan.operated(),
        // Some followers wait ten times as long as others.
        Bug::LeaseOfLongestTimeout => {
            plan.params.election_timeout = [Nanos::from_millis(100), Nanos::from_secs(1)];
            plan.params.reads = Reads::Lease;
        }
        _ => {}
    }
    plan
}

#[test]
fn each_bug_breaks_the_property_that_its_row_names() {
    let mut missed = Vec::new();
    let shown = |bug: &&Bug| !BY_SCENARIO.contains(bug);
    for bug in Bug::ALL.iter().filter(shown).copied() {
        let plan = plan_for(bug).planting(bug);
        let row = &BUGS[bug as usize];
        let mut others = BTreeMap::new();
        let caught = (0..SEEDS).find(|seed| match run(&plan, *seed).violation {
            Some((property, _)) if property == row.property => true,
            Some((property, _)) => {
                *others.entry(property).or_insert(0) += 1;
                false
            }
            None => false,
        });
        match caught {
            Some(seed) => println!("{}: {} at seed {seed}", row.name, row.property),
            None => missed.push((row.name, others)),
        }
    }
    assert!(missed.is_empty(), "not caught within {SEEDS} seeds: {missed:?}");
}

#[test]
fn every_invariant_has_a_bug_that_breaks_it() {
    for invariant in Raft::properties(&RaftParams::default()).invariants {
        let name = invariant.name();
        assert!(BUGS.iter().any(|row| row.property == name), "no bug violates {name}");
    }
}

/// The same conditions cause no violation without the bug.
#[test]
fn the_same_conditions_are_safe_without_the_bug() {
    let conditions =
        [(Bug::StaleVoteCounted, 40), (Bug::PriorTermCommit, 40), (Bug::TornTailNotCut, 4)];
    for (bug, seeds) in conditions {
        let plan = plan_for(bug);
        for seed in 0..seeds {
            let violation = run(&plan, seed).violation;
            // Liveness is not guaranteed with such short timeouts, or for reads without a no-op.
            let safe = violation.as_ref().is_none_or(|(property, _)| property == CLIENTS_FINISHED);
            assert!(safe, "{} at seed {seed}: {violation:?}", bug.name());
        }
    }
}

/// Counts all violated clauses, not only the first one reported.
#[test]
fn every_clause_of_the_log_checker_can_be_broken() {
    let mut missing: Vec<&str> =
        seedbed_checkers::LogClause::ALL.iter().map(|clause| clause.name()).collect();
    let bugs = [
        Bug::AnswersOnAppend,
        Bug::WaitersByIndex,
        Bug::DeposedOperationsFailed,
        Bug::IndexFromZero,
        Bug::NoopReadAsCommand,
    ];
    for bug in bugs {
        let mut plan = plan_for(bug).planting(bug);
        // Without a no-op the first command is at index 1, which the bug reports as the invalid
        // index 0.
        plan.params.noop = bug != Bug::IndexFromZero;
        for seed in 0..60 {
            let clauses = run(&plan, seed).clauses;
            missing.retain(|clause| !clauses.iter().any(|violated| violated == clause));
        }
    }
    assert!(missing.is_empty(), "clauses that no bug violated: {missing:?}");
}
