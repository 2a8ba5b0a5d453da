//! Drawn faults: how many, when and for how long are drawn when the run begins, and whom each one
//! strikes when it does, among those on whom it takes effect.

use std::time::Duration;

use seedbed_sim::rng::{Purpose, Rng, Streams};
use seedbed_sim::{
    Chance, ClockFault, Cpu, CrashPoint, Distribution, Fault, Links, NodeId, NodeSet, Shaping,
    SharpPoint, SimTime,
};
use serde_json::json;

use super::decisions::bodies_of;
use super::holds::{Grip, links_of, list};
use super::hosts::{
    describe_clock, grip_clocks, grip_crash, grip_crash_at, grip_pause, step_clocks,
};
use super::network::{describe_delay, draw_capacity, grip_clog, grip_throttle, harm_of};
use super::partitions::{grip_bridge, grip_groups, grip_isolation, grip_one_way, grip_ring};
use super::select::Resolver;
use super::waiting::WRITE_PATIENCE;
use super::{Action, Director, Fired, Firing, PATIENCE, POLL};
use crate::format::{
    self, BRIDGE_HOSTS_MIN, Nanos, PAIRWISE_HOSTS_MAX, RING_HOSTS_MIN, RandomFaults, RandomKind,
};
use crate::run::build::duration;
use crate::run::world::World;

/// One drawn fault.
#[derive(Clone, Debug)]
pub(super) struct Draw {
    pub(super) leaf: usize,
    /// From 1.
    pub(super) number: u32,
    pub(super) kind: RandomKind,
    lasts: Nanos,
    /// Whom it strikes is drawn from a stream of its own, so that it depends on no other draw.
    rng: Rng,
}

impl Director {
    /// Draws the faults of a `random`, at least one unless the scenario asks for none.
    pub(super) fn draw_random(&mut self, leaf: usize, random: &RandomFaults, world: &mut World) {
        let kinds = self.kinds_left(random);
        // Only if swarm switched all of them off.
        if kinds.is_empty() {
            return;
        }
        let mut rng = self.leaves[leaf].rng.clone();
        let (fewest, most) = (u64::from(random.times.0), u64::from(random.times.1));
        let most = most.max(fewest);
        for number in 1..=rng.range(fewest.max(1).min(most)..most + 1) {
            let (at, kind, lasts) = draw_one(&mut rng, random, &kinds, random.from);
            let own = self.stream_of_draw(leaf, number);
            // What is left out is drawn all the same, so that the others stay as they were.
            let number = number as u32;
            if random.only.as_ref().is_some_and(|only| !only.contains(&number)) {
                continue;
            }
            self.draws.push(Draw { leaf, number, kind, lasts, rng: own });
            self.schedule_draw(self.draws.len() - 1, at, world);
        }
        self.leaves[leaf].rng = rng;
    }

    fn schedule_draw(&mut self, draw: usize, at: Nanos, world: &mut World) {
        let at = SimTime::from_nanos(at.0).max(world.now());
        self.schedule(world, at, Action::Draw { draw, deadline: at + PATIENCE });
    }

    /// The kinds that `swarm` has left.
    fn kinds_left(&self, random: &RandomFaults) -> Vec<RandomKind> {
        random.kinds.iter().copied().filter(|kind| !self.swarm_off.contains(kind.key())).collect()
    }

    /// What the draw of a number draws for itself, whatever the others do.
    pub(super) fn stream_of_draw(&self, leaf: usize, number: u64) -> Rng {
        let leaf = &self.leaves[leaf];
        self.streams.open_named(Purpose::Fault, number, leaf.fault.name().unwrap_or(&leaf.path))
    }

    /// Another seed takes over: whom faults strike is drawn from it, and so are drawn faults whose
    /// time has not come.
    pub(crate) fn reseed(&mut self, seed: u64, world: &mut World) {
        self.streams = Streams::new(seed);
        for leaf in 0..self.leaves.len() {
            self.leaves[leaf].rng = self.stream_of_draw(leaf, 0);
        }
        let begun_until = world.now() + PATIENCE;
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
        let Draw { leaf, number, .. } = self.draws[draw];
        let format::Fault::Random(random) = self.leaves[leaf].fault.clone() else { return };
        let mut rng = self.stream_of_draw(leaf, u64::from(number));
        let earliest = Nanos(random.from.0.max(world.now().nanos()));
        let (at, kind, lasts) = draw_one(&mut rng, &random, &self.kinds_left(&random), earliest);
        self.draws[draw] = Draw { leaf, number, kind, lasts, rng };
        self.schedule_draw(draw, at, world);
    }

    /// Strikes, or looks again a little later if nobody can be struck now.
    pub(super) fn draw_or_wait(&mut self, draw: usize, deadline: SimTime, world: &mut World) {
        let mut drawn = self.draws[draw].clone();
        let leaf = drawn.leaf;
        let format::Fault::Random(random) = self.leaves[leaf].fault.clone() else { return };
        // With `stable` a draw waits until the one before it has ended and all has been well for a
        // while. It is dropped if that is too late. The first draw never waits, so that one is
        // left.
        let well_at = self.leaves[leaf].well_at;
        if world.now() < well_at {
            if well_at < SimTime::from_nanos(random.until.0) {
                self.schedule(world, well_at, Action::Draw { draw, deadline: well_at + PATIENCE });
            }
            return;
        }
        self.leaves[leaf].reached += 1;
        let firing = Firing {
            leaf,
            number: self.leaves[leaf].reached,
            kind: drawn.kind.key(),
            lasts: Some(drawn.lasts).filter(|_| drawn.kind != RandomKind::ClockStep),
            is_drawn: true,
        };
        let pool = self.pool_of(&random, &mut drawn.rng, world);
        let fired = self.strike(&mut drawn, &firing, &pool, world).unwrap_or(Fired::Idle);
        if fired == Fired::Took {
            self.count(&firing);
        }
        if fired != Fired::Idle {
            if let Some(stable) = random.stable {
                let waits = if fired == Fired::Waits { WRITE_PATIENCE } else { Duration::ZERO };
                let lasts = duration(drawn.lasts) + duration(stable) + waits;
                self.leaves[leaf].well_at = world.now() + lasts;
            }
        } else if world.now() < deadline {
            self.draws[draw] = drawn;
            self.schedule(world, world.now() + POLL, Action::Draw { draw, deadline });
        }
    }

    /// The hosts that a `random` may strike.
    fn pool_of(&self, random: &RandomFaults, rng: &mut Rng, world: &World) -> Vec<NodeId> {
        let Some(targets) = &random.select else {
            let hosts = self.places.hosts.iter().copied();
            return hosts.filter(|host| world.takes_part(*host)).collect();
        };
        let mut pool = self.resolver(world, rng).pool(targets);
        pool.retain(|host| !host.is_client());
        pool
    }

    /// Makes a drawn fault take effect; none if it can affect no host now.
    fn strike(
        &mut self,
        draw: &mut Draw,
        firing: &Firing,
        pool: &[NodeId],
        world: &mut World,
    ) -> Option<Fired> {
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
                let grip = self.resolver(world, &mut draw.rng).grip_random(draw.kind, pool)?;
                let bodies = bodies_of(draw.kind, &grip, &self.places.members);
                let text = grip.text.clone();
                (self.take(firing, grip, world), text, bodies)
            }
        };
        if fired != Fired::Idle {
            self.put_on_record(draw, firing, bodies, world);
        }
        // Those that wait are told when they strike.
        if matches!(fired, Fired::Took | Fired::Open) {
            self.tell_drawn(firing, &text, world);
        }
        Some(fired)
    }

    /// Tells people that a drawn fault has struck.
    pub(super) fn tell_drawn(&mut self, firing: &Firing, text: &str, world: &World) {
        if firing.is_drawn {
            let for_how_long = firing.lasts.map(|time| format!(" for {time}")).unwrap_or_default();
            self.drawn.push(format!("{text} at {}{for_how_long}", world.now()));
        }
    }
}

impl Resolver<'_> {
    fn grip_random(&mut self, kind: RandomKind, pool: &[NodeId]) -> Option<Grip> {
        let (world, rng) = (self.world, &mut *self.rng);
        let members = &self.director.places.members;
        match kind {
            RandomKind::Crash => self.draw_crash(pool),
            RandomKind::Pause => {
                let running = |host: &NodeId| world.is_up(*host) && !world.is_paused(*host);
                let running: Vec<_> = pool.iter().copied().filter(running).collect();
                Some(grip_pause(&[*rng.pick(&running)?]))
            }
            RandomKind::Slow => {
                let up: Vec<_> = pool.iter().copied().filter(|host| world.is_up(*host)).collect();
                let host = *rng.pick(&up)?;
                // From a millisecond a step, which a quiet protocol hardly feels, to 32 ms, which
                // is more than most can do with.
                let cpu = Cpu { step: Duration::from_millis(1 << rng.below(6)), ..Cpu::PLAIN };
                let mut grip = Grip::of_hosts("slow", &[host], |host| Fault::Slow(host, cpu));
                let step = Nanos(cpu.step.as_nanos() as u64);
                grip.text.push_str(&format!(", {step} a step"));
                Some(grip)
            }
            RandomKind::ClockDrift | RandomKind::ClockStrobe | RandomKind::ClockFreeze => {
                let host = *rng.pick(pool)?;
                Some(grip_clocks(draw_clock(kind, rng), &[host]))
            }
            RandomKind::Partition => self.draw_partition(pool),
            RandomKind::PartialPartition => draw_partial(rng, pool, members),
            RandomKind::Clog => {
                let host = *rng.pick(pool)?;
                let links = links_of(&[host], members);
                (!links.is_empty()).then(|| grip_clog(links, &host.to_string()))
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
                Some(Grip::of_links(format!("{text} {place}"), Fault::Shape(links, shaping)))
            }
            RandomKind::Bandwidth => {
                let limit = draw_capacity(rng);
                let (links, place) = draw_links(rng, pool, members)?;
                Some(grip_throttle(links, limit, &place))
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
            // They are more than a grip.
            RandomKind::ClockStep | RandomKind::SwizzleClog => None,
        }
    }

    /// Half of the partitions split off a minority, a quarter isolate one host, and a quarter cut
    /// one host off in one direction only.
    fn draw_partition(&mut self, pool: &[NodeId]) -> Option<Grip> {
        let (members, rng) = (&self.director.places.members, &mut *self.rng);
        if members.len() < 2 {
            return None;
        }
        let free = others(pool, &self.director.isolated());
        let victim = *rng.pick(&free)?;
        Some(match rng.below(4) {
            0 | 1 => {
                let size_max = (members.len() / 2).min(free.len()).max(1) as u64;
                let size = rng.range(1..size_max + 1) as usize;
                let group = draw_hosts(size, &free, rng);
                let rest = others(members, &group);
                grip_groups(&[group, rest])
            }
            2 => grip_isolation(&[victim], members),
            _ => {
                let rest = others(members, &[victim]);
                match rng.below(2) {
                    0 => grip_one_way(&[victim], &rest),
                    _ => grip_one_way(&rest, &[victim]),
                }
            }
        })
    }

    /// Half of the drawn crashes fall into the next write of their host.
    fn draw_crash(&mut self, pool: &[NodeId]) -> Option<Grip> {
        let (director, world, rng) = (self.director, self.world, &mut *self.rng);
        let hosts = &director.places.hosts;
        let down = hosts.iter().filter(|it| world.takes_part(**it) && !world.is_up(**it)).count();
        let mut awaited = director.awaited_crashes();
        awaited.sort_unstable();
        let crashes_max = director.tolerance.map_or(director.places.members.len(), |it| it.crashes);
        if down + awaited.len() >= crashes_max {
            return None;
        }
        let free = |host: &NodeId| world.is_up(*host) && awaited.binary_search(host).is_err();
        let up: Vec<_> = pool.iter().copied().filter(free).collect();
        let host = *rng.pick(&up)?;
        let salt = rng.next();
        if salt >> 63 == 0 || !director.has_patience(world.now()) {
            return Some(grip_crash(&[host], None));
        }
        let point = CrashPoint { at: SharpPoint::Write, model: None, blank: false, salt };
        Some(grip_crash_at(host, 0, point, "in a write"))
    }
}

/// When, what and for how long.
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

/// What happens to a clock for a while.
fn draw_clock(kind: RandomKind, rng: &mut Rng) -> ClockFault {
    match kind {
        RandomKind::ClockDrift => {
            // From 100 ppm, which is common, to 0.4, which is far beyond any real clock.
            let ppb = 100_000_i64 << (2 * rng.below(7));
            ClockFault::Drift(if rng.below(2) == 0 { ppb } else { -ppb })
        }
        RandomKind::ClockStrobe => {
            ClockFault::Strobe { by_ns: draw_offset(rng), period: Duration::from_millis(20) }
        }
        _ => ClockFault::Freeze,
    }
}

/// By 1 ms to 16 s, each order as likely, in either direction. In nanoseconds.
fn draw_offset(rng: &mut Rng) -> i64 {
    let by = 1_000_000_i64 << rng.below(15);
    if rng.below(2) == 0 { by } else { -by }
}

pub(super) fn others(members: &[NodeId], group: &[NodeId]) -> Vec<NodeId> {
    let group = NodeSet::new(group);
    members.iter().copied().filter(|host| !group.contains(host)).collect()
}

/// A third each: a bridge, a ring of majorities (another bridge, where only some hosts may be
/// struck or there are too few or too many), and one direction between two drawn groups.
fn draw_partial(rng: &mut Rng, pool: &[NodeId], members: &[NodeId]) -> Option<Grip> {
    if (members.len() as u64) < BRIDGE_HOSTS_MIN {
        return None;
    }
    let victim = *rng.pick(pool)?;
    let is_ring = pool.len() == members.len()
        && (RING_HOSTS_MIN..=PAIRWISE_HOSTS_MAX).contains(&(members.len() as u64));
    Some(match rng.below(3) {
        1 if is_ring => grip_ring(members, rng),
        0 | 1 => grip_bridge(&[victim], members, rng),
        _ => {
            let from = draw_some(1, pool, rng);
            grip_one_way(&from, &others(members, &from))
        }
    })
}

/// So many hosts at least, and half of them at most, in order.
fn draw_some(least: u64, pool: &[NodeId], rng: &mut Rng) -> Vec<NodeId> {
    let size = rng.range(least..(pool.len() as u64 / 2).max(least) + 1) as usize;
    draw_hosts(size, pool, rng)
}

/// Draws `size` hosts, in order.
pub(super) fn draw_hosts(size: usize, pool: &[NodeId], rng: &mut Rng) -> Vec<NodeId> {
    let mut hosts = pool.to_vec();
    rng.shuffle(&mut hosts);
    hosts.truncate(size);
    hosts.sort_unstable();
    hosts
}

/// What happens to messages, and how people call it.
fn draw_shaping(kind: RandomKind, rng: &mut Rng) -> (Shaping, String) {
    let plain = Shaping::default();
    if kind == RandomKind::Delay {
        // From a little to longer than any term: 10 ms to 2.56 s, each order as likely.
        let max = Duration::from_millis(10 << rng.below(9)).as_nanos() as u64;
        let delay = Distribution::Uniform { min: 0, max };
        let text = format!("delay by {}", describe_delay(&delay));
        return (Shaping { delay, ..plain }, text);
    }
    let is_rare = matches!(kind, RandomKind::Corrupt | RandomKind::Misdirect);
    let percent = if is_rare { rng.range(1..21) } else { rng.range(5..51) };
    let chance = Chance::from_ratio(percent, 100);
    let shaping = match kind {
        RandomKind::Loss => Shaping { loss: chance, ..plain },
        RandomKind::Duplicate => Shaping { duplicate: chance, ..plain },
        RandomKind::Reorder => Shaping { reorder: chance, ..plain },
        RandomKind::Corrupt => Shaping { corrupt: chance, ..plain },
        _ => Shaping { misdirect: chance, ..plain },
    };
    let text = format!("{} of {percent}%", harm_of(&shaping).0);
    (shaping, text)
}

/// Half of the time the links between all hosts, half of the time those of one host.
fn draw_links(rng: &mut Rng, pool: &[NodeId], members: &NodeSet) -> Option<(Links, String)> {
    let victim = *rng.pick(pool)?;
    let (links, place) = if rng.below(2) == 0 {
        (Links::between(members, members), "between all hosts".to_owned())
    } else {
        (links_of(&[victim], members), format!("to and from {victim}"))
    };
    (!links.is_empty()).then_some((links, place))
}
