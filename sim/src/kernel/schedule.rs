//! Scheduled runs: the caller chooses each next input, instead of latencies and deadlines.
//!
//! Messages stay in flight and timers stay armed until [`ScheduleDriver::take`] picks them. The
//! host then runs until it is idle, which includes its syncs and its messages to itself. One input
//! therefore changes the state of one host only. Disks and handlers take no time, so only the
//! caller advances the clock. The search over schedules relies on both.

use crate::disk::CrashModel;
use crate::kernel::events::Slot;
use crate::kernel::messages::{Body, ClientMessage, InFlight};
use crate::kernel::trace::MessageFate;
use crate::kernel::{Kernel, Stop};
use crate::network::{Delivery, TransportNeeds};
use crate::node::Answer;
use crate::node::machine::Machine;
use crate::util::codec;
use crate::util::digest::Digest;
use crate::util::id::NodeId;
use crate::util::rng::{Draws, Rng};
use crate::util::time::SimTime;

/// An event that a schedule can choose for a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Input {
    /// The host that handles the event.
    pub host: NodeId,
    /// The event.
    pub event: InputEvent,
}

/// The kinds of [`Input`]. Digests identify messages and timers, so an input means the same in
/// every run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum InputEvent {
    /// A message arrives.
    Message {
        /// The sender.
        from: NodeId,
        /// An index into [`Kernel::kinds`].
        kind: u16,
        /// The digest of the content.
        digest: u64,
    },
    /// The timer whose tag has this digest fires.
    Timer(u64),
    /// The operation with this number from [`ask`](crate::control::OperatorDriver::ask) arrives.
    Request(u64),
    /// The host loses power and its unsynced writes, and boots again.
    Restart,
}

/// The result of [`ScheduleDriver::take`].
#[derive(Clone, Debug)]
pub struct Taken {
    /// [`Stop::Idle`], unless the input caused a violation or reached a limit.
    pub stop: Stop,
    /// The number of messages sent. They are the last ones of [`ScheduleView::in_flight`].
    pub sent: usize,
    /// The number of random words that the host took from the given [`Draws`].
    pub drawn: u32,
    /// Whether the host read a clock.
    pub has_read_clock: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Schedule {
    /// The slot and the send time of each message in flight, oldest first.
    held: Vec<(u32, SimTime)>,
    /// The operation number and the result's digest of each successful reply to the latest input.
    replies: Vec<(u64, u64)>,
    /// Whether an input has caused a violation or reached a limit. Its events may still be queued.
    has_stopped: bool,
}

fn input_of(&InFlight { from, to, kind, digest, .. }: &InFlight) -> Input {
    Input { host: to, event: InputEvent::Message { from, kind, digest } }
}

impl Schedule {
    /// Keeps a message in flight until the caller picks it.
    #[cold]
    pub(super) fn hold(&mut self, slot: u32, now: SimTime) {
        self.held.push((slot, now));
    }

    #[cold]
    pub(super) fn note_reply(&mut self, message: &ClientMessage) {
        if let Body::Reply(Answer::Done(ret) | Answer::DoneWithoutDedup(ret)) = &message.body {
            let reply = (message.id.number.wrapping_sub(1), ret.measure().0);
            self.replies.push(reply);
        }
    }
}

/// The inputs from which a [`ScheduleDriver`] can choose, and the state that they have led to.
#[derive(Clone, Copy)]
pub struct ScheduleView<'a> {
    pub(crate) kernel: &'a Kernel,
}

impl<'a> ScheduleView<'a> {
    /// The messages in flight with their send times, oldest first.
    pub fn in_flight(self) -> impl DoubleEndedIterator<Item = (Input, SimTime)> {
        let held = self.kernel.schedule.iter().flat_map(|schedule| &schedule.held);
        held.map(move |&(slot, sent_at)| (input_of(self.kernel.core.messages.get(slot)), sent_at))
    }

    /// The timers of a host that are set.
    pub fn armed_timers(self, host: NodeId) -> impl Iterator<Item = Input> {
        let armed = self.kernel.core.hosts[host.index()].timers.iter().filter(|timer| timer.armed);
        armed.map(move |timer| Input { host, event: InputEvent::Timer(timer.digest) })
    }

    /// The operation number and the result's digest of each successful reply to the latest input.
    pub fn replies(self) -> &'a [(u64, u64)] {
        self.kernel.schedule.as_ref().map_or(&[], |schedule| &schedule.replies)
    }

    fn position_of(self, input: Input) -> Option<usize> {
        self.in_flight().position(|(held, _)| held == input)
    }

    fn timer_of(self, host: NodeId, digest: u64) -> Option<usize> {
        let timers = &self.kernel.core.hosts[host.index()].timers;
        timers.iter().position(|timer| timer.armed && timer.digest == digest)
    }

    /// Describes an input that [`ScheduleDriver::take`] would accept now.
    pub fn describe_input(self, input: Input) -> String {
        let host = input.host;
        match input.event {
            InputEvent::Message { from, .. } => {
                let held = self.kernel.schedule.as_ref().zip(self.position_of(input));
                let (schedule, index) = held.expect("the message is in flight");
                let message = self.kernel.core.messages.get(schedule.held[index].0);
                let kind = self.kernel.core.kind_name(message.kind);
                match self.kernel.nodes.text(message.payload).as_str() {
                    "" => format!("{host} receives {kind} from {from}"),
                    text => format!("{host} receives {kind} ({text}) from {from}"),
                }
            }
            InputEvent::Timer(digest) => {
                let entry = self.timer_of(host, digest);
                let text = entry.map(|entry| self.kernel.nodes.timer_text(host, entry as u32));
                format!("{host} times out: {}", text.unwrap_or_default())
            }
            InputEvent::Request(number) => {
                let op = self.kernel.operators().describe_request(number);
                format!("{host} receives the request `{op}`")
            }
            InputEvent::Restart => format!("{host} crashes and restarts"),
        }
    }

    /// A digest of the host's serialized node, its boot count, its disk and the tags of its timers.
    pub fn state_digest(self, host: NodeId) -> u64 {
        let mut digest = Digest::from_value(self.kernel.nodes.digest(host));
        let Machine { disk, incarnation, .. } = &self.kernel.core.hosts[host.index()].machine;
        digest.fold(u64::from(*incarnation));
        for files in [disk.view(), disk.durable()] {
            for name in files.list("") {
                digest.fold_bytes(name.as_bytes());
                digest.fold_bytes(&files.read(name).unwrap_or_default());
            }
            digest.fold(0);
        }
        // A sum does not depend on the order in which the timers were set.
        let armed = self.kernel.core.hosts[host.index()].timers.iter().filter(|timer| timer.armed);
        let timers = armed.map(|timer| codec::digest_of(&timer.digest));
        digest.fold(timers.fold(0, u64::wrapping_add));
        digest.value()
    }
}

/// Lets the caller choose each next input, instead of latencies and deadlines.
pub struct ScheduleDriver<'a> {
    pub(crate) kernel: &'a mut Kernel,
}

impl ScheduleDriver<'_> {
    /// Starts a scheduled run and boots the hosts. Call it before the first event. The run must
    /// have no clients, faults or wake-ups until [`ScheduleDriver::end`].
    ///
    /// Panics if the run uses streams or connections, because a schedule reorders all messages.
    pub fn begin(&mut self) -> Stop {
        let network = &self.kernel.core.network;
        assert!(
            !network.has_streams() && !network.needs.contains(TransportNeeds::CONNECTIONS),
            "a scheduled run reorders and loses messages, so it supports only datagrams"
        );
        self.kernel.schedule = Some(Box::default());
        self.kernel.watch_for_faults();
        self.kernel.run(SimTime::MAX)
    }

    /// Returns to simulated time. Messages in flight enter the network, and overdue timers fire.
    pub fn end(&mut self) {
        let Some(schedule) = self.kernel.schedule.take() else { return };
        self.kernel.watch_for_faults();
        let now = self.kernel.core.now;
        for (slot, _) in schedule.held {
            let InFlight { from, to, kind, word, .. } = *self.kernel.core.messages.get(slot);
            let route = self.kernel.core.network.route(from, to, kind, word, now);
            if let Delivery::Lost = route.fate {
                self.kernel.router().drop_arrival(Slot::Message(slot), MessageFate::Lost);
            } else {
                self.kernel.router().take_route(slot, (from, to), route);
            }
        }
        for index in 0..self.kernel.core.hosts.len() {
            for entry in 0..self.kernel.core.hosts[index].timers.len() {
                let timer = &mut self.kernel.core.hosts[index].timers[entry];
                if timer.armed {
                    timer.at = timer.at.max(now);
                    self.kernel.queue_timer(NodeId::host(index as u32), entry);
                }
            }
        }
    }

    fn scheduled(&mut self) -> &mut Schedule {
        self.kernel.schedule.as_mut().expect("a scheduled run")
    }

    /// Loses all messages in flight.
    pub fn lose_in_flight(&mut self) {
        for (slot, _) in std::mem::take(&mut self.scheduled().held) {
            self.kernel.router().drop_arrival(Slot::Message(slot), MessageFate::Lost);
        }
    }

    /// Handles an input at time `at`. Returns `None` if the message is not in flight, or if the
    /// timer is not set.
    ///
    /// With `keeps_copy`, a duplicate of the message stays in flight. With `draws`, the host takes
    /// its random words from there instead of its own stream.
    pub fn take(
        &mut self,
        input: Input,
        at: SimTime,
        keeps_copy: bool,
        draws: Option<Draws>,
    ) -> Option<Taken> {
        let (host, now) = (input.host, at.max(self.kernel.core.now));
        let position = match input.event {
            InputEvent::Message { .. } => self.kernel.schedule().position_of(input)?,
            InputEvent::Timer(digest) => self.kernel.schedule().timer_of(host, digest)?,
            InputEvent::Request(_) | InputEvent::Restart => 0,
        };
        (self.kernel.core.now, self.kernel.core.instant_since) = (now, self.kernel.core.events);
        match input.event {
            InputEvent::Message { .. } => {
                let (slot, sent_at) = self.scheduled().held.remove(position);
                if keeps_copy && self.kernel.schedule().position_of(input).is_none() {
                    let copy = self.kernel.router().make_copy(slot);
                    self.scheduled().held.insert(position, (copy, sent_at));
                }
                self.kernel.core.push(now, Slot::Message(slot));
            }
            InputEvent::Timer(_) => {
                self.kernel.core.hosts[host.index()].timers[position].at = now;
                self.kernel.queue_timer(host, position);
            }
            InputEvent::Request(number) => _ = self.kernel.operators_mut().hand_over(number, host),
            InputEvent::Restart => {
                self.kernel.crash(host, Some(CrashModel::Strict));
                self.kernel.start(host);
            }
        }
        self.scheduled().replies.clear();
        let before = self.scheduled().held.len();
        let machine = &mut self.kernel.core.hosts[host.index()].machine;
        machine.scheduled = draws.map(Rng::scheduled);
        machine.has_read_clock.set(false);
        let stop = self.kernel.run(SimTime::MAX);
        self.scheduled().has_stopped |= stop != Stop::Idle;
        let sent = self.scheduled().held.len() - before;
        let machine = &mut self.kernel.core.hosts[host.index()].machine;
        let drawn = machine.scheduled.take().map_or(0, |rng| rng.scheduled_words());
        Some(Taken { stop, sent, drawn, has_read_clock: machine.has_read_clock.get() })
    }

    /// Copies the hosts and the messages in flight from another scheduled run of the same
    /// configuration. Invariants, clients and random streams are not copied. Returns false if the
    /// protocol does not implement [`Node::try_clone`](crate::Node::try_clone), if it uses a
    /// [`FileSystem`](crate::FileSystem) or `start_sync`, or if this run has stopped.
    pub fn copy_from(&mut self, other: &Kernel) -> bool {
        // The copy of a node would share its owned handles with the original.
        let has_handles = other.core.hosts.iter().any(|host| host.machine.has_mount());
        if has_handles
            || self.scheduled().has_stopped
            || !self.kernel.nodes.copy_from(&*other.nodes)
        {
            return false;
        }
        (self.kernel.core.now, self.kernel.core.events) = (other.core.now, other.core.events);
        self.kernel.core.messages.clone_from(&other.core.messages);
        self.kernel.schedule.clone_from(&other.schedule);
        for (host, original) in self.kernel.core.hosts.iter_mut().zip(&other.core.hosts) {
            host.timers.clone_from(&original.timers);
            host.machine.disk.clone_from(&original.machine.disk);
            host.machine.incarnation = original.machine.incarnation;
            host.cold().synced = original.cold.as_ref().and_then(|cold| cold.synced);
            host.cold().device_free_at = other.core.now;
        }
        true
    }
}
