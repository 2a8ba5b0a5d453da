//! Golden tests of the output. `cargo xtask bless` rewrites the files; review the diff.

use std::path::PathBuf;

use serde_json::json;

use crate::TestDir;

pub(crate) fn assert_golden(name: &str, text: &str) {
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(name);
    snapbox::assert_data_eq!(text, snapbox::Data::read_from(&path, None).raw());
}

/// A transcript of commands with their output and exit codes.
pub(crate) fn page(lab: &TestDir, lines: &[&str]) -> String {
    let mut page = String::new();
    for line in lines {
        let said = lab.run(line);
        page.push_str(&format!("$ seedbed {line}\n{}", said.stdout));
        // Omit the throughput line, which varies between runs.
        for complaint in said.stderr.lines().filter(|line| !line.contains(" seeds/s")) {
            page.push_str(&format!("! {complaint}\n"));
        }
        page.push_str(&format!("[{}]\n\n", said.code));
    }
    page
}

#[test]
fn runs() {
    let lab = TestDir::new();
    lab.scenario("fine.json", "tiny", json!({}));
    lab.scenario(
        "fails.json",
        "tiny",
        json!({
            "params": { "say_99_in": 1 },
            "faults": [{ "partition": { "at": "20ms", "groups": [["n1"], ["n2", "n3"]] } }],
        }),
    );
    lab.scenario("short.json", "tiny", json!({ "limits": { "events": 3 } }));
    let lines = [
        "run fine.json",
        "run fine.json -v",
        "run fine.json --until 15ms --show n2",
        "run fine.json --format json",
        "run fails.json",
        "replay failures/fails-0.json",
        "replay fine.json --seed 1",
        "run short.json",
    ];
    assert_golden("runs.txt", &page(&lab, &lines));
}

#[test]
fn sweeps() {
    let lab = TestDir::new();
    lab.scenario("fine.json", "tiny", json!({}));
    lab.failing("fails.json");
    lab.scenario("panics.json", "tiny", json!({ "params": { "panic_in": 50 } }));
    let expect = json!({ "violation": { "property": "no-99", "within_seeds": 30 } });
    lab.scenario("bug.json", "tiny", json!({ "params": { "say_99_in": 20 }, "expect": expect }));
    let seldom = json!({ "sometimes": { "restarted": "90%" }, "seeds": 4 });
    lab.scenario("seldom.json", "tiny", seldom);
    let stormy = json!({ "seeds": 8, "sometimes": { "restarted": "30%" }, "faults": [
        { "sequence": { "at": "2ms",
          "steps": [ { "pause": { "select": "n2", "for": "5ms" } } ] } },
        { "random": { "from": "10ms", "until": "40ms", "kinds": ["crash", "partial_partition"],
          "times": [1, 2], "for": ["5ms", "10ms"] } } ] });
    lab.scenario("stormy.json", "tiny", stormy);
    let lines = [
        "sweep fine.json --seeds 10",
        "sweep fails.json fine.json panics.json --seeds 40 --jobs 1",
        "sweep bug.json",
        "sweep seldom.json",
        "sweep stormy.json seldom.json",
        "sweep stormy.json seldom.json -v",
        "sweep stormy.json fine.json --seeds 1",
        "sweep fails.json --vary params.say_99_in=0,1 --seeds 2 --jobs 1",
        "sweep fine.json --seeds 10 --out out",
        "sweep fine.json --seeds 10 --out out",
        "sweep fine.json --seeds 11 --out out --resume",
    ];
    assert_golden("sweeps.txt", &page(&lab, &lines));
}

#[test]
fn errors() {
    let lab = TestDir::new();
    lab.write("no.json", "{ \"name\": ");
    lab.scenario("wrong.json", "tiny", json!({ "nodez": 3, "params": { "say_98_in": 3 } }));
    lab.scenario("fine.json", "tiny", json!({}));
    let lines = [
        "validate no.json",
        "validate wrong.json fine.json",
        "validate wrong.json --format json",
        "run wrong.json --format json",
        "run fine.json --set nodes=many",
        "run fine.json --sed 1",
        "sweep fine.json --shard auto",
        "replay fine.json --bisect",
    ];
    assert_golden("errors.txt", &page(&lab, &lines));
}

#[test]
fn lists() {
    let lab = TestDir::new();
    let lines = [
        "",
        "list",
        "list checks",
        "list faults",
        "list faults disk",
        "list faults dsk",
        "list protocols --format json",
        "list faults --about unclog",
        "list faults --about crush",
        "--help",
    ];
    assert_golden("lists.txt", &page(&lab, &lines));
}
