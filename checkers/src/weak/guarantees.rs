//! Checks each level, given the source of every read.

use crate::budget::Spent;

use super::accesses::{AccessId, Accesses, ReadSource};
use super::clocks::{Clocks, WritesByKey};
use super::graph::{AccessGraph, Link, LinkReason, Neighbours, SessionOrder};
use super::inconsistency::Inconsistency;
use super::view::{EarlyWrite, Mode, Observer};

#[derive(Clone, Debug)]
pub(super) struct WeakChecker<'a> {
    pub accesses: &'a Accesses,
    neighbours: Neighbours,
    writes: WritesByKey,
}

impl<'a> WeakChecker<'a> {
    pub fn new(accesses: &'a Accesses) -> WeakChecker<'a> {
        let (neighbours, writes) = (Neighbours::of(accesses), WritesByKey::of(accesses));
        WeakChecker { accesses, neighbours, writes }
    }

    /// Checks that each session has a valid view of all writes and its own reads.
    pub fn views(
        &self,
        sources: &[ReadSource],
        sessions: impl Iterator<Item = u32>,
        order_of: impl Fn(u32) -> SessionOrder,
        spent: &mut Spent,
        with_reasons: bool,
    ) -> Result<(), Inconsistency> {
        let mut graph =
            AccessGraph::new(self.accesses, &self.neighbours, sources, SessionOrder::Nothing);
        let mut observer = Observer::new(&mut graph, Mode::Closed);
        for session in sessions {
            let early = observer.links(session, order_of(session));
            spent.steps += observer.cost();
            if let Err(EarlyWrite { write, read }) = early {
                let reasons =
                    if with_reasons { observer.reasons(write, read, u32::MAX) } else { Vec::new() };
                return Err(Inconsistency::InitialRead { write, read, reasons });
            }
            if observer.graph.sorted(&observer.touched).is_err() {
                let cycle =
                    if with_reasons { observer.graph.cycle(&observer.touched) } else { None };
                let links = cycle.into_iter().flatten();
                let with_reasons = links.map(|link| match link.why {
                    LinkReason::Overwritten(read) => {
                        (link, observer.reasons(link.from, read, link.rank))
                    }
                    LinkReason::Session | LinkReason::Read | LinkReason::ReadBeforeWrite => {
                        (link, Vec::new())
                    }
                });
                return Err(Inconsistency::Cycle(with_reasons.collect()));
            }
        }
        Ok(())
    }

    /// Causal convergence (CCv): the links of all observers together must not form a cycle
    /// (Bouajjani et al. 2017, table 3: no `CyclicCF`, and none of the patterns of weak causal
    /// consistency).
    pub fn convergent(
        &self,
        sources: &[ReadSource],
        spent: &mut Spent,
        with_reasons: bool,
    ) -> Result<(), Inconsistency> {
        let mut graph =
            AccessGraph::new(self.accesses, &self.neighbours, sources, SessionOrder::Everything);
        let mut observer = Observer::new(&mut graph, Mode::Open);
        let mut early = Ok(());
        for session in self.sessions() {
            early = observer.links(session, SessionOrder::Everything);
            spent.steps += observer.cost();
            if early.is_err() {
                break;
            }
        }
        let causal = |from, to| match with_reasons {
            true => graph.causal_path(from, to),
            false => Vec::new(),
        };
        if let Err(EarlyWrite { write, read }) = early {
            return Err(Inconsistency::InitialRead { write, read, reasons: causal(write, read) });
        }
        let all: Vec<AccessId> = self.accesses.numbers().collect();
        if graph.sorted(&all).is_ok() {
            return Ok(());
        }
        let links = if with_reasons { graph.cycle(&all) } else { None };
        let with_reasons = links.into_iter().flatten().map(|link| match link.why {
            LinkReason::Overwritten(read) => (link, causal(link.from, read)),
            LinkReason::Session | LinkReason::Read | LinkReason::ReadBeforeWrite => {
                (link, Vec::new())
            }
        });
        Err(Inconsistency::Cycle(with_reasons.collect()))
    }

    /// Weak causal consistency (CC): no causal cycle, and no read of a value overwritten in its
    /// causal past. These are the patterns `CyclicCO`, `WriteCOInitRead` and `WriteCORead`. The
    /// caller checks `ThinAirRead`.
    pub fn causal(
        &self,
        sources: &[ReadSource],
        spent: &mut Spent,
        with_reasons: bool,
    ) -> Result<(), Inconsistency> {
        let graph =
            AccessGraph::new(self.accesses, &self.neighbours, sources, SessionOrder::Everything);
        spent.steps += (self.accesses.len() * self.accesses.sessions.len()) as u64;
        let clocks = match Clocks::of(&graph) {
            Ok(clocks) => clocks,
            Err(member) => {
                let links = if with_reasons { graph.cycle(&[member]) } else { None };
                let bare = links.into_iter().flatten().map(|link| (link, Vec::new()));
                return Err(Inconsistency::Cycle(bare.collect()));
            }
        };
        let causal = |from, to| match with_reasons {
            true => graph.causal_path(from, to),
            false => Vec::new(),
        };
        for read in self.accesses.reads() {
            for write in self.last_writes_before(&clocks, read) {
                match sources[read as usize] {
                    ReadSource::Initial => {
                        return Err(Inconsistency::InitialRead {
                            write,
                            read,
                            reasons: causal(write, read),
                        });
                    }
                    ReadSource::Write(source) if clocks.precedes(self.accesses, source, write) => {
                        let mut reasons: Vec<Link> = causal(source, write);
                        reasons.extend(causal(write, read));
                        return Err(Inconsistency::Overwritten { source, write, read, reasons });
                    }
                    ReadSource::Write(_) | ReadSource::Unknown => {}
                }
            }
        }
        Ok(())
    }

    /// Finds the last write of each session that precedes `read` and accesses the same register.
    fn last_writes_before<'b>(
        &'b self,
        clocks: &'b Clocks,
        read: AccessId,
    ) -> impl Iterator<Item = AccessId> + 'b {
        let key = self.accesses.item(read).key;
        self.writes.of_key(key).filter_map(move |(session, writes)| {
            let before = clocks.count(read, session);
            let count = writes.partition_point(|&write| self.accesses.item(write).place < before);
            count.checked_sub(1).map(|last| writes[last])
        })
    }

    /// Read your writes, in one session: see [`super`].
    pub fn reads_own_writes(
        &self,
        sources: &[ReadSource],
        session: u32,
        spent: &mut Spent,
    ) -> Result<(), Inconsistency> {
        let numbers = &self.accesses.sessions[session as usize];
        spent.steps += numbers.len() as u64;
        let mut by_key: Vec<AccessId> = numbers.clone();
        by_key.sort_by_key(|&number| self.accesses.item(number).key);
        by_key
            .chunk_by(|&one, &other| self.accesses.item(one).key == self.accesses.item(other).key)
            .try_for_each(|chunk| self.reads_own_writes_of_key(sources, chunk))
    }

    /// `numbers` are the accesses of one session to one register.
    fn reads_own_writes_of_key(
        &self,
        sources: &[ReadSource],
        numbers: &[AccessId],
    ) -> Result<(), Inconsistency> {
        let mut last_write = None;
        // Pairs `(write, read)`: a write of this session, and the session's last read of that
        // write.
        let mut returned: Vec<(AccessId, AccessId)> = Vec::new();
        for &number in numbers {
            match (self.accesses.item(number).is_write, sources[number as usize], last_write) {
                (true, _, _) => last_write = Some(number),
                (false, ReadSource::Initial, Some(write)) => {
                    return Err(Inconsistency::OwnWriteMissed { write, read: number });
                }
                (false, ReadSource::Write(source), _) => returned.push((source, number)),
                (false, ReadSource::Initial | ReadSource::Unknown, _) => {}
            }
        }
        let session = numbers.first().map(|&number| self.accesses.item(number).session);
        returned.retain(|&(source, _)| Some(self.accesses.item(source).session) == session);
        returned.sort();
        // Numbers increase within a session, so this keeps the last read of each write.
        returned.dedup_by(|later, kept| {
            let is_same = later.0 == kept.0;
            if is_same {
                kept.1 = later.1;
            }
            is_same
        });
        // Element `i` is the pair with the latest read in `returned[..=i]`.
        let mut latest: Vec<(AccessId, AccessId)> = Vec::new();
        for &(write, read) in &returned {
            let before = returned.partition_point(|&(other, _)| other < write.min(read));
            if let Some(&(other, other_read)) = before.checked_sub(1).map(|last| &latest[last])
                && other_read > write
            {
                let (writes, reads) = ([other, write], [other_read, read]);
                return Err(Inconsistency::OwnWritesSwapped { writes, reads });
            }
            let best = latest.last().copied().filter(|&(_, other)| other > read);
            latest.push(best.unwrap_or((write, read)));
        }
        Ok(())
    }

    pub fn sessions(&self) -> std::ops::Range<u32> {
        0..u32::try_from(self.accesses.sessions.len()).expect("fewer sessions than operations")
    }
}
