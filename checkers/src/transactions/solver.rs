//! A complete search for a version order that satisfies a level.
//!
//! A *choice* is an unordered pair of versions of one key. Ordering the pair adds a write
//! dependency, and an anti-dependency from each reader of the earlier version. The search has three
//! phases:
//!
//! 1. Saturate: if one order of a pair creates a cycle, force the other, and repeat. This decides
//!    most histories.
//! 2. Order the versions by the completion times of their writers, as far as the forced edges
//!    allow. For a correct store, this order is often valid.
//! 3. Branch depth first, and saturate after each decision.
//!
//! The search ends with an order, a proof that none exists, or an exhausted budget.

use std::collections::BTreeMap;

use super::catalogue::{NONE, to_u32, to_usize};
use super::closure::{Checkpoint, Closure, Conflict};
use super::cycles::Subgraph;
use super::dependencies::{Edge, EdgeKind};
use super::encoding::Encoding;
use super::graph::{Graph, is_acyclic, topological_order};
use super::level::Condition;
use super::model::IndexedHistory;
use super::options::SearchBudget;

/// Two versions of one key, and the local indices of their writers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Choice {
    pub versions: [u32; 2],
    pub writers: [u32; 2],
}

pub(super) enum Solution {
    Found,
    /// Both orders of `choice` conflict with the `forced` edges.
    Refuted {
        choice: Choice,
        forced: Vec<Edge>,
    },
    /// Every branch ended in a conflict.
    Exhausted {
        decisions: u64,
    },
    Unknown,
}

/// A backtracking point.
struct Branch {
    mark: Checkpoint,
    /// The numbers of decided choices and added edges before this branch.
    made: usize,
    added: usize,
    choice: usize,
    other_way: Option<usize>,
}

pub(super) struct Solver<'m, 'h> {
    model: &'m IndexedHistory<'h>,
    local: &'m Subgraph,
    encoding: Encoding,
    choices: &'m [Choice],
    /// The local indices of the readers of each version in `choices`.
    readers: BTreeMap<u32, Vec<u32>>,
    closure: Closure,
    /// Indices into `choices`. The first `made` are decided.
    sequence: Vec<usize>,
    made: usize,
    /// Whether the undo log is needed.
    branching: bool,
    added: Vec<Edge>,
    budget: SearchBudget,
    steps: u64,
}

enum Stop {
    Conflict(Choice),
    Budget,
}

/// Looks for an order of the versions of `choices`.
pub(super) fn solve(
    model: &IndexedHistory<'_>,
    local: &Subgraph,
    condition: Condition,
    choices: &[Choice],
    budget: SearchBudget,
) -> (Solution, u64) {
    let encoding = Encoding { condition };
    let events = encoding.events(local.members.len());
    if Closure::bytes(events) > budget.bytes {
        return (Solution::Unknown, 0);
    }
    let graph = Graph::of(events, &encoding.arcs(model, local));
    let sorted =
        topological_order(&graph, &vec![0; events]).expect("the certain edges are acyclic");
    let mut solver = Solver {
        model,
        local,
        encoding,
        choices,
        readers: readers(model, local, choices),
        closure: Closure::of(&graph, &sorted),
        sequence: (0..choices.len()).collect(),
        made: 0,
        branching: false,
        added: Vec::new(),
        budget,
        steps: 0,
    };
    let solution = solver.run();
    (solution, solver.closure.steps + solver.steps)
}

pub(super) fn readers(
    model: &IndexedHistory<'_>,
    local: &Subgraph,
    choices: &[Choice],
) -> BTreeMap<u32, Vec<u32>> {
    let mut readers: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
    for version in choices.iter().flat_map(|choice| choice.versions) {
        readers.entry(version).or_default();
    }
    for (place, &txn) in (0_u32..).zip(&local.members) {
        for reading in model.readings(txn).iter().filter(|reading| reading.version != NONE) {
            // A read of an intermediate version counts as a read of the writer's final version.
            let writer = model.writer(reading.version);
            let read = model.written(writer, reading.key).unwrap_or(reading.version);
            if let Some(readers) = readers.get_mut(&read)
                && readers.last() != Some(&place)
            {
                readers.push(place);
            }
        }
    }
    readers
}

/// The edges that result from ordering `choice.versions[way]` first.
pub(super) fn decide(choice: Choice, way: usize, readers: &BTreeMap<u32, Vec<u32>>) -> Vec<Edge> {
    let [earlier, later] = [way, 1 - way];
    let (from, to) = (choice.writers[earlier], choice.writers[later]);
    let version = choice.versions[later];
    let mut edges = vec![Edge { from, to, link: EdgeKind::Ww, version }];
    for &reader in &readers[&choice.versions[earlier]] {
        if reader != from && reader != to {
            edges.push(Edge { from: reader, to, link: EdgeKind::Rw, version });
        }
    }
    edges
}

impl Solver<'_, '_> {
    fn run(&mut self) -> Solution {
        for edge in self.local.edges().iter().filter(|edge| edge.link == EdgeKind::Rw) {
            if self.encoding.condition == Condition::Single {
                let forbidden = self.closure.forbid(edge.to, edge.from);
                forbidden.expect("the certain edges are acyclic");
            }
        }
        match self.saturate() {
            Ok(()) => {}
            Err(Stop::Budget) => return Solution::Unknown,
            Err(Stop::Conflict(choice)) => {
                return Solution::Refuted { choice, forced: self.added.clone() };
            }
        }
        if self.made == self.choices.len() || self.fits_time() {
            return Solution::Found;
        }
        self.search()
    }

    /// Branches until all choices are decided or all alternatives fail.
    fn search(&mut self) -> Solution {
        let mut branches: Vec<Branch> = Vec::new();
        let mut decisions = 0;
        self.branching = true;
        loop {
            let Some(&choice) = self.sequence.get(self.made) else {
                return Solution::Found;
            };
            decisions += 1;
            let way = self.first_way(choice);
            branches.push(Branch {
                mark: self.closure.mark(),
                made: self.made,
                added: self.added.len(),
                choice,
                other_way: Some(1 - way),
            });
            let mut outcome = self.take(choice, way);
            loop {
                match outcome {
                    Ok(()) => break,
                    Err(Stop::Budget) => return Solution::Unknown,
                    Err(Stop::Conflict(_)) => {}
                }
                outcome = match self.backtrack(&mut branches) {
                    Some(outcome) => outcome,
                    None => return Solution::Exhausted { decisions },
                };
            }
        }
    }

    /// Backtracks to the last untried alternative and applies it; `None` if none remains.
    fn backtrack(&mut self, branches: &mut Vec<Branch>) -> Option<Result<(), Stop>> {
        while let Some(branch) = branches.last_mut() {
            self.closure.undo(branch.mark);
            self.made = branch.made;
            self.added.truncate(branch.added);
            let Some(way) = branch.other_way.take() else {
                branches.pop();
                continue;
            };
            let choice = branch.choice;
            let place = self.sequence.iter().position(|&other| other == choice);
            self.sequence.swap(self.made, place.expect("every choice is in the sequence"));
            return Some(self.take(choice, way));
        }
        None
    }

    /// Decides the next choice in `sequence`, and then saturates.
    fn take(&mut self, choice: usize, way: usize) -> Result<(), Stop> {
        self.made += 1;
        self.apply(choice, way)?;
        self.saturate()
    }

    fn apply(&mut self, choice: usize, way: usize) -> Result<(), Stop> {
        for edge in decide(self.choices[choice], way, &self.readers) {
            self.add(edge).map_err(|Conflict| Stop::Conflict(self.choices[choice]))?;
            self.added.push(edge);
        }
        Ok(())
    }

    fn add(&mut self, edge: Edge) -> Result<(), Conflict> {
        if self.encoding.condition == Condition::Single && edge.link == EdgeKind::Rw {
            return self.closure.forbid(edge.to, edge.from);
        }
        match self.encoding.arc(self.model, self.local, &edge) {
            Some((from, to)) => self.closure.add(from, to),
            None => Ok(()),
        }
    }

    /// A quick check for conflicts. Applying the decision can still fail.
    fn admits(&self, choice: usize, way: usize) -> bool {
        let [earlier, later] = [way, 1 - way];
        let choice = self.choices[choice];
        let (from, to) = (choice.writers[earlier], choice.writers[later]);
        let version = choice.versions[later];
        let possible = |edge: Edge| {
            if self.encoding.condition == Condition::Single && edge.link == EdgeKind::Rw {
                return !self.closure.reaches(edge.to, edge.from);
            }
            let arc = self.encoding.arc(self.model, self.local, &edge);
            arc.is_none_or(|(from, to)| self.closure.admits(from, to))
        };
        possible(Edge { from, to, link: EdgeKind::Ww, version })
            && self.readers[&choice.versions[earlier]].iter().all(|&reader| {
                reader == from
                    || reader == to
                    || possible(Edge { from: reader, to, link: EdgeKind::Rw, version })
            })
    }

    /// Applies forced choices until a fixed point is reached.
    fn saturate(&mut self) -> Result<(), Stop> {
        loop {
            let made_before = self.made;
            for place in self.made..self.sequence.len() {
                let choice = self.sequence[place];
                self.steps += 2;
                if self.closure.steps + self.steps > self.budget.steps
                    || self.closure.trail_bytes() > self.budget.bytes
                {
                    return Err(Stop::Budget);
                }
                let way = match [0, 1].map(|way| self.admits(choice, way)) {
                    [true, true] => continue,
                    [true, false] => 0,
                    [false, true] => 1,
                    [false, false] => return Err(Stop::Conflict(self.choices[choice])),
                };
                self.sequence.swap(self.made, place);
                self.made += 1;
                self.apply(choice, way)?;
                if !self.branching {
                    self.closure.forget();
                }
            }
            if self.made == made_before {
                return Ok(());
            }
        }
    }

    fn end_ns(&self, member: u32) -> u64 {
        let txn = &self.model.txns[to_usize(self.local.members[to_usize(member)])];
        txn.end_ns.unwrap_or(u64::MAX)
    }

    /// The writer that completed first probably installed its version first.
    fn first_way(&self, choice: usize) -> usize {
        let [first, second] = self.choices[choice].writers;
        usize::from((self.end_ns(first), first) > (self.end_ns(second), second))
    }

    /// Whether ordering the writers by completion time gives a solution. Forced edges take priority
    /// over the times.
    fn fits_time(&self) -> bool {
        let members = self.local.members.len();
        let events = self.encoding.events(members);
        let mut arcs = self.encoding.arcs(self.model, self.local);
        let arc = |edge: &Edge| self.encoding.arc(self.model, self.local, edge);
        arcs.extend(self.added.iter().filter_map(arc));
        let parts = self.encoding.parts();
        let ranks: Vec<u64> = (0..to_u32(events)).map(|event| self.end_ns(event / parts)).collect();
        let graph = Graph::of(events, &arcs);
        let sorted = topological_order(&graph, &ranks).expect("the closure has no cycle");
        let mut places = vec![0; events];
        for (place, &event) in (0_u32..).zip(&sorted) {
            places[to_usize(event)] = place;
        }
        let commit = |member: u32| places[to_usize(self.encoding.commit(member))];
        let mut edges: Vec<Edge> = self.local.edges().to_vec();
        edges.extend(&self.added);
        for &choice in &self.sequence[self.made..] {
            let choice = self.choices[choice];
            let [first, second] = choice.writers;
            let way = usize::from(commit(first) > commit(second));
            edges.extend(decide(choice, way, &self.readers));
        }
        let whole = Subgraph::new(self.local.members.clone(), edges);
        let arcs = self.encoding.arcs(self.model, &whole);
        is_acyclic(&Graph::of(events, &arcs))
            && (self.encoding.condition != Condition::Single
                || super::single::closed_anti_dependency(&whole).is_none())
    }
}
