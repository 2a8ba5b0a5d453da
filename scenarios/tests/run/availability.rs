//! The stores without consensus: their published figures, and measures of one side of a partition.

use seedbed_extent::{extent, sample};
use seedbed_scenarios::run::Verdict;
use serde_json::{Value, json};

use crate::run::consensus::{passing, try_run};

fn mean(name: &str, settings: &Value, measure: &str, seeds: u64) -> f64 {
    let values = (0..seeds).map(|seed| passing(name, settings.clone(), seed).measures[measure]);
    values.sum::<f64>() / seeds as f64
}

#[test]
fn each_side_of_a_partition_is_measured_separately() {
    let measures =
        |protocol: &str| passing("cap/partition", json!({ "protocol": protocol }), 0).measures;
    let (raft, dynamo, baseline) = (measures("kv"), measures("dynamo"), measures("primary-backup"));
    assert!(raft["majority_ok"] > 0.99 && raft["minority_ok"] == 0.0);
    assert_eq!(raft["minority_latency_ns"], 500e6, "the timeout of the clients");
    assert_eq!((raft["consistency_level"], raft["staleness_ns"]), (5.0, 0.0));
    assert!(dynamo["majority_ok"] > 0.99 && dynamo["minority_ok"] > 0.99);
    assert!(dynamo["consistency_level"] < 5.0 && dynamo["staleness_ns"] > 10e9);
    assert_eq!((raft["lost_writes"], dynamo["lost_writes"]), (0.0, 0.0));
    assert!(baseline["lost_writes"] > 0.1);
}

#[test]
fn an_invalid_part_is_located() {
    let cases = [
        ("name", json!("availability"), "a part needs a new name"),
        ("name", json!("ok_ns"), "only the name of a time may end in `_ns`"),
        ("part.of", json!("availabilty"), "a part cannot measure `availabilty`"),
        ("part.clients", json!(["n1"]), "`n1` is not a client"),
        ("part.clients", json!(["c11"]), "unknown client `c11`"),
        ("part.until", json!("1s"), "`until` must be after `from`"),
    ];
    for (path, value, expected) in cases {
        let settings = json!({ format!("measures[0].{path}"): value });
        let errors = try_run("cap/partition", settings, 0).expect_err(path).to_string();
        assert!(errors.contains(expected), "{errors}");
    }
}

#[test]
fn the_promise_follows_the_protocol_and_its_options() {
    let run = |mut settings: Value| {
        settings["expect"] = json!("pass");
        try_run("ladder/causal", settings, 0).expect("a scenario").record
    };
    for delivery in ["total", "causal", "fifo"] {
        let settings = json!({ "checks": ["promised"], "params.delivery": delivery });
        assert_eq!(run(settings.clone()).verdict, Verdict::Pass);
        let mut roaming = settings;
        roaming["workloads[0].kv.sticky"] = json!(false);
        assert_eq!(run(roaming.clone()).verdict, Verdict::Unknown, "{delivery}");
        roaming["checks"] = json!(["pram"]);
        assert_eq!(run(roaming).verdict, Verdict::Fail, "{delivery}");
    }
    let none = json!({ "checks": ["promised"], "protocol": "primary-backup", "params": {} });
    assert_eq!(run(none).verdict, Verdict::Unknown);
}

#[test]
fn each_rung_of_the_ladder_has_its_level() {
    for (rung, level) in [("sequential", 4.0), ("causal", 3.0), ("session", 2.0), ("eventual", 1.0)]
    {
        let settings = json!({
            "checks": [], "expect": "pass", "measures": [{ "name": "consistency_level" }],
        });
        assert_eq!(
            mean(&format!("ladder/{rung}"), &settings, "consistency_level", 1),
            level,
            "{rung}"
        );
    }
}

/// Bailis et al., VLDB 2014, section 5.2.
#[test]
fn lost_updates_and_write_skew_happen_at_every_highly_available_level() {
    for isolation in ["read-uncommitted", "read-committed", "monotonic-atomic-view"] {
        for (name, property) in
            [("lost-update", "cursor-stability"), ("write-skew", "serializable")]
        {
            let settings = json!({ "params": { "isolation": isolation, "item_cut": true } });
            let violated = |seed| {
                let output = try_run(&format!("hat/{name}"), settings.clone(), seed);
                output.expect("a scenario").record.property.as_deref() == Some(property)
            };
            assert!((0..10).any(violated), "{name} under {isolation}");
        }
    }
}

#[test]
fn published_figures_reproduce() {
    let cases = [
        ("../cassandra/one-key", "lost_writes", 0.0, 0.0, 3),
        ("dynamo/riak-last-write-wins", "lost_writes", 0.717, 0.03, 2),
        ("dynamo/load-balance", "load_balance", 0.690, 0.03, 20),
        ("cassandra/pbs-disk", "stale_reads", 0.561, 0.01, 1),
        ("cassandra/pbs-ssd", "stale_reads", 0.026, 0.007, 1),
        ("cassandra/detection", "detection_time_ns", 15e9, 3e9, 1),
        ("hat/master", "transaction_latency_ns", 300e6, 45e6, 1),
    ];
    for (name, measure, published, tolerance, seeds) in sample(cases, 7) {
        let measured = mean(&format!("papers/{name}"), &json!({}), measure, seeds);
        assert!((measured - published).abs() <= tolerance, "{name}: {measured}");
    }
}

/// Each host gets 40 orders on average, so the two oversell the stock of 50 by about 30. The
/// standard deviation of one run is 8.4.
#[test]
fn apologies_follow_the_closed_form() {
    let seeds = extent(16, 100);
    let measured = mean("shop/partition", &json!({}), "apologies", seeds);
    assert!((measured - 29.7).abs() < 3.0 * 8.4 / (seeds as f64).sqrt(), "{measured}");
}

#[test]
fn escrow_divides_an_odd_stock_exactly() {
    assert_eq!(mean("shop/escrow", &json!({ "params.stock": 51 }), "apologies", 5), 0.0);
}

#[test]
fn a_failed_write_is_not_acknowledged() {
    let errors = json!({ "at": "1s", "select": "all", "chance": "10%", "for": "6s" });
    let every = json!({ "period": "300ms", "from": "1s", "until": "7s" });
    let crash = json!({ "every": every, "select": "random", "for": "10ms" });
    let settings = json!({ "faults": [{ "write_errors": errors }, { "crash": crash }] });
    for name in ["shop", "ramp", "hat", "dynamo", "cassandra"] {
        for seed in 0..extent(1, 5) {
            passing(&format!("{name}/quickstart"), settings.clone(), seed);
        }
    }
}

#[test]
fn final_reads_reveal_replicas_that_never_converge() {
    let params = json!({ "hint_window": "0s", "read_repair": false, "ring": { "repair": null } });
    let settings = json!({ "params": params, "checks": ["eventual-convergence"] });
    let record = try_run("cassandra/quickstart", settings, 0).expect("a scenario").record;
    assert_eq!(record.property.as_deref(), Some("eventual-convergence"));
}

#[test]
fn reads_that_cannot_be_judged_are_not_called_fresh() {
    let settings = json!({ "workloads[0].kv.mix.append": 1, "checks": ["no-stale-reads"] });
    let record = try_run("dynamo/strict", settings, 0).expect("a scenario").record;
    assert_eq!(record.verdict, Verdict::Unknown);
}

#[test]
fn read_all_gives_up_on_a_crashed_host() {
    let ask = json!({ "ask": { "op": "read-all", "among": "n1", "within": "3s" } });
    let script = json!([{ "wait": "20ms" }, { "crash": { "select": "n2" } }, ask]);
    passing("dynamo/cart", json!({ "script": script }), 0);
}

#[test]
fn a_ring_needs_a_host_that_stores_rows() {
    let settings = json!({ "nodes": { "proxy": 3 } });
    let error = try_run("dynamo/quickstart", settings, 0).map(drop).expect_err("no storage");
    assert!(error.to_string().contains("no host has the role `node`"), "{error}");
}

#[test]
fn a_script_reports_a_refusal() {
    let script = json!([{ "ask": { "op": "begin", "within": "50ms" } }]);
    let record =
        try_run("ramp/writer-crashes", json!({ "script": script }), 0).expect("a run").record;
    assert!(
        record.message.as_ref().is_some_and(|message| message.ends_with("refused it")),
        "{record:?}"
    );
}
