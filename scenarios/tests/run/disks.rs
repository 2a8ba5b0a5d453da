//! Disk settings, disk faults, and the limit that keeps disk damage within the contract.

use std::path::Path;

use seedbed_scenarios::format::load_text;
use seedbed_scenarios::run::{RunOptions, RunRecord, TraceLevel, Verdict};

/// Runs Raft under load with extra scenario fields. Returns the record and the fault lines.
fn raft(fields: &str, seed: u64) -> (RunRecord, Vec<String>) {
    let text = format!(
        r#"{{ "format_version": 2, "name": "disks", "protocol": "raft", "nodes": 5,
            "workloads": [ {{ "log": {{ "clients": 2, "rate": "40/s" }} }} ],
            "end": {{ "heal_at": "6s", "settle": "5s" }}, {fields} }}"#
    );
    let registry = &crate::RUNNER.registry;
    let loaded = load_text(Path::new("disks.json"), &text, &[], &crate::RUNNER.catalog);
    let loaded = loaded.unwrap_or_else(|errors| panic!("{errors}\n{text}"));
    let plan = registry.plans(&loaded.scenario).expect("a plan").remove(0);
    let options = RunOptions { trace: TraceLevel::Full, ..RunOptions::default() };
    let output = plan.run(seed, &options);
    let lines = super::fault_lines(&output).into_iter();
    (output.record, lines.map(|(ms, text)| format!("{ms} {text}")).collect())
}

fn has_milestone(record: &RunRecord, name: &str) -> bool {
    record.milestones.contains_key(name)
}

const ROT_EVERYWHERE: &str = r#""faults": [
    { "bit_rot": { "at": "3s", "select": "all", "places": 2 } },
    { "crash": { "at": "4s", "select": "all", "for": "200ms" } } ]"#;

/// The contract limits bit rot to two of the five hosts. The other three make progress.
#[test]
fn damage_stays_within_the_contract() {
    for seed in 0..5 {
        let (record, lines) = raft(ROT_EVERYWHERE, seed);
        assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
        assert!(lines[0].starts_with("3000 bit rot in 2 places on n1 n2"), "{lines:?}");
        assert!(!lines[0].contains("n3"), "{lines:?}");
        assert!(has_milestone(&record, "disk-damage-noticed"));
    }
}

#[test]
fn damage_is_unlimited_beyond_the_contract() {
    let (_, lines) = raft(&format!(r#"{ROT_EVERYWHERE}, "contract": "beyond""#), 0);
    assert!(lines[0].starts_with("3000 bit rot in 2 places on n1 n2 n3 n4 n5"), "{lines:?}");
}

/// The second fault has no effect, because the first already damages as many hosts as the contract
/// allows. The third takes effect, because the first has ended.
#[test]
fn active_faults_share_the_damage_limit() {
    let faults = r#""faults": [
        { "bit_rot": { "at": "2s", "select": ["n1", "n2"], "for": "2s" } },
        { "bit_rot": { "at": "3s", "select": ["n3", "n4"], "for": "1s", "optional": "too many" } },
        { "bit_rot": { "at": "5s", "select": ["n3", "n4"] } } ]"#;
    let (record, lines) = raft(faults, 1);
    assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
    assert_eq!(record.faults["bit_rot"], 2, "{lines:?}");
}

/// A host that detects bit rot rejoins when the fault ends. If the damage is permanent, the other
/// hosts continue without it.
#[test]
fn a_host_recovers_when_its_bit_rot_ends() {
    let crash = r#"{ "crash": { "at": "3s", "select": "n1", "for": "100ms" } }"#;
    let with = |lasts: &str| {
        let rot = format!(r#"{{ "bit_rot": {{ "at": "2s", "select": "n1" {lasts} }} }}"#);
        raft(&format!(r#""faults": [ {rot}, {crash} ]"#), 2).0
    };
    for record in [with(r#", "for": "2s""#), with("")] {
        assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
        assert!(has_milestone(&record, "disk-damage-noticed"));
    }
    // Only a recovered host learns the commit index again.
    assert!(has_milestone(&with(r#", "for": "2s""#), "commit-after-restart"));
    assert!(!has_milestone(&with(""), "commit-after-restart"));
}

/// A probabilistic fault takes effect at its first error, not at its start.
#[test]
fn write_errors_take_effect_only_if_a_write_fails() {
    let with = |files: &str| {
        let fault = format!(
            r#"{{ "write_errors": {{ "at": "2s", "select": "n1", "chance": "50%", "for": "1s",
                 "files": "{files}" }} }}"#
        );
        raft(&format!(r#""faults": [ {fault} ]"#), 0).0
    };
    let (log, other) = (with("log"), with("other"));
    assert_eq!((log.verdict, log.faults["write_errors"]), (Verdict::Pass, 1));
    assert_eq!((other.verdict, other.faults.get("write_errors")), (Verdict::Unknown, None));
    assert!(has_milestone(&log, "restarted") && !has_milestone(&other, "restarted"));
}

#[test]
fn a_disk_has_a_throughput_and_a_capacity() {
    let with = |disk: &str| {
        raft(&format!(r#""hosts": [ {{ "select": "all", "disk": {{ {disk} }} }} ]"#), 0).0
    };
    let usual = with(r#""capacity": "1GB""#);
    let slow = with(r#""throughput": "300B/s""#);
    let full = with(r#""capacity": "1500B""#);
    assert_eq!(usual.verdict, Verdict::Pass);
    assert!(
        slow.operations.ok < usual.operations.ok,
        "{} {}",
        slow.operations.ok,
        usual.operations.ok
    );
    assert!(has_milestone(&full, "restarted"), "a full disk must crash the host");
    assert!(!has_milestone(&usual, "restarted"));
}
