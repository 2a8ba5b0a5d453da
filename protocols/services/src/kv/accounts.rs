//! The workload `bank` and its check: transfers between accounts never change the total.
//!
//! Accounts start empty and may go negative. The total is therefore always 0, and the workload
//! needs no setup phase.

use seedbed_checkers::Verdict;
use seedbed_checkers::scans::{BankOp, BankRet, BankRules, bank};
use seedbed_common::units::{Nanos, Rate};
use seedbed_common::{
    CheckKind, HistoryRecord, OperationMix, OptionsError, WorkloadKind, WorkloadPlan,
    client_config, eight_attempts, options, translate_history,
};
use seedbed_sim::Target;

use super::history::accounts;
use super::{Kv, KvOp, KvRet, Text, if_linearizable};

pub(super) fn workload() -> WorkloadKind<Kv> {
    WorkloadKind::new(
        "bank",
        "clients transfer money between accounts and read all balances",
        |options: BankOptions| options.plan(),
    )
}

pub(super) fn check() -> CheckKind<Kv> {
    CheckKind::new("bank", "every read of all accounts finds the same total", total_is_kept)
}

options! {
    /// The options of the workload `bank`.
    pub struct BankOptions {
        /// The number of clients. Each has at most one operation in flight.
        #[range("1..1000000", usual = "1..1000")]
        pub clients: u32 = 4,
        /// The rate of operations, summed over all clients, with random arrivals. If omitted, each
        /// client starts its next operation when the previous one completes.
        #[range("1/1000h..1000000000/s", usual = "1/min..100000/s")]
        pub rate: Option<Rate> = None,
        /// The number of accounts.
        #[range("2..10000", usual = "2..100")]
        pub accounts: u32 = 5,
        /// The client timeout for one operation.
        #[range("1ns..1000h", usual = "50ms..5s")]
        pub timeout: Nanos = Nanos::from_secs(2),
    }
}

impl BankOptions {
    fn plan(&self) -> Result<WorkloadPlan<Kv>, OptionsError> {
        let config = client_config(self.clients, self.rate, self.timeout);
        let accounts: Vec<Text> =
            (1..=self.accounts).map(|number| format!("account{number}").into()).collect();
        let mix = OperationMix::<Kv>::new().rest(Target::Leader, move |client| {
            if client.rng.below(3) == 0 {
                return KvOp::ReadAll;
            }
            let count = accounts.len() as u64;
            let from = client.rng.below(count);
            let to = (from + 1 + client.rng.below(count - 1)) % count;
            let [from, to] = [from, to].map(|index| accounts[index as usize].clone());
            KvOp::Transfer(from, to, 1 + client.rng.below(100))
        });
        let checks = if_linearizable(&["bank"]);
        Ok(WorkloadPlan { checks, ..mix.plan(self.clients, eight_attempts(config)) })
    }
}

fn total_is_kept(records: &[HistoryRecord<Kv>]) -> Verdict {
    let accounts = accounts(records);
    if accounts.is_empty() {
        return Verdict::nothing_to_check("bank: the history has no transfers".to_owned());
    }
    let rules = BankRules { total: Some(0), may_be_negative: true };
    let ask = |_, op: &KvOp| match op {
        KvOp::ReadAll => Some(BankOp::Read),
        KvOp::Transfer(from, to, amount) => Some(BankOp::Transfer {
            from: from.to_string(),
            to: to.to_string(),
            amount: *amount as i64,
        }),
        _ => None,
    };
    let answer = |ret: &KvRet| {
        let KvRet::All(found) = ret else { return BankRet::Done };
        let balance = |account: &Text| {
            (account.to_string(), Some(found.value(account).parse().unwrap_or_default()))
        };
        BankRet::Balances(accounts.iter().map(balance).collect())
    };
    bank(&translate_history(records, ask, answer), rules).verdict
}
