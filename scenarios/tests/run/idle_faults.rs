//! The warning about a fault that takes effect, but meets no message, no work and no stored data.

use seedbed_scenarios::run::{RunRecord, Verdict, Warning};
use serde_json::{Value, json};

use super::consensus::passing;
use super::run;

fn idle_paths(record: &RunRecord) -> Vec<&str> {
    assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
    assert_eq!(record.warnings.contains_key(&Warning::IdleFault), !record.idle_faults.is_empty());
    record.idle_faults.keys().map(String::as_str).collect()
}

/// A fault of the link from n1 to n2.
fn link_faults(at: &str, lasts: &str) -> Vec<Value> {
    let link = json!({ "from": "n1", "to": "n2" });
    let mut faults = vec![
        json!({ "partition": { "one_way": link } }),
        json!({ "partition": { "one_way": link, "kinds": ["tick"] } }),
        json!({ "clog": link }),
        json!({ "loss": { "from": "n1", "to": "n2", "chance": "1%" } }),
        json!({ "delay": { "from": "n1", "to": "n2", "by": "1ms" } }),
        json!({ "bandwidth": { "from": "n1", "to": "n2", "rate": "1mbit" } }),
    ];
    for fault in &mut faults {
        for fields in fault.as_object_mut().expect("an object").values_mut() {
            fields["at"] = json!(at);
            fields["for"] = json!(lasts);
        }
    }
    faults
}

/// The hosts send at each multiple of 10 ms.
#[test]
fn a_link_fault_must_meet_a_message() {
    for transport in ["datagram", "stream"] {
        for (lasts, count) in [("5ms", 1), ("10ms", 0)] {
            for fault in link_faults("503ms", lasts) {
                let network = json!({ "latency": "1ms", "transport": transport });
                let record = run(json!({ "network": network, "faults": [fault] }));
                assert_eq!(idle_paths(&record).len(), count, "{fault} with {transport}");
            }
        }
    }
}

#[test]
fn the_warning_names_the_fault_and_optional_removes_it() {
    let mut loss = json!({ "at": "0", "chance": "100%", "kinds": ["added"] });
    let pause = json!({ "pause": { "at": "1s", "select": "n2", "for": "10ms" } });
    let record = run(json!({ "faults": [pause, { "loss": loss }] }));
    let expected = "faults[1].loss met no message: change its time, links or kinds, or give a \
                    reason in `optional`";
    assert_eq!(record.warnings[&Warning::IdleFault], expected);
    loss["optional"] = json!("no client may add a number");
    assert!(idle_paths(&run(json!({ "faults": [{ "loss": loss }] }))).is_empty());
}

#[test]
fn one_firing_or_phase_that_meets_a_message_is_enough() {
    let every = json!({ "period": "104ms", "from": "101ms", "times": 3 });
    let flap = json!({ "on": ["3ms", "3ms"], "off": ["4ms", "4ms"] });
    let faults = [
        json!({ "clog": { "every": every, "select": "n1", "for": "2ms" } }),
        json!({ "partition": { "at": "501ms", "isolate": "n1", "for": "100ms", "flap": flap } }),
    ];
    assert!(idle_paths(&run(json!({ "faults": faults }))).is_empty());
}

/// The job takes less than a second, and only the coordinator answers the final operation.
fn job_with(fault: Value) -> RunRecord {
    let settings = json!({
        "nodes": { "coordinator": 1, "worker": 3 },
        "workloads": [{ "job": { "run": "wc", "reduces": 3 } }],
        "inputs": [{ "random_text": { "files": 4, "size": "4KiB" } }],
        "faults": [fault],
        "end": { "heal_at": "5s", "settle": "70s" },
    });
    passing("mapreduce/storm", settings, 0)
}

#[test]
fn a_host_fault_must_meet_work_or_a_final_operation() {
    for kind in ["crash", "pause"] {
        let job =
            |at, select| job_with(json!({ kind: { "at": at, "select": select, "for": "1s" } }));
        let late = job("3s", "worker");
        assert_eq!(idle_paths(&late), [format!("faults[0].{kind}")]);
        assert!(late.warnings[&Warning::IdleFault].contains("began at 3s, but the work ended at"));
        assert!(idle_paths(&job("20ms", "worker")).is_empty());
        assert!(idle_paths(&job("3s", "coordinator")).is_empty());
    }
}

#[test]
fn a_host_fault_is_not_idle_without_workloads_or_before_final_reads() {
    let crash = json!([{ "crash": { "at": "1500ms", "select": "n2", "for": "10ms" } }]);
    assert!(idle_paths(&run(json!({ "faults": crash }))).is_empty());
    let silent = json!({ "faults": crash, "workloads": [{ "adds": { "clients": 1 } }],
        "silences": [{ "at": "1s", "for": "1s" }] });
    assert!(idle_paths(&run(silent)).is_empty());
}
