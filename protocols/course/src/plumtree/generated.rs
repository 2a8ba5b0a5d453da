//! The fields of generated scenarios.

use seedbed_common::Protocol;
use seedbed_common::generate::{Declaration, RandomKind, between, json, one_of};

use super::{Plumtree, PlumtreeParams};

pub(super) fn fields(params: &PlumtreeParams) -> Declaration {
    // Only small views fill up in a small cluster, and only short walks reach their last hop.
    let small_views = json!({ "hyparview": {
        "active": 3,
        "passive": between(1, 5),
        "active_walk": between(2, 4),
        "passive_walk": between(1, 3),
        "shuffle": between("200ms", "2s"),
        "keepalive": between("200ms", "2s"),
        "reconnect": between("1s", "10s"),
    }});
    let fixed = one_of([json!("grid"), json!({ "tree": between(2, 4) })]);
    let checked = faults_and_checks(params);
    let any_overlay = [checked.clone(), checked.clone().params(json!({ "overlay": fixed }))];
    Declaration::one_of([
        checked.clone(),
        Declaration::one_of(any_overlay),
        checked.params(json!({ "overlay": small_views })),
    ])
    .nodes(between(2, 12))
    // HyParView takes a broken connection for a failure.
    .network(one_of([json!({}), json!({}), json!({ "transport": "stream" })]))
    .workloads(json!([{ "broadcast": { "reads": one_of(["0%", "20%"]) } }]))
    .crowds([json!({ "broadcast": { "reads": "0%" } })])
}

fn faults_and_checks(params: &PlumtreeParams) -> Declaration {
    if Plumtree::contract(params, 1).guarantee("nothing-lost").is_none() {
        return Declaration::new().checks(["promised"]);
    }
    let any_faults = Declaration::new().checks(["promised"]);
    let without_crashes = Declaration::new()
        .without_faults([RandomKind::Crash], "a crash can lose a value")
        .checks(["promised", "nothing-lost"]);
    Declaration::one_of([any_faults, without_crashes])
}
