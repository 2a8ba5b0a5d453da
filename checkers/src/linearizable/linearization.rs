//! The partial linearization that a search extends and backtracks. It refers to calls by index, so
//! it is compiled once for all models.

use super::memo::{Uses, key};
use super::part::{CallIndex, NONE, call_of};

/// The head of the list of nodes.
pub(super) const HEAD: u32 = 0;

/// Namespaces of the Zobrist keys.
const KEY_CALL: u64 = 1;
const KEY_STATE: u64 = 2;
const KEY_USE: u64 = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Candidate {
    /// The completed call whose invocation is this node.
    Completed(u32),
    /// The next pending call of this class.
    Pending(u32),
}

#[derive(Clone, Copy, Debug)]
struct UndoEntry {
    choice: Candidate,
    state_before: u32,
    end_before: u32,
    /// True for a read-only call, which backtracking does not reconsider.
    is_forced: bool,
}

pub(super) struct Linearization {
    /// A doubly linked list of the nodes whose calls are not linearized yet.
    next: Vec<u32>,
    previous: Vec<u32>,
    /// A doubly linked list of the remaining calls of each kind, by completion time.
    twin_before: Vec<u32>,
    twin_after: Vec<u32>,
    /// For each call, the number of required predecessors that are not linearized yet.
    awaited: Vec<u32>,
    /// The number of linearized pending calls in each class.
    pub used: Vec<u32>,
    /// A sparse copy of `used`, for the dominance rule.
    pub uses: Uses,
    /// The ID of the current model state.
    pub state: u32,
    /// A hash of the linearized calls. It includes pending calls unless `compares_uses` is set.
    fingerprint: u128,
    taken: Vec<UndoEntry>,
    /// The earliest completion node that is still in the list.
    pub end: u32,
    pub compares_uses: bool,
}

impl Linearization {
    pub fn new(part: &CallIndex, state: u32, compares_uses: bool) -> Linearization {
        let nodes = part.completed.len() * 2 + 1;
        let (mut next, mut previous) = (vec![NONE; nodes], vec![NONE; nodes]);
        let mut last = 0;
        for &node in &part.nodes {
            next[last as usize] = node;
            previous[node as usize] = last;
            last = node;
        }
        let mut twin_after = vec![NONE; part.twins.len()];
        for (call, &before) in part.twins.iter().enumerate() {
            if before != NONE {
                twin_after[before as usize] = index(call);
            }
        }
        Linearization {
            next,
            previous,
            twin_before: part.twins.clone(),
            twin_after,
            awaited: part.awaited.clone(),
            used: vec![0; part.classes.len()],
            uses: Uses::default(),
            state,
            fingerprint: 0,
            taken: Vec::new(),
            end: NONE,
            compares_uses: compares_uses && !part.classes.is_empty(),
        }
    }

    /// The successor of `node`. A removed node keeps its successor.
    #[inline]
    pub fn after(&self, node: u32) -> u32 {
        self.next[node as usize]
    }

    #[inline]
    pub fn must_wait(&self, number: usize) -> bool {
        self.awaited[number] > 0
    }

    /// A hash of the configuration. If `compares_uses` is set, it omits the pending calls.
    pub fn fingerprint(&self) -> u128 {
        self.fingerprint ^ key(KEY_STATE, u64::from(self.state))
    }

    /// Whether an identical call is also eligible and completes earlier. It is enough to try that
    /// call first, because the two can be swapped in any valid order.
    pub fn has_twin_before(&self, part: &CallIndex, number: usize) -> bool {
        let end_rank = part.ranks[self.end as usize];
        let mut twin = self.twin_before[number];
        while twin != NONE {
            if part.ranks[twin as usize * 2 + 1] < end_rank {
                return true;
            }
            twin = self.twin_before[twin as usize];
        }
        false
    }

    /// The indices of the linearized calls, in order.
    pub fn order(&self, part: &CallIndex) -> Vec<u32> {
        let mut used = vec![0; part.classes.len()];
        self.taken
            .iter()
            .map(|taken| match taken.choice {
                Candidate::Completed(node) => part.completed[call_of(node).0],
                Candidate::Pending(class) => {
                    let members = &part.classes[class as usize].members;
                    let turn: &mut usize = &mut used[class as usize];
                    *turn += 1;
                    members[*turn - 1].0
                }
            })
            .collect()
    }

    pub fn completed(&self) -> usize {
        let is_completed = |taken: &&UndoEntry| matches!(taken.choice, Candidate::Completed(_));
        self.taken.iter().filter(is_completed).count()
    }

    pub fn take(&mut self, part: &CallIndex, choice: Candidate, state: u32, is_forced: bool) {
        let (state_before, end_before) = (self.state, self.end);
        self.taken.push(UndoEntry { choice, state_before, end_before, is_forced });
        self.state = state;
        match choice {
            Candidate::Completed(node) => {
                let (number, _) = call_of(node);
                self.fingerprint ^= key(KEY_CALL, number as u64);
                for follower in part.followers(number) {
                    self.awaited[part.followers[follower] as usize] -= 1;
                }
                // Unlink the completion first, so the unlinked invocation points past both nodes.
                for node in [node + 1, node] {
                    let (before, after) = (self.previous[node as usize], self.next[node as usize]);
                    self.next[before as usize] = after;
                    if after != NONE {
                        self.previous[after as usize] = before;
                    }
                }
                let (before, after) = (self.twin_before[number], self.twin_after[number]);
                if before != NONE {
                    self.twin_after[before as usize] = after;
                }
                if after != NONE {
                    self.twin_before[after as usize] = before;
                }
            }
            Candidate::Pending(class) => {
                self.used[class as usize] += 1;
                self.uses.add(class);
                self.fingerprint ^= self.key_of_use(class);
            }
        }
    }

    fn undo(&mut self, part: &CallIndex) -> Option<UndoEntry> {
        let taken = self.taken.pop()?;
        match taken.choice {
            Candidate::Completed(node) => {
                let (number, _) = call_of(node);
                self.fingerprint ^= key(KEY_CALL, number as u64);
                for follower in part.followers(number) {
                    self.awaited[part.followers[follower] as usize] += 1;
                }
                for node in [node, node + 1] {
                    let (before, after) = (self.previous[node as usize], self.next[node as usize]);
                    self.next[before as usize] = node;
                    if after != NONE {
                        self.previous[after as usize] = node;
                    }
                }
                let (before, after) = (self.twin_before[number], self.twin_after[number]);
                if before != NONE {
                    self.twin_after[before as usize] = index(number);
                }
                if after != NONE {
                    self.twin_before[after as usize] = index(number);
                }
            }
            Candidate::Pending(class) => {
                self.fingerprint ^= self.key_of_use(class);
                self.used[class as usize] -= 1;
                self.uses.remove(class);
            }
        }
        (self.state, self.end) = (taken.state_before, taken.end_before);
        Some(taken)
    }

    /// Without the dominance rule, the fingerprint must include the used pending calls.
    fn key_of_use(&self, class: u32) -> u128 {
        match self.compares_uses {
            true => 0,
            false => key(KEY_USE, u64::from(class) << 24 ^ u64::from(self.used[class as usize])),
        }
    }

    /// Backtracks to the last unforced choice and returns it.
    pub fn backtrack(&mut self, part: &CallIndex) -> Option<Candidate> {
        loop {
            let taken = self.undo(part)?;
            if !taken.is_forced {
                return Some(taken.choice);
            }
        }
    }
}

pub(super) fn index(count: usize) -> u32 {
    u32::try_from(count).expect("a part has fewer than 2^31 calls")
}
