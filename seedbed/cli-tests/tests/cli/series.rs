//! Series, studies and comparisons.

use std::fs;

use serde_json::{Value, json};

use crate::TestDir;

fn rows(lab: &TestDir, folder: &str) -> Vec<Value> {
    let text = lab.read(&format!("{folder}/results.jsonl"));
    text.lines().skip(1).map(|line| serde_json::from_str(line).unwrap()).collect()
}

#[test]
fn series_are_the_same_with_any_number_of_jobs_and_after_a_kill() {
    let lab = TestDir::new();
    lab.scenario("fine.json", "tiny", json!({}));
    lab.expect(0, "sweep fine.json --seeds 30 --series --jobs 1 --out one");
    lab.expect(0, "sweep fine.json --seeds 30 --series --jobs 2 --out two");
    let whole = lab.read("one/results.jsonl");
    assert_eq!(lab.read("two/results.jsonl"), whole);
    // A killed sweep leaves complete lines followed by a partial one.
    let kept: String = whole.split_inclusive('\n').take(12).collect();
    lab.write("killed/results.part.jsonl", &format!("{kept}{{\"also\":["));
    lab.expect(2, "sweep fine.json --seeds 30 --out killed --resume");
    lab.expect(2, "sweep fine.json --seeds 30 --series --bin-width 50ms --out killed --resume");
    lab.expect(0, "sweep fine.json --seeds 30 --series --out killed --resume");
    assert_eq!(lab.read("killed/results.jsonl"), whole);
    let histograms =
        |folder: &str| lab.read_json(&format!("{folder}/summary.json"))["histograms"].clone();
    assert_eq!(histograms("killed"), histograms("one"));
}

/// A width of zero is rejected. A width that is too small is increased, with a hint.
#[test]
fn the_bin_width_is_validated() {
    let lab = TestDir::new();
    lab.scenario("fine.json", "tiny", json!({}));
    lab.expect(2, "sweep fine.json --seeds 2 --series --bin-width 0s --out zero");
    let said = lab.run("sweep fine.json --seeds 2 --series --bin-width 1ns --out narrow");
    assert_eq!(said.code, 0, "{}", said.stderr);
    assert!(said.stderr.contains("hint: using bins of ") && said.stderr.contains("because 1ns"));
    assert!(rows(&lab, "narrow")[0]["series"]["bin_ns"].as_u64() > Some(1));
    let said = lab.run("sweep fine.json --seeds 2 --series --bin-width 10ms --out wide");
    assert!(!said.stderr.contains("hint"), "{}", said.stderr);
}

#[test]
fn series_only_add_a_field() {
    let lab = TestDir::new();
    lab.failing("fails.json");
    lab.expect(100, "sweep fails.json --seeds 30 --out plain");
    lab.expect(100, "sweep fails.json --seeds 30 --series --bin-width 10ms --out series");
    let mut with = rows(&lab, "series");
    for row in &mut with {
        let series = row.as_object_mut().unwrap().remove("series").unwrap();
        assert_eq!(series["bin_ns"], json!(10_000_000));
    }
    let mut plain = rows(&lab, "plain");
    for (position, row) in plain.iter_mut().enumerate() {
        assert_eq!(row.as_object_mut().unwrap().remove("series").is_some(), position < 20);
    }
    assert_eq!(with, plain);
    let mut head: [Value; 2] = ["series", "plain"].map(|folder| {
        serde_json::from_str(lab.read(&format!("{folder}/results.jsonl")).lines().next().unwrap())
            .unwrap()
    });
    assert_eq!(
        head[0].as_object_mut().unwrap().remove("series"),
        Some(json!({ "bin_ns": 10_000_000 }))
    );
    assert_eq!(head[0], head[1]);
}

#[test]
fn rows_match_the_golden_file() {
    let lab = TestDir::new();
    lab.failing("fails.json");
    lab.expect(100, "sweep fails.json --seeds 12 --out out");
    let text = lab.read("out/results.jsonl");
    let (_, body) = text.split_once('\n').unwrap();
    crate::golden::assert_golden("rows.jsonl", body);
}

fn study(lab: &TestDir, file: &str, change: impl Fn(&mut Value)) {
    let mut study = json!({
        "format_version": 2, "name": "hosts", "about": "Messages sent, by the number of hosts.",
        "extends": "fine.json",
        "vary": [{ "path": "nodes", "values": [2, 3, 5] }],
        "seeds": 4,
        "plots": {
            "measures": [{ "name": "messages_sent", "title": "Messages", "against": "nodes" }],
            "published": [{ "measure": "messages_sent", "label": "five to each other",
                "source": "arithmetic",
                "points": [{ "at": { "nodes": 3 }, "numbers": { "mean": 30, "p50": 30 } }] }],
        },
    });
    change(&mut study);
    lab.write(file, &format!("{study:#}\n"));
}

#[test]
fn a_study_runs_its_grid_and_its_results_say_so() {
    let lab = TestDir::new();
    lab.scenario("fine.json", "tiny", json!({}));
    study(&lab, "study.json", |_| {});
    assert_eq!(lab.expect(0, "validate ."), "2 scenario files valid\n");
    // Sweeping a folder skips studies.
    lab.expect(0, "sweep . --seeds 1 --out folder");
    assert_eq!(rows(&lab, "folder").len(), 1);
    lab.expect(0, "sweep study.json --out out");
    let points: Vec<Value> = rows(&lab, "out").iter().map(|row| row["point"].clone()).collect();
    let wanted = [2, 3, 5].map(|nodes| vec![json!({ "nodes": nodes }); 4]).concat();
    assert_eq!(points, wanted);
    for row in rows(&lab, "out") {
        let nodes = row["point"]["nodes"].as_u64().unwrap();
        assert_eq!(row["measures"]["messages_sent"], json!(5 * nodes * (nodes - 1)));
    }
    let head: Value =
        serde_json::from_str(lab.read("out/results.jsonl").lines().next().unwrap()).unwrap();
    assert_eq!(head["scenarios"][0]["name"], json!("hosts"));
    assert_eq!(head["study"]["plots"]["published"][0]["points"][0]["numbers"]["mean"], json!(30.0));
    assert_eq!(head["grid"]["vary"], json!([["nodes", [2, 3, 5]]]));
    // A study cannot be combined with other files. `--vary` replaces its values.
    assert_eq!(lab.run("sweep study.json fine.json").code, 2);
    lab.expect(0, "sweep study.json --vary nodes=3,4 --seeds 1 --out varied");
    assert_eq!(rows(&lab, "varied").len(), 2);
    lab.expect_words(0, "run study.json", "runs only with nodes=");
    lab.expect(0, "sweep study.json --seeds 1 --series --out series");
    assert_eq!(rows(&lab, "series").len(), 3);
    fs::remove_file(lab.path("fine.json")).unwrap();
    assert_eq!(lab.run("validate study.json").code, 3);
}

#[test]
fn study_errors_have_a_location() {
    let lab = TestDir::new();
    lab.scenario("fine.json", "tiny", json!({}));
    study(&lab, "shape.json", |study| study["plots"]["measurez"] = json!([]));
    study(&lab, "labels.json", |study| study["vary"][0]["labels"] = json!(["two"]));
    study(&lab, "meaning.json", |study| {
        study["plots"]["measures"][0]["name"] = json!("message_sent");
        study["plots"]["measures"][0]["against"] = json!("node");
        study["plots"]["published"][0]["points"][0] =
            json!({ "at": { "nodes": 4 }, "numbers": { "p101": 1 } });
    });
    study(&lab, "values.json", |study| study["vary"][0]["values"] = json!([2, 0, "many"]));
    study(&lab, "fixed.json", |study| study["vary"][0]["path"] = json!("seeds"));
    study(&lab, "curves.json", |study| {
        study["plots"]["measures"].as_array_mut().unwrap().push(json!({
            "name": "messages_sent", "title": "Messages",
        }));
        study["plots"]["published"][0]["curves"] = json!([
            { "against": "nodes", "x": [2, 3, 4, 5], "y": [10, 30, 60, 100] },
            { "at": { "nodes": 4 }, "x": [10, "many"], "y": [0, 1.5] },
            { "against": "loss", "x": [1], "y": [1, 2] },
        ]);
    });
    let files = ["shape", "labels", "meaning", "values", "fixed", "curves"];
    let lines = files.map(|file| format!("validate {file}.json"));
    let lines: Vec<&str> = lines.iter().map(String::as_str).collect();
    crate::golden::assert_golden("studies.txt", &crate::golden::page(&lab, &lines));
}

#[test]
fn compare_says_what_a_change_did() {
    let lab = TestDir::new();
    lab.failing("fails.json");
    lab.scenario("fine.json", "tiny", json!({}));
    lab.expect(100, "sweep fails.json fine.json --seeds 40 --out one");
    lab.expect(100, "sweep fails.json --set params.say_99_in=5 --seeds 40 --out often");
    lab.expect(0, "sweep fine.json --set nodes=5 --seeds 10..50 --out more");
    let lines = [
        "compare one often",
        "compare one/results.jsonl more",
        "compare one one --format json",
        "compare often more",
        "compare one nowhere",
    ];
    crate::golden::assert_golden("compare.txt", &crate::golden::page(&lab, &lines));
}

/// If one side never reaches a milestone, `compare` shows the counts but does not compare times.
#[test]
fn compare_counts_what_was_never_reached() {
    let lab = TestDir::new();
    let crash = json!({ "crash": { "at": "20ms", "select": "n1", "for": "1ms" } });
    lab.scenario("fine.json", "tiny", json!({ "faults": [crash] }));
    lab.expect(0, "sweep fine.json --seeds 30 --out with");
    lab.expect(0, "sweep fine.json --seeds 30 --set faults=[] --out without");
    let said = lab.expect(0, "compare with without");
    let line = said.lines().find(|line| line.trim_start().starts_with("milestones.restarted"));
    let words: Vec<&str> = line.expect("a line about restarts").split_whitespace().collect();
    assert_eq!(words[1..3], ["30", "0"], "{said}");
    assert_eq!(words[5..7], ["-", "-"], "{said}");
}
