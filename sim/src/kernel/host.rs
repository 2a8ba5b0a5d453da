//! One simulated machine: its node, its timers, its inbox and its outbox.

use std::collections::VecDeque;
use std::time::Duration;

use crate::clock::Drift;
use crate::config::{Cpu, DiskConfig, HostConfig};
use crate::disk::{DiskError, SyncId};
use crate::effects::Effect;
use crate::id::{HoldId, NodeId};
use crate::kernel::Stop;
use crate::kernel::core::Internal;
use crate::kernel::sharp::Armed;
use crate::machine::Machine;
use crate::rng::{Purpose, Streams};
use crate::time::SimTime;

/// A host without its node.
pub(crate) struct Host {
    pub(crate) is_up: bool,
    /// Whether it boots only when a fault lets it join.
    pub(crate) is_spare: bool,
    /// Handles nothing before; `SimTime::MAX` while it is down, paused or in a step that takes
    /// time.
    pub(crate) ready_at: SimTime,
    pub(crate) machine: Machine,
    pub(crate) timers: Vec<Timer>,
    /// State that most hosts of a large simulation never need.
    pub(crate) cold: Option<Box<Cold>>,
}

/// One timer. Its entry is used again once it is no longer armed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Timer {
    pub(crate) armed: bool,
    pub(crate) at: SimTime,
    /// The order in which it was set decides among equal times, wherever the queue holds it.
    pub(crate) sequence: u64,
    /// The queue's entry for it, and when that comes up; a later deadline only changes `at`.
    pub(crate) ticket: Option<u32>,
    pub(crate) queued_at: SimTime,
    pub(crate) digest: u64,
}

/// State that most hosts of a large simulation never need.
#[derive(Default)]
pub(crate) struct Cold {
    pub(crate) disk: DiskConfig,
    /// When the device has done all that it was asked to do.
    pub(crate) device_free_at: SimTime,
    /// The latest sync that has completed.
    pub(crate) synced: Option<SyncId>,
    /// Messages that wait for a sync, in order, by their slot.
    pub(crate) outbox: VecDeque<(SyncId, u32)>,
    /// Queue slots that wait for the host to be ready, in order of due time.
    pub(crate) inbox: VecDeque<u32>,
    /// The messages among them.
    pub(crate) inbox_messages: usize,
    /// The effects of a step that is still running.
    pub(crate) step: Option<Vec<Effect>>,
    /// The latest step that took time.
    pub(crate) planned_step: Option<PlannedStep>,
    /// True if that step came to its end during a pause.
    pub(crate) step_over: bool,
    /// How many faults hold it paused.
    pub(crate) pauses: u32,
    /// True while a queue entry for draining the inbox is under way.
    pub(crate) waking: bool,
    /// What the disk has to tell the node, in order.
    pub(crate) disk_errors: VecDeque<DiskError>,
    /// Whether a sync has failed while a step that takes time is running.
    pub(crate) sync_failed_in_step: bool,
    /// Syncs that the device works on, in order.
    pub(crate) planned_syncs: Vec<PlannedSync>,
    /// What waits for a disk that is stuck.
    pub(crate) stalled: Vec<Internal>,
    /// What only faults of hosts, clocks and processors need.
    pub(crate) rare: Option<Box<Rare>>,
}

/// What few hosts ever need.
#[derive(Clone, Debug, Default)]
pub(crate) struct Rare {
    /// How long its handlers take, with all that slows them down.
    pub(crate) cpu: Cpu,
    /// The faults that slow it down and have not made any step longer yet.
    pub(crate) slow_in_vain: Vec<(HoldId, Cpu)>,
    /// The crashes that wait for their moment.
    pub(crate) armed: Vec<Armed>,
    /// Set while the host stops in good order: whether it is to boot again at once.
    pub(crate) stopping: Option<bool>,
    /// The sync that such a host waits for when it has nothing more to say.
    pub(crate) last_sync: Option<SyncId>,
    /// Whether that sync, or one after it, has failed.
    pub(crate) last_sync_failed: bool,
    /// While its clocks stand still: what the monotonic clock shows when each timer is due.
    pub(crate) dues: Vec<Duration>,
}

impl Rare {
    /// Faults that have slowed something down have taken effect, and need not wait for that any
    /// more: `busy` if the host worked for a while, `in_step` if a step of it is over.
    pub(crate) fn strike_slow(&mut self, attention: &mut Vec<Stop>, busy: bool, in_step: bool) {
        self.slow_in_vain.retain(|(hold, slow)| {
            let struck =
                (in_step && !slow.step.is_zero()) || (busy && slow.speed_ppm != Cpu::FULL_PPM);
            if struck {
                attention.push(Stop::Struck(*hold));
            }
            !struck
        });
    }

    /// What a crash waits for is decided.
    pub(crate) fn aim(&mut self, hold: HoldId) {
        for armed in self.armed.iter_mut().filter(|armed| armed.hold == hold) {
            armed.aimed = true;
        }
    }
}

/// The end of a step that takes time. It comes earlier if the disk recovers meanwhile.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PlannedStep {
    /// Invariant: before `done`, this slot holds its [`Internal::StepEnd`].
    pub(crate) slot: u32,
    pub(crate) done: SimTime,
    /// The time of the step without its reads.
    pub(crate) busy: Duration,
    pub(crate) reads: u32,
    /// The time that a healthy device takes for the reads.
    pub(crate) usual_ns: u64,
}

/// A sync that the device has not completed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PlannedSync {
    pub(crate) id: SyncId,
    /// The time that a healthy device takes for it.
    pub(crate) usual_ns: u64,
    /// When the device will have done it, if it stays as fast as it is.
    pub(crate) done: SimTime,
}

impl Host {
    /// A host as it is configured, before it boots for the first time.
    pub(crate) fn new(id: NodeId, config: &HostConfig, streams: &Streams) -> Self {
        let mut machine = Machine::default();
        if config.clock_offset_ns != 0 {
            machine.clocks.set_offset_ns(SimTime::ZERO, config.clock_offset_ns);
        }
        if config.clock_drift_ppm != 0 {
            machine.clocks.set_rate(SimTime::ZERO, Drift::from_ppm(config.clock_drift_ppm), false);
        }
        if let Some(uncertainty) = config.clock_uncertainty {
            let word = streams.open(Purpose::Clock, u64::from(id.number())).next();
            machine.clocks.discipline(uncertainty, word);
        }
        for (path, bytes) in &config.files {
            machine.disk.deliver(path, bytes);
        }
        machine.disk.set_capacity(config.disk.capacity);
        let mut host = Host {
            is_up: false,
            is_spare: config.spare,
            ready_at: SimTime::MAX,
            machine,
            timers: Vec::new(),
            cold: None,
        };
        if config.disk != DiskConfig::default() {
            host.cold().disk = config.disk.clone();
        }
        if config.cpu != Cpu::PLAIN {
            host.rare().cpu = config.cpu;
        }
        host
    }

    #[inline]
    pub(crate) fn cold(&mut self) -> &mut Cold {
        if self.cold.is_none() {
            self.make_cold();
        }
        self.cold.as_mut().expect("made if it was not there")
    }

    #[cold]
    fn make_cold(&mut self) {
        self.cold = Some(Box::default());
    }

    pub(crate) fn rare(&mut self) -> &mut Rare {
        self.cold().rare.get_or_insert_default()
    }

    /// The same, where there is any.
    pub(crate) fn rare_if_any(&mut self) -> Option<&mut Rare> {
        self.cold.as_mut()?.rare.as_deref_mut()
    }

    #[inline]
    pub(crate) fn has_inbox(&self) -> bool {
        self.cold.as_ref().is_some_and(|cold| !cold.inbox.is_empty())
    }

    pub(crate) fn is_paused(&self) -> bool {
        self.cold.as_ref().is_some_and(|cold| cold.pauses > 0)
    }

    /// Recomputes `ready_at` after the node, a pause or a step that takes time changed. Such a
    /// step ends with its own event and not at a time: what is due at the same instant waits
    /// until its outputs have left.
    pub(crate) fn settle_ready(&mut self) {
        let is_held = self.cold.as_ref().is_some_and(|cold| cold.is_held());
        self.ready_at = if self.is_up && !is_held { SimTime::ZERO } else { SimTime::MAX };
    }
}

impl Cold {
    /// Whether the process handles nothing: it is paused, in a step that takes time, or stopping.
    pub(crate) fn is_held(&self) -> bool {
        self.pauses > 0 || self.step.is_some() || self.is_stopping()
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.rare.as_ref().is_some_and(|rare| rare.stopping.is_some())
    }
}
