//! [`Context`], through which a handler acts on the world.

use std::time::Duration;

use crate::clock::Clocks;
use crate::disk::SyncScope;
use crate::node::disk_handle::DiskHandle;
use crate::node::effects::{Effects, RawEffect};
use crate::node::logs::{LogLevel, LogLine};
use crate::node::machine::Machine;
use crate::node::shared::Shared;
use crate::node::{Answer, Item, Node, Ret};
use crate::util::id::{NodeId, OpId};
use crate::util::rng::{Probability, Rng};
use crate::util::time::{LocalTime, SimTime};

/// A handler's interface to the simulated world. Only a [`FileSystem`](crate::FileSystem), which
/// the context hands out, and log lines act without it.
///
/// Every action except disk access is an *effect*, which the kernel applies when the handler
/// returns. Outputs that follow [`Context::sync`] wait until the sync completes.
///
/// Examples: [messages and roles](Self::send), [timers](Self::set_timer), [disk](DiskHandle),
/// [replies](Self::reply), [notes, milestones and buggify](Self::note), [random choices](Rng).
#[derive(Debug)]
pub struct Context<'a, N: Node> {
    pub(crate) me: NodeId,
    pub(crate) time: SimTime,
    pub(crate) shared: &'a Shared,
    pub(crate) machine: &'a mut Machine,
    pub(crate) effects: &'a mut Effects<N>,
    /// The directory of an embedded protocol (`raft/`); empty for the top-level node.
    pub(crate) directory: &'a str,
    /// Identifies the random stream of an embedded protocol; 0 for the top-level node.
    pub(crate) nest: u64,
}

impl<N: Node> Context<'_, N> {
    /// Runs a top-level handler.
    #[inline(always)]
    pub(crate) fn run<T>(mut self, handler: impl FnOnce(&mut Self) -> T) -> T {
        if self.machine.side_channels.is_some() {
            self.machine.open_side_channels(self.shared);
        }
        let result = handler(&mut self);
        if self.machine.side_channels.is_some() {
            self.machine.close_side_channels(&mut self.effects.list);
            if self.machine.return_to_crash() {
                self.effects.discard_after_crash();
            }
        }
        result
    }

    /// The effects of the handler call so far. Every new effect must go through here, so that it
    /// follows the earlier calls of owned handles.
    #[inline(always)]
    pub(crate) fn effects(&mut self) -> &mut Effects<N> {
        if self.machine.side_channels.is_some() {
            self.machine.collect_side_effects(&mut self.effects.list);
        }
        self.effects
    }
}

impl<N: Node> Context<'_, N> {
    /// This host.
    pub fn me(&self) -> NodeId {
        self.me
    }

    /// The initial members except this host, in order.
    ///
    /// The list does not change when hosts leave or join. A spare that joins can contact the listed
    /// hosts. They discover the spare only when it sends them a message. A protocol with fixed
    /// membership must treat only [`Context::members`] as members.
    pub fn peers(&self) -> impl DoubleEndedIterator<Item = NodeId> + '_ {
        self.shared.members.iter().copied().filter(move |host| *host != self.me)
    }

    /// The initial members, in order. They include this host unless it is a spare.
    pub fn members(&self) -> &[NodeId] {
        &self.shared.members
    }

    /// This host's role in the scenario (`"nodes": {"coordinator": 1, "worker": 4}`). The default
    /// is `node`.
    pub fn role(&self) -> &str {
        self.role_of(self.me)
    }

    /// The role of `host` in the scenario.
    pub fn role_of(&self, host: NodeId) -> &str {
        &self.shared.role_names[usize::from(self.shared.roles[host.index()])]
    }

    /// The zone (rack or site) of `host`, if it has one.
    pub fn zone_of(&self, host: NodeId) -> Option<u16> {
        self.shared.zones.get(host.index()).copied().flatten()
    }

    /// The number of times this host has booted, starting at 1.
    pub fn incarnation(&self) -> u32 {
        self.machine.incarnation
    }

    /// Reads the wall clock, which may be off, drift and jump. Measure leases with
    /// [`Context::monotonic_clock`] instead.
    pub fn wall_clock(&self) -> LocalTime {
        self.clocks().wall(self.time)
    }

    /// Lower and upper bounds on the true time. They are valid while the wall clock stays within
    /// its configured error.
    pub fn wall_clock_interval(&self) -> (LocalTime, LocalTime) {
        let error = self.shared.clock_errors.get(self.me.index()).copied().unwrap_or_default();
        self.clocks().wall_clock_interval(self.time, error)
    }

    /// Reads the monotonic clock, which shows the machine's uptime and never jumps. Timers use it.
    pub fn monotonic_clock(&self) -> Duration {
        self.clocks().monotonic(self.time)
    }

    fn clocks(&self) -> &Clocks {
        self.machine.has_read_clock.set(true);
        &self.machine.clocks
    }

    /// This node's own random stream.
    pub fn rng(&mut self) -> &mut Rng {
        self.machine.rng(&self.shared.streams, self.me, self.nest)
    }

    /// The host's disk. An embedded protocol sees only its own directory.
    pub fn disk(&mut self) -> DiskHandle<'_> {
        self.machine.is_slow = true;
        if self.shared.marks_disk {
            let operation = self.machine.inspect_disk(|disk| disk.operation_next());
            self.effects().list.push(RawEffect::DiskAt(operation));
        }
        DiskHandle {
            machine: self.machine,
            effects: &mut self.effects.list,
            directory: self.directory,
            marks_disk: self.shared.marks_disk,
        }
    }

    /// Makes all earlier writes durable, including those of earlier handler calls. This covers file
    /// data and file names. The later sends, broadcasts and replies of this handler call wait until
    /// the sync completes.
    ///
    /// The call is free if no writes are pending, so call it before every acknowledgement.
    pub fn sync(&mut self) {
        self.sync_scope(SyncScope::All);
    }

    /// Like [`Context::sync`], but only for one file's data. A crash may still lose the file's
    /// name.
    pub fn sync_file(&mut self, path: &str) {
        self.sync_scope(SyncScope::File(&[self.directory, path].concat()));
    }

    /// Like [`Context::sync`], but only for the names in one directory, not for file data.
    pub fn sync_dir(&mut self, directory: &str) {
        self.sync_scope(SyncScope::Directory(&[self.directory, directory].concat()));
    }

    fn sync_scope(&mut self, scope: SyncScope<'_>) {
        self.machine.is_slow = true;
        let request = self.machine.with_disk(|disk| disk.request_sync(scope));
        self.effects().add(|| RawEffect::Sync(request));
    }

    /// Sends a message. The sender is not told if a datagram is lost. A message to this host
    /// bypasses the network and has no latency.
    ///
    /// Panics if `to` is not a host of the run. If `to` could have come from a corrupted message,
    /// the message is dropped instead.
    ///
    /// ```
    /// # use seedbed_sim::*;
    /// fn spread<N: Node>(ctx: &mut Context<'_, N>, news: N::Message) {
    ///     if ctx.role() == "relay" {
    ///         return ctx.broadcast(news);
    ///     }
    ///     let zone = ctx.zone_of(ctx.me());
    ///     let relay = ctx.peers().find(|&p| ctx.role_of(p) == "relay" && ctx.zone_of(p) == zone);
    ///     ctx.send(relay.unwrap_or(ctx.members()[0]), news);
    /// }
    /// ```
    #[inline]
    pub fn send(&mut self, to: NodeId, message: N::Message) {
        let payload = self.effects.payloads.insert(message);
        self.send_payload(to, payload);
    }

    #[inline(never)]
    fn send_payload(&mut self, to: NodeId, payload: u32) {
        // This also rejects clients, whose numbers exceed any host count.
        if to.number() as usize >= self.shared.roles.len() {
            return self.send_to_unknown_host(to, payload);
        }
        self.effects().send_payload(to, payload);
    }

    #[cold]
    fn send_to_unknown_host(&mut self, to: NodeId, payload: u32) {
        self.effects.payloads.discard(payload);
        let from = self.me;
        assert!(
            self.shared.may_have_invalid_ids,
            "{from} sends to {to}, which is not a host of this run"
        );
        self.note(|| format!("sends to {to}, which does not exist"));
    }

    /// Sends to every peer, in order.
    pub fn broadcast(&mut self, message: N::Message) {
        self.effects().broadcast(message);
    }

    /// Sets a timer on the monotonic clock; replaces one with the same tag.
    ///
    /// A timer fires once. For a periodic timer, set it again in [`Node::on_timer`].
    ///
    /// ```
    /// # use {seedbed_sim::*, std::time::Duration};
    /// # #[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
    /// enum Timer { Election, Heartbeat, Compacted }
    ///
    /// fn lead<N: Node<Timer = Timer>>(ctx: &mut Context<'_, N>, lease_end: &mut Duration) {
    ///     *lease_end = ctx.monotonic_clock() + Duration::from_secs(1);
    ///     ctx.cancel_timer(Timer::Election);
    ///     ctx.set_timer(Timer::Heartbeat, Duration::from_millis(50));
    ///     ctx.busy(Duration::from_millis(1)); // Blocks the host.
    ///     ctx.work(Timer::Compacted, Duration::from_secs(2)); // Runs in the background.
    /// }
    /// ```
    pub fn set_timer(&mut self, timer: N::Timer, after: Duration) {
        let timer = self.effects().keep_timer(timer);
        self.effects().add(|| RawEffect::SetTimer { timer, digest: 0, after, is_added: false });
    }

    /// Adds a timer that fires once, whatever other timers have the same tag. It cannot be replaced
    /// or cancelled. This suits a crate that asks to get a value back after some time.
    ///
    /// ```
    /// # use {seedbed_sim::*, std::time::Duration};
    /// fn remind<N: Node<Timer = String>>(ctx: &mut Context<'_, N>, text: &str) {
    ///     ctx.add_timer(text.to_owned(), Duration::from_secs(1));
    ///     ctx.add_timer(text.to_owned(), Duration::from_secs(2)); // Both fire.
    /// }
    /// ```
    pub fn add_timer(&mut self, timer: N::Timer, after: Duration) {
        let timer = self.effects().keep_timer(timer);
        self.effects().list.push(RawEffect::SetTimer { timer, digest: 0, after, is_added: true });
    }

    /// Cancels a timer; does nothing if it is not set.
    pub fn cancel_timer(&mut self, timer: N::Timer) {
        let timer = self.effects().keep_timer(timer);
        self.effects().list.push(RawEffect::CancelTimer { timer });
    }

    /// Tells the client that its operation took effect and returned `ret`.
    ///
    /// | the node calls | the client | [`Outcome`](crate::Outcome) |
    /// |---|---|---|
    /// | `reply` | records the result | `Ok` |
    /// | `try_elsewhere` | tries again, unless its target is `Target::Host` | `Fail` if all do |
    /// | `reject` | gives up | `Fail`, or `Info` if an earlier attempt is in doubt |
    /// | nothing | times out, or follows its [`Retry`](crate::Retry) policy | `Info` on timeout |
    ///
    /// Checkers assume that `Fail` had no effect, and that `Info` may take effect at any time.
    /// Never call `try_elsewhere` or `reject` for a request that may still take effect.
    ///
    /// ```
    /// # use seedbed_sim::*;
    /// fn sell<N>(ctx: &mut Context<'_, N>, id: OpId, leader: Option<NodeId>, stock: &mut Vec<u64>)
    /// where N: Node<Service: Service<Ret = u64, Item = u64>> {
    ///     if leader != Some(ctx.me()) {
    ///         return ctx.try_elsewhere(id, leader);
    ///     }
    ///     let Some(ticket) = stock.pop() else { return ctx.reject(id) };
    ///     ctx.deliver(ticket);
    ///     ctx.reply(id, ticket);
    /// }
    /// fn step_down<N: Node>(ctx: &mut Context<'_, N>, uncommitted: OpId) {
    ///     ctx.answer(uncommitted, Answer::Unknown);
    /// }
    /// ```
    pub fn reply(&mut self, id: OpId, ret: Ret<N>) {
        self.answer(id, Answer::Done(ret));
    }

    /// Tells the client that this attempt will never take effect. `hint` suggests a host to try
    /// next.
    pub fn try_elsewhere(&mut self, id: OpId, hint: Option<NodeId>) {
        self.answer(id, Answer::TryElsewhere { hint });
    }

    /// Tells the client that no host will execute this operation.
    pub fn reject(&mut self, id: OpId) {
        self.answer(id, Answer::Rejected);
    }

    /// Answers a client's operation.
    pub fn answer(&mut self, id: OpId, answer: Answer<Ret<N>>) {
        self.effects().reply(id, answer);
    }

    /// Reports that the host accepted the operation at this log position. The operation may still
    /// be lost. A script's `submit` receives this notice, but clients never do.
    pub fn accepted(&mut self, id: OpId, position: u64) {
        self.effects().list.push(RawEffect::Accepted { id, position });
    }

    /// Delivers an item to the enclosing protocol. If there is no enclosing protocol, invariants
    /// and observers receive the item.
    pub fn deliver(&mut self, item: Item<N>) {
        self.effects().deliver(item);
    }

    /// Reports that the host has been busy with work that clients caused, although it has nothing
    /// to reply or deliver. The measures of cost then count all messages until now. For example,
    /// hosts go on spreading a rumor for a while after everybody has heard it.
    pub fn report_work(&mut self) {
        self.effects().list.push(RawEffect::WorkReported);
    }

    /// Adds `time` to the duration of this handler call. Until it ends, its outputs wait and the
    /// host handles no other event.
    pub fn busy(&mut self, time: Duration) {
        self.machine.is_slow = true;
        self.machine.busy += time;
    }

    /// Starts background work and fires `timer` when it is done. The work takes `time` at full
    /// speed, and longer on a slow host. The host keeps handling events meanwhile.
    pub fn work(&mut self, timer: N::Timer, time: Duration) {
        let timer = self.effects().keep_timer(timer);
        self.effects().list.push(RawEffect::Work { timer, digest: 0, time });
    }

    /// Adds a note to the trace. `text` is called only if tracing is on.
    ///
    /// ```
    /// # use seedbed_sim::*;
    /// fn should_flush<N: Node>(ctx: &mut Context<'_, N>, batch: usize) -> bool {
    ///     let (time, boot) = (ctx.wall_clock(), ctx.incarnation());
    ///     ctx.note(|| format!("has {batch} entries at {time:?} in boot {boot}"));
    ///     if batch >= 64 {
    ///         ctx.reached("batch-full"); // Needs `Milestone::reported("batch-full", ..)`.
    ///     }
    ///     batch >= 64 || ctx.buggify("flush-early")
    /// }
    /// ```
    #[inline]
    pub fn note(&mut self, text: impl FnOnce() -> String) {
        if self.shared.tracing {
            self.write_note(text);
        }
    }

    /// Not inlined, to keep formatting code off the hot path.
    #[cold]
    #[inline(never)]
    fn write_note(&mut self, text: impl FnOnce() -> String) {
        self.effects().list.push(RawEffect::Note(text()));
    }

    /// Adds a log line to the trace. `text` is called only if tracing is on.
    ///
    /// A [note](Context::note) is a decision of the protocol, and an explanation quotes it. A log
    /// line is only shown beside the explanation. Lines that a handler writes through the crates
    /// `log` and `tracing` become log lines without this call.
    ///
    /// ```
    /// # use seedbed_sim::*;
    /// fn forward<N: Node>(ctx: &mut Context<'_, N>, standard_error: &[u8]) {
    ///     if ctx.is_traced() {
    ///         for line in String::from_utf8_lossy(standard_error).lines() {
    ///             ctx.log(LogLevel::Info, || line.to_owned());
    ///         }
    ///     }
    /// }
    /// ```
    pub fn log(&mut self, level: LogLevel, text: impl FnOnce() -> String) {
        if self.shared.tracing {
            let line = LogLine { level, text: text() };
            self.effects().list.push(RawEffect::Log(Box::new(line)));
        }
    }

    /// Whether the run records notes and log lines. Use it only to skip the work of writing them: a
    /// traced run must do exactly the same as an untraced one.
    pub fn is_traced(&self) -> bool {
        self.shared.tracing
    }

    /// Marks this place in the code as reached. A sweep lists the places that no seed has reached.
    /// Declare the name with [`Milestone::reported`](crate::Milestone::reported), or the run fails.
    /// See [`Context::note`] for an example.
    pub fn reached(&mut self, milestone: &'static str) {
        self.effects().list.push(RawEffect::Reached(milestone));
    }

    /// Returns true if the protocol should take an unusual but legal path, such as sending late or
    /// giving up early. Always false unless the scenario enables buggify, and after the heal.
    ///
    /// Each call site is enabled in a fraction of the runs. An enabled site fires on a fraction of
    /// its calls (Zhou et al., FoundationDB, SIGMOD 2021, section 4).
    pub fn buggify(&mut self, site: &'static str) -> bool {
        let buggify = self.shared.buggify;
        buggify.on != Probability::NEVER
            && self.machine.buggify(self.shared, self.me, site, buggify)
    }

    /// Ends the process at this point, like `abort`. A supervisor restarts it after the scenario's
    /// `restart_after`. Unsynced writes stay in the page cache, and connections end.
    ///
    /// The call returns, but the rest of the handler has no effect: its messages, replies and
    /// writes are all discarded. Invariants see what the handler did before the call, but they
    /// never see the node's state again. To crash after an error of the disk, use
    /// [`or_crash`](crate::OrCrash::or_crash).
    pub fn crash(&mut self) {
        self.effects().list.push(RawEffect::Crash);
        self.machine.remember_crash();
    }

    /// Like [`Context::crash`], but resets the whole machine, as a power failure does. The next
    /// boot reads only data that reached the disk. Use it after a failed sync.
    pub fn reboot(&mut self) {
        self.machine.is_rebooting = true;
        self.crash();
    }

    /// Lets a graceful stop go on after [`Node::STOP_TIMER`] has fired. The host runs no further
    /// handler, sends its pending outputs, syncs its writes and goes down. Does nothing if the host
    /// has not been asked to stop.
    pub fn ready_to_stop(&mut self) {
        self.effects().list.push(RawEffect::ReadyToStop);
    }
}
