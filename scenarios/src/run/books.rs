//! The books that a script looks into: which operation is committed where and by how many hosts,
//! whether each host applies operations in the order of the log, and what was sent.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use seedbed_sim::{Kernel, NodeId, Observer, Seen, VecMap, VecSet};
use seedbed_terms::AnyService;
use serde_json::Value;

use crate::format::{Scenario, Step};

/// The property that operations are applied in the order of the log.
pub(crate) const IN_ORDER: &str = "applied-in-order";

/// What hosts have delivered and sent. Nothing is forgotten: an operation that was committed once
/// stays committed.
#[derive(Debug, Default)]
pub(crate) struct Books {
    /// Operations by index, each with the hosts that delivered it there.
    delivered: VecMap<u64, Vec<(Value, BTreeSet<NodeId>)>>,
    progress: BTreeMap<NodeId, Progress>,
    /// By sender, receiver and kind. What a host sends to itself crosses no network.
    sent: BTreeMap<(NodeId, NodeId, u16), Sent>,
}

/// Messages and their bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Sent {
    pub(crate) messages: u64,
    pub(crate) bytes: u64,
}

/// How far a host has come.
#[derive(Debug, Default)]
struct Progress {
    /// What it has delivered last since it booted.
    last: Option<u64>,
    /// The highest that it has ever delivered. After a restart it continues from there, or from
    /// before.
    highest: u64,
    /// What it has passed over. There may be nothing to deliver: entries that no client asked for.
    passed: VecSet<u64>,
}

impl Books {
    /// Says what is wrong with a host that delivers what is at `index` now, if anything: it must
    /// come after all that the host has delivered since it booted, and leave nothing out that any
    /// host has delivered or will.
    fn check_order(&mut self, host: NodeId, index: u64) -> Option<String> {
        let is_new = !self.delivered.contains_key(&index);
        let progress = self.progress.entry(host).or_default();
        let last = progress.last.unwrap_or(progress.highest.min(index.saturating_sub(1)));
        if index <= last {
            return Some(format!("{host} applied index {index} after index {last}"));
        }
        let between = last + 1..index;
        let left_out = self.delivered.range(between.clone()).next().map(|(index, _)| *index);
        progress.passed.extend(between);
        progress.last = Some(index);
        progress.highest = progress.highest.max(index);
        if let Some(left_out) = left_out {
            return Some(format!("{host} applied index {index}, but not {left_out}"));
        }
        if !is_new {
            return None;
        }
        let passed_it = |(_, progress): &(&NodeId, &Progress)| progress.passed.contains(&index);
        let (other, progress) = self.progress.iter().find(passed_it)?;
        Some(format!("{other} applied index {}, but not {index}", progress.highest))
    }

    /// The host has taken over everything up to `index` at once.
    fn catch_up(&mut self, host: NodeId, index: u64) {
        let progress = self.progress.entry(host).or_default();
        progress.last = Some(index);
        progress.highest = progress.highest.max(index);
        for there in self.delivered.range_mut(..=index).map(|(_, there)| there) {
            there.iter_mut().take(1).for_each(|(_, hosts)| {
                hosts.insert(host);
            });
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

    /// How many hosts have delivered `op` at `index`.
    pub(crate) fn count(&self, index: u64, op: &Value) -> usize {
        let there = self.delivered.get(&index).into_iter().flatten();
        there.filter(|(known, _)| known == op).map(|(_, hosts)| hosts.len()).sum()
    }

    /// What is committed at `index`.
    pub(crate) fn at(&self, index: u64) -> impl Iterator<Item = &Value> {
        self.delivered.get(&index).into_iter().flatten().map(|(op, _)| op)
    }

    /// Everything that is committed, with its index.
    pub(crate) fn all(&self) -> impl Iterator<Item = (u64, &Value)> {
        self.delivered.iter().flat_map(|(index, there)| there.iter().map(|(op, _)| (*index, op)))
    }

    /// How many operations hosts have agreed on.
    pub(crate) fn operations(&self) -> u64 {
        self.delivered.len() as u64
    }

    /// The first index at which `op` is committed.
    pub(crate) fn index_of(&self, op: &Value) -> Option<u64> {
        self.all().find(|(_, known)| *known == op).map(|(index, _)| index)
    }

    /// What was sent on the chosen links in messages of the chosen kinds.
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

/// Keeps the books.
struct Keeper {
    books: Rc<RefCell<Books>>,
    service: &'static dyn AnyService,
    /// Whether the order of what hosts apply matters.
    judges_order: bool,
    counts_traffic: bool,
}

/// Keeps the books of a run for its script, if it has one.
pub(crate) fn keep_books(
    kernel: &mut Kernel,
    scenario: &Scenario,
    service: &'static dyn AnyService,
    judges_order: bool,
) -> Rc<RefCell<Books>> {
    let books = Rc::new(RefCell::new(Books::default()));
    if !scenario.script.is_empty() {
        let counts_traffic = scenario.script.iter().any(counts_traffic);
        let keeper = Keeper { books: books.clone(), service, judges_order, counts_traffic };
        kernel.add_observer(Box::new(keeper));
    }
    books
}

/// Whether a step, or one inside it, bounds what some hosts send, or messages of some kinds.
fn counts_traffic(step: &Step) -> bool {
    let is_one = matches!(step, Step::Measure(measure) if measure.is_narrow());
    is_one || step.inner().any(counts_traffic)
}

impl Observer for Keeper {
    fn observe(&mut self, seen: &Seen<'_>) -> Option<(&'static str, String)> {
        let mut books = self.books.borrow_mut();
        let (host, item) = match seen {
            Seen::Left { from, to, kind, size } => {
                if self.counts_traffic {
                    let sent = books.sent.entry((*from, *to, *kind)).or_default();
                    sent.messages += 1;
                    sent.bytes += size;
                }
                return None;
            }
            Seen::Booted { host } => {
                books.progress.entry(*host).or_default().last = None;
                return None;
            }
            Seen::Delivered { host, item } => (*host, *item),
        };
        if let Some(index) = self.service.caught_up(item) {
            books.catch_up(host, index);
        }
        let (index, op) = self.service.committed(item)?;
        let wrong = books.check_order(host, index);
        // In the one form in which the service itself writes it: two ways of writing are the same.
        let op = match self.service.parse_op(&op) {
            Ok(parsed) => self.service.op_json(&parsed),
            Err(_) => op,
        };
        books.add(host, index, op);
        Some((IN_ORDER, wrong.filter(|_| self.judges_order)?))
    }
}
