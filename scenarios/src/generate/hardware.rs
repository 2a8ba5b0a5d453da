//! Generates base settings near the limits of the contract: wrong clocks, slow disks, thin links.
//!
//! Unlike faults, they last beyond the heal. If they keep a correct protocol from working, the run
//! is too slow, and does not fail.

use seedbed_interface::FaultClass;
use seedbed_sim::Rng;
use serde_json::{Value, json};

use super::regime::Load;
use super::scope::FaultScope;
use super::{Draft, chance, pick};
use crate::format::generate::{Magnitude, MagnitudeUnit, draw_between};
use crate::format::{Bandwidth, Drift, FaultKind, Nanos, RandomKind, SignedNanos};

/// No base drift exceeds this, even if the protocol tolerates more.
const DRIFT_PPM_MAX: u32 = 100_000;
/// Values of this size are large. Thin links also count any smaller message as this size.
const LARGE_BYTES: u64 = 512;

impl Draft<'_> {
    /// Entries of `hosts` that give the clocks offsets and drifts.
    pub(super) fn wrong_clocks(&self, scope: &FaultScope) -> Vec<Value> {
        let mut rng = self.streams.open("clocks");
        let has_offsets = scope.allows(RandomKind::ClockStep) && chance(&mut rng, 1, 3);
        // A protocol with a tight limit relies on it, and gets no random drift.
        let sixths = if scope.allows(RandomKind::ClockDrift) { 1 } else { 4 };
        let has_drifts = !scope.omits(RandomKind::ClockDrift) && chance(&mut rng, sixths, 6);
        let drift_max = self.base_drift_max(scope);

        let mut settings = Vec::new();
        for host in self.hosts.iter().filter(|_| has_offsets || has_drifts) {
            let mut clock = json!({});
            if has_offsets {
                let offset = draw_between(&mut rng, 0, self.pace.bound);
                clock["offset"] = json!(SignedNanos(with_any_sign(offset, &mut rng)));
            }
            if has_drifts {
                // A margin fails first between the fastest clock and the slowest one.
                let is_extreme = chance(&mut rng, 3, 4);
                let ppm = if is_extreme { drift_max } else { draw_between(&mut rng, 0, drift_max) };
                clock["drift"] = json!(Drift { ppm: with_any_sign(ppm, &mut rng) });
            }
            settings.push(json!({ "select": host, "clock": clock }));
        }
        settings
    }

    /// In parts per million. A random drift adds to the base drift, so it needs room.
    fn base_drift_max(&self, scope: &FaultScope) -> u64 {
        let mut most = self.contract.tolerance.clocks.drift_ppm;
        if scope.allows(RandomKind::ClockDrift)
            && let Some(FaultClass::Drift { ppm }) = FaultKind::ClockDrift.fault_class()
        {
            most -= ppm;
        }
        most.min(DRIFT_PPM_MAX).into()
    }

    /// An entry of `hosts` for one disk or all, whose syncs take longer than a round trip.
    pub(super) fn slow_disks(&self, scope: &FaultScope) -> Option<Value> {
        let mut rng = self.streams.open("slow base disks");
        if !scope.allows(RandomKind::DiskSlow) || !chance(&mut rng, 1, 6) {
            return None;
        }
        let shortest = self.pace.shortest;
        let (select, slowest) = if chance(&mut rng, 1, 3) {
            ("all".to_owned(), shortest / 2)
        } else {
            (pick(&mut rng, &self.hosts), shortest)
        };
        let sync = draw_between(&mut rng, shortest / 5, slowest);
        let latency = json!({ "uniform": [Nanos(sync / 4), Nanos(sync)] });
        Some(json!({ "select": select, "disk": { "latency": latency } }))
    }

    /// An entry of `network.links`: the links to one host, or between all, have little bandwidth.
    pub(super) fn thin_links(&self, scope: &FaultScope, value_bytes: u64) -> Option<Value> {
        let mut rng = self.streams.open("thin base links");
        // A thin link matters most with large values, so that combination gets more seeds.
        let ninths = if value_bytes > LARGE_BYTES { 3 } else { 1 };
        let is_possible = scope.allows(RandomKind::Bandwidth) && self.hosts.len() > 1;
        // A crowd would saturate such a link for good, in a long run that ends as too slow.
        if !is_possible || self.regime.load == Load::Crowd || !chance(&mut rng, ninths, 9) {
            return None;
        }
        // One value takes a part of the shortest period, so a batch can outlast a timeout.
        let time = draw_between(&mut rng, self.pace.shortest / 50, self.pace.shortest / 3);
        let to =
            if chance(&mut rng, 1, 2) { "all".to_owned() } else { pick(&mut rng, &self.hosts) };
        Some(json!({ "from": "all", "to": to, "bandwidth": bandwidth_for(value_bytes, time) }))
    }
}

/// The bandwidth at which a value takes `time_ns`, in whole kilobits per second.
pub(super) fn bandwidth_for(value_bytes: u64, time_ns: u64) -> Bandwidth {
    let kilobits = value_bytes.max(LARGE_BYTES).saturating_mul(8_000_000) / time_ns.max(1);
    Bandwidth(kilobits.clamp(1, 1_000_000_000) * 1_000)
}

/// The largest size anywhere in these options, in bytes.
pub(super) fn largest_size(options: &Value) -> u64 {
    let size = match options {
        Value::Array(items) => items.iter().map(largest_size).max(),
        Value::Object(fields) => fields.values().map(largest_size).max(),
        other => {
            let size = Magnitude::parse(other).filter(|size| size.unit == MagnitudeUnit::Size);
            size.map(|size| size.amount)
        }
    };
    size.unwrap_or(0)
}

pub(super) fn with_any_sign(amount: u64, rng: &mut Rng) -> i64 {
    let amount = i64::try_from(amount).unwrap_or(i64::MAX);
    if chance(rng, 1, 2) { amount } else { -amount }
}
