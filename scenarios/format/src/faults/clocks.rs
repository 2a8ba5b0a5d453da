//! Clock faults. Each host has a wall clock, which can jump, and a monotonic clock, which drives
//! timers and never jumps.

use seedbed_interface::FaultClass;
use serde::{Deserialize, Serialize};

use super::RandomKind;
use super::check::FieldCursor;
use super::declare::{Area, FaultSettings, fault};
use super::neutral::NeutralValue;
use crate::schema::derive::*;
use crate::selector::Targets;
use crate::units::{Drift, Nanos, SignedNanos};

const AREA: Area = Area::Clocks;

/// The largest drift that `random` chooses.
const RANDOM_DRIFT_PPM_MAX: u32 = 409_600;

fault! {
    /// Steps the wall clock of hosts once, permanently. Timers are not affected. A clock with
    /// `uncertainty` is corrected at its next poll.
    pub struct ClockStep {
        /// The affected hosts.
        pub select: Targets,
        /// The size of the step. A negative value steps backwards.
        pub by: SignedNanos,
    }
    models: "A wrong time server, a manual clock change, or a resumed virtual machine (Jepsen's \
         clock nemesis: bump).",
    example: r#"{ "clock_step": { "at": "2s", "select": "leader", "by": "-500ms" } }"#,
    evidence: "The counter `faults.clock_step`. The trace shows the host and the size of the step.",
    fault_class: Some(FaultClass::WallClock),
    traits: {
        shrinkable_lists: &["select"],
        random: Some(RandomKind::ClockStep),
        weight: 2,
        is_instant: true,
        must_meet_work: true,
    },
    neutral: |fault| NeutralValue::when(fault.by.0 == 0, &["by"], "`by` must not be 0"),
}

impl FaultSettings for ClockStep {}

fault! {
    /// Makes the wall clock, monotonic clock and timers of hosts run faster or slower. The
    /// accumulated offset remains when the fault ends.
    pub struct ClockDrift {
        /// The affected hosts.
        pub select: Targets,
        /// The drift added to the host's own. A negative value slows the clocks.
        pub drift: Drift,
    }
    lasts: "The duration. By default the fault lasts until a heal.",
    models: "A faulty or overheated oscillator. Quartz drifts by about 20 ppm, and Spanner \
         assumes 200 ppm (Corbett et al. 2012, section 3). Much larger values model a broken \
         clock.",
    example: r#"{ "clock_drift": { "at": "2s", "select": "follower", "drift": "300000ppm", "for":
        "2s" } }"#,
    evidence: "The counter `faults.clock_drift`. The trace shows the start, and the host's \
         timers fire early or late.",
    fault_class: Some(FaultClass::Drift { ppm: RANDOM_DRIFT_PPM_MAX }),
    traits: {
        shrinkable_lists: &["select"],
        random: Some(RandomKind::ClockDrift),
        weight: 1,
        must_meet_work: true,
    },
    neutral: |fault| NeutralValue::when(fault.drift.ppm == 0, &["drift"], "`drift` must not be 0"),
}

impl FaultSettings for ClockDrift {
    fn fault_class(&self) -> Option<FaultClass> {
        Some(FaultClass::drift(self.drift.ppm))
    }
}

fault! {
    /// Makes the wall clock of hosts jump back and forth: wrong for one period, correct for the
    /// next.
    pub struct ClockStrobe {
        /// The affected hosts.
        pub select: Targets,
        /// The size of each jump. With a negative value, the first jump is backwards.
        pub by: SignedNanos,
        /// The time from one jump to the next.
        #[schemars(extend("range" = Ranges { valid: "1ns..87600h", usual: "1ms..1min" }))]
        pub period: Nanos,
    }
    lasts: "The duration. By default the fault lasts until a heal.",
    models: "Two time servers that disagree, or a broken time daemon (Jepsen's clock nemesis: \
             strobe).",
    example: r#"{ "clock_strobe": { "at": "2s", "select": "all", "by": "200ms", "period": "10ms",
        "for": "2s" } }"#,
    evidence: "The counter `faults.clock_strobe`. The trace shows the start.",
    fault_class: Some(FaultClass::WallClock),
    traits: {
        shrinkable_lists: &["select"],
        random: Some(RandomKind::ClockStrobe),
        weight: 1,
        must_meet_work: true,
    },
    neutral: |fault| NeutralValue::when(fault.by.0 == 0, &["by"], "`by` must not be 0"),
}

impl FaultSettings for ClockStrobe {
    fn check(&self, at: &FieldCursor<'_>) {
        let at = at.key("period");
        let is_too_long = self.duration.is_some_and(|lasts| lasts < self.period);
        at.error_if(is_too_long, "`period` must be at most `for`, or the clock never jumps back");
    }
}

fault! {
    /// Freezes the clocks of hosts. They later resume from the frozen value.
    pub struct ClockFreeze {
        /// The affected hosts.
        pub select: Targets,
        /// The clocks to freeze. With `both`, no timer fires.
        #[serde(default)]
        pub clock: WhichClocks,
    }
    lasts: "The duration. By default the fault lasts until a heal.",
    models: "A hung time source, or a running virtual machine whose clock has stopped. If both \
         clocks freeze, no election starts and no lease expires on the host.",
    example: r#"{ "clock_freeze": { "at": "2s", "select": "leader", "for": "1s" } }"#,
    evidence: "The counter `faults.clock_freeze`. The trace shows no timer on the host during \
         the freeze.",
    fault_class: Some(FaultClass::FROZEN_CLOCKS),
    traits: {
        shrinkable_lists: &["select"],
        random: Some(RandomKind::ClockFreeze),
        weight: 1,
        must_meet_work: true,
    },
}

impl FaultSettings for ClockFreeze {
    fn fault_class(&self) -> Option<FaultClass> {
        Some(match self.clock {
            WhichClocks::Both => FaultClass::FROZEN_CLOCKS,
            WhichClocks::Wall => FaultClass::WallClock,
        })
    }
}

/// The clocks to freeze.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum WhichClocks {
    /// The wall clock and the monotonic clock.
    #[default]
    Both,
    /// Only the wall clock. Timers keep running.
    Wall,
}
