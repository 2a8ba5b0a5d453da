//! The workloads and checks of generated scenarios.

use seedbed_common::generate::{Declaration, Json, between, json, one_of};

/// The operations of the workload `kv` that every linearizable store gets, besides `put`.
const OPERATIONS: [&str; 6] = ["get", "append", "delete", "compare_and_set", "versioned", "scan"];
/// The operations that a store gets only if it asks for them.
const OPTIONAL_OPERATIONS: [&str; 4] = ["put_empty", "put_many", "put_versioned", "siblings"];

/// The workload `kv` for
/// [`Protocol::generated_fields`](seedbed_common::Protocol::generated_fields). The seed draws the
/// weights of `put` and of the given `operations`, and switches some of the latter off. It also
/// draws 1 to 200 keys, and sometimes adds large values.
///
/// ```
/// let workload = seedbed_services::kv::generated_load(&["get", "delete"]);
/// assert!(workload["kv"]["mix"]["append"].is_null());
/// ```
pub fn generated_load(operations: &[&str]) -> Json {
    let mut mix = json!({ "put": between(1, 5), "put_large": one_of([0, 0, 0, 1]) });
    // A misspelt operation becomes a key too, so that loading reports it.
    for &name in operations {
        mix[name] = match name {
            "put" => continue,
            "get" => between(1, 10),
            _ => one_of([json!(0), between(1, 5)]),
        };
    }
    if operations.contains(&"scan") {
        mix["scan_to_end"] = one_of([0, 0, 1]);
    }
    // Few keys cause conflicts. With many, a lost write is seldom overwritten before a read.
    let keys = [(1, 1), (2, 4), (2, 4), (2, 20), (5, 20), (20, 200)];
    json!({ "kv": {
        "keys": one_of(keys.map(|(least, most)| between(least, most))),
        "large_size": between("64B", "4KiB"),
        "popular": one_of(["uniform", "zipf", "hot"]),
        "sticky": one_of([None, Some(false), Some(true)]),
        "final_gets": one_of([0, 2]),
        "mix": mix,
    }})
}

/// The options of the workload `kv` for hundreds of clients. The checker judges each key by itself,
/// so few operations may overlap on one key, and none may span several.
#[must_use]
pub fn generated_crowd() -> Json {
    let mix = json!({ "scan": 0, "scan_to_end": 0, "put_many": 0, "put_large": 0 });
    let mut mostly_reads = mix.clone();
    mostly_reads["get"] = json!(100);
    json!({ "kv": {
        "keys": between(100, 300),
        "popular": "uniform",
        "mix": one_of([mix, mostly_reads]),
    }})
}

pub(super) fn fields(guarantees: &[&str]) -> Declaration {
    if !guarantees.contains(&"linearizable") {
        // The checkers of weaker models know only reads and writes.
        let declaration = Declaration::new().workloads([generated_load(&["get"])]);
        return declaration.crowds([generated_crowd()]).checks(["promised"]);
    }
    Declaration::one_of(linearizable_loads(&Declaration::new(), generated_load(&OPERATIONS)))
        .crowds([generated_crowd()])
}

/// Sets the workloads and checks of a linearizable store that executes all that
/// [`Keys::apply`](super::Keys::apply) does. They have every operation but `Configure`.
pub fn with_all_operations(declaration: Declaration) -> Declaration {
    let mut load = generated_load(&[&OPERATIONS[..], &OPTIONAL_OPERATIONS].concat());
    for level in ["read_level", "write_level"] {
        load["kv"][level] = one_of([None, None, None, Some("quorum")]);
    }
    let mut alternatives = linearizable_loads(&declaration, load);
    let bank = json!([{ "bank": { "accounts": between(2, 10) } }]);
    alternatives.push(declaration.workloads(bank).checks(["bank"]));
    Declaration::one_of(alternatives).crowds([generated_crowd()])
}

/// Alternatives of which most have `load`, and one has a cart.
fn linearizable_loads(base: &Declaration, load: Json) -> Vec<Declaration> {
    let mut alternatives = vec![base.clone().workloads([load]).checks(["promised"]); 7];
    let cart = json!([{ "cart": { "by": one_of(["compare-and-set", "append"]) } }]);
    // A named check makes the heal reach all hosts, so that each one shows its cart.
    alternatives.push(base.clone().workloads(cart).checks(["promised", "nothing-lost"]));
    alternatives
}
