//! Random faults. The fault injector chooses their number, times and durations at the start of the
//! run. It chooses a fault's target when the fault fires, and considers only hosts that the fault
//! can affect.

use std::time::Duration;

use seedbed_sim::rng::{Purpose, Rng, Streams, mix};
use seedbed_sim::{
    ClockFault, Cpu, CrashPoint, Distribution, Fault, Links, NodeId, NodeSet, Probability, Shaping,
    SimTime,
};
use serde_json::json;

use super::decisions::bodies_of;
use super::holds::{FaultTarget, links_of, list};
use super::hosts::{
    crash_model, crash_timing, describe_clock, step_clocks, target_clocks, target_crash,
    target_crash_at, target_pause,
};
use super::network::{describe_delay, draw_capacity, effect_of, target_clog, target_throttle};
use super::partitions::{
    target_bridge, target_groups, target_isolation, target_one_way, target_ring,
};
use super::select::Resolver;
use super::waiting::WRITE_TIMEOUT;
use super::{Action, FaultInjector, FireResult, Firing, POLL, SELECTOR_TIMEOUT};
use crate::format::{
    self, BRIDGE_HOSTS_MIN, CrashLoss, CrashMoment, Nanos, PAIRWISE_HOSTS_MAX, RING_HOSTS_MIN,
    RandomFaults, RandomKind,
};
use crate::run::setup::build::duration;
use crate::run::world::World;

/// One random fault.
#[derive(Clone, Debug)]
pub(super) struct Draw {
    pub(super) fault_id: usize,
    /// The number within its `random` entry, from 1.
    pub(super) number: u32,
    pub(super) kind: RandomKind,
    lasts: Nanos,
    /// A separate stream for choosing the target, independent of other faults.
    rng: Rng,
}

impl FaultInjector {
    /// Generates the faults of a `random` entry. There is at least one, unless the scenario permits
    /// a count of 0.
    pub(super) fn draw_random(
        &mut self,
        fault_id: usize,
        random: &RandomFaults,
        world: &mut World,
    ) {
        let kinds = self.kinds_left(random);
        // Swarm testing may have disabled all kinds.
        if kinds.is_empty() {
            return;
        }
        let mut rng = self.faults[fault_id].rng.clone();
        let (fewest, most) = (u64::from(random.times.0), u64::from(random.times.1));
        let most = most.max(fewest);
        for number in 1..=rng.range(fewest.max(1).min(most)..most + 1) {
            let (at, kind, lasts) = draw_one(&mut rng, random, &kinds, random.from);
            let own = self.stream_of_draw(fault_id, number);
            // Omitted faults still consume their random numbers, so that the others do not change.
            let number = number as u32;
            if random.only.as_ref().is_some_and(|only| !only.contains(&number)) {
                continue;
            }
            self.draws.push(Draw { fault_id, number, kind, lasts, rng: own });
            self.schedule_draw(self.draws.len() - 1, at, world);
        }
        self.faults[fault_id].rng = rng;
    }

    fn schedule_draw(&mut self, draw: usize, at: Nanos, world: &mut World) {
        let at = SimTime::from_nanos(at.0).max(world.now());
        self.schedule(world, at, Action::Draw { draw, deadline: at + SELECTOR_TIMEOUT });
    }

    /// The kinds that swarm testing has not disabled.
    fn kinds_left(&self, random: &RandomFaults) -> Vec<RandomKind> {
        random.kinds.iter().copied().filter(|kind| !self.swarm_off.contains(kind.key())).collect()
    }

    /// The independent random stream of one generated fault.
    pub(super) fn stream_of_draw(&self, fault_id: usize, number: u64) -> Rng {
        let fault_id = &self.faults[fault_id];
        self.streams.open_named(
            Purpose::Fault,
            number,
            fault_id.fault.name().unwrap_or(&fault_id.path),
        )
    }

    /// Switches to another seed, and regenerates the future random faults. The new seed also
    /// decides future targets.
    pub(crate) fn reseed(&mut self, seed: u64, world: &mut World) {
        self.streams = Streams::new(seed);
        for fault_id in 0..self.faults.len() {
            self.faults[fault_id].rng = self.stream_of_draw(fault_id, 0);
        }
        let begun_until = world.now() + SELECTOR_TIMEOUT;
        let ahead = |(tag, action): (&u64, &Action)| match action {
            Action::Draw { draw, deadline } if *deadline > begun_until => Some((*tag, *draw)),
            _ => None,
        };
        let ahead: Vec<(u64, usize)> = self.agenda.iter().filter_map(ahead).collect();
        for (tag, draw) in ahead {
            self.agenda.remove(&tag);
            self.draw_again(draw, world);
        }
    }

    fn draw_again(&mut self, draw: usize, world: &mut World) {
        let Draw { fault_id, number, .. } = self.draws[draw];
        let format::Fault::Random(random) = self.faults[fault_id].fault.clone() else { return };
        let mut rng = self.stream_of_draw(fault_id, u64::from(number));
        let earliest = Nanos(random.from.0.max(world.now().nanos()));
        let (at, kind, lasts) = draw_one(&mut rng, &random, &self.kinds_left(&random), earliest);
        self.draws[draw] = Draw { fault_id, number, kind, lasts, rng };
        self.schedule_draw(draw, at, world);
    }

    /// Fires a random fault, or retries later if it cannot affect any host now.
    pub(super) fn draw_or_wait(&mut self, draw: usize, deadline: SimTime, world: &mut World) {
        let mut drawn = self.draws[draw].clone();
        let fault_id = drawn.fault_id;
        let format::Fault::Random(random) = self.faults[fault_id].fault.clone() else { return };
        // With `stable`, a fault waits for a quiet period after the previous one. It is dropped if
        // that period ends after `until`. The first fault never waits, so at least one fires.
        let quiet_until = self.faults[fault_id].quiet_until;
        if world.now() < quiet_until {
            if quiet_until < SimTime::from_nanos(random.until.0) {
                self.schedule(
                    world,
                    quiet_until,
                    Action::Draw { draw, deadline: quiet_until + SELECTOR_TIMEOUT },
                );
            }
            return;
        }
        self.faults[fault_id].reached += 1;
        let firing = Firing {
            fault_id,
            number: self.faults[fault_id].reached,
            kind: drawn.kind.key(),
            lasts: Some(drawn.lasts).filter(|_| drawn.kind != RandomKind::ClockStep),
            is_drawn: true,
        };
        let pool = self.pool_of(&random, &mut drawn.rng, world);
        let fired = self.inject_random(&random, &mut drawn, &firing, &pool, world);
        let fired = fired.unwrap_or(FireResult::Idle);
        if fired == FireResult::Effective {
            self.count(&firing);
            if firing.lasts.is_none() {
                self.mark(firing.kind, world);
            }
        }
        if fired != FireResult::Idle {
            if let Some(stable) = random.stable {
                let waits =
                    if fired == FireResult::Pending { WRITE_TIMEOUT } else { Duration::ZERO };
                let lasts = duration(drawn.lasts) + duration(stable) + waits;
                self.faults[fault_id].quiet_until = world.now() + lasts;
            }
        } else if world.now() < deadline {
            self.draws[draw] = drawn;
            self.schedule(world, world.now() + POLL, Action::Draw { draw, deadline });
        }
    }

    /// The hosts that a `random` may target.
    fn pool_of(&self, random: &RandomFaults, rng: &mut Rng, world: &World) -> Vec<NodeId> {
        let Some(targets) = &random.select else {
            let hosts = self.topology.hosts.iter().copied();
            return hosts.filter(|host| world.takes_part(*host)).collect();
        };
        let mut pool = self.resolver(world, rng).pool(targets);
        pool.retain(|host| !host.is_client());
        pool
    }

    /// Injects a random fault. Returns `None` if it cannot affect any host now.
    fn inject_random(
        &mut self,
        random: &RandomFaults,
        draw: &mut Draw,
        firing: &Firing,
        pool: &[NodeId],
        world: &mut World,
    ) -> Option<FireResult> {
        let (fired, text, bodies) = match draw.kind {
            RandomKind::ClockStep => {
                let host = *draw.rng.pick(pool)?;
                let by = draw_offset(&mut draw.rng);
                let text = format!("{} {host}", describe_clock(ClockFault::Step(by)));
                let body = json!({ "select": host.to_string(), "by": format::SignedNanos(by) });
                (step_clocks(by, &[host], world), text, vec![body])
            }
            RandomKind::SwizzleClog => {
                let hosts = draw_some(2, pool, &mut draw.rng);
                let names: Vec<String> = hosts.iter().map(ToString::to_string).collect();
                let fired = self.swizzle(&hosts, draw.lasts, &mut draw.rng, world);
                (fired, format!("swizzle-clog {}", list(&hosts)), vec![json!({ "select": names })])
            }
            _ => {
                let mut resolver = self.resolver(world, &mut draw.rng);
                let target = resolver.target_random(random, draw.kind, pool)?;
                let bodies = bodies_of(&target, &self.topology.members);
                let text = target.text.clone();
                (self.take(firing, target, world), text, bodies)
            }
        };
        if fired != FireResult::Idle {
            self.record_decision(draw, firing, bodies, world);
        }
        // Pending faults are reported when they take effect.
        if matches!(fired, FireResult::Effective | FireResult::Open) {
            self.report_random(firing, &text, world);
        }
        Some(fired)
    }

    /// Adds a random fault to the list that `run` prints.
    pub(super) fn report_random(&mut self, firing: &Firing, text: &str, world: &World) {
        if firing.is_drawn {
            let for_how_long =
                firing.lasts.map(|time| format!(" for {}", time.approximate())).unwrap_or_default();
            self.drawn.push(format!("{text} at {}{for_how_long}", world.now()));
        }
    }
}

impl Resolver<'_> {
    fn target_random(
        &mut self,
        random: &RandomFaults,
        kind: RandomKind,
        pool: &[NodeId],
    ) -> Option<FaultTarget> {
        let (world, rng) = (self.world, &mut *self.rng);
        let members = &self.injector.topology.members;
        match kind {
            RandomKind::Crash => self.draw_crash(random, pool),
            RandomKind::Pause => {
                let running = |host: &NodeId| world.is_up(*host) && !world.is_paused(*host);
                let running: Vec<_> = pool.iter().copied().filter(running).collect();
                Some(target_pause(&[*rng.pick(&running)?]))
            }
            RandomKind::Slow => {
                let up: Vec<_> = pool.iter().copied().filter(|host| world.is_up(*host)).collect();
                let host = *rng.pick(&up)?;
                // A step takes 1 to 32 ms. The minimum barely affects a quiet protocol, and the
                // maximum overloads most protocols.
                let cpu = Cpu { step: Duration::from_millis(1 << rng.below(6)), ..Cpu::PLAIN };
                let mut target =
                    FaultTarget::of_hosts("slow", &[host], |host| Fault::Slow(host, cpu));
                let step = Nanos(cpu.step.as_nanos() as u64);
                target.text.push_str(&format!(", {step} per step"));
                Some(target)
            }
            RandomKind::ClockDrift | RandomKind::ClockStrobe | RandomKind::ClockFreeze => {
                let host = *rng.pick(pool)?;
                Some(target_clocks(draw_clock(kind, rng), &[host]))
            }
            RandomKind::Partition => self.draw_partition(pool),
            RandomKind::PartialPartition => draw_partial(rng, pool, members),
            RandomKind::Clog => {
                let host = *rng.pick(pool)?;
                let links = links_of(&[host], members);
                (!links.is_empty()).then(|| target_clog(links, &host.to_string()))
            }
            RandomKind::Loss
            | RandomKind::Duplicate
            | RandomKind::Reorder
            | RandomKind::Delay
            | RandomKind::Corrupt
            | RandomKind::Misdirect => {
                let (shaping, text) = draw_shaping(kind, rng);
                let (links, place) = draw_links(rng, pool, members)?;
                let shaping = Shaping { salt: rng.next(), ..shaping };
                Some(FaultTarget::of_links(format!("{text} {place}"), Fault::Shape(links, shaping)))
            }
            RandomKind::Bandwidth => {
                let limit = draw_capacity(rng);
                let (links, place) = draw_links(rng, pool, members)?;
                Some(target_throttle(links, limit, &place))
            }
            RandomKind::LostWrites
            | RandomKind::TornWrites
            | RandomKind::MisdirectedWrites
            | RandomKind::BitRot
            | RandomKind::ReadErrors
            | RandomKind::WriteErrors
            | RandomKind::FailedSync
            | RandomKind::DiskFull
            | RandomKind::DiskSlow
            | RandomKind::DiskStuck => self.draw_disk(kind, pool),
            // The caller handles these kinds.
            RandomKind::ClockStep | RandomKind::SwizzleClog => None,
        }
    }

    /// Half of the partitions split off a minority, a quarter isolate one host, and a quarter cut
    /// one host off in one direction only.
    fn draw_partition(&mut self, pool: &[NodeId]) -> Option<FaultTarget> {
        let (members, rng) = (&self.injector.topology.members, &mut *self.rng);
        if members.len() < 2 {
            return None;
        }
        let free = others(pool, &self.injector.isolated());
        let victim = *rng.pick(&free)?;
        Some(match rng.below(4) {
            0 | 1 => {
                let size_max = (members.len() / 2).min(free.len()).max(1) as u64;
                let size = rng.range(1..size_max + 1) as usize;
                let group = draw_hosts(size, &free, rng);
                let rest = others(members, &group);
                target_groups(&[group, rest])
            }
            2 => target_isolation(&[victim], members),
            _ => {
                let rest = others(members, &[victim]);
                match rng.below(2) {
                    0 => target_one_way(&[victim], &rest),
                    _ => target_one_way(&rest, &[victim]),
                }
            }
        })
    }

    /// Whether the contract allows one more host to go down.
    pub(super) fn allows_another_crash(&self) -> bool {
        let (injector, world) = (self.injector, self.world);
        let hosts = &injector.topology.hosts;
        let down =
            hosts.iter().filter(|host| world.takes_part(**host) && !world.is_up(**host)).count();
        let mut expected = injector.awaited_crashes().len();
        if injector.are_crashes_unsafe {
            expected += self.hosts_with_disk_errors().filter(|host| world.is_up(*host)).count();
        }
        let crashes_max =
            injector.tolerance.map_or(injector.topology.members.len(), |budget| budget.crashes);
        down + expected < crashes_max
    }

    /// Half of the random crashes wait for a point in the host's work.
    fn draw_crash(&mut self, random: &RandomFaults, pool: &[NodeId]) -> Option<FaultTarget> {
        if !self.allows_another_crash() {
            return None;
        }
        let (injector, world, rng) = (self.injector, self.world, &mut *self.rng);
        let mut awaited = injector.awaited_crashes();
        awaited.sort_unstable();
        let free = |host: &NodeId| world.is_up(*host) && awaited.binary_search(host).is_err();
        let up: Vec<_> = pool.iter().copied().filter(free).collect();
        let host = *rng.pick(&up)?;
        let salt = rng.next();
        let losses = random.lose.as_deref().unwrap_or(&[CrashLoss::Torn, CrashLoss::Nothing]);
        let moments = random.moments.as_deref().unwrap_or(&[CrashMoment::Write, CrashMoment::Disk]);
        // One word decides everything, so that these fields do not shift later draws.
        let choice = |number, count: usize| (mix(salt, number) % count as u64) as usize;
        let model = crash_model(losses[choice(1, losses.len())]);
        if salt >> 63 == 0 || moments.is_empty() || !injector.can_wait_for_write(world.now()) {
            return Some(target_crash(&[host], model));
        }
        let (at, when) = crash_timing(moments[choice(2, moments.len())]);
        Some(target_crash_at(host, 0, CrashPoint { at, model, blank: false, salt }, when))
    }
}

/// Chooses the time, kind and duration of a fault.
fn draw_one(
    rng: &mut Rng,
    random: &RandomFaults,
    kinds: &[RandomKind],
    earliest: Nanos,
) -> (Nanos, RandomKind, Nanos) {
    let at = draw_between(rng, earliest, random.until);
    let kind = kinds[rng.below(kinds.len() as u64) as usize];
    (at, kind, draw_between(rng, random.duration.0, random.duration.1))
}

pub(super) fn draw_between(rng: &mut Rng, low: Nanos, high: Nanos) -> Nanos {
    let (low, high) = (low.0.min(high.0), low.0.max(high.0));
    Nanos(rng.duration(Duration::from_nanos(low), Duration::from_nanos(high)).as_nanos() as u64)
}

fn draw_clock(kind: RandomKind, rng: &mut Rng) -> ClockFault {
    match kind {
        RandomKind::ClockDrift => {
            // The drift ranges from a realistic 100 ppm to an extreme 40 %.
            let ppb = 100_000_i64 << (2 * rng.below(7));
            ClockFault::Drift(if rng.below(2) == 0 { ppb } else { -ppb })
        }
        RandomKind::ClockStrobe => {
            ClockFault::Strobe { by_ns: draw_offset(rng), period: Duration::from_millis(20) }
        }
        _ => ClockFault::Freeze,
    }
}

/// A log-uniform offset of 1 ms to 16 s in either direction, in nanoseconds.
fn draw_offset(rng: &mut Rng) -> i64 {
    let by = 1_000_000_i64 << rng.below(15);
    if rng.below(2) == 0 { by } else { -by }
}

pub(super) fn others(members: &[NodeId], group: &[NodeId]) -> Vec<NodeId> {
    let group = NodeSet::new(group);
    members.iter().copied().filter(|host| !group.contains(host)).collect()
}

/// Chooses a bridge, a ring of majorities or a one-way partition, with equal probability. If `pool`
/// or the cluster size rules out a ring, uses a bridge instead.
fn draw_partial(rng: &mut Rng, pool: &[NodeId], members: &[NodeId]) -> Option<FaultTarget> {
    if (members.len() as u64) < BRIDGE_HOSTS_MIN {
        return None;
    }
    let victim = *rng.pick(pool)?;
    let is_ring = pool.len() == members.len()
        && (RING_HOSTS_MIN..=PAIRWISE_HOSTS_MAX).contains(&(members.len() as u64));
    Some(match rng.below(3) {
        1 if is_ring => target_ring(members, rng),
        0 | 1 => target_bridge(&[victim], members, rng),
        _ => {
            let from = draw_some(1, pool, rng);
            target_one_way(&from, &others(members, &from))
        }
    })
}

/// Chooses up to half of the pool, but never fewer than `least` hosts. The result is sorted.
fn draw_some(least: u64, pool: &[NodeId], rng: &mut Rng) -> Vec<NodeId> {
    let size = rng.range(least..(pool.len() as u64 / 2).max(least) + 1) as usize;
    draw_hosts(size, pool, rng)
}

/// Chooses `size` random hosts. The result is sorted.
pub(super) fn draw_hosts(size: usize, pool: &[NodeId], rng: &mut Rng) -> Vec<NodeId> {
    let mut hosts = pool.to_vec();
    rng.shuffle(&mut hosts);
    hosts.truncate(size);
    hosts.sort_unstable();
    hosts
}

/// A random shaping fault and its description.
fn draw_shaping(kind: RandomKind, rng: &mut Rng) -> (Shaping, String) {
    let plain = Shaping::default();
    if kind == RandomKind::Delay {
        // Log-uniform from 10 ms to 2.56 s.
        let max = Duration::from_millis(10 << rng.below(9)).as_nanos() as u64;
        let delay = Distribution::Uniform { min: 0, max };
        let text = format!("delay by {}", describe_delay(&delay));
        return (Shaping { delay, ..plain }, text);
    }
    let is_rare = matches!(kind, RandomKind::Corrupt | RandomKind::Misdirect);
    let percent = if is_rare { rng.range(1..21) } else { rng.range(5..51) };
    let chance = Probability::from_ratio(percent, 100);
    let shaping = match kind {
        RandomKind::Loss => Shaping { loss: chance, ..plain },
        RandomKind::Duplicate => Shaping { duplicate: chance, ..plain },
        RandomKind::Reorder => Shaping { reorder: chance, ..plain },
        RandomKind::Corrupt => Shaping { corrupt: chance, ..plain },
        _ => Shaping { misdirect: chance, ..plain },
    };
    let text = format!("{} of {percent}%", effect_of(&shaping).0);
    (shaping, text)
}

/// Chooses either the links between all hosts or only one host's links. Both are equally likely.
fn draw_links(rng: &mut Rng, pool: &[NodeId], members: &NodeSet) -> Option<(Links, String)> {
    let victim = *rng.pick(pool)?;
    let (links, place) = if rng.below(2) == 0 {
        (Links::between(members, members), "between all hosts".to_owned())
    } else {
        (links_of(&[victim], members), format!("to and from {victim}"))
    };
    (!links.is_empty()).then_some((links, place))
}
