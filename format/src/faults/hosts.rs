//! Faults of hosts: they crash, restart, stop for a while, are slow, leave and join; and what mends
//! everything about them.

use seedbed_terms::Strain;
use serde_json::Value;

use super::kind::{Area, FaultKind, fault};
use super::{Fault, RandomKind};
use crate::json::words;
use crate::path::Path;
use crate::selector::{Selector, Targets};
use crate::speed::Speed;
use crate::units::Nanos;
use crate::validate::{At, Sort};

const AREA: Area = Area::Hosts;

fault! {
    /// Crashes hosts: their memory is gone, and of writes that were not synced what `lose` says.
    pub struct Crash {
        /// Which hosts.
        select: Targets,
        /// What becomes of writes that were not synced, or of the whole disk.
        lose: CrashLoss = CrashLoss::default(),
        /// At which moment it strikes: at once if absent. It waits for its moment for up to 5 s.
        moment as "in": Option<CrashMoment>,
        /// With `"in": "send"`: the kind of the message; any if absent.
        kind: Option<String>,
    }
    lasts: "How long until it restarts; until a restart or a heal if absent.",
    models: "A power failure or a kernel panic: memory is gone, and of the disk's cache what the \
             crash model says; with `lose: everything` a machine that is replaced. `in` aims at \
             the moments where bugs are.",
    example: r#"{ "crash": { "at": "2s", "select": "leader", "for": "1s" } }"#,
    evidence: "`messages.host_down`, and the milestone `unsynced-data-lost` where writes were \
               lost.",
    strain: Strain::Crashes,
}

impl FaultKind for Crash {
    fn strain(&self) -> Option<Strain> {
        let blank = self.lose == CrashLoss::Everything;
        Some(if blank { Strain::Amnesia } else { Strain::Crashes })
    }

    fn check(&self, at: &At<'_>) {
        if let Some(kind) = &self.kind {
            if self.moment == Some(CrashMoment::Send) {
                at.key("kind").require(Sort::Kind, kind);
            } else {
                let message = "`kind` is that of a message which has left, and this waits for none";
                at.key("kind").wrong_key(message, Some("write `\"in\": \"send\"`"));
            }
        }
    }
}

fault! {
    /// Starts hosts again that are down: crashed, stopped, or gone.
    pub struct Restart {
        /// Which hosts.
        select: Targets,
        /// What they find on their disks; what survived if absent.
        disk: RestartDisk = RestartDisk::Kept => omitted,
        /// Fields of `params` that are different for them from then on.
        params: Option<Value>,
    }
    models: "A supervisor or an operator who starts the machine again.",
    example: r#"{ "crash": { "at": "2s", "select": "n1" } }, { "restart": { "at": "3s", "select":
        "n1" } }"#,
    evidence: "The trace shows the boot; `faults.restart` counts.",
    repairs: true,
}

impl FaultKind for Restart {
    fn params(&self) -> Option<&Value> {
        self.params.as_ref()
    }

    fn strain(&self) -> Option<Strain> {
        (self.disk == RestartDisk::Blank).then_some(Strain::Amnesia)
    }
}

fault! {
    /// Slows the processors of hosts down: their handlers take longer, and what they send leaves at
    /// their end. Disks and the network keep their times.
    pub struct Slow {
        /// Which hosts.
        select: Targets,
        /// How fast they are meanwhile, of their usual speed: 0.1 takes ten times as long. It says
        /// nothing to handlers that take no time, so it goes with `step` here or in `hosts`, or
        /// with a protocol that says how long it works. Full speed if absent.
        factor: Speed = Speed::FULL => omitted,
        /// What each handler call takes meanwhile, beside its usual time and before `factor`;
        /// nothing if absent.
        step: Nanos = Nanos::ZERO => omitted,
    }
    lasts: "How long; until a heal if absent.",
    models: "A processor that is throttled, overcommitted or busy with something else: a host that \
             works, and does not keep up.",
    example: r#"{ "slow": { "at": "2s", "select": "leader", "step": "5ms", "factor": 0.5, "for":
        "1s" } }"#,
    evidence: "`faults.slow` counts once a handler has taken longer; `latency` measures rise.",
}

impl FaultKind for Slow {
    fn check(&self, at: &At<'_>) {
        if self.factor == Speed::FULL && self.step == Nanos::ZERO {
            let help = "write `step`, a time for each handler call, or a `factor` below 1";
            at.wrong_help("it slows nothing down", help);
        }
    }
}

fault! {
    /// Hosts leave as planned: what waits for the disk is written and sent first, then they are
    /// down for good, heal or not. `join` and `restart` bring them back.
    pub struct Leave {
        /// Which hosts.
        select: Targets,
    }
    models: "A machine that is taken out of service in good order: SIGTERM, drained, switched off.",
    example: r#"{ "leave": { "at": "2s", "select": "leader" } }"#,
    evidence: "`faults.leave` counts; the trace shows when it stopped; `messages.host_down` \
               afterwards.",
    strain: Strain::Crashes,
}

impl FaultKind for Leave {}

fault! {
    /// Boots spare hosts, or hosts that have left.
    pub struct Join {
        /// Which hosts.
        select: Targets,
    }
    models: "A machine that is put into service: a spare one (`spare`), or one that had left. A \
             protocol without changes of membership takes a spare host for a bystander.",
    example: r#"{ "join": { "at": "2s", "select": "n6" } }"#,
    needs: "\"spare\": 1",
    evidence: "The trace shows the boot; `faults.join` counts.",
    repairs: true,
}

impl FaultKind for Join {
    fn check(&self, at: &At<'_>) {
        let (at, scenario) = (at.key("select"), at.scenario);
        let leaves = |(_, fault): &(Path, &Fault)| matches!(fault, Fault::Leave(_));
        if scenario.spare == 0 && !scenario.all_faults().iter().any(leaves) {
            let help = "give `spare` hosts, or let one `leave` before";
            at.wrong_help("there is nobody who could join", help);
        }
        // `all` and the like are those that take part already.
        for (selector, at) in at.each(&self.select.0) {
            if !matches!(selector, Selector::Host(_) | Selector::Bound { .. }) {
                let message = format!("`{selector}` means hosts that take part already");
                at.wrong_help(message, "name the host: `n6`");
            }
        }
    }
}

fault! {
    /// Restarts hosts one after the other, as an upgrade does: each stops as planned (what waits
    /// for the disk is written and sent first), is down for a while, and boots, perhaps with other
    /// `params`.
    pub struct RollingRestart {
        /// Which hosts, in this order.
        select: Targets,
        /// Fields of `params` that are different for each from its restart on.
        params: Option<Value>,
        /// How long each is down.
        #[range("1ns..87600h", usual = "1ms..1h")]
        down: Nanos = Nanos::from_millis(500),
        /// The time from the boot of one to the stop of the next.
        gap: Nanos = Nanos::from_secs(2),
    }
    models: "An upgrade or a change of configuration, host by host, so that for a while some run \
             with the old settings and some with the new.",
    example: r#"{ "rolling_restart": { "at": "1s", "select": ["n1", "n2"], "params": { "heartbeat":
        "40ms" }, "down": "200ms", "gap": "300ms" } }"#,
    evidence: "The trace shows each stop and each boot; the milestone `restarted`.",
}

impl FaultKind for RollingRestart {
    fn params(&self) -> Option<&Value> {
        self.params.as_ref()
    }
}

fault! {
    /// Ends every hold on some hosts.
    pub struct Heal {
        /// Which hosts; all if absent.
        select: Option<Targets>,
        /// Ends only what faults of these kinds hold: `["partition"]` connects hosts again, and
        /// leaves the network as lossy as it is. Of all kinds if absent.
        kinds: Option<Vec<RandomKind>>,
    }
    models: "An operator who mends everything, or everything about some hosts.",
    example: r#"{ "pause": { "at": "2s", "select": "n1" } }, { "heal": { "at": "4s", "select": "n1"
        } }"#,
    evidence: "`faults.heal` counts how often there was something to mend.",
    repairs: true,
}

impl FaultKind for Heal {
    fn check(&self, at: &At<'_>) {
        if self.kinds.as_ref().is_some_and(Vec::is_empty) {
            let help = "leave it out for all kinds";
            at.key("kinds").wrong_help("of no kind there is nothing to end", help);
        }
    }
}

fault! {
    /// Stops the process of hosts for a while.
    pub struct Pause {
        /// Which hosts.
        select: Targets,
    }
    lasts: "How long; until a heal if absent.",
    models: "A stop of the process: garbage collection, a migrating virtual machine, SIGSTOP.",
    example: r#"{ "pause": { "at": "2s", "select": "leader", "for": "500ms" } }"#,
    evidence: "The trace shows pause and resume; timers of the host fire late.",
}

impl FaultKind for Pause {}

words! {
    /// What a crash leaves of writes that were not synced.
    pub enum CrashLoss default Torn {
        /// Nothing.
        Strict = "strict",
        /// A drawn prefix, in the order of the writes.
        Ordered = "ordered",
        /// A drawn prefix whose last write is cut at a sector.
        Torn = "torn",
        /// Any subset.
        Reorder = "reorder",
        /// The disk is lost as well, with all that was synced: the host restarts with a blank one.
        Everything = "everything",
    }
}

words! {
    /// The moment at which a crash strikes.
    pub enum CrashMoment {
        /// In the next handler call that sends something or touches the disk: a drawn number of
        /// what it does, in order, has happened, and the rest never did.
        Step = "step",
        /// While the next sync is in flight.
        Write = "write",
        /// Right after the next message has left (of a `kind`, if one is given), or the next answer
        /// to a client: what would have followed in the same handler call never happened.
        Send = "send",
    }
}

words! {
    /// What a host that restarts finds on its disk.
    pub enum RestartDisk default Kept {
        /// What survived.
        Kept = "kept",
        /// Nothing.
        Blank = "blank",
    }
}

impl Heal {
    /// Whether it ends what faults of a kind hold.
    #[must_use]
    pub fn ends(&self, kind: &str) -> bool {
        self.kinds.as_ref().is_none_or(|kinds| kinds.iter().any(|known| known.key() == kind))
    }
}
