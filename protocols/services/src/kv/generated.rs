//! The workloads and checks of generated scenarios.

use seedbed_common::generate::{Declaration, Json, between, json, one_of};

/// The operations of the workload `kv`, besides `put`.
const OPERATIONS: [&str; 6] = ["get", "append", "delete", "compare_and_set", "versioned", "scan"];

/// The workload `kv` for
/// [`Protocol::generated_fields`](seedbed_common::Protocol::generated_fields). The seed draws the
/// weights of `put` and of the given `operations`, and switches some of the latter off.
///
/// ```
/// let workload = seedbed_services::kv::generated_load(&["get", "delete"]);
/// assert_eq!(workload["kv"]["mix"]["append"], 0);
/// ```
pub fn generated_load(operations: &[&str]) -> Json {
    let mut mix = json!({ "put": between(1, 5) });
    for name in OPERATIONS {
        mix[name] = json!(0);
    }
    // A misspelt operation becomes a key too, so that loading reports it.
    for &name in operations {
        mix[name] = match name {
            "put" => continue,
            "get" => between(1, 10),
            _ => one_of([json!(0), between(1, 5)]),
        };
    }
    json!({ "kv": {
        "keys": between(1, 20),
        "popular": one_of(["uniform", "zipf", "hot"]),
        "sticky": one_of([None, Some(false), Some(true)]),
        "final_gets": one_of([0, 2]),
        "mix": mix,
    }})
}

pub(super) fn fields(guarantees: &[&str]) -> Declaration {
    if !guarantees.contains(&"linearizable") {
        // The checkers of weaker models know only reads and writes.
        return Declaration::new().workloads([generated_load(&["get"])]).checks(["promised"]);
    }
    let load = Declaration::new().workloads([generated_load(&OPERATIONS)]).checks(["promised"]);
    let cart = Declaration::new()
        .workloads(json!([{ "cart": { "by": one_of(["compare-and-set", "append"]) } }]))
        .checks(["promised", "nothing-lost", "reads-sound"]);
    Declaration::one_of([load.clone(), load.clone(), load.clone(), load.clone(), load, cart])
}
