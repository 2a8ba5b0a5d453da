//! Streaming: the rows of handoff and repair share the links with client requests.
//!
//! Each peer gets one batch of each kind at a time, so a transfer adapts to a slow link. It still
//! fills that link. Operators therefore also limit its rate: see the option `stream_rate`.

use seedbed_common::parts::pacing::Pacer;
use seedbed_services::kv::Text;
use seedbed_sim::{Context, DiskResult, NodeId, VecSet};

use super::{RingParams, RingStore, Storage};

/// The transfers of one host. The last key of a batch identifies it.
#[derive(Debug, Default)]
pub(super) struct Streams {
    pub(super) handoffs: Pacer<Text>,
    pub(super) repairs: Pacer<Text>,
    /// The bytes that this host has sent, and that `stream_rate` has not yet paid off.
    debt: u64,
    /// The bytes that `stream_rate` allows in one gossip period. `None` without a limit.
    allowance: Option<u64>,
}

impl Streams {
    pub(super) fn new(options: &RingParams) -> Streams {
        let allowance = options.stream_rate.map(|rate| {
            let bytes = u128::from(rate.0) * options.gossip.duration().as_nanos() / 1_000_000_000;
            u64::try_from(bytes).unwrap_or(u64::MAX).max(1)
        });
        Streams { allowance, ..Streams::default() }
    }

    /// Whether `stream_rate` allows another batch in this period. That batch may exceed the
    /// allowance, and the next periods then make up for it.
    pub(super) fn is_within_rate(&self) -> bool {
        self.allowance.is_none_or(|allowance| self.debt < allowance)
    }

    pub(super) fn count_sent(&mut self, bytes: u64) {
        self.debt += bytes;
    }

    fn tick(&mut self) {
        self.handoffs.tick();
        self.repairs.tick();
        self.debt = self.debt.saturating_sub(self.allowance.unwrap_or(u64::MAX));
    }
}

impl<S: RingStore> Storage<S> {
    /// A gossip period has passed. Starts or repeats the transfers to each peer that seems up.
    ///
    /// Gossip also goes to hosts that seem down, so this host notices when such a peer is back.
    pub(super) fn stream_rows(&mut self, ctx: &mut Context<'_, S>) -> DiskResult {
        self.streams.tick();
        let mut peers = self.stream_receivers();
        // In a fixed order, the first peer could use up the rate in every period.
        if self.options.stream_rate.is_some() {
            ctx.rng().shuffle(&mut peers);
        }
        for peer in peers {
            self.hand_off(ctx, peer)?;
            self.continue_repair(ctx, peer);
        }
        Ok(())
    }

    fn stream_receivers(&self) -> Vec<NodeId> {
        let mut peers: VecSet<NodeId> = self.unrepaired.keys().copied().collect();
        peers.extend(self.hints.entries().keys().map(|hint| hint.home));
        if !self.moving.is_empty() {
            peers.extend(self.ring.owners().iter().copied());
        }
        peers.into_iter().filter(|peer| self.is_up(*peer)).collect()
    }
}
