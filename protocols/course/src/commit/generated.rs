//! The scenarios that a seed generates for the commit protocols.

use seedbed_common::generate::{Declaration, Json, between, json, one_of};
use seedbed_common::units::Nanos;

use crate::commit::CommitProtocol;
use crate::commit::coordinator::COORDINATOR;

/// The number of participants in a calm run.
const PARTICIPANTS: u32 = 3;

/// In a calm run, a lock is held for at most this long. Its transaction needs about ten messages
/// and a few syncs, one after another.
const PROMPT: Nanos = Nanos::from_millis(4);

/// All hosts have booted by this time.
const STARTED: Nanos = Nanos::from_millis(20);

pub(crate) fn declaration<P: CommitProtocol>(params: &P::Params) -> Declaration {
    let with = |coordinators| {
        Declaration::new().nodes(json!({ COORDINATOR: coordinators, "participant": between(1, 4) }))
    };
    let mut alternatives = vec![with(between(1, P::COORDINATORS_MAX)); 6];
    if P::COORDINATORS_MAX > 1 {
        // No transaction may block if a coordinator never returns.
        alternatives.extend(vec![with(json!(P::COORDINATORS_MAX)).core_only(); 3]);
    }
    if P::timeout(params) > PROMPT.duration() {
        alternatives.push(calm::<P>(params));
    }
    Declaration::one_of(alternatives)
}

/// One client, without faults. No host then waits for a timeout, and the papers' costs apply.
fn calm<P: CommitProtocol>(params: &P::Params) -> Declaration {
    let timeout = Nanos(P::timeout(params).as_nanos() as u64);
    let nodes = json!({ COORDINATOR: P::COORDINATORS_MAX, "participant": PARTICIPANTS });
    let with = |no: Json, read_only: Json| {
        let options = json!({
            "clients": 1, "no": no, "read_only": read_only, "timeout": Nanos(10 * timeout.0),
        });
        let fields = Declaration::new().calm(STARTED).nodes(nodes.clone());
        fields.workloads([json!({ "transactions": options })])
    };
    let cost = P::generated_cost(params, PARTICIPANTS);
    let commits = with(json!("0%"), json!("0%")).checks(json!([
        "promised",
        { "commit_messages_with_acks": { "at_most": cost.messages } },
        { "commit_syncs_with_acks": { "at_most": cost.syncs } },
    ]));
    let aborts = with(json!("100%"), json!("0%")).checks(json!([
        "promised",
        { "commit_syncs_with_acks": { "at_most": cost.syncs_to_abort } },
    ]));

    let share = || one_of(["0%", "30%"]);
    let prompt = with(share(), share()).checks(json!([
        "promised",
        { "longest_lock_ns": { "at_most": PROMPT } },
    ]));
    // A host waits for at most five messages in a row, so even this latency causes no abort.
    let slow = with(share(), share())
        .network(json!({ "latency": Nanos(timeout.0 / 6) }))
        .checks(["promised", "non-trivial"]);
    Declaration::one_of([commits, aborts, prompt, slow])
}
