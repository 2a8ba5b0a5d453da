//! The `orders` service. Its check judges the promises to customers, not the states of hosts.

use seedbed_common::units::Probability;
use seedbed_common::{
    Call, CheckKind, HistoryMeasure, OperationMix, TestableService, WorkloadKind, calls, service,
    workload_options,
};
use seedbed_sim::{
    InvariantError, InvariantResult, NodeId, OpId, Outcome, Retry, Target, VecMap, VecSet, ensure,
};
use serde::{Deserialize, Serialize};

service! {
    /// The `orders` service.
    pub Orders = "orders": ShopOp => ShopRet, retry = Retry::SameOperation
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
    /// Each charge, with its order and its seats, by rank.
    pub(super) charged: Vec<(OpId, u64)>,
    pub(super) refunded: VecSet<OpId>,
}

impl Statement {
    /// The seats that customers hold.
    fn seats_held(&self) -> u64 {
        self.charged.iter().filter(|(id, _)| !self.refunded.contains(id)).map(|it| it.1).sum()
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

    fn workloads() -> Vec<WorkloadKind<Self>> {
        vec![WorkloadKind::new("orders", "customers order seats", |options: OrderOptions| {
            let (large, seats) = (options.large, options.seats);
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
        vec![CheckKind::from_calls("promises-kept", about, promises_kept)]
    }

    fn history_measures() -> Vec<HistoryMeasure<Self>> {
        let measure = |name, about, of: fn(&Statement, &[Call<Orders>]) -> u64| {
            HistoryMeasure::<Orders>::new(name, about, move |records| {
                let calls = calls::<Orders>(records);
                Some(of(statements(&calls).last()?.1, &calls) as f64)
            })
        };
        vec![
            measure("apologies", "the number of refunded orders", |it, _| it.refunded.len() as u64),
            measure("lost_sales", "the seats that were refused but stayed empty", |it, calls| {
                let refused = calls.iter().filter_map(|call| match (&call.op, call.ret()) {
                    (ShopOp::Order(seats), Some(ShopRet::SoldOut)) => Some(seats),
                    _ => None,
                });
                it.stock.saturating_sub(it.seats_held()).min(refused.sum())
            }),
        ]
    }
}

/// The final statements.
fn statements(calls: &[Call<Orders>]) -> impl Iterator<Item = (OpId, &Statement)> {
    calls.iter().filter_map(|call| match call.ret() {
        Some(ShopRet::Statement(statement)) if call.is_final => Some((call.id, statement)),
        _ => None,
    })
}

fn promises_kept(calls: &[Call<Orders>]) -> InvariantResult {
    let Some((first, books)) = statements(calls).next() else { return Ok(()) };
    let violation = |text: String, id: OpId| InvariantError::new(text).item(id).item(first);
    let mut charges: VecMap<OpId, u32> = VecMap::new();
    books.charged.iter().for_each(|(id, _)| *charges.entry(*id).or_default() += 1);
    for call in calls.iter().filter(|call| matches!(call.op, ShopOp::Order(_))) {
        let (allowed, state) = match call.outcome {
            Outcome::Ok(ShopRet::Sold) => (1..=1, "sold"),
            Outcome::Info => (0..=1, "unanswered"),
            Outcome::Ok(_) | Outcome::Fail => (0..=0, "refused"),
        };
        let times = charges.get(&call.id).copied().unwrap_or_default();
        ensure(allowed.contains(&times), || {
            violation(
                format!("the order {} was {state}, and charged {times} times", call.id),
                call.id,
            )
        })?;
    }
    let (stock, held) = (books.stock, books.seats_held());
    ensure(held <= stock, || violation(format!("customers hold {held} of {stock} seats"), first))?;
    let mut total = 0;
    for (id, seats) in &books.charged {
        total += seats;
        ensure(total > stock || !books.refunded.contains(id), || {
            violation(format!("the order {id} was refunded, although it fits into the stock"), *id)
        })?;
    }
    statements(calls).try_for_each(|(id, other)| {
        ensure(other == books, || violation("two final statements differ".to_owned(), id))
    })
}
