//! End-to-end tests of `seedbed export`.
//!
//! Perfetto and `ShiViz` have no official parser package, so these tests check the format rules
//! themselves. `cargo xtask audit browser/exports` runs Mermaid's parser.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::Value;
use snapbox::data::DataFormat;

const SMALL: &str = "tests/export/small.json";
const STORM: &str = "tests/export/storm.json";

fn seedbed(arguments: &[&str], code: i32) -> String {
    let output = Command::new(env!("CARGO_BIN_EXE_seedbed")).args(arguments).output().unwrap();
    assert_eq!(output.status.code(), Some(code), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn export(scenario: &str, format: &str) -> String {
    seedbed(&["export", scenario, "--seed", "1", "--to", format], 0)
}

/// The `handled` lines of the messages that crossed the network.
fn arrivals() -> Vec<Value> {
    let trace = export(STORM, "jsonl");
    let lines = trace.lines().map(|line| line.parse::<Value>().unwrap());
    lines.filter(|line| line["what"] == "handled" && line["message"].is_u64()).collect()
}

#[test]
fn a_failure_file_and_its_scenario_give_the_golden_files() {
    let scratch = tempfile::tempdir().unwrap();
    let folder = scratch.path();
    seedbed(&["run", SMALL, "--seed", "1", "--out", folder.to_str().unwrap()], 100);
    assert_eq!(export(SMALL, "jsonl"), fs::read_to_string(folder.join("trace.jsonl")).unwrap());
    let mut files =
        fs::read_dir(folder.join("failures")).unwrap().map(|entry| entry.unwrap().path());
    let failure =
        files.find(|path| path.extension().is_some_and(|extension| extension == "json")).unwrap();
    let out = folder.join("exported");
    let [failure, out] = [&failure, &out].map(|path| path.to_str().unwrap());
    for format in ["perfetto", "shiviz", "mermaid", "jsonl"] {
        let text = export(SMALL, format);
        let golden = Path::new("tests/export/golden/small").with_extension(format);
        let golden = snapbox::Data::read_from(&golden, Some(DataFormat::Text));
        snapbox::assert_data_eq!(&text, golden.raw());
        assert_eq!(seedbed(&["export", failure, "--to", format, "-o", out, "--overwrite"], 0), "");
        assert_eq!(fs::read_to_string(out).unwrap(), text);
    }
}

#[test]
fn perfetto_slices_do_not_overlap_and_flows_join_sends_to_arrivals() {
    let trace: Value = export(STORM, "perfetto").parse().unwrap();
    let (mut ends, mut events) = (BTreeMap::new(), BTreeMap::new());
    let (mut started, mut flows) = (BTreeMap::new(), Vec::new());
    for record in trace["traceEvents"].as_array().unwrap() {
        let number = |field: &str| record[field].as_u64().unwrap();
        let place = || (number("tid"), number("ts"));
        match record["ph"].as_str().unwrap() {
            "M" => assert_eq!(ends.insert(number("tid"), 0), None),
            "X" => {
                let end = ends.insert(number("tid"), number("ts") + number("dur"));
                assert!(end.expect("a named track") <= number("ts"), "{record}");
                events.insert(place(), &record["args"]["event"]);
            }
            "s" => assert_eq!(started.insert(number("id"), place()), None),
            "f" => {
                let start = started.remove(&number("id")).unwrap();
                assert!(start.1 < number("ts"), "{record}");
                flows.push((events[&start], events[&place()]));
            }
            other => panic!("unknown phase {other}"),
        }
    }
    let arrivals = arrivals();
    assert!(started.is_empty() && flows.len() == arrivals.len() && flows.len() > 500);
    assert!(arrivals.iter().all(|line| flows.contains(&(&line["cause"], &line["event"]))));
}

#[test]
fn a_shiviz_clock_counts_its_host_and_merges_a_clock_of_the_sender() {
    type Clock = BTreeMap<String, usize>;
    let log = export(STORM, "shiviz");
    let (mut clocks, mut received) = (BTreeMap::<&str, Vec<Clock>>::new(), 0);
    for line in log.lines().skip(2) {
        let words: Vec<&str> = line.split(' ').collect();
        let clock: Clock = serde_json::from_str(words[1]).unwrap();
        let mut expected = clocks.entry(words[0]).or_default().last().cloned().unwrap_or_default();
        *expected.entry(words[0].to_owned()).or_default() += 1;
        if words.get(4) == Some(&"from") {
            received += 1;
            let sender = words[5].trim_end_matches(':');
            for (host, count) in &clocks[sender][clock[sender] - 1] {
                let known = expected.entry(host.clone()).or_default();
                *known = *count.max(known);
            }
        }
        assert_eq!(clock, expected, "{line}");
        clocks.entry(words[0]).or_default().push(clock);
    }
    assert_eq!(received, arrivals().len());
}

#[test]
fn the_mermaid_diagram_of_a_passing_run_shows_its_start() {
    let text = export(STORM, "mermaid");
    assert!(text.contains("leader in term 1") && text.ends_with(" later rows omitted\n"), "{text}");
    assert!(text.len() < 50_000);
}
