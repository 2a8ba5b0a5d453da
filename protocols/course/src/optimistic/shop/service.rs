//! The `orders` service. Its check judges the promises to customers, not the states of hosts.

use std::fmt;

use seedbed_common::units::Probability;
use seedbed_common::words::count;
use seedbed_common::{
    CheckKind, ClientCall, HistoryMeasure, OperationMix, TestableService, WorkloadKind, calls,
    service, workload_options,
};
use seedbed_sim::{
    InvariantError, InvariantResult, NodeId, OpId, Outcome, Retry, Target, VecMap, VecSet, ensure,
};
use serde::{Deserialize, Serialize};

service! {
    /// The `orders` service.
    pub Orders = "orders": ShopOp => ShopRet, retry = Retry::SameOperation, display
}

/// A client operation. In scripts: `{"order": 2}` or `"statement"`.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ShopOp {
    /// Buy this number of seats.
    Order(u64),
    /// List all charges and refunds.
    Statement,
}

/// The result of an operation.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ShopRet {
    /// The customer is charged, and gets the seats or a refund.
    Sold,
    /// The customer is not charged.
    SoldOut,
    /// The books of one host.
    Statement(Statement),
}

/// The books of one host.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Statement {
    pub(super) stock: u64,
    /// The charges, by the rank of their orders.
    pub(super) charged: Vec<Charge>,
    pub(super) refunded: VecSet<OpId>,
}

/// A payment for an order. A refund does not remove it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Charge {
    pub(super) order: OpId,
    pub(super) seats: u64,
}

impl Statement {
    /// The seats that customers hold.
    fn seats_held(&self) -> u64 {
        let kept = self.charged.iter().filter(|charge| !self.refunded.contains(&charge.order));
        kept.map(|charge| charge.seats).sum()
    }
}

/// A number of seats, such as `2 seats`.
pub(super) fn describe_seats(seats: u64) -> String {
    count(seats as usize, "seat", "seats")
}

impl fmt::Display for ShopOp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ShopOp::Order(seats) => write!(f, "order {}", describe_seats(*seats)),
            ShopOp::Statement => f.write_str("statement"),
        }
    }
}

impl fmt::Display for ShopRet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ShopRet::Sold => f.write_str("sold"),
            ShopRet::SoldOut => f.write_str("sold out"),
            ShopRet::Statement(statement) => write!(
                f,
                "{}, {}, {} of {} held",
                count(statement.charged.len(), "charge", "charges"),
                count(statement.refunded.len(), "refund", "refunds"),
                statement.seats_held(),
                describe_seats(statement.stock)
            ),
        }
    }
}

workload_options! {
    /// The options of the workload `orders`.
    struct OrderOptions(clients = 2, timeout_secs = 1) {
        /// The share of large orders. The others are for one seat.
        #[range("0%..100%", usual = "0%..100%")]
        large: Probability = Probability::NEVER,
        /// The seats in a large order.
        #[range("1..1000000", usual = "2..1000")]
        seats: u64 = 10,
        /// Whether a client always uses the same host: the first client the first host, and so on.
        /// Otherwise it repeats an unanswered order at another host.
        sticky: bool = true,
    }
}

impl TestableService for Orders {
    const ABOUT: &'static str = "orders from a limited stock of seats";
    const EXAMPLES: &'static [&'static str] = &["order 10", "statement"];

    fn workloads() -> Vec<WorkloadKind<Self>> {
        vec![WorkloadKind::new("orders", "customers order seats", |options: OrderOptions| {
            let OrderOptions { large, seats, .. } = options;
            let mix = OperationMix::<Orders>::new().rest(Target::Any, move |client| {
                ShopOp::Order(if client.rng.chance(large) { seats } else { 1 })
            });
            Ok(options.plan(mix.sticky(options.sticky)))
        })]
    }

    fn final_operations(members: &[NodeId]) -> Vec<(ShopOp, Target)> {
        members.iter().map(|host| (ShopOp::Statement, Target::Host(*host))).collect()
    }

    fn checks() -> Vec<CheckKind<Self>> {
        let about = "each sale is charged once, and gets its seats or a refund with a cause";
        let check = CheckKind::from_calls("promises-kept", about, promises_kept).eventual();
        vec![check.needing_write(|op| matches!(op, ShopOp::Order(_)))]
    }

    fn history_measures() -> Vec<HistoryMeasure<Self>> {
        vec![
            HistoryMeasure::<Orders>::new(
                "apologies",
                "the number of refunded orders",
                |records| {
                    let calls = calls::<Orders>(records);
                    Some(final_statements(&calls).last()?.statement.refunded.len() as f64)
                },
            )
            .absent_because("no final statement was read"),
            HistoryMeasure::<Orders>::new(
                "lost_sales",
                "the seats that were refused but stayed empty",
                |records| lost_sales(&calls::<Orders>(records)),
            )
            .absent_because("no final statement was read"),
        ]
    }
}

/// The statement of one host at the end of a run.
struct FinalStatement<'c> {
    id: OpId,
    statement: &'c Statement,
}

fn final_statements(calls: &[ClientCall<Orders>]) -> impl Iterator<Item = FinalStatement<'_>> {
    calls.iter().filter_map(|call| match call.ret() {
        Some(ShopRet::Statement(statement)) if call.is_final => {
            Some(FinalStatement { id: call.id, statement })
        }
        _ => None,
    })
}

fn lost_sales(calls: &[ClientCall<Orders>]) -> Option<f64> {
    let statement = final_statements(calls).last()?.statement;
    let empty_seats = statement.stock.saturating_sub(statement.seats_held());
    let mut refused_seats = 0;
    for call in calls {
        if let (ShopOp::Order(seats), Some(ShopRet::SoldOut)) = (&call.op, call.ret()) {
            refused_seats += seats;
        }
    }
    Some(empty_seats.min(refused_seats) as f64)
}

/// Checks the first final statement. All others must be equal to it.
fn promises_kept(calls: &[ClientCall<Orders>]) -> InvariantResult {
    let Some(first) = final_statements(calls).next() else { return Ok(()) };
    first.check_charges(calls)?;
    first.check_refunds()?;
    for other in final_statements(calls) {
        ensure(other.statement == first.statement, || {
            first.error("two final statements differ".to_owned(), other.id)
        })?;
    }
    Ok(())
}

impl FinalStatement<'_> {
    /// A customer pays once for a sold order, and never for a refused one.
    fn check_charges(&self, calls: &[ClientCall<Orders>]) -> InvariantResult {
        let mut charge_counts: VecMap<OpId, u32> = VecMap::new();
        for charge in &self.statement.charged {
            *charge_counts.entry(charge.order).or_default() += 1;
        }
        for call in calls.iter().filter(|call| matches!(call.op, ShopOp::Order(_))) {
            let (allowed, state) = match call.outcome {
                Outcome::Ok(ShopRet::Sold) => (1..=1, "sold"),
                Outcome::Info => (0..=1, "unanswered"),
                Outcome::Ok(_) | Outcome::Fail => (0..=0, "refused"),
            };
            let times = charge_counts.get(&call.id).copied().unwrap_or_default();
            ensure(allowed.contains(&times), || {
                let text = format!("the order {} was {state}, and charged {times} times", call.id);
                self.error(text, call.id)
            })?;
        }
        Ok(())
    }

    /// The shop refunds enough orders to stay within its stock, and none that fits into it.
    fn check_refunds(&self) -> InvariantResult {
        let Statement { stock, charged, refunded } = self.statement;
        let held = self.statement.seats_held();
        ensure(held <= *stock, || {
            self.error(format!("customers hold {held} seats, but only {stock} exist"), self.id)
        })?;
        let mut seats_so_far = 0;
        for Charge { order, seats } in charged {
            seats_so_far += seats;
            ensure(seats_so_far > *stock || !refunded.contains(order), || {
                let text =
                    format!("the order {order} was refunded, although it fits into the stock");
                self.error(text, *order)
            })?;
        }
        Ok(())
    }

    /// A violation that points at the operation `id` and at this statement.
    fn error(&self, text: String, id: OpId) -> InvariantError {
        InvariantError::new(text).item(id).item(self.id)
    }
}
