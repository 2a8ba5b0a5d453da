//! Anti-entropy: two hosts resolve all differences between their states (section 1.3).
//!
//! It never stops, so every update reaches every host in the end. Section 1.5 uses it to back up
//! rumors. An update that arrives this way does not become a rumor, because most hosts have it.

use seedbed_common::parts::key_cursor::KeyCursor;
use seedbed_services::broadcast::Publication;
use seedbed_sim::NodeId;

use super::node::{Gossip, GossipCtx, GossipTimer};
use super::{GossipMessage, Update, partners};

impl Gossip {
    pub(super) fn start_anti_entropy(&mut self, ctx: &mut GossipCtx<'_>) {
        let Some(options) = self.params.anti_entropy else { return };
        if let Some(partner) = partners::choose(ctx, self.params.nearness) {
            let message = if options.recent.is_some() {
                self.recent_updates(ctx, true)
            } else if options.checksum {
                GossipMessage::Checksum(self.checksum)
            } else if options.exchange.pushes() {
                self.full_state(ctx, options.exchange.pulls())
            } else {
                GossipMessage::FullState { updates: Vec::new(), wants_reply: true }
            };
            ctx.send(partner, message);
        }
        let delay = self.next_delay(ctx, options.every.duration());
        ctx.set_timer(GossipTimer::AntiEntropy, delay);
    }

    /// Section 1.3: two hosts usually agree. They send their states only if the checksums differ.
    pub(super) fn on_checksum(&mut self, ctx: &mut GossipCtx<'_>, from: NodeId, checksum: u64) {
        if checksum != self.checksum {
            ctx.send(from, self.full_state(ctx, true));
        }
    }

    /// Section 1.3: while any update is still spreading, checksums differ. The hosts therefore
    /// exchange their recent updates first, and compare checksums afterwards.
    pub(super) fn on_recent_updates(
        &mut self,
        ctx: &mut GossipCtx<'_>,
        from: NodeId,
        updates: &[Update],
        checksum: u64,
        wants_reply: bool,
    ) {
        for &update in updates {
            self.learn(ctx, update);
        }
        if checksum == self.checksum {
            return;
        }
        if wants_reply {
            ctx.send(from, self.recent_updates(ctx, false));
        } else {
            // Both lists have been exchanged, so the difference is an older update.
            ctx.send(from, self.full_state(ctx, true));
        }
    }

    pub(super) fn on_full_state(
        &mut self,
        ctx: &mut GossipCtx<'_>,
        from: NodeId,
        mut updates: Vec<Update>,
        wants_reply: bool,
    ) {
        // The two states are almost equal, and only their difference has an effect.
        let mut known = KeyCursor::new(&self.known);
        updates.retain(|update| update.withdrawn_ns.is_some() || !known.contains(&update.value));
        for update in updates {
            self.learn(ctx, update);
        }
        if wants_reply {
            ctx.send(from, self.full_state(ctx, false));
        }
    }

    fn full_state(&self, ctx: &GossipCtx<'_>, wants_reply: bool) -> GossipMessage {
        let updates = self.updates_since(ctx, i64::MIN);
        // Only this message repairs a difference of any age.
        assert!(updates.len() >= self.known.len(), "the full state has every value");
        GossipMessage::FullState { updates, wants_reply }
    }

    fn recent_updates(&self, ctx: &GossipCtx<'_>, wants_reply: bool) -> GossipMessage {
        let window = self.params.anti_entropy.and_then(|options| options.recent);
        let window_ns = window.map_or(0, |window| window.0);
        let first_cycle =
            self.cycle_at(ctx.wall_clock().nanos().saturating_sub_unsigned(window_ns));
        let updates = self.updates_since(ctx, first_cycle);
        GossipMessage::RecentUpdates { updates, checksum: self.checksum, wants_reply }
    }

    /// The values that arrived in `first_cycle` or later, and all active death certificates.
    fn updates_since(&self, ctx: &GossipCtx<'_>, first_cycle: i64) -> Vec<Update> {
        let recent = self.known.iter().filter(|(_, known)| known.arrived_in >= first_cycle);
        let published = recent.map(|(&value, known)| {
            Update::published(Publication { value, payload: known.payload })
        });
        let withdrawn = self.certificates.active_updates(ctx.monotonic_clock());
        let mut updates = Vec::with_capacity(self.known.len());
        updates.extend(published);
        updates.extend(withdrawn);
        updates
    }
}
