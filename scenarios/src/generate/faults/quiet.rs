//! Generates the quiet periods, and lets long faults continue after them.

use crate::format::generate::draw_between;
use crate::format::{FaultKind, FaultSpec, Nanos, QuietPeriod};
use crate::generate::pace::Pace;
use crate::generate::{Draft, pick};

/// Some bugs need a long series of faults without a break.
const PERIOD_COUNTS: [u64; 8] = [0, 0, 1, 1, 1, 1, 2, 3];
/// These kinds set the conditions under which the other faults strike.
const BACKGROUND_KINDS: [FaultKind; 6] = [
    FaultKind::Delay,
    FaultKind::Loss,
    FaultKind::Reorder,
    FaultKind::Duplicate,
    FaultKind::Bandwidth,
    FaultKind::DiskSlow,
];

impl Draft<'_> {
    /// The value of `quiet_periods`, in order of time.
    pub(in crate::generate) fn quiet_periods(&self) -> Vec<QuietPeriod> {
        let mut rng = self.streams.open("quiet periods");
        let Pace { faults_from, heal_at, long_outage, .. } = self.pace;
        let (span, count) = (heal_at - faults_from, pick(&mut rng, &PERIOD_COUNTS));
        let mut periods = Vec::new();
        for _ in 0..count {
            let mut at = faults_from + span / 100 * rng.range(15..100);
            if let Some(outage) = long_outage.filter(|outage| outage.at.0 < at) {
                at = at.max(outage.at.0 + outage.duration.0).min(heal_at - 1);
            }
            let duration = draw_between(&mut rng, span / 10, span / 4) / count;
            periods.push(QuietPeriod { at: Nanos(at), duration: Nanos(duration.max(1)) });
        }
        // The faults then meet a system that has been running for long.
        if let Some(duration) = self.regime.long_calm {
            periods.push(QuietPeriod { at: Nanos(faults_from), duration: Nanos(duration) });
        }
        periods.sort_by_key(|period| period.at);
        periods.dedup_by_key(|period| period.at);
        periods
    }
}

/// A quiet period ends each fault. This cuts a long one into a part for each stretch of faults.
pub(super) fn split_at(periods: &[QuietPeriod], mut fault: FaultSpec) -> Vec<FaultSpec> {
    let start = fault.common().and_then(|common| common.at);
    let Some(Nanos(mut start)) = start.filter(|_| BACKGROUND_KINDS.contains(&fault.kind())) else {
        return vec![fault];
    };
    let end = fault.duration().map(|duration| start + duration.0);
    let mut parts = Vec::new();
    for &QuietPeriod { at: Nanos(cut), .. } in periods {
        if start < cut && end.is_none_or(|end| cut < end) {
            let mut part = fault.clone();
            part.set_duration(Nanos(cut - start));
            parts.push(part);
            start = cut;
            fault.set_time(Nanos(cut));
        }
    }
    if let Some(end) = end {
        fault.set_duration(Nanos(end - start));
    }
    parts.push(fault);
    parts
}

#[test]
fn the_parts_of_a_fault_end_when_the_whole_would_have() {
    let loss = |at: &str, duration: &str| -> FaultSpec {
        let fault = serde_json::json!({ "loss": { "chance": "5%", "at": at, "for": duration } });
        serde_json::from_value(fault).unwrap()
    };
    let period = QuietPeriod { at: Nanos(3_000_000_000), duration: Nanos(1_000_000_000) };
    assert_eq!(split_at(&[period], loss("1s", "7s")), [loss("1s", "2s"), loss("3s", "5s")]);
}
