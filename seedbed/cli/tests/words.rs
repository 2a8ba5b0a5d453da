//! Compares MapReduce word counts of real texts with those of coreutils, with and without faults.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::Command;

use seedbed_extent::extent;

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

fn count_with_mapreduce(folder: &Path, settings: &[&str]) -> BTreeMap<String, u64> {
    let mut command = Command::new(env!("CARGO_BIN_EXE_seedbed"));
    command.args(["run", "wc.json", "--out", "out"]).current_dir(folder);
    for setting in settings {
        command.args(["--set", setting]);
    }
    let output = command.output().expect("seedbed runs");
    let told = String::from_utf8_lossy(&output.stdout).into_owned()
        + &String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{told}");
    let parts = fs::read_dir(folder.join("out/wc")).expect("the job's folder");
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

/// Copies the scenario and its books. A short test takes only the beginning of each book.
fn copy_scenario(folder: &Path) {
    let library = crate::command::repository("scenarios/library/mapreduce");
    fs::copy(library.join("wc.json"), folder.join("wc.json")).expect("the scenario");
    fs::create_dir(folder.join("texts")).expect("a writable folder");
    for entry in fs::read_dir(library.join("texts")).expect("the books") {
        let entry = entry.expect("an entry");
        let mut text = fs::read(entry.path()).expect("a book");
        text.truncate(extent(12_000, usize::MAX));
        // `cat` must not join the last word of a book with the first one of the next.
        text.push(b'\n');
        fs::write(folder.join("texts").join(entry.file_name()), text).expect("a writable folder");
    }
}

fn check(name: &str, settings: &[&str]) {
    let folder = tempfile::tempdir().expect("a temporary folder");
    copy_scenario(folder.path());
    let wanted = count_with_coreutils(&folder.path().join("texts"));
    assert!(wanted.len() > extent(1_000, 10_000), "only {} distinct words", wanted.len());
    let counted = count_with_mapreduce(folder.path(), settings);
    assert!(counted == wanted, "{name}: counts differ from coreutils");
}

/// Makes the job last until the faults come.
fn slow_maps() -> &'static str {
    extent("params.map_rate=15kB/s", "params.map_rate=500kB/s")
}

#[test]
fn words_are_counted_as_coreutils_count_them() {
    check("calm", &[]);
}

#[test]
fn counts_match_while_hosts_crash() {
    check("storm", &[slow_maps(), FAULTS]);
}

#[test]
fn counts_match_on_gfs_while_hosts_crash() {
    check("storm-on-gfs", &["protocol=mapreduce-gfs", slow_maps(), FAULTS]);
}
