//! The faults that are in force now, and the ways in which they end.

pub(crate) mod evidence;
pub(crate) mod phases;

use std::collections::{BTreeMap, BTreeSet};

use seedbed_format::FaultKind;
use seedbed_sim::control::{HoldId, KernelFault, LinkFilter, Links, NodeSet};
use seedbed_sim::{CrashModel, NodeId, SimTime};

use self::evidence::Evidence;
use self::phases::Phases;
use super::firing::Firing;
use super::hold::{Freed, Hold};
use super::log::FaultLog;
use super::text::list;
use crate::setup::topology::{Topology, distinct};
use crate::trace::recording::FaultSource;
use crate::world::World;

/// The faults that have been injected and have not ended.
#[derive(Default)]
pub(crate) struct ActiveFaults {
    /// By their number. Invariant: the span of each has no end yet.
    pub(super) faults: BTreeMap<u64, ActiveFault>,
    /// The number of the latest one. The numbers start at 1.
    pub(super) latest: u64,
    /// The number of the current link priorities.
    pub(super) link_priorities: Option<u64>,
    /// Injected faults whose effect is not counted yet.
    pub(super) open: Vec<(Evidence, Firing)>,
    /// Faults that take effect later, by hold.
    pub(super) waiting: BTreeMap<HoldId, PendingFault>,
    /// The pending fault that was counted last, as `(fault id, firing number)`.
    pub(super) counted: Option<(usize, u64)>,
    /// The hosts that count as having left, although the kernel does not know it.
    pub(super) stopped: BTreeSet<NodeId>,
    pub(crate) log: FaultLog,
}

/// An injected fault that has not ended.
#[derive(Clone, Debug)]
pub(super) struct ActiveFault {
    pub(super) kind: FaultKind,
    /// The description, such as `partition {n1}|{n2 n3}`.
    pub(super) text: String,
    pub(super) since: SimTime,
    /// The index of its entry in [`FaultLog::spans`].
    pub(super) span: usize,
    /// Each hold with its current id, keyed by its original id. A hold gets a new id when it is
    /// injected again.
    pub(super) holds: BTreeMap<HoldId, (HoldId, Box<Hold>)>,
    /// Set if the fault changes while it is active.
    pub(super) phases: Option<Phases>,
}

/// An injected fault that has not taken effect yet.
#[derive(Clone, Debug)]
pub(super) struct PendingFault {
    pub(super) firing: Firing,
    pub(super) text: String,
    /// The number of its active fault.
    pub(super) active: u64,
    /// The host that will be down, if it is a crash.
    pub(super) crashes: Option<NodeId>,
    /// The model of that crash.
    pub(super) model: Option<CrashModel>,
    /// Whether the crash waits for a numbered point. It then waits until the heal, and does not
    /// change the random faults meanwhile.
    pub(super) is_numbered: bool,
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

impl ActiveFaults {
    /// The holds of all active faults.
    pub(super) fn holds(&self) -> impl Iterator<Item = &Hold> {
        self.faults.values().flat_map(|active| active.holds.values()).map(|(_, hold)| &**hold)
    }

    /// Counts the faults that have taken effect by now. Call this before releasing them.
    pub(crate) fn count_open(&mut self, world: &World) {
        for (evidence, firing) in std::mem::take(&mut self.open) {
            if evidence.exists(world) {
                self.log.count_effect(&firing);
            } else {
                // The fault may stay active, as a disk fault outside a core does at the heal.
                self.open.push((evidence, firing));
            }
        }
    }

    /// Cancels pending crashes at the final heal, or at a quiet period.
    pub(super) fn cancel_pending(&mut self, world: &mut World) {
        for (hold, waiting) in std::mem::take(&mut self.waiting) {
            if waiting.crashes.is_some() {
                self.forget(waiting.active, world.now());
                world.release(hold);
            }
        }
    }

    /// The hosts with a pending crash.
    pub(super) fn awaited_crashes(&self) -> Vec<NodeId> {
        let imminent = self.waiting.values().filter(|waiting| !waiting.is_numbered);
        imminent.filter_map(|waiting| waiting.crashes).collect()
    }

    /// Forgets the faults that no longer hold anything.
    fn forget_idle(&mut self, now: SimTime) {
        let idle = self.faults.iter().filter(|(_, active)| active.is_over());
        for active in idle.map(|(number, _)| *number).collect::<Vec<u64>>() {
            self.forget(active, now);
        }
    }

    /// Removes an active fault and closes its span. The caller releases its holds.
    pub(super) fn forget(&mut self, active: u64, now: SimTime) -> Option<ActiveFault> {
        let ended = self.faults.remove(&active)?;
        self.log.close_span(ended.span, now);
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
        topology: &Topology,
        world: &mut World,
    ) -> bool {
        let mut any = false;
        let mut healed = hosts.map(NodeSet::new).map(|hosts| {
            let links = Links::around(&hosts, &NodeSet::new(&topology.endpoints()));
            (hosts, LinkFilter::new(links))
        });
        for active in self.faults.values_mut().filter(|active| chosen(active.kind)) {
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
                    self.log.spans[active.span].exposure.add(*id, hold);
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
            let hosts = hosts.unwrap_or(&topology.hosts);
            for host in hosts.iter().filter(|host| !host.is_client()) {
                let has_left = world.has_left(*host) || self.stopped.contains(host);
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
        let mut numbers: Vec<u64> = self.faults.keys().copied().collect();
        numbers.retain(|number| {
            self.faults[number].holds.values().any(|(_, hold)| hold.degrades_links())
        });
        for active in numbers {
            self.release(active, world);
        }
    }

    /// Updates the active faults at the final heal. Only disk damage and holds outside the core
    /// remain.
    pub(super) fn keep_outside(
        &mut self,
        core: Option<&[NodeId]>,
        topology: &Topology,
        now: SimTime,
    ) {
        let inside =
            NodeSet::new(&[core.unwrap_or(&topology.hosts), &topology.all_clients()].concat());
        let mut links_inside = LinkFilter::new(Links::between(&inside, &inside));
        for active in self.faults.values_mut() {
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
            self.stopped.remove(host);
        }
        self.forget_crashes(hosts, world.now());
        any
    }

    /// Forgets the holds that keep these hosts down, without releasing them.
    pub(super) fn forget_crashes(&mut self, hosts: &[NodeId], now: SimTime) {
        let hosts = NodeSet::new(hosts);
        let is_down = |hold: &Hold| hold.host_kept_down().is_some_and(|host| hosts.contains(&host));
        for active in self.faults.values_mut() {
            active.holds.retain(|_, (_, hold)| !is_down(hold));
        }
        self.forget_idle(now);
    }

    /// Ends the active faults that this entry of the scenario has caused.
    pub(super) fn release_all_of(&mut self, entry: FaultSource, world: &mut World) {
        let mut numbers: Vec<u64> = self.faults.keys().copied().collect();
        numbers.retain(|number| {
            let source = self.log.spans[self.faults[number].span].source;
            source.map(|source| FaultSource { draw: None, ..source }) == Some(entry)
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
        for active in self.faults.values_mut() {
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
        let holding = self.faults.values().filter(|active| !active.is_suspended());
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
    pub(crate) fn describe(&self, topology: &Topology, world: &World) -> Vec<String> {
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
        let holding = self.faults.values().filter(|active| !active.is_suspended());
        let holding = holding.filter(|active| active.holds.values().any(holds_now));
        let holding = holding.map(|active| format!("{} since {}", active.text, active.since));
        let away = topology.hosts.iter().copied().filter(|host| world.has_left(*host));
        let away: Vec<NodeId> = away.collect();
        let verb = if away.len() == 1 { "has" } else { "have" };
        let away = (!away.is_empty()).then(|| format!("{} {verb} left", list(&away)));
        let mut lines = Vec::from_iter(holding.chain(away));
        for timer in world.manual().held_timers() {
            lines.push(format!("{} timers are held", timer.as_deref().unwrap_or("all")));
        }
        lines
    }

    /// Removes the links from `from` to `to` from all partitions. False if none was cut.
    pub(crate) fn end_cuts(&mut self, from: &[NodeId], to: &[NodeId], world: &mut World) -> bool {
        use KernelFault::{Cut, CutKinds, CutPorts};
        let links = Links::between(&NodeSet::new(from), &NodeSet::new(to));
        self.free_links(links, |fault| matches!(fault, Cut(_) | CutKinds(..) | CutPorts(..)), world)
    }
}
