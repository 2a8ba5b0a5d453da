//! The calm scenarios that all three protocols generate.

use seedbed_common::generate::{Declaration, Json, json};
use seedbed_common::units::Nanos;

use crate::multi_raft::GroupParams;

/// In a calm run, an operation without conflicts takes at most this long. It needs a few round
/// trips and log entries, of less than a millisecond each.
pub(crate) const PROMPT: Nanos = Nanos::from_millis(8);

/// The first elections, and the retries that follow them, take at most this many periods of each.
const PERIODS_UNTIL_STARTED: u64 = 5;

/// Makes the scenarios of `fields` calm. Their clients start when every group has a leader.
pub(crate) fn calm(fields: Declaration, groups: &GroupParams, retry: Nanos) -> Declaration {
    let [_, longest_election_timeout] = groups.raft.election_timeout;
    fields.calm(Nanos(PERIODS_UNTIL_STARTED * (longest_election_timeout.0 + retry.0)))
}

/// The checks of a run in which no operation may need a retry, or take longer than `limit`.
pub(crate) fn prompt_checks(limit: Nanos) -> Vec<Json> {
    vec![
        json!("promised"),
        json!({ "repeated_requests": { "at_most": 0 } }),
        json!({ "service_time_p99_ns": { "at_most": limit } }),
    ]
}

/// The check that no operation fails.
pub(crate) fn all_succeed() -> Json {
    json!({ "success_share": { "at_least": 1 } })
}
