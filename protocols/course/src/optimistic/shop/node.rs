//! A host of the shop: its memory, its guesses and its apologies (section 5.7).

use seedbed_common::parts::journal;
use seedbed_common::planted;
use seedbed_sim::{Answer, DiskResult, Node, NodeId, OpId, VecMap, VecSet};
use serde::Serialize;

use super::service::Charge;
use super::{
    Booking, Bug, Orders, ShopCtx, ShopMessage, ShopOp, ShopParams, ShopRet, Statement, bugs,
};
use crate::optimistic::log::{LogEntry, OpLog, send_to_random_peer};

const JOURNAL: &str = "sales";

/// A host of the shop. A restart rebuilds all fields from the journal, except `large_orders`.
#[derive(Debug, Serialize)]
pub struct Shop {
    #[serde(skip)]
    params: ShopParams,
    /// The *memory*: all bookings that this host knows.
    #[serde(skip)]
    log: OpLog<Booking>,
    /// The seats of each order that any host has sold.
    sales: VecMap<OrderRank, u64>,
    /// The orders that this host has sold. Invariant: all of them are in `sales`.
    own_sales: VecSet<OrderRank>,
    refunded: VecSet<OpId>,
    /// The order of each client that waits for the logs of other hosts.
    large_orders: VecMap<NodeId, LargeOrder>,
}

/// The place of an order in the queue for seats. It depends only on the order's id, so all hosts
/// rank the orders alike, in whichever order they hear of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(super) struct OrderRank {
    /// The client's sequence number: all first orders rank before any second order.
    pub(super) sequence: u64,
    pub(super) order: OpId,
}

#[derive(Debug, Serialize)]
struct LargeOrder {
    order: OpId,
    seats: u64,
    /// The hosts that have not sent their logs.
    unanswered: VecSet<NodeId>,
}

impl Node for Shop {
    type Service = Orders;
    type Message = ShopMessage;
    type Timer = ();
    type Params = ShopParams;

    fn boot(ctx: &mut ShopCtx<'_>, params: &ShopParams) -> Self {
        ctx.set_timer((), params.exchange.duration());
        let mut shop = Shop {
            params: params.clone(),
            log: OpLog::new(),
            sales: VecMap::new(),
            own_sales: VecSet::new(),
            refunded: VecSet::new(),
            large_orders: VecMap::new(),
        };
        if shop.recover(ctx).is_err() {
            ctx.crash();
        }
        shop
    }

    fn on_request(&mut self, ctx: &mut ShopCtx<'_>, id: OpId, op: ShopOp) {
        match op {
            ShopOp::Statement => ctx.reply(id, ShopRet::Statement(self.statement())),
            ShopOp::Order(seats) => {
                if self.on_order(ctx, id, seats).is_err() {
                    ctx.crash();
                }
            }
        }
    }

    fn on_message(&mut self, ctx: &mut ShopCtx<'_>, from: NodeId, message: ShopMessage) {
        match message {
            ShopMessage::Version { version, large_order } => {
                // A large order needs the whole log. Anti-entropy can take it in batches.
                let entries = match large_order {
                    Some(_) => Some(self.log.missing_from(&version)),
                    None => self.log.next_batch(from, &version),
                };
                if let Some(entries) = entries {
                    // After a crash, this host would reuse the position of an unsynced booking.
                    ctx.sync();
                    ctx.send(from, ShopMessage::Bookings { entries, large_order });
                }
            }
            ShopMessage::Bookings { entries, large_order } => {
                if self.on_bookings(ctx, from, &entries, large_order).is_err() {
                    ctx.crash();
                }
            }
        }
    }

    fn on_timer(&mut self, ctx: &mut ShopCtx<'_>, (): ()) {
        self.log.tick();
        let version = self.log.version();
        send_to_random_peer(ctx, ShopMessage::Version { version, large_order: None });
        ctx.set_timer((), self.params.exchange.duration());
        planted!(self, NoApology => return);
        if self.apologize(ctx).is_err() {
            ctx.crash();
        }
    }

    fn describe_timer((): ()) -> String {
        "exchange".to_owned()
    }
}

// Memories.
impl Shop {
    fn recover(&mut self, ctx: &mut ShopCtx<'_>) -> DiskResult {
        for entry in journal::open(&mut ctx.disk(), JOURNAL)? {
            self.apply(ctx.me(), &entry);
        }
        Ok(())
    }

    /// Adds a booking to the state. Returns false if it is a duplicate, or follows a gap in its
    /// origin's log. A later exchange fills the gap.
    fn apply(&mut self, me: NodeId, entry: &LogEntry<Booking>) -> bool {
        if !self.log.try_append(entry) {
            return false;
        }
        match entry.op {
            // Section 5.4: a client may have repeated its order at another host, and both hosts may
            // have sold it. Both sales have the same rank, so the order counts once.
            Booking::Sale { order, seats } => {
                let seller = entry.position.origin;
                let rank = OrderRank::of(order);
                planted!(self, NoUniquifier => let rank = bugs::rank_by_seller(order, seller));
                self.sales.insert(rank, seats);
                if seller == me {
                    self.own_sales.insert(rank);
                }
            }
            Booking::Apology { order } => {
                self.refunded.insert(order);
            }
        }
        true
    }

    /// Applies a booking, and writes it to the journal if it is new.
    fn remember(&mut self, ctx: &mut ShopCtx<'_>, entry: &LogEntry<Booking>) -> DiskResult {
        if self.apply(ctx.me(), entry) {
            journal::append(&mut ctx.disk(), JOURNAL, entry)?;
        }
        Ok(())
    }

    /// Appends a booking to this host's own log, and sends it to the others once it is on disk.
    fn originate(&mut self, ctx: &mut ShopCtx<'_>, booking: Booking) -> DiskResult {
        let entry = LogEntry { position: self.log.next_position(ctx.me()), op: booking };
        self.remember(ctx, &entry)?;
        assert!(self.log.contains(entry.position), "a host's own log has no gaps");
        ctx.sync();
        ctx.broadcast(ShopMessage::Bookings { entries: vec![entry], large_order: None });
        Ok(())
    }

    fn on_bookings(
        &mut self,
        ctx: &mut ShopCtx<'_>,
        from: NodeId,
        entries: &[LogEntry<Booking>],
        large_order: Option<OpId>,
    ) -> DiskResult {
        for entry in entries {
            self.remember(ctx, entry)?;
        }
        if let Some(order) = large_order {
            self.continue_large_order(ctx, from, order)?;
        }
        Ok(())
    }

    fn statement(&self) -> Statement {
        let charges = self.sales.iter().map(|(rank, &seats)| Charge { order: rank.order, seats });
        Statement {
            stock: self.params.stock,
            charged: charges.collect(),
            refunded: self.refunded.clone(),
        }
    }
}

// Guesses.
impl Shop {
    /// A customer orders. A small order is worth the risk of an apology. A large one first waits
    /// for the logs of all hosts, and so is not available during a partition.
    fn on_order(&mut self, ctx: &mut ShopCtx<'_>, order: OpId, seats: u64) -> DiskResult {
        let is_large = self.params.confirm_from.is_some_and(|limit| seats >= limit);
        let peers: VecSet<NodeId> = ctx.peers().collect();
        if !is_large || peers.is_empty() {
            return self.sell(ctx, order, seats);
        }
        self.large_orders.insert(order.client, LargeOrder { order, seats, unanswered: peers });
        let version = self.log.version();
        ctx.broadcast(ShopMessage::Version { version, large_order: Some(order) });
        Ok(())
    }

    /// The log of `from` has arrived. With the last log, this host decides. That is still a guess,
    /// because the other hosts go on selling, but it rests on recent knowledge.
    fn continue_large_order(
        &mut self,
        ctx: &mut ShopCtx<'_>,
        from: NodeId,
        order: OpId,
    ) -> DiskResult {
        let waiting = self.large_orders.get_mut(&order.client);
        let Some(large) = waiting.filter(|large| large.order == order) else { return Ok(()) };
        large.unanswered.remove(&from);
        if !large.unanswered.is_empty() {
            return Ok(());
        }
        let seats = large.seats;
        self.large_orders.remove(&order.client);
        self.sell(ctx, order, seats)
    }

    /// The *guess*: sells if the sales that this host knows leave enough seats.
    fn sell(&mut self, ctx: &mut ShopCtx<'_>, order: OpId, seats: u64) -> DiskResult {
        let rank = OrderRank::of(order);
        planted!(self, NoUniquifier => let rank = bugs::rank_by_seller(order, ctx.me()));
        let is_already_sold = self.sales.contains_key(&rank);
        if !is_already_sold {
            if seats > self.seats_left(ctx) {
                ctx.reached("sold-out");
                // Another host may have sold an earlier attempt of this order.
                ctx.answer(order, Answer::DoneWithoutDedup(ShopRet::SoldOut));
                return Ok(());
            }
            planted!(self, SaleNotSynced => ctx.reply(order, ShopRet::Sold));
            self.originate(ctx, Booking::Sale { order, seats })?;
            let sold: u64 = self.sales.values().sum();
            assert!(sold <= self.params.stock, "a host must not knowingly oversell");
        }
        // The shop must remember each promise, even one that it has only heard of from another
        // host.
        ctx.sync();
        ctx.reply(order, ShopRet::Sold);
        Ok(())
    }

    /// The seats that this host believes it may still sell.
    fn seats_left(&self, ctx: &ShopCtx<'_>) -> u64 {
        if !self.params.escrow {
            let sold: u64 = self.sales.values().sum();
            return self.params.stock.saturating_sub(sold);
        }
        // With escrow, no other host can sell these seats, so the guess is always right.
        let sold_here: u64 = self.own_sales.iter().map(|rank| self.sales[rank]).sum();
        self.escrow_share(ctx).saturating_sub(sold_here)
    }

    /// This host's share of the stock. Adding its index before the division gives the remainder to
    /// the last hosts, so the shares add up to exactly the stock.
    fn escrow_share(&self, ctx: &ShopCtx<'_>) -> u64 {
        let members = ctx.members();
        match members.iter().position(|host| *host == ctx.me()) {
            Some(index) => (self.params.stock + index as u64) / members.len() as u64,
            None => 0,
        }
    }
}

// Apologies.
impl Shop {
    /// The *apology*: refunds the orders of this host that rank beyond the stock. Sales that it
    /// hears of later can only push an order further back, so no apology is premature.
    fn apologize(&mut self, ctx: &mut ShopCtx<'_>) -> DiskResult {
        let mut seats_so_far = 0;
        let mut to_refund = Vec::new();
        for (rank, seats) in &self.sales {
            seats_so_far += seats;
            let is_oversold = seats_so_far > self.params.stock;
            if is_oversold && self.own_sales.contains(rank) && !self.refunded.contains(&rank.order)
            {
                to_refund.push(rank.order);
            }
        }
        assert!(!self.params.escrow || to_refund.is_empty(), "escrow never oversells");
        for order in to_refund {
            ctx.reached("apologized");
            ctx.note(|| format!("refunds the order {order}, which exceeds the stock"));
            self.originate(ctx, Booking::Apology { order })?;
        }
        Ok(())
    }
}

impl OrderRank {
    fn of(order: OpId) -> OrderRank {
        OrderRank { sequence: order.number, order }
    }
}
