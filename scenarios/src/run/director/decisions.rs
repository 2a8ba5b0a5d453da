//! What was drawn, on record: so that a run can be made again with fewer of its drawn faults, or
//! with the same ones placed by hand.

use seedbed_sim::{ClockFault, Distribution, Fault, Links, NodeId, Shaping};
use serde_json::{Value, json};

use super::holds::Grip;
use super::network::harm_of;
use super::random::Draw;
use super::{Director, Firing};
use crate::format::{Nanos, RandomKind, SignedNanos};
use crate::run::world::World;

/// A drawn fault that has taken effect, or lies in wait.
#[derive(Clone, Debug, PartialEq)]
pub struct Decision {
    /// The place of the `random` among the scenario's faults.
    pub fault: usize,
    /// Which of its draws this is, from 1: what `only` names.
    pub number: u32,
    /// The same as a fault placed in time, in the format of scenarios. The first comes closest; of
    /// some kinds there is none.
    pub placed: Vec<Value>,
}

impl Director {
    /// Notes that a draw has struck. Each of `bodies` says whom and how, in the format's words.
    pub(super) fn put_on_record(
        &mut self,
        draw: &Draw,
        firing: &Firing,
        bodies: Vec<Value>,
        world: &World,
    ) {
        let path = &self.leaves[draw.leaf].path;
        let place = path.strip_prefix("faults[").and_then(|rest| rest.split(']').next());
        let Some(fault) = place.and_then(|place| place.parse().ok()) else { return };
        let placed = bodies.into_iter().map(|mut body| {
            body["at"] = json!(Nanos(world.now().nanos()));
            if let Some(lasts) = firing.lasts {
                body["for"] = json!(lasts);
            }
            json!({ draw.kind.key(): body })
        });
        self.decisions.push(Decision { fault, number: draw.number, placed: placed.collect() });
    }
}

/// A grip in the words of the format.
pub(super) fn bodies_of(kind: RandomKind, grip: &Grip, members: &[NodeId]) -> Vec<Value> {
    let Some(hold) = grip.holds.first() else { return Vec::new() };
    let select = |host: NodeId| json!({ "select": host.to_string() });
    let with = |host: NodeId, key: &str, value: Value| {
        let mut body = select(host);
        body[key] = value;
        body
    };
    match &hold.fault {
        Fault::Cut(links) => match hold.host {
            Some(host) => vec![json!({ "isolate": host.to_string() })],
            None => cut(links, &hold.groups).into_iter().collect(),
        },
        Fault::Clog(links) => host_of(links, members).map(select).into_iter().collect(),
        Fault::Shape(links, shaping) => shaped(links, shaping, members),
        Fault::Pause(host) | Fault::Crash(host, _) => vec![select(*host)],
        Fault::CrashAt(host, _) => vec![with(*host, "in", json!("write")), select(*host)],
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
        Fault::Clock(host, _) => vec![select(*host)],
        Fault::Disk(host, _) => match kind {
            RandomKind::BitRot | RandomKind::DiskFull | RandomKind::DiskStuck => {
                vec![select(*host)]
            }
            RandomKind::DiskSlow => vec![with(*host, "factor", json!(10))],
            // How often a disk errs is not told: one time in ten, or every other one.
            _ => ["10%", "50%"].map(|often| with(*host, "chance", json!(often))).to_vec(),
        },
        _ => Vec::new(),
    }
}

/// The host whose links these are.
fn host_of(links: &Links, members: &[NodeId]) -> Option<NodeId> {
    let is_in_all = |host: &NodeId| links.iter().all(|(from, to)| from == *host || to == *host);
    let (from, to) = links.iter().next()?;
    members.iter().copied().filter(|host| [from, to].contains(host)).find(is_in_all)
}

/// Groups, or one direction; nothing for bridges and rings, which no other words describe.
fn cut(links: &Links, groups: &[Vec<NodeId>]) -> Option<Value> {
    let names = |hosts: &[NodeId]| hosts.iter().map(ToString::to_string).collect::<Vec<String>>();
    if !groups.is_empty() {
        let groups: Vec<Vec<String>> = groups.iter().map(|group| names(group)).collect();
        return Some(json!({ "groups": groups }));
    }
    let (from, to) = links.as_product()?;
    Some(json!({ "one_way": { "from": names(from), "to": names(to) } }))
}

fn shaped(links: &Links, shaping: &Shaping, members: &[NodeId]) -> Vec<Value> {
    let body = match &shaping.delay {
        Distribution::Uniform { max, .. } => {
            json!({ "by": { "uniform": [Nanos::ZERO, Nanos(*max)] } })
        }
        _ => json!({ "chance": format!("{}%", harm_of(shaping).1.percent()) }),
    };
    // Those of one host are two directions, and a fault has one: whichever matters.
    let Some(host) = host_of(links, members) else { return vec![body] };
    let end = |end: &str| {
        let mut body = body.clone();
        body[end] = json!(host.to_string());
        body
    };
    vec![end("from"), end("to"), body.clone()]
}
