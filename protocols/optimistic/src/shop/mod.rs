//! Memories, guesses and apologies (Helland and Campbell, "Building on Quicksand", CIDR 2009).
//!
//! Every host sells from one stock of seats, without asking the others.
//!
//! 1. **Memory.** A host logs each sale on disk, and exchanges its log with the others.
//! 2. **Guess.** It sells while the sales that it knows leave enough seats.
//! 3. **Apology.** When the logs meet, they may exceed the stock. All hosts rank the orders by
//!    their ids, and each refunds its own orders beyond the stock.
//!
//! An apology is a new operation in the log; it undoes nothing. Operations commute, so their order
//! does not matter. Each carries the id of its order as a *uniquifier* (section 5.4). An order that
//! a client has repeated at another host therefore counts once.
//!
//! Two options trade apologies for something else:
//!
//! | option | a host | price |
//! |---|---|---|
//! | `escrow` | sells only its own share of the stock | it refuses orders while seats are left |
//! | `confirm_from` | fetches all logs before a large order | the order waits for all hosts |
//!
//! # Left out
//!
//! Hosts do not trade their escrow shares. A refunded seat is not sold again. All orders after an
//! oversold one are refunded too, even small ones that would fit.

mod service;

use std::time::Duration;

use seedbed_common::parts::causality::VersionVector;
use seedbed_common::parts::journal;
use seedbed_common::units::Nanos;
use seedbed_common::{Protocol, Schema, Tolerance, bugs, options, planted};
use seedbed_sim::{
    Answer, Context, DiskResult, Message, Milestone, Node, NodeId, OpId, VecMap, VecSet,
};
use serde::{Deserialize, Serialize};

pub use service::{Orders, ShopOp, ShopRet, Statement};

use crate::log::{LogEntry, OpLog, send_to_random_peer};

type ShopCtx<'a> = Context<'a, Shop>;

const JOURNAL: &str = "sales";

options! {
    /// The options of the shop.
    pub struct ShopParams {
        /// The number of seats.
        #[range("1..1000000000", usual = "1..100000")]
        pub stock: u64 = 100,
        /// Whether each host sells only an equal share of the stock.
        pub escrow: bool = false,
        /// An order of at least this many seats waits for the logs of all hosts.
        #[range("1..1000000000", usual = "1..1000")]
        pub confirm_from: Option<u64> = None,
        /// How often a host asks a random peer for missing operations.
        #[range("1ms..1000h", usual = "10ms..10s")]
        pub exchange: Nanos = Nanos::from_millis(100),
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

bugs! {
    NoUniquifier = "no-uniquifier" breaks "promises-kept" {
        about: "An order that reaches two hosts is charged twice.",
        source: "Building on Quicksand, section 5.4, omitting the uniquifier",
    }
    NoApology = "no-apology" breaks "promises-kept" {
        about: "A host checks for oversold seats when it sells, but not when logs arrive.",
        source: "Building on Quicksand, section 5.7, omitting the apology",
    }
    SaleNotSynced = "sale-not-synced" breaks "promises-kept" {
        about: "A host confirms a sale before it is on disk.",
        source: "Building on Quicksand, section 5.7, omitting the memory",
    }
}

/// An operation in a log.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Booking {
    /// An order and its number of seats.
    Sale(OpId, u64),
    /// The refund of an order.
    Apology(OpId),
}

/// The messages of the shop. With an order, they are part of its confirmation.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum ShopMessage {
    /// The operations that the sender has.
    Version(VersionVector<NodeId>, Option<OpId>),
    /// New or missing operations.
    Bookings(Vec<LogEntry<Booking>>, Option<OpId>),
}

/// A host of the shop.
#[derive(Debug, Serialize)]
pub struct Shop {
    #[serde(skip)]
    params: ShopParams,
    #[serde(skip)]
    log: OpLog<Booking>,
    /// The seats of each order, by its rank.
    sales: VecMap<OrderRank, u64>,
    /// The orders that this host has sold.
    own: VecSet<OrderRank>,
    refunded: VecSet<OpId>,
    /// Each client's large order, its seats, and the hosts whose logs it waits for.
    confirming: VecMap<NodeId, (OpId, u64, VecSet<NodeId>)>,
}

/// A client's first order ranks before any second order. More sales can only push an order back,
/// so an apology is never premature. Only the bug `no-uniquifier` sets the host.
type OrderRank = (u64, OpId, Option<NodeId>);

impl Node for Shop {
    type Service = Orders;
    type Message = ShopMessage;
    type Timer = ();
    type Params = ShopParams;

    fn boot(ctx: &mut ShopCtx<'_>, params: &ShopParams) -> Self {
        ctx.set_timer((), params.exchange.duration());
        let (sales, own, refunded, confirming) = Default::default();
        let mut shop =
            Shop { params: params.clone(), log: OpLog::new(), sales, own, refunded, confirming };
        let entries = journal::open(&mut ctx.disk(), JOURNAL).inspect_err(|_| ctx.crash());
        entries.iter().flatten().for_each(|entry| _ = shop.apply(ctx.me(), entry));
        shop
    }

    fn on_request(&mut self, ctx: &mut ShopCtx<'_>, id: OpId, op: ShopOp) {
        let ShopOp::Order(seats) = op else {
            return ctx.reply(id, ShopRet::Statement(self.statement()));
        };
        let is_large = self.params.confirm_from.is_some_and(|limit| seats >= limit);
        let peers: VecSet<NodeId> = ctx.peers().collect();
        if !is_large || peers.is_empty() {
            return self.sell(ctx, id, seats).unwrap_or_else(|_| ctx.crash());
        }
        self.confirming.insert(id.client, (id, seats, peers));
        ctx.broadcast(ShopMessage::Version(self.log.version(), Some(id)));
    }

    fn on_message(&mut self, ctx: &mut ShopCtx<'_>, from: NodeId, message: ShopMessage) {
        match message {
            ShopMessage::Version(theirs, order) => {
                let missing = self.log.missing(&theirs);
                if order.is_some() || !missing.is_empty() {
                    // After a crash, this host would reuse the index of an unsynced entry.
                    ctx.sync();
                    ctx.send(from, ShopMessage::Bookings(missing, order));
                }
            }
            ShopMessage::Bookings(entries, order) => {
                let stored = entries.iter().try_for_each(|entry| self.record(ctx, entry));
                let sold =
                    stored.and_then(|()| order.map_or(Ok(()), |id| self.confirm(ctx, from, id)));
                sold.unwrap_or_else(|_| ctx.crash());
            }
        }
    }

    fn on_timer(&mut self, ctx: &mut ShopCtx<'_>, (): ()) {
        send_to_random_peer(ctx, ShopMessage::Version(self.log.version(), None));
        ctx.set_timer((), self.params.exchange.duration());
        planted!(self, NoApology => return);
        self.apologize(ctx).unwrap_or_else(|_| ctx.crash());
    }
}

impl Shop {
    fn rank(&self, id: OpId, seller: NodeId) -> OrderRank {
        planted!(self, NoUniquifier => return (id.number, id, Some(seller)));
        (id.number, id, None)
    }

    /// Returns whether the entry is new.
    fn apply(&mut self, me: NodeId, entry: &LogEntry<Booking>) -> bool {
        let is_new = self.log.insert(entry);
        match entry.op {
            _ if !is_new => {}
            Booking::Sale(id, seats) => {
                let rank = self.rank(id, entry.origin);
                self.sales.insert(rank, seats);
                self.own.extend((entry.origin == me).then_some(rank));
            }
            Booking::Apology(id) => _ = self.refunded.insert(id),
        }
        is_new
    }

    fn record(&mut self, ctx: &mut ShopCtx<'_>, entry: &LogEntry<Booking>) -> DiskResult {
        if self.apply(ctx.me(), entry) {
            journal::append(&mut ctx.disk(), JOURNAL, entry)?;
        }
        Ok(())
    }

    fn originate(&mut self, ctx: &mut ShopCtx<'_>, booking: Booking) -> DiskResult {
        let entry = self.log.next(ctx.me(), booking);
        self.record(ctx, &entry)?;
        ctx.sync();
        ctx.broadcast(ShopMessage::Bookings(vec![entry], None));
        Ok(())
    }

    fn confirm(&mut self, ctx: &mut ShopCtx<'_>, from: NodeId, id: OpId) -> DiskResult {
        let waiting = self.confirming.get_mut(&id.client).filter(|(order, ..)| *order == id);
        let Some(&mut (_, seats, ref mut hosts)) = waiting else { return Ok(()) };
        hosts.remove(&from);
        if !hosts.is_empty() {
            return Ok(());
        }
        self.confirming.remove(&id.client);
        self.sell(ctx, id, seats)
    }

    /// The seats that this host believes it may still sell.
    fn seats_left(&self, ctx: &ShopCtx<'_>) -> u64 {
        let ShopParams { stock, escrow, .. } = self.params;
        if !escrow {
            return stock.saturating_sub(self.sales.values().sum());
        }
        let hosts = ctx.members().len() as u64;
        let place = ctx.members().iter().position(|host| *host == ctx.me());
        let share = place.map_or(0, |place| (stock + place as u64) / hosts);
        share.saturating_sub(self.own.iter().map(|rank| self.sales[rank]).sum())
    }

    fn sell(&mut self, ctx: &mut ShopCtx<'_>, id: OpId, seats: u64) -> DiskResult {
        if !self.sales.contains_key(&self.rank(id, ctx.me())) {
            if seats > self.seats_left(ctx) {
                ctx.reached("sold-out");
                // Another host may have sold an earlier attempt of this order.
                ctx.answer(id, Answer::DoneWithoutDedup(ShopRet::SoldOut));
                return Ok(());
            }
            planted!(self, SaleNotSynced => ctx.reply(id, ShopRet::Sold));
            self.originate(ctx, Booking::Sale(id, seats))?;
        }
        ctx.sync();
        ctx.reply(id, ShopRet::Sold);
        Ok(())
    }

    fn apologize(&mut self, ctx: &mut ShopCtx<'_>) -> DiskResult {
        let (mut total, mut oversold) = (0, Vec::new());
        for (rank, seats) in &self.sales {
            total += seats;
            let is_due = self.own.contains(rank) && !self.refunded.contains(&rank.1);
            oversold.extend((total > self.params.stock && is_due).then_some(rank.1));
        }
        for id in oversold {
            ctx.reached("apologized");
            ctx.note(|| format!("refunds the order {id}, which exceeds the stock"));
            self.originate(ctx, Booking::Apology(id))?;
        }
        Ok(())
    }

    fn statement(&self) -> Statement {
        let charged = self.sales.iter().map(|(rank, seats)| (rank.1, *seats)).collect();
        Statement { stock: self.params.stock, charged, refunded: self.refunded.clone() }
    }
}

impl Protocol for Shop {
    const NAME: &'static str = "shop";
    const ABOUT: &'static str =
        "a shop that sells during partitions, and apologizes or uses escrow";
    const OPTIONS: fn() -> Schema = ShopParams::schema;

    fn milestones() -> Vec<Milestone<Self>> {
        vec![
            Milestone::reported("sold-out", "a host has refused an order"),
            Milestone::reported("apologized", "a host has refunded an oversold order"),
        ]
    }

    fn bugs() -> &'static [seedbed_common::BugInfo] {
        BUGS
    }

    fn guarantees(_: &ShopParams) -> Vec<&'static str> {
        vec!["promises-kept"]
    }

    fn tolerance(_: &ShopParams, hosts: usize) -> Tolerance {
        Tolerance { crashes: hosts, clocks: true, ..Tolerance::default() }
    }

    /// The sales must spread, and then the apologies.
    fn convergence_bound(params: &ShopParams, _: usize) -> Duration {
        params.exchange.duration() * 30
    }
}
