//! The plain log, which offers the same service as Raft's log.

use seedbed_common::generate::{Declaration, json, maybe, one_of};
use seedbed_common::{BugInfo, Exemption};
use seedbed_services::log::{self, Committed, Log, LogOp, LogRet, generated_crowd};
use seedbed_services::log::{generated_clients, generated_operator};
use seedbed_sim::{OpId, codec};
use serde::{Deserialize, Serialize};

use super::{OpKind, Operation, StateMachine};
use crate::multi_paxos::bugs::{self, Bug};
use crate::multi_paxos::message::{Command, Slot};

/// The state machine of `multi-paxos-log`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Entries {
    /// One entry for each slot. Only appends have a command.
    entries: Vec<Option<log::Command>>,
    /// A rolling digest of `entries`, so that an invariant need not hash the whole log each time.
    digest: u64,
}

impl Operation for LogOp {
    fn kind(&self) -> OpKind<'_> {
        match self {
            LogOp::Read | LogOp::Barrier => OpKind::Read,
            LogOp::Append(_) => OpKind::Write,
            // Without acceptors, no later slot could be chosen.
            LogOp::Members { voters, .. } if voters.is_empty() => OpKind::Unsupported,
            LogOp::Members { voters, learners } => {
                OpKind::Reconfigure { acceptors: voters, learners }
            }
            LogOp::Lead(_) => OpKind::Unsupported,
        }
    }
}

/// A chosen command has no term. Several ballots may choose it, so replicas could not agree on one.
fn committed(slot: Slot, command: Option<log::Command>) -> Committed {
    Committed { index: slot, term: 0, command }
}

impl StateMachine for Entries {
    type Service = Log;
    const NAME: &'static str = "multi-paxos-log";
    const ABOUT: &'static str = "a replicated log on Multi-Paxos, with membership changes";
    const GUARANTEE: &'static str = "log-consistent";
    const BUGS: &'static [BugInfo] = bugs::OF_LOG;

    fn generated_fields() -> Declaration {
        let mut clients = generated_clients();
        clients["log"]["barriers"] = one_of(["0%", "0%", "20%"]);
        let mut operator = generated_operator();
        operator["operator"]["lead"] = json!("0%");
        Declaration::new()
            .workloads([clients, maybe(operator)])
            .checks(["promised", "logs-agree"])
            .crowds([generated_crowd()])
    }

    fn exemptions() -> Vec<Exemption> {
        vec![Exemption::not_offered(&["lead"], "a leader cannot hand over its ballot")]
    }

    fn apply(&mut self, slot: Slot, command: &Command<LogOp>, _: Option<Bug>) -> Option<Committed> {
        let entry = match command {
            Command::Request { op: LogOp::Append(entry), .. } => Some(entry.clone()),
            Command::Request { .. } | Command::NoOp => None,
        };
        self.digest = codec::digest_of(&(self.digest, &entry));
        self.entries.push(entry.clone());
        Some(committed(slot, entry))
    }

    fn result(&self, _: OpId, op: &LogOp) -> Option<LogRet> {
        Some(match op {
            LogOp::Append(_) => LogRet::Index(self.entries.len() as u64),
            LogOp::Read => LogRet::Log(self.entries.clone()),
            LogOp::Barrier | LogOp::Members { .. } | LogOp::Lead(_) => LogRet::Done,
        })
    }

    /// The clients of the `log` service never send an append again.
    fn stored_result(&self, _: OpId) -> Option<LogRet> {
        None
    }

    fn skipped(&self, after: Slot, _: Slot) -> Vec<Committed> {
        let skipped = (1..).zip(&self.entries).skip(after as usize);
        skipped.map(|(slot, entry)| committed(slot, entry.clone())).collect()
    }

    fn digest(&self) -> u64 {
        self.digest
    }
}
