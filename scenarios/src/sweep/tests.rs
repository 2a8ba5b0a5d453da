//! Tests of sweeps, with fake runs.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use serde_json::{Value, json};

use super::fakes::{Fake, Folder, NoObserver, UNTESTED, at_points, build, run_plan, scenario};
use super::*;
use crate::failure::Build;
use crate::load::{Point, ScenarioGrid, plan_units};
use crate::run::Verdict;

fn options<'a>(fake: &'a Fake, folder: &Folder, jobs: usize) -> SweepOptions<'a> {
    SweepOptions {
        jobs,
        out: Some(crate::output::OutputFolder::typed(folder.path())),
        failures: Some(crate::output::OutputFolder::typed(folder.path()).folder("failures")),
        limit: TimeLimit::new(None, &fake.stop),
        ..SweepOptions::default()
    }
}

fn sweep(
    plan: &SweepPlan,
    fake: &Fake,
    options: &SweepOptions<'_>,
) -> Result<SweepReport, StoreError> {
    let header = header_of(plan, &build(), &SweepSettings::default());
    run_plan(plan, &header, &build(), fake, options, &NoObserver)
}

fn plan_of(scenarios: Vec<ScenarioGrid>, count: u64) -> SweepPlan {
    let units = plan_units(scenarios).unwrap();
    SweepPlan::new(units, Seeds::Range { from: 0, count }, Shard::WHOLE)
}

/// Every fifth seed fails.
fn every_fifth() -> Fake {
    Fake::new(|_, seed| match seed % 10 {
        0 => (Verdict::Fail, "safe"),
        5 => (Verdict::Fail, "live"),
        _ => (Verdict::Pass, ""),
    })
}

fn two_scenarios() -> SweepPlan {
    let points: Vec<Point> =
        [1, 2].iter().map(|k| Point::from([("params.k".to_owned(), json!(k))])).collect();
    plan_of(
        vec![
            at_points("z/last", json!({"protocol": ["wave", "flood"]}), &points),
            scenario("a/first", json!({})),
        ],
        60,
    )
}

#[test]
fn one_job_and_many_write_the_same_files() {
    let plan = two_scenarios();
    let (one, many) = (Folder::new(), Folder::new());
    let fake = every_fifth();
    sweep(&plan, &fake, &options(&fake, &one, 1)).unwrap();
    sweep(&plan, &fake, &options(&fake, &many, 4)).unwrap();
    let contents = one.contents();
    assert_eq!(contents, many.contents());
    assert_eq!(contents["results.jsonl"].lines().count(), 1 + 5 * 60);
    assert!(!contents.contains_key("results.part.jsonl"));
}

#[test]
fn rows_are_in_order_and_have_sorted_keys() {
    let plan = two_scenarios();
    let folder = Folder::new();
    let fake = every_fifth();
    sweep(&plan, &fake, &options(&fake, &folder, 2)).unwrap();
    let mut keys = Vec::new();
    read_rows(&folder.path().join("results.jsonl"), |row| {
        let k = row.point.get("params.k").and_then(Value::as_u64);
        keys.push((row.record.scenario, row.record.protocol, k, row.record.seed));
        Ok(())
    })
    .unwrap();
    assert!(keys.is_sorted());
    assert_eq!(keys.len(), 300);
    let text = &folder.contents()["results.jsonl"];
    for line in text.lines() {
        let value: Value = serde_json::from_str(line).unwrap();
        assert_eq!(crate::util::canonical::line(&value), line);
    }
    let last: Value = serde_json::from_str(text.lines().last().unwrap()).unwrap();
    assert_eq!(last["signature"], Value::Null);
    assert_eq!(last["point"], json!({"params.k": 2}));
}

#[test]
fn an_interrupted_sweep_resumes_to_the_same_bytes() {
    let plan = two_scenarios();
    let whole = Folder::new();
    let fake = every_fifth();
    sweep(&plan, &fake, &options(&fake, &whole, 2)).unwrap();
    for stop_after in [1, 7, 150] {
        let folder = Folder::new();
        let stopped = Fake { stop_after, ..every_fifth() };
        let outcome = sweep(&plan, &stopped, &options(&stopped, &folder, 2)).unwrap();
        assert_eq!(outcome.header.circumstances.ended, SweepEnd::Interrupted);
        assert!(outcome.summary.seeds < 300 && outcome.summary.seeds > 0);
        let again = every_fifth();
        let resumed = SweepOptions { resume: true, ..options(&again, &folder, 2) };
        let outcome = sweep(&plan, &again, &resumed).unwrap();
        assert_eq!(outcome.header.circumstances.ended, SweepEnd::Complete);
        assert_eq!(folder.contents(), whole.contents());
    }
}

#[test]
fn a_killed_sweep_resumes_to_the_same_bytes() {
    let plan = two_scenarios();
    let whole = Folder::new();
    let fake = every_fifth();
    sweep(&plan, &fake, &options(&fake, &whole, 1)).unwrap();
    let results = whole.contents()["results.jsonl"].clone();
    for length in [results.len() / 2, results.len() / 3, results.find('\n').unwrap() + 1] {
        let folder = Folder::new();
        std::fs::write(folder.path().join("results.part.jsonl"), &results[..length]).unwrap();
        let again = every_fifth();
        let resumed = SweepOptions { resume: true, ..options(&again, &folder, 1) };
        sweep(&plan, &again, &resumed).unwrap();
        assert_eq!(folder.contents(), whole.contents());
    }
}

#[test]
fn resuming_makes_no_run_twice() {
    let plan = plan_of(vec![scenario("a", json!({}))], 40);
    let folder = Folder::new();
    let stopped = Fake { stop_after: 20, ..Fake::new(|_, _| (Verdict::Pass, "")) };
    sweep(&plan, &stopped, &options(&stopped, &folder, 1)).unwrap();
    let again = Fake::new(|_, _| (Verdict::Pass, ""));
    let resumed = SweepOptions { resume: true, ..options(&again, &folder, 1) };
    sweep(&plan, &again, &resumed).unwrap();
    assert_eq!(stopped.seeds(), (0..20).collect::<Vec<u64>>());
    assert_eq!(again.seeds(), (20..40).collect::<Vec<u64>>());
}

#[test]
fn a_folder_with_other_results_is_refused() {
    let folder = Folder::new();
    let fake = every_fifth();
    let plan = plan_of(vec![scenario("a", json!({}))], 10);
    sweep(&plan, &fake, &options(&fake, &folder, 1)).unwrap();
    let before = folder.contents();
    let refused = |plan: &SweepPlan, resume: bool| {
        let options = SweepOptions { resume, ..options(&fake, &folder, 1) };
        sweep(plan, &fake, &options).unwrap_err().to_string()
    };
    assert!(refused(&plan, false).contains("--resume"));
    let more = plan_of(vec![scenario("a", json!({}))], 11);
    assert!(refused(&more, true).contains("other seeds"));
    let changed = plan_of(vec![scenario("a", json!({"nodes": 5}))], 10);
    assert!(refused(&changed, true).contains("scenario files have changed"));
    let other_build = Build { commit: "def".into(), ..build() };
    let header = header_of(&plan, &other_build, &SweepSettings::default());
    let resumed = SweepOptions { resume: true, ..options(&fake, &folder, 1) };
    let error = run_plan(&plan, &header, &other_build, &fake, &resumed, &NoObserver);
    assert!(error.unwrap_err().to_string().contains("another build"));
    let set = [("nodes".to_owned(), json!(3))];
    let header =
        header_of(&plan, &build(), &SweepSettings { set: &set, ..SweepSettings::default() });
    let error = run_plan(&plan, &header, &build(), &fake, &resumed, &NoObserver);
    assert!(error.unwrap_err().to_string().contains("--set or --vary"));
    assert_eq!(folder.contents(), before, "a refusal touches nothing");
}

/// A fake run has `seed % 3` crashes.
#[test]
fn a_summary_counts_the_seeds_in_which_a_fault_took_effect() {
    let fake = Fake::new(|_, _| (Verdict::Pass, ""));
    let plan = plan_of(vec![scenario("raft/split", json!({}))], 30);
    let folder = Folder::new();
    let outcome = sweep(&plan, &fake, &options(&fake, &folder, 2)).unwrap();
    assert_eq!(outcome.summary.faults["crash"], FaultTally { seeds: 20, times: 30 });
    let text = serde_json::to_value(&outcome.summary).unwrap();
    assert_eq!(text["faults"], json!({ "crash": { "seeds": 20, "times": 30 } }));
}

#[test]
fn of_each_signature_the_ten_shortest_failures_get_files() {
    let fake = Fake::new(|_, _| (Verdict::Fail, "safe"));
    let plan = plan_of(vec![scenario("raft/split", json!({}))], 100);
    let folder = Folder::new();
    let outcome = sweep(&plan, &fake, &options(&fake, &folder, 2)).unwrap();
    // Odd and even seeds have different messages, and so different signatures.
    assert_eq!(outcome.summary.signatures.len(), 2);
    assert_eq!(outcome.failures.len(), 20);
    // A fake run has 20 + seed % 7 events.
    let mut even: Vec<u64> = (0..100).filter(|seed| seed % 2 == 0).collect();
    even.sort_by_key(|seed| (seed % 7, *seed));
    for seed in &even[..10] {
        let name = format!("failures/raft-split-{seed}.json");
        assert!(folder.contents().contains_key(&name), "{name}");
    }
    assert!(!folder.contents().contains_key(&format!("failures/raft-split-{}.json", even[10])));
}

#[test]
fn failure_files_name_protocol_and_point_only_where_there_are_more() {
    let folder = Folder::new();
    let fake = Fake::new(|_, _| (Verdict::Fail, "safe"));
    let plan =
        SweepPlan::new(two_scenarios().units, Seeds::Range { from: 3, count: 1 }, Shard::WHOLE);
    sweep(&plan, &fake, &options(&fake, &folder, 1)).unwrap();
    let names: Vec<String> = folder.contents().keys().cloned().collect();
    let hash = |k: u64| {
        let point = json!({ "params.k": k });
        crate::util::canonical::hex(crate::util::canonical::hash_value(&point))[..8].to_owned()
    };
    let mut wanted = vec!["failures/a-first-3.json".to_owned(), "results.jsonl".to_owned()];
    for protocol in ["flood", "wave"] {
        wanted.extend([1, 2].map(|k| format!("failures/z-last-{protocol}-{}-3.json", hash(k))));
    }
    wanted.sort();
    assert_eq!(names, wanted);
}

#[test]
fn two_scenarios_of_one_name_are_refused() {
    let twice = plan_units(vec![scenario("a", json!({})), scenario("a", json!({}))]);
    assert!(twice.unwrap_err().to_string().contains("named `a`"));
    let alike = plan_units(vec![scenario("a/b", json!({})), scenario("a-b", json!({}))]);
    assert!(alike.unwrap_err().to_string().contains("failure files"));
}

#[test]
fn a_failing_run_that_differs_the_second_time_is_broken_and_named() {
    let fake = Fake { drifts: true, ..Fake::new(|_, _| (Verdict::Fail, "safe")) };
    let plan = plan_of(vec![scenario("a", json!({}))], 1);
    let folder = Folder::new();
    let outcome = sweep(&plan, &fake, &options(&fake, &folder, 1)).unwrap();
    let [broken] = outcome.execution.mismatches.as_slice() else {
        panic!("{:?}", outcome.execution.mismatches)
    };
    let event = broken.difference.as_ref().map(|difference| difference.event);
    assert_eq!((broken.seed, event), (0, Some(5)));
    assert_ne!(broken.digests.0, broken.digests.1);
}

#[test]
fn fail_fast_starts_nothing_new_after_a_failure() {
    let fake = Fake::new(|_, seed| match seed {
        7 => (Verdict::Fail, "safe"),
        _ => (Verdict::Pass, ""),
    });
    let plan = plan_of(vec![scenario("a", json!({}))], 1000);
    let folder = Folder::new();
    let options = SweepOptions { fail_fast: Some(1), ..options(&fake, &folder, 1) };
    let outcome = sweep(&plan, &fake, &options).unwrap();
    assert_eq!(
        (outcome.header.circumstances.ended, outcome.summary.seeds),
        (SweepEnd::FailFast, 8)
    );
}

#[test]
fn an_expected_violation_stops_nothing() {
    let expect = json!({"expect": {"violation": {"property": "safe", "within_seeds": 50}}});
    let fake = Fake::new(|_, _| (Verdict::Fail, "safe"));
    let units = plan_units(vec![scenario("bug", expect)]).unwrap();
    let plan = SweepPlan::new(units, Seeds::Own { from: 0 }, Shard::WHOLE);
    let folder = Folder::new();
    let options = SweepOptions { fail_fast: Some(1), ..options(&fake, &folder, 2) };
    let outcome = sweep(&plan, &fake, &options).unwrap();
    assert_eq!(
        (outcome.header.circumstances.ended, outcome.summary.seeds),
        (SweepEnd::Complete, 50)
    );
    assert_eq!(outcome.verdicts[0].expected_violation_seed, Some(0));
    assert!(outcome.summary.as_expected["bug"]);
}

#[test]
fn a_partial_sweep_says_that_its_failures_are_expected() {
    let expect = json!({"expect": {"violation": {"property": "safe", "within_seeds": 50}}});
    let fake = Fake::new(|_, _| (Verdict::Fail, "safe"));
    let units = plan_units(vec![scenario("bug", expect)]).unwrap();
    let plan = SweepPlan::new(units, Seeds::Own { from: 0 }, Shard::parse("1/2").unwrap());
    let outcome = sweep(&plan, &fake, &options(&fake, &Folder::new(), 1)).unwrap();
    assert_eq!(
        describe_result(&outcome.verdicts),
        "25 of 25 seeds failed, in scenarios that expect failures; not judged yet"
    );
}

#[test]
fn without_an_end_the_scenarios_take_turns_until_the_time_is_up() {
    let units = plan_units(vec![scenario("a", json!({})), scenario("b", json!({}))]).unwrap();
    let plan = SweepPlan::new(units, Seeds::Rounds { from: 5 }, Shard::WHOLE);
    assert_eq!(plan.total, None);
    let jobs: Vec<(usize, u64)> = plan.jobs().take(5).map(|job| (job.unit, job.seed)).collect();
    assert_eq!(jobs, [(0, 5), (1, 5), (0, 6), (1, 6), (0, 7)]);
    let fake = Fake { stop_after: 40, ..Fake::new(|_, _| (Verdict::Pass, "")) };
    let folder = Folder::new();
    let timed = SweepOptions {
        limit: TimeLimit::new(Some(Duration::ZERO), &fake.stop),
        ..options(&fake, &folder, 1)
    };
    let outcome = sweep(&plan, &fake, &timed).unwrap();
    assert_eq!((outcome.header.circumstances.ended, outcome.summary.seeds), (SweepEnd::TimeUp, 0));
    assert!(!fake.stop.load(Ordering::Relaxed));
}

#[test]
fn shards_together_are_the_whole() {
    let whole = two_scenarios();
    let all = |plan: &SweepPlan| -> Vec<Job> { plan.jobs().collect() };
    let mut shared: Vec<Job> = Vec::new();
    for part in 1..=3 {
        let shard = Shard::parse(&format!("{part}/3")).unwrap();
        let plan = SweepPlan::new(whole.units.clone(), whole.seeds.clone(), shard);
        let jobs = all(&plan);
        assert_eq!(jobs.len() as u64, plan.total.unwrap());
        shared.extend(jobs);
    }
    shared.sort_by_key(|job| (job.position, job.unit));
    assert_eq!(shared, all(&whole));
}

/// Evaluates a scenario over fake runs.
fn findings(fields: Value, seeds: u64, verdict: fn(u64) -> (Verdict, &'static str)) -> Vec<String> {
    let fake = Fake::new(move |_, seed| verdict(seed));
    let plan = plan_of(vec![scenario("judged", fields)], seeds);
    let folder = Folder::new();
    let options = SweepOptions { out: None, ..options(&fake, &folder, 1) };
    let outcome = sweep(&plan, &fake, &options).unwrap();
    let expected = outcome.verdicts[0].findings.is_empty();
    assert_eq!(outcome.summary.as_expected["judged"], expected);
    outcome.verdicts[0].findings.iter().map(|finding| finding.text.clone()).collect()
}

#[test]
fn a_missing_violation_is_a_failure_only_once_all_its_seeds_ran() {
    let bug = || json!({"expect": {"violation": {"property": "safe", "within_seeds": 8}}});
    let pass: fn(u64) -> (Verdict, &'static str) = |_| (Verdict::Pass, "");
    assert_eq!(
        findings(bug(), 8, pass),
        ["expected-violation-missing: `safe` was not violated within 8 seeds"]
    );
    assert_eq!(
        findings(bug(), 7, pass),
        ["`safe` should be violated within 8 seeds, but only 7 ran"]
    );
    // It is not enough to violate another property, or to violate the expected one too late.
    assert_eq!(findings(bug(), 20, |_| (Verdict::Fail, "live")).len(), 1);
    let late = |seed| if seed == 8 { (Verdict::Fail, "safe") } else { (Verdict::Pass, "") };
    assert_eq!(findings(bug(), 20, late).len(), 1);
    // Once the violation is found in time, other verdicts do not matter.
    let found = |seed| match seed {
        7 => (Verdict::Fail, "safe"),
        3 => (Verdict::Fail, "live"),
        _ => (Verdict::Unknown, UNTESTED),
    };
    assert!(findings(bug(), 8, found).is_empty());
}

#[test]
fn a_known_failure_is_not_the_expected_violation() {
    let fields = json!({
        "expect": {"violation": {"property": "safe", "within_seeds": 8}},
        "known": [{"failure": "safe", "reason": "another bug"}],
    });
    assert_eq!(findings(fields, 8, |_| (Verdict::Fail, "safe")).len(), 1);
}

#[test]
fn a_violation_with_another_message_is_not_the_expected_one() {
    let bug = || {
        let violation = json!({"property": "safe", "within_seeds": 8, "message_contains": "odd"});
        json!({"expect": {"violation": violation}})
    };
    let even = |seed| if seed == 2 { (Verdict::Fail, "safe") } else { (Verdict::Pass, "") };
    let missing = "expected-violation-missing: `safe` with the message `odd` was not violated \
                   within 8 seeds";
    assert_eq!(findings(bug(), 8, even), [missing]);
    let odd = |seed| if seed == 3 { (Verdict::Fail, "safe") } else { (Verdict::Pass, "") };
    assert!(findings(bug(), 8, odd).is_empty());
}

/// The exit code of a sweep whose runs all pass.
fn exit_of(fields: Value, seeds: u64) -> Exit {
    let fake = Fake::new(|_, _| (Verdict::Pass, ""));
    let plan = plan_of(vec![scenario("judged", fields)], seeds);
    sweep(&plan, &fake, &SweepOptions::default()).unwrap().exit()
}

/// Half of the fake runs reach `even`.
#[test]
fn a_share_fails_only_if_the_seeds_clearly_contradict_it() {
    let often = |share: &str| json!({"sometimes": {"even": share}, "seeds": 200});
    assert_eq!(exit_of(often("50%"), 1000), Exit::Success);
    assert_eq!(exit_of(often("60%"), 100), Exit::Success);
    assert_eq!(exit_of(often("60%"), 200), Exit::Violated);
    assert_eq!(exit_of(often("100%"), 2), Exit::Violated);
    assert_eq!(
        findings(often("90%"), 10, |_| (Verdict::Pass, "")),
        ["`even` was reached in 5 of 10 seeds (50.0 %), expected at least 90.0 %"]
    );
    let mut planted = often("100%");
    planted["params"] = json!({"raft": {"bug": "vote-twice"}});
    assert_eq!(exit_of(planted, 10), Exit::Success, "a planted bug changes what happens");
}

/// The fake load is seed / 3. Over ten seeds it ranges from 0 to 3, with mean 1.5.
fn load(statistic: &str, band: Value) -> Value {
    json!({"measures": [{"name": "load", statistic: band}], "seeds": 200})
}

#[test]
fn a_bound_holds_fails_or_is_unknown_with_any_number_of_seeds() {
    for (statistic, band, seeds, exit) in [
        ("mean", json!({"between": [1.49, 1.51]}), 10, Exit::Success),
        ("mean", json!({"at_most": 1}), 10, Exit::Unknown),
        ("mean", json!({"at_most": 0.5}), 10, Exit::Violated),
        ("mean", json!({"at_least": 3}), 10, Exit::Violated),
        ("mean", json!({"at_least": 1000}), 1, Exit::Unknown),
        ("p50", json!({"between": [1.3, 1.4]}), 10, Exit::Success),
        ("p50", json!({"at_most": 1}), 10, Exit::Unknown),
        ("p50", json!({"at_least": 1000}), 6, Exit::Unknown),
        ("p50", json!({"at_least": 1000}), 7, Exit::Violated),
        ("p99", json!({"at_most": 2.9}), 10, Exit::Unknown),
        ("p99", json!({"at_most": 2.5}), 10, Exit::Violated),
        ("max", json!({"at_most": 3}), 10, Exit::Success),
        ("max", json!({"at_most": 0}), 2, Exit::Violated),
        ("max", json!({"at_least": 1000}), 10, Exit::Unknown),
    ] {
        assert_eq!(
            exit_of(load(statistic, band.clone()), seeds),
            exit,
            "{statistic} {band} {seeds}"
        );
    }
}

#[test]
fn a_missed_bound_names_its_worst_seed() {
    let pass: fn(u64) -> (Verdict, &'static str) = |_| (Verdict::Pass, "");
    let miss = "the mean of `load` is 1.5, but must be at most 1; seed 9 has the highest value, 3";
    assert_eq!(
        findings(load("mean", json!({"at_most": 1})), 10, pass),
        [format!("{miss}; with only 10 seeds, that may be chance")]
    );
    // Runs with even seeds reach the fake milestone after 5 ns.
    let reached = json!({"measures": [{"name": "milestones.even", "mean": {"at_most": 4}}]});
    assert_eq!(
        findings(reached, 4, pass),
        ["the mean of `milestones.even` is 5ns, but must be at most 4ns; \
             seed 0 has the highest value, 5ns"]
    );
    let absent = json!({"measures": [{"name": "nothing", "max": {"at_most": 1}}]});
    assert_eq!(findings(absent, 2, pass), ["no run measured `nothing`"]);
}

#[test]
fn a_shard_leaves_bounds_and_shares_to_the_merge() {
    let mut fields = load("p50", json!({"at_least": 1000}));
    fields["sometimes"] = json!({"even": "100%"});
    let units = plan_units(vec![scenario("judged", fields)]).unwrap();
    let plan = SweepPlan::new(units, Seeds::Own { from: 0 }, Shard::parse("2/2").unwrap());
    let fake = Fake::new(|_, _| (Verdict::Pass, ""));
    assert_eq!(sweep(&plan, &fake, &SweepOptions::default()).unwrap().exit(), Exit::Success);
}

#[test]
fn a_kind_of_operation_must_succeed_in_some_run() {
    let exit_with = |fields: Value, workloads: fn(u64) -> Value| {
        let fake = Fake { workloads, ..Fake::new(|_, _| (Verdict::Pass, "")) };
        let plan = plan_of(vec![scenario("store", fields)], 3);
        sweep(&plan, &fake, &SweepOptions::default()).unwrap().exit()
    };
    let never: fn(u64) -> Value = |_| json!({"a": {"get": true, "put": false}});
    assert_eq!(exit_with(json!({}), never), Exit::Unknown);
    assert_eq!(exit_with(json!({"unreachable": ["put"]}), never), Exit::Success);
    let once = |seed| json!({"a": {"get": true, "put": seed == 2}});
    assert_eq!(exit_with(json!({}), once), Exit::Success);
    let elsewhere = |_| json!({"a": {"put": false}, "b": {"put": true}});
    assert_eq!(exit_with(json!({}), elsewhere), Exit::Success);
}

#[test]
fn a_scenario_for_which_the_time_did_not_suffice_is_unknown() {
    let fake = Fake::new(|_, _| (Verdict::Pass, ""));
    let plan = plan_of(vec![scenario("a", json!({})), scenario("b", json!({}))], 1);
    let header = header_of(&plan, &build(), &SweepSettings::default());
    let report =
        run_plan(&plan, &header, &build(), &fake, &SweepOptions::default(), &OneRun).unwrap();
    assert_eq!(report.header.circumstances.ended, SweepEnd::TimeUp);
    assert_eq!(report.exit(), Exit::Unknown);
    assert_eq!(report.verdicts[1].findings[0].text, "none of its seeds has run");
}

/// Ends a sweep after its first run, as a short time limit would.
struct OneRun;

impl SweepObserver for OneRun {
    fn examine(&self, _: Job, _: &crate::run::RunOutput) -> std::ops::ControlFlow<()> {
        std::ops::ControlFlow::Break(())
    }

    fn finished(&self, _: Progress) {}

    fn stuck(&self, _: &SweepPlan, _: &ActiveRun) {}
}

#[test]
fn a_sweep_warns_only_of_a_fault_that_is_idle_in_every_seed() {
    let mut fake = Fake::new(|_, _| (Verdict::Pass, ""));
    fake.idle_faults = |seed| vec!["always", if seed == 0 { "first" } else { "later" }];
    let plan = plan_of(vec![scenario("idle", json!({}))], 3);
    let options = SweepOptions { out: None, ..options(&fake, &Folder::new(), 1) };
    let verdict = sweep(&plan, &fake, &options).unwrap().verdicts.remove(0);
    assert_eq!(verdict.warnings, ["warning: idle fault in every run; seed 0: always is idle"]);
    assert_eq!(verdict.standing(), super::Standing::Expected);
}

#[test]
fn runs_without_a_verdict_are_findings_of_a_scenario_that_should_pass() {
    let mixed = |seed| match seed {
        0 => (Verdict::Unknown, "linearizable"),
        1 | 2 => (Verdict::Unknown, UNTESTED),
        _ => (Verdict::Pass, ""),
    };
    assert_eq!(
        findings(json!({}), 10, mixed),
        [
            "1 run is unknown (cut short); seed 0: linearizable: linearizable in even 0",
            "2 runs are unknown (tested nothing); seed 1: partition in odd 1"
        ]
    );
}

/// Whether a generated sweep meets its criteria, if its first `count` seeds end like this.
fn accepts_generated(seeds: u64, count: u64, ending: (Verdict, &'static str)) -> bool {
    let fake = Fake::new(move |_, seed| if seed < count { ending } else { (Verdict::Pass, "") });
    let mut plan = plan_of(vec![scenario("generated", json!({}))], seeds);
    Arc::make_mut(&mut plan.units[0].criteria).is_generated = true;
    let options = SweepOptions { out: None, ..options(&fake, &Folder::new(), 1) };
    sweep(&plan, &fake, &options).unwrap().summary.as_expected["generated"]
}

#[test]
fn a_generated_sweep_is_unknown_only_if_clearly_too_many_runs_are() {
    let (cut_short, untested) = ((Verdict::Unknown, "limits"), (Verdict::Unknown, UNTESTED));
    assert!(accepts_generated(10, 2, cut_short) && !accepts_generated(10, 3, cut_short));
    assert!(accepts_generated(100, 6, cut_short) && !accepts_generated(100, 7, cut_short));
    assert!(accepts_generated(100, 35, untested) && !accepts_generated(100, 36, untested));
    assert!(!accepts_generated(1, 1, untested), "some run must pass");
}

#[test]
fn a_run_that_has_tested_nothing_leaves_the_bounds_in_force() {
    let fields = json!({"measures": [{"name": "load", "mean": {"at_least": 3}}], "seeds": 10});
    let ending = |seed| if seed == 4 { (Verdict::Unknown, UNTESTED) } else { (Verdict::Pass, "") };
    let missed =
        "the mean of `load` is 1.5, but must be at least 3; seed 0 has the lowest value, 0";
    assert_eq!(findings(fields, 10, ending)[1], missed);
}

#[test]
fn a_run_that_does_not_end_is_given_up_and_not_made_again() {
    let fake = Fake::new(|_, seed| {
        let pause = if seed == 3 { Duration::from_secs(5) } else { Duration::ZERO };
        std::thread::sleep(pause);
        (Verdict::Pass, "")
    });
    let folder = Folder::new();
    let plan = plan_of(vec![scenario("calm", json!({}))], 8);
    let hasty = SweepOptions { patience: Duration::from_secs(2), ..options(&fake, &folder, 2) };
    let outcome = sweep(&plan, &fake, &hasty).unwrap();
    assert_eq!((outcome.summary.pass, outcome.summary.unknown), (7, 1));
    let results = folder.contents()["results.jsonl"].clone();
    let stuck: Vec<&str> = results.lines().filter(|line| line.contains("never-ends")).collect();
    assert_eq!(stuck.len(), 1, "{results}");
    assert!(stuck[0].contains("\"seed\":3"), "{}", stuck[0]);
    let before = fake.seeds().len();
    let resumed = SweepOptions { resume: true, ..hasty };
    assert_eq!(sweep(&plan, &fake, &resumed).unwrap().summary.unknown, 1);
    assert_eq!(fake.seeds().len(), before);
}
