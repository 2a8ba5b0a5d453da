//! The fields of generated scenarios.

use seedbed_common::Protocol;
use seedbed_common::generate::{Declaration, RandomKind, between, json, one_of};

use super::{Gossip, GossipParams, RUMORS_STOPPED};

/// Distances on the ring differ much only in the larger clusters.
const HOST_COUNTS: [usize; 10] = [1, 2, 3, 3, 3, 4, 5, 6, 9, HOSTS_MAX];
const HOSTS_MAX: usize = 12;
/// No generated run lasts this many times the protocol's bounds.
const RUN_BOUNDS_MAX: u32 = 100;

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
        .nodes(one_of(HOST_COUNTS))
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
    if !withdraws && Gossip::contract(params, HOSTS_MAX).guarantee("replicas-equal").is_none() {
        checks.push("replicas-equal");
    }
    let any_faults = load.clone().checks(checks.clone());
    checks.push("nothing-lost");
    if withdraws && are_withdrawals_final(params) {
        checks.push("nothing-revived");
    }
    Declaration::one_of([
        any_faults,
        load.without_faults([RandomKind::Crash], "a crash can lose a value").checks(checks),
    ])
}

/// Section 2.1: some host must keep each certificate for longer than any outage, and a reactivated
/// certificate must have the time to reach all hosts.
fn are_withdrawals_final(params: &GossipParams) -> bool {
    let options = params.withdrawals;
    let contract = Gossip::contract(params, HOSTS_MAX);
    let spread_time = contract.convergence_time;
    let run_time = contract.recovery_time() * RUN_BOUNDS_MAX;
    let has_keepers = options.keepers > 0 && options.dormant_for.duration() >= run_time;
    options.keep_for.duration() >= if has_keepers { spread_time } else { run_time }
}
