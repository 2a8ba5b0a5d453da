//! The options and checks that built-in protocols no longer have.
//!
//! A file that names one still loads, with a warning. Only a name that causes an error is dropped,
//! so a user's protocol may use the same names.

use serde_json::Value;

use crate::document::Document;
use crate::error::{Error, ErrorReport, Errors};
use crate::path::{Path, Segment};

const OPTIONS: &[&str] = &["check_rules"];

/// These invariants demanded the exact behaviour of one implementation.
const INVARIANTS: &[&str] = &[
    // Raft and the store
    "vote-rule",
    "campaign-rule",
    "lease-quorum",
    "read-confirmed",
    "requests-answered",
    "step-down-rule",
    "flow-control",
    "recovery-complete",
    "damage-detected",
    "log-bounded",
    "snapshot-transfer",
    "session-rule",
    "read-path",
    // gossip and Plumtree
    "certificate-lifetime",
    "differences-resolved",
    "contacts-follow-options",
    "rumor-lifetime",
    "partners-random",
    "overlay-shape",
    "values-forwarded",
    "tree-repaired",
    "views-maintained",
    "walks-complete",
    // MapReduce
    "attempts-justified",
    "orders-obeyed",
    // SWIM and heartbeats
    "news-ends",
    "suspicion-ends",
    "probes-decide",
    "news-spreads",
    "counts-decide",
    // GFS
    "timeouts-kept",
    "work-started",
    "clones-limited",
    "replicas-known",
    "lease-rule",
    "shadow-rule",
    "reads-exact",
    "reads-rerouted",
    "master-spared",
    // Chubby, Bigtable and Colossus
    "sessions-timed",
    "caches-tracked",
    "watchers-told",
    "master-rule",
    "tablet-rule",
    "router-rule",
    "requests-paced",
    "repair-rule",
    // Multi-Paxos
    "lower-ballot-yields",
    "leader-progress",
    "lease-used",
    "gaps-closed",
    "snapshots-on-schedule",
    // Kafka and Spanner
    "handover",
    "transaction-timeout",
    "leases-timed",
    // Dynamo, Cassandra and memcache
    "failures-detected",
    "coordinator-rule",
    "hints-stored",
    "cache-serves",
    "requests-routed",
];

/// Drops the first removed name that one of the `errors` is about. Returns the warning for it.
pub(crate) fn drop_one(document: &mut Document, errors: &Errors) -> Option<ErrorReport> {
    errors.list().iter().find_map(|error| drop_if_removed(document, error))
}

fn drop_if_removed(document: &mut Document, error: &Error) -> Option<ErrorReport> {
    let path = error.path();
    let is_check = path.0.first() == Some(&Segment::Key("checks".to_owned()));
    let value = path.find(document.value())?;
    let message = match (path.last_key(), value.as_str()) {
        (Some(key), _) if OPTIONS.contains(&key) => format!("the option `{key}` no longer exists"),
        (_, Some(name)) if is_check && INVARIANTS.contains(&name) => {
            format!("the invariant `{name}` no longer exists")
        }
        _ => return None,
    };
    let help = "remove it; the protocol's nodes now assert their own rules in every run";
    let warning = document.error(path, message, Some(help.to_owned())).report();

    // An empty `without` is invalid, and an empty `checks` would turn the default checks off.
    let is_in_without = is_check && path.parent().last_key() == Some("without");
    remove(&mut document.value, path);
    if is_in_without && is_empty_list(document, &path.parent()) {
        remove(&mut document.value, &path.parent().parent());
        let checks = Path::root().key("checks");
        if is_empty_list(document, &checks) {
            remove(&mut document.value, &checks);
        }
    }
    Some(warning)
}

fn is_empty_list(document: &Document, path: &Path) -> bool {
    path.find(document.value()).and_then(Value::as_array).is_some_and(Vec::is_empty)
}

fn remove(scenario: &mut Value, path: &Path) {
    match (path.parent().find_mut(scenario), path.0.last()) {
        (Some(Value::Object(fields)), Some(Segment::Key(key))) => drop(fields.remove(key)),
        (Some(Value::Array(items)), Some(Segment::Index(index))) => drop(items.remove(*index)),
        _ => unreachable!("the path was found in the scenario"),
    }
}
