//! The search of Wing, Gong and Lowe for one part of a history.

use rustc_hash::FxHashMap;

use crate::budget::Spent;

use super::linearization::{Candidate, HEAD, Linearization, index};
use super::memo::Memo;
use super::part::{CallIndex, NONE, PendingClass, call_of};
use super::rules::Rules;
use super::subhistory::{INITIAL, States, Subhistory};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SearchResult {
    Order,
    NoOrder,
}

/// A partial linearization that cannot be extended.
#[derive(Clone, Debug)]
pub(super) struct DeadEnd {
    /// The indices of the linearized calls, in order.
    pub order: Vec<u32>,
    pub state: u32,
    /// The completed call that had to come next but does not match the state.
    pub blocked: u32,
    completed: usize,
}

/// A resumable search.
pub(super) struct Search<'a> {
    part: CallIndex,
    rules: Rules,
    linearization: Linearization,
    states: Box<dyn States + 'a>,
    /// The results of [`Self::leads_to`], by state and kind of call.
    steps_known: FxHashMap<(u32, u32), Option<u32>>,
    memo: Memo,
    /// The last choice tried in the current configuration; `None` before the first one.
    tried: Option<Candidate>,
    /// A scratch buffer for the look-ahead.
    others: Vec<u32>,
    steps: u64,
    keep_dead_ends: usize,
    pub dead_ends: Vec<DeadEnd>,
}

/// Limits that keep the look-ahead cheap.
const LOOK_AHEAD_OBSERVATIONS: u32 = 4;
const LOOK_AHEAD_ENDS: u32 = 16;
/// With more classes than this, the look-ahead uses marks instead of listing pending calls.
const MANY_CLASSES: usize = 256;

impl<'a> Search<'a> {
    pub fn new(calls: &'a Subhistory<'_>, rules: Rules) -> Search<'a> {
        let (part, states) = calls.0.prepare_search(rules);
        Search {
            rules,
            linearization: Linearization::new(&part, INITIAL, rules.dominance),
            part,
            states,
            steps_known: FxHashMap::default(),
            memo: Memo::default(),
            tried: None,
            others: Vec::new(),
            steps: 0,
            keep_dead_ends: 0,
            dead_ends: Vec::new(),
        }
    }

    /// Keeps the deepest dead ends, at most `count` of them.
    pub fn keep_dead_ends(mut self, count: usize) -> Self {
        self.keep_dead_ends = count;
        self
    }

    fn stored(&self) -> u64 {
        (self.memo.len() + self.states.len() + self.steps_known.len()) as u64
    }

    pub fn show(&self, state: u32) -> String {
        self.states.show(state)
    }

    pub fn spent(&self) -> Spent {
        Spent { steps: self.steps + self.memo.steps(), states: self.stored() }
    }

    /// Searches until it has a result, or the total work reaches `steps` or `states`.
    pub fn run(&mut self, steps: u64, states: u64) -> Option<SearchResult> {
        while self.spent().steps < steps && self.stored() < states {
            let is_dead_end = match self.tried {
                None => {
                    self.linearization.end = self.take_reads();
                    if self.linearization.end == NONE {
                        return Some(SearchResult::Order);
                    }
                    self.tried = Some(Candidate::Completed(HEAD));
                    !self.is_new() || !self.passes_look_ahead()
                }
                Some(tried) => match self.choose(tried) {
                    Some((choice, state)) => {
                        self.linearization.take(&self.part, choice, state, false);
                        self.tried = None;
                        false
                    }
                    None => {
                        self.note_dead_end(self.linearization.end);
                        true
                    }
                },
            };
            if is_dead_end {
                self.tried = self.linearization.backtrack(&self.part);
                if self.tried.is_none() {
                    return Some(SearchResult::NoOrder);
                }
            }
        }
        None
    }

    /// Applies all eligible read-only calls. Returns the earliest remaining completion node, or
    /// [`NONE`].
    fn take_reads(&mut self) -> u32 {
        let mut node = self.linearization.after(HEAD);
        while node != NONE {
            self.steps += 1;
            let (number, is_end) = call_of(node);
            if is_end {
                return node;
            }
            let kind = self.part.kind_of[number];
            if self.rules.read_only_first
                && self.part.kinds[kind as usize].is_read_only
                && self.states.allows(self.linearization.state, self.part.examples[kind as usize])
            {
                let state = self.linearization.state;
                self.linearization.take(&self.part, Candidate::Completed(node), state, true);
            }
            node = self.linearization.after(node);
        }
        NONE
    }

    /// Whether the current configuration is new. The dominance rule also rejects a configuration
    /// that was visited with fewer pending calls used.
    fn is_new(&mut self) -> bool {
        let fingerprint = self.linearization.fingerprint();
        match self.linearization.compares_uses {
            true => self.memo.add_used(fingerprint, &self.linearization.uses),
            false => self.memo.add(fingerprint),
        }
    }

    /// Whether the upcoming results are still reachable.
    fn passes_look_ahead(&mut self) -> bool {
        if !self.rules.look_ahead {
            return true;
        }
        let mut others = std::mem::take(&mut self.others);
        others.clear();
        let unreachable = self.first_unreachable(&mut others);
        self.others = others;
        if let Some(end) = unreachable {
            self.note_dead_end(end);
        }
        unreachable.is_none()
    }

    /// The completion node of the first upcoming call whose result is unreachable.
    fn first_unreachable(&mut self, others: &mut Vec<u32>) -> Option<u32> {
        // A call cannot explain its own result. Its marks count only if another call has them too.
        let (mut once, mut twice) = (0, 0);
        let (mut observations, mut ends) = (0, 0);
        let mut node = self.linearization.after(HEAD);
        while node != NONE && observations < LOOK_AHEAD_OBSERVATIONS && ends < LOOK_AHEAD_ENDS {
            self.steps += 1;
            let (number, is_end) = call_of(node);
            let kind = self.part.kinds[self.part.kind_of[number] as usize];
            let place = self.part.completed[number];
            if !is_end && !kind.is_read_only {
                twice |= once & kind.marks;
                once |= kind.marks;
                others.push(place);
            } else if is_end && kind.is_observation {
                let marks = once & (!kind.marks | twice);
                if !self.can_reach(place, marks, others, self.part.ranks[node as usize]) {
                    return Some(node);
                }
                observations += 1;
            }
            ends += u32::from(is_end);
            node = self.linearization.after(node);
        }
        None
    }

    /// Whether other calls can explain the result of the call at index `place`. Considers the other
    /// calls in `completed`, and the pending calls that were invoked before position `rank`.
    fn can_reach(&mut self, place: u32, marks: u64, completed: &mut Vec<u32>, rank: u32) -> bool {
        let state = self.linearization.state;
        if self.part.classes.len() > MANY_CLASSES {
            let marks = marks | self.part.marks_pending_before(rank);
            return self.states.can_reach(state, marks, None, place);
        }
        let itself = completed.iter().rposition(|other| *other == place);
        let itself = itself.map(|itself| completed.swap_remove(itself));
        let (count, mut marks) = (completed.len(), marks);
        for (class, &used) in self.part.classes.iter().zip(&self.linearization.used) {
            let unused = class.members.iter().skip(used as usize);
            for &(pending, _) in unused.take_while(|member| member.1 < rank) {
                marks |= self.part.kinds[class.kind as usize].marks;
                completed.push(pending);
            }
        }
        let can_reach = self.states.can_reach(state, marks, Some(completed), place);
        completed.truncate(count);
        completed.extend(itself);
        can_reach
    }

    /// Returns the next valid choice after `tried`, and the resulting state.
    fn choose(&mut self, tried: Candidate) -> Option<(Candidate, u32)> {
        let first_class = match tried {
            Candidate::Completed(node) => {
                let mut node = self.linearization.after(node);
                while node != self.linearization.end {
                    self.steps += 1;
                    if let Some(state) = self.completed_leads_to(node) {
                        return Some((Candidate::Completed(node), state));
                    }
                    node = self.linearization.after(node);
                }
                0
            }
            Candidate::Pending(class) => class as usize + 1,
        };
        (first_class..self.part.classes.len()).find_map(|class| {
            self.steps += 1;
            let state = self.pending_leads_to(class)?;
            Some((Candidate::Pending(index(class)), state))
        })
    }

    /// The state after the call invoked at `node`, if that call is eligible.
    fn completed_leads_to(&mut self, node: u32) -> Option<u32> {
        let (number, _) = call_of(node);
        let kind = self.part.kind_of[number];
        if self.rules.read_only_first && self.part.kinds[kind as usize].is_read_only {
            return None;
        }
        if self.linearization.must_wait(number)
            || self.rules.twins && self.linearization.has_twin_before(&self.part, number)
        {
            return None;
        }
        self.leads_to(kind)
    }

    /// The state after the next pending call of `class`, if it is eligible and changes the state.
    fn pending_leads_to(&mut self, class: usize) -> Option<u32> {
        let PendingClass { kind, members } = &self.part.classes[class];
        let kind = *kind;
        let (_, rank) = *members.get(self.linearization.used[class] as usize)?;
        if rank > self.part.ranks[self.linearization.end as usize] {
            return None;
        }
        let state = self.leads_to(kind).filter(|&state| state != self.linearization.state)?;
        if self.rules.twins && self.has_completed_twin(kind, state) {
            return None;
        }
        Some(state)
    }

    /// Whether an eligible completed call has the same request as a pending call and also leads to
    /// `state`. The search prefers the completed call, because the pending call is optional.
    fn has_completed_twin(&mut self, kind: u32, state: u32) -> bool {
        let op = self.part.kinds[kind as usize].op;
        let mut node = self.linearization.after(HEAD);
        while node != self.linearization.end {
            self.steps += 1;
            let kind = self.part.kind_of[call_of(node).0];
            if self.part.kinds[kind as usize].op == op && self.leads_to(kind) == Some(state) {
                return true;
            }
            node = self.linearization.after(node);
        }
        false
    }

    /// The state after a call of `kind`. Memoized.
    fn leads_to(&mut self, kind: u32) -> Option<u32> {
        let state = self.linearization.state;
        let step = || self.states.after(state, self.part.examples[kind as usize]);
        *self.steps_known.entry((state, kind)).or_insert_with(step)
    }

    /// Records the current configuration if it is among the deepest. `end` is the blocked node.
    fn note_dead_end(&mut self, end: u32) {
        if self.keep_dead_ends == 0 {
            return;
        }
        let completed = self.linearization.completed();
        let deepest = self.dead_ends.first().map_or(0, |dead_end| dead_end.completed);
        if completed < deepest
            || (completed == deepest && self.dead_ends.len() >= self.keep_dead_ends)
        {
            return;
        }
        if completed > deepest {
            self.dead_ends.clear();
        }
        let blocked = self.part.completed[call_of(end).0];
        self.dead_ends.push(DeadEnd {
            order: self.linearization.order(&self.part),
            state: self.linearization.state,
            blocked,
            completed,
        });
    }
}
