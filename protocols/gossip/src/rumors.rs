//! Rumor mongering (section 1.4).
//!
//! In each cycle, a host contacts `fanout` random partners. A rumor stays hot until too many
//! partners have known it already. That keeps the traffic low, but the rumor can die out before it
//! has reached all hosts. The share that it misses is the *residue*.

use seedbed_common::planted;
use seedbed_sim::{NodeId, Probability};
use serde::Serialize;

use super::message::RumorFeedback;
use super::node::{Gossip, GossipCtx, GossipTimer};
use super::{Bug, GossipMessage, Rumors, StopRule, Update, partners};

/// An update that this host is spreading.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub(super) struct Rumor {
    /// The number of consecutive cycles with only unnecessary contacts.
    unnecessary_contacts: u32,
    /// The copies that this host has sent. Only [`StopRule::Copies`] counts them.
    copies: u32,
    /// Whether this cycle had a contact that counts.
    was_shared: bool,
    /// Whether the rumor was new to any partner in this cycle.
    was_needed: bool,
}

/// The contacts that other hosts have made in one cycle.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub(super) struct IncomingContacts {
    pub(super) cycle: i64,
    pub(super) count: u32,
}

/// The host that starts a contact.
impl Gossip {
    /// Starts to spread the update about `value`. It replaces an earlier rumor about that value.
    pub(super) fn make_hot(&mut self, ctx: &mut GossipCtx<'_>, value: u64) {
        assert!(self.has_update(value), "a host spreads only updates that it has");
        if self.params.rumors.is_none() {
            return;
        }
        self.hot_rumors.insert(value, Rumor::default());
        self.start_cycles(ctx);
        assert!(self.is_cycle_scheduled, "a hot rumor has a next cycle");
    }

    pub(super) fn start_cycles(&mut self, ctx: &mut GossipCtx<'_>) {
        assert!(self.params.rumors.is_some(), "only rumor mongering has cycles");
        if !self.is_cycle_scheduled {
            self.is_cycle_scheduled = true;
            let delay = self.first_delay(ctx, self.params.cycle.duration());
            ctx.set_timer(GossipTimer::Cycle, delay);
        }
    }

    pub(super) fn begin_cycle(&mut self, ctx: &mut GossipCtx<'_>) {
        assert!(self.is_cycle_scheduled, "a cycle begins only when its timer was set");
        let options = self.rumor_options;
        let was_spreading = !self.hot_rumors.is_empty();
        self.lose_interest(ctx);
        // The cost of a value includes the cycles in which it was no longer news to anybody.
        if was_spreading && self.hot_rumors.is_empty() {
            ctx.report_work();
        }
        self.hunts_left = options.hunt;

        // A host that pushes is silent without rumors. A host that pulls must keep asking.
        if self.hot_rumors.is_empty() && !options.exchange.pulls() {
            self.is_cycle_scheduled = false;
            return;
        }
        self.contact_partners(ctx, self.params.fanout.get());
        let delay = self.next_delay(ctx, self.params.cycle.duration());
        ctx.set_timer(GossipTimer::Cycle, delay);
    }

    /// Section 1.4, *counter* and *coin*: decides which rumors stay hot after the last cycle.
    fn lose_interest(&mut self, ctx: &mut GossipCtx<'_>) {
        let Rumors { lost_by, k, .. } = self.rumor_options;
        self.hot_rumors.retain(|value, rumor| {
            let was_shared = std::mem::take(&mut rumor.was_shared);
            let was_needed = std::mem::take(&mut rumor.was_needed);
            if !was_shared {
                return true;
            }
            planted!(self, IgnoresFeedback => let was_needed = false);
            if was_needed {
                rumor.unnecessary_contacts = 0;
                return true;
            }

            // An unnecessary contact suggests that most hosts know the rumor by now.
            rumor.unnecessary_contacts += 1;
            let stops = match lost_by {
                StopRule::Counter => rumor.unnecessary_contacts >= k.get(),
                StopRule::Coin => ctx.rng().chance(Probability::from_ratio(1, k.get().into())),
                // `count_copies` stops such a rumor, even in the middle of a cycle.
                StopRule::Copies => false,
            };
            if stops {
                ctx.note(|| {
                    let contacts = seedbed_common::words::count(
                        rumor.unnecessary_contacts,
                        "contact",
                        "contacts",
                    );
                    format!("stops spreading {value} after {contacts} counted as unnecessary")
                });
            }
            !stops
        });
    }

    fn contact_partners(&mut self, ctx: &mut GossipCtx<'_>, count: u32) {
        let nearness = self.params.nearness;
        planted!(self, IgnoresDistance => let nearness = None);
        for partner in partners::choose_different(ctx, nearness, count) {
            self.contact(ctx, partner);
        }
    }

    /// Section 1.4, *push* and *pull*. In push-pull, one message does both.
    fn contact(&mut self, ctx: &mut GossipCtx<'_>, partner: NodeId) {
        let exchange = self.rumor_options.exchange;
        let mut has_pushed = false;
        if exchange.pushes() {
            has_pushed = self.send_rumors(ctx, partner, exchange.pulls());
        }
        if exchange.pulls() && !has_pushed {
            ctx.send(partner, GossipMessage::Pull);
        }
    }

    /// Sends the hot rumors, and returns whether there were any.
    fn send_rumors(&mut self, ctx: &mut GossipCtx<'_>, to: NodeId, wants_reply: bool) -> bool {
        let is_blind = !self.rumor_options.feedback;
        let mut updates = Vec::with_capacity(self.hot_rumors.len());
        for &value in self.hot_rumors.keys() {
            // In lockstep, a rumor spreads only from the cycle after its arrival.
            let update = self.update_about(ctx, value);
            if !(self.params.synchronous && self.counts_as_new(ctx, update)) {
                updates.push(update);
            }
        }
        if updates.is_empty() {
            return false;
        }
        // Section 1.4, *blind*: without feedback, every contact counts as unnecessary.
        if is_blind {
            for update in &updates {
                self.hot_rumors.get_mut(&update.value).expect("it was just sent").was_shared = true;
            }
        }
        if self.rumor_options.lost_by == StopRule::Copies {
            self.count_copies(ctx, &updates);
        }
        ctx.send(to, GossipMessage::Rumors { updates, wants_reply, wants_feedback: !is_blind });
        true
    }

    /// Stops the rumors whose last copy is among those `sent`. Both lists have the same order.
    #[cold]
    fn count_copies(&mut self, ctx: &mut GossipCtx<'_>, sent: &[Update]) {
        let digits = ctx.members().len().ilog10() + 1;
        let limit = self.rumor_options.k.get() * digits;
        let mut sent = sent.iter().peekable();
        self.hot_rumors.retain(|&value, rumor| {
            if sent.next_if(|update| update.value == value).is_some() {
                rumor.copies += 1;
            }
            if rumor.copies == limit {
                ctx.note(|| format!("sends its last copy of {value}"));
                ctx.report_work();
            }
            rumor.copies < limit
        });
    }

    /// Section 1.4, *feedback*: the partner tells which rumors it needed.
    pub(super) fn on_feedback(&mut self, verdicts: &[RumorFeedback]) {
        for verdict in verdicts {
            if let Some(rumor) = self.hot_rumors.get_mut(&verdict.value) {
                rumor.was_shared = true;
                rumor.was_needed |= verdict.was_new;
            }
        }
    }

    /// Section 1.4, *hunting*: after a refusal, the host may try another partner.
    pub(super) fn on_refused(&mut self, ctx: &mut GossipCtx<'_>) {
        // A refused contact does not count, but a blind host has counted it when it sent. With a
        // higher fan-out the cycle still counts, because its other contacts may have succeeded.
        if !self.rumor_options.feedback && self.params.fanout.get() == 1 {
            for rumor in self.hot_rumors.values_mut() {
                rumor.was_shared = false;
            }
        }
        if self.hunts_left > 0 {
            self.hunts_left -= 1;
            self.contact_partners(ctx, 1);
        }
    }
}

/// The partner.
impl Gossip {
    pub(super) fn on_rumors(
        &mut self,
        ctx: &mut GossipCtx<'_>,
        from: NodeId,
        updates: &[Update],
        wants_reply: bool,
        wants_feedback: bool,
    ) {
        // The reply to this host's own pull is not an incoming contact.
        let is_reply = self.rumor_options.exchange.pulls() && !wants_reply;
        if !is_reply && !self.admit_contact(ctx) {
            return ctx.send(from, GossipMessage::PushRefusal);
        }

        // The reply and the verdicts describe the state before this message.
        if wants_reply {
            self.send_rumors(ctx, from, false);
        }
        let verdict = |update: &Update| RumorFeedback {
            value: update.value,
            was_new: self.counts_as_new(ctx, *update),
        };
        let verdicts = updates.iter().map(verdict).collect();
        for &update in updates {
            self.learn_and_spread(ctx, update);
        }
        if wants_feedback {
            ctx.send(from, GossipMessage::Feedback(verdicts));
        }
    }

    pub(super) fn on_ask(&mut self, ctx: &mut GossipCtx<'_>, from: NodeId) {
        if self.admit_contact(ctx) {
            self.send_rumors(ctx, from, false);
        } else {
            ctx.send(from, GossipMessage::PullRefusal);
        }
    }

    /// Section 1.4, *connection limit*: counts a contact, and returns whether it is allowed.
    fn admit_contact(&mut self, ctx: &GossipCtx<'_>) -> bool {
        let Some(limit) = self.rumor_options.connections else { return true };
        let cycle = self.current_cycle(ctx);
        planted!(self, LimitNeverResets => let cycle = 0);
        if self.incoming_contacts.cycle != cycle {
            self.incoming_contacts = IncomingContacts { cycle, count: 0 };
        }
        self.incoming_contacts.count += 1;
        self.incoming_contacts.count <= limit.get()
    }

    /// Whether this host needs the update. In lockstep, that is judged by its state at the start of
    /// the cycle, so a value stays new until the cycle ends.
    fn counts_as_new(&self, ctx: &GossipCtx<'_>, update: Update) -> bool {
        if self.certificates.has(update.value) {
            return false;
        }
        if update.withdrawn_ns.is_some() {
            return true;
        }
        match self.known.get(&update.value) {
            Some(known) => self.params.synchronous && known.arrived_in == self.current_cycle(ctx),
            None => true,
        }
    }
}
