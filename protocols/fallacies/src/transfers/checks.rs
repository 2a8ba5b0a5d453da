//! The invariant and the measures compare the payer's records with the bank's.

use seedbed_sim::Milestone;

use super::{TransferParams, Transfers};
use crate::prelude::*;

impl Protocol for Transfers {
    const NAME: &'static str = "transfers";
    const ABOUT: &'static str = "bank transfers with one attempt, retries, or retries and ids";
    const OPTIONS: fn() -> Schema = TransferParams::schema;

    fn roles() -> &'static [(&'static str, &'static str)] {
        &[("bank", "executes transfers"), ("payer", "sends transfers")]
    }

    fn check_roles(_: &TransferParams, count: &dyn Fn(&str) -> u64) -> Result<(), String> {
        require_one(count, "bank").and(require_one(count, "payer"))
    }

    fn tolerance(_: &TransferParams, _: usize) -> Tolerance {
        Tolerance::default()
    }

    fn invariants(_: &TransferParams) -> Vec<Box<dyn Invariant<Self>>> {
        let about = "the bank has executed each finished transfer exactly once";
        vec![state_invariant::<Self>("exactly-once", about, |_, _, world| {
            let (Some(payer), Some(bank)) = (node_with(world, "payer"), node_with(world, "bank"))
            else {
                return Ok(());
            };
            // A delayed request can repeat any earlier transfer.
            let finished = bank.latest.filter(|id| *id < payer.current());
            let mut ids = finished.into_iter().chain(payer.current().checked_sub(1));
            let Some(id) = ids.find(|id| executions(bank, *id) != 1) else { return Ok(()) };
            let (sent, times) = (payer.finished[id as usize], executions(bank, id));
            seedbed_sim::violation(match times {
                0 if payer.confirmed == payer.current() => {
                    format!("the bank confirmed transfer {id}, but has lost its record")
                }
                0 => format!("transfer {id} was sent once, but did not reach the bank"),
                _ if times > sent => format!("the network duplicated transfer {id}"),
                _ => format!(
                    "transfer {id} was sent {sent} times because no receipt arrived, and the bank \
                     executed it {times} times"
                ),
            })
        })]
    }

    fn milestones() -> Vec<Milestone<Self>> {
        let is_done = |_: &View<'_, Self>, _, it: &Self| it.current() == it.params.transfers;
        vec![Milestone::anywhere("all-finished", "the payer has finished all transfers", is_done)]
    }

    fn measures() -> Vec<Box<dyn Measure<Self>>> {
        vec![
            at_end("missing", "the share of transfers that the bank never executed", |world| {
                share(world, |times| times == 0)
            }),
            at_end("doubled", "the share of transfers that the bank repeated", |world| {
                share(world, |times| times > 1)
            }),
            at_end::<Self>("unconfirmed", "the share of transfers without a receipt", |world| {
                let payer = node_with(world, "payer").filter(|payer| payer.current() > 0)?;
                Some(f64::from(payer.current() - payer.confirmed) / f64::from(payer.current()))
            }),
        ]
    }
}

fn executions(bank: &Transfers, id: u32) -> u32 {
    bank.executed.get(&id).copied().unwrap_or(0)
}

/// The share of finished transfers whose number of executions matches.
fn share(world: &View<'_, Transfers>, matches: fn(u32) -> bool) -> Option<f64> {
    let (finished, bank) = (node_with(world, "payer")?.current(), node_with(world, "bank")?);
    let count = (0..finished).filter(|id| matches(executions(bank, *id))).count();
    (finished > 0).then(|| count as f64 / f64::from(finished))
}
