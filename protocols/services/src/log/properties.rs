//! The invariants, milestones and selectors of every replicated log. They read only the delivered
//! items and [`Protocol::status`].

use std::cell::RefCell;
use std::rc::Rc;

use seedbed_common::parts::host_map::HostMap;
use seedbed_common::parts::leader::{self, leading_term};
use seedbed_common::{Properties, Protocol, RoleKind};
use seedbed_sim::{
    Invariant, InvariantError, Milestone, Node, NodeId, Observation, VecMap, Watch, codec, ensure,
    invariant, state_invariant,
};

use super::{Committed, Log};
use crate::ordered::{self, EntryContent, Position};

/// A guarantee: a host makes no promise in a term before that term is on its disk.
pub const DURABLE_TERM: &str = "durable-term";

pub(super) fn all<P: Protocol<Service = Log>>(guarantees: &[&str]) -> Properties<P> {
    let position_of = |entry: &Committed| match entry.command {
        Some(_) => Position::Operation(entry.index),
        None => Position::Internal,
    };
    let mut invariants =
        vec![election_safety(), state_machine_safety(), ordered::applied_from_start(position_of)];
    if guarantees.contains(&DURABLE_TERM) {
        invariants.push(durable_term());
    }
    let deliveries = Rc::new(RefCell::new(Deliveries::default()));
    Properties {
        invariants,
        milestones: milestones(&deliveries),
        selectors: leader::selectors(),
        observer: Some(observer(deliveries)),
        ..Properties::default()
    }
}

/// Election Safety (Ongaro and Ousterhout 2014, figure 3): at most one leader can be elected in a
/// given term. It compares all leaders of the run, not only concurrent ones.
pub fn election_safety<P: Protocol>() -> Box<dyn Invariant<P>> {
    let mut leaders: VecMap<u64, NodeId> = VecMap::new();
    let about = "at most one leader can be elected in a given term";
    state_invariant::<P>("election-safety", about, move |host, node, _| {
        let Some(term) = leading_term(node) else { return Ok(()) };
        let first = *leaders.entry(term).or_insert(host);
        ensure(first == host, || {
            let message = format!("{first} and {host} were both elected leader in term {term}");
            InvariantError::new(message).hosts(&[host, first]).field("status")
        })
    })
}

/// State Machine Safety (the same figure): no two hosts apply different entries at one index.
pub fn state_machine_safety<N: Node<Service = Log>>() -> Box<dyn Invariant<N>> {
    ordered::state_machine_safety(|entry: &Committed| {
        let term = Some(entry.term).filter(|term| *term > 0);
        Some(EntryContent { index: entry.index, digest: codec::digest_of(&entry.command), term })
    })
}

/// A message may promise that its sender has left all earlier terms. A crash must not undo that.
///
/// The check cannot read messages, and a refusal promises nothing, so it need not wait for the
/// disk. While writes are unsynced, only the messages of a host that takes part in the term count:
/// its leader, and a host that has delivered one of its entries.
fn durable_term<P: Protocol<Service = Log>>() -> Box<dyn Invariant<P>> {
    let mut promised: HostMap<u64> = HostMap::default();
    // The term of the last entry that each host has delivered since its boot.
    let mut delivered: HostMap<u64> = HostMap::default();
    let about = "a host never returns to a term before one in which it has sent a message";
    let watches = Watch::SENT | Watch::DELIVERED | Watch::CRASHED;
    invariant::<P>(DURABLE_TERM, about, watches, move |seen, world| {
        let from = match *seen {
            Observation::Sent { from, .. } => from,
            Observation::Delivered { host, item } => {
                *delivered.get_or_insert_with(host, || 0) = item.term;
                return Ok(());
            }
            Observation::Crashed { host } => {
                *delivered.get_or_insert_with(host, || 0) = 0;
                return Ok(());
            }
            _ => return Ok(()),
        };
        let Some(status) = world.node(from).map(|node| node.status()) else { return Ok(()) };
        let Some(term) = status.epoch else { return Ok(()) };
        let promised = promised.get_or_insert_with(from, || 0);
        if term > *promised {
            let takes_part = status.kind == RoleKind::Leader || delivered.get(from) == Some(&term);
            // During a sync, the message may come from a step in an earlier term.
            let neglects_sync = takes_part && !world.disk_is_syncing(from);
            if neglects_sync || !world.disk_has_unsynced_writes(from) {
                *promised = term;
            }
        }
        ensure(term >= *promised || world.disk_has_lost_writes(from), || {
            let message =
                format!("{from} has sent a message in term {promised}, but is back in term {term}");
            InvariantError::new(message).hosts(&[from])
        })
    })
}

/// How far the hosts have delivered the log.
#[derive(Default)]
struct Deliveries {
    hosts: HostMap<HostDeliveries>,
    /// The highest index that any host has delivered.
    highest: u64,
}

#[derive(Clone, Copy, Default)]
struct HostDeliveries {
    /// The last index since the host booted.
    last: u64,
    /// The highest index of any host when this host last crashed.
    highest_at_crash: Option<u64>,
}

impl Deliveries {
    fn of(&self, host: NodeId) -> HostDeliveries {
        self.hosts.get(host).copied().unwrap_or_default()
    }
}

fn observer<N: Node<Service = Log>>(deliveries: Rc<RefCell<Deliveries>>) -> Box<dyn Invariant<N>> {
    let watches = Watch::DELIVERED | Watch::CRASHED;
    invariant::<N>("log-deliveries", "", watches, move |seen, _| {
        let Deliveries { hosts, highest } = &mut *deliveries.borrow_mut();
        match *seen {
            Observation::Delivered { host, item } => {
                hosts.get_or_insert_with(host, HostDeliveries::default).last = item.index;
                *highest = item.index.max(*highest);
            }
            Observation::Crashed { host } => {
                let crashed = HostDeliveries { last: 0, highest_at_crash: Some(*highest) };
                *hosts.get_or_insert_with(host, HostDeliveries::default) = crashed;
            }
            _ => {}
        }
        Ok(())
    })
}

fn milestones<P: Protocol>(deliveries: &Rc<RefCell<Deliveries>>) -> Vec<Milestone<P>> {
    let elected =
        Milestone::anywhere("leader-elected", "a host is the leader", |_, _, node: &P| {
            node.status().kind == RoleKind::Leader
        });

    let seen = Rc::clone(deliveries);
    let about = "a restarted host has delivered an entry that was committed after its crash";
    let recovered = Milestone::anywhere("commit-after-restart", about, move |_, host, _| {
        let own = seen.borrow().of(host);
        own.highest_at_crash.is_some_and(|highest| own.last > highest)
    });

    let seen = Rc::clone(deliveries);
    let about = "all running members have delivered the whole committed log";
    let agreed = Milestone::anywhere("logs-agree", about, move |world, _, _| {
        let seen = seen.borrow();
        seen.highest > 0 && world.nodes().all(|(host, _)| seen.of(host).last == seen.highest)
    });
    let seen = Rc::clone(deliveries);
    let agreed = agreed.catches_up(move |_| {
        let (highest, seen) = (seen.borrow().highest.max(1), Rc::clone(&seen));
        move |host, _: &P| seen.borrow().of(host).last >= highest
    });
    vec![elected.marks_convergence(), recovered, agreed.marks_convergence()]
}
