//! The invariant and the measures compare the payer's records with the bank's.

use seedbed_common::generate::{Declaration, between, json};
use seedbed_common::{Picture, Tile};
use seedbed_sim::{InvariantError, InvariantResult, Milestone};

use super::{Bank, Payer, TransferId, TransferParams, Transfers};
use crate::fallacies::prelude::*;

impl Protocol for Transfers {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: TransferParams::schema,
        roles: &[("bank", "executes transfers"), ("payer", "sends transfers")],
        ..ProtocolInfo::new(
            "transfers",
            "bank transfers with one attempt, retries, or retries and ids",
        )
    };

    fn properties(_: &TransferParams) -> Properties<Self> {
        Properties {
            invariants: invariants(),
            milestones: milestones(),
            measures: measures(),
            ..Properties::default()
        }
    }

    fn contract(_: &TransferParams, hosts: usize) -> Contract {
        Contract { tolerance: Tolerance::default(), ..default_contract::<Self>(hosts) }
    }

    fn check_roles(_: &TransferParams, count: &dyn Fn(&str) -> u64) -> Result<(), String> {
        require_one(count, "bank").and(require_one(count, "payer"))
    }

    /// The other settings show how transfers get lost or repeated.
    fn generated_fields(_: &TransferParams) -> Declaration {
        Declaration::new()
            .params(json!({ "retry": true, "deduplicate": true, "transfers": between(1, 300) }))
            .params(json!({ "timeout": between("1ms", "500ms") }))
            .nodes(json!({ "bank": 1, "payer": 1 }))
            .checks(["all-finished"])
    }

    fn view(&self, picture: &mut Picture) {
        let attempts = &self.payer.finished;
        let current = attempts.len() as u64;
        picture.row("attempts of each transfer", 0..current + 1, |id| {
            match attempts.get(id as usize) {
                Some(count) => Some(Tile::new(count)),
                None => (self.payer.attempts > 0).then(|| Tile::new(self.payer.attempts).pending()),
            }
        });
        let executed = &self.bank.executed;
        let end = executed.keys().next_back().map_or(0, |last| u64::from(*last) + 1);
        picture.row("executions of each transfer", 0..end, |id| {
            let count = *executed.get(&(id as u32))?;
            Some(if count == 1 { Tile::new(count).done() } else { Tile::new(count).failed() })
        });
    }
}

fn invariants() -> Vec<Box<dyn Invariant<Transfers>>> {
    let about = "the bank has executed each finished transfer exactly once";
    vec![state_invariant::<Transfers>("exactly-once", about, |_, _, world| {
        let (Some(payer), Some(bank)) = (payer_of(world), bank_of(world)) else {
            return Ok(());
        };
        // A step can affect only two transfers. A delayed request can repeat any earlier one,
        // and the payer may just have finished one.
        if let Some(requested) = bank.latest_request
            && requested < payer.current()
        {
            check_finished(payer, bank, requested)?;
        }
        match payer.current().checked_sub(1) {
            Some(last_finished) => check_finished(payer, bank, last_finished),
            None => Ok(()),
        }
    })]
}

fn milestones() -> Vec<Milestone<Transfers>> {
    let is_done = |world: &View<'_, Transfers>, host, node: &Transfers| {
        world.role_of(host) == "payer" && node.payer.current() == node.params.transfers
    };
    vec![
        Milestone::anywhere("all-finished", "the payer has finished all transfers", is_done)
            .marks_convergence(),
    ]
}

fn measures() -> Vec<Box<dyn Measure<Transfers>>> {
    let absence = "no transfer finished, or a host was down at the end";
    vec![
        at_end(
            "missing",
            "the share of transfers that the bank never executed",
            absence,
            |world| share(world, |times| times == 0),
        ),
        at_end("doubled", "the share of transfers that the bank repeated", absence, |world| {
            share(world, |times| times > 1)
        }),
        at_end::<Transfers>(
            "unconfirmed",
            "the share of transfers without a receipt",
            absence,
            |world| {
                let payer = payer_of(world).filter(|payer| payer.current() > 0)?;
                Some(f64::from(payer.current() - payer.confirmed) / f64::from(payer.current()))
            },
        ),
    ]
}

fn payer_of<'a>(world: &View<'a, Transfers>) -> Option<&'a Payer> {
    node_with(world, "payer").map(|node| &node.payer)
}

fn bank_of<'a>(world: &View<'a, Transfers>) -> Option<&'a Bank> {
    node_with(world, "bank").map(|node| &node.bank)
}

/// Checks that the bank has executed a finished transfer once, and otherwise names the cause.
fn check_finished(payer: &Payer, bank: &Bank, id: TransferId) -> InvariantResult {
    let attempts = payer.finished[id as usize];
    let are_all_confirmed = payer.confirmed == payer.current();
    let message = match bank.executions(id) {
        1 => return Ok(()),
        0 if are_all_confirmed => {
            format!("the bank confirmed transfer {id}, but has lost its record")
        }
        0 => format!("transfer {id} was sent once, but did not reach the bank"),
        times if times > attempts => format!("the network duplicated transfer {id}"),
        times => format!(
            "transfer {id} was sent {attempts} times because no receipt arrived, and the bank \
             executed it {times} times"
        ),
    };
    violation(InvariantError::new(message).item(format!("transfer {id}")))
}

/// The share of finished transfers whose number of executions matches.
fn share(world: &View<'_, Transfers>, matches: fn(u32) -> bool) -> Option<f64> {
    let finished = payer_of(world)?.current();
    let bank = bank_of(world)?;
    let count = (0..finished).filter(|id| matches(bank.executions(*id))).count();
    (finished > 0).then(|| count as f64 / f64::from(finished))
}
