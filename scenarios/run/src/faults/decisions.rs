//! Records random faults, so that shrinking can omit them or replace them by explicit faults.

use seedbed_format::{FaultKind, Nanos, SignedNanos};
use seedbed_sim::NodeId;
use seedbed_sim::control::{ClockFault, KernelFault, Links};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::holds::{FaultTarget, Hold};
use super::random::Draw;
use super::sockets::ResetTarget;
use super::{FaultInjector, Firing};
use crate::trace::recording::FaultSource;
use crate::world::World;

/// A random fault that has been injected.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Decision {
    /// The index of its `random` entry in the scenario's faults.
    pub fault: usize,
    /// Its number within that entry, from 1, as used by `only`.
    pub number: u32,
    /// Explicit faults that are at most as harsh, in scenario syntax, best match first.
    /// Empty for some kinds.
    pub placed: Vec<Value>,
}

impl FaultInjector {
    /// Records an injected random fault. `bodies` are its explicit equivalents, without times.
    pub(super) fn record_decision(
        &mut self,
        draw: &Draw,
        firing: &Firing,
        bodies: Vec<Value>,
        world: &World,
    ) {
        let FaultSource { entry: fault, in_script: false, .. } = self.faults[draw.fault_id].source
        else {
            return;
        };
        let kind = firing.kind.as_explicit();
        let at = self.offset_of(world.now());
        let duration_key = if kind == FaultKind::RollingRestart { "down" } else { "for" };
        let placed = bodies.into_iter().map(|mut body| {
            body["at"] = json!(at);
            if let Some(lasts) = firing.lasts {
                body[duration_key] = json!(lasts);
            }
            json!({ kind.key(): body })
        });
        self.decisions.push(Decision { fault, number: draw.number, placed: placed.collect() });
    }
}

/// A random fault whose hosts and settings are chosen.
pub(super) struct ChosenFault {
    pub(super) effect: ChosenEffect,
    /// The same fault as a scenario would state it, without its times, best match first. The
    /// shrinker tries each. Invariant: none is harsher than `effect`, so each names every setting
    /// that differs from its default.
    pub(super) bodies: Vec<Value>,
}

pub(super) enum ChosenEffect {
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

impl ChosenFault {
    pub(super) fn new(target: FaultTarget, bodies: Vec<Value>) -> ChosenFault {
        ChosenFault { effect: ChosenEffect::Holds(target), bodies }
    }

    /// A fault whose explicit form has `select` and these `settings`.
    pub(super) fn on_host(target: FaultTarget, host: NodeId, mut settings: Value) -> ChosenFault {
        settings["select"] = json!(host.to_string());
        ChosenFault::new(target, vec![settings])
    }

    /// Like [`ChosenFault::on_host`], with a list that the shrinker can shorten.
    pub(super) fn on_hosts(
        target: FaultTarget,
        hosts: &[NodeId],
        mut settings: Value,
    ) -> ChosenFault {
        settings["select"] = hosts.iter().map(NodeId::to_string).collect();
        ChosenFault::new(target, vec![settings])
    }

    pub(super) fn partition(target: FaultTarget) -> ChosenFault {
        let body = match &target.holds[..] {
            [Hold { host: Some(host), .. }] => Some(json!({ "isolate": host.to_string() })),
            [Hold { fault: KernelFault::Cut(links), groups, .. }] => cut(links, groups),
            _ => None,
        };
        ChosenFault::new(target, Vec::from_iter(body))
    }
}

/// The fields that give a clock fault its severity.
pub(super) fn clock_settings(fault: ClockFault) -> Value {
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
pub(super) fn on_links(body: &Value, links: &Links, members: &[NodeId]) -> Vec<Value> {
    // Without `from` and `to`, the fault would also hit clients.
    let between = |from: &str, to: &str| {
        let mut body = body.clone();
        body["from"] = json!(from);
        body["to"] = json!(to);
        body
    };
    // An explicit fault covers only one direction of a host's links. Propose one fault per
    // direction.
    match host_of(links, members).map(|host| host.to_string()) {
        Some(host) => vec![between(&host, "all"), between("all", &host)],
        None => vec![between("all", "all")],
    }
}
