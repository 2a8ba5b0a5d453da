//! Crashes at chosen points: in the middle of a step, during a write, or right after a send.

use serde::Serialize;

use crate::disk::CrashModel;
use crate::kernel::core::Core;
use crate::kernel::effect_list::{drop_effects, expand_broadcasts};
use crate::kernel::erased_nodes::Nodes;
use crate::kernel::events::InternalEvent;
use crate::kernel::faults::KernelFault;
use crate::kernel::point_log::{PassedPoint, PointLog};
use crate::kernel::step::StepProgress;
use crate::kernel::{Kernel, Stop};
use crate::node::effects::RawEffect;
use crate::util::id::{HoldId, NodeId};
use crate::util::rng::{mix, scale};
use crate::util::time::{SimTime, duration_nanos};

/// The point of execution at which a host crashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum CrashTiming {
    /// During the host's next step that has an output or a disk operation. Only a random prefix of
    /// these actions takes effect.
    Step,
    /// At a random time between the request and the completion of the next sync.
    Write,
    /// Right after the host sends its next message, optionally of a given kind (including
    /// [`crate::control::CLIENT_REPLY_KIND`]). The rest of the step is discarded. Messages to the
    /// host itself do not count.
    Send(Option<u16>),
    /// Like `Step`, but during the next step that changes the disk. The crash can fall between any
    /// two of its disk calls, or during any of its blocking syncs.
    Disk,
    /// At the host's [`PassedPoint`] with this number. The kernel
    /// numbers these points from the moment at which the first such crash is injected, and across
    /// restarts.
    Point(u64),
}

/// The settings of a crash at a chosen point.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct CrashPoint {
    /// When the host crashes.
    pub at: CrashTiming,
    /// The effect on unsynced writes. `None` uses the configured default.
    pub model: Option<CrashModel>,
    /// Whether the disk is lost as well.
    pub blank: bool,
    /// The random word from which the fault derives its choices.
    pub salt: u64,
}

/// Lanes for [`mix`], which derives independent values from the salt.
mod lane {
    pub(super) const KEPT: u64 = 0;
    pub(super) const MOMENT: u64 = 1;
}

/// A crash that waits for its crash point.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PendingCrash {
    pub(crate) hold: HoldId,
    pub(crate) point: CrashPoint,
    /// Whether the kernel has already chosen the exact moment within a write or a step.
    pub(crate) is_scheduled: bool,
}

/// The place at which a crash interrupts a step.
#[derive(Clone, Copy, Debug)]
pub(super) struct StepCut {
    pub(super) hold: HoldId,
    /// The number of outputs, blocking syncs and disk operations that precede the crash.
    pub(super) kept: u64,
}

/// Finds the point at which a pending crash happens. The kernel then crashes the host.
#[derive(Default)]
pub(super) struct CrashPoints {
    /// A crash that the latest send triggered. The kernel has not applied it yet.
    pub(super) triggered: Option<(NodeId, HoldId)>,
    /// Present once a crash has waited for a numbered point.
    point_log: Option<Box<PointLog>>,
}

impl CrashPoints {
    /// Truncates the step that just ran if a mid-step crash is pending.
    pub(super) fn cut_step_if_due(&mut self, core: &mut Core, nodes: &mut dyn Nodes, id: NodeId) {
        if core.shared.marks_disk {
            let operation = core.hosts[id.index()].machine.disk.operation_next();
            core.effects.push(RawEffect::DiskAt(operation));
        }
        let changes_disk = disk_operations(&core.effects) > 0;
        let is_due = |at| at == CrashTiming::Step || (at == CrashTiming::Disk && changes_disk);
        let mut cut = None;
        if let Some(armed) = core.hosts[id.index()].armed(is_due) {
            let all = expand_step(core, nodes, id);
            let kept = scale(mix(armed.point.salt, lane::KEPT), all + 1);
            cut = (all > 0).then_some(StepCut { hold: armed.hold, kept });
        }
        if let Some(log) = &mut self.point_log {
            let actions = expand_step(core, nodes, id);
            cut = log.record_step(core, id, actions, cut);
        }
        if let Some(cut) = cut {
            cut_step(core, nodes, id, cut);
        }
    }

    /// Triggers a crash that waits for this send, if there is one.
    #[cold]
    pub(super) fn note_sent(&mut self, core: &Core, from: NodeId, kind: u16) {
        if from.is_client() || self.triggered.is_some() {
            return;
        }
        let is_wanted =
            |at| matches!(at, CrashTiming::Send(only) if only.is_none_or(|only| only == kind));
        self.triggered = core.hosts[from.index()].armed(is_wanted).map(|armed| (from, armed.hold));
    }
}

/// Gives each send of the step an effect of its own. Returns the number of its outputs,
/// blocking syncs and disk operations.
fn expand_step(core: &mut Core, nodes: &mut dyn Nodes, id: NodeId) -> u64 {
    let list = std::mem::take(&mut core.effects);
    core.effects = expand_broadcasts(core, nodes, id, list);
    let list = &core.effects;
    list.iter().filter(|effect| is_action(effect)).count() as u64 + disk_operations(list)
}

/// Replaces the effects after the cut with a crash.
fn cut_step(core: &mut Core, nodes: &mut dyn Nodes, id: NodeId, StepCut { hold, kept }: StepCut) {
    let mut list = std::mem::take(&mut core.effects);
    let (index, operation) = truncation_point(&list, kept);
    let dropped = list.split_off(index);
    drop_effects(core, nodes, dropped);
    list.push(RawEffect::Cut { hold, operation });
    core.effects = list;
    core.hosts[id.index()].fault_state().mark_scheduled(hold);
}

impl Kernel {
    /// The points that all hosts have passed, in order. The list is empty unless a crash with
    /// [`CrashTiming::Point`] was injected.
    pub fn passed_points(&self) -> &[PassedPoint] {
        self.crash_points.point_log.as_ref().map_or(&[], |log| &log.points)
    }

    pub(super) fn arm(&mut self, id: NodeId, hold: HoldId, point: CrashPoint) {
        self.core.hosts[id.index()].fault_state().armed.push(PendingCrash {
            hold,
            point,
            is_scheduled: false,
        });
        if matches!(point.at, CrashTiming::Point(_)) {
            self.crash_points.point_log.get_or_insert_default();
        }
        self.watch_for_faults();
    }

    pub(super) fn disarm(&mut self, id: NodeId, hold: HoldId) {
        if let Some(fault_state) = self.core.hosts[id.index()].existing_fault_state() {
            fault_state.armed.retain(|armed| armed.hold != hold);
        }
        self.watch_for_faults();
    }

    /// Decides whether every step must take the slow path, even without disk access or busy time.
    pub(super) fn choose_step_path(&mut self) {
        let has_step_faults = self.holds.watching_steps > 0
            || self.crash_points.point_log.is_some()
            || self.core.step_watch.is_some();
        self.inspects_steps =
            self.has_slow_hosts || has_step_faults || self.core.network.has_streams();
        self.core.shared.has_plain_datagrams = !self.inspects_steps;
    }

    /// Tells the kernel whether active faults need to see steps, disk operations or sends.
    pub(super) fn watch_for_faults(&mut self) {
        let sends =
            self.holds.watching_sends > 0 || self.schedule.is_some() || self.core.manual.is_some();
        self.core.shared.marks_disk =
            self.holds.watching_disks > 0 || self.crash_points.point_log.is_some();
        self.watches_sends = sends || self.core.tracer.is_some() || !self.core.observers.is_empty();
        self.choose_step_path();
    }

    /// Applies the effects of a step with one send for each receiver. A message stays behind the
    /// earlier ones of its stream, and the step stops early if a send triggers a crash.
    pub(super) fn apply_each_send(&mut self, id: NodeId) {
        let list = std::mem::take(&mut self.core.effects);
        let mut list = expand_broadcasts(&mut self.core, &mut *self.nodes, id, list).into_iter();
        let mut step = StepProgress::default();
        while let Some(effect) = list.next() {
            if let RawEffect::Send { to, message } = effect {
                let gate = step.gate.max(self.router().stream_gate(id, to));
                self.send(id, to, message, gate);
            } else {
                self.apply_one(id, effect, &mut step);
            }
            if self.crash_points.triggered.is_some() {
                let rest: Vec<_> = list.collect();
                let operation = marks(&rest).next();
                drop_effects(&mut self.core, &mut *self.nodes, rest);
                return self.crash_sender(operation);
            }
        }
        self.conclude_step(id, step);
    }

    /// Applies the crash that a send triggered.
    pub(super) fn crash_sender(&mut self, operation: Option<u64>) {
        if let Some((host, hold)) = self.crash_points.triggered.take() {
            self.trigger_crash(host, hold, operation);
        }
    }

    /// Schedules a pending mid-write crash between now and `done`.
    #[cold]
    pub(super) fn write_begins(&mut self, id: NodeId, done: SimTime) {
        let Some(armed) = self.core.hosts[id.index()].armed(|at| at == CrashTiming::Write) else {
            return;
        };
        self.core.hosts[id.index()].fault_state().mark_scheduled(armed.hold);
        let now = self.core.now;
        let takes = duration_nanos(done - now);
        let after = scale(mix(armed.point.salt, lane::MOMENT), takes.max(1));
        let incarnation = self.core.hosts[id.index()].machine.incarnation;
        let event = InternalEvent::MidWriteCrash { host: id, incarnation, hold: armed.hold };
        self.core.push_internal(now.saturating_add_nanos(after), event);
    }

    /// Applies a pending crash. If `operation` is given, the host crashes before that disk
    /// operation. The fault then acts like an ordinary crash.
    pub(super) fn trigger_crash(&mut self, id: NodeId, hold: HoldId, operation: Option<u64>) {
        self.core.running = None;
        let Some(&KernelFault::CrashAt(_, point)) = self.holds.fault(hold) else {
            return;
        };
        if !self.crash_at(id, point.model, operation, point.blank) {
            return;
        }
        self.holds.insert(hold, KernelFault::Crash(id, point.model));
        self.disarm(id, hold);
        self.core.pending_stops.push(Stop::TookEffect(hold));
    }
}

/// Whether a crash before this effect differs from a crash after it.
fn is_action(effect: &RawEffect) -> bool {
    is_output(effect) || effect.is_block()
}

/// The number of disk operations in a step that records them.
pub(super) fn disk_operations(list: &[RawEffect]) -> u64 {
    marks(list).last().unwrap_or(0) - marks(list).next().unwrap_or(0)
}

pub(super) fn is_output(effect: &RawEffect) -> bool {
    if let RawEffect::Network(call) = effect {
        return call.is_output();
    }
    matches!(effect, RawEffect::Send { .. } | RawEffect::Broadcast { .. } | RawEffect::Reply { .. })
}

/// The disk operation numbers that are recorded between a step's effects.
fn marks(list: &[RawEffect]) -> impl Iterator<Item = u64> + '_ {
    list.iter().filter_map(|effect| match effect {
        RawEffect::DiskAt(operation) => Some(*operation),
        _ => None,
    })
}

/// Finds where to truncate a step. `kept` is the number of actions and disk operations to keep.
/// Returns an index into `list` and the number of a disk operation.
pub(super) fn truncation_point(list: &[RawEffect], kept: u64) -> (usize, u64) {
    let mut left = kept;
    let mut operation = marks(list).next().unwrap_or(u64::MAX);
    for (index, effect) in list.iter().enumerate() {
        if let RawEffect::DiskAt(from) = effect {
            let to = marks(&list[index + 1..]).next().unwrap_or(*from);
            let here = to - from;
            if here > left {
                return (index, from + left);
            }
            left -= here;
            operation = to;
        } else if is_action(effect) {
            if left == 0 {
                return (index, operation);
            }
            left -= 1;
        }
    }
    (list.len(), operation)
}
