//! Faults of clocks. Each host has two: the wall clock, which may be set, and the monotonic one, on
//! which timers run and which never jumps.

use seedbed_terms::Strain;

use super::kind::{Area, FaultKind, fault};
use crate::json::words;
use crate::selector::Targets;
use crate::units::{Drift, Nanos, SignedNanos};
use crate::validate::At;

const AREA: Area = Area::Clocks;

/// Every protocol has to live with a clock that is off by so much: NTP gives up beyond (RFC 5905).
const GOOD_DRIFT_PPM: i64 = 500;

fault! {
    /// Moves the wall clock of hosts by so much, once and for good: timers do not notice. A clock
    /// with `uncertainty` is set right at its next poll.
    pub struct ClockStep {
        /// Which hosts.
        select: Targets,
        /// How far: backwards if negative.
        by: SignedNanos,
    }
    models: "A time server that is wrong, an administrator who sets the time, a virtual machine \
             that wakes up (Jepsen's clock nemesis: bump).",
    example: r#"{ "clock_step": { "at": "2s", "select": "leader", "by": "-500ms" } }"#,
    evidence: "`faults.clock_step` counts; the trace says whose clock moved, and by how much.",
    strain: Strain::Clocks,
}

impl FaultKind for ClockStep {
    fn check(&self, at: &At<'_>) {
        at.key("by").refuse(self.by.0 == 0, "a step of nothing has no effect");
    }
}

fault! {
    /// Lets both clocks of hosts run faster or slower, and their timers with them. What they have
    /// gained or lost stays when it ends.
    pub struct ClockDrift {
        /// Which hosts.
        select: Targets,
        /// How much faster, beside the host's own drift; slower if negative.
        drift: Drift,
    }
    lasts: "How long; until a heal if absent.",
    models: "A bad or hot oscillator. Quartz is good for some 20 ppm, Spanner reckons with 200 ppm \
             (Corbett et al. 2012, section 3); much more is a broken clock.",
    example: r#"{ "clock_drift": { "at": "2s", "select": "follower", "drift": "300000ppm", "for":
        "2s" } }"#,
    evidence: "`faults.clock_drift` counts; the trace says since when, and timers of the host fire \
               early or late.",
    strain: Strain::Clocks,
}

impl FaultKind for ClockDrift {
    fn strain(&self) -> Option<Strain> {
        (self.drift.ppm.abs() > GOOD_DRIFT_PPM).then_some(Strain::Clocks)
    }

    fn check(&self, at: &At<'_>) {
        at.key("drift").refuse(self.drift.ppm == 0, "a drift of nothing has no effect");
    }
}

fault! {
    /// Lets the wall clock of hosts jump to and fro: off for one period, right for the next.
    pub struct ClockStrobe {
        /// Which hosts.
        select: Targets,
        /// How far it jumps: backwards first if negative.
        by: SignedNanos,
        /// The time from one jump to the next.
        #[range("1ns..87600h", usual = "1ms..1min")]
        period: Nanos,
    }
    lasts: "How long; until a heal if absent.",
    models: "Two time servers that disagree, or a broken time daemon (Jepsen's clock nemesis: \
             strobe).",
    example: r#"{ "clock_strobe": { "at": "2s", "select": "all", "by": "200ms", "period": "10ms",
        "for": "2s" } }"#,
    evidence: "`faults.clock_strobe` counts; the trace says since when.",
    strain: Strain::Clocks,
}

impl FaultKind for ClockStrobe {
    fn check(&self, at: &At<'_>) {
        at.key("by").refuse(self.by.0 == 0, "a jump of nothing has no effect");
        let at = at.key("period");
        let is_too_long = self.duration.is_some_and(|lasts| lasts < self.period);
        at.refuse(is_too_long, "it never jumps back: the period is above `for`");
    }
}

fault! {
    /// Stops the clocks of hosts. They go on from where they stopped.
    pub struct ClockFreeze {
        /// Which hosts.
        select: Targets,
        /// Which clocks: with both, no timer fires.
        clock: WhichClocks = WhichClocks::default(),
    }
    lasts: "How long; until a heal if absent.",
    models: "A virtual machine whose clock stands still while it runs, a hung time source. With \
             both clocks no timer fires: an election is never called, a lease never expires.",
    example: r#"{ "clock_freeze": { "at": "2s", "select": "leader", "for": "1s" } }"#,
    evidence: "`faults.clock_freeze` counts; no timer of the host fires between the two lines of \
               the trace.",
    strain: Strain::Clocks,
}

impl FaultKind for ClockFreeze {}

words! {
    /// Which clocks of a host stand still.
    pub enum WhichClocks default Both {
        /// The wall clock and the monotonic clock.
        Both = "both",
        /// The wall clock only: timers go on.
        Wall = "wall",
    }
}
