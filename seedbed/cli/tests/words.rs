//! Compares MapReduce word counts of real texts with those of coreutils, with and without faults.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::Command;

/// Crashes the coordinator and random hosts, and isolates one host.
const FAULTS: &str = r#"faults=[
    {"crash": {"at": "500ms", "for": "1s", "select": "coordinator"}},
    {"crash": {"every": {"period": "1s", "from": "1s", "until": "8s"}, "for": "700ms",
               "select": "random:1"}},
    {"partition": {"at": "3s", "for": "2s", "isolate": "n2"}}]"#;

fn count_with_coreutils(texts: &Path) -> BTreeMap<String, u64> {
    let line = format!("cat {}/* | tr -cs A-Za-z '\\n' | LC_ALL=C sort | uniq -c", texts.display());
    let output = Command::new("sh").args(["-c", &line]).output().expect("a shell and coreutils");
    let text = String::from_utf8(output.stdout).expect("letters");
    let counts = text.lines().filter_map(|line| {
        let (count, word) = line.trim_start().split_once(' ')?;
        (!word.is_empty()).then(|| (word.to_owned(), count.parse().expect("a count")))
    });
    counts.collect()
}

fn count_with_mapreduce(settings: &[&str]) -> BTreeMap<String, u64> {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut command = Command::new(env!("CARGO_BIN_EXE_seedbed"));
    command.args(["run", "mapreduce/wc", "--out", "."]).current_dir(&folder);
    for setting in settings {
        command.args(["--set", setting]);
    }
    let output = command.output().expect("seedbed runs");
    let told = String::from_utf8_lossy(&output.stdout).into_owned()
        + &String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{told}");
    let parts = fs::read_dir(folder.path().join("wc")).expect("the job's folder");
    let mut counts = BTreeMap::new();
    for part in parts {
        let text = fs::read_to_string(part.expect("an entry").path()).expect("a readable part");
        for line in text.lines() {
            let (word, count) = line.split_once(' ').expect("a word and its count");
            let again = counts.insert(word.to_owned(), count.parse().expect("a count"));
            assert_eq!(again, None, "`{word}` is counted twice");
        }
    }
    counts
}

fn check(name: &str, settings: &[&str]) {
    let texts = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."))
        .join("scenarios/library/mapreduce/texts");
    let wanted = count_with_coreutils(&texts);
    assert!(wanted.len() > 10_000, "only {} distinct words", wanted.len());
    assert!(count_with_mapreduce(settings) == wanted, "{name}: counts differ from coreutils");
}

const SLOW: &str = "params.map_rate=500kB/s";

#[test]
fn words_are_counted_as_coreutils_count_them() {
    check("calm", &[]);
}

#[test]
fn counts_match_while_hosts_crash() {
    check("storm", &[SLOW, FAULTS]);
}

#[test]
fn counts_match_on_gfs_while_hosts_crash() {
    check("storm-on-gfs", &["protocol=mapreduce-gfs", SLOW, FAULTS]);
}
