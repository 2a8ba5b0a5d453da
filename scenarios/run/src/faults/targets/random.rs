//! Chooses the hosts, links and severity of a random fault, at the time when it fires.

use std::ops::Range;
use std::time::Duration;

use seedbed_format::{
    BRIDGE_HOSTS_MIN, Bandwidth, CrashLoss, CrashMoment, Nanos, PAIRWISE_HOSTS_MAX, RING_HOSTS_MIN,
    RandomFaults, RandomKind, SignedNanos, Size,
};
use seedbed_sim::control::{
    ClockFault, Cpu, CrashPoint, FailureMode, KernelFault, Links, NodeSet, Shaping,
};
use seedbed_sim::rng::{Rng, mix};
use seedbed_sim::{Distribution, NodeId, Probability};
use serde_json::{Value, json};

use super::chosen::{ChosenEffect, ChosenFault, clock_settings, on_links};
use super::disks::DiskSeverity;
use super::hosts::{
    crash_model, crash_timing, target_clocks, target_crash, target_crash_at, target_pause,
};
use super::network::{draw_capacity, effect_of, target_clog, target_throttle};
use super::partitions::{
    target_bridge, target_groups, target_isolation, target_one_way, target_ring,
};
use super::resolver::Resolver;
use super::settings::describe_delay;
use crate::faults::choices::{draw_hosts, links_of, others};
use crate::faults::firing::WRITE_TIMEOUT;
use crate::faults::hold::FaultTarget;
use crate::setup::build::duration;

/// The percentages of messages that a usual fault affects, such as loss.
const OFTEN: Range<u64> = 5..51;
/// The same for faults that are rare in real networks.
const RARELY: Range<u64> = 1..21;

impl Resolver<'_> {
    /// The hosts that a `random` may target.
    pub(crate) fn pool_of(&mut self, random: &RandomFaults) -> Vec<NodeId> {
        let Some(targets) = &random.select else {
            let hosts = self.topology.hosts.iter().copied();
            return hosts.filter(|host| self.world.takes_part(*host)).collect();
        };
        let mut pool = self.pool(targets);
        pool.retain(|host| !host.is_client());
        pool
    }

    /// Chooses a target among `pool`. Returns `None` if the fault cannot affect any host now.
    pub(crate) fn target_random(
        &mut self,
        random: &RandomFaults,
        kind: RandomKind,
        pool: &[NodeId],
    ) -> Option<ChosenFault> {
        use FailureMode::{FailedSyncs, LostWrites, MisdirectedWrites, TornWrites, WriteErrors};
        let (world, rng) = (self.world, &mut *self.rng);
        let members = &self.topology.members;
        match kind {
            RandomKind::Crash => self.draw_crash(random, pool, None),
            RandomKind::Pause => {
                let running = |host: &NodeId| world.is_up(*host) && !world.is_paused(*host);
                let running: Vec<_> = pool.iter().copied().filter(running).collect();
                let host = *rng.pick(&running)?;
                Some(ChosenFault::on_host(target_pause(&[host]), host, json!({})))
            }
            RandomKind::GracefulRestart => {
                let host = self.draw_host_to_crash(pool)?;
                let target = FaultTarget::of_hosts("graceful restart", &[host], KernelFault::Stop);
                Some(ChosenFault::on_host(target, host, json!({})))
            }
            RandomKind::Slow => self.draw_slow(pool),
            RandomKind::ClockStep => draw_clock_step(rng, pool),
            RandomKind::ClockDrift => self.draw_clock(pool, draw_drift),
            RandomKind::ClockStrobe => self.draw_clock(pool, draw_strobe),
            RandomKind::ClockFreeze => self.draw_clock(pool, |_| ClockFault::Freeze),
            RandomKind::Partition => self.draw_partition(pool).map(ChosenFault::partition),
            RandomKind::PartialPartition => {
                draw_partial(rng, pool, members).map(ChosenFault::partition)
            }
            RandomKind::Clog => draw_clog(rng, pool, members),
            RandomKind::SwizzleClog => Some(draw_swizzle(rng, pool)),
            RandomKind::Loss => self.draw_chance(pool, OFTEN, |link| &mut link.loss),
            RandomKind::Duplicate => self.draw_chance(pool, OFTEN, |link| &mut link.duplicate),
            RandomKind::Reorder => self.draw_chance(pool, OFTEN, |link| &mut link.reorder),
            RandomKind::Corrupt => self.draw_chance(pool, RARELY, |link| &mut link.corrupt),
            RandomKind::Misdirect => self.draw_chance(pool, RARELY, |link| &mut link.misdirect),
            RandomKind::Delay => self.draw_delay(pool),
            RandomKind::Bandwidth => draw_bandwidth(rng, pool, members),
            RandomKind::LostWrites => self.draw_disk(pool, |rate| LostWrites(rate.rarely)),
            RandomKind::TornWrites => self.draw_disk(pool, |rate| TornWrites(rate.often)),
            RandomKind::MisdirectedWrites => {
                self.draw_disk(pool, |rate| MisdirectedWrites(rate.rarely))
            }
            RandomKind::WriteErrors => self.draw_disk(pool, |rate| WriteErrors(rate.rarely)),
            RandomKind::FailedSync => self.draw_disk(pool, |rate| FailedSyncs(rate.rarely)),
            RandomKind::ReadErrors => self.draw_disk(pool, DiskSeverity::read_errors),
            RandomKind::BitRot => self.draw_disk(pool, DiskSeverity::bit_rot),
            RandomKind::DiskFull => self.draw_disk(pool, DiskSeverity::full),
            RandomKind::DiskSlow => self.draw_disk(pool, DiskSeverity::slow),
            RandomKind::DiskStuck => self.draw_disk(pool, |_| FailureMode::Stuck),
            RandomKind::DnsErrors => self.draw_dns_errors(pool),
            RandomKind::DnsSlow => self.draw_dns_slow(pool),
            RandomKind::Reset => self.draw_reset(pool),
            RandomKind::NewAddress => self.draw_new_address(pool),
            RandomKind::PortPartition => self.draw_port_partition(pool),
        }
    }

    fn draw_slow(&mut self, pool: &[NodeId]) -> Option<ChosenFault> {
        let up: Vec<_> = pool.iter().copied().filter(|host| self.world.is_up(*host)).collect();
        let host = *self.rng.pick(&up)?;
        // A handler takes 1 to 32 ms. The minimum barely affects a quiet protocol, and the maximum
        // overloads most protocols.
        let time = Nanos::from_millis(1 << self.rng.below(6));
        let cpu = Cpu { step: duration(time), ..Cpu::PLAIN };
        let mut target =
            FaultTarget::of_hosts("slow", &[host], |host| KernelFault::Slow(host, cpu));
        target.text.push_str(&format!(", {time} per handler call"));
        Some(ChosenFault::on_host(target, host, json!({ "handler_time": time })))
    }

    fn draw_clock(
        &mut self,
        pool: &[NodeId],
        fault: fn(&mut Rng) -> ClockFault,
    ) -> Option<ChosenFault> {
        let host = *self.rng.pick(pool)?;
        let fault = fault(self.rng);
        Some(ChosenFault::on_host(target_clocks(fault, &[host]), host, clock_settings(fault)))
    }

    /// The longest delay is log-uniform from 10 ms to 2.56 s.
    fn draw_delay(&mut self, pool: &[NodeId]) -> Option<ChosenFault> {
        let max = Nanos::from_millis(10 << self.rng.below(9)).0;
        let delay = Distribution::Uniform { min: 0, max };
        let text = format!("delay by {}", describe_delay(&delay));
        let settings = json!({ "by": { "uniform": [Nanos::ZERO, Nanos(max)] } });
        self.shape_some_links(pool, Shaping { delay, ..Shaping::default() }, &text, &settings)
    }

    /// Sets one probability of some links to a value among `percents`.
    fn draw_chance(
        &mut self,
        pool: &[NodeId],
        percents: Range<u64>,
        field: fn(&mut Shaping) -> &mut Probability,
    ) -> Option<ChosenFault> {
        let percent = self.rng.range(percents);
        let mut shaping = Shaping::default();
        *field(&mut shaping) = Probability::from_ratio(percent, 100);
        let (effect, _) = effect_of(&shaping).expect("`effect_of` names each probability");
        let settings = json!({ "chance": format!("{percent}%") });
        self.shape_some_links(pool, shaping, &format!("{effect} of {percent}%"), &settings)
    }

    fn shape_some_links(
        &mut self,
        pool: &[NodeId],
        shaping: Shaping,
        text: &str,
        settings: &Value,
    ) -> Option<ChosenFault> {
        let (links, place) = draw_links(self.rng, pool, &self.topology.members)?;
        let shaping = Shaping { salt: self.rng.next(), ..shaping };
        let bodies = on_links(settings, &links, &self.topology.members);
        let target =
            FaultTarget::of_links(format!("{text} {place}"), KernelFault::Shape(links, shaping));
        Some(ChosenFault::new(target, bodies))
    }

    /// Half of the partitions split off a minority, a quarter isolate one host, and a quarter cut
    /// one host off in one direction only.
    fn draw_partition(&mut self, pool: &[NodeId]) -> Option<FaultTarget> {
        let (members, rng) = (&self.topology.members, &mut *self.rng);
        if members.len() < 2 {
            return None;
        }
        let free = others(pool, &self.active.isolated());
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
    pub(crate) fn allows_another_crash(&self) -> bool {
        let (topology, world) = (self.topology, self.world);
        let hosts = &topology.hosts;
        let down =
            hosts.iter().filter(|host| world.takes_part(**host) && !world.is_up(**host)).count();
        let mut expected = self.active.awaited_crashes().len();
        if self.limits.are_crashes_unsafe {
            expected += self.hosts_with_disk_errors().filter(|host| world.is_up(*host)).count();
        }
        let crashes_max =
            self.limits.tolerance.map_or(topology.members.len(), |budget| budget.crashes);
        down + expected < crashes_max
    }

    /// Chooses a host that is up and awaits no crash, if the contract allows it to go down.
    pub(crate) fn draw_host_to_crash(&mut self, pool: &[NodeId]) -> Option<NodeId> {
        if !self.allows_another_crash() {
            return None;
        }
        let mut awaited = self.active.awaited_crashes();
        awaited.sort_unstable();
        let free = |host: &NodeId| self.world.is_up(*host) && awaited.binary_search(host).is_err();
        let up: Vec<_> = pool.iter().copied().filter(free).collect();
        self.rng.pick(&up).copied()
    }

    /// Half of the random crashes wait for a point in the host's work. With `forced`, all wait
    /// for that point, unless `in` is empty.
    pub(crate) fn draw_crash(
        &mut self,
        random: &RandomFaults,
        pool: &[NodeId],
        forced: Option<CrashMoment>,
    ) -> Option<ChosenFault> {
        let host = self.draw_host_to_crash(pool)?;
        let salt = self.rng.next();
        let losses = random.lose.as_deref().unwrap_or(&[CrashLoss::Torn, CrashLoss::Nothing]);
        let moments = random.moments.as_deref().unwrap_or(&[CrashMoment::Write, CrashMoment::Disk]);
        // One word decides everything, so that these fields do not shift later draws.
        let choice = |number, count: usize| (mix(salt, number) % count as u64) as usize;
        let loss = losses[choice(1, losses.len())];
        let model = crash_model(loss);
        let mut body = json!({ "select": host.to_string() });
        if model.is_some() && loss != CrashLoss::default() {
            body["lose"] = json!(loss);
        }
        let is_immediate = salt >> 63 == 0 && forced.is_none();
        let can_wait =
            self.heal_at.is_none_or(|heal_at| self.world.now() + WRITE_TIMEOUT < heal_at);
        if is_immediate || moments.is_empty() || !can_wait {
            return Some(ChosenFault::new(target_crash(&[host], model), vec![body]));
        }
        let moment = forced.unwrap_or(moments[choice(2, moments.len())]);
        let (at, when) = crash_timing(moment);
        let target = target_crash_at(host, 0, CrashPoint { at, model, blank: false, salt }, when);
        let mut timed = body.clone();
        timed["in"] = json!(moment);
        Some(ChosenFault::new(target, vec![timed, body]))
    }
}

fn draw_clog(rng: &mut Rng, pool: &[NodeId], members: &NodeSet) -> Option<ChosenFault> {
    let host = *rng.pick(pool)?;
    let links = links_of(&[host], members);
    if links.is_empty() {
        return None;
    }
    Some(ChosenFault::on_host(target_clog(links, &host.to_string()), host, json!({})))
}

fn draw_swizzle(rng: &mut Rng, pool: &[NodeId]) -> ChosenFault {
    let hosts = draw_some(2, pool, rng);
    let names: Vec<String> = hosts.iter().map(ToString::to_string).collect();
    ChosenFault {
        effect: ChosenEffect::SwizzleClog(hosts),
        bodies: vec![json!({ "select": names })],
    }
}

fn draw_bandwidth(rng: &mut Rng, pool: &[NodeId], members: &NodeSet) -> Option<ChosenFault> {
    let limit = draw_capacity(rng);
    let (links, place) = draw_links(rng, pool, members)?;
    let (rate, queue) = (limit.bandwidth.map(Bandwidth), limit.queue.map(Size));
    let bodies = on_links(&json!({ "rate": rate, "queue": queue }), &links, members);
    Some(ChosenFault::new(target_throttle(links, limit, &place), bodies))
}

fn draw_clock_step(rng: &mut Rng, pool: &[NodeId]) -> Option<ChosenFault> {
    let host = *rng.pick(pool)?;
    let by_ns = draw_offset(rng);
    let body = json!({ "select": host.to_string(), "by": SignedNanos(by_ns) });
    Some(ChosenFault { effect: ChosenEffect::ClockStep { host, by_ns }, bodies: vec![body] })
}

/// The drift ranges from a realistic 100 ppm to an extreme 40 %.
fn draw_drift(rng: &mut Rng) -> ClockFault {
    let ppb = 100_000_i64 << (2 * rng.below(7));
    ClockFault::Drift(if rng.below(2) == 0 { ppb } else { -ppb })
}

fn draw_strobe(rng: &mut Rng) -> ClockFault {
    ClockFault::Strobe { by_ns: draw_offset(rng), period: Duration::from_millis(20) }
}

/// A log-uniform offset of 1 ms to 16 s in either direction, in nanoseconds.
fn draw_offset(rng: &mut Rng) -> i64 {
    let by = 1_000_000_i64 << rng.below(15);
    if rng.below(2) == 0 { by } else { -by }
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
