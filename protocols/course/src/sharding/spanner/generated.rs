//! The scenarios that a seed generates for Spanner.

use seedbed_common::generate::{Declaration, Json, between, json, one_of};
use seedbed_common::units::Nanos;

use super::{ConflictRule, ReadReplica, SpannerParams};
use crate::sharding::generated::{PROMPT, all_succeed, calm, prompt_checks};

/// In a calm run, three conflicting transactions end within this time.
const CONFLICTS_RESOLVED: Nanos = Nanos::from_millis(30);

pub(super) fn declaration(params: &SpannerParams) -> Declaration {
    let fields = params.groups.generated_fields();
    let usual = fields
        .clone()
        .hosts(clocks(between("100ms", "2s"), between("100us", "30ms")))
        .checks(["promised"]);
    // `all-resolved` needs all hosts, so faults outlast the heal only without it.
    let usual = Declaration::one_of([usual.clone().checks(["promised", "all-resolved"]), usual]);
    let shortest_wait = params.retry.min(params.lock_timeout);
    if shortest_wait <= with_commit_notice(PROMPT, params) {
        return usual;
    }

    let fields = calm(fields, &params.groups, params.retry);
    let fields = fields.hosts(clocks(json!("1s"), json!("500us")));
    let mut alternatives = vec![usual; 8];
    alternatives.push(fields.clone().workloads(load(1)).checks(checks_of_one_client(params)));

    // Wound-wait resolves every conflict without a timeout. Without TrueTime, clocks may differ so
    // much that all transactions of one host count as the youngest, and starve.
    let is_fair = params.conflicts == ConflictRule::WoundWait && params.true_time;
    if is_fair && shortest_wait > with_commit_notice(CONFLICTS_RESOLVED, params) {
        let checks = json!(["promised", { "repeated_requests": { "at_most": 0 } }]);
        alternatives.push(fields.workloads(load(3)).checks(checks));
    }
    Declaration::one_of(alternatives)
}

/// Adds the time for which a read may wait at a follower. An idle leader tells its followers of a
/// commit only with a heartbeat, and a read may need both a timestamp and an outcome.
fn with_commit_notice(time: Nanos, params: &SpannerParams) -> Nanos {
    match params.snapshot_reads {
        ReadReplica::Leader => time,
        ReadReplica::Nearest => Nanos(time.0 + 2 * params.groups.raft.heartbeat.0),
    }
}

fn clocks(poll: Json, error: Json) -> Json {
    json!([{ "select": "all", "clock": { "uncertainty": { "poll": poll, "error": error } } }])
}

/// An interactive transaction would keep its locks while it waits for its client.
fn load(clients: u32) -> Json {
    json!([{ "transactions": {
        "clients": clients,
        "shape": one_of(["mixed", "separate"]),
        "interactive": false,
        "keys": between(2, 8),
        "sticky": false,
        "timeout": "1s",
    }}])
}

/// A transaction without rivals never aborts, and reads where `snapshot_reads` says.
fn checks_of_one_client(params: &SpannerParams) -> Vec<Json> {
    let misplaced_reads = match params.snapshot_reads {
        ReadReplica::Leader => "follower_reads",
        ReadReplica::Nearest => "remote_reads",
    };
    let mut checks = prompt_checks(with_commit_notice(PROMPT, params));
    checks.push(json!({ misplaced_reads: { "at_most": 0 } }));
    // The participants of the client's previous transaction may still hold their locks.
    if params.conflicts != ConflictRule::NoWait {
        checks.push(all_succeed());
    }
    checks
}
