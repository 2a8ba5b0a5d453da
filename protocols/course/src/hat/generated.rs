//! The calm scenarios that both protocols generate.

use seedbed_common::generate::{Declaration, Json, json};
use seedbed_common::units::Nanos;

/// In a calm run, a request takes at most this long. It needs at most one round trip for each of
/// its steps, of less than a millisecond each.
const PROMPT: Nanos = Nanos::from_millis(8);

/// All hosts have booted by this time.
const STARTED: Nanos = Nanos::from_millis(20);

/// Makes a sixth of the `usual` scenarios calm. A transaction never waits for another one, so it
/// then succeeds without a retry. The `workload` must also keep the protocol's own `bound`.
pub(crate) fn with_calm_runs(
    usual: Declaration,
    retry: Nanos,
    workload: Json,
    bound: Json,
) -> Declaration {
    if retry <= PROMPT {
        return usual;
    }
    let checks = json!([
        "promised",
        { "repeated_requests": { "at_most": 0 } },
        { "service_time_p99_ns": { "at_most": PROMPT } },
        { "success_share": { "at_least": 1 } },
        bound,
    ]);
    let calm = usual.clone().calm(STARTED).workloads([workload]).checks(checks);
    let mut alternatives = vec![usual; 5];
    alternatives.push(calm);
    Declaration::one_of(alternatives)
}
