//! A host's state, the dispatch of its messages, and how it learns and withdraws values.

use std::time::Duration;

use seedbed_common::planted;
use seedbed_services::broadcast::{Broadcast, BroadcastOp, BroadcastRet, Publication};
use seedbed_sim::{Context, Node, NodeId, OpId, VecMap, codec};
use serde::Serialize;

use super::certificates::Certificates;
use super::rumors::{IncomingContacts, Rumor};
use super::{Bug, GossipMessage, GossipParams, Rumors, Update};

pub(super) type GossipCtx<'a> = Context<'a, Gossip>;

/// A node of the gossip protocol. It has no state on disk.
///
/// In the paper's terms, a host is *susceptible* to a value that it does not know, *infective*
/// while the value is in `hot_rumors`, and *removed* afterwards.
#[derive(Debug, Serialize)]
pub struct Gossip {
    #[serde(skip)]
    pub(super) params: GossipParams,
    /// `params.rumors`, or the defaults. A host without rumors still answers those of its peers.
    #[serde(skip)]
    pub(super) rumor_options: Rumors,
    /// The known values. Invariant: none of them has a death certificate.
    pub(super) known: VecMap<u64, KnownValue>,
    /// An order-independent checksum of the known values.
    #[serde(skip)]
    pub(super) checksum: u64,
    pub(super) certificates: Certificates,
    /// The rumors that this host is still spreading, by value. Invariant: it has their updates.
    pub(super) hot_rumors: VecMap<u64, Rumor>,
    pub(super) incoming_contacts: IncomingContacts,
    /// How many more refused contacts this host may retry in this cycle.
    pub(super) hunts_left: u32,
    /// Whether the timer `Cycle` is set. Invariant: it is, while any rumor is hot.
    pub(super) is_cycle_scheduled: bool,
    /// Whether the timer `Expiry` is set.
    is_expiry_scheduled: bool,
}

/// What a host keeps about a value.
#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct KnownValue {
    /// The cycle in which the value arrived.
    pub(super) arrived_in: i64,
    /// The size of its payload, in bytes.
    pub(super) payload: u32,
}

/// The node's timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum GossipTimer {
    /// A cycle of rumor mongering begins.
    Cycle,
    /// An anti-entropy exchange is due.
    AntiEntropy,
    /// Death certificates may have expired.
    Expiry,
}

impl Node for Gossip {
    type Service = Broadcast;
    type Message = GossipMessage;
    type Timer = GossipTimer;
    type Params = GossipParams;

    fn boot(ctx: &mut GossipCtx<'_>, params: &GossipParams) -> Self {
        let mut host = Gossip {
            params: params.clone(),
            rumor_options: params.rumors.unwrap_or_default(),
            known: VecMap::new(),
            checksum: 0,
            certificates: Certificates::default(),
            hot_rumors: VecMap::new(),
            incoming_contacts: IncomingContacts::default(),
            hunts_left: 0,
            is_cycle_scheduled: false,
            is_expiry_scheduled: false,
        };
        // A host that only pushes needs no cycles until it has a rumor.
        if params.rumors.is_some_and(|rumors| rumors.exchange.pulls()) {
            host.start_cycles(ctx);
        }
        if let Some(anti_entropy) = params.anti_entropy {
            let delay = host.first_delay(ctx, anti_entropy.every.duration());
            ctx.set_timer(GossipTimer::AntiEntropy, delay);
        }
        host
    }

    fn on_message(&mut self, ctx: &mut GossipCtx<'_>, from: NodeId, message: GossipMessage) {
        match message {
            // Direct mail.
            GossipMessage::Mail(update) => self.learn_and_spread(ctx, update),

            // Rumor mongering.
            GossipMessage::Rumors { updates, wants_reply, wants_feedback } => {
                self.on_rumors(ctx, from, &updates, wants_reply, wants_feedback);
            }
            GossipMessage::Feedback(verdicts) => self.on_feedback(&verdicts),
            GossipMessage::Pull => self.on_ask(ctx, from),
            GossipMessage::PushRefusal | GossipMessage::PullRefusal => self.on_refused(ctx),

            // Anti-entropy.
            GossipMessage::Checksum(checksum) => self.on_checksum(ctx, from, checksum),
            GossipMessage::FullState { updates, wants_reply } => {
                self.on_full_state(ctx, from, updates, wants_reply);
            }
            GossipMessage::RecentUpdates { updates, checksum, wants_reply } => {
                self.on_recent_updates(ctx, from, &updates, checksum, wants_reply);
            }
        }
    }

    fn on_timer(&mut self, ctx: &mut GossipCtx<'_>, timer: GossipTimer) {
        self.expire_certificates(ctx);
        match timer {
            GossipTimer::Cycle => self.begin_cycle(ctx),
            GossipTimer::AntiEntropy => self.start_anti_entropy(ctx),
            GossipTimer::Expiry => {
                self.is_expiry_scheduled = false;
                self.schedule_expiry(ctx);
            }
        }
    }

    fn on_request(&mut self, ctx: &mut GossipCtx<'_>, id: OpId, op: BroadcastOp) {
        match op {
            BroadcastOp::Publish(publication) => {
                let update = Update::published(publication);
                self.learn_and_spread(ctx, update);
                self.mail(ctx, update);
                assert!(
                    self.has_update(update.value),
                    "a value is stored before it is acknowledged"
                );
                ctx.reply(id, BroadcastRet::Published);
            }
            // Section 2: the death certificate spreads like any other update.
            BroadcastOp::Withdraw(value) => {
                self.certificates.issue(value, ctx.monotonic_clock());
                self.delete_value(ctx, value);
                self.make_hot(ctx, value);
                self.mail(ctx, Update::withdrawn(value, Duration::ZERO));
                assert!(!self.known.contains_key(&value), "a withdrawn value is deleted");
                ctx.reply(id, BroadcastRet::Withdrawn);
            }
            BroadcastOp::Read => {
                ctx.reply(id, BroadcastRet::Values(self.known.keys().copied().collect()));
            }
        }
    }

    fn describe_timer(timer: GossipTimer) -> String {
        match timer {
            GossipTimer::Cycle => "cycle".to_owned(),
            GossipTimer::AntiEntropy => "anti-entropy".to_owned(),
            GossipTimer::Expiry => "expiry".to_owned(),
        }
    }
}

/// Values and death certificates.
impl Gossip {
    /// Whether this host knows any value.
    pub fn knows_anything(&self) -> bool {
        !self.known.is_empty()
    }

    /// Whether this host has the value or its death certificate.
    pub(super) fn has_update(&self, value: u64) -> bool {
        self.known.contains_key(&value) || self.certificates.has(value)
    }

    /// Section 1.2: the host at which an update enters sends it to all others, once.
    fn mail(&self, ctx: &mut GossipCtx<'_>, update: Update) {
        if self.params.direct_mail {
            ctx.broadcast(GossipMessage::Mail(update));
        }
    }

    /// Section 1.4: an update that is new to a host becomes a hot rumor there.
    pub(super) fn learn_and_spread(&mut self, ctx: &mut GossipCtx<'_>, update: Update) {
        let was_new = self.learn(ctx, update);
        if was_new {
            self.make_hot(ctx, update.value);
        }
    }

    /// Applies an update, and returns whether this host lacked it.
    pub(super) fn learn(&mut self, ctx: &mut GossipCtx<'_>, update: Update) -> bool {
        match update.withdrawn_ns {
            Some(age_ns) => self.learn_withdrawal(ctx, update.value, Duration::from_nanos(age_ns)),
            None => self.learn_value(ctx, update.value, update.payload),
        }
    }

    fn learn_value(&mut self, ctx: &mut GossipCtx<'_>, value: u64, payload: u32) -> bool {
        planted!(self, LearnsWithdrawn => return self.store_value(ctx, value, payload));

        // Section 2: a death certificate cancels every old copy that it meets.
        if !self.certificates.has(value) {
            return self.store_value(ctx, value, payload);
        }
        assert!(!self.known.contains_key(&value), "a value with a certificate is not known");

        // Section 2.1: the sender has missed the withdrawal. If the certificate is dormant, the
        // other hosts have dropped theirs, so it must spread again.
        if self.certificates.reactivate(value, ctx.monotonic_clock()) {
            ctx.note(|| format!("reactivates its death certificate for {value}"));
            self.make_hot(ctx, value);
        }
        false
    }

    /// Returns whether the value is new.
    fn store_value(&mut self, ctx: &mut GossipCtx<'_>, value: u64, payload: u32) -> bool {
        if self.known.contains_key(&value) {
            return false;
        }
        self.known.insert(value, KnownValue { arrived_in: self.current_cycle(ctx), payload });
        self.checksum ^= codec::digest_of(&value);
        ctx.deliver(value);
        true
    }

    fn learn_withdrawal(&mut self, ctx: &mut GossipCtx<'_>, value: u64, age: Duration) -> bool {
        planted!(self, AgeFromArrival => let age = Duration::ZERO);
        let is_new = self.certificates.receive(&self.params, value, age, ctx.monotonic_clock());
        if is_new {
            self.delete_value(ctx, value);
        }
        assert!(!self.known.contains_key(&value), "a death certificate cancels its value");
        is_new
    }

    fn delete_value(&mut self, ctx: &mut GossipCtx<'_>, value: u64) {
        assert!(self.certificates.has(value), "only a death certificate deletes a value");
        ctx.note(|| format!("stores a death certificate for {value}"));
        self.schedule_expiry(ctx);
        if self.known.remove(&value).is_some() {
            planted!(self, StaleChecksum => return);
            self.checksum ^= codec::digest_of(&value);
        }
    }

    /// The update to send about a value: its death certificate if there is one.
    pub(super) fn update_about(&self, ctx: &GossipCtx<'_>, value: u64) -> Update {
        if let Some(age) = self.certificates.age(value, ctx.monotonic_clock()) {
            return Update::withdrawn(value, age);
        }
        let known = self.known.get(&value).expect("a host sends only updates that it has");
        Update::published(Publication { value, payload: known.payload })
    }

    /// Every timer expires certificates. Without anti-entropy, an idle host has no other timer.
    fn schedule_expiry(&mut self, ctx: &mut GossipCtx<'_>) {
        let is_needed = self.params.anti_entropy.is_none() && !self.certificates.is_empty();
        if is_needed && !self.is_expiry_scheduled {
            self.is_expiry_scheduled = true;
            ctx.set_timer(GossipTimer::Expiry, self.params.cycle.duration());
        }
    }

    fn expire_certificates(&mut self, ctx: &mut GossipCtx<'_>) {
        let now = ctx.monotonic_clock();
        for value in self.certificates.expire(&self.params, ctx.me(), ctx.members(), now) {
            assert!(!self.has_update(value), "an expired certificate leaves nothing behind");
            ctx.note(|| format!("drops its expired death certificate for {value}"));
            self.hot_rumors.remove(&value);
        }
    }
}

/// Time. With `synchronous`, all hosts act at multiples of the period on their wall clocks.
impl Gossip {
    pub(super) fn current_cycle(&self, ctx: &GossipCtx<'_>) -> i64 {
        self.cycle_at(ctx.wall_clock().nanos())
    }

    pub(super) fn cycle_at(&self, wall_clock_ns: i64) -> i64 {
        // A clock that was set far back is negative. Its cycles must still advance.
        wall_clock_ns.div_euclid(self.params.cycle.0 as i64)
    }

    /// The delay until the first run of a periodic task.
    pub(super) fn first_delay(&self, ctx: &mut GossipCtx<'_>, period: Duration) -> Duration {
        if self.params.synchronous {
            self.next_delay(ctx, period)
        } else {
            ctx.rng().duration(Duration::ZERO, period)
        }
    }

    /// The delay until the next run of a periodic task.
    pub(super) fn next_delay(&self, ctx: &GossipCtx<'_>, period: Duration) -> Duration {
        if self.params.synchronous {
            let period_ns = period.as_nanos() as i64;
            let delay_ns = period_ns - ctx.wall_clock().nanos().rem_euclid(period_ns);
            assert!(delay_ns > 0, "a periodic task lets time pass");
            Duration::from_nanos(delay_ns as u64)
        } else {
            period
        }
    }
}
