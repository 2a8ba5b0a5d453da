//! From a part that is not linearizable to few of its operations that are not, either.
//!
//! Taking an operation out of a history can make a correct one wrong: a read whose write is gone
//! has read what nobody wrote. So that what is left proves something about the whole, only such
//! changes are made as leave every linearizable history linearizable:
//!
//! - **Cut the end off**: forget all that was invoked after some instant, and how calls ended that
//!   ended after it. An order of the whole, up to there, is one of the rest.
//! - **Cut the start off** at a blind write, the *anchor*: remove the calls that ended before it,
//!   and make concurrent calls pending. The state after the anchor does not depend on either.
//! - **Take out what only reads**: nothing depends on it.
//! - **Take out overwritten writes**: no call can have read them, as another write was over before
//!   the next read began.
//! - **Take out everything about some values**, where the model says that the rest does not depend
//!   on them ([`Model::values`]).
//! - **Forget an end**: let a completed call be pending. Whatever order there was is still one,
//!   for a pending call may take place where it did.
//!
//! They are tried in that order, many at once first, and then fewer (Zeller & Hildebrandt 2002,
//! delta debugging), until none leaves the part wrong, or the budget is spent. A change whose
//! result takes more than its share to judge is not made; what is left may not be minimal then.

use std::collections::VecDeque;
use std::ops::Range;

use super::judge::{Judgement, judge};
use super::rules::Rules;
use super::subhistory::{CallTimes, Span, Subhistory};
use super::table::Interner;
use crate::budget::{Budget, Spent};
use crate::sorting::sort_by_words;

/// One trial may take this part of the budget: one that cannot be judged must not cost all others.
pub(super) const SHARE: u64 = 16;

/// A history of at most this many calls is easy to read, and keeps its start.
const SHORT: usize = 8;

/// Longer evidence keeps its ends, because each pending call can double the cost of a trial.
pub(super) const LONG: usize = 64;

/// What is left of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Left {
    /// Nothing.
    Nothing,
    /// That it was invoked, and may have taken place.
    Begin,
    /// All.
    Whole,
}

/// A smaller history that is not linearizable.
pub(super) struct Shrunk {
    /// What is left of each call.
    pub left: Vec<Left>,
    /// Whether nothing more can be taken away; not known of a part that was too hard to judge.
    pub is_minimal: bool,
    pub spent: Spent,
}

/// Shrinks a part that is not linearizable.
pub(super) fn shrink(calls: &Subhistory<'_>, budget: Budget, rules: Rules) -> Shrunk {
    let spans = calls.0.spans();
    let begin = |span: &Span| if span.is_answered { Left::Whole } else { Left::Begin };
    let left = spans.iter().map(begin).collect();
    let spent = Spent::default();
    Shrinker { calls, rules, spans, left, budget, spent, anchor: None, is_minimal: true }.shrink()
}

struct Shrinker<'s, 'a> {
    calls: &'s Subhistory<'a>,
    rules: Rules,
    spans: Vec<Span>,
    left: Vec<Left>,
    budget: Budget,
    spent: Spent,
    /// The write at which the start was cut off. It stays, to show the state at that time.
    anchor: Option<usize>,
    /// Whether every trial since the last that changed something has been judged.
    is_minimal: bool,
}

impl Shrinker<'_, '_> {
    fn shrink(mut self) -> Shrunk {
        self.forget_useless();
        self.cut();
        self.cut_start();
        self.take_out_overwritten();
        loop {
            let before = self.left.clone();
            self.is_minimal = true;
            self.cut();
            self.take_out_reads();
            self.take_out_overwritten();
            self.take_out_values();
            self.forget_ends();
            if self.left == before {
                self.restore_source();
                let Shrinker { left, budget, spent, is_minimal, .. } = self;
                let is_minimal = is_minimal && spent.beyond(budget).is_none();
                return Shrunk { left, is_minimal, spent };
            }
        }
    }

    /// Changes what is left, if it still is not linearizable then.
    fn try_change(&mut self, change: impl Fn(usize) -> Left) -> bool {
        if self.spent.beyond(self.budget).is_some() {
            return false;
        }
        let change = |place| if self.anchor == Some(place) { Left::Whole } else { change(place) };
        let left: Vec<Left> =
            self.left.iter().enumerate().map(|(place, left)| change(place).min(*left)).collect();
        if left == self.left {
            return true;
        }
        let remaining = remaining(self.calls, &self.spans, &left);
        let (judgement, spent) = judge(&[&remaining], self.share(), self.rules);
        self.spent.steps += spent.steps;
        self.spent.states = self.spent.states.max(spent.states);
        self.is_minimal &= !matches!(judgement, Judgement::Unknown);
        let is_wrong = matches!(judgement, Judgement::Violated(..));
        if is_wrong {
            self.left = left;
            self.forget_useless();
        }
        is_wrong
    }

    /// What one trial may spend. What it stores is free again when it is over.
    fn share(&self) -> Budget {
        let steps = self.budget.steps.saturating_sub(self.spent.steps);
        Budget { steps: (self.budget.steps / SHARE).min(steps), ..self.budget }
    }

    /// A pending call that only reads has no consequence.
    fn forget_useless(&mut self) {
        for (left, span) in self.left.iter_mut().zip(&self.spans) {
            if *left == Left::Begin && span.is_read_if_pending {
                *left = Left::Nothing;
            }
        }
    }

    /// Cuts off all that came after the earliest instant that suffices.
    fn cut(&mut self) {
        let mut ends: Vec<u64> = self
            .left
            .iter()
            .zip(&self.spans)
            .filter(|(left, _)| **left == Left::Whole)
            .map(|(_, span)| span.until_ns)
            .collect();
        ends.sort_unstable();
        ends.dedup();
        // It is wrong if cut after `ends[high]`, and not known to be if before `ends[low]`.
        let (mut low, mut high) = (0, ends.len().saturating_sub(1));
        // One trial suffices if the history already ends with the violation.
        let mut middle = high.saturating_sub(1);
        while low < high {
            let is_wrong = self.cut_after(ends[middle]);
            if is_wrong {
                high = middle
            } else {
                low = middle + 1
            }
            middle = usize::midpoint(low, high);
        }
        self.cut_after(ends.get(high).copied().unwrap_or(u64::MAX));
    }

    /// The calls that are left with their ends.
    fn whole(&self) -> impl DoubleEndedIterator<Item = usize> {
        (0..self.left.len()).filter(|&place| self.left[place] == Left::Whole)
    }

    /// Tries anchors at growing distances from the end, so that most trials are short.
    fn cut_start(&mut self) {
        if self.whole().count() <= SHORT {
            return;
        }
        let writes: Vec<usize> =
            self.whole().rev().filter(|&place| self.spans[place].is_blind_write).collect();
        let mut distance = 0;
        while let Some(&anchor) = writes.get(distance) {
            let Span { invoked_ns, until_ns, .. } = self.spans[anchor];
            let cut = |span: &Span| match span {
                _ if span.until_ns < invoked_ns => Left::Nothing,
                _ if span.invoked_ns <= until_ns => Left::Begin,
                _ => Left::Whole,
            };
            let left: Vec<Left> = self.spans.iter().map(cut).collect();
            self.anchor = Some(anchor);
            if self.try_change(|place| left[place]) {
                return;
            }
            distance += 1 + distance / 2;
        }
        self.anchor = None;
    }

    /// Restores the write whose value a stale read returned. It ended before every remaining
    /// completed call began, and the anchor overwrites it, so the violation remains.
    fn restore_source(&mut self) {
        let (Some(anchor), Some(read)) = (self.anchor, self.whole().next_back()) else { return };
        let Some(values) = self.calls.0.values(read, true) else { return };
        let source = (0..anchor).rfind(|&place| {
            self.spans[place].is_blind_write
                && self.spans[place].until_ns < self.spans[anchor].invoked_ns
                && self.calls.0.values(place, true).as_ref() == Some(&values)
        });
        if let Some(source) = source {
            self.left[source] = Left::Whole;
        }
    }

    fn cut_after(&mut self, at_ns: u64) -> bool {
        let cut = |span: &Span| left_at(span.invoked_ns, span.until_ns, at_ns);
        let left: Vec<Left> = self.spans.iter().map(cut).collect();
        self.try_change(|place| left[place])
    }

    /// Takes out values, together with those that some call connects them with.
    fn take_out_values(&mut self) {
        let Some(groups) = self.groups() else { return };
        let mut group_of = vec![usize::MAX; self.spans.len()];
        for (group, places) in groups.iter().enumerate() {
            for &place in places {
                group_of[place] = group;
            }
        }
        self.halve(groups.len(), |tried, place| match group_of[place] {
            usize::MAX => Left::Whole,
            group if tried.contains(&group) => Left::Nothing,
            _ => Left::Whole,
        });
    }

    /// The calls that are left by what they are about; `None` if some call may be about anything.
    fn groups(&self) -> Option<Vec<Vec<usize>>> {
        let mut values: Interner<u64> = Interner::default();
        // Union-find: values of one group have the same root, which is its own parent.
        let mut parents: Vec<u32> = Vec::new();
        let root_of = |parents: &[u32], mut value: u32| {
            while parents[value as usize] != value {
                value = parents[value as usize];
            }
            value
        };
        let mut first_values = Vec::new();
        for (place, left) in self.left.iter().enumerate().filter(|(_, l)| **l != Left::Nothing) {
            let about = self.calls.0.values(place, *left == Left::Whole)?;
            let mut first = None;
            for value in about {
                let value = values.intern(value);
                if value as usize == parents.len() {
                    parents.push(value);
                }
                let root = root_of(&parents, value);
                let first = *first.get_or_insert(root);
                parents[root as usize] = root_of(&parents, first);
            }
            first_values.extend(first.map(|value| (place, value)));
        }
        let mut groups = vec![Vec::new(); values.len()];
        for (place, value) in first_values {
            groups[root_of(&parents, value) as usize].push(place);
        }
        groups.retain(|group| !group.is_empty());
        // Each call is in one group.
        sort_by_words(&mut groups, |group| (group[0] as u64, 0));
        Some(groups)
    }

    /// Takes out writes that were overwritten before the next read began. The last write of each
    /// value that is read stays: it says where that value is from.
    fn take_out_overwritten(&mut self) {
        let calls = || (0..self.left.len()).filter(|&place| self.left[place] != Left::Nothing);
        let is_write = |place: &usize| self.spans[*place].is_blind_write;
        let mut writes: Vec<usize> =
            calls().filter(is_write).filter(|&place| self.left[place] == Left::Whole).collect();
        sort_by_words(&mut writes, |&place| (self.spans[place].invoked_ns, place as u64));
        // For each of them, when the first of it and those behind it was over.
        let mut over_ns: Vec<u64> =
            writes.iter().map(|&place| self.spans[place].until_ns).collect();
        for place in (1..over_ns.len()).rev() {
            over_ns[place - 1] = over_ns[place - 1].min(over_ns[place]);
        }
        let mut looks: Vec<usize> = calls().filter(|place| !is_write(place)).collect();
        sort_by_words(&mut looks, |&place| (self.spans[place].invoked_ns, place as u64));
        // For each of them, when the last of it and those before it was over.
        let mut looked_ns: Vec<u64> = Vec::with_capacity(looks.len());
        for &place in &looks {
            let is_whole = self.left[place] == Left::Whole;
            let until_ns = if is_whole { self.spans[place].until_ns } else { u64::MAX };
            looked_ns.push(looked_ns.last().map_or(until_ns, |last| until_ns.max(*last)));
        }
        let is_unseen = |write: &Span| {
            let next = writes.partition_point(|&it| self.spans[it].invoked_ns <= write.until_ns);
            over_ns.get(next).is_some_and(|replaced_ns| {
                let before = looks.partition_point(|&it| self.spans[it].invoked_ns <= *replaced_ns);
                before == 0 || looked_ns[before - 1] < write.invoked_ns
            })
        };
        let mut taken = vec![false; self.left.len()];
        let mut explained: Interner<u64> = Interner::default();
        let mut looked_for: Interner<u64> = Interner::default();
        for value in looks.iter().filter_map(|&it| self.calls.0.values(it, true)).flatten() {
            looked_for.intern(value);
        }
        for &write in writes.iter().rev() {
            let values = self.calls.0.values(write, true).unwrap_or_default();
            let is_source = values
                .iter()
                .any(|value| looked_for.find(value).is_some() && explained.find(value).is_none());
            values.into_iter().for_each(|value| {
                explained.intern(value);
            });
            taken[write] = !is_source && is_unseen(&self.spans[write]);
        }
        self.try_change(|place| if taken[place] { Left::Nothing } else { Left::Whole });
    }

    /// Takes out what only reads.
    fn take_out_reads(&mut self) {
        let is_read: Vec<bool> = self.spans.iter().map(|span| span.is_read).collect();
        self.reduce(|place| is_read[place], Left::Nothing);
    }

    /// Forgets how calls ended.
    fn forget_ends(&mut self) {
        if self.whole().count() <= LONG {
            self.reduce(|_| true, Left::Begin);
        } else {
            self.is_minimal = false;
        }
    }

    /// Leaves only so much of those whole calls that are `meant`.
    fn reduce(&mut self, meant: impl Fn(usize) -> bool, to: Left) {
        let whole: Vec<usize> = self.whole().filter(|&place| meant(place)).collect();
        let mut number_of = vec![usize::MAX; self.spans.len()];
        for (number, &place) in whole.iter().enumerate() {
            number_of[place] = number;
        }
        self.halve(
            whole.len(),
            |tried, place| {
                if tried.contains(&number_of[place]) { to } else { Left::Whole }
            },
        );
    }

    /// Tries to do without ranges of `count` things, from large to small.
    fn halve(&mut self, count: usize, change: impl Fn(&Range<usize>, usize) -> Left) {
        let mut ranges = VecDeque::from([count / 2..count, 0..count / 2]);
        while let Some(tried) = ranges.pop_front() {
            if !self.try_change(|place| change(&tried, place)) && tried.len() > 1 {
                // The later half comes first, because early calls are more often a cause.
                let middle = usize::midpoint(tried.start, tried.end);
                ranges.extend([middle..tried.end, tried.start..middle]);
            }
        }
    }
}

/// What is left of a call if the history is cut off after an instant.
fn left_at(invoked_ns: u64, until_ns: u64, at_ns: u64) -> Left {
    if invoked_ns > at_ns {
        Left::Nothing
    } else if until_ns > at_ns {
        Left::Begin
    } else {
        Left::Whole
    }
}

/// The calls of which something is left.
pub(super) fn remaining<'a>(
    calls: &Subhistory<'a>,
    spans: &[Span],
    left: &[Left],
) -> Subhistory<'a> {
    calls.0.changed(&|place| {
        let Span { invoked_ns, until_ns, is_answered, .. } = spans[place];
        match left[place] {
            Left::Nothing => None,
            Left::Begin => Some(CallTimes { invoked_ns, until_ns: u64::MAX, is_answered: false }),
            Left::Whole => Some(CallTimes { invoked_ns, until_ns, is_answered }),
        }
    })
}
