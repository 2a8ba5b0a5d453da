//! A study shows its question, its table and its plots first.

use serde_json::{Value, json};

use crate::TestDir;

fn lab(change: impl Fn(&mut Value)) -> TestDir {
    let lab = TestDir::new();
    lab.scenario("fine.json", "tiny", json!({}));
    let mut study = json!({
        "format_version": 1, "name": "hosts", "about": "How many messages?", "seeds": 4,
        "scenario": "fine.json", "picture": "all",
        "vary": [{ "path": "nodes", "values": [2, 13] }],
        "measures": [{ "name": "messages_sent", "title": "Messages", "against": "nodes" }],
    });
    change(&mut study);
    lab.write("study.json", &study.to_string());
    lab
}

#[test]
fn the_table_comes_first_with_or_without_a_folder() {
    let lab = lab(|_| {});
    let start = "hosts: How many messages?

| hosts | messages_sent |
| ----- | ------------- |
| 2     | 10            |
| 13    | 780           |
";
    for shard in ["1", "2"] {
        let line = format!("sweep study.json --shard {shard}/2 --out {shard}");
        assert!(!lab.expect(0, &line).contains('|'), "a shard has no table");
    }
    for line in ["sweep study.json", "sweep study.json --out out", "merge 1 2 --out merged"] {
        let text = lab.expect(0, line);
        assert!(text.starts_with(start), "{line}\n{text}");
    }
    let page = lab.read("out/index.html");
    let parts = ["How many messages?", "<svg", "<td>780</td>", "runs in all"];
    assert!(parts.map(|part| page.find(part).expect(part)).is_sorted());
}

#[test]
fn a_measure_may_come_from_the_settings_of_the_study() {
    let part = json!([{ "name": "early", "part": { "of": "availability", "until": "50ms" } }]);
    let lab = lab(|study| {
        study["set"] = json!({ "measures": part });
        study["measures"][0]["name"] = json!("early");
    });
    lab.expect(0, "validate study.json");
    // The protocol has no clients, so no run has a value.
    lab.expect_words(0, "sweep study.json --out out", "no picture");
    assert!(!lab.path("out/all.svg").exists());
}

#[test]
fn labels_are_harmless_in_a_spreadsheet() {
    let lab = lab(|study| {
        study["vary"][0]["labels"] = json!(["=1+1", "a\u{1b}[2J|b"]);
        study["measures"][0]["against"] = Value::Null;
    });
    assert!(lab.expect(0, "sweep study.json --out out").contains("| a?[2J\\|b |"));
    lab.expect(0, "report out --plots plots");
    let table = lab.read("plots/messages-sent.csv");
    assert!(table.contains("curve,'=1+1,") && table.contains("curve,a?[2J|b,"), "{table}");
}
