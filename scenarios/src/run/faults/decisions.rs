//! Records random faults, so that shrinking can omit them or replace them by explicit faults.

use seedbed_sim::{
    ClockFault, CrashModel, CrashTiming, Distribution, FailureMode, Fault, Links, NodeId, Shaping,
    SpaceLimit,
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::disks::operation_rate;
use super::holds::FaultTarget;
use super::network::effect_of;
use super::random::Draw;
use super::{FaultInjector, Firing};
use crate::format::{Bandwidth, FaultKind, Nanos, SignedNanos, Size};
use crate::run::FaultSource;
use crate::run::world::World;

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
        let is_partial = firing.kind == FaultKind::PartialPartition;
        let kind = if is_partial { FaultKind::Partition } else { firing.kind };
        let placed = bodies.into_iter().map(|mut body| {
            body["at"] = json!(Nanos(world.now().nanos()));
            if let Some(lasts) = firing.lasts {
                body["for"] = json!(lasts);
            }
            json!({ kind.key(): body })
        });
        self.decisions.push(Decision { fault, number: draw.number, placed: placed.collect() });
    }
}

/// Translates a resolved fault into scenario syntax. It reads only the first hold, so a kind with
/// several different holds, or with further settings, writes its bodies in `inject_random`.
pub(super) fn bodies_of(target: &FaultTarget, members: &[NodeId]) -> Vec<Value> {
    let Some(hold) = target.holds.first() else { return Vec::new() };
    let select = |host: NodeId| json!({ "select": host.to_string() });
    let with = |host: NodeId, key: &str, value: Value| {
        let mut body = select(host);
        body[key] = value;
        body
    };
    let crash = |host: NodeId, model: Option<CrashModel>| match model {
        Some(CrashModel::Process) => with(host, "lose", json!("nothing")),
        Some(CrashModel::Strict) => with(host, "lose", json!("strict")),
        Some(CrashModel::Ordered) => with(host, "lose", json!("ordered")),
        Some(CrashModel::Reorder) => with(host, "lose", json!("reorder")),
        Some(CrashModel::Torn) | None => select(host),
    };
    match &hold.fault {
        Fault::Cut(links) => match hold.host {
            Some(host) => vec![json!({ "isolate": host.to_string() })],
            None => cut(links, &hold.groups).into_iter().collect(),
        },
        Fault::Clog(links) => host_of(links, members).map(select).into_iter().collect(),
        Fault::Shape(links, shaping) => on_links(&shaping_settings(shaping), links, members),
        Fault::Throttle(links, limit) => {
            let rate = limit.bandwidth.map(Bandwidth);
            on_links(&json!({ "rate": rate, "queue": limit.queue.map(Size) }), links, members)
        }
        Fault::Pause(host) => vec![select(*host)],
        Fault::Crash(host, model) => vec![crash(*host, *model)],
        Fault::CrashAt(host, point) => {
            let mut timed = crash(*host, point.model);
            timed["in"] = json!(match point.at {
                CrashTiming::Step | CrashTiming::Point(_) => "step",
                CrashTiming::Disk => "disk",
                CrashTiming::Write => "write",
                CrashTiming::Send(_) => "send",
            });
            vec![timed, crash(*host, point.model)]
        }
        Fault::Slow(host, cpu) => {
            vec![with(*host, "step", json!(Nanos(cpu.step.as_nanos() as u64)))]
        }
        Fault::Clock(host, ClockFault::Drift(ppb)) => {
            vec![with(*host, "drift", json!(format!("{}ppm", ppb / 1_000)))]
        }
        Fault::Clock(host, ClockFault::Strobe { by_ns, period }) => {
            let mut body = with(*host, "by", json!(SignedNanos(*by_ns)));
            body["period"] = json!(Nanos(period.as_nanos() as u64));
            vec![body]
        }
        Fault::Clock(host, ClockFault::Freeze | ClockFault::FreezeWall | ClockFault::Step(_)) => {
            vec![select(*host)]
        }
        Fault::Disk(host, fault) => {
            let mut body = disk_settings(&fault.trouble);
            body["select"] = json!(host.to_string());
            vec![body]
        }
        // `random` does not choose these.
        Fault::CutKinds(..)
        | Fault::Message(_)
        | Fault::Wipe(_)
        | Fault::Stop(_)
        | Fault::Leave(_)
        | Fault::Join(_) => Vec::new(),
    }
}

/// The fields that give a disk fault its severity.
fn disk_settings(trouble: &FailureMode) -> Value {
    let mut body = json!({});
    if let Some((_, rate)) = operation_rate(trouble) {
        body["chance"] = json!(rate.chance);
        if let Some(times) = rate.times_max {
            body["times"] = json!(times);
        }
    }
    match trouble {
        FailureMode::ReadErrors { sticky: true, .. } => body["sticky"] = json!(true),
        FailureMode::BitRot { places, .. } if *places > 1 => body["places"] = json!(places),
        FailureMode::Full(SpaceLimit::Free(size)) => body["free"] = json!(Size(*size)),
        FailureMode::Full(SpaceLimit::Capacity(size)) => body["capacity"] = json!(Size(*size)),
        FailureMode::Slow { percent, by } => {
            body["factor"] = json!(f64::from(*percent) / 100.0);
            if !by.is_zero() {
                body["by"] = json!(Nanos(by.as_nanos() as u64));
            }
        }
        FailureMode::LostWrites(_)
        | FailureMode::TornWrites(_)
        | FailureMode::MisdirectedWrites(_)
        | FailureMode::ReadErrors { .. }
        | FailureMode::WriteErrors(_)
        | FailureMode::FailedSyncs(_)
        | FailureMode::BitRot { .. }
        | FailureMode::Stuck => {}
    }
    body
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

fn shaping_settings(shaping: &Shaping) -> Value {
    match &shaping.delay {
        Distribution::Uniform { max, .. } => {
            json!({ "by": { "uniform": [Nanos::ZERO, Nanos(*max)] } })
        }
        _ => {
            let (_, chance) = effect_of(shaping).expect("a random delay is uniform");
            json!({ "chance": format!("{}%", chance.percent()) })
        }
    }
}

/// Copies of a body with `from` and `to`, each of which covers some or all of the links.
fn on_links(body: &Value, links: &Links, members: &[NodeId]) -> Vec<Value> {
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
