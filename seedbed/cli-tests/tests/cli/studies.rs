//! A study shows its question, its table and its plots first.

use serde_json::{Value, json};

use crate::TestDir;

fn lab(change: impl Fn(&mut Value)) -> TestDir {
    let lab = TestDir::new();
    lab.scenario("fine.json", "tiny", json!({}));
    let mut study = json!({
        "format_version": 2, "name": "hosts", "about": "How many messages?", "seeds": 4,
        "extends": "fine.json",
        "vary": [{ "path": "nodes", "values": [2, 13] }],
        "plots": {
            "picture": "all",
            "measures": [{ "name": "messages_sent", "title": "Messages", "against": "nodes" }],
        },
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
fn a_study_may_define_the_measure_that_it_plots() {
    let part = json!([{ "name": "early", "part": { "of": "availability", "until": "50ms" } }]);
    let lab = lab(|study| {
        study["measures"] = part.clone();
        study["plots"]["measures"][0]["name"] = json!("early");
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
        study["plots"]["measures"][0]["against"] = Value::Null;
    });
    assert!(lab.expect(0, "sweep study.json --out out").contains("| a?[2J\\|b |"));
    lab.expect(0, "report out --plots plots");
    let table = lab.read("plots/messages-sent.csv");
    assert!(table.contains("curve,'=1+1,") && table.contains("curve,a?[2J|b,"), "{table}");
}

fn with_variants(variants: Value) -> TestDir {
    lab(|study| study["variants"] = variants.clone())
}

fn two_variants() -> TestDir {
    let lossy = json!({ "label": "lossy", "set": { "network.loss": "50%" } });
    with_variants(json!([lossy, { "label": "plain" }]))
}

/// The first two cells of each row of the table.
fn points_of(text: &str) -> Vec<String> {
    let rows = text.lines().filter(|line| line.starts_with('|')).skip(2);
    rows.map(|row| Vec::from_iter(row.split('|').skip(1).take(2).map(str::trim)).join(" "))
        .collect()
}

#[test]
fn a_flag_replaces_the_values_of_its_path_and_the_other_paths_still_vary() {
    let lab = two_variants();
    let points = |flags: &str| points_of(&lab.expect(0, &format!("sweep study.json {flags}")));
    assert_eq!(points("--seeds 1"), ["lossy 2", "lossy 13", "plain 2", "plain 13"]);
    assert_eq!(points("--vary nodes=3,4"), ["lossy 3", "lossy 4", "plain 3", "plain 4"]);
    assert_eq!(points("--vary variant=plain,lossy")[..2], ["plain 2", "plain 13"]);
    assert_eq!(points("--set variant=plain"), ["2 10", "13 780"]);
    lab.expect_words(2, "sweep study.json --set variant=plian", "did you mean `plain`?");
    lab.expect_words(2, "sweep fine.json --set variant=plain", "this scenario has no `variants`");
    lab.expect_words(0, "sweep study.json --set network.loss=1%", "of the variant `lossy`");
    lab.expect_words(2, "sweep study.json --set vary={}", "use `--vary`");
}

#[test]
fn one_run_takes_the_first_variant_unless_it_names_another() {
    let lab = two_variants();
    let lost = |flags: &str| {
        let output = lab.run(&format!("run study.json --format json {flags}"));
        output.stdout.parse::<Value>().unwrap()["messages"]["lost"].as_u64().unwrap()
    };
    assert!(lost("") > 0);
    assert_eq!([lost("--set variant=plain"), lost("--set network.loss=0%")], [0, 0]);
    lab.expect_words(0, "run study.json", r#"runs only with variant="lossy""#);
}

#[test]
fn a_mistake_in_a_variant_is_an_error_in_the_file() {
    for (set, words) in [
        (json!({ "network": { "los": "1%" } }), "variants[1].set.network.los"),
        (json!({ "protocol": "tinny" }), "did you mean `tiny`?"),
        (json!({ "seeds": 3 }), "cannot be varied"),
        (json!({ "nodes": 3 }), "no effect, because `nodes` is varied"),
    ] {
        let lab = with_variants(json!([{ "label": "a" }, { "label": "b", "set": set }]));
        lab.expect_words(3, "validate study.json", words);
        lab.expect_words(3, "sweep study.json", words);
    }
    let lab = with_variants(json!([{ "label": "a" }, { "label": "a" }]));
    lab.expect_words(3, "validate study.json", "listed twice");
}

#[test]
fn a_folder_leaves_out_only_the_scenarios_with_plots() {
    let lab = lab(|_| {});
    lab.scenario("sizes.json", "tiny", json!({ "vary": { "nodes": [2, 3] } }));
    lab.expect_words(0, "sweep . --seeds 1 --out out", "a study runs only if you name it");
    assert_eq!(lab.read("out/results.jsonl").lines().count(), 1 + 3);
}
