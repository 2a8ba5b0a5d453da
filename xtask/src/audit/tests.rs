use std::collections::BTreeSet;

use super::unit::{Turn, slices};
use super::*;

const PASS_MINUTES_MAX: f64 = 120.0;
const PASSES_PER_CYCLE: usize = 8;

fn idle(name: &str) -> Unit {
    Unit::new(name, 1.0, |_| Ok(()))
}

fn record_of(runs: &[(&str, CheckResult)]) -> Record {
    let mut record = Record::default();
    for (started, &(name, result)) in (0..).zip(runs) {
        let (commit, first_seed) = ("abc".to_owned(), Some(7));
        let entry = Entry { commit, has_edits: false, result, minutes: 1.0, first_seed, started };
        record.units.insert(name.to_owned(), entry);
    }
    record
}

fn names<'a>(units: &[&'a Unit]) -> Vec<&'a str> {
    units.iter().map(|unit| unit.name.as_str()).collect()
}

#[test]
fn each_pass_is_planned_for_two_hours() {
    let units = parts::units().unwrap();
    let minutes = Vec::from_iter((1..=PASSES_PER_CYCLE).map(|pass| {
        plan::planned_minutes(&Vec::from_iter(units.iter().filter(|unit| unit.turn.is_in(pass))))
    }));
    assert!(
        minutes.iter().all(|minutes| *minutes <= PASS_MINUTES_MAX),
        "the passes have {minutes:.0?} min: shorten another unit, or run it less often"
    );
}

#[test]
fn each_unit_is_well_formed() {
    let installer = std::fs::read_to_string(crate::root().join(".ci/install")).unwrap();
    let mut seen = BTreeSet::new();
    for Unit { name, minutes, turn, tools, subjects, .. } in parts::units().unwrap() {
        assert!(minutes < UNIT_MINUTES_MAX as f64, "slice {name}");
        assert_eq!(PASSES_PER_CYCLE % turn.period, 0, "{name} must fit the cycle");
        assert!(!subjects.is_empty(), "say what {name} is about");
        for path in subjects {
            assert!(crate::root().join(&path).exists(), "{name} is about {path}, which is gone");
        }
        for tool in tools::names(&tools) {
            let cases = [format!(" {tool})"), format!(" {tool} |")];
            assert!(cases.iter().any(|case| installer.contains(case)), "add {tool} to .ci/install");
        }
        assert!(seen.insert(name), "two units have one name");
    }
}

#[test]
fn each_command_in_a_text_names_a_unit() {
    let units = parts::units().unwrap();
    let command = regex_lite::Regex::new("xtask audit ([a-z][a-z0-9/-]*)").unwrap();
    let walk = walkdir::WalkDir::new(crate::root()).into_iter();
    let is_source = |name: &std::ffi::OsStr| name != "target" && name != ".git";
    for entry in walk.filter_entry(|entry| is_source(entry.file_name())).flatten() {
        let text = std::fs::read_to_string(entry.path()).unwrap_or_default();
        for line in text.lines().filter(|line| line.contains("xtask audit")) {
            for found in command.captures_iter(line) {
                let is_known = units.iter().any(|unit| unit.is_named(&found[1]));
                assert!(is_known, "{}: {line}", entry.path().display());
            }
        }
    }
}

#[test]
fn the_slices_of_a_cycle_cover_each_item_once() {
    let units = Vec::from_iter(slices(4, || idle("a/b")));
    let mut covered = Vec::new();
    for pass in 7..11 {
        for unit in units.iter().filter(|unit| unit.turn.is_in(pass)) {
            covered.extend(unit.turn.share_of(0..10));
        }
    }
    covered.sort_unstable();
    assert_eq!(covered, Vec::from_iter(0..10));
}

#[test]
fn a_pass_keeps_its_commit_until_it_ends() {
    let units = [idle("odd").on(Turn::new(1, 2)), idle("even").on(Turn::new(2, 2))];
    let mut record = Record::default();
    record.open_pass = Some(plan::current_pass(&units, &record, "aaa"));
    let resumed = plan::current_pass(&units, &record, "bbb");
    assert_eq!((&*resumed.commit, resumed.pending.concat()), ("aaa", "odd".to_owned()));

    record.finished_pass = record.open_pass.take();
    let next = plan::current_pass(&units, &record, "bbb");
    assert_eq!((&*next.commit, next.pending.concat()), ("bbb", "even".to_owned()));
    assert_ne!(plan::first_seed("aaa", 1).unwrap(), plan::first_seed("aaa", 2).unwrap());
}

#[test]
fn a_failed_unit_runs_out_of_turn_with_its_old_seeds() {
    let units = ["bad", "good"].map(|name| idle(name).on(Turn::new(2, 2)));
    let record = record_of(&[("bad", CheckResult::Failed), ("good", CheckResult::Passed)]);
    assert_eq!(plan::current_pass(&units, &record, "aaa").pending, ["bad"]);
    assert_eq!(units.map(|unit| plan::seed_for(&unit, &record, 9)), [7, 9]);
}

#[test]
fn affected_units_come_before_old_ones() {
    let units = ["recent", "old", "touched", "changed", "new", "bad"];
    let units = units.map(|name| idle(name).about(&[name]));
    let passed = ["old", "recent", "touched", "changed"].map(|name| (name, CheckResult::Passed));
    let record = record_of(&[&passed[..], &[("bad", CheckResult::Failed)]].concat());
    let files = ["touched/a", "changed/a", "changed/b"].map(str::to_owned);
    let order = plan::by_urgency(units.iter().collect(), &record, |_| Some(files.to_vec()));
    assert_eq!(names(&order), ["bad", "new", "changed", "touched", "old", "recent"]);
}

#[test]
fn a_wrong_name_gets_the_nearest_one() {
    let units = [idle("linux/ext4"), idle("linux/cpython-1"), idle("labs/rust")];
    assert_eq!(select(&units, &["linux".to_owned()]).unwrap().len(), 2);
    let error = select(&units, &["linux/ext".to_owned()]).err().unwrap();
    assert!(error.to_string().contains("did you mean `linux/ext4`?"), "{error}");
}

#[test]
#[cfg(unix)]
fn a_unit_fails_at_its_time_limit_but_not_at_an_interruption() {
    let folder = tempfile::tempdir().unwrap();
    let run = |script: &str, seconds, is_interrupted| {
        let (log, limit) = (folder.path().join("log"), Duration::from_secs(seconds));
        process::run(Exec::shell(script), &log, limit, &AtomicBool::new(is_interrupted)).ok()
    };
    assert_eq!(run("true", 600, false), Some(CheckResult::Passed));
    assert_eq!(run("false", 600, false), Some(CheckResult::Failed));
    assert_eq!(run("sleep 600", 0, false), Some(CheckResult::Failed));
    assert_eq!(run("sleep 600", 600, true), None);
}

#[test]
fn audits_at_the_same_time_keep_all_results() {
    let folder = tempfile::tempdir().unwrap();
    let (file, lock) = (folder.path().join("audit.json"), folder.path().join("lock"));
    std::fs::write(&file, serde_json::to_string(&Record::default()).unwrap()).unwrap();
    let add_results = |audit: u32| {
        for unit in 0..50 {
            let new = record_of(&[(&format!("{audit}/{unit}"), CheckResult::Passed)]);
            Record::update_file(&file, &lock, |record| record.units.extend(new.units)).unwrap();
        }
    };
    std::thread::scope(|scope| {
        scope.spawn(|| add_results(1));
        add_results(2);
    });
    assert_eq!(Record::update_file(&file, &lock, |_| ()).unwrap().units.len(), 100);
}
