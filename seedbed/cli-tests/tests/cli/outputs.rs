//! No command replaces results in a place that the user named, unless it has `--overwrite`.

use serde_json::json;

use crate::TestDir;

fn with_results() -> TestDir {
    let lab = TestDir::new();
    lab.scenario("a.json", "tiny", json!({ "params": { "say_99_in": 1 }, "seeds": 2 }));
    lab.expect(100, "sweep a.json --out results");
    lab
}

#[test]
fn a_command_refuses_before_its_work() {
    for (line, file, code) in [
        ("run a.json -o x", "x/run.json", 100),
        ("run a.json --trace x", "x", 100),
        ("run a.json --history x", "x", 100),
        ("sweep a.json -o x", "x/index.html", 100),
        ("sweep a.json --junit x", "x", 100),
        ("merge results -o x", "x/summary.json", 100),
        ("merge results -o new --junit x", "x", 100),
        ("shrink results/failures/a-0.json -o x", "x", 0),
        ("export a.json --to jsonl -o x", "x", 0),
        ("report a.json --html x.html", "x.html", 0),
        ("report a.json --svg x.svg", "x.svg", 0),
        ("report a.json -o x.svg", "x.svg", 0),
        ("report results -o x.html", "x.html", 0),
    ] {
        let lab = with_results();
        lab.write(file, "earlier");
        lab.expect_words(2, line, "add --overwrite");
        assert_eq!(lab.read(file), "earlier", "{line}");
        assert!(!lab.path("failures").exists() && !lab.path("new").exists(), "{line}");
        lab.expect(code, &format!("{line} --overwrite"));
        assert_ne!(lab.read(file), "earlier", "{line}");
    }
}

#[test]
fn an_unsuitable_place_is_refused_even_with_overwrite() {
    let lab = with_results();
    lab.expect_words(2, "run a.json --trace results --overwrite", "is a folder");
    lab.expect_words(2, "run a.json --out a.json --overwrite", "is a file");
    lab.expect_words(2, "run a.json --trace x --history x --overwrite", "two outputs");
}

#[test]
fn an_empty_file_and_an_unrelated_file_are_not_results() {
    let lab = with_results();
    lab.write("empty", "");
    lab.write("job/log.txt", "started");
    lab.expect(100, "sweep a.json --junit empty --out job");
}

#[test]
fn a_resumed_command_updates_its_own_files() {
    let lab = with_results();
    for _ in 0..2 {
        lab.expect(100, "sweep a.json --out x --junit x.xml --resume");
        lab.expect_words(0, "shrink a.json --out small.json --for 1ns", "Time limit reached");
    }
}

#[test]
fn run_says_what_it_wrote() {
    let files = "wrote      x/history.jsonl, x/run.json, x/trace.jsonl\n";
    with_results().expect_words(100, "run a.json --out x", files);
}

#[test]
fn merge_replaces_only_another_sweep() {
    let lab = with_results();
    lab.expect(0, "sweep a.json --set params.say_99_in=0 --shard 1/2 --out one");
    lab.expect(0, "sweep a.json --set params.say_99_in=0 --shard 2/2 --out two");
    let before = lab.read("results/results.jsonl");
    lab.expect_words(2, "merge one --out results", "add --overwrite");
    lab.expect(3, "merge missing --out results --overwrite");
    lab.expect(2, "merge one results --out results --overwrite");
    assert_eq!(lab.read("results/results.jsonl"), before);

    lab.expect(5, "merge one --out results --overwrite --junit x.xml");
    assert!(lab.read("x.xml").contains(r#"<error message="some runs are missing""#));
    lab.expect(0, "merge two --out results --overwrite --junit x.xml");
    assert!(!lab.read("x.xml").contains("<error"));
}
