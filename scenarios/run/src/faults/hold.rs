//! A [`Hold`] keeps one host or some links in a faulty state, until it is released.

use seedbed_sim::control::{HoldId, KernelFault, LinkFilter, Links, NodeSet};
use seedbed_sim::{NodeId, Probability};

use super::text::list;
use crate::world::World;

/// A trace examines at most this many links to find the hosts of a fault.
const EXAMINED_LINKS_MAX: usize = 1 << 18;

/// A fault's hold on a host or on a set of links.
#[derive(Clone, Debug)]
pub(crate) struct Hold {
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
pub(super) enum Freed {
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
    pub(super) fn hosts(&self, members: &[NodeId]) -> Vec<NodeId> {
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

    /// A cut in both directions consists of two sets of links.
    pub(super) fn is_one_way_cut(&self) -> bool {
        use KernelFault::{Cut, CutKinds, CutPorts};
        let (Cut(links) | CutKinds(links, _) | CutPorts(links, _)) = &self.fault else {
            return false;
        };
        links.as_product().is_some()
    }

    /// The host that cannot boot because of this hold.
    pub(super) fn host_kept_down(&self) -> Option<NodeId> {
        use KernelFault::{Crash, Stop, Wipe};
        self.host.filter(|_| matches!(self.fault, Crash(..) | Wipe(_) | Stop(_)))
    }

    /// Whether the hold is permanent disk damage, which a heal does not repair.
    pub(super) fn is_damage(&self) -> bool {
        matches!(&self.fault, KernelFault::Disk(_, disk_fault) if disk_fault.is_damage())
    }

    /// Whether the hold degrades links, but lets some of their messages through.
    pub(super) fn degrades_links(&self) -> bool {
        match &self.fault {
            KernelFault::CutKinds(..) | KernelFault::Throttle(..) => true,
            KernelFault::Shape(_, shaping) => {
                shaping.loss != Probability::ALWAYS || !shaping.kinds.is_empty()
            }
            _ => false,
        }
    }

    /// Heals some hosts and clients. `touching` matches their links.
    pub(super) fn free(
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
pub(crate) struct FaultTarget {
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
