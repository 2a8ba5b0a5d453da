//! Faults: what each takes hold of, and how it is released.
//!
//! Each active fault *holds* its links or its host. A link or host recovers when the last hold is
//! released. The caller resolves selectors and schedules first.

use serde::Serialize;

use crate::codec;
use crate::config::Cpu;
use crate::disk::{CrashModel, DiskFault};
use crate::id::{HoldId, NodeId};
use crate::kernel::Kernel;
use crate::kernel::clocks::ClockFault;
use crate::kernel::core::{Core, Internal, Slot};
use crate::kernel::sharp::CrashPoint;
use crate::network::{Capacity, LinkEffect, LinkFilter, Links, MessageRule, NodeSet, Shaping};
use crate::trace::What;

/// A fault with the hosts or links that it affects. Selectors and random choices are resolved.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub enum Fault {
    /// Directed links carry nothing: what is sent into them is gone.
    Cut(Links),
    /// Directed links hold what is sent into them until they are released.
    Clog(Links),
    /// Directed links lose, delay, duplicate or reorder more than usual.
    Shape(Links, Shaping),
    /// One chosen message.
    Message(MessageRule),
    /// A host loses its memory, and of its un-synced writes what the model says.
    Crash(NodeId, Option<CrashModel>),
    /// A host handles nothing; its disk and its clocks go on.
    Pause(NodeId),
    /// Directed links carry no message of these kinds (indices into the protocol's kinds,
    /// [`crate::CLIENT_REQUEST_KIND`] or [`crate::CLIENT_REPLY_KIND`]): what is sent is gone.
    CutKinds(Links, Vec<u16>),
    /// Something is wrong with a host's disk.
    Disk(NodeId, DiskFault),
    /// Directed links carry less than usual. Where several do so, the lowest rate, the shortest
    /// queue and the highest cost count.
    Throttle(Links, Capacity),
    /// The processor of a host is slower.
    Slow(NodeId, Cpu),
    /// Something about the clocks of a host.
    Clock(NodeId, ClockFault),
    /// A host crashes, and its disk is lost with everything on it.
    Wipe(NodeId),
    /// A host crashes at a sharp point. From then on this is a crash like any other; before, a
    /// crash that has had no effect.
    CrashAt(NodeId, CrashPoint),
    /// A host stops in good order: it handles nothing more, what waits for the disk leaves, what
    /// was written becomes durable, and then it is down.
    Stop(NodeId),
    /// A host stops in good order, and is a member no more. Nothing is held: only a join or a
    /// restart brings it back.
    Leave(NodeId),
    /// A spare host boots, or one that has left comes back. Nothing is held.
    Join(NodeId),
}

/// The hosts or links that a fault holds.
#[derive(Clone, Copy, Debug)]
pub(super) enum Target<'a> {
    Links(&'a Links, LinkEffect<'a>),
    Host(NodeId),
    /// A message that has not been sent yet.
    Message,
}

impl Fault {
    pub(super) fn target(&self) -> Target<'_> {
        match self {
            Fault::Cut(links) => Target::Links(links, LinkEffect::Cut),
            Fault::Clog(links) => Target::Links(links, LinkEffect::Clog),
            Fault::Shape(links, shaping) => Target::Links(links, LinkEffect::Shape(shaping)),
            Fault::CutKinds(links, kinds) => Target::Links(links, LinkEffect::CutKinds(kinds)),
            Fault::Throttle(links, limit) => Target::Links(links, LinkEffect::Throttle(*limit)),
            Fault::Crash(host, _)
            | Fault::Pause(host)
            | Fault::Disk(host, _)
            | Fault::Slow(host, _)
            | Fault::Clock(host, _)
            | Fault::Wipe(host)
            | Fault::CrashAt(host, _)
            | Fault::Stop(host)
            | Fault::Leave(host)
            | Fault::Join(host) => Target::Host(*host),
            Fault::Message(_) => Target::Message,
        }
    }

    /// The links that it holds, if it holds links.
    pub fn links_mut(&mut self) -> Option<&mut Links> {
        match self {
            Fault::Cut(links)
            | Fault::Clog(links)
            | Fault::Shape(links, _)
            | Fault::CutKinds(links, _)
            | Fault::Throttle(links, _) => Some(links),
            _ => None,
        }
    }

    /// Whether it keeps its host down.
    pub(super) fn keeps_down(&self) -> bool {
        matches!(self, Fault::Crash(..) | Fault::Wipe(_) | Fault::Stop(_))
    }

    pub(super) fn is_pause(&self) -> bool {
        matches!(self, Fault::Pause(_))
    }

    /// Whether it is damage to a disk, which no heal undoes.
    pub(super) fn is_damage(&self) -> bool {
        matches!(self, Fault::Disk(_, wrong) if wrong.is_damage())
    }
}

/// Folded into the digest with each change of a fault.
pub(super) mod tag {
    pub(in crate::kernel) const TAKE: u64 = 32 << 56;
    pub(in crate::kernel) const CRASH: u64 = 33 << 56;
    pub(in crate::kernel) const RELEASE: u64 = 34 << 56;
    pub(in crate::kernel) const STOPPED: u64 = 40 << 56;
    pub(in crate::kernel) const PARAMS: u64 = 41 << 56;
    pub(in crate::kernel) const BLANK: u64 = 42 << 56;
}

impl Core {
    /// Remembers which hosts a fault has touched. A fault of links touches the hosts of which it
    /// holds half of the links or more.
    fn note_disturbed(&mut self, fault: &Fault) {
        let shared = &mut self.shared;
        shared.disturbed.resize(self.hosts.len(), false);
        match fault.target() {
            Target::Links(links, _) => {
                let half = shared.members.len().saturating_sub(1).max(1);
                for host in links.hosts_with_degree(half, self.hosts.len()) {
                    shared.disturbed[host] = true;
                }
            }
            Target::Host(host) => shared.disturbed[host.index()] = true,
            Target::Message => {}
        }
    }
}

impl Kernel {
    /// Lets a fault take effect. None if it has none: a crash of a host that is down, a pause of
    /// one that is not up, a fault of no links.
    pub fn inject(&mut self, mut fault: Fault) -> Option<HoldId> {
        if let Some(links) = fault.links_mut() {
            self.core.network.list_if_small(links);
        }
        let takes_effect = match &fault {
            Fault::Cut(links) | Fault::Clog(links) => !links.is_empty(),
            Fault::CutKinds(links, kinds) => !links.is_empty() && !kinds.is_empty(),
            Fault::Shape(links, shaping) => self.core.would_shape(links, shaping),
            Fault::Throttle(links, capacity) => self.core.network.would_throttle(links, *capacity),
            Fault::Message(_) => true,
            Fault::Crash(host, model) => self.crash(*host, *model),
            Fault::Wipe(host) => self.crash_at(*host, None, None, true),
            Fault::Pause(host) => self.pause(*host),
            Fault::Disk(host, wrong) => self.hold_disk(*host, self.holds.made + 1, wrong),
            Fault::Stop(host) => self.stop(*host),
            Fault::Leave(host) => self.leave_for_good(*host),
            Fault::Join(host) => self.join(*host),
            Fault::Slow(host, cpu) => {
                *cpu != Cpu::PLAIN && self.core.hosts.get(host.index()).is_some()
            }
            Fault::Clock(host, fault) => self.can_change_clock(*host, *fault),
            Fault::CrashAt(host, _) => self.is_up(*host),
        };
        if !takes_effect {
            return None;
        }
        self.core.fold_fault(tag::TAKE, codec::digest_of(&fault));
        self.core.note_disturbed(&fault);
        self.holds.made += 1;
        let hold = HoldId(self.holds.made);
        // Nothing is held by these.
        if !matches!(fault, Fault::Leave(_) | Fault::Join(_) | Fault::Clock(_, ClockFault::Step(_)))
        {
            self.holds.insert(hold, fault.clone());
        }
        self.begin(hold, fault);
        Some(hold)
    }

    /// Starts the effect of a fault that has its hold.
    fn begin(&mut self, hold: HoldId, fault: Fault) {
        match fault {
            Fault::Cut(_)
            | Fault::Clog(_)
            | Fault::Shape(..)
            | Fault::CutKinds(..)
            | Fault::Throttle(..) => self.hold_links(hold, &fault),
            Fault::Message(rule) => self.core.network.add_rule(hold.0, rule),
            Fault::Slow(host, cpu) => self.begin_slow(host, hold, cpu),
            Fault::Clock(host, fault) => self.begin_clock_fault(host, hold, fault),
            Fault::CrashAt(host, point) => self.arm(host, hold, point),
            Fault::Stop(host) | Fault::Leave(host) => self.go_on_stopping(host),
            // These took effect when they were injected.
            Fault::Disk(..)
            | Fault::Crash(..)
            | Fault::Wipe(_)
            | Fault::Pause(_)
            | Fault::Join(_) => {}
        }
    }

    /// Ends a hold: what no other fault holds is free again. A crashed host restarts.
    pub fn release(&mut self, hold: HoldId) {
        // A crash that has begun is brought to its end.
        if let Some(&Fault::CrashAt(host, _)) = self.holds.fault(hold)
            && let Some(operation) = self.pending_cut(host, hold)
        {
            self.strike(host, hold, Some(operation));
        }
        let Some(fault) = self.holds.remove(hold) else {
            return;
        };
        self.core.fold_fault(tag::RELEASE, u64::from(hold.0));
        match fault {
            Fault::Cut(_)
            | Fault::Clog(_)
            | Fault::Shape(..)
            | Fault::CutKinds(..)
            | Fault::Throttle(..) => self.free_links(hold, &fault, None),
            Fault::Message(_) => self.core.network.release(hold.0),
            Fault::Crash(host, _) | Fault::Wipe(host) | Fault::Stop(host) => {
                if !self.holds.of_host(host).any(|(_, fault)| fault.keeps_down())
                    && !self.has_left(host)
                    && !self.restart_when_stopped(host)
                {
                    self.start(host);
                }
            }
            Fault::Pause(host) => self.resume(host),
            Fault::Disk(host, _) => self.release_disk(host, hold.0),
            Fault::Slow(host, _) => self.end_slow(host, hold),
            Fault::Clock(host, _) => self.end_clock_fault(host, hold),
            Fault::CrashAt(host, _) => self.disarm(host, hold),
            Fault::Leave(_) | Fault::Join(_) => unreachable!("they hold nothing"),
        }
    }

    /// Whether the chosen message of a [`Fault::Message`] has come.
    pub fn rule_met(&self, hold: HoldId) -> bool {
        self.core.network.rule_met(hold.0)
    }

    /// Ends one hold on those of its links that are chosen, if it cuts, clogs or throttles; true
    /// if there was any.
    pub fn free_links_of(&mut self, hold: HoldId, chosen: &mut LinkFilter) -> bool {
        let is_shaped = matches!(self.holds.fault(hold), Some(Fault::Shape(..)));
        !is_shaped && self.narrow(hold, chosen)
    }

    /// The same for a hold of any kind on links.
    fn narrow(&mut self, hold: HoldId, chosen: &mut LinkFilter) -> bool {
        let Some(before) = self.holds.fault(hold).cloned() else { return false };
        let mut after = before.clone();
        let Some(kept) = after.links_mut() else { return false };
        let freed = kept.extract(chosen);
        if freed.is_empty() {
            return false;
        }
        freed.words().for_each(|word| self.core.fold_fault(tag::RELEASE, word));
        self.free_links(hold, &before, Some((&freed, kept)));
        self.holds.insert(hold, after);
        true
    }

    /// Heal: every hold ends, every host that is down restarts, and from here on milestones count
    /// as reached after heal. What has rotted stays rotten.
    pub fn heal(&mut self) {
        for hold in self.holds.ids() {
            if !self.holds.fault(hold).is_some_and(Fault::is_damage) {
                self.release(hold);
            }
        }
        for host in self.who_takes_part() {
            self.start(host);
        }
        self.restart_milestones();
    }

    /// Heals these hosts, and all clients, among themselves: their holds end, links between them
    /// are free, and those that are down restart. Every other hold stays, for good unless somebody
    /// releases it: a host outside that is down, paused or cut off remains so, and a link that
    /// leaves the core remains as it is. A host outside that no fault holds continues.
    ///
    /// Clients ask only the core from here on, where a host is not named to them. Messages that
    /// were chosen by a rule and have not come are free.
    pub fn heal_core(&mut self, core: &[NodeId]) {
        let clients: Vec<NodeId> = (0..self.config.clients).map(NodeId::client).collect();
        let inside = NodeSet::new(&[core, &clients].concat());
        let mut links_inside = LinkFilter::new(Links::between(&inside, &inside));
        for host in core {
            self.core.fold_fault(tag::RELEASE, u64::from(host.number()));
        }
        for hold in self.holds.ids() {
            self.narrow(hold, &mut links_inside);
            let ends = self.holds.fault(hold).is_some_and(|fault| match fault.target() {
                Target::Links(links, _) => links.is_empty() && matches!(fault, Fault::Shape(..)),
                Target::Host(host) => inside.contains(&host) && !fault.is_damage(),
                Target::Message => true,
            });
            if ends {
                self.release(hold);
            }
        }
        for host in core {
            if !self.has_left(*host) {
                self.start(*host);
            }
        }
        self.asked_by_clients = Some(core.to_vec());
        self.restart_milestones();
    }

    /// Restarts a host that is down (also one that has left), resumes one that is paused, and ends
    /// the holds that kept it so; true if it was either.
    pub fn restart(&mut self, host: NodeId) -> bool {
        self.core.fold_fault(tag::RELEASE, u64::from(host.number()));
        let paused = self.is_paused(host);
        for hold in self.holds.find(host, Fault::is_pause) {
            self.release(hold);
        }
        for hold in self.holds.find(host, Fault::keeps_down) {
            self.holds.remove(hold);
        }
        self.away.remove(&host);
        self.restart_when_stopped(host) || self.start(host) || paused
    }

    /// Whether `host` is up, paused or not.
    pub fn is_up(&self, host: NodeId) -> bool {
        self.core.hosts.get(host.index()).is_some_and(|host| host.is_up)
    }

    /// Whether a fault holds `host` paused.
    pub fn is_paused(&self, host: NodeId) -> bool {
        self.core.hosts.get(host.index()).is_some_and(|host| host.is_paused())
    }

    /// Whether a fault cuts the link.
    pub fn is_cut(&self, from: NodeId, to: NodeId) -> bool {
        self.core.network.is_cut(from, to)
    }

    /// Tells the tracer that a fault began, changed or ended.
    pub fn trace_fault(&mut self, kind: &str, text: &str) {
        self.core.trace(None, What::Fault { kind }, &text);
    }

    /// Starts the effect of a fault on its links.
    fn hold_links(&mut self, hold: HoldId, fault: &Fault) {
        let Target::Links(links, effect) = fault.target() else { return };
        let network = &mut self.core.network;
        let (mut streams, mut capacities) = (Vec::new(), Vec::new());
        match effect {
            LinkEffect::Cut => streams = network.contacts.within(links),
            LinkEffect::Throttle(_) => {
                capacities = network.capacities_at_work(network.contacts.within(links));
            }
            LinkEffect::Clog | LinkEffect::Shape(_) | LinkEffect::CutKinds(_) => {}
        }
        streams.retain(|&(from, to)| network.has_stream(from, to) && !network.is_cut(from, to));
        network.set_links(hold.0, effect, &Links::default(), links);
        streams.into_iter().for_each(|(from, to)| self.watch_cut(from, to));
        self.plan_again(capacities);
    }

    /// Ends the effect of a fault on its links. `parts` may divide them into freed and kept.
    fn free_links(&mut self, hold: HoldId, fault: &Fault, parts: Option<(&Links, &Links)>) {
        let Target::Links(links, effect) = fault.target() else { return };
        let (network, none) = (&mut self.core.network, Links::default());
        let (freed, kept) = parts.unwrap_or((links, &none));
        let mut freed = network.contacts.within(freed);
        let capacities = network.capacities_at_work(freed.clone());
        network.set_links(hold.0, effect, links, kept);
        match effect {
            LinkEffect::Cut => {
                freed.retain(|&(from, to)| !network.is_cut(from, to));
                freed.into_iter().for_each(|(from, to)| self.stream_mended(from, to));
            }
            LinkEffect::Clog => {
                freed.retain(|&(from, to)| !network.is_clogged(from, to));
                freed.into_iter().for_each(|(from, to)| self.deliver_held(from, to));
            }
            LinkEffect::Shape(_) | LinkEffect::CutKinds(_) => self.streams_eased(&freed),
            LinkEffect::Throttle(_) => self.plan_again(capacities),
        }
    }

    /// Delivers the messages that waited on a clogged link, in order.
    fn deliver_held(&mut self, from: NodeId, to: NodeId) {
        let messages = self.core.clogged.remove(&(from, to)).unwrap_or_default();
        let limited = self.core.network.is_limited(from, to);
        for message in messages {
            if limited {
                self.enter_link(message.slot, (from, to), message.delay_ns);
            } else {
                let at = self.core.now.saturating_add_nanos(message.delay_ns);
                self.core.push(at, Slot::Message(message.slot));
            }
        }
        self.stream_freed(from, to);
    }

    /// Boots a host that is down; true if it was.
    pub(super) fn start(&mut self, host: NodeId) -> bool {
        let it = &self.core.hosts[host.index()];
        let after = it.machine.incarnation;
        // A host that has not booted yet boots by itself.
        if it.is_up || after == 0 {
            return false;
        }
        self.core.push_internal(self.core.now, Internal::Boot { host, after });
        true
    }

    fn pause(&mut self, id: NodeId) -> bool {
        let host = &mut self.core.hosts[id.index()];
        if !host.is_up {
            return false;
        }
        host.cold().pauses += 1;
        host.settle_ready();
        self.core.trace(Some(id), What::Pause, &"");
        true
    }

    fn resume(&mut self, id: NodeId) {
        let host = &mut self.core.hosts[id.index()];
        let cold = host.cold();
        cold.pauses -= 1;
        if cold.pauses > 0 {
            return;
        }
        host.settle_ready();
        self.core.trace(Some(id), What::Resume, &"");
        self.open_gates(id);
        if self.core.hosts[id.index()].cold().step_over {
            self.finish_step(id);
        }
        self.wake_if_waiting(id);
        self.go_on_stopping(id);
    }
}
