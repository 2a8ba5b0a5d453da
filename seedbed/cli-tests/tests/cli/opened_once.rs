//! A sweep reads its scenario once, so an edit during a long load cannot mix two versions of it.
#![cfg(target_os = "linux")]

use std::ffi::OsString;

use inotify::{EventMask, Inotify, WatchMask};
use serde_json::json;

use crate::TestDir;

#[test]
fn a_sweep_opens_its_scenario_and_its_base_once() {
    let lab = TestDir::new();
    lab.failing("in/fails.base.json");
    let scenario = json!({ "extends": "fails.base.json", "vary": { "nodes": [2, 3, 4] } });
    lab.write("in/a.json", &scenario.to_string());
    for path in ["in/a.json", "in"] {
        let flags = "--vary network.loss=0%,1% --set end.settle=50ms --out out --overwrite";
        let names = files_opened_by(&lab, &format!("sweep {path} {flags}"), "in");
        assert_eq!(names, ["a.json", "fails.base.json"]);
    }
}

#[test]
fn a_sweep_opens_a_regression_once() {
    let lab = TestDir::new();
    lab.failing("a.json");
    lab.expect(100, "sweep a.json --campaign one");
    let line = "sweep a.json --seeds 1 --out out --junit junit.xml";
    assert_eq!(files_opened_by(&lab, line, "seedbed-regressions").len(), 1);
}

/// The files in `folder` that a failing command opens, once for each time.
fn files_opened_by(lab: &TestDir, line: &str, folder: &str) -> Vec<OsString> {
    let mut watcher = Inotify::init().unwrap();
    // Linux merges equal events that follow each other, so the closes must lie between them.
    watcher.watches().add(lab.path(folder), WatchMask::OPEN | WatchMask::CLOSE).unwrap();
    lab.expect(100, line);
    let mut buffer = [0; 1 << 16];
    let events = watcher.read_events(&mut buffer).unwrap();
    let opened = events.filter(|event| event.mask == EventMask::OPEN);
    opened.filter_map(|event| Some(event.name?.to_owned())).collect()
}
