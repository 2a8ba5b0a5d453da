//! The breadth-first search. It visits each state once, shortest schedules first.
//!
//! A *state* is the state of each host, and a pool of the messages that can still arrive. A message
//! stays in the pool after its delivery if duplicates are allowed. A message is lost in every
//! schedule that does not deliver it, so losses need no steps of their own.
//!
//! An input changes one host only. The search therefore runs each input once per host state, and
//! stores the result as a [`Transition`]. It finds the successors of a state in that table, and
//! replays a schedule only to check a new state or a new transition.

mod walks;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::rc::Rc;
use std::time::Duration;

use seedbed_run::schedule::{EarlyEnd, ScheduleStep};
use seedbed_sim::control::{Input, InputEvent, Stop, Taken};
use seedbed_sim::digest::Digest;
use seedbed_sim::rng::Draws;
use seedbed_sim::{NodeId, VecSet};

use super::moves::Simulator;

/// The search varies this many random words of a step. Later words have their lowest value.
pub(crate) const DRAWS_MAX: u32 = 4;

// Bytes for each item, rounded from the peak memory of searches on x86-64.
const VISITED_BYTES: u64 = 200;
const QUEUED_BYTES: u64 = 200;
const HOST_BYTES: u64 = 32;
const INPUT_BYTES: u64 = 48;
const TRANSITION_BYTES: u64 = 400;

/// The steps that a search may take.
#[derive(Clone, Debug)]
pub(crate) struct Rules {
    /// The hosts that take steps, in order.
    pub(crate) hosts: Vec<NodeId>,
    /// The hosts whose timers may fire.
    pub(crate) timers: Vec<NodeId>,
    /// The requests that may arrive.
    pub(crate) requests: Vec<Input>,
    /// Whether a client sends its request more than once.
    pub(crate) has_retries: bool,
    /// A message that must not arrive.
    pub(crate) withheld: Option<Input>,
    pub(crate) timeouts: Option<u32>,
    pub(crate) restarts: u32,
    pub(crate) duplicates: bool,
    pub(crate) depth: u32,
    pub(crate) states: u32,
    pub(crate) draws: u8,
    pub(crate) after: Duration,
    /// Whether [`walks`] check a search that has found nothing.
    pub(crate) ends_with_walks: bool,
}

impl Rules {
    /// Whether a message or a request may arrive.
    pub(crate) fn allows(&self, input: Input) -> bool {
        let sender = match input.event {
            InputEvent::Message { from, .. } => from,
            InputEvent::Timer(_) | InputEvent::Request(_) | InputEvent::Restart => input.host,
        };
        self.hosts.contains(&input.host)
            && self.hosts.contains(&sender)
            && self.withheld != Some(input)
    }

    pub(crate) fn step(&self, input: Input, digits: Option<u64>) -> ScheduleStep {
        let draws = digits.map(|digits| Draws { values: self.draws, digits });
        ScheduleStep { input, after: self.after, keeps_copy: self.duplicates, draws }
    }

    fn add(&self, pool: &mut Vec<Input>, input: Input) {
        match pool.binary_search(&input) {
            Ok(_) if self.duplicates => {}
            Ok(index) | Err(index) => pool.insert(index, input),
        }
    }

    /// Whether the delivery of `taken` makes `other` undeliverable.
    pub(crate) fn consumes(&self, taken: Input, other: Input) -> bool {
        match taken.event {
            InputEvent::Request(_) if !self.has_retries => other.event == taken.event,
            _ => !self.duplicates && other == taken,
        }
    }
}

/// The part of the state space that a search has covered.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Coverage {
    pub(crate) states: u32,
    /// The length of the longest schedule.
    pub(crate) depth: u32,
    pub(crate) bound: Option<SearchBound>,
    /// Whether a step drew more than [`DRAWS_MAX`] random words.
    pub(crate) has_fixed_draws: bool,
    /// Whether the [`walks`] have begun. A schedule that they find is not the shortest.
    pub(crate) has_reached_walks: bool,
}

/// The limit that ended a search before it had seen all states.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SearchBound {
    Depth,
    States,
    Memory,
}

/// Examines the simulation after a schedule. Returns true to end the search with that schedule.
pub(crate) type Visitor<'v> =
    dyn FnMut(&mut Simulator<'_>, &[ScheduleStep], &Taken) -> Result<bool, EarlyEnd> + 'v;

#[derive(Clone)]
struct State {
    /// One entry for each of [`Rules::hosts`].
    hosts: Vec<HostFingerprint>,
    /// Sorted. Without duplicates, a message is listed once for each time that it was sent.
    pool: Vec<Input>,
    /// The digests of all replies so far. They distinguish states with different histories.
    replies: VecSet<u64>,
    depth: u32,
    /// The index of the last step in [`Explorer::tree`].
    last: Option<usize>,
}

impl State {
    /// The estimated memory of the state while it is in the queue.
    fn bytes(&self) -> u64 {
        QUEUED_BYTES + self.hosts.len() as u64 * HOST_BYTES + self.pool.len() as u64 * INPUT_BYTES
    }
}

#[derive(Clone)]
struct HostFingerprint {
    digest: u64,
    timers: Rc<[Input]>,
    timeouts: u32,
    restarts: u32,
}

/// The result of an input, for one choice of its random words.
struct Transition {
    digits: u64,
    digest: u64,
    timers: Rc<[Input]>,
    sent: Vec<Input>,
    replies: Vec<u64>,
}

impl Transition {
    fn has_same_effect(&self, other: &Self) -> bool {
        (self.digest, &self.sent, &self.replies) == (other.digest, &other.sent, &other.replies)
    }
}

/// Why the expansion of a state ends the search.
enum Interruption {
    Found(Vec<ScheduleStep>),
    ClockRead,
    TooManyStates,
    End(EarlyEnd),
}

impl Interruption {
    fn hidden_state() -> Self {
        let text = "a host behaved differently in two states that serialize equally: write \
                    `\"order\": \"random\"`, or remove `#[serde(skip)]` from each field of the \
                    node that can change";
        Self::End(EarlyEnd::Unknown(text.to_owned()))
    }
}

struct Explorer<'e, 's> {
    simulator: &'e mut Simulator<'s>,
    rules: &'e Rules,
    visit: &'e mut Visitor<'e>,
    /// Whether the depth is part of a state. It is once a host has read a clock.
    is_timed: bool,
    /// Keyed by the digest of a host, an input, and the depth if it matters.
    transitions: BTreeMap<(u64, Input, u32), Rc<[Transition]>>,
    visited: BTreeSet<u64>,
    /// Each step with the index of the step before it.
    tree: Vec<(ScheduleStep, Option<usize>)>,
    queue: VecDeque<State>,
    /// Invariant: the sum of [`State::bytes`] over `queue`.
    queued_bytes: u64,
    coverage: Coverage,
}

/// Returns the shortest continuation of the simulator's schedule that `visit` accepts or that stops
/// the kernel, and the coverage up to there.
pub(crate) fn explore(
    simulator: &mut Simulator<'_>,
    rules: &Rules,
    visit: &mut Visitor<'_>,
) -> (Result<Option<Vec<ScheduleStep>>, EarlyEnd>, Coverage) {
    let mut is_timed = false;
    loop {
        let mut explorer = Explorer {
            simulator,
            rules,
            visit,
            is_timed,
            transitions: BTreeMap::new(),
            visited: BTreeSet::new(),
            tree: Vec::new(),
            queue: VecDeque::new(),
            queued_bytes: 0,
            coverage: Coverage::default(),
        };
        let found = match explorer.run().and_then(|()| explorer.check_by_walks()) {
            Ok(()) | Err(Interruption::TooManyStates) => Ok(None),
            Err(Interruption::Found(steps)) => Ok(Some(steps)),
            Err(Interruption::End(end)) => Err(end),
            Err(Interruption::ClockRead) => {
                is_timed = true;
                continue;
            }
        };
        return (found, explorer.coverage);
    }
}

impl Explorer<'_, '_> {
    fn root(&self) -> State {
        let (kernel, rules) = (self.simulator.settled.kernel(), self.rules);
        let hosts = rules.hosts.iter().map(|&host| HostFingerprint {
            digest: kernel.schedule().state_digest(host),
            timers: kernel.schedule().armed_timers(host).collect(),
            timeouts: 0,
            restarts: 0,
        });
        let inputs =
            kernel.schedule().in_flight().map(|(input, _)| input).chain(rules.requests.clone());
        let mut pool = Vec::new();
        for input in inputs.filter(|input| rules.allows(*input)) {
            rules.add(&mut pool, input);
        }
        State { hosts: hosts.collect(), pool, replies: VecSet::new(), depth: 0, last: None }
    }

    fn run(&mut self) -> Result<(), Interruption> {
        let root = self.root();
        self.visited.insert(self.digest_of(&root));
        self.coverage.states = 1;
        self.enqueue(root)?;
        while let Some(state) = self.queue.pop_front() {
            self.queued_bytes -= state.bytes();
            if state.depth == self.rules.depth {
                self.coverage.bound = Some(SearchBound::Depth);
                break;
            }
            for input in self.inputs(&state) {
                self.expand(&state, input)?;
            }
        }
        Ok(())
    }

    fn inputs(&self, state: &State) -> Vec<Input> {
        let mut inputs = state.pool.clone();
        inputs.dedup();
        for (&host, of_host) in self.rules.hosts.iter().zip(&state.hosts) {
            if self.rules.timers.contains(&host) && self.rules.timeouts != Some(of_host.timeouts) {
                inputs.extend(of_host.timers.iter());
            }
            if of_host.restarts < self.rules.restarts {
                inputs.push(Input { host, event: InputEvent::Restart });
            }
        }
        inputs
    }

    /// The index in [`State::hosts`] of the host that takes `input`.
    fn index_of(&self, input: Input) -> usize {
        self.rules.hosts.partition_point(|host| *host < input.host)
    }

    /// The key in [`Explorer::transitions`].
    fn key_of(&self, state: &State, input: Input) -> (u64, Input, u32) {
        let depth = if self.is_timed { state.depth } else { 0 };
        (state.hosts[self.index_of(input)].digest, input, depth)
    }

    /// Queues the new states that follow from one input.
    fn expand(&mut self, state: &State, input: Input) -> Result<(), Interruption> {
        let key = self.key_of(state, input);
        let (transitions, is_checked) = match self.transitions.get(&key) {
            Some(known) => (known.clone(), false),
            None => (self.discover(state, input)?, true),
        };
        if is_checked {
            self.transitions.insert(key, transitions.clone());
        }
        for transition in transitions.iter() {
            // Losing such an input leads to the same schedules.
            if self.changes_nothing(state, input, transition) {
                continue;
            }
            let mut next = self.apply(state, input, transition);
            if !self.visited.insert(self.digest_of(&next)) {
                continue;
            }
            if self.coverage.states == self.rules.states {
                self.coverage.bound = Some(SearchBound::States);
                return Err(Interruption::TooManyStates);
            }
            (self.coverage.states, self.coverage.depth) = (self.coverage.states + 1, next.depth);
            let step = self.rules.step(input, Some(transition.digits));
            if !is_checked {
                let (steps, taken) = self.replay(state, step)?;
                self.check(&steps, &taken)?;
            }
            next.last = Some(self.tree.len());
            self.tree.push((step, state.last));
            self.enqueue(next)?;
        }
        Ok(())
    }

    /// Queues a state, and checks the estimated memory of the search.
    fn enqueue(&mut self, state: State) -> Result<(), Interruption> {
        self.queued_bytes += state.bytes();
        self.queue.push_back(state);
        let used = self.queued_bytes
            + self.visited.len() as u64 * VISITED_BYTES
            + self.transitions.len() as u64 * TRANSITION_BYTES;
        if used > self.simulator.memory.0 {
            self.coverage.bound = Some(SearchBound::Memory);
            return Err(Interruption::TooManyStates);
        }
        Ok(())
    }

    /// Runs an input with every choice of its random words.
    fn discover(&mut self, state: &State, input: Input) -> Result<Rc<[Transition]>, Interruption> {
        let mut found: Vec<Transition> = Vec::new();
        // Each entry has the digits to try, and the number of words that are already varied.
        let mut choices = vec![(0, 0)];
        while let Some((digits, varied)) = choices.pop() {
            let (steps, taken) = self.replay(state, self.rules.step(input, Some(digits)))?;
            let new = self.latest_transition(input, digits, &taken);
            self.check(&steps, &taken)?;
            let values = u64::from(self.rules.draws);
            for word in varied..taken.drawn.min(DRAWS_MAX) {
                choices
                    .extend((1..values).map(|value| (digits + value * values.pow(word), word + 1)));
            }
            self.coverage.has_fixed_draws |= taken.drawn > DRAWS_MAX;
            if !found.iter().any(|old| old.has_same_effect(&new)) {
                found.push(new);
            }
        }
        Ok(found.into())
    }

    /// The result of the input that the simulator has just taken.
    fn latest_transition(&self, input: Input, digits: u64, taken: &Taken) -> Transition {
        let schedule = self.simulator.tried.kernel().schedule();
        let sent = schedule.in_flight().rev().take(taken.sent).map(|(input, _)| input);
        let replies = schedule.replies().iter().map(|(number, ret)| ret.wrapping_add(*number));
        Transition {
            digits,
            digest: schedule.state_digest(input.host),
            timers: schedule.armed_timers(input.host).collect(),
            sent: sent.filter(|input| self.rules.allows(*input)).collect(),
            replies: replies.collect(),
        }
    }

    fn changes_nothing(&self, state: &State, input: Input, by: &Transition) -> bool {
        by.digest == state.hosts[self.index_of(input)].digest
            && by.sent.iter().all(|sent| self.rules.duplicates && state.pool.contains(sent))
            && by.replies.iter().all(|reply| state.replies.contains(reply))
            && !self.is_timed
    }

    /// The state after a transition.
    fn apply(&self, state: &State, input: Input, by: &Transition) -> State {
        let mut next = State { depth: state.depth + 1, ..state.clone() };
        let host = &mut next.hosts[self.index_of(input)];
        (host.digest, host.timers) = (by.digest, by.timers.clone());
        match input.event {
            InputEvent::Timer(_) => host.timeouts += u32::from(self.rules.timeouts.is_some()),
            InputEvent::Restart => host.restarts += 1,
            InputEvent::Request(_) => next.pool.retain(|other| !self.rules.consumes(input, *other)),
            InputEvent::Message { .. } if self.rules.duplicates => {}
            InputEvent::Message { .. } => {
                next.pool.remove(state.pool.partition_point(|other| *other < input));
            }
        }
        for sent in by.sent.iter() {
            self.rules.add(&mut next.pool, *sent);
        }
        for reply in by.replies.iter() {
            _ = next.replies.insert(*reply);
        }
        next
    }

    fn digest_of(&self, state: &State) -> u64 {
        let mut digest = Digest::from_value(if self.is_timed { state.depth.into() } else { 0 });
        for host in &state.hosts {
            digest.fold2(host.digest, u64::from(host.timeouts) << 32 | u64::from(host.restarts));
        }
        for Input { host, event } in state.pool.iter() {
            let (from, content) = match *event {
                InputEvent::Message { from, digest, .. } => (from, digest),
                InputEvent::Timer(number) | InputEvent::Request(number) => (*host, number),
                InputEvent::Restart => (*host, 0),
            };
            digest.fold2(u64::from(from.number()) << 32 | u64::from(host.number()), content);
        }
        for reply in state.replies.iter() {
            digest.fold(*reply);
        }
        digest.value()
    }

    /// Runs the steps that lead to `state`, and one more.
    fn replay(
        &mut self,
        state: &State,
        step: ScheduleStep,
    ) -> Result<(Vec<ScheduleStep>, Taken), Interruption> {
        let (mut steps, mut last) = (vec![step], state.last);
        while let Some(index) = last {
            steps.push(self.tree[index].0);
            last = self.tree[index].1;
        }
        steps.reverse();
        let taken = self.simulator.attempt(&steps).map_err(Interruption::End)?;
        Ok((steps, self.require_known_step(taken)?))
    }

    /// Requires that a step was available, and that it has not depended on an unrecorded time.
    fn require_known_step(&self, taken: Option<Taken>) -> Result<Taken, Interruption> {
        let taken = taken.ok_or_else(Interruption::hidden_state)?;
        match taken.has_read_clock && !self.is_timed {
            true => Err(Interruption::ClockRead),
            false => Ok(taken),
        }
    }

    fn check(&mut self, steps: &[ScheduleStep], taken: &Taken) -> Result<(), Interruption> {
        let is_found = taken.stop != Stop::Idle
            || (self.visit)(self.simulator, steps, taken).map_err(Interruption::End)?;
        if is_found { Err(Interruption::Found(steps.to_vec())) } else { Ok(()) }
    }
}
