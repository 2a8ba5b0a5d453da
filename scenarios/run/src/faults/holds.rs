//! Tracks active faults, and releases their holds on hosts and links.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use seedbed_format::{FaultKind, Nanos};
use seedbed_sim::control::{HoldId, KernelFault, LinkFilter, Links, NodeSet};
use seedbed_sim::{NodeId, Probability, SimTime};

use super::evidence::Evidence;
use super::idle::Exposure;
use super::phases::Phases;
use super::{Action, FaultInjector, FireResult, Firing};
use crate::setup::build::duration;
use crate::setup::topology::distinct;
use crate::trace::recording::{FaultInterval, FaultSource, TraceKind, TraceLine};
use crate::world::World;

/// A text names at most this many items of a list.
const LISTED_MAX: usize = 32;

/// A trace examines at most this many links to find the hosts of a fault.
const EXAMINED_LINKS_MAX: usize = 1 << 18;

/// A fault's hold on a host or on a set of links.
#[derive(Clone, Debug)]
pub(super) struct Hold {
    /// The injected fault. Healed links are removed from it.
    pub(super) fault: KernelFault,
    /// The affected host. Healing it ends the hold. `None` for a hold on links, where healing
    /// either endpoint restores a link.
    pub(super) host: Option<NodeId>,
    /// The hosts on each side of a partition, if it has sides.
    pub(super) groups: Vec<Vec<NodeId>>,
}

/// The part of a hold that a heal released.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Freed {
    Nothing,
    Some,
    All,
}

impl Hold {
    pub(super) fn of_host(host: NodeId, fault: KernelFault) -> Hold {
        Hold { fault, host: Some(host), groups: Vec::new() }
    }

    pub(super) fn of_links(fault: KernelFault) -> Hold {
        Hold { fault, host: None, groups: Vec::new() }
    }

    /// The affected hosts. For a partition, these are the hosts outside its largest side. Empty if
    /// the hold affects the whole network.
    fn hosts(&self, members: &[NodeId]) -> Vec<NodeId> {
        if let Some(host) = self.host {
            return vec![host];
        }
        let mut groups = self.groups.clone();
        if let Some(largest) = (0..groups.len()).max_by_key(|index| groups[*index].len()) {
            groups.remove(largest);
        }
        // Groups omit clients, so a side may be empty.
        if groups.iter().any(|group| !group.is_empty()) {
            return groups.concat();
        }
        let mut fault = self.fault.clone();
        if let KernelFault::Message(rule) = fault {
            return [rule.from, rule.to].concat();
        }
        fault.links_mut().map_or_else(Vec::new, |links| hosts_of_links(links, members))
    }

    /// Whether the hold is permanent disk damage, which a heal does not repair.
    fn is_damage(&self) -> bool {
        matches!(&self.fault, KernelFault::Disk(_, disk_fault) if disk_fault.is_damage())
    }

    /// Whether the hold degrades links, but lets some of their messages through.
    fn degrades_links(&self) -> bool {
        match &self.fault {
            KernelFault::CutKinds(..) | KernelFault::Throttle(..) => true,
            KernelFault::Shape(_, shaping) => {
                shaping.loss != Probability::ALWAYS || !shaping.kinds.is_empty()
            }
            _ => false,
        }
    }

    /// Heals some hosts and clients. `touching` matches their links.
    fn free(
        &mut self,
        id: &mut HoldId,
        hosts: &NodeSet,
        touching: &mut LinkFilter,
        world: &mut World,
    ) -> Freed {
        if let Some(host) = self.host {
            if self.is_damage() || !hosts.contains(&host) {
                return Freed::Nothing;
            }
            world.release(*id);
            return Freed::All;
        }
        let Some(links) = self.fault.links_mut() else { return Freed::Nothing };
        // Remove the healed links from the hold even if a flapping partition is currently off.
        world.free_links_of(*id, touching);
        if links.extract(touching).is_empty() {
            return Freed::Nothing;
        }
        let freed = if links.is_empty() { Freed::All } else { Freed::Some };
        for group in &mut self.groups {
            group.retain(|host| !hosts.contains(host));
        }
        // The network can only release a shaping fault as a whole. Inject it again for the
        // remaining links.
        if let KernelFault::Shape(..) = self.fault {
            world.release(*id);
            match world.inject(self.fault.clone()) {
                Some(again) => *id = again,
                None => return Freed::All,
            }
        }
        freed
    }
}

/// A fault whose hosts and links are resolved, ready to be injected.
pub(super) struct FaultTarget {
    pub(super) text: String,
    pub(super) holds: Vec<Hold>,
}

impl FaultTarget {
    /// Creates one hold per host.
    pub(super) fn of_hosts(
        what: &str,
        hosts: &[NodeId],
        mut fault: impl FnMut(NodeId) -> KernelFault,
    ) -> FaultTarget {
        let holds = hosts.iter().map(|host| Hold::of_host(*host, fault(*host)));
        FaultTarget { text: format!("{what} {}", list(hosts)), holds: holds.collect() }
    }

    /// Creates a single hold on links or on a message.
    pub(super) fn of_links(text: String, fault: KernelFault) -> FaultTarget {
        FaultTarget { text, holds: vec![Hold::of_links(fault)] }
    }
}

/// An injected fault that has not ended.
#[derive(Clone, Debug)]
pub(super) struct ActiveFault {
    pub(super) kind: FaultKind,
    /// The description, such as `partition {n1}|{n2 n3}`.
    pub(super) text: String,
    pub(super) since: SimTime,
    /// The index of its entry in [`FaultInjector::spans`].
    pub(super) span: usize,
    /// Each hold with its current id, keyed by its original id. A hold gets a new id when it is
    /// injected again.
    pub(super) holds: BTreeMap<HoldId, (HoldId, Box<Hold>)>,
    /// Set if the fault changes while it is active.
    pub(super) phases: Option<Phases>,
}

impl ActiveFault {
    pub(super) fn insert(&mut self, (id, hold): (HoldId, Hold)) {
        self.holds.insert(id, (id, Box::new(hold)));
    }

    /// Whether the fault has no holds and will not add any.
    pub(super) fn is_over(&self) -> bool {
        self.holds.is_empty() && !self.phases.as_ref().is_some_and(Phases::has_pending_holds)
    }

    /// Whether a flapping fault is in its off phase.
    fn is_suspended(&self) -> bool {
        matches!(self.phases, Some(Phases::Flap { is_on: false, .. }))
    }
}

/// The interval in which a fault was active. It is empty for an instantaneous fault.
#[derive(Clone, Debug)]
pub(crate) struct Span {
    pub(super) from: SimTime,
    until: Option<SimTime>,
    pub(super) kind: FaultKind,
    /// The index of the fault's first trace line. Only `fault` lines count.
    line: Option<usize>,
    pub(super) source: Option<FaultSource>,
    pub(super) exposure: Exposure,
}

impl Span {
    /// Starts a span at the latest `fault` line.
    fn new(kind: FaultKind, until: Option<SimTime>, world: &World) -> Span {
        let line = world.tracing.fault_hosts.as_ref().and_then(|lines| lines.len().checked_sub(1));
        Span { from: world.now(), until, kind, line, source: None, exposure: Exposure::default() }
    }

    /// Whether the fault begins at `now`, or is still active. Repairs do not count.
    pub(crate) fn covers(&self, now: SimTime) -> bool {
        let is_active = self.from == now || self.until.is_none_or(|until| now < until);
        is_active && !self.kind.is_repair()
    }

    /// The start, unless this is a repair.
    pub(crate) fn onset(&self) -> Option<SimTime> {
        (!self.kind.is_repair()).then_some(self.from)
    }

    /// A fault that is still active lasts until `end`.
    pub(super) fn until(&self, end: SimTime) -> SimTime {
        self.until.unwrap_or(end)
    }
}

impl FaultInjector {
    /// Injects a fault. It becomes active if the kernel accepts any of its holds.
    pub(super) fn hold_target(
        &mut self,
        firing: &Firing,
        target: FaultTarget,
        world: &mut World,
    ) -> FireResult {
        let mut holds = Vec::new();
        for hold in target.holds {
            holds.extend(world.inject(hold.fault.clone()).map(|id| (id, hold)));
        }
        let Some((_, Hold { fault, .. })) = holds.first() else { return FireResult::NoEffect };
        let fired = match fault {
            KernelFault::Slow(..) | KernelFault::CrashAt(..) => FireResult::Pending,
            KernelFault::Message(_) | KernelFault::Dns(..) | KernelFault::CutPorts(..) => {
                FireResult::CountedLater
            }
            KernelFault::Shape(_, shaping) if shaping.ports.is_some() => FireResult::CountedLater,
            KernelFault::Disk(_, disk_fault) if !disk_fault.is_damage() => FireResult::CountedLater,
            KernelFault::Cut(_)
            | KernelFault::CutKinds(..)
            | KernelFault::Clog(_)
            | KernelFault::Shape(..)
            | KernelFault::Throttle(..)
            | KernelFault::Crash(..)
            | KernelFault::Wipe(_)
            | KernelFault::Stop(_)
            | KernelFault::Leave(_)
            | KernelFault::Join(_)
            | KernelFault::Pause(_)
            | KernelFault::Clock(..)
            | KernelFault::Disk(..) => FireResult::Effective,
        };
        // The duration of a pending crash starts when the host crashes.
        let lasts = firing.lasts.filter(|_| !matches!(fault, KernelFault::CrashAt(..)));
        if fired == FireResult::CountedLater {
            let mut awaited: Vec<_> =
                holds.iter().filter_map(|(id, hold)| Evidence::of(*id, &hold.fault)).collect();
            awaited.dedup();
            self.open.extend(awaited.into_iter().map(|evidence| (evidence, *firing)));
        }
        let traced = holds.iter().filter(|_| world.tracing.fault_hosts.is_some());
        let hosts = traced.flat_map(|(_, hold)| hold.hosts(&self.topology.members)).collect();
        self.activate(firing.kind, target.text, &distinct(hosts), holds, lasts, world);
        if fired == FireResult::Pending {
            self.await_effect(firing, world);
        }
        fired
    }

    /// Counts a fault that took effect.
    pub(super) fn count_effect(&mut self, firing: &Firing) {
        let fault = &mut self.faults[firing.fault_id];
        assert!(fault.attempts > 0, "{} took effect without firing", fault.path);
        fault.took += 1;
        *self.effects.entry(firing.kind).or_default() += 1;
    }

    /// Records a fault as active, and schedules its end.
    pub(super) fn activate(
        &mut self,
        kind: FaultKind,
        text: String,
        hosts: &[NodeId],
        holds: Vec<(HoldId, Hold)>,
        lasts: Option<Nanos>,
        world: &mut World,
    ) {
        let now = world.now();
        let mut told = text.clone();
        if let Some(time) = lasts {
            let _ = write!(told, " for {}", time.approximate());
        }
        world.trace_fault(kind, hosts, &told);
        self.activated += 1;
        let active = self.activated;
        let span = self.spans.len();
        self.spans.push(Span::new(kind, None, world));
        let mut entry =
            ActiveFault { kind, text, since: now, span, holds: BTreeMap::new(), phases: None };
        for (id, hold) in holds {
            self.spans[span].exposure.add(id, &hold);
            entry.insert((id, hold));
        }
        self.active.insert(active, entry);
        if let Some(time) = lasts {
            self.schedule(world, now + duration(time), Action::Release { active });
        }
    }

    /// Records an instantaneous fault.
    pub(super) fn add_instant_span(&mut self, kind: FaultKind, world: &World) {
        self.spans.push(Span::new(kind, Some(world.now()), world));
    }

    /// Records the scenario's fault `fault_id` as the source of `spans[first..]`.
    pub(super) fn attribute_spans(&mut self, first: usize, fault_id: usize, draw: Option<u32>) {
        for span in &mut self.spans[first..] {
            span.source = Some(FaultSource { draw, ..self.faults[fault_id].source });
            span.exposure.fault_id = Some(fault_id);
        }
    }

    /// Copies the source of the `replaced` fault to the latest span.
    pub(super) fn inherit_source(&mut self, replaced: &ActiveFault) {
        let source = self.spans[replaced.span].source;
        let fault_id = self.spans[replaced.span].exposure.fault_id;
        if let Some(span) = self.spans.last_mut() {
            span.source = source;
            span.exposure.fault_id = fault_id;
        }
    }

    /// Adds hosts and intervals to the `fault` lines of a finished run.
    pub(crate) fn annotate(&self, lines: &mut [TraceLine], world: &World) {
        let Some(hosts) = &world.tracing.fault_hosts else { return };
        let mut lines: Vec<_> =
            lines.iter_mut().filter(|line| line.what == TraceKind::Fault).collect();
        assert_eq!(lines.len(), hosts.len(), "only `World::trace_fault` adds `fault` lines");
        for (line, hosts) in lines.iter_mut().zip(hosts) {
            line.hosts.clone_from(hosts);
        }
        for span in &self.spans {
            if let Some(index) = span.line {
                let line = &mut lines[index];
                let until_ns = span.until.map(SimTime::nanos);
                line.span.get_or_insert(Box::new(FaultInterval { until_ns, source: span.source }));
            }
        }
    }

    /// Forgets the faults that no longer hold anything.
    fn forget_idle(&mut self, now: SimTime) {
        let idle = self.active.iter().filter(|(_, active)| active.is_over());
        for active in idle.map(|(number, _)| *number).collect::<Vec<u64>>() {
            self.forget(active, now);
        }
    }

    /// Removes an active fault and closes its span. The caller releases its holds.
    pub(super) fn forget(&mut self, active: u64, now: SimTime) -> Option<ActiveFault> {
        let ended = self.active.remove(&active)?;
        let earlier_end = self.spans[ended.span].until.replace(now);
        assert_eq!(earlier_end, None, "`{}` ended twice", ended.text);
        Some(ended)
    }

    pub(super) fn release(&mut self, active: u64, world: &mut World) {
        // A heal may already have ended the fault.
        let Some(ended) = self.forget(active, world.now()) else { return };
        for (hold, _) in ended.holds.values() {
            world.release(*hold);
        }
        world.trace_fault(ended.kind, &[], &format!("{} ends", ended.text));
    }

    /// Releases the holds of the `chosen` fault kinds on `hosts`, or on all hosts and clients.
    /// Returns whether anything was released or restarted.
    pub(super) fn heal(
        &mut self,
        hosts: Option<&[NodeId]>,
        chosen: &dyn Fn(FaultKind) -> bool,
        world: &mut World,
    ) -> bool {
        let mut any = false;
        let mut healed = hosts.map(NodeSet::new).map(|hosts| {
            let links = Links::around(&hosts, &NodeSet::new(&self.topology.endpoints()));
            (hosts, LinkFilter::new(links))
        });
        for active in self.active.values_mut().filter(|active| chosen(active.kind)) {
            active.holds.retain(|_, (id, hold)| {
                let freed = match &mut healed {
                    Some((hosts, touching)) => hold.free(id, hosts, touching, world),
                    None if hold.is_damage() => Freed::Nothing,
                    None => {
                        world.release(*id);
                        Freed::All
                    }
                };
                if freed == Freed::Some {
                    self.spans[active.span].exposure.add(*id, hold);
                }
                any |= freed != Freed::Nothing;
                freed != Freed::All
            });
            any |= match &healed {
                Some((hosts, _)) => {
                    active.phases.as_mut().is_some_and(|phases| phases.spare(hosts))
                }
                None => active.phases.take().is_some(),
            };
        }
        self.forget_idle(world.now());
        // This also restarts the hosts that no fault has crashed.
        if chosen(FaultKind::Crash) {
            let hosts = hosts.unwrap_or(&self.topology.hosts);
            for host in hosts.iter().filter(|host| !host.is_client()) {
                let has_left = world.has_left(*host) || self.kept_down.stopped.contains(host);
                any |= !has_left && world.restart(*host);
            }
        }
        any
    }

    /// Ends the faults that degrade links, before a heal of only the core.
    ///
    /// Such a link can drop or delay the snapshots for a host of the core, and still pass the
    /// heartbeats that keep an outside leader in office. No protocol claims to survive that.
    pub(super) fn restore_degraded_links(&mut self, world: &mut World) {
        let mut numbers: Vec<u64> = self.active.keys().copied().collect();
        numbers.retain(|number| {
            self.active[number].holds.values().any(|(_, hold)| hold.degrades_links())
        });
        for active in numbers {
            self.release(active, world);
        }
    }

    /// Updates the active faults at the final heal. Only disk damage and holds outside the core
    /// remain.
    pub(super) fn keep_outside(&mut self, core: Option<&[NodeId]>, now: SimTime) {
        let inside = NodeSet::new(
            &[core.unwrap_or(&self.topology.hosts), &self.topology.all_clients()].concat(),
        );
        let mut links_inside = LinkFilter::new(Links::between(&inside, &inside));
        for active in self.active.values_mut() {
            active.holds.retain(|_, (_, hold)| match (&hold.host, hold.fault.links_mut()) {
                (Some(host), None) => !inside.contains(host) || hold.is_damage(),
                // An isolated host of the core stays cut off from the hosts outside.
                (_, Some(links)) => {
                    links.extract(&mut links_inside);
                    !links.is_empty()
                }
                (None, None) => false,
            });
            if active.holds.is_empty() {
                active.phases = None;
            }
        }
        self.forget_idle(now);
    }

    /// Restarts hosts that are down; true if any was.
    pub(super) fn restart_hosts(&mut self, hosts: &[NodeId], world: &mut World) -> bool {
        let mut any = false;
        for host in hosts {
            any |= world.restart(*host);
            self.kept_down.stopped.remove(host);
        }
        self.forget_crashes(hosts, world.now());
        any
    }

    /// Forgets the holds that keep these hosts down, without releasing them.
    pub(super) fn forget_crashes(&mut self, hosts: &[NodeId], now: SimTime) {
        let hosts = NodeSet::new(hosts);
        let is_down = |hold: &Hold| hold.host_kept_down().is_some_and(|host| hosts.contains(&host));
        for active in self.active.values_mut() {
            active.holds.retain(|_, (_, hold)| !is_down(hold));
        }
        self.forget_idle(now);
    }

    /// Ends the active faults that the fault with this id has caused.
    pub(super) fn release_all_of(&mut self, fault_id: usize, world: &mut World) {
        let own = Some(self.faults[fault_id].source);
        let mut numbers: Vec<u64> = self.active.keys().copied().collect();
        numbers.retain(|number| {
            let source = self.spans[self.active[number].span].source;
            source.map(|source| FaultSource { draw: None, ..source }) == own
        });
        for active in numbers {
            self.release(active, world);
        }
    }

    /// Removes links from the chosen faults. Returns whether any of them was held.
    pub(super) fn free_links(
        &mut self,
        links: Links,
        is_chosen: fn(&KernelFault) -> bool,
        world: &mut World,
    ) -> bool {
        let mut any = false;
        let mut links = LinkFilter::new(links);
        for active in self.active.values_mut() {
            active.holds.retain(|_, (id, hold)| {
                let is_chosen = is_chosen(&hold.fault);
                let Some(held) = hold.fault.links_mut().filter(|_| is_chosen) else { return true };
                any |= world.free_links_of(*id, &mut links);
                held.extract(&mut links);
                !held.is_empty()
            });
        }
        self.forget_idle(world.now());
        any
    }

    /// The hosts that a partition isolates. Such a host is named by `isolate` or is alone in its
    /// group.
    pub(crate) fn isolated(&self) -> NodeSet {
        let mut alone = Vec::new();
        let holding = self.active.values().filter(|active| !active.is_suspended());
        for (_, hold) in holding.flat_map(|active| active.holds.values()) {
            if let KernelFault::Cut(_) = hold.fault {
                alone.extend(hold.host);
                alone.extend(hold.groups.iter().filter(|group| group.len() == 1).flatten());
            }
        }
        NodeSet::new(&distinct(alone))
    }

    /// Describes the active faults. Also lists the hosts that have left, because a heal does not
    /// restart them.
    pub(crate) fn describe_active(&self, world: &World) -> Vec<String> {
        let holds_now = |(id, hold): &(HoldId, Box<Hold>)| match &hold.fault {
            KernelFault::Crash(host, _) | KernelFault::Wipe(host) | KernelFault::Stop(host) => {
                !world.is_up(*host)
            }
            KernelFault::Pause(host) => world.is_paused(*host),
            KernelFault::Cut(links) => {
                links.iter().any(|(from, to)| world.network().is_cut(from, to))
            }
            KernelFault::Message(_) => !world.network().rule_met(*id),
            KernelFault::Disk(host, disk_fault) if disk_fault.is_damage() => {
                world.disk(*host).has_bit_rot()
            }
            _ => true,
        };
        let holding = self.active.values().filter(|active| !active.is_suspended());
        let holding = holding.filter(|active| active.holds.values().any(holds_now));
        let holding = holding.map(|active| format!("{} since {}", active.text, active.since));
        let away = self.topology.hosts.iter().copied().filter(|host| world.has_left(*host));
        let away: Vec<NodeId> = away.collect();
        let verb = if away.len() == 1 { "has" } else { "have" };
        let away = (!away.is_empty()).then(|| format!("{} {verb} left", list(&away)));
        let mut lines = Vec::from_iter(holding.chain(away));
        for timer in world.manual().held_timers() {
            lines.push(format!("{} timers are held", timer.as_deref().unwrap_or("all")));
        }
        lines
    }
}

/// The hosts that a trace lists for a link fault. For one-way links, these are the senders or the
/// receivers, whichever are fewer. Otherwise they are the hosts with the most affected links. Empty
/// if that would list all members.
pub(super) fn hosts_of_links(links: &Links, members: &[NodeId]) -> Vec<NodeId> {
    let hosts = match links.as_product() {
        Some((from, to)) => {
            if to.len() < from.len() {
                to.to_vec()
            } else {
                from.to_vec()
            }
        }
        None if links.iter().nth(EXAMINED_LINKS_MAX).is_some() => Vec::new(),
        None => {
            let mut ends: Vec<NodeId> = links.iter().flat_map(<[_; 2]>::from).collect();
            ends.sort_unstable();
            let by_host = || ends.chunk_by(NodeId::eq);
            let most = by_host().map(<[_]>::len).max();
            by_host().filter(|ends| Some(ends.len()) == most).map(|ends| ends[0]).collect()
        }
    };
    let affected = NodeSet::new(&hosts);
    if members.iter().all(|host| affected.contains(host)) { Vec::new() } else { hosts }
}

/// The names of hosts: `n1 n2`. A long list ends in `and 968 more`.
pub(crate) fn list(hosts: &[NodeId]) -> String {
    join_cut(&mut hosts.iter().map(NodeId::to_string), " ")
}

/// Joins the first items of a list, and counts the others.
pub(crate) fn join_cut(items: &mut dyn ExactSizeIterator<Item = String>, between: &str) -> String {
    let shown = items.take(LISTED_MAX).collect::<Vec<_>>().join(between);
    match items.len() {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}

/// Every link between some hosts and the members, in both directions.
pub(super) fn links_of(hosts: &[NodeId], members: &NodeSet) -> Links {
    Links::around(&NodeSet::new(hosts), members)
}
