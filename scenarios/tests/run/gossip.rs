//! What the options of the epidemics do, seen in what a rumor takes.

use serde_json::{Value, json};

use super::stores::run;

/// How a rumor spreads that the first of the hosts hears: the share that never hears, copies
/// for each host, and milliseconds until the last one hears.
fn spread(nodes: u64, params: Value) -> [f64; 3] {
    let measures = ["rumor_residue", "rumor_copies_per_host", "rumor_last_time_ns"];
    let record = run(json!({
        "protocol": "epidemic", "nodes": nodes, "params": params, "boot_spread": "0",
        "network": { "latency": "1ms" },
        "script": [{ "submit": { "to": "n1", "op": 1 } }, { "wait": "60s" }],
        "measures": measures.map(|name| json!({ "name": name })),
    }));
    let [residue, copies, last_ns] = measures.map(|name| record.measures[name]);
    [residue, copies, last_ns / 1e6]
}

fn rumors(rumors: Value) -> Value {
    json!({ "cycle": "1s", "synchronous": true, "anti_entropy": null, "rumors": rumors })
}

#[test]
fn mail_takes_one_message_to_each() {
    let params = json!({ "direct_mail": true, "rumors": null, "anti_entropy": null });
    assert_eq!(spread(50, params), [0.0, 0.0, 1.0]);
}

/// What a host learns in a cycle it passes on from the next one on: of two hosts the second one
/// hears in the first cycle, and tells the first one in the second that it knows.
#[test]
fn hosts_act_once_a_cycle() {
    let [residue, copies, last_ms] = spread(2, rumors(json!({ "k": 1 })));
    assert_eq!((residue, last_ms), (0.0, 1001.0));
    // The first host sends one useful and one redundant copy, the second one redundant copy.
    assert_eq!(copies, 1.5);
}

/// A host that pulls gets the rumor even if no host pushes.
#[test]
fn hosts_may_ask() {
    let [residue, _, last_ms] = spread(2, rumors(json!({ "exchange": "pull" })));
    assert_eq!((residue, last_ms), (0.0, 1002.0));
}

/// A blind host tells k times, whatever comes of it.
#[test]
fn the_blind_stop_after_so_many_contacts() {
    let blind = rumors(json!({ "feedback": false, "k": 3 }));
    assert_eq!(spread(2, blind)[1], 3.0);
}

/// Of several that tell the same host in one cycle, only some are heard: the rumor takes longer.
#[test]
fn hosts_that_accept_few_contacts_hear_later() {
    let limited =
        |connections: Value| spread(300, rumors(json!({ "k": 4, "connections": connections })))[1];
    assert!(limited(json!(1)) < limited(Value::Null));
}

/// Anti-entropy reaches every host, with any comparison method.
#[test]
fn anti_entropy_reaches_everybody() {
    for exchange in ["push", "pull", "push-pull"] {
        for checksum in [false, true] {
            let compare = json!({ "exchange": exchange, "checksum": checksum });
            let params = json!({ "rumors": null, "anti_entropy": compare });
            assert_eq!(spread(50, params)[0], 0.0, "{exchange}, checksum {checksum}");
        }
    }
}
