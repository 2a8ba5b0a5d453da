//! The workload `cart`: clients add unique numbers to one shared set, and may remove them.
//!
//! This is the shopping cart of Dynamo (section 4.4). Without removals it is Jepsen's set test.

use std::collections::BTreeSet;

use seedbed_checkers::{SetOp, SetRet};
use seedbed_common::units::{Nanos, Probability, Rate};
use seedbed_common::{
    CheckKind, ClientState, HistoryMeasure, HistoryRecord, OperationMix, OptionsError,
    WorkloadKind, WorkloadPlan, calls, client_config, eight_attempts, options,
};
use seedbed_sim::{ClientRecord, HistoryEvent, NodeId, OpId, Outcome, Target, VecMap};
use serde::{Deserialize, Serialize};

use super::{Kv, KvOp, KvRet, Text, if_linearizable};
use crate::final_reads::FinalReads;

const CART: &str = "cart";
/// The prefix of the keys in [`CartMethod::Columns`].
const COLUMN: &str = "cart/";

options! {
    /// The options of the workload `cart`.
    struct CartOptions {
        /// The number of clients.
        #[range("1..1000000", usual = "1..1000")]
        clients: u32 = 5,
        /// The rate of operations, summed over all clients. If omitted, each client starts its next
        /// operation when the previous one completes.
        #[range("1/1000h..1000000000/s", usual = "1/min..100000/s")]
        rate: Option<Rate> = None,
        /// How a client changes the cart. `rewrite` reads all siblings and writes their union back.
        /// `compare-and-set` writes only if the cart is unchanged. `append` sends only the new
        /// number. `columns` writes one key for each number.
        by: CartMethod = CartMethod::Rewrite,
        /// The share of changes that remove a number. Not possible with `append`.
        #[range("0%..100%", usual = "0%..50%")]
        removals: Probability = Probability::NEVER,
        /// Whether the first client uses the first host unless redirected, and so on.
        sticky: bool = false,
        /// The client timeout for one operation.
        #[range("1ns..1000h", usual = "50ms..5s")]
        timeout: Nanos = Nanos::from_secs(2),
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum CartMethod {
    Rewrite,
    CompareAndSet,
    Append,
    Columns,
}

pub(super) fn workload() -> WorkloadKind<Kv> {
    let about = "clients add unique numbers to one shared set, and may remove them";
    WorkloadKind::new("cart", about, |options: CartOptions| {
        if options.by == CartMethod::Append && options.removals != Probability::NEVER {
            return Err(OptionsError::new("removals", "`append` cannot remove: change `by`"));
        }
        let config = eight_attempts(client_config(options.clients, options.rate, options.timeout));
        let CartOptions { clients, sticky, .. } = options;
        let checks = match options.by {
            // Without siblings, the last of two concurrent rewrites wins.
            CartMethod::Rewrite => Vec::new(),
            _ => if_linearizable(&["nothing-lost", "reads-sound"]),
        };
        let mix = OperationMix::new().rest(Target::Leader, move |client| options.next(client));
        let added = |op: &KvOp, _: &KvRet| match op {
            KvOp::Put(key, _) => column(key),
            _ => None,
        };
        Ok(WorkloadPlan { checks, ..mix.sticky(sticky).keep(added).plan(clients, config) })
    })
}

impl CartOptions {
    fn next(&self, client: &mut ClientState<'_, Kv>) -> KvOp {
        let removes = client.rng.chance(self.removals);
        // The first two methods alternate between a read and a write of the whole cart.
        match (self.by, client.last) {
            (CartMethod::Rewrite, Some((_, Outcome::Ok(ret @ KvRet::Siblings(_, context))))) => {
                KvOp::Write(CART.into(), changed_cart(client, ret, removes), context.clone())
            }
            (CartMethod::Rewrite, _) => KvOp::Read(CART.into()),
            (CartMethod::CompareAndSet, Some((_, Outcome::Ok(ret @ KvRet::Value(old))))) => {
                KvOp::CompareAndSet(CART.into(), old.clone(), changed_cart(client, ret, removes))
            }
            (CartMethod::CompareAndSet, _) => KvOp::Get(CART.into()),
            (CartMethod::Append, _) => {
                KvOp::Append(CART.into(), format!("{} ", new_number(client)).into())
            }
            (CartMethod::Columns, _) if removes && !client.kept.is_empty() => {
                KvOp::Delete(format!("{COLUMN}{}", client.kept.remove(0)).into())
            }
            (CartMethod::Columns, _) => {
                KvOp::Put(format!("{COLUMN}{}", new_number(client)).into(), "1".into())
            }
        }
    }
}

/// The millions tell the clients apart, and the numbers stay readable.
fn new_number(client: &mut ClientState<'_, Kv>) -> u64 {
    u64::from(client.number + 1) * 1_000_000 + client.count()
}

/// The cart that `read` returned, with one number removed or added.
fn changed_cart(client: &mut ClientState<'_, Kv>, read: &KvRet, removes: bool) -> Text {
    let mut cart = numbers_in(read);
    if removes && !cart.is_empty() {
        cart.pop_first();
    } else {
        cart.insert(new_number(client));
    }
    // An empty cart is a space, because the empty string would delete the key.
    if cart.is_empty() {
        return " ".into();
    }
    cart.iter().map(|number| format!("{number} ")).collect::<String>().into()
}

fn column(key: &str) -> Option<u64> {
    key.strip_prefix(COLUMN)?.parse().ok()
}

fn numbers(value: &str) -> impl Iterator<Item = u64> {
    value.split(' ').filter_map(|word| word.parse().ok())
}

/// The content of the cart according to the result of a read: the union of all siblings.
fn numbers_in(ret: &KvRet) -> BTreeSet<u64> {
    let of_key = |key: &str, value: &str| match key {
        CART => numbers(value).collect(),
        _ => Vec::from_iter(column(key)),
    };
    match ret {
        KvRet::Value(value) => numbers(value).collect(),
        KvRet::Siblings(values, _) => values.iter().flat_map(|value| numbers(value)).collect(),
        KvRet::All(keys) => keys.iter().flat_map(|(key, held)| of_key(key, &held.value)).collect(),
        KvRet::AllSiblings(keys) => {
            let pairs =
                keys.iter().flat_map(|(key, all)| all.iter().map(move |value| (key, value)));
            pairs.flat_map(|(key, value)| of_key(key, value)).collect()
        }
        KvRet::Done | KvRet::Refused | KvRet::Versioned(..) | KvRet::NoKey | KvRet::Config(_) => {
            BTreeSet::new()
        }
    }
}

/// The set operation that `op` stands for. `seen` is the cart that the client read last.
fn set_operation(op: &KvOp, seen: &BTreeSet<u64>) -> Option<SetOp<u64>> {
    match op.plain() {
        KvOp::ReadAll => Some(SetOp::Read),
        KvOp::Put(key, _) => column(key).map(SetOp::Add),
        KvOp::Delete(key) => column(key).map(SetOp::Remove),
        KvOp::Append(key, more) if key == CART => numbers(more).next().map(SetOp::Add),
        KvOp::Write(key, value, _) | KvOp::CompareAndSet(key, _, value) if key == CART => {
            let written: BTreeSet<u64> = numbers(value).collect();
            let removed = || seen.difference(&written).next().copied().map(SetOp::Remove);
            written.difference(seen).next().copied().map(SetOp::Add).or_else(removed)
        }
        _ => None,
    }
}

/// Translates the history to operations on a set.
fn as_set(records: &[HistoryRecord<Kv>]) -> FinalReads {
    let mut seen: VecMap<NodeId, BTreeSet<u64>> = VecMap::new();
    let mut open: VecMap<OpId, SetOp<u64>> = VecMap::new();
    let mut translated = Vec::new();
    for &ClientRecord { time, op: id, generation, last, timed_out, ref event } in records {
        let seen = seen.entry(id.client).or_default();
        let event = match (event, open.remove(&id)) {
            (&HistoryEvent::Invoke { ref op, intended, is_retry }, _) => {
                let Some(op) = set_operation(op, seen) else { continue };
                open.insert(id, op.clone());
                HistoryEvent::Invoke { op, intended, is_retry }
            }
            // The read before a write is not a set operation. It shows what the write changes.
            (HistoryEvent::Ok(ret), None) => {
                *seen = numbers_in(ret);
                continue;
            }
            (_, None) => continue,
            (HistoryEvent::Ok(KvRet::Refused) | HistoryEvent::Fail, _) => HistoryEvent::Fail,
            (HistoryEvent::Ok(ret), Some(SetOp::Read)) => {
                HistoryEvent::Ok(SetRet::Members(numbers_in(ret).into_iter().collect()))
            }
            (HistoryEvent::Ok(_), Some(SetOp::Remove(_))) => HistoryEvent::Ok(SetRet::Answer(true)),
            (HistoryEvent::Ok(_), _) => HistoryEvent::Ok(SetRet::Done),
            (HistoryEvent::Info, _) => HistoryEvent::Info,
        };
        translated.push(ClientRecord { time, op: id, generation, last, timed_out, event });
    }
    FinalReads::of(&translated, SetOp::clone, SetRet::clone)
}

pub(super) fn checks() -> [CheckKind<Kv>; 3] {
    [
        CheckKind::new(
            "nothing-lost",
            "the final cart has every acknowledged addition",
            |records| as_set(records).nothing_lost(),
        )
        .eventual(),
        CheckKind::new("nothing-revived", "the final cart has no removed number", |records| {
            as_set(records).nothing_revived()
        })
        .eventual(),
        CheckKind::new(
            "reads-sound",
            "the final cart has no number whose addition failed",
            |records| as_set(records).nothing_invented(),
        ),
    ]
}

pub(super) fn measures() -> [HistoryMeasure<Kv>; 2] {
    let lost = "the share of acknowledged additions that the final cart lacks";
    [
        HistoryMeasure::<Kv>::new("lost_writes", lost, |records| as_set(records).lost_share())
            .absent_because("no final read followed an acknowledged addition"),
        HistoryMeasure::<Kv>::new(
            "most_siblings",
            "the most values that one read returned",
            |records| {
                let siblings = |ret: &KvRet| match ret {
                    KvRet::Siblings(values, _) => Some(values.len()),
                    _ => None,
                };
                let calls = calls::<Kv>(records);
                calls.iter().filter_map(|call| siblings(call.ret()?)).max().map(|most| most as f64)
            },
        )
        .absent_because("no read returned a cart"),
    ]
    .map(|measure| HistoryMeasure { workload: Some("cart"), ..measure })
}
