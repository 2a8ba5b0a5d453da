//! Clients record a history while the hosts get `kill -9`.

use std::io::ErrorKind;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use seedbed_extent::extent;
use serde_json::{Value, json};

use crate::serve::cluster::{Cluster, eventually, post};

const KILLS: u16 = 60;
const KEYS: u64 = 5;

#[derive(Default)]
struct History {
    lines: Mutex<Vec<String>>,
    invoked: AtomicU64,
    succeeded: AtomicU64,
}

impl History {
    fn record(&self, mut event: Value, kind: &str) {
        let mut lines = self.lines.lock().unwrap();
        event["time_ns"] = lines.len().into();
        event["kind"] = kind.into();
        lines.push(event.to_string());
    }

    /// Each read shows all appends so far, so it reveals any that is lost or applied twice.
    fn operate(&self, port: u16) {
        let number = self.invoked.fetch_add(1, Ordering::Relaxed);
        let key = format!("k{}", number % KEYS);
        let op = match number % 2 {
            0 => json!({ "get": key }),
            _ => json!({ "append": [key, format!("{number} ")] }),
        };
        let mut event = json!({ "process": format!("c{number}"), "op": op });
        self.record(event.clone(), "invoke");
        let kind = match post(port, &op) {
            Ok((200, result)) => {
                event["ret"] =
                    if result["value"] == "" { json!({ "value": null }) } else { result };
                self.succeeded.fetch_add(1, Ordering::Relaxed);
                "ok"
            }
            Ok((503, _)) => "fail",
            Err(error) if error.kind() == ErrorKind::ConnectionRefused => "fail",
            _ => "info",
        };
        self.record(event, kind);
    }

    fn await_successes(&self, count: u64) {
        let goal = self.succeeded.load(Ordering::Relaxed) + count;
        eventually(|| self.succeeded.load(Ordering::Relaxed) >= goal);
    }
}

#[test]
fn a_history_with_kills_is_linearizable() {
    let mut cluster = Cluster::start("kv --set params.raft.snapshot_entries=50");
    let history = Arc::new(History::default());
    for host in 1..=3 {
        let (history, port) = (Arc::downgrade(&history), cluster.port(host));
        thread::spawn(move || {
            while history.upgrade().map(|history| history.operate(port)).is_some() {
                thread::sleep(Duration::from_millis(10));
            }
        });
    }
    // Each round kills every host alone, and then all at once.
    for _ in 0..extent(1, KILLS / 6) {
        for hosts in [1..=1, 2..=2, 3..=3, 1..=3] {
            history.await_successes(10);
            cluster.processes.retain(|host, _| !hosts.contains(host));
            for host in hosts {
                cluster.start_host(host, "");
            }
        }
    }
    history.await_successes(10 * KEYS);

    cluster.folder.write("history.jsonl", history.lines.lock().unwrap().join("\n"));
    let output = cluster.folder.run("check-history history.jsonl --model kv");
    println!("{}", output.stdout);
    assert_eq!(output.code, 0, "{output:?}");
}
