//! [`RandomFaults`]: faults that each seed chooses.

use std::ops::RangeInclusive;
use std::time::Duration;

use seedbed_format::{CrashLoss, CrashMoment, FaultKind, RandomKind};
use serde_json::json;

use super::fault::{Fault, InjectedFault, positive, time_range, victims};
use super::sim::{Hosts, Sim};

/// Faults whose kinds, times and hosts each seed chooses. Pass them to [`Sim::inject`].
///
/// The faults are densest at the start, so that they also reach a short test. [`Sim::heal`] ends
/// them. Before a test reports a failure, it removes those that the failure does not need.
#[derive(Clone, Debug)]
#[must_use = "pass the faults to `sim.inject`"]
pub struct RandomFaults(Fault);

impl RandomFaults {
    /// From 4 to 12 crashes, pauses, partitions, clogs, losses and delays in the next 10 s. Each
    /// lasts from 10 ms to 1 s, and affects hosts of [`Sim::host`] or the network.
    pub fn new() -> RandomFaults {
        use RandomKind::{Clog, Crash, Delay, Loss, Partition, Pause};
        RandomFaults(Fault::new(FaultKind::Random, json!({ "from": "0s" })))
            .kinds([Crash, Pause, Partition, Clog, Loss, Delay])
            .during(Duration::from_secs(10))
            .count(4..=12)
            .lasting(Duration::from_millis(10)..=Duration::from_secs(1))
    }

    /// Sets the kinds to choose from.
    #[track_caller]
    pub fn kinds(self, kinds: impl IntoIterator<Item = RandomKind>) -> RandomFaults {
        let kinds: Vec<RandomKind> = kinds.into_iter().collect();
        assert!(!kinds.is_empty(), "`kinds` must name at least one kind");
        RandomFaults(self.0.with("kinds", json!(kinds)))
    }

    /// Sets the losses from which a crash chooses. The default is `Torn` and `Nothing`.
    #[track_caller]
    pub fn losing(self, losses: impl IntoIterator<Item = CrashLoss>) -> RandomFaults {
        let losses = Vec::from_iter(losses);
        assert!(!losses.is_empty(), "`losing` must name at least one loss");
        let erases = losses.contains(&CrashLoss::Everything);
        assert!(!erases, "a random crash cannot erase the disk: use `Fault::crash`");
        RandomFaults(self.0.with("lose", json!(losses)))
    }

    /// Sets the moments for which half of the crashes wait. The default is `Write` and `Disk`.
    pub fn at(self, moments: impl IntoIterator<Item = CrashMoment>) -> RandomFaults {
        RandomFaults(self.0.with("in", json!(Vec::from_iter(moments))))
    }

    /// Sets the hosts to choose from.
    #[track_caller]
    pub fn on(self, hosts: impl Hosts) -> RandomFaults {
        RandomFaults(self.0.with("select", victims(&hosts)))
    }

    /// Sets the time within which the faults are due.
    #[track_caller]
    pub fn during(self, duration: Duration) -> RandomFaults {
        RandomFaults(self.0.with("until", positive(duration)))
    }

    /// Sets the number of faults.
    #[track_caller]
    pub fn count(self, range: RangeInclusive<u16>) -> RandomFaults {
        let is_valid = !range.is_empty() && *range.start() > 0;
        assert!(is_valid, "invalid count {range:?}: use an ascending range from 1 or more");
        RandomFaults(self.0.with("times", json!([range.start(), range.end()])))
    }

    /// Sets the duration of each fault.
    #[track_caller]
    pub fn lasting(self, range: RangeInclusive<Duration>) -> RandomFaults {
        RandomFaults(self.0.with("for", time_range(range)))
    }
}

impl Default for RandomFaults {
    fn default() -> RandomFaults {
        RandomFaults::new()
    }
}

impl From<RandomFaults> for Fault {
    fn from(random: RandomFaults) -> Fault {
        random.0
    }
}

impl Sim {
    /// Starts the faults of [`RandomFaults::new`].
    #[track_caller]
    pub fn random_faults(self) -> InjectedFault {
        self.inject(RandomFaults::new())
    }
}
