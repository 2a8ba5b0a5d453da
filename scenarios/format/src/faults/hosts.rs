//! Host faults (crash, restart, pause, slow, leave, join), and `heal`.

use seedbed_interface::FaultClass;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::check::{FieldCursor, Requirement};
use super::declare::{Area, FaultSettings, fault};
use super::neutral::NeutralValue;
use super::sockets::RestartAddress;
use super::{FaultKind, RandomKind, Symptom};
use crate::notation::is_default;
use crate::schema::derive::*;
use crate::selector::Targets;
use crate::speed::Speed;
use crate::units::Nanos;

const AREA: Area = Area::Hosts;

fault! {
    /// Crashes hosts. By default the power fails: memory and some unsynced writes are lost, and
    /// peers see only silence. With `"lose": "nothing"`, only the process dies: unsynced writes
    /// stay in the page cache, and peers see their connections end at once.
    pub struct Crash {
        /// The affected hosts.
        pub select: Targets,
        /// The crash model: which unsynced writes are lost. `nothing` is a process crash, and
        /// `everything` erases the whole disk.
        #[serde(default)]
        pub lose: CrashLoss,
        /// Delays the crash until the host reaches this point in its work. The fault waits up to 5
        /// s. By default the host crashes immediately.
        #[serde(rename = "in")]
        pub moment: Option<CrashMoment>,
        /// The message kind for `"in": "send"`. Defaults to any kind.
        pub kind: Option<String>,
        /// Delays the crash until the host's crash point with this number. Each output, blocking
        /// sync and disk operation has a point before it, and each handler call has one at its end.
        /// The count starts at 0 when the first such crash fires. `run --crash-points` writes this
        /// field.
        #[schemars(extend("range" = Ranges {
            valid: "0..1000000000000",
            usual: "0..1000000000000",
        }))]
        #[schemars(extend("written_by" = "run --crash-points"))]
        pub point: Option<u64>,
        /// For `"lose": "reorder"`: loses only these unsynced operations, in place of a random
        /// subset. The latest operation has the number 0. `run --crash-points` writes this field.
        #[schemars(extend("range" = Ranges { valid: "0..1000000000", usual: "0..15" }))]
        #[schemars(extend("written_by" = "run --crash-points"))]
        pub only: Option<Vec<u32>>,
        /// The IP address after the restart. Defaults to `kept`.
        #[serde(default, skip_serializing_if = "is_default")]
        pub address: RestartAddress,
    }
    lasts: "The downtime. By default the host stays down until a restart or a heal.",
    models: "A power failure or kernel panic. `lose: nothing` models `kill -9`, and \
         `lose: everything` a replaced machine. `in` targets the moments at which crashes tend to \
         expose bugs.",
    example: r#"{ "crash": { "at": "2s", "select": "leader", "for": "1s" } }"#,
    evidence: "`messages.host_down`. A power failure that loses writes reaches the milestone \
         `unsynced-data-lost`, and a process crash that leaves some reaches `unsynced-data-kept`.",
    fault_class: Some(FaultClass::Crashes),
    traits: {
        ended_by: &[FaultKind::Heal, FaultKind::Restart],
        symptom: Symptom::Crash,
        shrinkable_lists: &["select"],
        random: Some(RandomKind::Crash),
        weight: 8,
        stops_host: true,
        may_crash_host: true,
        keeps_synchrony: true,
        must_meet_work: true,
    },
}

impl FaultSettings for Crash {
    fn fault_class(&self) -> Option<FaultClass> {
        let blank = self.lose == CrashLoss::Everything;
        Some(if blank { FaultClass::Amnesia } else { FaultClass::Crashes })
    }

    fn check(&self, at: &FieldCursor<'_>) {
        self.address.check(at);
        if self.address == RestartAddress::New && (self.point.is_some() || self.moment.is_some()) {
            let message = "`address` cannot be combined with `in` or `point`";
            at.key("address").key_error(message, Some("move it to a later `restart`"));
        }
        if self.point.is_some() && self.moment.is_some() {
            at.key("point").key_error("`point` cannot be combined with `in`", Some("keep one"));
        }
        if let Some(only) = &self.only {
            let ends = only.iter().min().zip(only.iter().max());
            if self.lose != CrashLoss::Reorder {
                let message = "`only` applies only to reordered writes";
                at.key("only").key_error(message, Some("add `\"lose\": \"reorder\"`"));
            } else if ends.is_some_and(|(lowest, highest)| highest - lowest >= u16::BITS) {
                at.key("only").key_error("the numbers in `only` may differ by at most 15", None);
            }
        }
        if let Some(kind) = &self.kind {
            if self.moment == Some(CrashMoment::Send) {
                at.key("kind").require(Requirement::MessageKind(kind));
            } else {
                let message = "`kind` applies only to a crash after sending a message";
                at.key("kind").key_error(message, Some("add `\"in\": \"send\"`"));
            }
        }
    }
}

fault! {
    /// Restarts hosts that have crashed, stopped or left.
    pub struct Restart {
        /// The affected hosts.
        pub select: Targets,
        /// The state of the disk at boot. Defaults to `kept`.
        #[serde(default, skip_serializing_if = "is_default")]
        pub disk: RestartDisk,
        /// The IP address after the restart. Defaults to `kept`.
        #[serde(default, skip_serializing_if = "is_default")]
        pub address: RestartAddress,
        /// Overrides fields of `params` on these hosts from the restart on.
        pub params: Option<Value>,
    }
    models: "A supervisor or an operator who starts the machine again.",
    example: r#"{ "crash": { "at": "2s", "select": "n1" } }, { "restart": { "at": "3s", "select":
        "n1" } }"#,
    evidence: "The counter `faults.restart`. The trace shows the boot.",
    fault_class: None,
    traits: { ended_by: &[], keeps_synchrony: true },
}

impl FaultSettings for Restart {
    fn check(&self, at: &FieldCursor<'_>) {
        self.address.check(at);
    }

    fn params(&self) -> Option<&Value> {
        self.params.as_ref()
    }

    fn fault_class(&self) -> Option<FaultClass> {
        (self.disk == RestartDisk::Blank).then_some(FaultClass::Amnesia)
    }
}

fault! {
    /// Slows the CPUs of hosts. Handlers take longer, and their messages are sent when they finish.
    /// Disk and network latencies do not change.
    pub struct Slow {
        /// The affected hosts.
        pub select: Targets,
        /// The share of their CPU speed that the hosts keep, at most 100%. At `"10%"`, handlers
        /// take ten times as long. Defaults to 100%. If the protocol reports no CPU time, also set
        /// `handler_time`, here or in `hosts`. Otherwise there is nothing to slow down.
        #[serde(default, skip_serializing_if = "is_default")]
        pub speed: Speed,
        /// Extra time per handler call, added before `speed` is applied. Defaults to 0.
        #[serde(default, skip_serializing_if = "is_default")]
        pub handler_time: Nanos,
    }
    lasts: "The duration. By default the fault lasts until a heal.",
    models: "A throttled, overcommitted or busy CPU. The host works but cannot keep up.",
    example: r#"{ "slow": { "at": "2s", "select": "leader", "handler_time": "5ms",
        "speed": "50%", "for": "1s" } }"#,
    evidence: "`faults.slow` counts the fault once it has delayed a handler. Latencies rise.",
    fault_class: None,
    traits: {
        shrinkable_lists: &["select"],
        random: Some(RandomKind::Slow),
        weight: 1,
        must_meet_work: true,
    },
    neutral: |fault| NeutralValue::when(
        fault.speed == Speed::FULL && fault.handler_time == Nanos::ZERO,
        &["speed", "handler_time"],
        "this fault does not slow the host: set `handler_time` above 0, or `speed` below 100%",
    ),
}

impl FaultSettings for Slow {
    fn check(&self, at: &FieldCursor<'_>) {
        let speed = self.speed;
        if speed > Speed::FULL {
            let message =
                format!("this would make the hosts {speed} times as fast, and not slower");
            let help = format!(
                "write `\"speed\": {}` for hosts that take {speed} times as long; only `cpu` in \
                 `hosts` can make them faster",
                speed.inverse()
            );
            at.key("speed").error_with_help(message, &help);
        }
    }
}

fault! {
    /// Shuts hosts down gracefully. Pending syncs finish and their messages are sent first. A heal
    /// does not bring the hosts back, but `join` and `restart` do.
    pub struct Leave {
        /// The affected hosts.
        pub select: Targets,
    }
    models: "A planned decommissioning: SIGTERM, drain, power off.",
    example: r#"{ "leave": { "at": "2s", "select": "leader" } }"#,
    evidence: "The counters `faults.leave` and `messages.host_down`. The trace shows the shutdown.",
    fault_class: Some(FaultClass::Crashes),
    traits: {
        ended_by: &[FaultKind::Join, FaultKind::Restart],
        shrinkable_lists: &["select"],
        stops_host: true,
        must_meet_work: true,
    },
}

impl FaultSettings for Leave {}

fault! {
    /// Boots spare hosts, or hosts that have left.
    pub struct Join {
        /// The affected hosts.
        pub select: Targets,
    }
    models: "A new machine (see `spare`), or a machine that returns to service. A protocol \
         without membership changes ignores spare hosts.",
    example: r#"{ "join": { "at": "2s", "select": "n6" } }"#,
    needs: "\"spare\": 1",
    evidence: "The counter `faults.join`. The trace shows the boot.",
    fault_class: None,
    traits: {
        ended_by: &[],
        must_meet_work: true,
    },
}

impl FaultSettings for Join {}

fault! {
    /// Restarts hosts one at a time, as in an upgrade. Each host shuts down gracefully, stays down
    /// for `down`, and boots, optionally with new `params`.
    pub struct RollingRestart {
        /// The hosts, in restart order.
        pub select: Targets,
        /// Overrides fields of `params` on each host from its restart on.
        pub params: Option<Value>,
        /// The downtime of each host.
        #[schemars(extend("range" = Ranges { valid: "1ns..87600h", usual: "1ms..1h" }))]
        #[serde(default = "default_down")]
        pub down: Nanos,
        /// The time between one host's boot and the next host's shutdown.
        #[serde(default = "default_gap")]
        pub gap: Nanos,
        /// The IP address after the restart. Defaults to `kept`.
        #[serde(default, skip_serializing_if = "is_default")]
        pub address: RestartAddress,
    }
    models: "A rolling upgrade or configuration change, during which old and new settings coexist.",
    example: r#"{ "rolling_restart": { "at": "1s", "select": ["n1", "n2"], "params": { "heartbeat":
        "40ms" }, "down": "200ms", "gap": "300ms" } }"#,
    evidence: "The milestone `restarted`. The trace shows each shutdown and boot.",
    fault_class: None,
    traits: {
        ended_by: &[FaultKind::Heal, FaultKind::Restart],
        shrinkable_lists: &["select"],
        stops_host: true,
        keeps_synchrony: true,
        must_meet_work: true,
    },
}

fn default_down() -> Nanos {
    Nanos::from_millis(500)
}

fn default_gap() -> Nanos {
    Nanos::from_secs(2)
}

impl FaultSettings for RollingRestart {
    fn check(&self, at: &FieldCursor<'_>) {
        self.address.check(at);
    }

    fn params(&self) -> Option<&Value> {
        self.params.as_ref()
    }
}

fault! {
    /// Ends the active faults on some hosts.
    pub struct Heal {
        /// The hosts to heal. Defaults to all.
        pub select: Option<Targets>,
        /// Ends only faults of these kinds. Defaults to all. For example, `["partition"]`
        /// reconnects hosts but keeps a `loss` fault active.
        pub kinds: Option<Vec<RandomKind>>,
    }
    models: "An operator who repairs all hosts, or some of them.",
    example: r#"{ "pause": { "at": "2s", "select": "n1" } }, { "heal": { "at": "4s", "select": "n1"
        } }"#,
    evidence: "`faults.heal` counts the heals that ended a fault.",
    fault_class: None,
    traits: { ended_by: &[], symptom: Symptom::None, keeps_synchrony: true },
}

impl FaultSettings for Heal {
    fn check(&self, at: &FieldCursor<'_>) {
        if self.kinds.as_ref().is_some_and(Vec::is_empty) {
            let help = "omit it to heal all kinds";
            at.key("kinds").error_with_help("`kinds` is empty", help);
        }
    }
}

fault! {
    /// Pauses the process on hosts.
    pub struct Pause {
        /// The affected hosts.
        pub select: Targets,
    }
    lasts: "The duration. By default the fault lasts until a heal.",
    models: "A process pause: garbage collection, virtual machine migration, or SIGSTOP.",
    example: r#"{ "pause": { "at": "2s", "select": "leader", "for": "500ms" } }"#,
    evidence: "The trace shows pause and resume; timers of the host fire late.",
    fault_class: None,
    traits: {
        shrinkable_lists: &["select"],
        random: Some(RandomKind::Pause),
        weight: 4,
        must_meet_work: true,
    },
}

impl FaultSettings for Pause {}

/// The crash model: which unsynced writes survive a crash.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum CrashLoss {
    /// Only the process dies. Unsynced writes stay readable in the page cache, and the next power
    /// failure can still lose them.
    Nothing,
    /// No unsynced write survives.
    Strict,
    /// A random prefix of the writes survives.
    Ordered,
    /// A random prefix survives, and its last write is cut at a sector boundary.
    #[default]
    Torn,
    /// Like `torn`, but later writes within the stored part of a file may survive too.
    Writeback,
    /// A random subset of the writes survives.
    Reorder,
    /// No unsynced data survives, but the creation or truncation of its file does.
    Data,
    /// The whole disk is lost, including synced data. The host restarts with a blank disk.
    Everything,
}

/// The point at which a host crashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum CrashMoment {
    /// During the next handler call that sends a message or uses the disk. Only a random prefix
    /// of its effects is applied.
    Handler,
    /// Like `handler`, but during the next handler call that changes the disk. The crash can fall
    /// between any two of its disk calls.
    Disk,
    /// While the next sync is in flight.
    Write,
    /// Right after the next message (of `kind`, if set) or client reply is sent. The remaining
    /// effects of that handler call are discarded.
    Send,
}

/// The state of the disk after a restart.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum RestartDisk {
    /// The disk keeps the data that survived.
    #[default]
    Kept,
    /// The disk is empty.
    Blank,
}

impl Heal {
    /// Whether it ends faults of this kind.
    #[must_use]
    pub fn ends(&self, kind: FaultKind) -> bool {
        self.kinds
            .as_ref()
            .is_none_or(|kinds| kinds.iter().any(|known| kind.traits().random == Some(*known)))
    }
}
