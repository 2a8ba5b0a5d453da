//! Generates load, distance and length.
//!
//! In a usual seed, little happens within one round trip, all hosts are equally far apart, and the
//! run is over after a few dozen timeouts. That hides every bug that needs a full queue, a host
//! that always lags, or a large count. The other regimes are expensive, so each gets a few seeds.
//!
//! A regime either keeps the faults of its seed, or is *steady*. A steady run has no faults, and
//! hardware that no load saturates. It is one long quiet period, which `steady-progress` can judge.

use seedbed_sim::Rng;
use serde_json::{Value, json};

use super::pace::Pace;
use super::{Draft, pick};
use crate::format::generate::draw_between;
use crate::format::{Nanos, QuietPeriod, Silence};

/// The least and the most clients of a crowd.
const CROWD: (u64, u64) = (150, 400);
/// The clients of a busy run. Each sends its next operation at once, so few are enough.
const BUSY_CLIENTS: (u64, u64) = (2, 6);
/// The least and the most operations of a steady crowd, and of a busy run.
const CROWD_OPERATIONS: (u64, u64) = (1_200, 2_500);
const BUSY_OPERATIONS: (u64, u64) = (600, 1_500);
/// The length of a long calm period, in shortest periods of a cluster of up to five hosts.
const LONG_PERIODS: (u64, u64) = (1_000, 4_000);
/// With `steady-progress`, a protocol promises to work if a message takes this share of its bound.
const TRIPS_PER_BOUND: u64 = 90;
/// Any protocol works if a message takes this share of its shortest period or timeout.
const TRIPS_PER_PERIOD: u64 = 3;
/// A distant host is this many times as far away as the others.
const DISTANCE_FACTORS: (u64, u64) = (10, 30);
/// In a steady run, a sync takes the latency of a message divided by this number, for each client.
/// All of them can then wait for a sync of their own without a noticeable queue.
const SYNCS_PER_LATENCY: u64 = 2;
/// An operation takes about this many one-way trips: to a host, to its peers, and back.
const TRIPS_PER_OPERATION: u64 = 4;

/// How many operations are in flight.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Load {
    /// A few clients with a modest rate.
    #[default]
    Light,
    /// A few clients that never pause.
    Busy,
    /// Hundreds of clients.
    Crowd,
}

/// The ways in which a seed differs from a usual one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Traits {
    load: Load,
    is_distant: bool,
    is_long: bool,
    is_steady: bool,
}

const USUAL: Traits =
    Traits { load: Load::Light, is_distant: false, is_long: false, is_steady: false };
const STEADY: Traits = Traits { is_steady: true, ..USUAL };

/// The regimes, each with its chances in 200. All other seeds are usual.
const REGIMES: [(u64, Traits); 9] = [
    (12, Traits { is_distant: true, ..USUAL }),
    (2, Traits { load: Load::Crowd, ..USUAL }),
    (1, Traits { load: Load::Crowd, is_distant: true, ..USUAL }),
    (1, Traits { is_long: true, ..USUAL }),
    (5, Traits { load: Load::Crowd, ..STEADY }),
    (1, Traits { load: Load::Crowd, is_distant: true, ..STEADY }),
    (2, Traits { is_long: true, ..STEADY }),
    (1, Traits { is_long: true, is_distant: true, ..STEADY }),
    (14, Traits { load: Load::Busy, is_distant: true, ..STEADY }),
];

/// The load, the distances and the length of one scenario. Times are in nanoseconds.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Regime {
    pub(super) load: Load,
    /// The clients of all loaded workloads together.
    pub(super) clients: u64,
    /// The mean latency between a distant host and the others.
    far: Option<u64>,
    /// In a steady run, the mean latency of all other links.
    near: Option<u64>,
    /// The length of a long calm period.
    pub(super) long_calm: Option<u64>,
    /// In a steady run, the period in which the clients work.
    pub(super) steady: Option<QuietPeriod>,
}

/// What a protocol and its scenario leave to the regime.
pub(super) struct RegimeScope {
    pub(super) hosts: usize,
    /// Whether some workload suits many clients.
    pub(super) has_crowds: bool,
    /// Whether the protocol tolerates slow links.
    pub(super) allows_distance: bool,
    /// Whether it guarantees `steady-progress`.
    pub(super) promises_steady_progress: bool,
    /// Whether the scenario can do without faults. A spare host, for example, joins by one.
    pub(super) allows_steady: bool,
}

impl Regime {
    pub(super) fn generate(pace: &Pace, scope: &RegimeScope, rng: &mut Rng) -> Regime {
        let traits = choose_traits(scope, rng);
        let mut regime = Regime { load: traits.load, ..Regime::default() };
        regime.clients = match traits.load {
            Load::Light => 0,
            Load::Busy => rng.range(BUSY_CLIENTS.0..BUSY_CLIENTS.1 + 1),
            Load::Crowd => rng.range(CROWD.0..CROWD.1 + 1),
        };
        let mut longest = pace.shortest / TRIPS_PER_PERIOD;
        if scope.promises_steady_progress {
            longest = longest.max(pace.bound / TRIPS_PER_BOUND);
        }
        // Only slow messages keep a crowd in flight at a modest cost.
        if traits.is_distant {
            let far = draw_between(rng, longest / 2, longest);
            let factors = if traits.load == Load::Crowd { (2, 4) } else { DISTANCE_FACTORS };
            let near = far / draw_between(rng, factors.0, factors.1);
            regime.far = Some(far);
            regime.near = traits.is_steady.then_some(near);
        } else if traits.is_steady {
            regime.near = Some(if traits.load == Load::Crowd { longest } else { longest / 20 });
        }
        if traits.is_long {
            let periods = draw_between(rng, LONG_PERIODS.0, LONG_PERIODS.1);
            let periods = periods * 5 / scope.hosts.max(5) as u64;
            regime.long_calm = Some(pace.shortest.saturating_mul(periods).max(pace.bound));
        }
        if traits.is_steady {
            let duration = Nanos(regime.steady_length(pace, rng).max(1));
            regime.steady =
                Some(QuietPeriod { at: Nanos(pace.warm_up + pace.bound / 5), duration });
        }
        regime
    }

    /// Clients that never pause work until they have had time for their operations.
    fn steady_length(&self, pace: &Pace, rng: &mut Rng) -> u64 {
        let (least, most) = match self.load {
            Load::Light => return self.long_calm.unwrap_or(pace.bound),
            Load::Busy => BUSY_OPERATIONS,
            Load::Crowd => CROWD_OPERATIONS,
        };
        let latency = TRIPS_PER_OPERATION * self.near.unwrap_or(0);
        (latency * draw_between(rng, least, most) / self.clients).min(pace.bound / 2)
    }

    /// The time for which the clients of a run with this `pace` work.
    pub(super) fn length(&self, pace: &Pace) -> u64 {
        match self.steady {
            Some(period) => period.duration.0,
            None => pace.heal_at + self.long_calm.unwrap_or(0),
        }
    }

    /// Clients without a rate would spin until the system is up.
    pub(super) fn initial_silence(&self) -> Option<Silence> {
        let period = self.steady.filter(|_| self.load != Load::Light)?;
        Some(Silence { at: Nanos::ZERO, duration: period.at })
    }

    /// The latency of the network in a steady run.
    pub(super) fn latency(&self, pace: &Pace) -> Option<Value> {
        self.near.map(|near| steady_latency(near, pace))
    }

    /// The longest time of a sync in a steady run.
    pub(super) fn sync(&self) -> Option<u64> {
        Some(self.near? / SYNCS_PER_LATENCY / self.clients.max(1))
    }

    /// A sentence for the scenario's `about`, after a space. Empty for a usual seed.
    pub(super) fn describe(&self) -> String {
        let parts = [
            (self.load == Load::Crowd, "hundreds of clients"),
            (self.load == Load::Busy, "clients that never pause"),
            (self.far.is_some(), "distant hosts"),
            (self.long_calm.is_some(), "a long calm period"),
            (self.steady.is_some(), "no faults"),
        ];
        let names = Vec::from_iter(parts.iter().filter(|(has, _)| *has).map(|(_, name)| *name));
        if names.is_empty() { String::new() } else { format!(" It has {}.", names.join(", ")) }
    }
}

/// Draws a regime, and removes the traits that the scope does not allow.
fn choose_traits(scope: &RegimeScope, rng: &mut Rng) -> Traits {
    let mut ticket = rng.below(200);
    let mut traits = USUAL;
    for (chances, candidate) in REGIMES {
        if ticket < chances {
            traits = candidate;
            break;
        }
        ticket -= chances;
    }
    traits.is_distant &= scope.allows_distance && scope.hosts > 1;
    traits.is_steady &= scope.allows_steady;
    let needs_steady = traits.load == Load::Busy;
    if !scope.has_crowds || (needs_steady && !traits.is_steady) {
        traits.load = Load::Light;
    }
    // Without load or length, a run without faults would test little.
    traits.is_steady &= traits.load != Load::Light || traits.is_long;
    traits
}

impl Draft<'_> {
    /// Entries of `network.links` that move one host, or a minority, away from the others.
    pub(super) fn distant_links(&self) -> Vec<Value> {
        let Some(far) = self.regime.far else { return Vec::new() };
        let mut rng = self.streams.open("distant hosts");
        let mut near = self.hosts.clone();
        rng.shuffle(&mut near);
        let count = pick(&mut rng, &[1, 1, (near.len() - 1) / 2]).max(1);
        let distant = near.split_off(near.len() - count);
        let latency = steady_latency(far, &self.pace);
        let there = json!({ "from": near, "to": distant, "latency": latency });
        let back = json!({ "from": distant, "to": near, "latency": latency });
        // A route may be slow in one direction only.
        match rng.below(12) {
            0 => vec![there],
            1 => vec![back],
            _ => vec![there, back],
        }
    }
}

/// A latency that varies too little to look like a failure.
fn steady_latency(mean: u64, pace: &Pace) -> Value {
    let jitter = (mean / 4).min(pace.shortest / 8);
    json!({ "uniform": [Nanos(mean - jitter), Nanos(mean + jitter)] })
}
