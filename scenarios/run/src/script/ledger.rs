//! Tracks commits and traffic for scripts.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use seedbed_format::{Scenario, Step};
use seedbed_interface::AnyService;
use seedbed_sim::control::{Kernel, Observer, ObserverEvent};
use seedbed_sim::{NodeId, VecMap};
use serde_json::Value;

/// The operations that hosts have applied and the messages that they have sent. Entries are never
/// removed.
#[derive(Debug, Default)]
pub(crate) struct Ledger {
    /// For each log index, the operations applied there and the hosts that applied them.
    delivered: VecMap<u64, Vec<(Value, BTreeSet<NodeId>)>>,
    /// Traffic by sender, receiver and kind. Messages from a host to itself are not counted.
    sent: BTreeMap<(NodeId, NodeId, u16), Sent>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Sent {
    pub(crate) messages: u64,
    pub(crate) bytes: u64,
}

impl Ledger {
    /// Records that the host installed everything up to `index` at once, as from a snapshot.
    fn catch_up(&mut self, host: NodeId, index: u64) {
        for there in self.delivered.range_mut(..=index).map(|(_, there)| there) {
            for (_, hosts) in there.iter_mut().take(1) {
                hosts.insert(host);
            }
        }
    }

    fn add(&mut self, host: NodeId, index: u64, op: Value) {
        let there = self.delivered.entry(index).or_default();
        match there.iter_mut().find(|(known, _)| *known == op) {
            Some((_, hosts)) => {
                hosts.insert(host);
            }
            None => there.push((op, BTreeSet::from([host]))),
        }
    }

    /// The number of hosts that applied `op` at `index`.
    pub(crate) fn count(&self, index: u64, op: &Value) -> usize {
        let there = self.delivered.get(&index).into_iter().flatten();
        there.filter(|(known, _)| known == op).map(|(_, hosts)| hosts.len()).sum()
    }

    /// The operations committed at `index`.
    pub(crate) fn at(&self, index: u64) -> impl Iterator<Item = &Value> {
        self.delivered.get(&index).into_iter().flatten().map(|(op, _)| op)
    }

    /// All committed operations, with their indices.
    pub(crate) fn all(&self) -> impl Iterator<Item = (u64, &Value)> {
        self.delivered.iter().flat_map(|(index, there)| there.iter().map(|(op, _)| (*index, op)))
    }

    /// The number of committed operations.
    pub(crate) fn operations(&self) -> u64 {
        self.delivered.len() as u64
    }

    /// The first index at which `op` is committed.
    pub(crate) fn index_of(&self, op: &Value) -> Option<u64> {
        self.all().find(|(_, known)| *known == op).map(|(index, _)| index)
    }

    /// The total traffic whose sender, receiver and kind match `chosen`.
    pub(crate) fn sent(&self, chosen: impl Fn(NodeId, NodeId, u16) -> bool) -> Sent {
        let mut sum = Sent::default();
        for ((from, to, kind), sent) in &self.sent {
            if chosen(*from, *to, *kind) {
                sum.messages += sent.messages;
                sum.bytes += sent.bytes;
            }
        }
        sum
    }
}

struct LedgerObserver {
    ledger: Rc<RefCell<Ledger>>,
    service: &'static dyn AnyService,
    counts_traffic: bool,
}

/// Creates the ledger of a run. It stays empty if the scenario has no script.
pub(crate) fn attach_ledger(
    kernel: &mut Kernel,
    scenario: &Scenario,
    service: &'static dyn AnyService,
) -> Rc<RefCell<Ledger>> {
    let ledger = Rc::new(RefCell::new(Ledger::default()));
    if !scenario.script.is_empty() {
        let counts_traffic = scenario.script.iter().any(counts_traffic);
        let observer = LedgerObserver { ledger: ledger.clone(), service, counts_traffic };
        kernel.add_observer(Box::new(observer));
    }
    ledger
}

/// Whether a step, or a nested one, measures traffic by host or by message kind.
fn counts_traffic(step: &Step) -> bool {
    let is_one = matches!(step, Step::Measure(measure) if measure.is_narrow());
    is_one || step.inner().any(counts_traffic)
}

impl Observer for LedgerObserver {
    fn observe(&mut self, seen: &ObserverEvent<'_>) -> Option<(&'static str, String)> {
        let mut ledger = self.ledger.borrow_mut();
        let (host, item) = match seen {
            ObserverEvent::Sent { from, to, kind, size } => {
                if self.counts_traffic {
                    let sent = ledger.sent.entry((*from, *to, *kind)).or_default();
                    sent.messages += 1;
                    sent.bytes += size;
                }
                return None;
            }
            ObserverEvent::Booted { .. } => return None,
            ObserverEvent::Delivered { host, item } => (*host, *item),
        };
        if let Some(index) = self.service.caught_up(item) {
            ledger.catch_up(host, index);
        }
        let (index, op) = self.service.committed(item)?;
        // Normalize the JSON, so that two spellings of one operation compare equal.
        let op = match self.service.parse_op(&op) {
            Ok(parsed) => self.service.op_json(&parsed),
            Err(_) => op,
        };
        ledger.add(host, index, op);
        None
    }
}
