//! The time scale of a generated scenario.
//!
//! One protocol reacts within milliseconds and another within minutes. So every generated time is a
//! multiple of the protocol's bounds, or of one of its options.

use seedbed_interface::AnyParams;
use seedbed_sim::Rng;

use super::{chance, pick};
use crate::format::Nanos;
use crate::format::generate::draw_between;

const MILLISECOND: u64 = 1_000_000;
/// The cost of options is estimated for this many hosts.
pub(super) const TYPICAL_HOSTS: usize = 5;
/// Options with at most this cost are always acceptable.
const COST_MAX: u64 = 600;
/// A long period outlasts an option of up to this many shortest periods, even if that exceeds the
/// protocol's bound. Longer ones would make the run too slow.
const PERIODS_MAX: u64 = 400;

/// The times of one scenario, in nanoseconds.
#[derive(Clone, Copy, Debug)]
pub(super) struct Pace {
    /// The time that the protocol needs to recover, and to do the work of its workloads.
    pub(super) bound: u64,
    /// Its shortest period or timeout. Without faults, messages and syncs take much less.
    pub(super) shortest: u64,
    /// The period or timeout at which the faults of this scenario aim.
    pub(super) scale: u64,
    /// The time that the protocol has declared for its start.
    pub(super) warm_up: u64,
    /// The time of the earliest fault.
    pub(super) faults_from: u64,
    /// Invariant: `faults_from < heal_at`.
    pub(super) heal_at: u64,
    pub(super) long_outage: Option<LongPeriod>,
}

/// A period that outlasts one of the protocol's longer timeouts.
#[derive(Clone, Copy, Debug)]
pub(super) struct LongPeriod {
    pub(super) at: Nanos,
    pub(super) duration: Nanos,
}

impl Pace {
    /// `times` are the protocol's options that are times. `heal_at` is that of the scenario.
    pub(super) fn generate(
        bound: u64,
        times: &[u64],
        heal_at: Option<Nanos>,
        rng: &mut Rng,
    ) -> Pace {
        let shortest = shortest_of(times, bound);
        let mut scales: Vec<u64> = times.to_vec();
        scales.retain(|time| (shortest..=bound).contains(time));
        scales.push(bound / 16);
        let scale = pick(rng, &scales);

        let length = draw_between(rng, 10 * scale, 60 * scale).clamp(bound / 4, 2 * bound);
        let heal_at = heal_at.map_or(length, |given| given.0).max(2);
        // Most runs begin calmly, so that clients store something that faults can lose.
        let earliest = if chance(rng, 1, 8) { 0 } else { heal_at / 12 };
        let faults_from = draw_between(rng, earliest, heal_at / 4);
        assert!(faults_from < heal_at, "faults must start before the heal");
        Pace { bound, shortest, scale, warm_up: 0, faults_from, heal_at, long_outage: None }
    }

    /// Chooses a period, and delays the heal until some time after it.
    pub(super) fn add_long_period(&mut self, times: &[u64], rng: &mut Rng) -> LongPeriod {
        let longest = self.bound.max(PERIODS_MAX * self.shortest);
        let mut expiries = times.to_vec();
        expiries.retain(|time| (self.shortest..=longest).contains(time));
        expiries.push(self.bound / 4);
        // Ordinary faults and the pauses of any workload outlast the short options.
        let expiry = (0..3).map(|_| pick(rng, &expiries)).fold(0, u64::max);
        // A periodic task may need a second period to notice the expiry.
        let length = draw_between(rng, expiry, 2 * expiry + self.shortest);
        let at = draw_between(rng, self.heal_at / 4, self.heal_at / 4 * 3).max(self.faults_from);
        self.heal_at = self.heal_at.max(at + length + self.heal_at / 4);
        LongPeriod { at: Nanos(at), duration: Nanos(length) }
    }
}

pub(super) fn bound_of(params: &dyn AnyParams, hosts: usize) -> u64 {
    let bound = params.contract(hosts).recovery_time();
    // The upper limit keeps all multiples of the bound within the range of a duration.
    let bound = u64::try_from(bound.as_nanos()).unwrap_or(u64::MAX);
    bound.clamp(10 * MILLISECOND, 1_000_000_000 * MILLISECOND)
}

/// Times below a millisecond are resolutions and costs, not periods.
fn shortest_of(times: &[u64], bound: u64) -> u64 {
    let periods = times.iter().copied().filter(|time| *time >= MILLISECOND);
    periods.fold(bound / 50, u64::min)
}

/// Estimates the length of a run with these options, in shortest periods.
pub(super) fn cost(params: &dyn AnyParams, times: &[u64]) -> u64 {
    let bound = bound_of(params, TYPICAL_HOSTS);
    bound / shortest_of(times, bound)
}

/// Whether a scenario may have options with this cost. Most bugs show in short runs, so only a few
/// seeds get expensive ones.
pub(super) fn is_affordable(cost: u64, default_cost: u64, rng: &mut Rng) -> bool {
    let rare_max = default_cost.max(COST_MAX).saturating_mul(2);
    cost <= COST_MAX || (cost <= rare_max && chance(rng, COST_MAX, cost.saturating_mul(2)))
}
