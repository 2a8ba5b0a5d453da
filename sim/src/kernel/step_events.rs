//! Shows each step to a watcher before its effects apply, so that a fault can hit that very step.

use crate::kernel::core::Core;
use crate::kernel::{Kernel, Stop};
use crate::network::CLIENT_REPLY_KIND;
use crate::node::effects::RawEffect;
use crate::util::id::NodeId;

/// One thing that a step does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StepEvent {
    /// It reaches a milestone. A reported milestone counts each time, and any other only once.
    Milestone(&'static str),
    /// It gives the node a status with another name; see
    /// [`crate::control::Simulation::record_receivers`].
    Role(&'static str),
    /// It sends a message to another host, or replies to a client.
    Message {
        /// An index into the protocol's kinds, or [`CLIENT_REPLY_KIND`].
        kind: u16,
        /// The receiver. `None` for a broadcast, a reply, and a call on a connection.
        to: Option<NodeId>,
    },
    /// It changes the disk. The number is a small hash of the operation and the letters of the
    /// path, so writes to `log-1` and to `log-2` are of one kind. A program's write that a power
    /// failure could tear is also of a second kind.
    Disk(u32),
}

/// Gets the host and the events of a step. If it returns a tag, [`Kernel::run`] returns
/// [`Stop::Wake`] with that tag. The handler has then run, but none of its outputs has left.
pub type StepWatcher = Box<dyn FnMut(NodeId, &[StepEvent]) -> Option<u64>>;

pub(crate) struct StepWatch {
    watcher: StepWatcher,
    /// The events of the running step.
    events: Vec<StepEvent>,
    /// The name of each host's status after its latest step.
    roles: Vec<&'static str>,
}

impl Core {
    /// Notes a milestone that the running step reaches without an effect.
    pub(crate) fn note_step_milestone(&mut self, name: &'static str) {
        if let (Some(watch), Some(_)) = (&mut self.step_watch, self.running) {
            watch.events.push(StepEvent::Milestone(name));
        }
    }
}

impl Kernel {
    /// Sets or removes the watcher of steps. A watcher that returns no tag does not change the run.
    pub fn watch_steps(&mut self, watcher: Option<StepWatcher>) {
        self.core.step_watch = watcher.map(|watcher| {
            let hosts = (0..).map(NodeId::host).take(self.core.hosts.len());
            let roles = hosts.map(|host| self.nodes.status_name(host)).collect();
            Box::new(StepWatch { watcher, events: Vec::new(), roles })
        });
        self.watch_for_faults();
    }

    /// Shows the step that just ran to the watcher. Returns whether its effects must wait.
    pub(super) fn show_step(&mut self, id: NodeId) -> bool {
        let Core { step_watch: Some(watch), effects, hosts, .. } = &mut self.core else {
            return false;
        };
        let StepWatch { watcher, events, roles } = &mut **watch;
        let role = self.nodes.status_name(id);
        if std::mem::replace(&mut roles[id.index()], role) != role && !role.is_empty() {
            events.push(StepEvent::Role(role));
        }
        events.extend(effects.iter_mut().filter_map(|effect| event_of(effect, id)));
        let mut changes = hosts[id.index()].machine.disk.take_change_kinds();
        changes |= self.hosted.disks.take_change_kinds(id);
        while changes != 0 {
            events.push(StepEvent::Disk(changes.trailing_zeros()));
            changes &= changes - 1;
        }
        // Under a schedule, each step is atomic.
        let is_shown = !events.is_empty() && self.schedule.is_none();
        let tag = if is_shown { watcher(id, events) } else { None };
        events.clear();
        if let Some(tag) = tag {
            self.core.pending_stops.push(Stop::Wake(tag));
        }
        tag.is_some()
    }
}

fn event_of(effect: &mut RawEffect, host: NodeId) -> Option<StepEvent> {
    let (kind, to) = match effect {
        RawEffect::Reached(name) => return Some(StepEvent::Milestone(name)),
        RawEffect::Send { to, message } if *to != host => (message.kind, Some(*to)),
        RawEffect::Broadcast { message } => (message.kind, None),
        RawEffect::Network(call) => (call.message_mut()?.kind, None),
        RawEffect::Reply { .. } => (CLIENT_REPLY_KIND, None),
        _ => return None,
    };
    Some(StepEvent::Message { kind, to })
}
