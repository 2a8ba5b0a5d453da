//! The view of one process: an order of all writes and the process's own reads. Each read must
//! return the latest preceding write of its register.
//!
//! The *source* of a read is the write that it returned. A write *enters* the view at the first
//! read that must come after the write. The level's order and the sources give the initial entry
//! points.
//!
//! Suppose that write `w` has entered, and a read then returns another write `v` of the same
//! register. Then `w` must precede `v`. Such a constraint is a *link*. It can make `w` and its
//! predecessors enter earlier, so the rule repeats until nothing changes.
//!
//! The view exists under two conditions:
//!
//! - The links are acyclic.
//! - If a read returns a register's initial value, no write of that register has entered yet.
//!
//! To build the view, take the reads in order. Before each read, insert the writes that enter
//! there, in topological order. The read's source is then the register's latest write, because
//! links put the other writes before it.
//!
//! This is the relation `HB_o` of Bouajjani, Enea, Guerraoui & Hamza ("On verifying causal
//! consistency", POPL 2017, section 3.3), for the last operation `o` of the process. Here it is
//! stored as one number per access, and generalized to the order of any level.

use super::accesses::{AccessId, ReadSource};
use super::graph::{AccessGraph, Link, LinkReason, SessionOrder};

const NEVER: u32 = u32::MAX;

/// A read by the *observer*, the process whose view is computed.
#[derive(Clone, Copy, Debug)]
struct OwnRead {
    key: u32,
    /// The index among the observer's reads.
    index: u32,
    read: AccessId,
    source: ReadSource,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    /// Derived links can move entry points, until nothing changes. This gives the observer's own
    /// view.
    Closed,
    /// Derived links do not move entry points. One graph collects the links of all observers.
    Open,
}

/// A write that must precede a read of its register's initial value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct EarlyWrite {
    pub write: AccessId,
    pub read: AccessId,
}

/// Computes the view of one process at a time.
#[derive(Debug)]
pub(super) struct Observer<'g, 'a> {
    pub graph: &'g mut AccessGraph<'a>,
    mode: Mode,
    enter: Vec<u32>,
    /// The accesses that have entered, in discovery order.
    pub touched: Vec<AccessId>,
    reads: Vec<OwnRead>,
    /// Writes whose entry point changed. They must be compared with the reads again.
    pending: Vec<AccessId>,
    stack: Vec<(AccessId, u32)>,
}

impl<'g, 'a> Observer<'g, 'a> {
    pub fn new(graph: &'g mut AccessGraph<'a>, mode: Mode) -> Observer<'g, 'a> {
        Observer {
            enter: vec![NEVER; graph.accesses.len()],
            graph,
            mode,
            touched: Vec::new(),
            reads: Vec::new(),
            pending: Vec::new(),
            stack: Vec::new(),
        }
    }

    /// Finds the links of the view of `session`. Cycles are left to the caller.
    ///
    /// # Errors
    /// A write that entered before a read of the initial value.
    pub fn links(&mut self, session: u32, order: SessionOrder) -> Result<(), EarlyWrite> {
        self.begin(order);
        self.enter_all(session);
        self.link_all()
    }

    fn begin(&mut self, order: SessionOrder) {
        for &number in &self.touched {
            self.enter[number as usize] = NEVER;
        }
        match self.mode {
            Mode::Closed => self.graph.reset(order, &self.touched),
            Mode::Open => self.graph.order = order,
        }
        self.touched.clear();
        self.reads.clear();
        self.pending.clear();
    }

    /// Sets the initial entry points.
    fn enter_all(&mut self, session: u32) {
        let accesses = self.graph.accesses;
        let is_read = |&&number: &&AccessId| !accesses.item(number).is_write;
        let has_reads = self.graph.order.has_own_reads();
        let own = accesses.sessions[session as usize].iter().filter(is_read);
        for (index, &read) in own.enumerate() {
            let index = u32::try_from(index).expect("fewer than 2^32 operations");
            let source = self.graph.sources[read as usize];
            match source {
                _ if has_reads => self.enter_by(read, index),
                ReadSource::Write(write) => self.enter_by(write, index),
                ReadSource::Initial | ReadSource::Unknown => {}
            }
            if source != ReadSource::Unknown {
                self.reads.push(OwnRead { key: accesses.item(read).key, index, read, source });
            }
        }
        self.reads.sort_by_key(|read| (read.key, read.index));
    }

    /// Makes the given access and its predecessors enter the view no later than read `index`.
    fn enter_by(&mut self, number: AccessId, index: u32) {
        self.stack.push((number, index));
        while let Some((number, index)) = self.stack.pop() {
            let enter = &mut self.enter[number as usize];
            if *enter <= index {
                continue;
            }
            if *enter == NEVER {
                self.touched.push(number);
            }
            *enter = index;
            if self.graph.accesses.item(number).is_write {
                self.pending.push(number);
            }
            let stack = &mut self.stack;
            match self.mode {
                Mode::Closed => self.graph.links_to(number, |link| stack.push((link.from, index))),
                Mode::Open => self.graph.links_to(number, |link| {
                    if link.why.is_causal() {
                        stack.push((link.from, index));
                    }
                }),
            }
        }
    }

    /// Derives links until a fixed point is reached.
    fn link_all(&mut self) -> Result<(), EarlyWrite> {
        for place in 1..self.reads.len() {
            let (before, after) = (self.reads[place - 1], self.reads[place]);
            if let (true, ReadSource::Write(write)) = (before.key == after.key, before.source) {
                self.overwritten(write, after)?;
            }
        }
        while let Some(write) = self.pending.pop() {
            // Check only the first read after the write enters. The loop above already linked that
            // read's source to the sources of later reads.
            let key = self.graph.accesses.item(write).key;
            let enter = self.enter[write as usize];
            let place = self.reads.partition_point(|read| (read.key, read.index) < (key, enter));
            match self.reads.get(place).copied() {
                Some(read) if read.key == key => self.overwritten(write, read)?,
                Some(_) | None => {}
            }
        }
        Ok(())
    }

    /// Records that `write` precedes `read`.
    fn overwritten(&mut self, write: AccessId, read: OwnRead) -> Result<(), EarlyWrite> {
        match read.source {
            ReadSource::Write(source) if source == write => Ok(()),
            ReadSource::Write(source) => {
                self.graph.add(write, source, LinkReason::Overwritten(read.read));
                let enter = self.enter[source as usize];
                if self.mode == Mode::Closed && enter < self.enter[write as usize] {
                    self.enter_by(write, enter);
                }
                Ok(())
            }
            ReadSource::Initial => Err(EarlyWrite { write, read: read.read }),
            ReadSource::Unknown => unreachable!("only reads with a source are kept"),
        }
    }

    /// How many steps the last view took.
    pub fn cost(&self) -> u64 {
        (self.touched.len() + self.graph.found_count()) as u64
    }

    /// The path from `write` to `read` in the last computed view. Uses only links with a rank below
    /// `rank`.
    pub fn reasons(&self, write: AccessId, read: AccessId, rank: u32) -> Vec<Link> {
        let accesses = self.graph.accesses;
        if self.graph.order.has_own_reads() {
            return self.graph.path(write, &[read], rank);
        }
        // The path leads from the write to the source of this read or of an earlier read. The write
        // may itself be that source.
        let session = &accesses.sessions[accesses.item(read).session as usize];
        let source_of = |&read: &AccessId| match self.graph.sources[read as usize] {
            ReadSource::Write(source) => Some((source, read)),
            ReadSource::Initial | ReadSource::Unknown => None,
        };
        let upto = session.iter().take_while(|&&own| own <= read).filter_map(source_of);
        let (sources, reads): (Vec<AccessId>, Vec<AccessId>) = upto.unzip();
        let mut links = match sources.contains(&write) {
            true => Vec::new(),
            false => self.graph.path(write, &sources, rank),
        };
        let last = links.last().map_or(write, |link| link.to);
        let place =
            sources.iter().position(|&source| source == last).expect("the path ends at a source");
        links.push(Link::premise(last, reads[place], LinkReason::Read));
        if reads[place] != read {
            links.push(Link::premise(reads[place], read, LinkReason::Session));
        }
        links
    }
}
