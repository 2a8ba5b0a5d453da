//! Random faults. The fault injector chooses their number, times and durations at the start of the
//! run. It chooses a fault's target when the fault fires, and considers only hosts that the fault
//! can affect.

use std::time::Duration;

use seedbed_format::{self as format, Nanos, RandomFaults, RandomKind, RestartAddress};
use seedbed_sim::control::ClockFault;
use seedbed_sim::rng::{Purpose, Rng};
use seedbed_sim::{NodeId, SimTime};

use super::decisions::{ChosenEffect, ChosenFault};
use super::holds::list;
use super::hosts::{describe_clock, step_clocks};
use super::sockets::NEW_ADDRESS;
use super::triggered::Strike;
use super::waiting::WRITE_TIMEOUT;
use super::{Action, FaultInjector, FireResult, Firing, POLL, SELECTOR_TIMEOUT};
use crate::setup::build::duration;
use crate::world::World;

/// One random fault.
#[derive(Clone, Debug)]
pub(super) struct Draw {
    pub(super) fault_id: usize,
    /// The number within its `random` entry, from 1.
    pub(super) number: u32,
    pub(super) kind: RandomKind,
    pub(super) lasts: Nanos,
    /// A separate stream for choosing the target, independent of other faults.
    pub(super) rng: Rng,
    /// Whether it starts to wait for its event when the previous fault fires, and not at a time.
    pub(super) follows_previous: bool,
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
        if random.trigger.is_some() {
            self.watch_events(world);
        }
        let again = random.trigger.as_ref().and_then(|trigger| trigger.again);
        let mut rng = self.faults[fault_id].rng.clone();
        let (fewest, most) = (u64::from(random.times.0), u64::from(random.times.1));
        let most = most.max(fewest);
        let count = rng.range(fewest.max(1).min(most)..most + 1);
        let divisor = if random.vary_density { 1 << rng.below(3) } else { 1 };
        for number in 1..=count.div_ceil(divisor) {
            let (at, kind, lasts) = draw_one(&mut rng, random, &random.kinds, random.from);
            let lasts = Nanos(lasts.0 / divisor).max(random.duration.0);
            let own = self.stream_of_draw(fault_id, number);
            // Omitted faults still consume their random numbers, so that the others do not change.
            let number = number as u32;
            if !random.includes(number) && random.trigger.is_none() {
                continue;
            }
            let follows_previous = number > 1 && again.is_some_and(|again| rng.chance(again));
            self.draws.push(Draw { fault_id, number, kind, lasts, rng: own, follows_previous });
            if !follows_previous {
                self.schedule_draw(self.draws.len() - 1, at, world);
            }
        }
        self.faults[fault_id].rng = rng;
    }

    /// Generates the faults that a test starts now. The test may end long before `until`, so fault
    /// `k` of `n` is due within the share `(k / n)^3` of that time.
    pub(super) fn draw_from_now(
        &mut self,
        fault_id: usize,
        random: &RandomFaults,
        world: &mut World,
    ) {
        let mut rng = self.faults[fault_id].rng.clone();
        let count = rng.range(u64::from(random.times.0)..u64::from(random.times.1) + 1);
        for position in 1..=count {
            let (offset, kind, lasts) = draw_one(&mut rng, random, &random.kinds, Nanos::ZERO);
            let offset =
                u128::from(offset.0) * u128::from(position).pow(3) / u128::from(count).pow(3);
            self.unplanned_draws += 1;
            let number = self.unplanned_draws;
            if random.includes(number) {
                let rng = self.stream_of_draw(fault_id, position);
                self.draws.push(Draw {
                    fault_id,
                    number,
                    kind,
                    lasts,
                    rng,
                    follows_previous: false,
                });
                let at = Nanos(self.offset_of(world.now()).0 + offset as u64);
                self.schedule_draw(self.draws.len() - 1, at, world);
            }
        }
    }

    /// The entry that has generated a fault.
    pub(super) fn random_of(&self, draw: usize) -> &RandomFaults {
        match &self.faults[self.draws[draw].fault_id].fault {
            format::FaultSpec::Random(random) => random,
            _ => unreachable!("only `random` draws faults"),
        }
    }

    fn schedule_draw(&mut self, draw: usize, at: Nanos, world: &mut World) {
        let at = self.time_of(at).max(world.now());
        self.schedule(world, at, Action::Draw { draw, deadline: at + SELECTOR_TIMEOUT });
    }

    /// The independent random stream of one generated fault.
    pub(super) fn stream_of_draw(&self, fault_id: usize, number: u64) -> Rng {
        let state = &self.faults[fault_id];
        self.streams.open_named(Purpose::Fault, number, state.fault.name().unwrap_or(&state.path))
    }

    /// Fires a random fault, or retries later if it cannot affect any host now.
    pub(super) fn draw_or_wait(&mut self, draw: usize, deadline: SimTime, world: &mut World) {
        let (fault_id, random) = (self.draws[draw].fault_id, self.random_of(draw));
        if random.trigger.is_some() {
            return self.await_rare_event(draw);
        }
        // With `stable`, a fault waits for some time after the previous one. It is dropped if
        // that time ends after `until`. The first fault never waits, so at least one fires.
        let stable_until = self.faults[fault_id].stable_until;
        if world.now() < stable_until {
            if stable_until < self.time_of(random.until) {
                self.schedule(
                    world,
                    stable_until,
                    Action::Draw { draw, deadline: stable_until + SELECTOR_TIMEOUT },
                );
            }
            return;
        }
        if self.fire_draw(draw, None, world) == FireResult::NoEffect && world.now() < deadline {
            self.schedule(world, world.now() + POLL, Action::Draw { draw, deadline });
        }
    }

    /// Tries to fire a random fault now, at the target of `strike` or else at any target.
    pub(super) fn fire_draw(
        &mut self,
        draw: usize,
        strike: Option<Strike>,
        world: &mut World,
    ) -> FireResult {
        let (mut drawn, random) = (self.draws[draw].clone(), self.random_of(draw).clone());
        let fault_id = drawn.fault_id;
        self.faults[fault_id].attempts += 1;
        let is_instant = format::FaultKind::from(drawn.kind).traits().is_instant;
        let firing = Firing {
            fault_id,
            number: self.faults[fault_id].attempts,
            kind: drawn.kind.into(),
            lasts: Some(drawn.lasts).filter(|_| !is_instant),
            is_random: true,
        };
        let pool = self.pool_of(&random, &mut drawn.rng, world);
        let mut resolver = self.resolver(world, &mut drawn.rng);
        let chosen = match strike {
            Some(strike) => resolver.target_strike(&random, strike, &pool),
            None => resolver.target_random(&random, drawn.kind, &pool),
        };
        let fired = match chosen {
            Some(chosen) => self.inject_random(chosen, &mut drawn, &firing, world),
            None => FireResult::NoEffect,
        };
        if fired == FireResult::Effective {
            self.count_effect(&firing);
            if firing.lasts.is_none() {
                self.add_instant_span(firing.kind, world);
            }
        }
        if fired != FireResult::NoEffect
            && let Some(stable) = random.stable
        {
            let waits = if fired == FireResult::Pending { WRITE_TIMEOUT } else { Duration::ZERO };
            let lasts = duration(drawn.lasts) + duration(stable) + waits;
            self.faults[fault_id].stable_until = world.now() + lasts;
        }
        self.draws[draw] = drawn;
        fired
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

    fn inject_random(
        &mut self,
        ChosenFault { effect, bodies }: ChosenFault,
        draw: &mut Draw,
        firing: &Firing,
        world: &mut World,
    ) -> FireResult {
        let (text, fired) = match effect {
            ChosenEffect::Holds(target) => {
                (target.text.clone(), self.hold_target(firing, target, world))
            }
            ChosenEffect::ClockStep { host, by_ns } => {
                let text = format!("{} {host}", describe_clock(ClockFault::Step(by_ns)));
                (text, step_clocks(by_ns, &[host], world))
            }
            ChosenEffect::Reset(target) => (target.text.clone(), target.fire(world)),
            ChosenEffect::NewAddress(target) => {
                let text = target.text.clone() + NEW_ADDRESS;
                (text, self.take_down(firing, target, RestartAddress::New, world))
            }
            ChosenEffect::SwizzleClog(hosts) => {
                let text = format!("swizzle-clog {}", list(&hosts));
                (text, self.swizzle(&hosts, draw.lasts, &mut draw.rng, world))
            }
        };
        if fired != FireResult::NoEffect {
            self.record_decision(draw, firing, bodies, world);
        }
        // Pending faults are reported when they take effect.
        if matches!(fired, FireResult::Effective | FireResult::CountedLater) {
            self.report_random(firing, &text, world);
        }
        fired
    }

    /// Adds a random fault to the list that `run` prints.
    pub(super) fn report_random(&mut self, firing: &Firing, text: &str, world: &World) {
        if firing.is_random {
            let for_how_long =
                firing.lasts.map(|time| format!(" for {}", time.approximate())).unwrap_or_default();
            self.drawn.push(format!("{text} at {}{for_how_long}", world.now()));
        }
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
