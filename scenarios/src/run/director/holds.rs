//! What active faults hold, when they held it, and the release of it.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use seedbed_sim::{Fault, HoldId, LinkFilter, Links, NodeId, NodeSet, SimTime};

use super::course::Course;
use super::disks::strikes;
use super::{Action, Director, Fired, Firing};
use crate::format::Nanos;
use crate::run::build::duration;
use crate::run::places::distinct;
use crate::run::world::World;

/// A text names at most this many items of a list.
const LISTED_MAX: usize = 32;

/// The kind of fault that leaves hosts down: what ends it starts them, whatever took them down.
const CRASH: &str = "crash";

/// One thing that a fault holds.
#[derive(Clone, Debug)]
pub(super) struct Hold {
    /// The fault as the kernel got it. Links that a heal has freed are removed from it.
    pub(super) fault: Fault,
    /// The host whose heal ends the hold. None for links that a heal of either end frees.
    pub(super) host: Option<NodeId>,
    /// The hosts on each side of a partition, if it has sides.
    pub(super) groups: Vec<Vec<NodeId>>,
}

/// How much of a hold a heal has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Freed {
    Nothing,
    Some,
    All,
}

impl Hold {
    pub(super) fn of_host(host: NodeId, fault: Fault) -> Hold {
        Hold { fault, host: Some(host), groups: Vec::new() }
    }

    pub(super) fn of_links(fault: Fault) -> Hold {
        Hold { fault, host: None, groups: Vec::new() }
    }

    /// Whether no heal ends it.
    fn is_damage(&self) -> bool {
        matches!(&self.fault, Fault::Disk(_, wrong) if wrong.is_damage())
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
        // A partition that flaps may have no hold in the network now. It is freed all the same.
        world.free_links_of(*id, touching);
        if links.extract(touching).is_empty() {
            return Freed::Nothing;
        }
        let freed = if links.is_empty() { Freed::All } else { Freed::Some };
        for group in &mut self.groups {
            group.retain(|host| !hosts.contains(host));
        }
        // The network does not free single links of a shaping.
        if let Fault::Shape(..) = self.fault {
            world.release(*id);
            match world.inject(self.fault.clone()) {
                Some(again) => *id = again,
                None => return Freed::All,
            }
        }
        freed
    }
}

/// What a fault takes, before it does.
pub(super) struct Grip {
    pub(super) text: String,
    pub(super) holds: Vec<Hold>,
}

impl Grip {
    /// A fault of each of some hosts.
    pub(super) fn of_hosts(
        what: &str,
        hosts: &[NodeId],
        mut fault: impl FnMut(NodeId) -> Fault,
    ) -> Grip {
        let holds = hosts.iter().map(|host| Hold::of_host(*host, fault(*host)));
        Grip { text: format!("{what} {}", list(hosts)), holds: holds.collect() }
    }

    /// A fault of links, or of a message.
    pub(super) fn of_links(text: String, fault: Fault) -> Grip {
        Grip { text, holds: vec![Hold::of_links(fault)] }
    }
}

/// A fault that holds something.
#[derive(Clone, Debug)]
pub(super) struct Active {
    pub(super) kind: &'static str,
    /// `partition {n1}|{n2 n3}`.
    pub(super) text: String,
    pub(super) since: SimTime,
    /// The index of its entry in [`Director::spans`].
    span: usize,
    /// Each hold with its current id, by its first id. A hold that is injected again gets a new id.
    pub(super) holds: BTreeMap<HoldId, (HoldId, Box<Hold>)>,
    /// What it does while it lasts, if it does not merely last.
    pub(super) course: Option<Course>,
}

impl Active {
    pub(super) fn insert(&mut self, (id, hold): (HoldId, Hold)) {
        self.holds.insert(id, (id, Box::new(hold)));
    }

    /// Whether it holds nothing any more, and will not.
    pub(super) fn is_over(&self) -> bool {
        self.holds.is_empty() && !self.course.as_ref().is_some_and(Course::goes_on)
    }

    /// Whether it lets up now, to come back.
    fn lets_up(&self) -> bool {
        matches!(self.course, Some(Course::Flap { is_on: false, .. }))
    }
}

/// The time in which a fault held something, or the moment of one that takes no time.
#[derive(Clone, Debug)]
pub(crate) struct Span {
    from: SimTime,
    until: Option<SimTime>,
    kind: &'static str,
}

impl Span {
    /// From, until and kind. A fault that still holds does so until the run's `end`.
    pub(crate) fn told(&self, end: SimTime) -> (u64, u64, String) {
        (self.from.nanos(), self.until.unwrap_or(end).nanos(), self.kind.to_owned())
    }
}

impl Director {
    /// Takes what a fault wants; it takes effect if it gets any of it.
    pub(super) fn take(&mut self, firing: &Firing, grip: Grip, world: &mut World) -> Fired {
        let mut holds = Vec::new();
        for hold in grip.holds {
            holds.extend(world.inject(hold.fault.clone()).map(|id| (id, hold)));
        }
        let Some((_, Hold { fault, .. })) = holds.first() else { return Fired::Idle };
        let fired = match fault {
            Fault::Slow(..) | Fault::CrashAt(..) => Fired::Waits,
            Fault::Message(_) => Fired::Open,
            Fault::Disk(_, wrong) if strikes(&wrong.trouble).is_some() => Fired::Open,
            _ => Fired::Took,
        };
        // A crash that waits begins to last when it strikes.
        let lasts = firing.lasts.filter(|_| !matches!(fault, Fault::CrashAt(..)));
        if fired == Fired::Open {
            self.open.extend(holds.iter().map(|(id, hold)| (*id, hold.host, *firing)));
        }
        self.activate(firing.kind, grip.text, holds, lasts, world);
        if fired == Fired::Waits {
            self.await_effect(firing, world);
        }
        fired
    }

    /// Counts a fault that took effect.
    pub(super) fn count(&mut self, firing: &Firing) {
        self.leaves[firing.leaf].took += 1;
        *self.effects.entry(firing.kind).or_default() += 1;
    }

    /// Counts the faults that have had an effect on a disk or a message. Once, before they are
    /// released.
    pub(crate) fn count_open(&mut self, world: &World) {
        for (hold, host, firing) in std::mem::take(&mut self.open) {
            let has_effect = match host {
                Some(host) => world.disk_hits(host, hold) > 0,
                None => world.rule_met(hold),
            };
            if has_effect {
                self.count(&firing);
            }
        }
    }

    /// Notes that a fault holds something, and for how long.
    pub(super) fn activate(
        &mut self,
        kind: &'static str,
        text: String,
        holds: Vec<(HoldId, Hold)>,
        lasts: Option<Nanos>,
        world: &mut World,
    ) {
        let now = world.now();
        let mut told = text.clone();
        if let Some(time) = lasts {
            // Drawn times have nine digits, which would only distract.
            let is_drawn = !time.0.is_multiple_of(1_000) && time.0 > 1_000_000;
            let precision = if is_drawn { 1_000_000 } else { 1 };
            let _ = write!(told, " for {}", Nanos(time.0 / precision * precision));
        }
        world.trace_fault(kind, &told);
        self.activated += 1;
        let active = self.activated;
        let span = self.spans.len();
        self.spans.push(Span { from: now, until: None, kind });
        let mut entry =
            Active { kind, text, since: now, span, holds: BTreeMap::new(), course: None };
        holds.into_iter().for_each(|hold| entry.insert(hold));
        self.active.insert(active, entry);
        if let Some(time) = lasts {
            self.schedule(world, now + duration(time), Action::Release { active });
        }
    }

    /// Notes the moment of something that takes no time.
    pub(super) fn mark(&mut self, kind: &'static str, now: SimTime) {
        self.spans.push(Span { from: now, until: Some(now), kind });
    }

    /// Forgets the faults that no longer hold anything.
    fn forget_idle(&mut self, now: SimTime) {
        let idle = self.active.iter().filter(|(_, active)| active.is_over());
        for active in idle.map(|(number, _)| *number).collect::<Vec<u64>>() {
            self.forget(active, now);
        }
    }

    /// Removes an active fault and closes its span. The caller releases its holds.
    pub(super) fn forget(&mut self, active: u64, now: SimTime) -> Option<Active> {
        let ended = self.active.remove(&active)?;
        self.spans[ended.span].until = Some(now);
        Some(ended)
    }

    pub(super) fn release(&mut self, active: u64, world: &mut World) {
        // A heal may have been faster.
        let Some(ended) = self.forget(active, world.now()) else { return };
        for (hold, _) in ended.holds.values() {
            world.release(*hold);
        }
        world.trace_fault(ended.kind, &format!("{} ends", ended.text));
    }

    /// Ends what faults of the chosen kinds hold of some hosts and clients, or of all; true if
    /// there was anything, or if a host was down.
    pub(super) fn heal(
        &mut self,
        hosts: Option<&[NodeId]>,
        chosen: &dyn Fn(&str) -> bool,
        world: &mut World,
    ) -> bool {
        let mut any = false;
        let mut healed = hosts.map(NodeSet::new).map(|hosts| {
            let links = Links::around(&hosts, &NodeSet::new(&self.places.everybody()));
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
                any |= freed != Freed::Nothing;
                freed != Freed::All
            });
            any |= match &healed {
                Some((hosts, _)) => {
                    active.course.as_mut().is_some_and(|course| course.spare(hosts))
                }
                None => active.course.take().is_some(),
            };
        }
        self.forget_idle(world.now());
        if chosen(CRASH) {
            let hosts = hosts.unwrap_or(&self.places.hosts);
            for host in hosts.iter().filter(|host| !host.is_client()) {
                any |= !world.has_left(*host) && world.restart(*host);
            }
        }
        any
    }

    /// After the heal of a core, or of everything: keeps damage, and what is held outside the core.
    pub(super) fn keep_outside(&mut self, core: Option<&[NodeId]>, now: SimTime) {
        let inside = NodeSet::new(
            &[core.unwrap_or(&self.places.hosts), &self.places.all_clients()].concat(),
        );
        let mut links_inside = LinkFilter::new(Links::between(&inside, &inside));
        for active in self.active.values_mut() {
            active.holds.retain(|_, (_, hold)| match (&hold.host, hold.fault.links_mut()) {
                (Some(host), _) => !inside.contains(host) || hold.is_damage(),
                (None, Some(links)) => {
                    links.extract(&mut links_inside);
                    !links.is_empty()
                }
                (None, None) => false,
            });
            if active.holds.is_empty() {
                active.course = None;
            }
        }
        self.forget_idle(now);
    }

    /// Restarts hosts that are down; true if any was.
    pub(super) fn restart_hosts(&mut self, hosts: &[NodeId], world: &mut World) -> bool {
        let mut any = false;
        for host in hosts {
            any |= world.restart(*host);
        }
        let hosts = NodeSet::new(hosts);
        let is_down = |fault: &Fault| match fault {
            Fault::Crash(it, _) | Fault::Wipe(it) | Fault::Stop(it) => hosts.contains(it),
            _ => false,
        };
        for active in self.active.values_mut() {
            active.holds.retain(|_, (_, hold)| !is_down(&hold.fault));
        }
        self.forget_idle(world.now());
        any
    }

    /// Frees some links that are clogged; true if there was any.
    pub(super) fn unclog(&mut self, links: Links, world: &mut World) -> bool {
        let mut any = false;
        let mut links = LinkFilter::new(links);
        for active in self.active.values_mut() {
            active.holds.retain(|_, (id, hold)| {
                let Fault::Clog(held) = &mut hold.fault else { return true };
                any |= world.free_links_of(*id, &mut links);
                held.extract(&mut links);
                !held.is_empty()
            });
        }
        self.forget_idle(world.now());
        any
    }

    /// The hosts that a partition isolates: named by `isolate`, or alone in their group.
    pub(crate) fn isolated(&self) -> NodeSet {
        let mut alone = Vec::new();
        let holding = self.active.values().filter(|active| !active.lets_up());
        for (_, hold) in holding.flat_map(|active| active.holds.values()) {
            if let Fault::Cut(_) = hold.fault {
                alone.extend(hold.host);
                alone.extend(hold.groups.iter().filter(|group| group.len() == 1).flatten());
            }
        }
        NodeSet::new(&distinct(alone))
    }

    /// The faults that hold something now, in words, and the hosts that have left, which no heal
    /// brings back.
    pub(crate) fn describe_active(&self, world: &World) -> Vec<String> {
        let holds_now = |(id, hold): &(HoldId, Box<Hold>)| match &hold.fault {
            Fault::Crash(host, _) | Fault::Wipe(host) | Fault::Stop(host) => !world.is_up(*host),
            Fault::Pause(host) => world.is_paused(*host),
            Fault::Cut(links) if hold.host.is_none() => {
                links.iter().any(|(from, to)| world.is_cut(from, to))
            }
            Fault::Message(_) => !world.rule_met(*id),
            Fault::Disk(host, wrong) if wrong.is_damage() => world.disk(*host).is_rotten(),
            _ => true,
        };
        let holding = self.active.values().filter(|active| !active.lets_up());
        let holding = holding.filter(|active| active.holds.values().any(holds_now));
        let holding = holding.map(|active| format!("{} since {}", active.text, active.since));
        let away = self.places.hosts.iter().copied().filter(|host| world.has_left(*host));
        let away: Vec<NodeId> = away.collect();
        let verb = if away.len() == 1 { "has" } else { "have" };
        let away = (!away.is_empty()).then(|| format!("{} {verb} left", list(&away)));
        holding.chain(away).collect()
    }
}

/// The names of hosts: `n1 n2`. A long list ends in `and 968 more`.
pub(super) fn list(hosts: &[NodeId]) -> String {
    join_cut(&mut hosts.iter().map(NodeId::to_string), " ")
}

/// Joins the first items of a list, and counts the others.
pub(super) fn join_cut(items: &mut dyn ExactSizeIterator<Item = String>, between: &str) -> String {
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
