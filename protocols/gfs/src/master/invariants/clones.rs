//! `clones-limited`. Clones must not crowd out the traffic of clients, unless a writer waits for
//! them (section 4.3).

use std::time::Duration;

use seedbed_common::parts::host_rule::HostRule;
use seedbed_sim::{InvariantResult, NodeId, VecMap, VecSet};

use super::duties::imbalance;
use super::{GfsHost, RoundWatch};
use crate::master::Master;
use crate::master::repair::REBALANCE_THRESHOLD;
use crate::message::GfsMessage;
use crate::namespace::ChunkId;
use crate::node::Gfs;

#[derive(Default)]
pub(super) struct Clones {
    /// On a master: the chunks that were being cloned after the last step.
    active: Vec<ChunkId>,
    /// On a master: the chunks whose clone waited for the end of a lease after the last round.
    waiting: VecSet<ChunkId>,
    /// On a master: for each chunk, the rounds with waiting writers minus the `Unthrottle`s.
    blocked_rounds: VecMap<ChunkId, u64>,
    /// On a chunkserver: the clone for which the current step brings a piece.
    piece: Option<AwaitedPiece>,
    rounds: RoundWatch,
}

struct AwaitedPiece {
    chunk: ChunkId,
    offset: u64,
    requested: Duration,
}

impl HostRule<Gfs> for Clones {
    fn on_received(&mut self, host: &GfsHost<'_>, _: NodeId, message: &GfsMessage) {
        if let GfsMessage::Copied { chunk, .. } = *message
            && let Some(clone) = host.node.chunkserver().and_then(|own| own.clones.get(&chunk))
        {
            let offset = clone.file.len();
            self.piece = Some(AwaitedPiece { chunk, offset, requested: clone.requested });
        }
    }

    fn on_handled(&mut self, host: &GfsHost<'_>) -> InvariantResult {
        if let Some(piece) = self.piece.take() {
            piece.check_pace(host)?;
        }
        let Some(master) = host.node.master() else { return Ok(()) };
        if self.rounds.has_ended_round(master) {
            self.check_round(host, master)?;
        }
        self.active.clear();
        self.active.extend(master.clones().map(|clone| clone.chunk));
        let (count, limit) = (self.active.len(), host.node.params().clones as usize);
        host.ensure(count <= limit, || format!("runs {count} clones, but `clones` is {limit}"))
    }

    fn on_sent(&mut self, host: &GfsHost<'_>, _: NodeId, message: &GfsMessage) -> InvariantResult {
        let GfsMessage::Unthrottle(chunk) = *message else { return Ok(()) };
        let rounds = self.blocked_rounds.entry(chunk).or_default();
        host.ensure(*rounds > 0 && host.node.params().clone_rate.is_some(), || {
            format!("lifts the bandwidth limit of chunk {chunk} without a reason")
        })?;
        *rounds -= 1;
        Ok(())
    }
}

impl Clones {
    /// A chunk with enough replicas is cloned only to even out the load, and after all repairs.
    fn check_round(&mut self, host: &GfsHost<'_>, master: &Master) -> InvariantResult {
        for chunk in master.clones().map(|clone| clone.chunk) {
            let is_new = !self.active.contains(&chunk) && !self.waiting.contains(&chunk);
            if is_new && master.replicas_of(chunk).len() >= host.node.params().replicas as usize {
                let is_calm = master.clones().count() == 1 && master.is_fully_replicated();
                host.ensure(is_calm && imbalance(master) >= REBALANCE_THRESHOLD, || {
                    format!("clones chunk {chunk}, which has enough replicas")
                })?;
            }
        }
        self.waiting.clear();
        for (&chunk, state) in &master.chunks {
            if state.clone_is_waiting {
                self.waiting.insert(chunk);
            }
            if !state.waiting_writers.is_empty() {
                *self.blocked_rounds.entry(chunk).or_default() += 1;
            }
        }
        Ok(())
    }
}

impl AwaitedPiece {
    /// The target asks for the next piece at once, unless that would exceed its bandwidth.
    fn check_pace(&self, host: &GfsHost<'_>) -> InvariantResult {
        let chunk = self.chunk;
        let clone = host.node.chunkserver().and_then(|own| own.clones.get(&chunk));
        let Some(clone) = clone.filter(|clone| clone.file.len() > self.offset) else {
            return Ok(());
        };
        // Both amounts are in billionths of a byte. The clock has steps of one nanosecond.
        let copied = u128::from(clone.file.len() - self.offset) * 1_000_000_000;
        let nanos = (host.now - self.requested).as_nanos() + 1;
        let limit = host.node.params().clone_rate.filter(|_| clone.is_throttled);
        let is_too_fast = limit.is_some_and(|rate| copied >= nanos * u128::from(rate.0));
        let is_pausing = clone.round_trip.is_some();
        host.ensure(is_pausing == is_too_fast, || {
            format!("must pause its clone of chunk {chunk} exactly if it exceeds `clone_rate`")
        })
    }
}
