//! A sweep reads its scenario once, so an edit during a long load cannot mix two versions of it.
#![cfg(target_os = "linux")]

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
        let mut watcher = Inotify::init().unwrap();
        // Linux merges equal events that follow each other, so the closes must lie between them.
        watcher.watches().add(lab.path("in"), WatchMask::OPEN | WatchMask::CLOSE).unwrap();
        let flags = "--vary network.loss=0%,1% --set end.settle=50ms --out out --overwrite";
        lab.expect(100, &format!("sweep {path} {flags}"));

        let mut buffer = [0; 1 << 16];
        let events = watcher.read_events(&mut buffer).unwrap();
        let opened = events.filter(|event| event.mask == EventMask::OPEN);
        let names = Vec::from_iter(opened.filter_map(|event| event.name));
        assert_eq!(names, ["a.json", "fails.base.json"]);
    }
}
