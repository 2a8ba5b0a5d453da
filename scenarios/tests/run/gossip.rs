//! The effect of each option of `gossip` on the spread of a rumor.

use seedbed_scenarios::run::Verdict;
use serde_json::{Value, json};

use super::stores::run;

/// Starts a rumor at n1. Returns the share of hosts that never receive it, the copies per host, and
/// the milliseconds until the last host receives it.
fn spread(nodes: u64, params: Value) -> [f64; 3] {
    let measures = ["rumor_residue", "rumor_copies_per_host", "rumor_last_time_ns"];
    let record = run(json!({
        "protocol": "gossip", "nodes": nodes, "params": params, "boot_spread": "0",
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
fn direct_mail_reaches_all_hosts_in_one_hop() {
    let params = json!({ "direct_mail": true, "rumors": null, "anti_entropy": null });
    assert_eq!(spread(50, params), [0.0, 0.0, 1.0]);
}

/// A host starts to forward a rumor one cycle after receiving it. Here n2 receives the rumor in the
/// first cycle and sends it back to n1 in the second.
#[test]
fn hosts_act_once_a_cycle() {
    let [residue, copies, last_ms] = spread(2, rumors(json!({ "k": 1 })));
    assert_eq!((residue, last_ms), (0.0, 1001.0));
    // The first host sends one useful and one redundant copy. The second host sends one redundant
    // copy.
    assert_eq!(copies, 1.5);
}

/// A host that pulls gets the rumor even if no host pushes.
#[test]
fn hosts_can_pull_rumors() {
    let [residue, _, last_ms] = spread(2, rumors(json!({ "exchange": "pull" })));
    assert_eq!((residue, last_ms), (0.0, 1002.0));
}

#[test]
fn hosts_without_feedback_stop_after_k_contacts() {
    let blind = rumors(json!({ "feedback": false, "k": 3 }));
    assert_eq!(spread(2, blind)[1], 3.0);
}

/// Once a host reaches its connection limit, it rejects further contacts in that cycle.
#[test]
fn a_connection_limit_reduces_copies_per_host() {
    let limited =
        |connections: Value| spread(300, rumors(json!({ "k": 4, "connections": connections })))[1];
    assert!(limited(json!(1)) < limited(Value::Null));
}

/// Anti-entropy reaches every host, with any comparison method.
#[test]
fn anti_entropy_reaches_every_host() {
    for exchange in ["push", "pull", "push-pull"] {
        for checksum in [false, true] {
            let compare = json!({ "exchange": exchange, "checksum": checksum });
            let params = json!({ "rumors": null, "anti_entropy": compare });
            assert_eq!(spread(50, params)[0], 0.0, "{exchange}, checksum {checksum}");
        }
    }
}

/// The bytes that a run sends, in payloads for each value and host. A perfect broadcast needs one.
fn copies_of_payload(protocol: &str, params: Value) -> f64 {
    const HOSTS: u64 = 20;
    const PAYLOAD: u64 = 1 << 20;
    let record = run(json!({
        "protocol": protocol, "nodes": HOSTS, "params": params, "end": { "heal_at": "20s" },
        "workloads": [{ "broadcast": { "clients": 1, "rate": "2/s", "payload": "1MiB" } }],
    }));
    record.messages.bytes as f64 / record.measures["operations_ok"] / (HOSTS * PAYLOAD) as f64
}

#[test]
fn a_payload_counts_in_each_message_that_carries_its_value() {
    // The client sends one copy, and its host mails one to each other host.
    let mail = json!({ "direct_mail": true, "rumors": null, "anti_entropy": null });
    assert!((1.0..1.01).contains(&copies_of_payload("gossip", mail)));
    // With k = 2, a host sends about three rumors (table 1), and their feedback has no payload.
    let copies = copies_of_payload("gossip", json!({ "anti_entropy": null }));
    assert!((2.5..4.0).contains(&copies), "{copies}");
    // Anti-entropy sends whole states, and so each value many times.
    assert!(copies_of_payload("gossip", json!({ "rumors": null })) > 5.0);
}

/// Flooding sends a value to all of a host's five neighbours but one. A tree needs one copy, and
/// some more while its links change.
#[test]
fn plumtree_saves_most_of_the_bytes_of_flooding() {
    let [tree, flood] = ["plumtree", "flood"]
        .map(|spread| copies_of_payload("plumtree", json!({ "spread": spread })));
    assert!((1.0..1.8).contains(&tree) && (3.3..4.3).contains(&flood), "{tree} and {flood}");
}

/// Withdraws a value from five hosts, whose certificates last for 5 s. Returns the number of
/// certificates that they still spread 20 s later.
fn certificates_left(latency: &str, anti_entropy: Value, faults: Value) -> f64 {
    let record = run(json!({
        "protocol": "gossip", "nodes": 5, "network": { "latency": latency }, "faults": faults,
        "params": { "anti_entropy": anti_entropy, "withdrawals": { "keep_for": "5s" } },
        "script": [
            { "wait": "1s" }, { "submit": { "to": "n1", "op": 1 } },
            { "wait": "2s" }, { "submit": { "to": "n1", "op": { "withdraw": 1 } } },
            { "wait": "20s" },
        ],
        "measures": [{ "name": "active_certificates" }],
    }));
    record.measures["active_certificates"]
}

#[test]
fn certificates_expire_although_some_copy_is_always_in_transit() {
    let often = json!({ "every": "100ms", "checksum": false });
    assert_eq!(certificates_left("200ms", often, json!([])), 0.0);
}

#[test]
fn certificates_expire_although_a_host_never_stays_up_for_as_long() {
    let often = json!({ "every": "100ms", "checksum": false });
    let every = json!({ "from": "4s", "period": "1s", "until": "22s" });
    let crashes = json!([{ "crash": { "every": every, "select": "n2", "for": "10ms" } }]);
    assert_eq!(certificates_left("1ms", often, crashes), 0.0);
}

#[test]
fn certificates_expire_on_idle_hosts() {
    assert_eq!(certificates_left("1ms", Value::Null, json!([])), 0.0);
}

/// The value arrives just before a cycle ends, and the hosts compare their states just after it.
#[test]
fn recent_updates_include_those_of_the_previous_cycle() {
    let record = run(json!({
        "protocol": "gossip", "boot_spread": "0", "network": { "latency": "1ms" },
        "params": {
            "cycle": "1s", "synchronous": true, "rumors": null,
            "anti_entropy": { "every": "1s", "recent": "900ms" },
        },
        "script": [{ "wait": "990ms" }, { "submit": { "to": "n1", "op": 1 } }, { "wait": "500ms" }],
        "measures": [{ "name": "rumor_last_time_ns" }],
    }));
    // The first list carries it, so it needs no further round trip for the full state.
    assert_eq!(record.measures["rumor_last_time_ns"], 11e6);
}

/// Hundreds of rumors are hot at once, and each reply takes twenty cycles.
#[test]
fn rumors_spread_and_stop_under_load_and_at_a_distance() {
    let limited = json!({ "connections": 1, "hunt": 2 });
    for rumors in [json!({}), json!({ "feedback": false }), json!({ "lost_by": "copies" }), limited]
    {
        let record = run(json!({
            "protocol": "gossip", "nodes": 4, "network": { "latency": "100ms" },
            "params": {
                "cycle": "10ms", "rumors": rumors,
                "anti_entropy": { "every": "100ms", "recent": "50ms" },
            },
            "workloads": [{ "broadcast": { "clients": 100, "rate": "1000/s" } }],
            "checks": ["promised", { "milestone": { "name": "rumors-stopped", "after": "heal" } }],
            "end": { "heal_at": "1s" },
        }));
        assert_eq!(record.verdict, Verdict::Pass, "{rumors}: {:?}", record.message);
        assert!(record.operations.ok > 400, "{rumors}");
    }
}
