//! The last line of a command, and the headline of a page, agree with the exit code.

use serde_json::json;

use crate::TestDir;

#[track_caller]
fn assert_last_line(lab: &TestDir, code: i32, line: &str, expected: &str) {
    assert_eq!(lab.expect(code, line).lines().last(), Some(expected));
}

fn headline(lab: &TestDir, out: &str) -> String {
    let page = lab.read(&format!("{out}/index.html"));
    page[page.find("<h1>").unwrap()..page.find("</h1>").unwrap()].to_owned()
}

#[test]
fn the_verdict_is_the_last_line() {
    let lab = TestDir::new();
    lab.scenario("fine.json", "tiny", json!({}));
    lab.scenario("fails.json", "tiny", json!({ "params": { "say_99_in": 1 } }));
    assert_last_line(&lab, 0, "run fine.json --show n1", "verdict: PASS (fine seed 0)");
    assert_last_line(&lab, 100, "run fails.json", "verdict: FAIL (fails seed 0 violates no-99)");
    let again = "verdict: FAIL (seed 0 violates no-99)";
    assert_last_line(&lab, 100, "replay failures/fails-0.json", again);
    let half = "verdict: FAIL (20 of 40 seeds failed)";
    assert_last_line(&lab, 100, "sweep fine.json fails.json --out out", half);
    assert_last_line(&lab, 100, "merge out --out merged", half);
    assert!(!lab.expect(0, "run fine.json --format json").contains("verdict: "));
}

#[test]
fn a_page_is_green_only_if_the_exit_code_is_zero() {
    let lab = TestDir::new();
    let fields = json!({ "nodes": { "door": 1, "guest": 1 }, "params": { "plans": [["knock"]] } });
    lab.scenario("a.json", "door", fields);
    lab.write("invalid.json", "{");
    lab.expect(0, "sweep a.json --out out --shard 1/2");
    let cases = [
        (5, "merge out", "some runs are missing"),
        (
            5,
            "sweep a.json --require-reached",
            "some milestones, messages or operations were not reached",
        ),
        (3, "sweep a.json invalid.json", "some scenario files are invalid"),
    ];
    for (index, (code, line, problem)) in cases.into_iter().enumerate() {
        let text = lab.expect(code, &format!("{line} --out {index}"));
        assert!(text.lines().last().unwrap().contains(problem), "{text}");
        let headline = headline(&lab, &index.to_string());
        assert!(headline.contains(problem) && !headline.contains("good"), "{headline}");
    }
}

#[test]
fn checks_may_name_an_invariant_beyond_the_contract() {
    let lab = TestDir::new();
    let crash =
        json!({ "crash": { "at": "1ms", "select": "n1", "for": "1ms", "lose": "everything" } });
    let fields = json!({ "params": { "say_99_in": 1 }, "contract": "beyond", "faults": [crash] });
    lab.scenario("a.json", "tiny", fields);
    let named = r#"run a.json --set checks=["no-99"]"#;
    lab.expect(0, "run a.json");
    lab.expect_words(100, named, "violates no-99");
    lab.expect(0, &format!("{named} --set params.say_99_in=0"));
    let both = r#"run a.json --set checks=["no-99",{"without":["no-99"]}]"#;
    lab.expect_words(2, both, "`without` disables this invariant");
}

#[test]
fn similar_names_do_not_share_a_failure_file() {
    let lab = TestDir::new();
    for (file, name) in [("one.json", "a/b"), ("two.json", "a-b")] {
        lab.scenario(file, "tiny", json!({ "name": name, "params": { "say_99_in": 1 } }));
        lab.expect(100, &format!("run {file}"));
    }
    lab.expect_words(100, "run two.json", "explain failures/a-b@2-0.json");
    assert_eq!(lab.read_json("failures/a-b-0.json")["scenario"]["name"], "a/b");
}

#[test]
fn overwrite_replaces_results_and_their_failures_only() {
    let lab = TestDir::new();
    lab.scenario("a.json", "tiny", json!({ "params": { "say_99_in": 1 } }));
    lab.expect(100, "sweep a.json --seeds 1 --out out");
    lab.expect(100, "run a.json --seed 7 --out out --overwrite");
    let again = "sweep a.json --set params.say_99_in=0 --series --out out";
    lab.expect_words(2, again, "--overwrite");
    lab.expect(0, &format!("{again} --overwrite"));
    assert_eq!(lab.read_json("out/summary.json")["pass"], 20);
    assert!(!lab.path("out/failures/a-0.json").exists());
    assert!(lab.path("out/failures/a-7.json").exists());
}

#[test]
fn the_version_names_the_program() {
    assert!(TestDir::new().expect(0, "--version").starts_with("seedbed 0."));
}
