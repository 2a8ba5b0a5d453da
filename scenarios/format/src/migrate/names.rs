//! The names of the earlier spelling, and their successors.
//!
//! A user's own protocol may use any of these names. So a name is old only if the scenario's
//! protocols lack it, and one of them has its successor.

use crate::catalog::{Catalog, ProtocolEntry};
use crate::measure_names::measure_name;

const PROTOCOLS: [(&str, &str); 6] = [
    ("epidemic", "gossip"),
    ("application", "server"),
    ("key-value", "kv"),
    ("kv-store", "kv"),
    ("2pc", "two-phase-commit"),
    ("3pc", "three-phase-commit"),
];

/// The measures that have only changed their name.
const RENAMED_MEASURES: [(&str, &str); 3] = [
    ("everywhere_p50", "spread_time_p50"),
    ("time_to_converge_after_heal", "time_to_converge"),
    ("elections_ns", "election_span_ns"),
];

/// The measures that are gone, each with the nearest one that remains.
const REMOVED_MEASURES: [(&str, &str); 10] = [
    ("everywhere_max", "spread_time"),
    ("messages_until_idle", "messages"),
    ("time_until_idle", "time_to_converge"),
    ("idle_messages_per_second", "messages_per_second"),
    ("recovery_time", "failover_time"),
    ("failover_messages", "messages"),
    ("messages_per_entry", "messages_per_operation"),
    ("entries_committed", "operations_ok"),
    ("rumor_average_time", "rumor_last_time"),
    ("maps_done", "job_time"),
];

/// Kafka's own measure had a name that a standard measure has now.
pub(super) const KAFKA_RATE: (&str, &str) = ("messages_per_second", "records_per_second");

/// Each old kind of message, with the successors that it has in various protocols.
const MESSAGE_KINDS: &str = "\
    acknowledged=ack alive=heartbeat answer=heartbeats-reply applied=apply-reply ask=file-request \
    ask=metadata-request ask=pull beat=heartbeat beats=heartbeats busy=pull-refusal \
    change=write-request changed=write-reply cloned=clone-reply copied=copy-reply copy=snapshot \
    ended=completion ended=transaction-result everything=full-state everything=inventory \
    extended=lease-extension fetched=fetch-reply followed=log-reply forget=discard-job \
    found=read-reply full-state=inventory gasp=last-gasp got=get-reply granted=grant-reply \
    have=change-ack heard=completion-ack kept=output-synced lost=fetch-failed \
    may-read=read-request places=map-locations prepared=prepare-reply probed=probe-reply \
    pushed=push-reply read=read-reply recent=recent-updates refused=push-refusal \
    revoked=revoke-reply run=assignment stop=cancel-attempt stored=replicate-ack \
    stored=store-reply tell=report-request tell-all=report-request told=file-reply \
    told=metadata-reply vote=request-vote written=write-reply";

/// The invariants that demanded the exact behaviour of one implementation. Its nodes assert these
/// rules themselves.
const REMOVED_INVARIANTS: &str = "\
    vote-rule campaign-rule lease-quorum read-confirmed requests-answered step-down-rule \
    flow-control recovery-complete damage-detected log-bounded snapshot-transfer session-rule \
    read-path certificate-lifetime differences-resolved contacts-follow-options rumor-lifetime \
    partners-random overlay-shape values-forwarded tree-repaired views-maintained walks-complete \
    attempts-justified orders-obeyed news-ends suspicion-ends probes-decide news-spreads \
    counts-decide timeouts-kept work-started clones-limited replicas-known lease-rule shadow-rule \
    reads-exact reads-rerouted master-spared sessions-timed caches-tracked watchers-told \
    master-rule tablet-rule router-rule requests-paced repair-rule lower-ballot-yields \
    leader-progress lease-used gaps-closed snapshots-on-schedule handover transaction-timeout \
    leases-timed failures-detected coordinator-rule hints-stored cache-serves requests-routed";

/// The built-in files that have moved, or whose nearest relative stands in for them.
const BUILT_IN_FILES: [(&str, &str); 3] = [
    ("builtin:/suites/drawn.base.json", "builtin:/suites/generated.base.json"),
    ("builtin:/raft/faults/crash-in-step.json", "builtin:/raft/faults/crash-in-handler.json"),
    ("builtin:/raft/faults/swarm.json", "builtin:/raft/storm.json"),
];

fn successor(table: &[(&str, &'static str)], name: &str) -> Option<&'static str> {
    table.iter().find(|(old, _)| *old == name).map(|(_, new)| *new)
}

pub(super) fn built_in_file(path: &str) -> Option<&'static str> {
    successor(&BUILT_IN_FILES, path)
}

/// The name of a built-in protocol, given the one under which its results were stored.
pub(super) fn stored_protocol(name: &str) -> Option<&'static str> {
    successor(&PROTOCOLS[..2], name)
}

/// The key that a stored measure has now, if it means the same.
pub(super) fn stored_measure(key: &str) -> Option<String> {
    let renamed = |(old, new): &(&str, &str)| {
        let unit = key.strip_prefix(old).filter(|unit| ["", "_ns"].contains(unit))?;
        Some(format!("{new}{unit}"))
    };
    RENAMED_MEASURES.iter().find_map(renamed)
}

/// What has become of an old measure.
pub(super) enum MeasureSuccessor {
    Renamed(&'static str),
    Nearest(&'static str),
}

/// The names that the protocols of one scenario have today.
#[derive(Clone)]
pub(super) struct CurrentNames<'a> {
    catalog: &'a Catalog,
    protocols: Vec<&'a ProtocolEntry>,
}

impl<'a> CurrentNames<'a> {
    /// The names may be old ones.
    pub(super) fn of(catalog: &'a Catalog, protocols: &[String]) -> CurrentNames<'a> {
        let mut names = CurrentNames { catalog, protocols: Vec::new() };
        for name in protocols {
            let current = names.protocol(name).unwrap_or(name);
            names.protocols.extend(catalog.protocols.get(current));
        }
        names
    }

    pub(super) fn with_protocols(&self, protocols: &[String]) -> CurrentNames<'a> {
        CurrentNames::of(self.catalog, protocols)
    }

    pub(super) fn protocol(&self, name: &str) -> Option<&'static str> {
        let Catalog { protocols, missing, .. } = self.catalog;
        let exists = |name: &str| {
            protocols.contains_key(name)
                || missing.iter().any(|missing| missing.names.contains(&name))
        };
        successor(&PROTOCOLS, name).filter(|new| !exists(name) && exists(new))
    }

    /// `key` may have the unit of a time, or not.
    pub(super) fn has_measure(&self, key: &str) -> bool {
        let of_protocol =
            |protocol: &&'a ProtocolEntry| protocol.measures.iter().chain(&self.catalog.measures);
        let mut measures = self.protocols.iter().flat_map(of_protocol);
        measures.any(|measure| measure_name(&measure.name) == measure_name(key))
    }

    pub(super) fn measure(&self, key: &str) -> Option<MeasureSuccessor> {
        let find = |table: &[(&str, &'static str)]| {
            let (_, new) = table.iter().find(|(old, _)| measure_name(old) == measure_name(key))?;
            (!self.has_measure(key) && self.has_measure(new)).then(|| measure_name(new))
        };
        let renamed = find(&RENAMED_MEASURES).map(MeasureSuccessor::Renamed);
        renamed.or_else(|| find(&REMOVED_MEASURES).map(MeasureSuccessor::Nearest))
    }

    pub(super) fn message_kind(&self, kind: &str) -> Option<String> {
        let exists = |kind: &str| {
            self.protocols.iter().flat_map(|protocol| &protocol.kinds).any(|known| known == kind)
        };
        // The kinds of an embedded protocol have a prefix, as in `raft/vote`.
        let (prefix, name) = kind.split_at(kind.rfind('/').map_or(0, |slash| slash + 1));
        let pairs = MESSAGE_KINDS.split(' ').filter_map(|pair| pair.split_once('='));
        let mut successors =
            pairs.filter(|(old, _)| *old == name).map(|(_, new)| format!("{prefix}{new}"));
        successors.find(|new| !exists(kind) && exists(new))
    }

    pub(super) fn is_removed_invariant(&self, name: &str) -> bool {
        let mut invariants = self.protocols.iter().flat_map(|protocol| &protocol.invariants);
        !self.protocols.is_empty()
            && REMOVED_INVARIANTS.split(' ').any(|removed| removed == name)
            && invariants.all(|invariant| invariant.name != name)
    }

    /// Whether there is a protocol that lists its options, and none lists this one.
    pub(super) fn lacks_option(&self, keys: &[&str]) -> bool {
        let lacks = |protocol: &&ProtocolEntry| {
            let option =
                keys.iter().fold(&protocol.schema, |schema, key| &schema["properties"][key]);
            protocol.schema.is_object() && option.is_null()
        };
        !self.protocols.is_empty() && self.protocols.iter().all(lacks)
    }

    /// Whether the protocols have the standard workload `kv`, and not one of a user's own.
    pub(super) fn has_standard_mix(&self) -> bool {
        let services = self.protocols.iter().filter_map(|protocol| protocol.service.as_ref());
        let services = services.filter_map(|name| self.catalog.services.get(name));
        services.flat_map(|service| &service.workloads).any(|workload| {
            let weights = &workload.schema["properties"]["mix"]["properties"];
            workload.name == "kv" && weights["compare_and_set"].is_object()
        })
    }
}
