//! Invariants that check the rules of a single server. Raft's option `check_rules` enables them.

use std::collections::BTreeMap;

use seedbed_services::kv::{Applied, KvOp, KvRet, Text};
use seedbed_sim::Observation::{Booted, Delivered, Replied};
use seedbed_sim::{
    Answer, Invariant, InvariantError, InvariantResult, NodeId, Watch, ensure, invariant,
};

use super::machine::Machine;
use super::node::Kv;
use super::params::ReadPath;

/// Read path (thesis, section 6.4): with `reads: barrier`, no read costs a log entry. With
/// `reads: log`, a leader answers only the reads in its log. Both paths give the same results, so
/// clients cannot tell them apart.
pub(super) fn read_path() -> Box<dyn Invariant<Kv>> {
    let about = "reads go through the log exactly if the option `reads` says so";
    // Each host has its own options, and applies the reads that any leader has logged.
    let mut may_log_reads = false;
    let watches = Watch::BOOTED | Watch::DELIVERED | Watch::REPLIED;
    invariant::<Kv>("read-path", about, watches, move |seen, world| match *seen {
        Booted { node, .. } => {
            may_log_reads |= node.params.reads == ReadPath::Log;
            Ok(())
        }
        Delivered { host, item: Applied { index, op: Some(op) } } => {
            ensure(may_log_reads || !op.is_read(), || {
                let message = format!("{host} has the read `{op}` in its log at index {index}");
                InvariantError::new(message).hosts(&[host]).item(format!("index {index}"))
            })
        }
        Replied { host, op, answer: Answer::Done(KvRet::Value(_) | KvRet::All(_)) } => {
            let Some(server) = world.node(host) else { return Ok(()) };
            let is_applied = server.machine().sessions().latest(op.client) >= Some(op.number);
            let must_log = server.params.reads == ReadPath::Log && server.raft().is_leader();
            ensure(is_applied || !must_log, || {
                let message = format!("{host} leads, but answers the read {op} without its log");
                InvariantError::new(message).hosts(&[host]).item(op)
            })
        }
        _ => Ok(()),
    })
}

/// The balances that follow from the transfers alone. The check `bank` sees only their total, which
/// a lost or repeated transfer does not change.
#[derive(Default)]
pub(super) struct Balances {
    accounts: BTreeMap<Text, i64>,
    /// Whether another kind of write may have changed an account.
    has_other_writes: bool,
}

impl Balances {
    pub(super) fn apply(&mut self, op: &KvOp) {
        match op.plain() {
            KvOp::Transfer(from, to, _) if from == to => {}
            KvOp::Transfer(from, to, amount) => {
                let amount = i64::try_from(*amount).unwrap_or(i64::MAX);
                for (account, change) in [(from, -amount), (to, amount)] {
                    let balance = self.accounts.entry(account.clone()).or_default();
                    *balance = balance.saturating_add(change);
                }
            }
            other => self.has_other_writes |= !other.is_read(),
        }
    }

    pub(super) fn check(&self, host: NodeId, machine: &Machine) -> InvariantResult {
        if self.has_other_writes {
            return Ok(());
        }
        for (account, balance) in &self.accounts {
            let found = machine.keys.value(account);
            ensure(found.parse() == Ok(*balance), || {
                let message = format!("{host} has \"{found}\" in {account} instead of {balance}");
                InvariantError::new(message).hosts(&[host])
            })?;
        }
        Ok(())
    }
}
