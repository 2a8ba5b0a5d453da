//! The search for one order of all operations.
//!
//! A search node consists of the state and each session's position. Each step applies the next
//! operation of one session. The search applies a read-only operation as soon as its result matches
//! the state, because no other operation depends on a read. The search skips visited nodes.

use rustc_hash::FxHashSet;

use crate::budget::{Budget, Spent};
use crate::stable_hash::mix;

/// A state machine with undo. Operations are identified by number.
pub(super) trait Machine {
    type Undo;

    /// Applies operation `number` if its result matches the state.
    fn apply(&mut self, number: u32) -> Option<Self::Undo>;

    /// Undoes the last operation that was not undone.
    fn undo(&mut self, undo: Self::Undo);

    /// Whether the operation can never change a state.
    fn is_read_only(&self, number: u32) -> bool;

    /// Distinguishes states that have the same session positions.
    fn fingerprint(&self) -> u128;
}

/// The operations of one process. The last one may have an unknown outcome.
#[derive(Clone, Debug, Default)]
pub(super) struct Session {
    pub numbers: Vec<u32>,
    pub last_is_optional: bool,
}

impl Session {
    fn required(&self) -> usize {
        self.numbers.len() - usize::from(self.last_is_optional)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum InterleavingResult {
    Order,
    /// No order exists. Holds the length of the longest valid prefix, and the operation at which
    /// each session got stuck.
    Nothing {
        longest: usize,
        blocked: Vec<u32>,
    },
    OutOfBudget(String),
}

/// A stack frame: the number of applied operations, and the lowest operation to try next.
/// Operations are tried in history order, which is the most likely to succeed.
struct Node {
    taken: usize,
    from: u32,
}

pub(super) struct InterleavingSearch<'a, M: Machine> {
    machine: M,
    sessions: &'a [Session],
    /// For each operation, the position that each session must reach first. Empty if unconstrained.
    before: &'a dyn Fn(u32) -> &'a [u32],
    positions: Vec<u32>,
    position_key: u128,
    missing: usize,
    taken: Vec<(usize, M::Undo)>,
    seen: FxHashSet<u128>,
    longest: usize,
    blocked: Vec<u32>,
}

/// The Zobrist key of a session's position.
fn key(session: usize, position: u32) -> u128 {
    let seed = mix((session as u64) << 32 | u64::from(position));
    u128::from(mix(seed ^ 0x5851_F42D_4C95_7F2D)) << 64 | u128::from(mix(!seed))
}

impl<'a, M: Machine> InterleavingSearch<'a, M> {
    pub fn new(
        machine: M,
        sessions: &'a [Session],
        before: &'a dyn Fn(u32) -> &'a [u32],
    ) -> InterleavingSearch<'a, M> {
        InterleavingSearch {
            machine,
            sessions,
            before,
            positions: vec![0; sessions.len()],
            position_key: 0,
            missing: sessions.iter().map(Session::required).sum(),
            taken: Vec::new(),
            seen: FxHashSet::default(),
            longest: 0,
            blocked: Vec::new(),
        }
    }

    pub fn run(&mut self, budget: Budget, spent: &mut Spent) -> InterleavingResult {
        let mut nodes: Vec<Node> = Vec::new();
        if self.enter(&mut nodes, spent) {
            return InterleavingResult::Order;
        }
        while let Some(node) = nodes.last_mut() {
            if let Some(limit) = spent.beyond(budget) {
                return InterleavingResult::OutOfBudget(limit);
            }
            spent.steps += self.sessions.len() as u64;
            let from = node.from;
            let next = (0..self.sessions.len())
                .filter_map(|session| self.next_of(session).map(|number| (number, session)))
                .filter(|&(number, _)| number >= from)
                .min();
            let Some((number, session)) = next else {
                nodes.pop();
                self.back_to(nodes.last().map_or(0, |node| node.taken));
                continue;
            };
            node.from = number + 1;
            if self.take(session) && self.enter(&mut nodes, spent) {
                return InterleavingResult::Order;
            }
        }
        InterleavingResult::Nothing {
            longest: self.longest,
            blocked: std::mem::take(&mut self.blocked),
        }
    }

    /// Applies eligible reads, and then pushes the node unless it was visited. Returns true if the
    /// order is complete.
    fn enter(&mut self, nodes: &mut Vec<Node>, spent: &mut Spent) -> bool {
        self.take_reads(spent);
        if self.missing == 0 {
            return true;
        }
        self.note_blocked();
        if self.seen.insert(self.position_key ^ self.machine.fingerprint()) {
            spent.states += 1;
            nodes.push(Node { taken: self.taken.len(), from: 0 });
        } else {
            self.back_to(nodes.last().map_or(0, |node| node.taken));
        }
        false
    }

    fn take_reads(&mut self, spent: &mut Spent) {
        let mut idle = 0;
        for session in (0..self.sessions.len()).cycle() {
            let before = self.taken.len();
            while let Some(number) = self.next_of(session)
                && self.machine.is_read_only(number)
                && self.take(session)
            {
                spent.steps += 1;
            }
            spent.steps += 1;
            idle = if self.taken.len() == before { idle + 1 } else { 0 };
            if idle >= self.sessions.len() {
                break;
            }
        }
    }

    fn next_of(&self, session: usize) -> Option<u32> {
        self.sessions[session].numbers.get(self.positions[session] as usize).copied()
    }

    fn take(&mut self, session: usize) -> bool {
        let Some(number) = self.next_of(session) else { return false };
        let before = (self.before)(number);
        if before.iter().zip(&self.positions).any(|(needed, position)| needed > position) {
            return false;
        }
        let Some(undo) = self.machine.apply(number) else { return false };
        self.move_session(session, 1);
        self.taken.push((session, undo));
        true
    }

    fn back_to(&mut self, count: usize) {
        while self.taken.len() > count {
            let (session, undo) = self.taken.pop().expect("`taken` is longer than `count`");
            self.machine.undo(undo);
            self.move_session(session, -1);
        }
    }

    fn move_session(&mut self, session: usize, by: i32) {
        let old = self.positions[session];
        let new = old.checked_add_signed(by).expect("each step is undone at most once");
        self.position_key ^= key(session, old) ^ key(session, new);
        self.positions[session] = new;
        if (old.max(new) as usize) <= self.sessions[session].required() {
            self.missing = match by {
                1 => self.missing - 1,
                _ => self.missing + 1,
            };
        }
    }

    fn note_blocked(&mut self) {
        if self.blocked.is_empty() || self.taken.len() > self.longest {
            self.longest = self.taken.len();
            self.blocked = (0..self.sessions.len()).filter_map(|s| self.next_of(s)).collect();
        }
    }
}
