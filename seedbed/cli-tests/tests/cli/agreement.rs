//! All outputs of a sweep give the same verdict, however its runs came together.

use std::fs;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use seedbed_extent::extent;
use serde_json::{Value, json};

use crate::{TestDir, said};

#[derive(Clone, Copy, Debug)]
enum Runs {
    Passing,
    SomeFailing,
    CutShort,
}

#[derive(Clone, Copy, Debug)]
enum Demand {
    Nothing,
    BoundThatHolds,
    /// Every run misses it, which takes seven runs to be clear.
    MissedMedian,
    MissedMaximum,
    /// No run reaches it, which takes seven runs to be clear.
    MissedShare,
}

#[derive(Clone, Copy, Debug)]
enum Entry {
    None,
    Fixed,
    Failing,
    Damaged,
}

#[derive(Clone, Copy, Debug)]
struct Case {
    runs: Runs,
    demand: Demand,
    entry: Entry,
    seeds: u64,
    shards: u64,
    /// The number of runs that were saved before the sweep was killed.
    saved: usize,
}

fn cases() -> impl Strategy<Value = Case> {
    let runs = prop_oneof![
        3 => Just(Runs::Passing),
        1 => Just(Runs::SomeFailing),
        1 => Just(Runs::CutShort),
    ];
    let demands = [
        Demand::Nothing,
        Demand::BoundThatHolds,
        Demand::MissedMedian,
        Demand::MissedMaximum,
        Demand::MissedShare,
    ];
    let entries = [Entry::None, Entry::None, Entry::Fixed, Entry::Failing, Entry::Damaged];
    let [demand, entry] = [demands.len(), entries.len()].map(|count| 0..count);
    (runs, demand, entry, 3..12_u64, 2..4_u64, 0..3_usize).prop_map(
        move |(runs, demand, entry, seeds, shards, saved)| Case {
            runs,
            demand: demands[demand],
            entry: entries[entry],
            seeds,
            shards,
            saved,
        },
    )
}

impl Case {
    fn folder(self) -> TestDir {
        let lab = TestDir::new();
        let mut fields = match self.runs {
            Runs::Passing => json!({}),
            Runs::SomeFailing => json!({ "params": { "say_99_in": 2 } }),
            Runs::CutShort => json!({ "limits": { "events": 5 } }),
        };
        let bound = |statistic: &str, most: u64| {
            let band = json!({ "at_most": most });
            json!([{ "name": "messages_sent", statistic: band }])
        };
        match self.demand {
            Demand::Nothing => {}
            Demand::BoundThatHolds => fields["measures"] = bound("p50", 1000),
            Demand::MissedMedian => fields["measures"] = bound("p50", 1),
            Demand::MissedMaximum => fields["measures"] = bound("max", 1),
            Demand::MissedShare => fields["sometimes"] = json!({ "restarted": "50%" }),
        }
        lab.scenario("a.json", "tiny", fields);
        let entry = "seedbed-regressions/old.json";
        let named = |say_99_in: u64| json!({ "name": "old", "params": { "say_99_in": say_99_in } });
        match self.entry {
            Entry::None => {}
            Entry::Fixed => lab.scenario(entry, "tiny", named(0)),
            Entry::Failing => lab.scenario(entry, "tiny", named(2)),
            Entry::Damaged => lab.write(entry, "{"),
        }
        lab
    }

    fn expected_code(self) -> i32 {
        match (self.entry, self.runs, self.demand) {
            (Entry::Damaged, ..) => 3,
            (Entry::Failing, ..) | (_, Runs::SomeFailing, _) => 100,
            (_, Runs::CutShort, _) => 5,
            (.., Demand::MissedMaximum) => 100,
            (.., Demand::MissedMedian | Demand::MissedShare) if self.seeds >= 7 => 100,
            (.., Demand::MissedMedian) => 5,
            (.., Demand::Nothing | Demand::BoundThatHolds | Demand::MissedShare) => 0,
        }
    }
}

/// The sign in front of the headline of a page.
fn sign_of(page: &str) -> char {
    let (_, headline) = page.split_once("<h1><b class=").expect("a headline");
    headline.split_once('>').unwrap().1.chars().next().unwrap()
}

/// Runs a command that writes the folder `out`, and checks each of its outputs.
fn assert_all_outputs_say(lab: &TestDir, line: &str, out: &str, code: i32) {
    let mut command = lab.command(&format!("{line} --out {out} --junit {out}.xml"));
    let output = said(command.env("GITHUB_ACTIONS", "true").output().unwrap());
    let context = format!("{line}\n{}\n{}", output.stdout, output.stderr);
    let (word, verdict, sign) = match code {
        0 => ("PASS", "pass", '✓'),
        3 => ("ERROR", "unknown", '✗'),
        5 => ("UNKNOWN", "unknown", '⚠'),
        _ => ("FAIL", "fail", '✗'),
    };
    assert_eq!(output.code, code, "{context}");
    assert!(output.stdout.lines().last().unwrap().starts_with(&format!("verdict: {word} ")));

    let summary = lab.read_json(&format!("{out}/summary.json"));
    assert_eq!([&summary["verdict"], &summary["exit_code"]], [&json!(verdict), &json!(code)]);

    let junit = lab.read(&format!("{out}.xml"));
    let has_failure = junit.contains("<failure");
    assert_eq!(has_failure || junit.contains("<error"), code != 0, "{junit}");
    assert!(code == 3 || has_failure == (code == 100), "{junit}");
    assert_eq!(output.stderr.contains("::error"), has_failure, "{context}");
    assert_eq!(has_failure || output.stderr.contains("::warning"), code != 0, "{context}");

    lab.expect(0, &format!("report {out} --html {out}.html"));
    for page in [format!("{out}/index.html"), format!("{out}.html")] {
        assert_eq!(sign_of(&lab.read(&page)), sign, "{page} of {context}");
    }
}

fn summary_without_timings(lab: &TestDir, out: &str) -> Value {
    let mut summary = lab.read_json(&format!("{out}/summary.json"));
    summary["host"].take();
    summary
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: extent(12, 200),
        rng_seed: RngSeed::Fixed(144),
        max_shrink_iters: 20,
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn a_whole_a_resumed_and_a_merged_sweep_agree_in_all_outputs(case in cases()) {
        let lab = case.folder();
        let code = case.expected_code();
        let sweep = format!("sweep a.json --seeds {}", case.seeds);
        assert_all_outputs_say(&lab, &sweep, "whole", code);

        let results = lab.read("whole/results.jsonl");
        let saved = String::from_iter(results.split_inclusive('\n').take(1 + case.saved));
        lab.write("resumed/results.part.jsonl", &saved);
        assert_all_outputs_say(&lab, &format!("{sweep} --resume"), "resumed", code);

        let mut merge = "merge".to_owned();
        for part in 1..=case.shards {
            lab.run(&format!("{sweep} --shard {part}/{} --out part-{part}", case.shards));
            merge += &format!(" part-{part}");
        }
        // The job that merges need not have the record.
        let _ = fs::remove_dir_all(lab.path("seedbed-regressions"));
        assert_all_outputs_say(&lab, &merge, "merged", code);

        for out in ["resumed", "merged"] {
            prop_assert_eq!(&lab.read(&format!("{out}/results.jsonl")), &results);
            let whole = summary_without_timings(&lab, "whole");
            prop_assert_eq!(summary_without_timings(&lab, out), whole);
        }
    }
}

#[test]
fn merge_and_report_need_no_flag_repeated() {
    let lab = TestDir::new();
    lab.failing("fails.json");
    for part in [1, 2] {
        lab.run(&format!("sweep fails.json --campaign 7 --shard {part}/2 --out part-{part}"));
        fs::remove_dir_all(lab.path("seedbed-regressions")).ok();
    }
    lab.expect_words(100, "merge part-1 part-2 --out all", "new: seedbed-regressions/");
    assert_eq!(lab.read_json("all/summary.json")["campaign"], "7");

    lab.scenario("fine.json", "tiny", json!({}));
    lab.expect(100, "sweep fine.json --out again");
    let summary = lab.read_json("again/summary.json");
    assert_eq!(summary["problems"], json!(["regression-fails"]));
    let entry = summary["regressions"][0]["file"].as_str().unwrap();
    lab.expect(0, "report again --html again.html");
    assert!(lab.read("again.html").contains(&format!("ongoing: {entry}")));
}

#[test]
fn a_late_problem_reaches_the_saved_results() {
    let lab = TestDir::new();
    lab.scenario("a.json", "cheat", json!({ "params": { "looks_at": "wall-clock" }, "seeds": 2 }));
    lab.expect(110, "sweep a.json --check-determinism --out out");
    assert_eq!(lab.read_json("out/summary.json")["problems"], json!(["non-deterministic"]));
    lab.expect(110, "merge out --out merged");
    lab.expect(110, "sweep a.json --out out --resume");
}

#[test]
fn a_time_limit_or_a_grid_does_not_switch_a_bound_off() {
    let lab = TestDir::new();
    let bound = json!([{ "name": "messages_sent", "p50": { "at_most": 1 } }]);
    lab.scenario("a.json", "tiny", json!({ "measures": bound, "seeds": 1_000_000 }));
    let text =
        lab.expect_words(100, "sweep a.json --vary nodes=2,3 --seeds 8", "must be at most 1");
    assert!(text.contains("| hosts |"), "a question still has its table: {text}");
    assert_ne!(lab.run("sweep a.json --for 200ms").code, 0);
}
