//! The kernel's state for one host: timers, inbox and outbox.

use std::collections::VecDeque;
use std::time::Duration;

use crate::check::view::MachineTable;
use crate::clock::Drift;
use crate::disk::SyncId;
use crate::kernel::Stop;
use crate::kernel::blocking::DiskNotice;
use crate::kernel::connections::HeldOutput;
use crate::kernel::crash_points::{CrashTiming, PendingCrash};
use crate::kernel::events::InternalEvent;
use crate::node::config::{Cpu, DiskConfig, HostConfig};
use crate::node::effects::{RawEffect, StartedSync};
use crate::node::machine::Machine;
use crate::util::id::{HoldId, NodeId};
use crate::util::rng::{Purpose, Streams};
use crate::util::time::SimTime;

/// The kernel's state for one host. The protocol's node is stored separately.
pub(crate) struct Host {
    /// Whether the process runs.
    pub(crate) is_up: bool,
    /// False from a power failure until the next boot. A machine with power keeps its page cache
    /// and answers packets, even if the process is down. Invariant: `is_up` implies `has_power`.
    pub(crate) has_power: bool,
    /// Whether the host is a spare or auxiliary one, which milestones do not count.
    pub(crate) is_spare: bool,
    /// The earliest time at which the host handles events. `SimTime::MAX` while it is down, paused
    /// or busy.
    pub(crate) ready_at: SimTime,
    pub(crate) machine: Machine,
    pub(crate) timers: Vec<Timer>,
    /// State that most hosts of a large simulation never need.
    pub(crate) cold: Option<Box<ColdState>>,
}

/// One timer. Disarmed entries are reused.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Timer {
    pub(crate) armed: bool,
    /// Whether it marks the end of [`crate::Context::work`].
    pub(crate) is_work: bool,
    pub(crate) at: SimTime,
    /// Of two timers with equal deadlines, the one that was set first fires first.
    pub(crate) sequence: u64,
    /// The slot of this timer's queue entry, which is due at `queued_at`. Postponing the timer
    /// changes `at` but leaves the entry in place.
    pub(crate) ticket: Option<u32>,
    pub(crate) queued_at: SimTime,
    pub(crate) digest: u64,
}

/// State that most hosts of a large simulation never need.
#[derive(Default)]
pub(crate) struct ColdState {
    pub(crate) disk: DiskConfig,
    /// When the device finishes all queued work.
    pub(crate) device_free_at: SimTime,
    /// The latest sync that has completed.
    pub(crate) synced: Option<SyncId>,
    /// The outputs that wait for a sync, in order.
    pub(crate) outbox: VecDeque<(SyncId, HeldOutput)>,
    /// Queue slots that wait for the host to be ready, in order of due time.
    pub(crate) inbox: VecDeque<u32>,
    /// The number of inbox entries that count towards the inbox limit.
    pub(crate) inbox_messages: usize,
    /// The effects of a step that is still running.
    pub(crate) step: Option<Vec<RawEffect>>,
    /// The sync for which that step waits. Invariant: if set, `step` begins with its
    /// [`RawEffect::Block`].
    pub(crate) blocked_on: Option<SyncId>,
    /// The latest step that took time.
    pub(crate) planned_step: Option<PlannedStep>,
    /// True if `planned_step` ended during a pause.
    pub(crate) step_over: bool,
    /// The number of active pause faults.
    pub(crate) pauses: u32,
    /// True while an [`InternalEvent::Wake`] is queued.
    pub(crate) waking: bool,
    /// The notices that the node has not handled yet, in order.
    pub(crate) disk_notices: VecDeque<DiskNotice>,
    /// The syncs in flight of which the node will be notified.
    pub(crate) started_syncs: Vec<StartedSync>,
    /// Whether a sync failed during the step that is still running.
    pub(crate) sync_failed_in_step: bool,
    /// Pending syncs, in order.
    pub(crate) planned_syncs: Vec<PlannedSync>,
    /// Events that wait for a stuck disk.
    pub(crate) stalled: Vec<InternalEvent>,
    pub(crate) fault_state: Option<Box<HostFaultState>>,
}

/// State that only host, clock and processor faults need.
#[derive(Clone, Debug, Default)]
pub(crate) struct HostFaultState {
    /// The effective processor, including all slowdowns.
    pub(crate) cpu: Cpu,
    /// Slowdowns that have not yet lengthened any step.
    pub(crate) pending_slowdowns: Vec<(HoldId, Cpu)>,
    /// Crashes that wait for their crash point.
    pub(crate) armed: Vec<PendingCrash>,
    /// `Some` during a graceful stop. The value says whether the host restarts right afterwards.
    pub(crate) stopping: Option<bool>,
    /// Whether that stop waits for the node to call `ctx.ready_to_stop()`.
    pub(crate) awaits_node: bool,
    /// The final sync of a graceful stop.
    pub(crate) last_sync: Option<SyncId>,
    /// Whether `last_sync` or a later sync has failed.
    pub(crate) last_sync_failed: bool,
    /// The monotonic deadline of each timer while the clocks are frozen.
    pub(crate) frozen_deadlines: Vec<Duration>,
}

impl HostFaultState {
    /// Reports the slowdowns that just took effect for the first time. Pass `busy` as true if the
    /// host used processor time. Pass `in_step` as true if a step just ended.
    pub(crate) fn report_slowdowns(
        &mut self,
        pending_stops: &mut Vec<Stop>,
        busy: bool,
        in_step: bool,
    ) {
        self.pending_slowdowns.retain(|(hold, slow)| {
            let triggered =
                (in_step && !slow.step.is_zero()) || (busy && slow.speed_ppm != Cpu::FULL_PPM);
            if triggered {
                pending_stops.push(Stop::TookEffect(*hold));
            }
            !triggered
        });
    }

    /// Records that the exact point of a pending crash has been chosen.
    pub(crate) fn mark_scheduled(&mut self, hold: HoldId) {
        for armed in self.armed.iter_mut().filter(|armed| armed.hold == hold) {
            armed.is_scheduled = true;
        }
    }
}

/// The scheduled end of a long step. The kernel moves it earlier if a slow disk recovers.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PlannedStep {
    /// Invariant: until `done`, this slot holds the step's [`InternalEvent::StepEnd`].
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
    /// The duration of the sync on a healthy device.
    pub(crate) usual_ns: u64,
    /// The completion time at the device's current speed.
    pub(crate) done: SimTime,
}

impl MachineTable for Vec<Host> {
    fn machine(&self, host: NodeId) -> &Machine {
        &self[host.index()].machine
    }
}

impl Host {
    pub(crate) fn new(id: NodeId, config: &HostConfig, streams: &Streams) -> Self {
        let mut machine = Machine::new(streams, id);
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
        machine.disk.set_file_system(config.disk.file_system);
        for (path, bytes) in &config.files {
            machine.disk.preload(path, bytes);
        }
        machine.disk.set_capacity(config.disk.capacity);
        let mut host = Host {
            is_up: false,
            has_power: true,
            is_spare: config.spare || config.auxiliary,
            ready_at: SimTime::MAX,
            machine,
            timers: Vec::new(),
            cold: None,
        };
        if config.disk != DiskConfig::default() {
            host.cold().disk = config.disk.clone();
        }
        if config.cpu != Cpu::PLAIN {
            host.fault_state().cpu = config.cpu;
        }
        host
    }

    #[inline]
    pub(crate) fn cold(&mut self) -> &mut ColdState {
        if self.cold.is_none() {
            self.make_cold();
        }
        self.cold.as_mut().expect("allocated above")
    }

    #[cold]
    fn make_cold(&mut self) {
        self.cold = Some(Box::default());
    }

    pub(crate) fn fault_state(&mut self) -> &mut HostFaultState {
        self.cold().fault_state.get_or_insert_default()
    }

    pub(crate) fn existing_fault_state(&mut self) -> Option<&mut HostFaultState> {
        self.cold.as_mut()?.fault_state.as_deref_mut()
    }

    #[inline]
    pub(crate) fn has_inbox(&self) -> bool {
        self.cold.as_ref().is_some_and(|cold| !cold.inbox.is_empty())
    }

    pub(crate) fn is_paused(&self) -> bool {
        self.cold.as_ref().is_some_and(|cold| cold.pauses > 0)
    }

    /// Returns how long this step's reads take: first on a healthy disk (in nanoseconds), then
    /// under the active faults.
    pub(crate) fn reading_time(&mut self) -> (u64, Duration) {
        let reads = std::mem::take(&mut self.machine.reads);
        if reads.count == 0 {
            return (0, Duration::ZERO);
        }
        let mut usual_ns = 0_u64;
        if let Some(cold) = &self.cold {
            if cold.disk.read.max_ns() != Some(0) {
                for _ in 0..reads.count {
                    let word = self.machine.streams.device.next();
                    usual_ns = usual_ns.saturating_add(cold.disk.read.sample(word));
                }
            }
            usual_ns = usual_ns.saturating_add(cold.disk.transfer_ns(reads.bytes));
        }
        let takes_ns = self.machine.disk.device_time_ns(usual_ns, reads.count);
        (usual_ns, Duration::from_nanos(takes_ns))
    }

    /// Defers `event` and returns true if the device is stuck.
    #[inline]
    pub(crate) fn stall(&mut self, event: InternalEvent) -> bool {
        let stuck = self.machine.disk.blocks_operation();
        if stuck {
            self.cold().stalled.push(event);
        }
        stuck
    }

    /// Whether the sync has already completed, which happens if it was rescheduled.
    #[inline]
    pub(crate) fn is_synced(&self, sync: SyncId) -> bool {
        let cold = &self.cold;
        cold.as_ref().is_some_and(|cold| cold.synced.is_some_and(|synced| sync <= synced))
    }

    /// Returns the host's first pending crash that matches `is_wanted`. Skips already scheduled
    /// crashes.
    pub(crate) fn armed(&self, is_wanted: impl Fn(CrashTiming) -> bool) -> Option<PendingCrash> {
        let fault_state = self.cold.as_ref()?.fault_state.as_ref()?;
        fault_state
            .armed
            .iter()
            .find(|armed| !armed.is_scheduled && is_wanted(armed.point.at))
            .copied()
    }

    /// Whether a crash waits for the next message of the host.
    pub(crate) fn awaits_send(&self) -> bool {
        self.armed(|at| matches!(at, CrashTiming::Send(_))).is_some()
    }

    /// If this fault truncated the running step, returns the first discarded disk operation.
    pub(crate) fn pending_cut(&self, hold: HoldId) -> Option<u64> {
        let step = self.cold.as_ref()?.step.as_ref()?;
        step.iter().find_map(|effect| match effect {
            RawEffect::Cut { hold: by, operation } if *by == hold => Some(*operation),
            _ => None,
        })
    }

    /// The first disk operation that the running step has not reached, because a blocking sync
    /// precedes it.
    pub(crate) fn first_blocked_operation(&self) -> Option<u64> {
        let step = self.cold.as_ref()?.step.as_ref()?;
        step.iter().find_map(|effect| match effect {
            RawEffect::Block { operation, .. } => Some(*operation),
            _ => None,
        })
    }

    /// Requests a restart after the graceful stop. Returns false if the host is not stopping.
    pub(crate) fn restart_when_stopped(&mut self) -> bool {
        let fault_state = self.existing_fault_state();
        let Some(restarts) = fault_state.and_then(|fault_state| fault_state.stopping.as_mut())
        else {
            return false;
        };
        *restarts = true;
        true
    }

    /// Whether the host is up and still in this incarnation.
    #[inline]
    pub(crate) fn is_in(&self, incarnation: u32) -> bool {
        self.is_up && self.machine.incarnation == incarnation
    }

    /// Whether an event that is due now may run. It must not overtake the events in the inbox.
    #[inline(always)]
    pub(crate) fn is_ready(&self, now: SimTime) -> bool {
        self.ready_at <= now && !self.has_inbox()
    }

    /// Recomputes `ready_at`. A busy host becomes ready only when the kernel handles its `StepEnd`
    /// event. Other events at the same instant therefore wait until the step's outputs have left.
    pub(crate) fn update_ready(&mut self) {
        let is_held = self.cold.as_ref().is_some_and(|cold| cold.is_held());
        self.ready_at = if self.is_up && !is_held { SimTime::ZERO } else { SimTime::MAX };
    }
}

impl ColdState {
    /// Whether the process cannot run handlers because it is paused, busy or stopping.
    pub(crate) fn is_held(&self) -> bool {
        self.pauses > 0 || self.step.is_some() || self.is_stopping()
    }

    /// Whether a graceful stop has ended the handlers.
    pub(crate) fn is_stopping(&self) -> bool {
        let fault_state = self.fault_state.as_ref();
        fault_state.is_some_and(|state| state.stopping.is_some() && !state.awaits_node)
    }
}
