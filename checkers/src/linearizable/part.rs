//! The calls of one part of a history, laid out for the search.

use super::linearization::index;
use super::rules::Rules;

pub(super) const NONE: u32 = u32::MAX;

/// A distinct pair of request and result. The model cannot distinguish calls of one kind.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CallKind {
    pub is_read_only: bool,
    pub is_observation: bool,
    pub marks: u64,
    /// The ID of the request, regardless of the result.
    pub op: u32,
}

/// Pending calls with the same request, in invocation order.
#[derive(Clone, Debug)]
pub(crate) struct PendingClass {
    pub kind: u32,
    /// Pairs of call index and rank.
    pub members: Vec<(u32, u32)>,
}

#[derive(Clone, Copy, Debug)]
struct TimedCall {
    invoked_ns: u64,
    /// `None` for a pending call whose effect was not observed.
    until_ns: Option<u64>,
    kind: u32,
}

/// An index of the calls of one part of a history.
///
/// Completed calls and observed pending calls are numbered in invocation order. Call `i` has two
/// *nodes*: its invocation `2i + 1` and its completion `2i + 2`. Node 0 is the list head. The
/// *rank* of a node is its position in time. Intervals are closed, so invocations rank before
/// completions at the same time.
#[derive(Clone, Debug)]
pub(crate) struct CallIndex {
    /// Maps the number of a completed call to its index among all calls.
    pub completed: Vec<u32>,
    pub kind_of: Vec<u32>,
    pub kinds: Vec<CallKind>,
    /// One call of each kind.
    pub examples: Vec<u32>,
    pub classes: Vec<PendingClass>,
    /// For each pending call: its rank, and the union of the marks of all pending calls up to it.
    pending_marks: Vec<(u32, u64)>,
    pub ranks: Vec<u32>,
    /// The nodes in time order.
    pub nodes: Vec<u32>,
    /// For each completed call, the number of concurrent calls that must precede it.
    pub awaited: Vec<u32>,
    /// The offset of each completed call in `followers`, plus a final end offset.
    pub followers_from: Vec<u32>,
    pub followers: Vec<u32>,
    /// For each completed call, the previous call of its kind in completion order.
    pub twins: Vec<u32>,
}

#[derive(Default)]
pub(crate) struct CallIndexBuilder {
    spans: Vec<TimedCall>,
    kinds: Vec<CallKind>,
    examples: Vec<u32>,
}

impl CallIndexBuilder {
    /// Adds a call. `until_ns` is `None` for a pending call without an observed result. Returns
    /// true if `kind` is new. The caller must then call [`CallIndexBuilder::describe`].
    pub fn add(&mut self, kind: u32, invoked_ns: u64, until_ns: Option<u64>) -> bool {
        let is_new = kind as usize == self.kinds.len();
        if is_new {
            self.examples.push(index(self.spans.len()));
        }
        self.spans.push(TimedCall { invoked_ns, until_ns, kind });
        is_new
    }

    /// Sets the model's hints for the kind that was just added.
    pub fn describe(&mut self, kind: CallKind) {
        self.kinds.push(kind);
    }

    /// `precedences` are pairs of call indices: see [`crate::Model::precedences`].
    pub fn build(self, precedences: Vec<(usize, usize)>, rules: Rules) -> CallIndex {
        let mut part = CallIndex::new(&self.spans, self.kinds, self.examples, rules);
        part.add_precedences(precedences, self.spans.len());
        part
    }
}

impl CallIndex {
    fn new(
        spans: &[TimedCall],
        kinds: Vec<CallKind>,
        examples: Vec<u32>,
        rules: Rules,
    ) -> CallIndex {
        let mut by_invocation: Vec<u32> = (0..index(spans.len())).collect();
        by_invocation.sort_by_key(|&place| spans[place as usize].invoked_ns);
        let (completed, mut pending): (Vec<u32>, Vec<u32>) =
            by_invocation.into_iter().partition(|&place| spans[place as usize].until_ns.is_some());
        // A pending read-only call constrains nothing.
        pending.retain(|&place| !kinds[spans[place as usize].kind as usize].is_read_only);
        let mut part = CallIndex {
            kind_of: completed.iter().map(|&place| spans[place as usize].kind).collect(),
            completed,
            kinds,
            examples,
            classes: Vec::new(),
            pending_marks: Vec::new(),
            ranks: Vec::new(),
            nodes: Vec::new(),
            twins: Vec::new(),
            awaited: Vec::new(),
            followers_from: Vec::new(),
            followers: Vec::new(),
        };
        part.rank(spans, &pending, rules);
        part.pair_twins();
        part
    }

    fn add_precedences(&mut self, precedences: Vec<(usize, usize)>, calls: usize) {
        let count = self.completed.len();
        let mut number_of = vec![NONE; calls];
        for (number, &place) in (0..).zip(&self.completed) {
            number_of[place as usize] = number;
        }
        let mut pairs: Vec<(u32, u32)> = precedences
            .into_iter()
            .map(|(first, second)| (number_of[first], number_of[second]))
            .filter(|&(first, second)| first != NONE && second != NONE)
            .collect();
        pairs.sort();
        pairs.dedup();
        self.awaited = vec![0; count];
        self.followers_from = Vec::with_capacity(count + 1);
        let mut from = 0;
        for number in 0..=count {
            self.followers_from.push(from);
            while let Some(&(_, second)) =
                pairs.get(from as usize).filter(|pair| pair.0 as usize == number)
            {
                self.followers.push(second);
                self.awaited[second as usize] += 1;
                from += 1;
            }
        }
    }

    pub fn followers(&self, number: usize) -> std::ops::Range<usize> {
        self.followers_from[number] as usize..self.followers_from[number + 1] as usize
    }

    /// Orders all events in time, and puts pending calls into their classes.
    fn rank(&mut self, spans: &[TimedCall], pending: &[u32], rules: Rules) {
        // An event is (time, flag, node or pending call). The flag is 1 for a completion.
        let count = self.completed.len();
        let mut events: Vec<(u64, u64, u32)> = Vec::with_capacity(count * 2 + pending.len());
        for (number, &place) in self.completed.iter().enumerate() {
            let span = &spans[place as usize];
            let node = index(number * 2 + 1);
            events.push((span.invoked_ns, 0, node));
            events.push((span.until_ns.unwrap_or(u64::MAX), 1, node + 1));
        }
        let first_pending = index(count * 2 + 1);
        for (event, &place) in (first_pending..).zip(pending) {
            events.push((spans[place as usize].invoked_ns, 0, event));
        }
        events.sort_unstable();
        self.ranks = vec![0; count * 2 + 1];
        let mut class_of: Vec<u32> = vec![NONE; self.kinds.len()];
        for (rank, (_, _, event)) in (1..).zip(events) {
            if event < first_pending {
                self.ranks[event as usize] = rank;
                self.nodes.push(event);
                continue;
            }
            let place = pending[(event - first_pending) as usize];
            let kind = spans[place as usize].kind;
            let class = &mut class_of[kind as usize];
            if *class == NONE || !rules.pending_classes {
                *class = u32::try_from(self.classes.len()).expect("fewer classes than calls");
                self.classes.push(PendingClass { kind, members: Vec::new() });
            }
            self.classes[*class as usize].members.push((place, rank));
            let marks_before = self.pending_marks.last().map_or(0, |last| last.1);
            self.pending_marks.push((rank, marks_before | self.kinds[kind as usize].marks));
        }
    }

    /// The marks of all pending calls that were invoked before `rank`.
    pub fn marks_pending_before(&self, rank: u32) -> u64 {
        let after = self.pending_marks.partition_point(|&(invoked, _)| invoked < rank);
        after.checked_sub(1).map_or(0, |last| self.pending_marks[last].1)
    }

    fn pair_twins(&mut self) {
        self.twins = vec![NONE; self.completed.len()];
        let mut last_of_kind: Vec<u32> = vec![NONE; self.kinds.len()];
        for &node in &self.nodes {
            let (number, is_end) = call_of(node);
            if is_end {
                let last = &mut last_of_kind[self.kind_of[number] as usize];
                self.twins[number] = *last;
                *last = u32::try_from(number).expect("node numbers fit in u32");
            }
        }
    }
}

/// Returns the number of the node's call, and whether the node is that call's completion.
pub(super) fn call_of(node: u32) -> (usize, bool) {
    ((node as usize - 1) / 2, node.is_multiple_of(2))
}
