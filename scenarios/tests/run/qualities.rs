//! Checks for systems that are worse than they should be. Each finds a planted defect.

use seedbed_scenarios::load::Runner;
use seedbed_scenarios::run::{RunOptions, Verdict};
use serde_json::{Value, json};

use crate::run::templates::{runner, unit};

/// The first property that one of 20 seeds violates.
fn violated(protocol: &str, fields: Value) -> Option<String> {
    let runner = runner();
    let unit = unit(runner, protocol, fields);
    let mut records = (0..20).map(|seed| runner.run(&unit, seed, &RunOptions::default()).record);
    records.find(|record| record.verdict == Verdict::Fail)?.property
}

#[test]
fn without_pre_vote_a_returning_follower_replaces_a_healthy_leader() {
    let scenario = |pre_vote| {
        json!({
            "nodes": 3,
            "params": { "pre_vote": pre_vote },
            "faults": [{ "partition": { "at": "2s", "isolate": "follower", "for": "2s" } }],
            "end": { "heal_at": "5s", "settle": "3s" },
            "checks": ["stable-leader"],
        })
    };
    assert_eq!(violated("raft", scenario(true)), None);
    assert_eq!(violated("raft", scenario(false)).as_deref(), Some("stable-leader"));
}

/// etcd 3.4.23 with `--pre-vote` keeps its leader too (etcd-io/etcd#8129).
#[test]
fn the_preset_etcd_keeps_its_leader_when_one_link_is_cut() {
    let hands_over = |params: Value| {
        let cut = json!({ "at": "4s", "for": "8s", "groups": ["leader", "leader+1"] });
        let record = crate::run::stores::run(json!({
            "protocol": "raft", "preset": "etcd", "params": params, "nodes": 3, "workloads": [],
            "faults": [{ "partition": cut }], "end": { "heal_at": "12s", "settle": "1s" },
        }));
        assert_eq!(record.verdict, Verdict::Pass, "{:?}", record.message);
        record.milestones.contains_key("leader-deposed")
    };
    assert!(!hands_over(json!({ "pre_vote": true })));
    assert!(hands_over(json!({ "pre_vote": true, "avoid_cut_links": true })));
}

#[test]
fn growing_traffic_is_found() {
    let record = |grows| {
        crate::run::run(json!({ "params": { "grows": grows }, "checks": ["steady-traffic"] }))
    };
    assert_eq!(record(false).verdict, Verdict::Pass);
    assert_eq!(record(true).property.as_deref(), Some("steady-traffic"));
}

#[test]
fn a_system_that_serves_only_the_final_operations_is_found() {
    let record = |rejects: Option<u64>, checks: &[&str]| {
        let workloads = json!([{ "adds": { "clients": 2 } }]);
        crate::run::run(
            json!({ "params": { "rejects": rejects }, "workloads": workloads, "checks": checks }),
        )
    };
    assert_eq!(record(None, &["operations-resume"]).verdict, Verdict::Pass);
    assert_eq!(record(Some(100), &[]).verdict, Verdict::Pass);
    assert!(record(Some(100), &["operations-resume"]).violates("operations-resume"));
}

#[test]
fn a_term_that_a_crash_undoes_is_found() {
    let catalog = &runner().catalog;
    let names = catalog.protocols["raft"].invariants.iter().map(|entry| entry.name.as_str());
    let others: Vec<&str> = names.filter(|name| *name != "durable-term").collect();
    let scenario = |bug: Option<&str>| {
        json!({
            "nodes": 3,
            "params": { "bug": bug },
            "faults": [
                { "crash": { "every": "1s", "select": "all", "lose": "strict", "for": "100ms" } },
                { "failed_sync": { "at": "0s", "select": "all", "chance": "30%" } },
            ],
            "end": { "heal_at": "4s", "settle": "3s" },
            "checks": [{ "without": others }],
        })
    };
    assert_eq!(violated("raft", scenario(None)), None);
    assert_eq!(
        violated("raft", scenario(Some("sync-error-retried"))).as_deref(),
        Some("durable-term")
    );
}

#[test]
fn a_follower_that_never_syncs_its_term_is_found() {
    let catalog = &runner().catalog;
    let names = catalog.protocols["raft"].invariants.iter().map(|entry| entry.name.as_str());
    let others: Vec<&str> = names.filter(|name| *name != "durable-term").collect();
    // n3 misses the election, so no vote makes it sync. After its crash it hears of no term.
    let scenario = |bug: Option<&str>| {
        json!({
            "nodes": 3,
            "params": { "bug": bug, "pre_vote": true },
            "workloads": [],
            "faults": [
                { "partition": { "at": "0s", "isolate": "n3", "for": "2s" } },
                { "crash": { "at": "3s", "select": "n3", "lose": "strict", "for": "100ms" } },
                { "partition": { "at": "3s", "isolate": "n3", "for": "2s" } },
            ],
            "end": { "heal_at": "5s", "settle": "3s" },
            "checks": [{ "without": others }],
        })
    };
    assert_eq!(violated("raft", scenario(None)), None);
    assert_eq!(
        violated("raft", scenario(Some("ack-before-sync"))).as_deref(),
        Some("durable-term")
    );
}

#[test]
fn a_stale_cache_is_found() {
    let scenario = |bug: Option<&str>| {
        json!({
            "params": { "bug": bug, "lease_interval": "10ms" },
            "nodes": { "database": ["n1"], "web": ["n2", "n3"], "memcached": ["n4"] },
            "workloads": [{ "kv": {
                "rate": "200/s", "keys": 1, "sticky": false, "final_gets": 1,
                "mix": { "get": 3, "put": 1 },
            }}],
            "faults": [{ "partition": {
                "at": "100ms", "isolate": "n4", "kinds": ["delete", "invalidate"],
            }}],
            "end": { "heal_at": "300ms", "settle": "8s" },
            "checks": ["promised", { "without": ["no-stale-set"] }],
        })
    };
    assert_eq!(violated("memcache", scenario(None)), None);
    let found = violated("memcache", scenario(Some("deletes-not-replayed")));
    assert_eq!(found.as_deref(), Some("eventual-convergence"));
}

#[test]
fn a_leader_that_the_first_fault_crashes_is_not_stable() {
    let faults = json!([
        { "crash": { "at": "2s", "select": "leader", "for": "500ms" } },
        { "pause": { "at": "4s", "select": "follower", "for": "50ms" } },
    ]);
    let fields = json!({
        "nodes": 3, "faults": faults, "end": { "heal_at": "5s" }, "checks": ["stable-leader"],
    });
    let runner = runner();
    let record = runner.run(&unit(runner, "raft", fields), 0, &RunOptions::default()).record;
    assert!(record.violates("stable-leader"), "{:?}", record.message);
    assert_eq!(record.virtual_time_ns, 2_000_000_000);
}
