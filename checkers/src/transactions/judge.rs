//! Checks one history at any isolation level.

use std::cell::OnceCell;

use super::anomaly::{Anomaly, AnomalyKind, CycleClass, CycleVariant};
use super::catalogue::{NONE, UnsupportedHistory, to_u32, to_usize};
use super::cycles::Subgraph;
use super::dependencies::{self, Edge, EdgeKind};
use super::encoding::Encoding;
use super::explain::Explainer;
use super::graph::{Graph, is_acyclic, strong_components};
use super::level::{Condition, IsolationLevel, Order};
use super::model::IndexedHistory;
use super::options::{SearchBudget, Searches};
use super::single::closed_anti_dependency;
use super::solver::{Choice, Solution, solve};
use super::visibility::{self, Observation};
use super::{time, time::TimeArcs};
use crate::text::size;
use crate::verdict::Verdict;

/// A preprocessed history that can be checked at several levels.
pub(super) struct IsolationChecker<'h> {
    pub model: IndexedHistory<'h>,
    /// The *certain* edges, which exist under every version order.
    pub edges: Vec<Edge>,
    budget: SearchBudget,
    searches: Searches,
    /// Caches, for each [`Order`], whether the certain edges are acyclic.
    acyclic: [OnceCell<bool>; 3],
}

/// Transactions that may form a cycle, and the undecided version orders among them.
pub(super) struct Component {
    pub local: Subgraph,
    pub choices: Vec<Choice>,
    /// The choices exceeded the memory budget, so `choices` is incomplete.
    pub too_many: bool,
}

impl Component {
    fn of(local: Subgraph) -> Component {
        Component { local, choices: Vec::new(), too_many: false }
    }
}

/// The evidence that a level is violated.
pub(super) enum Counterexample {
    /// A cycle. Its [`EdgeKind::Seen`] edges index into `observations`.
    Cycle { cycle: Vec<Edge>, observations: Vec<Observation> },
    /// A transaction read the initial state of a key although it observed a writer of that key.
    Observation(Observation),
    /// Both orders of two versions create a cycle. Short cycles are included if found.
    Choice { choice: Choice, cycles: [Option<Vec<Edge>>; 2] },
    /// Every version order has a cycle. `example` shows one, with the versions ordered by
    /// completion time.
    Exhausted { decisions: u64, example: Option<Vec<Edge>> },
}

impl Counterexample {
    fn cycle(cycle: Vec<Edge>) -> Counterexample {
        Counterexample::Cycle { cycle, observations: Vec::new() }
    }
}

/// Why there is no verdict.
pub(super) type OutOfBudget = String;

impl<'h> IsolationChecker<'h> {
    pub fn new(
        model: IndexedHistory<'h>,
        budget: SearchBudget,
        searches: Searches,
    ) -> Result<IsolationChecker<'h>, UnsupportedHistory> {
        let edges = dependencies::edges(&model, &budget)?;
        let acyclic = [OnceCell::new(), OnceCell::new(), OnceCell::new()];
        Ok(IsolationChecker { model, edges, budget, searches, acyclic })
    }

    pub fn verdict(&self, level: IsolationLevel) -> Verdict {
        match self.violation(level) {
            Ok(None) => Verdict::Pass,
            Ok(Some(anomaly)) => Verdict::Fail(anomaly.explanation),
            Err(reason) => Verdict::out_of_budget(reason),
        }
    }

    pub fn violation(&self, level: IsolationLevel) -> Result<Option<Anomaly>, OutOfBudget> {
        let words = Explainer { model: &self.model };
        let forbidden = self.model.findings.iter().find(|finding| level.forbids(finding.kind));
        if let Some(finding) = forbidden {
            return Ok(Some(words.finding(finding)));
        }
        let breach = self.breach(level.condition(), level.order())?;
        Ok(breach.map(|breach| words.breach(&breach, level)))
    }

    fn breach(
        &self,
        condition: Condition,
        order: Order,
    ) -> Result<Option<Counterexample>, OutOfBudget> {
        if self.is_serial(order) {
            return Ok(None);
        }
        match condition {
            Condition::Writes | Condition::Dependencies => {
                Ok(self.forced_cycle(condition, order, &[]).map(Counterexample::cycle))
            }
            Condition::Monotonic | Condition::Atomic | Condition::Causal => {
                self.check_visibility(condition, order)
            }
            Condition::Cursor
            | Condition::Prefix
            | Condition::Single
            | Condition::Snapshot
            | Condition::Serial => self.ordered(condition, order),
        }
    }

    /// A fast path: if true, every level with this `order` holds. Versions that are never read can
    /// be ordered freely, so they cannot create a cycle.
    fn is_serial(&self, order: Order) -> bool {
        self.is_acyclic(order) && self.open_versions_are_unread()
    }

    /// Whether the certain edges are acyclic.
    fn is_acyclic(&self, order: Order) -> bool {
        let stronger = match order {
            Order::Free => Some(Order::Session),
            Order::Session => Some(Order::RealTime),
            Order::RealTime => None,
        };
        if stronger.is_some_and(|order| self.acyclic[order_place(order)].get() == Some(&true)) {
            return true;
        }
        *self.acyclic[order_place(order)].get_or_init(|| {
            let arcs = time::arcs(&self.model.txns, order);
            is_acyclic(&self.graph(&arcs, &|_| true))
        })
    }

    fn open_versions_are_unread(&self) -> bool {
        let versions = &self.model.catalogue.versions;
        let open = |key: u32| self.model.orders[to_usize(key)].unordered.len() > 1;
        let is_open_read = |reading: &super::reads::VersionRead| {
            reading.version != NONE
                && versions[to_usize(reading.version)].place == NONE
                && open(reading.key)
        };
        self.model.is_ordered() || !self.model.readings.iter().any(is_open_read)
    }

    fn graph(&self, arcs: &TimeArcs, admits: &dyn Fn(EdgeKind) -> bool) -> Graph {
        let mut all = Vec::with_capacity(self.edges.len() + arcs.arcs.len());
        for edge in self.edges.iter().filter(|edge| admits(edge.link)) {
            all.push((edge.from, edge.to));
        }
        all.extend_from_slice(&arcs.arcs);
        Graph::of(arcs.nodes, &all)
    }

    /// Finds strongly connected components. The graph contains the dependencies that pass the
    /// filter `admits`, the edges of `order`, and the extra edges in `more`.
    fn components(
        &self,
        order: Order,
        admits: &dyn Fn(EdgeKind) -> bool,
        more: &[(u32, u32)],
    ) -> Vec<Vec<u32>> {
        let mut arcs = time::arcs(&self.model.txns, order);
        arcs.arcs.extend(more);
        let txns = to_u32(self.model.txns.len());
        let mut components = strong_components(&self.graph(&arcs, admits));
        for component in &mut components {
            component.retain(|&node| node < txns);
        }
        components
    }

    /// The subgraph induced by each of the disjoint `groups`.
    pub fn locals(&self, groups: Vec<Vec<u32>>, order: Order, more: &[Edge]) -> Vec<Subgraph> {
        let mut places = vec![(NONE, NONE); self.model.txns.len()];
        for (group, members) in (0_u32..).zip(&groups) {
            for (place, &member) in (0_u32..).zip(members) {
                places[to_usize(member)] = (group, place);
            }
        }
        let mut edges: Vec<Vec<Edge>> = vec![Vec::new(); groups.len()];
        for edge in self.edges.iter().chain(more) {
            let ((group, from), (other, to)) =
                (places[to_usize(edge.from)], places[to_usize(edge.to)]);
            if group == other && group != NONE {
                edges[to_usize(group)].push(Edge { from, to, ..*edge });
            }
        }
        let finish = |(members, mut edges): (Vec<u32>, Vec<Edge>)| {
            edges.extend(time::edges(&self.model.txns, &members, order));
            Subgraph::new(members, edges)
        };
        groups.into_iter().zip(edges).map(finish).collect()
    }

    /// The strongly connected components of the certain edges.
    pub fn forced_components(&self, order: Order) -> Vec<Subgraph> {
        self.locals(self.components(order, &|_| true, &[]), order, &[])
    }

    /// Looks for a cycle among the certain edges and the extra edges in `more`. Ignores certain
    /// edges that are irrelevant to `condition`.
    fn forced_cycle(&self, condition: Condition, order: Order, more: &[Edge]) -> Option<Vec<Edge>> {
        let admits = move |link| match link {
            EdgeKind::Rw => false,
            EdgeKind::Wr => condition != Condition::Writes,
            EdgeKind::Ww | EdgeKind::Session | EdgeKind::RealTime | EdgeKind::Seen => true,
        };
        let arcs: Vec<(u32, u32)> = more.iter().map(|edge| (edge.from, edge.to)).collect();
        let groups = self.components(order, &admits, &arcs);
        let local = self.locals(groups, order, more).into_iter().next()?;
        let encoding = Encoding {
            condition: if condition == Condition::Writes {
                condition
            } else {
                Condition::Dependencies
            },
        };
        let classes: &[CycleClass] = if condition == Condition::Writes {
            &[CycleClass::G0]
        } else {
            &[CycleClass::G0, CycleClass::G1c]
        };
        let worst = if more.is_empty() { local.worst_cycle(classes, order) } else { None };
        let cycle = worst
            .map(|(_, cycle)| cycle)
            .or_else(|| encoding.shortest_cycle(&self.model, &local))
            .expect("a strong component has a cycle");
        Some(to_global(&local, cycle))
    }

    /// Checks monotonic atomic view, read atomic and causal consistency.
    fn check_visibility(
        &self,
        condition: Condition,
        order: Order,
    ) -> Result<Option<Counterexample>, OutOfBudget> {
        if let Some(cycle) = self.forced_cycle(Condition::Dependencies, order, &[]) {
            return Ok(Some(Counterexample::cycle(cycle)));
        }
        let transitive = condition == Condition::Causal;
        let components = if transitive { self.possible_locals(order) } else { Vec::new() };
        let observations =
            visibility::observations(&self.model, &components, condition, &self.budget);
        let observations = match observations {
            Some(observations) => observations,
            None if self.finds_strict_order() => return Ok(None),
            None => return Err(self.out_of_budget("computing the causal past of each transaction")),
        };
        let initial = observations.iter().find(|observation| observation.reading.version == NONE);
        if let Some(&observation) = initial {
            return Ok(Some(Counterexample::Observation(observation)));
        }
        let seen = visibility::edges(&self.model, &observations);
        Ok(self.forced_cycle(condition, order, &seen).map(|mut cycle| {
            let mut used = Vec::new();
            for edge in cycle.iter_mut().filter(|edge| edge.link == EdgeKind::Seen) {
                used.push(observations[to_usize(edge.version)]);
                edge.version = to_u32(used.len() - 1);
            }
            Counterexample::Cycle { cycle, observations: used }
        }))
    }

    fn out_of_budget(&self, doing: &str) -> OutOfBudget {
        let SearchBudget { steps, bytes } = self.budget;
        let bytes = size(bytes);
        format!("{doing} exceeds the budget of {steps} steps and {bytes}")
    }

    /// Judges the levels that depend on the order of versions.
    fn ordered(
        &self,
        condition: Condition,
        order: Order,
    ) -> Result<Option<Counterexample>, OutOfBudget> {
        if self.finds_strict_order() {
            return Ok(None);
        }
        let mut budget = self.budget;
        let mut unknown = false;
        for component in self.possible_components(order) {
            let Component { local, choices, too_many } = component;
            if let Some(cycle) = self.local_breach(&local, condition, order) {
                return Ok(Some(Counterexample::cycle(to_global(&local, cycle))));
            }
            let given_up = too_many || self.searches == Searches::Greedy;
            unknown |= given_up && !choices.is_empty();
            if given_up || choices.is_empty() {
                continue;
            }
            let (solution, steps) = solve(&self.model, &local, condition, &choices, budget);
            budget.steps = budget.steps.saturating_sub(steps);
            match solution {
                Solution::Found => {}
                Solution::Unknown => unknown = true,
                Solution::Refuted { choice, forced } => {
                    let breach = self.refutation(&local, condition, order, choice, &forced);
                    return Ok(Some(breach));
                }
                Solution::Exhausted { decisions } => {
                    let example = self.example(&local, &choices, condition, order);
                    return Ok(Some(Counterexample::Exhausted { decisions, example }));
                }
            }
        }
        // The greedy search does not support these conditions, but snapshot isolation implies them.
        let snapshot = matches!(condition, Condition::Cursor | Condition::Single);
        let condition = if snapshot { Condition::Snapshot } else { condition };
        if unknown && !self.finds_order(condition, order) {
            return Err(self.out_of_budget("the search for a version order"));
        }
        Ok(None)
    }

    /// Whether the greedy search finds a strictly serializable order, which satisfies every level.
    fn finds_strict_order(&self) -> bool {
        let hopeless = self.model.is_ordered() || !self.is_acyclic(Order::RealTime);
        !hopeless && self.finds_order(Condition::Serial, Order::RealTime)
    }

    /// Whether the greedy search finds a valid version order.
    fn finds_order(&self, condition: Condition, order: Order) -> bool {
        !self.model.is_ordered()
            && self.searches != Searches::Complete
            && super::frontier::finds_order(
                &self.model,
                &self.edges,
                condition,
                order,
                &self.budget,
            )
    }

    /// Finds the strongly connected components, using every edge that some version order could
    /// create. Any cycle therefore lies within one component. Each component lists its choices.
    fn possible_components(&self, order: Order) -> Vec<Component> {
        let locals = self.possible_locals(order);
        let mut components: Vec<Component> = locals.into_iter().map(Component::of).collect();
        if !self.model.is_ordered() {
            self.add_choices(&mut components);
        }
        components
    }

    fn possible_locals(&self, order: Order) -> Vec<Subgraph> {
        let mut possible = Vec::new();
        for key_order in self.model.orders.iter().filter(|order| order.unordered.len() > 1) {
            let writers = key_order.unordered.iter().map(|&version| self.model.writer(version));
            let next = writers.clone().cycle().skip(1);
            possible.extend(writers.zip(next));
        }
        if !possible.is_empty() {
            for reading in self.model.readings.iter().filter(|reading| reading.version != NONE) {
                let order = &self.model.orders[to_usize(reading.key)];
                let is_open =
                    self.model.catalogue.versions[to_usize(reading.version)].place == NONE;
                let ring = self.model.writer(reading.version);
                if is_open && order.unordered.len() > 1 && ring != reading.txn {
                    possible.push((reading.txn, ring));
                }
            }
        }
        let groups = self.components(order, &|_| true, &possible);
        self.locals(groups, order, &[])
    }

    fn add_choices(&self, components: &mut [Component]) {
        let room = self.budget.bytes / u64::from(to_u32(size_of::<Choice>()));
        let mut left = usize::try_from(room).unwrap_or(usize::MAX);
        let mut places = vec![(NONE, NONE); self.model.txns.len()];
        for (component, found) in (0_u32..).zip(components.iter()) {
            for (place, &member) in (0_u32..).zip(&found.local.members) {
                places[to_usize(member)] = (component, place);
            }
        }
        for order in self.model.orders.iter().filter(|order| order.unordered.len() > 1) {
            for (at, &first) in order.unordered.iter().enumerate() {
                let (component, writer) = places[to_usize(self.model.writer(first))];
                for &second in &order.unordered[at + 1..] {
                    let (other, other_writer) = places[to_usize(self.model.writer(second))];
                    if component != other || component == NONE {
                        continue;
                    }
                    left = left.saturating_sub(1);
                    if left == 0 {
                        components[to_usize(component)].too_many = true;
                        break;
                    } else {
                        components[to_usize(component)].choices.push(Choice {
                            versions: [first, second],
                            writers: [writer, other_writer],
                        });
                    }
                }
            }
        }
    }

    /// Finds the most severe cycle in `local` that violates `condition`.
    fn local_breach(
        &self,
        local: &Subgraph,
        condition: Condition,
        order: Order,
    ) -> Option<Vec<Edge>> {
        let encoding = Encoding { condition };
        let events = encoding.events(local.members.len());
        let arcs = encoding.arcs(&self.model, local);
        let acyclic = is_acyclic(&Graph::of(events, &arcs));
        let closed = || closed_anti_dependency(local);
        if acyclic && condition == Condition::Single {
            let closing = closed()?;
            let follow = |edge: &Edge| edge.link != EdgeKind::Rw;
            let shortest = local.shortest_cycle(CycleClass::GSingle, order);
            return shortest.or_else(|| local.cycle_through(closing, follow));
        }
        if acyclic {
            return None;
        }
        let classes: &[CycleClass] = match condition {
            Condition::Writes => &CycleClass::ALL[..1],
            Condition::Dependencies
            | Condition::Monotonic
            | Condition::Atomic
            | Condition::Causal
            | Condition::Prefix
            | Condition::Cursor
            | Condition::Single => &CycleClass::ALL[..2],
            Condition::Snapshot => &CycleClass::ALL[..4],
            Condition::Serial => &CycleClass::ALL,
        };
        let worst = local.worst_cycle(classes, order).map(|(_, cycle)| cycle);
        let worst = worst.or_else(|| encoding.shortest_cycle(&self.model, local));
        Some(worst.expect("a cyclic graph has a shortest cycle"))
    }

    fn refutation(
        &self,
        local: &Subgraph,
        condition: Condition,
        order: Order,
        choice: Choice,
        forced: &[Edge],
    ) -> Counterexample {
        let readers = super::solver::readers(&self.model, local, &[choice]);
        let cycles = [0, 1].map(|way| {
            let mut edges = local.edges().to_vec();
            edges.extend(forced);
            edges.extend(super::solver::decide(choice, way, &readers));
            let whole = Subgraph::new(local.members.clone(), edges);
            let cycle = self.local_breach(&whole, condition, order);
            cycle.map(|cycle| to_global(local, cycle))
        });
        let writers = choice.writers.map(|writer| local.members[to_usize(writer)]);
        Counterexample::Choice { choice: Choice { writers, ..choice }, cycles }
    }

    /// The cycle that results from ordering the versions by completion time.
    fn example(
        &self,
        local: &Subgraph,
        choices: &[Choice],
        condition: Condition,
        order: Order,
    ) -> Option<Vec<Edge>> {
        let readers = super::solver::readers(&self.model, local, choices);
        let mut edges = local.edges().to_vec();
        let ended = |member: u32| {
            let end_ns = self.model.txns[to_usize(local.members[to_usize(member)])].end_ns;
            (end_ns.unwrap_or(u64::MAX), member)
        };
        for &choice in choices {
            let way = usize::from(ended(choice.writers[0]) > ended(choice.writers[1]));
            edges.extend(super::solver::decide(choice, way, &readers));
        }
        let whole = Subgraph::new(local.members.clone(), edges);
        let cycle = self.local_breach(&whole, condition, order)?;
        Some(to_global(local, cycle))
    }
}

fn order_place(order: Order) -> usize {
    match order {
        Order::Free => 0,
        Order::Session => 1,
        Order::RealTime => 2,
    }
}

/// Converts the local indices of a cycle to transaction numbers.
pub(super) fn to_global(local: &Subgraph, mut cycle: Vec<Edge>) -> Vec<Edge> {
    for edge in &mut cycle {
        edge.from = local.members[to_usize(edge.from)];
        edge.to = local.members[to_usize(edge.to)];
    }
    cycle
}

pub(super) fn kind_of(cycle: &[Edge]) -> AnomalyKind {
    AnomalyKind::Cycle(CycleClass::of(cycle), CycleVariant::of(cycle))
}
