//! An incremental transitive closure with undo.

use super::catalogue::to_usize;
use super::graph::Graph;

/// Adding an arc would close a cycle, or a forbidden path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Conflict;

pub(super) struct Closure {
    events: usize,
    words: usize,
    /// Row by row: bit `b` of row `a` says that `a` comes before `b`.
    reach: Vec<u64>,
    /// Bit `b` of row `a` says that `a` must not come before `b`.
    forbidden: Vec<u64>,
    /// The undo log: index and old value of each changed word. Indices past `reach` refer to
    /// `forbidden`.
    trail: Vec<(usize, u64)>,
    /// The number of words processed.
    pub steps: u64,
}

/// A position in the undo log.
#[derive(Clone, Copy, Debug)]
pub(super) struct Checkpoint(usize);

impl Closure {
    /// The memory that a closure of this size needs.
    pub fn bytes(events: usize) -> u64 {
        let words = u64::try_from(events.div_ceil(64)).unwrap_or(u64::MAX);
        words.saturating_mul(u64::try_from(events).unwrap_or(u64::MAX)).saturating_mul(16)
    }

    pub fn new(events: usize) -> Closure {
        let words = events.div_ceil(64);
        Closure {
            events,
            words,
            reach: vec![0; events * words],
            forbidden: vec![0; events * words],
            trail: Vec::new(),
            steps: 0,
        }
    }

    /// Builds the closure of an acyclic graph. `sorted` lists its nodes in topological order.
    pub fn of(graph: &Graph, sorted: &[u32]) -> Closure {
        let mut closure = Closure::new(graph.nodes());
        let words = closure.words;
        for &event in sorted.iter().rev() {
            for &target in graph.targets(event) {
                for word in 0..words {
                    let inherited = closure.reach[to_usize(target) * words + word];
                    closure.reach[to_usize(event) * words + word] |= inherited;
                }
                closure.reach[to_usize(event) * words + to_usize(target) / 64] |=
                    1 << (target % 64);
                closure.steps += u64::try_from(words).unwrap_or(0);
            }
        }
        closure
    }

    pub fn reaches(&self, from: u32, to: u32) -> bool {
        self.reach[to_usize(from) * self.words + to_usize(to) / 64] >> (to % 64) & 1 == 1
    }

    /// A quick cycle check. [`Closure::add`] can still fail on a forbidden path.
    pub fn admits(&self, from: u32, to: u32) -> bool {
        from != to && !self.reaches(to, from)
    }

    /// The size of the undo log.
    pub fn trail_bytes(&self) -> u64 {
        u64::try_from(self.trail.len()).unwrap_or(u64::MAX).saturating_mul(16)
    }

    /// Discards the undo log.
    pub fn forget(&mut self) {
        self.trail.clear();
    }

    pub fn mark(&self) -> Checkpoint {
        Checkpoint(self.trail.len())
    }

    /// Reverts all changes since `mark`.
    pub fn undo(&mut self, mark: Checkpoint) {
        while self.trail.len() > mark.0 {
            let (place, old) = self.trail.pop().expect("the trail is longer than the mark");
            match place.checked_sub(self.reach.len()) {
                None => self.reach[place] = old,
                Some(place) => self.forbidden[place] = old,
            }
        }
    }

    pub fn add(&mut self, from: u32, to: u32) -> Result<(), Conflict> {
        if !self.admits(from, to) {
            return Err(Conflict);
        }
        if self.reaches(from, to) {
            return Ok(());
        }
        for event in 0..self.events {
            let word = event * self.words + to_usize(from) / 64;
            if event == to_usize(from) || self.reach[word] >> (from % 64) & 1 == 1 {
                self.inherit(event, to)?;
            }
        }
        self.steps += u64::try_from(self.events / 64).unwrap_or(0);
        Ok(())
    }

    /// Makes `to` and its successors reachable from `event`.
    fn inherit(&mut self, event: usize, to: u32) -> Result<(), Conflict> {
        self.steps += u64::try_from(self.words).unwrap_or(0);
        let mut conflict = false;
        for word in 0..self.words {
            let own_bit = if word == to_usize(to) / 64 { 1 << (to % 64) } else { 0 };
            let place = event * self.words + word;
            let old = self.reach[place];
            let new = old | self.reach[to_usize(to) * self.words + word] | own_bit;
            if new != old {
                self.trail.push((place, old));
                self.reach[place] = new;
                conflict |= new & self.forbidden[place] != 0;
            }
        }
        if conflict { Err(Conflict) } else { Ok(()) }
    }

    /// Forbids any path from `from` to `to`.
    pub fn forbid(&mut self, from: u32, to: u32) -> Result<(), Conflict> {
        let place = to_usize(from) * self.words + to_usize(to) / 64;
        let old = self.forbidden[place];
        let new = old | 1 << (to % 64);
        if new != old {
            self.trail.push((self.reach.len() + place, old));
            self.forbidden[place] = new;
        }
        if self.reaches(from, to) { Err(Conflict) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arcs_compose_and_can_be_taken_back() {
        let mut closure = Closure::new(100);
        closure.add(0, 70).unwrap();
        let mark = closure.mark();
        closure.add(70, 99).unwrap();
        closure.add(5, 0).unwrap();
        assert!(closure.reaches(5, 99) && closure.reaches(0, 99) && !closure.reaches(99, 0));
        assert_eq!(closure.add(99, 5), Err(Conflict));
        assert_eq!(closure.forbid(5, 70), Err(Conflict));
        closure.undo(mark);
        assert!(closure.reaches(0, 70) && !closure.reaches(70, 99) && !closure.reaches(5, 0));
        closure.forbid(5, 70).unwrap();
        assert_eq!(closure.add(5, 0), Err(Conflict));
    }
}
