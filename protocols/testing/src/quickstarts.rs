//! Shows that each quickstart tests what its `about` says: it does not pass with a defect.

use libtest_mimic::Failed;
use seedbed_extent::extent;
use seedbed_scenarios::format::Scenario;
use seedbed_scenarios::run::Verdict;
use seedbed_scenarios::{RunPlan, VecSet};

use crate::library::{TestedFamily, passes, run};

/// Each row turns a main mechanism off, or plants a bug in it.
const DEFECTS: &[Defect] = &[
    violates("bigtable", "params.bug=deletions-dropped", "linearizable"),
    violates("cassandra", "params.read=one params.write=one", "no-stale-reads"),
    violates("chubby", "params.bug=shared-beside-exclusive", "mutual-exclusion"),
    violates("chubby", "params.bug=write-before-invalidation", "caches-current"),
    violates("colossus", "params.bug=survivors-misplaced", "appends-kept"),
    violates("crdt", "params.g-counter.bug=takes-over", "merge-is-join"),
    violates("crdt", "params.pn-counter.bug=takes-over", "merge-is-join"),
    violates("dynamo", "params.bug=last-write-wins", "nothing-lost"),
    violates("flp", "params.ben-or.bug=majority-of-received", "phase-quorum"),
    violates("flp", "params.rotating-coordinator.bug=proposal-not-adopted", "agreement"),
    violates("gfs", "params.bug=primary-alone", "appends-everywhere"),
    misses("gfs", "params.clones=0", "chunks-repaired"),
    misses("gfs", "params.dead_after=20s end.settle=2min", "chunkserver-lost"),
    violates("gossip", "params.anti_entropy=null", "state-converged"),
    violates("gossip/storm", "params.anti_entropy=null", "state-converged"),
    violates("hat", "params.bug=no-lower-bound", "monotonic-atomic-view"),
    violates("heartbeat", "params.reconnect=null", "membership-agrees"),
    misses("heartbeat", r#"params.detector={"after":"1min"} end.settle=2min"#, "declared-dead"),
    violates("kafka", "params.bug=aborted-records-served", "message-log"),
    violates("kv", "params.bug=reads-own-state", "linearizable"),
    violates("kv/storm", "params.bug=reads-own-state", "linearizable"),
    violates("ladder", "params.delivery=fifo", "causal-memory"),
    violates("mapreduce", "params.bug=lost-maps-forgotten", "clients-finished"),
    violates("mapreduce/storm", "params.bug=lost-maps-forgotten", "clients-finished"),
    violates("mapreduce/storm", "params.bug=maps-taken-twice", "outputs-whole"),
    misses("mapreduce/storm", "params.backup_after=null", "backup-started"),
    violates("memcache", "params.bug=lease-after-query", "no-stale-set"),
    violates("memcache", "params.bug=marker-ignored", "no-stale-set"),
    violates("multi-paxos", "params.bug=own-votes-only", "safe-proposal"),
    violates("multi-paxos-log", "params.bug=members-change-at-once", "learned-is-chosen"),
    violates("outbox", "params.bug=messages-not-stored", "all-settled"),
    violates("paxos", "params.bug=first-reported-value", "safe-proposal"),
    violates("paxos-commit", "params.bug=aborts-by-decree", "acceptor-quorum"),
    violates("plumtree", "params.repair=null", "state-converged"),
    misses("plumtree", "params.spread=flood", "grafted"),
    violates("raft", "params.bug=answers-on-append", "log-consistent"),
    violates("raft/storm", "params.bug=answers-on-append", "log-consistent"),
    violates("ramp", "params.bug=no-second-round", "read-atomic"),
    violates("sharded-kv", "params.bug=sessions-not-moved", "linearizable"),
    violates("shop", "params.bug=no-uniquifier", "promises-kept"),
    violates("spanner", "params.bug=no-commit-wait", "external-consistency"),
    violates("spanner/two-phase", "params.bug=participant-times-out", "outcomes-agree"),
    violates("swim", "params.bug=no-refutation", "membership-agrees"),
    misses("swim", "params.period=1min end.settle=30min", "declared-dead"),
    violates("three-phase-commit", "params.bug=backup-always-aborts", "agreement"),
    violates("two-phase-commit", "params.bug=aborts-in-doubt", "agreement"),
];

struct Defect {
    /// The folder of a quickstart in the library, or the name of a storm.
    folder: &'static str,
    /// The values of `--set`, separated by spaces.
    settings: &'static str,
    symptom: Symptom,
}

/// The reason why a sweep of the quickstart's own seeds does not pass.
enum Symptom {
    /// A seed violates this property.
    Violation(&'static str),
    /// Fewer seeds reach this milestone than `sometimes` demands.
    MissedMilestone(&'static str),
}

const fn violates(folder: &'static str, settings: &'static str, property: &'static str) -> Defect {
    Defect { folder, settings, symptom: Symptom::Violation(property) }
}

const fn misses(folder: &'static str, settings: &'static str, milestone: &'static str) -> Defect {
    Defect { folder, settings, symptom: Symptom::MissedMilestone(milestone) }
}

/// Tests all rows of the quickstart `name`. It must have at least one.
pub(crate) fn catches_defects(family: &TestedFamily, name: &str) -> Result<(), Failed> {
    let folder = name.trim_end_matches("/quickstart");
    let defects: Vec<&Defect> = DEFECTS.iter().filter(|defect| defect.folder == folder).collect();
    if defects.is_empty() {
        return Err(format!("add a row for `{folder}` to `DEFECTS` in {}", file!()).into());
    }
    let healthy_plans = family.plans(name, &[]);
    for defect in defects {
        let settings: Vec<String> = defect.settings.split(' ').map(str::to_owned).collect();
        let broken_plans = family.plans(name, &settings);
        let index = changed_protocol(&healthy_plans[0].scenario, &broken_plans[0].scenario);
        let broken = &broken_plans[index];
        match defect.symptom {
            Symptom::Violation(property) => {
                let seed = find_violation(
                    family,
                    &format!("{name} {}", defect.settings),
                    broken,
                    property,
                )?;
                passes(&run(&healthy_plans[index], seed))?;
            }
            Symptom::MissedMilestone(milestone) => {
                assert!(!defect.settings.contains("bug="), "a planted bug disables `sometimes`");
                misses_too_often(broken, milestone)?;
            }
        }
    }
    Ok(())
}

/// A quickstart can name several protocols. Returns the index of the one that has the defect.
fn changed_protocol(healthy: &Scenario, broken: &Scenario) -> usize {
    let is_changed = |protocol: &str| healthy.params_of(protocol) != broken.params_of(protocol);
    healthy.protocol.names().position(is_changed).expect("a defect changes an option")
}

/// One of the scenario's seeds that violates `property`. It is recorded under `name`.
fn find_violation(
    family: &TestedFamily,
    name: &str,
    plan: &RunPlan,
    property: &str,
) -> Result<u64, Failed> {
    let mut violated = VecSet::new();
    let seed = family.seeds.find(name, plan.scenario.seeds, |seed| {
        let record = run(plan, seed);
        if record.verdict == Verdict::Fail {
            violated.extend(record.property);
        }
        violated.iter().any(|found| found == property)
    });
    seed.ok_or_else(|| {
        format!("no seed violates `{property}`; other violations: {violated:?}").into()
    })
}

/// Runs seeds until the remaining ones can no longer satisfy `sometimes`.
fn misses_too_often(plan: &RunPlan, milestone: &str) -> Result<(), Failed> {
    let Some(share) = plan.scenario.sometimes.get(milestone) else {
        return Err(format!("add `{milestone}` to `sometimes`").into());
    };
    // A short test takes only enough seeds that the share asks for a whole one.
    let few = ((1.0 / share.ratio()).ceil() as u64).max(4);
    let seeds = extent(few.min(plan.scenario.seeds), plan.scenario.seeds);
    let needed = (share.ratio() * seeds as f64).round() as u64;
    let mut possible = seeds;
    for seed in 0..seeds {
        if !run(plan, seed).milestones.contains_key(milestone) {
            possible -= 1;
        }
        if possible < needed {
            return Ok(());
        }
    }
    Err(format!("{possible} of {seeds} seeds reach `{milestone}` despite the defect").into())
}
