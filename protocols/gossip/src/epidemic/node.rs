//! The node and its messages.

use std::fmt;
use std::time::Duration;

use seedbed_sim::{Context, Node, NodeId, OpId, Probability, codec};
use serde::{Deserialize, Serialize};

use super::bugs::Bug;
use super::certificates::Certificates;
use super::params::{EpidemicParams, Rumors, StopRule};
use super::partners;
use seedbed_common::services::broadcast::{Broadcast, BroadcastOp, BroadcastRet};

/// A node of the epidemic protocol.
#[derive(Debug, Serialize)]
pub struct Epidemic {
    #[serde(skip)]
    params: EpidemicParams,
    /// The known values in sorted order, each with the cycle in which it arrived.
    known: Vec<(u64, u64)>,
    /// The rumors that this host is still spreading.
    hot: Vec<Rumor>,
    /// The last cycle in which peers contacted this host, and the number of contacts in that cycle.
    contacts: (u64, u32),
    /// How many more refused contacts this host may retry in this cycle.
    hunts: u32,
    /// Whether the cycle timer is set.
    is_awake: bool,
    /// An order-independent digest of the known values.
    pub(super) digest: u64,
    certificates: Certificates,
}

/// A published or withdrawn value.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Update {
    /// The value.
    pub value: u64,
    /// Nanoseconds since the withdrawal, or `None` if the value is live.
    pub withdrawn_ns: Option<u64>,
}

/// The format in traces: `7` or `7 withdrawn 1.5s ago`.
impl fmt::Debug for Update {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.withdrawn_ns.map(Duration::from_nanos) {
            Some(age) => write!(f, "{} withdrawn {age:.1?} ago", self.value),
            None => write!(f, "{}", self.value),
        }
    }
}

impl Update {
    fn known(value: u64) -> Update {
        Update { value, withdrawn_ns: None }
    }
}

#[derive(Clone, Copy, Debug, Serialize)]
struct Rumor {
    value: u64,
    /// The number of consecutive contacts that count toward the limit `k`, which stops the rumor.
    costly: u32,
    /// Whether this host sent the rumor in this cycle. The next field records whether the rumor was
    /// new to any peer.
    told: bool,
    needed: bool,
}

/// Messages between hosts.
#[derive(Clone, Debug, Serialize, Deserialize, seedbed_sim::Message)]
pub enum EpidemicMessage {
    /// Hot rumors. The flag requests the receiver's rumors in return.
    Rumors(Vec<Update>, bool),
    /// For each received rumor, whether it was new.
    Feedback(Vec<(u64, bool)>),
    /// Requests the receiver's rumors.
    Ask,
    /// Rejects `Rumors` because the connection limit for this cycle is reached.
    Refused,
    /// Rejects `Ask` because the connection limit for this cycle is reached.
    Busy,
    /// The checksum of the sender's values.
    Checksum(u64),
    /// The sender's full state. The flag requests the receiver's state in return.
    Everything(Vec<Update>, bool),
    /// Direct mail: an update that the sender got from a client.
    Mail(Update),
    /// The sender's recent updates and checksum. The flag asks the receiver to reply with its own.
    Recent(Vec<Update>, u64, bool),
}

/// The indices of `Rumors` and `Refused` among the message kinds.
pub(super) const RUMORS: usize = 0;
pub(super) const REFUSED: usize = 3;

/// The node's timers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum EpidemicTimer {
    /// A cycle begins.
    Cycle,
    /// An anti-entropy exchange is due.
    Compare,
}

impl Node for Epidemic {
    type Service = Broadcast;
    type Message = EpidemicMessage;
    type Timer = EpidemicTimer;
    type Params = EpidemicParams;

    fn boot(ctx: &mut Context<'_, Self>, params: &EpidemicParams) -> Self {
        let mut host = Epidemic {
            params: params.clone(),
            known: Vec::new(),
            hot: Vec::new(),
            contacts: (0, 0),
            hunts: 0,
            is_awake: false,
            digest: 0,
            certificates: Certificates::default(),
        };
        // A push-only host needs no cycle timer until it has a rumor.
        if params.rumors.is_some_and(|rumors| rumors.exchange.pulls()) {
            host.schedule_cycle(ctx, true);
        }
        if let Some(compare) = params.anti_entropy {
            let every = compare.every.duration();
            let first = match params.synchronous {
                true => host.until_next(ctx, every),
                false => ctx.rng().duration(Duration::ZERO, every),
            };
            ctx.set_timer(EpidemicTimer::Compare, first);
        }
        host
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: EpidemicMessage) {
        match message {
            EpidemicMessage::Rumors(facts, asks) => self.on_rumors(ctx, from, &facts, asks),
            EpidemicMessage::Feedback(answers) => self.on_feedback(&answers),
            EpidemicMessage::Ask if self.accepts(ctx) => {
                self.send_rumors(ctx, from, false);
            }
            EpidemicMessage::Ask => ctx.send(from, EpidemicMessage::Busy),
            EpidemicMessage::Refused | EpidemicMessage::Busy => self.on_refused(ctx),
            EpidemicMessage::Checksum(theirs) if theirs == self.digest => {}
            EpidemicMessage::Checksum(_) => ctx.send(from, self.full_state(ctx, true)),
            EpidemicMessage::Everything(facts, wants) => {
                facts.iter().for_each(|fact| self.learn(ctx, *fact, false));
                if wants {
                    ctx.send(from, self.full_state(ctx, false));
                }
            }
            EpidemicMessage::Mail(fact) => self.learn(ctx, fact, true),
            EpidemicMessage::Recent(facts, theirs, wants) => {
                facts.iter().for_each(|fact| self.learn(ctx, *fact, false));
                match wants {
                    _ if theirs == self.digest => {}
                    true => ctx.send(from, self.recent(ctx, false)),
                    false => ctx.send(from, self.full_state(ctx, true)),
                }
            }
        }
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, timer: EpidemicTimer) {
        match timer {
            EpidemicTimer::Cycle => {
                self.is_awake = false;
                self.expire_certificates(ctx);
                self.lose_interest(ctx);
                self.hunts = self.rumors().hunt;
                if !self.hot.is_empty() || self.rumors().exchange.pulls() {
                    self.contact(ctx);
                    self.schedule_cycle(ctx, false);
                }
            }
            EpidemicTimer::Compare => {
                self.expire_certificates(ctx);
                if let Some(compare) = self.params.anti_entropy {
                    self.compare(ctx);
                    let every = compare.every.duration();
                    let next =
                        if self.params.synchronous { self.until_next(ctx, every) } else { every };
                    ctx.set_timer(EpidemicTimer::Compare, next);
                }
            }
        }
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: BroadcastOp) {
        match op {
            BroadcastOp::Publish(value) => {
                self.learn(ctx, Update::known(value), true);
                self.mail(ctx, Update::known(value));
                ctx.reply(id, BroadcastRet::Published);
            }
            BroadcastOp::Withdraw(value) => {
                self.certificates.issue(value, ctx.monotonic_clock());
                self.forget(ctx, value, true);
                self.mail(ctx, Update { value, withdrawn_ns: Some(0) });
                ctx.reply(id, BroadcastRet::Withdrawn);
            }
            BroadcastOp::Read => {
                let values = self.known.iter().map(|(value, _)| *value);
                ctx.reply(id, BroadcastRet::Values(values.collect()));
            }
        }
    }
}

/// Rumors.
impl Epidemic {
    /// Whether this host knows any value.
    pub fn knows_anything(&self) -> bool {
        !self.known.is_empty()
    }

    pub(super) fn known(&self) -> usize {
        self.known.len()
    }

    pub(super) fn hot(&self) -> usize {
        self.hot.len()
    }

    /// Whether `value` has a death certificate, active or dormant.
    pub(super) fn has_certificate(&self, value: u64) -> bool {
        self.certificates.has(value)
    }

    fn rumors(&self) -> Rumors {
        self.params.rumors.unwrap_or_default()
    }

    /// The number of the present cycle, by the host's clock.
    fn cycle(&self, ctx: &Context<'_, Self>) -> u64 {
        ctx.wall_clock().nanos().max(0) as u64 / self.params.cycle.0
    }

    /// Sets the cycle timer if needed. `first` means that the host was idle until now.
    fn schedule_cycle(&mut self, ctx: &mut Context<'_, Self>, first: bool) {
        if std::mem::replace(&mut self.is_awake, true) {
            return;
        }
        let cycle = self.params.cycle.duration();
        let wait = if self.params.synchronous {
            self.until_next(ctx, cycle)
        } else if first {
            ctx.rng().duration(Duration::ZERO, cycle)
        } else {
            cycle
        };
        ctx.set_timer(EpidemicTimer::Cycle, wait);
    }

    /// The time until the wall clock reaches the next multiple of `every`.
    fn until_next(&self, ctx: &Context<'_, Self>, every: Duration) -> Duration {
        let into = ctx.wall_clock().nanos().max(0) as u64 % every.as_nanos() as u64;
        every - Duration::from_nanos(into)
    }

    fn mail(&self, ctx: &mut Context<'_, Self>, fact: Update) {
        if self.params.direct_mail {
            ctx.broadcast(EpidemicMessage::Mail(fact));
        }
    }

    /// Whether `fact` is new to this host. In synchronous mode, a value stays new until the cycle
    /// ends. Returns false if the value already has a death certificate.
    fn is_new(&self, ctx: &Context<'_, Self>, fact: Update) -> bool {
        let value = fact.value;
        let is_withdrawn = fact.withdrawn_ns.is_some();
        if is_withdrawn || self.certificates.has(value) {
            return is_withdrawn && !self.certificates.has(value);
        }
        match self.known.binary_search_by_key(&value, |(known, _)| *known) {
            Ok(place) => self.params.synchronous && self.known[place].1 == self.cycle(ctx),
            Err(_) => true,
        }
    }

    /// Records `fact`, and spreads it as a rumor if `is_hot`.
    fn learn(&mut self, ctx: &mut Context<'_, Self>, fact: Update, is_hot: bool) {
        let value = fact.value;
        if let Some(age) = fact.withdrawn_ns {
            let since = ctx.monotonic_clock().saturating_sub(Duration::from_nanos(age));
            if self.certificates.receive(value, since) {
                self.forget(ctx, value, is_hot);
            }
            return;
        }
        if self.certificates.has(value) && self.params.bug != Some(Bug::LearnsWithdrawn) {
            // The sender missed the withdrawal.
            if self.certificates.reactivate(value, ctx.monotonic_clock()) {
                ctx.note(|| format!("reactivates its death certificate for {value}"));
                self.make_hot(ctx, value);
            }
            return;
        }
        let Err(place) = self.known.binary_search_by_key(&value, |(known, _)| *known) else {
            return;
        };
        self.known.insert(place, (value, self.cycle(ctx)));
        self.digest ^= codec::digest_of(&value);
        ctx.deliver(value);
        if is_hot {
            self.make_hot(ctx, value);
        }
    }

    /// Forgets a value that was withdrawn.
    fn forget(&mut self, ctx: &mut Context<'_, Self>, value: u64, is_hot: bool) {
        ctx.note(|| format!("stores a death certificate for {value}"));
        if let Ok(place) = self.known.binary_search_by_key(&value, |(known, _)| *known) {
            self.known.remove(place);
            self.digest ^= codec::digest_of(&value);
        }
        if is_hot {
            self.make_hot(ctx, value);
        }
    }

    fn make_hot(&mut self, ctx: &mut Context<'_, Self>, value: u64) {
        if self.params.rumors.is_none() {
            return;
        }
        let rumor = Rumor { value, costly: 0, told: false, needed: false };
        match self.hot.iter_mut().find(|rumor| rumor.value == value) {
            Some(known) => *known = rumor,
            None => self.hot.push(rumor),
        }
        self.schedule_cycle(ctx, true);
    }

    fn fact(&self, ctx: &Context<'_, Self>, value: u64) -> Update {
        let age = self.certificates.age(value, ctx.monotonic_clock());
        Update { value, withdrawn_ns: age.map(|age| age.as_nanos() as u64) }
    }

    fn expire_certificates(&mut self, ctx: &mut Context<'_, Self>) {
        let (me, now) = (ctx.me(), ctx.monotonic_clock());
        for value in self.certificates.expire(&self.params, me, ctx.members(), now) {
            ctx.note(|| format!("drops its expired death certificate for {value}"));
        }
    }

    /// Picks a random peer.
    fn partner(&self, ctx: &mut Context<'_, Self>) -> Option<NodeId> {
        if let Some(power) = self.params.nearness {
            let hosts = ctx.members().len();
            // A host that joined later is not on the ring, so it uses the next member's position.
            let place = ctx.members().binary_search(&ctx.me()).unwrap_or_else(|place| place);
            let step = partners::step(hosts, power, ctx.rng())?;
            return Some(ctx.members()[(place + step) % hosts]);
        }
        let others = ctx.members().len() as u64 - 1;
        let drawn = (others > 0).then(|| ctx.rng().below(others) as usize)?;
        let after_me = ctx.members()[drawn] >= ctx.me();
        Some(ctx.members()[drawn + usize::from(after_me)])
    }

    fn contact(&mut self, ctx: &mut Context<'_, Self>) {
        let Some(partner) = self.partner(ctx) else { return };
        let exchange = self.rumors().exchange;
        let has_told = exchange.pushes() && self.send_rumors(ctx, partner, exchange.pulls());
        if exchange.pulls() && !has_told {
            ctx.send(partner, EpidemicMessage::Ask);
        }
    }

    /// Tries another peer if retries are left. A refused contact does not count toward `k`.
    fn on_refused(&mut self, ctx: &mut Context<'_, Self>) {
        if !self.rumors().feedback {
            self.hot.iter_mut().for_each(|rumor| rumor.told = false);
        }
        if self.hunts > 0 {
            self.hunts -= 1;
            self.contact(ctx);
        }
    }

    /// Sends the hot rumors and returns whether there were any. In synchronous mode, skips rumors
    /// that arrived in this cycle.
    fn send_rumors(&mut self, ctx: &mut Context<'_, Self>, to: NodeId, asks: bool) -> bool {
        let is_blind = !self.rumors().feedback;
        let mut facts = Vec::new();
        for place in 0..self.hot.len() {
            let fact = self.fact(ctx, self.hot[place].value);
            // This check also skips a withdrawn value whose death certificate has expired, because
            // such a value counts as new again.
            if !self.is_new(ctx, fact) {
                facts.push(fact);
                self.hot[place].told |= is_blind;
            }
        }
        let has_told = !facts.is_empty();
        if has_told {
            ctx.send(to, EpidemicMessage::Rumors(facts, asks));
        }
        has_told
    }

    /// Counts an incoming contact and returns whether it is within the connection limit.
    fn accepts(&mut self, ctx: &Context<'_, Self>) -> bool {
        let Some(most) = self.rumors().connections else { return true };
        let cycle = self.cycle(ctx);
        if self.contacts.0 != cycle {
            self.contacts = (cycle, 0);
        }
        self.contacts.1 += 1;
        self.contacts.1 <= most.get()
    }

    fn on_rumors(
        &mut self,
        ctx: &mut Context<'_, Self>,
        from: NodeId,
        facts: &[Update],
        asks: bool,
    ) {
        // A reply to a pull does not count as a contact.
        let is_answer = self.rumors().exchange.pulls() && !asks;
        if !is_answer && !self.accepts(ctx) {
            return ctx.send(from, EpidemicMessage::Refused);
        }
        if asks {
            self.send_rumors(ctx, from, false);
        }
        let answers = facts.iter().map(|fact| (fact.value, self.is_new(ctx, *fact))).collect();
        facts.iter().for_each(|fact| self.learn(ctx, *fact, true));
        if self.rumors().feedback {
            ctx.send(from, EpidemicMessage::Feedback(answers));
        }
    }

    fn on_feedback(&mut self, answers: &[(u64, bool)]) {
        for (value, needed) in answers {
            if let Some(rumor) = self.hot.iter_mut().find(|rumor| rumor.value == *value) {
                rumor.told = true;
                rumor.needed |= needed;
            }
        }
    }

    /// Decides at the end of a cycle which rumors stay hot.
    fn lose_interest(&mut self, ctx: &mut Context<'_, Self>) {
        let Rumors { lost_by, k, .. } = self.rumors();
        let chance = Probability::from_ratio(1, u64::from(k.get()));
        self.hot.retain_mut(|rumor| {
            let (told, needed) = (rumor.told, rumor.needed);
            (rumor.told, rumor.needed) = (false, false);
            if !told {
                return true;
            }
            rumor.costly = if needed { 0 } else { rumor.costly + 1 };
            match lost_by {
                StopRule::Counter => rumor.costly < k.get(),
                StopRule::Coin => needed || !ctx.rng().chance(chance),
            }
        });
    }
}

/// Anti-entropy.
impl Epidemic {
    fn full_state(&self, ctx: &Context<'_, Self>, wants: bool) -> EpidemicMessage {
        EpidemicMessage::Everything(self.facts(ctx, 0), wants)
    }

    fn recent(&self, ctx: &Context<'_, Self>, wants: bool) -> EpidemicMessage {
        let recent = self.params.anti_entropy.and_then(|compare| compare.recent);
        let cycles = recent.map_or(0, |time| time.0 / self.params.cycle.0);
        let since = self.cycle(ctx).saturating_sub(cycles);
        EpidemicMessage::Recent(self.facts(ctx, since), self.digest, wants)
    }

    /// Returns all active death certificates, and the values learned in the given cycle or later.
    fn facts(&self, ctx: &Context<'_, Self>, since: u64) -> Vec<Update> {
        let known = self.known.iter().filter(|(_, learned)| *learned >= since);
        let known = known.map(|(value, _)| Update::known(*value));
        let withdrawn = self.certificates.active().map(|value| self.fact(ctx, value));
        known.chain(withdrawn).collect()
    }

    fn compare(&mut self, ctx: &mut Context<'_, Self>) {
        let (Some(compare), Some(partner)) = (self.params.anti_entropy, self.partner(ctx)) else {
            return;
        };
        let message = match compare.exchange {
            _ if compare.recent.is_some() => self.recent(ctx, true),
            _ if compare.checksum => EpidemicMessage::Checksum(self.digest),
            exchange if exchange.pushes() => self.full_state(ctx, exchange.pulls()),
            _ => EpidemicMessage::Everything(Vec::new(), true),
        };
        ctx.send(partner, message);
    }
}
