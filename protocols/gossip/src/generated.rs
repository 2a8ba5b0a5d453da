//! The fields of generated scenarios.

use seedbed_common::generate::{Declaration, Json, RandomKind, between, json, one_of};

use super::{GossipParams, RUMORS_STOPPED, certificates_spread};

/// Distances on the ring differ much only in the larger clusters.
const HOST_COUNTS: [usize; 10] = [1, 2, 3, 3, 3, 4, 5, 6, 9, 12];
const HOSTS_MAX: usize = 60;

/// Hosts that exchange in different directions might never hear from each other.
const MIXABLE_OPTIONS: [&str; 8] = [
    "cycle",
    "synchronous",
    "direct_mail",
    "rumors.feedback",
    "rumors.lost_by",
    "rumors.k",
    "anti_entropy.checksum",
    "anti_entropy.recent",
];

pub(super) fn fields(params: &GossipParams) -> Declaration {
    let keepers = between(0, 4);
    let certificates = |active, dormant| {
        json!({
            "keep_for": active,
            "dormant_for": dormant,
            "keepers": keepers,
        })
    };
    // Within a run, certificates expire, become dormant, or stay active.
    let withdrawals = one_of([
        certificates(between("1s", "5s"), one_of(["0s", "1s", "5s"])),
        certificates(between("2s", "20s"), json!("720h")),
        certificates(json!("24h"), json!("720h")),
    ]);
    let limited = json!({ "connections": between(1, 2), "hunt": between(0, 3) });
    let mut alternatives = Vec::new();
    for options in [json!({}), json!({}), json!({ "rumors": limited })] {
        let loads = [false, true, true].map(|withdraws| load_and_checks(params, withdraws));
        alternatives.push(Declaration::one_of(loads).params(options));
    }
    // The scenario `gossip/fan-out` generates the higher fan-outs.
    Declaration::one_of(alternatives)
        .params(json!({ "fanout": 1, "withdrawals": withdrawals }))
        .mixable_options(MIXABLE_OPTIONS)
        // Each read returns all values, so a crowd sends few of them.
        .crowds([json!({ "broadcast": { "reads": one_of(["0%", "2%"]) } })])
        .nodes(host_count())
}

/// In a small cluster, every host soon meets every other by chance, which hides a value that has
/// stopped spreading. Large clusters are slow, so only about one seed in thirty gets one.
fn host_count() -> Json {
    let mut counts = Vec::from_iter(HOST_COUNTS.repeat(3).into_iter().map(Json::from));
    counts.push(between(30, HOSTS_MAX));
    one_of(counts)
}

fn load_and_checks(params: &GossipParams, withdraws: bool) -> Declaration {
    let load = Declaration::new().workloads(json!([{ "broadcast": {
        "reads": one_of(["0%", "20%"]),
        "withdrawals": if withdraws { "35%" } else { "0%" },
    }}]));
    let mut checks = vec!["promised"];
    // With withdrawals, a value whose certificates expire too soon can come and go for ever.
    if params.rumors.is_some() && !withdraws {
        checks.push(RUMORS_STOPPED);
    }
    if params.anti_entropy.is_none() {
        return load.checks(checks);
    }
    // Without withdrawals, the hosts converge even if certificates would expire too soon.
    if !withdraws && !certificates_spread(params, HOSTS_MAX) {
        checks.push("replicas-equal");
    }
    let any_faults = load.clone().checks(checks.clone());
    checks.push("nothing-lost");
    Declaration::one_of([
        any_faults,
        load.without_faults([RandomKind::Crash], "a crash can lose a value").checks(checks),
    ])
}
