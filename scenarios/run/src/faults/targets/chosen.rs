//! A random fault whose target is chosen, together with the explicit faults that resemble it.
//! Shrinking tries to replace the random fault by one of those.

use seedbed_format::{Nanos, SignedNanos};
use seedbed_sim::NodeId;
use seedbed_sim::control::{ClockFault, KernelFault, Links, NodeSet};
use serde_json::{Value, json};

use crate::faults::hold::{FaultTarget, Hold};
use crate::faults::text::{describe_ports, list};

/// A random fault whose hosts and settings are chosen.
pub(crate) struct ChosenFault {
    pub(crate) effect: ChosenEffect,
    /// The same fault as a scenario would state it, without its times, best match first. The
    /// shrinker tries each. Invariant: none is harsher than `effect`, so each names every setting
    /// that differs from its default.
    pub(crate) bodies: Vec<Value>,
}

pub(crate) enum ChosenEffect {
    /// Holds that last for the duration of the fault. Most kinds have this form.
    Holds(FaultTarget),
    ClockStep {
        host: NodeId,
        by_ns: i64,
    },
    SwizzleClog(Vec<NodeId>),
    Reset(ResetTarget),
    /// A crash after which the host has a new address.
    NewAddress(FaultTarget),
}

/// The connections that a reset selects.
pub(crate) struct ResetTarget {
    pub(crate) text: String,
    pub(crate) links: Links,
    pub(crate) ports: Vec<u16>,
}

impl ResetTarget {
    pub(crate) fn new(from: &[NodeId], to: &[NodeId], ports: &[u16]) -> ResetTarget {
        let ends = if from == to {
            format!("among {}", list(from))
        } else {
            format!("between {} and {}", list(from), list(to))
        };
        let text = format!("reset of connections {ends}{}", describe_ports(ports));
        let links = Links::between(&NodeSet::new(from), &NodeSet::new(to));
        ResetTarget { text, links, ports: ports.to_vec() }
    }
}

impl ChosenFault {
    pub(crate) fn new(target: FaultTarget, bodies: Vec<Value>) -> ChosenFault {
        ChosenFault { effect: ChosenEffect::Holds(target), bodies }
    }

    /// A fault whose explicit form has `select` and these `settings`.
    pub(crate) fn on_host(target: FaultTarget, host: NodeId, mut settings: Value) -> ChosenFault {
        settings["select"] = json!(host.to_string());
        ChosenFault::new(target, vec![settings])
    }

    /// Like [`ChosenFault::on_host`], with a list that the shrinker can shorten.
    pub(crate) fn on_hosts(
        target: FaultTarget,
        hosts: &[NodeId],
        mut settings: Value,
    ) -> ChosenFault {
        settings["select"] = hosts.iter().map(NodeId::to_string).collect();
        ChosenFault::new(target, vec![settings])
    }

    pub(crate) fn partition(target: FaultTarget) -> ChosenFault {
        let body = match &target.holds[..] {
            [Hold { host: Some(host), .. }] => Some(json!({ "isolate": host.to_string() })),
            [Hold { fault: KernelFault::Cut(links), groups, .. }] => cut(links, groups),
            _ => None,
        };
        ChosenFault::new(target, Vec::from_iter(body))
    }
}

/// The fields that give a clock fault its severity.
pub(crate) fn clock_settings(fault: ClockFault) -> Value {
    match fault {
        ClockFault::Step(by_ns) => json!({ "by": SignedNanos(by_ns) }),
        ClockFault::Drift(ppb) => json!({ "drift": format!("{}ppm", ppb / 1_000) }),
        ClockFault::Strobe { by_ns, period } => {
            json!({ "by": SignedNanos(by_ns), "period": Nanos(period.as_nanos() as u64) })
        }
        ClockFault::Freeze => json!({}),
        ClockFault::FreezeWall => json!({ "clock": "wall" }),
    }
}

/// The host that is an endpoint of all these links.
fn host_of(links: &Links, members: &[NodeId]) -> Option<NodeId> {
    let is_in_all = |host: &NodeId| links.iter().all(|(from, to)| from == *host || to == *host);
    let (from, to) = links.iter().next()?;
    members.iter().copied().filter(|host| [from, to].contains(host)).find(is_in_all)
}

/// A partition as `groups` or `one_way`. Bridges and rings cannot be written this way.
fn cut(links: &Links, groups: &[Vec<NodeId>]) -> Option<Value> {
    let names = |hosts: &[NodeId]| hosts.iter().map(ToString::to_string).collect::<Vec<String>>();
    if !groups.is_empty() {
        let groups: Vec<Vec<String>> = groups.iter().map(|group| names(group)).collect();
        return Some(json!({ "groups": groups }));
    }
    let (from, to) = links.as_product()?;
    Some(json!({ "one_way": { "from": names(from), "to": names(to) } }))
}

/// Copies of a body with `from` and `to`, each of which covers some or all of the links.
pub(crate) fn on_links(body: &Value, links: &Links, members: &[NodeId]) -> Vec<Value> {
    // Without `from` and `to`, the fault would also hit clients.
    let between = |from: &str, to: &str| {
        let mut body = body.clone();
        body["from"] = json!(from);
        body["to"] = json!(to);
        body
    };
    // So would `select`, and therefore each direction of a host's links gets its own proposal.
    match host_of(links, members).map(|host| host.to_string()) {
        Some(host) => vec![between(&host, "all"), between("all", &host)],
        None => vec![between("all", "all")],
    }
}
