//! The service **set**: add values, take them out, read them all.
//!
//! Hosts may answer from what they know; but nothing that was acknowledged is lost. Once they had
//! time to agree ([`crate::Protocol::convergence_bound`]) every one of them has what was added and
//! not taken out, and does not have what was. A removal takes out what the host that was asked
//! knows: the answer says whether there was anything.

use seedbed_checkers::{SetOp, SetRet};
use seedbed_sim::{NodeId, Service, Target};
use seedbed_terms::AnyService;
use serde_json::Value;

use super::finals::{Finals, readings};
use crate::mix::{OperationMix, client_config};
use crate::options::options;
use crate::service::{
    CheckKind, HistoryRecord, OptionsError, Reading, Tested, WorkloadKind, WorkloadPlan,
    parse_options,
};
use crate::units::{Chance, Nanos, Rate};

/// The service: see the module.
#[derive(Debug)]
pub enum Set {}

impl Service for Set {
    const NAME: &'static str = "set";
    type Op = SetOp<u64>;
    type Ret = SetRet<u64>;
    /// How many values a host has, when that has changed.
    type Item = u64;
}

impl Tested for Set {
    const ABOUT: &'static str = "a set of numbers; in the end every host has the same ones";

    fn erased() -> &'static dyn AnyService {
        crate::erase::service::<Self>()
    }

    fn workloads() -> Vec<WorkloadKind<Self>> {
        vec![WorkloadKind {
            name: "elements",
            about: "each client adds values of its own at random hosts, and takes some out again",
            options: Options::schema,
            build: |options| plan(&parse_options(options)?),
        }]
    }

    fn finals(members: &[NodeId]) -> Vec<(SetOp<u64>, Target)> {
        members.iter().map(|host| (SetOp::Read, Target::Host(*host))).collect()
    }

    fn checks() -> Vec<CheckKind<Self>> {
        vec![
            CheckKind {
                name: "nothing-lost",
                about: "in the end every host has what was added and never taken out",
                judge: |records| finals(records).nothing_lost(),
            },
            CheckKind {
                name: "nothing-revived",
                about: "in the end no host has what was taken out",
                judge: |records| finals(records).nothing_revived(),
            },
            CheckKind {
                name: "replicas-equal",
                about: "in the end every host has the same values",
                judge: |records| finals(records).replicas_equal(),
            },
            CheckKind {
                name: "reads-sound",
                about: "no read shows a value that nobody added",
                judge: |records| finals(records).nothing_invented(),
            },
        ]
    }

    fn readings() -> Vec<Reading<Self>> {
        readings(finals)
    }

    fn parse_op(value: &Value) -> Result<SetOp<u64>, OptionsError> {
        serde_json::from_value(value.clone()).map_err(|_| {
            let expected = "expected {\"add\": 1}, {\"remove\": 1}, {\"contains\": 1} or \"read\"";
            OptionsError::new("", format!("{expected}, not {value}"))
        })
    }
}

fn finals(records: &[HistoryRecord<Set>]) -> Finals {
    Finals::of::<Set>(records, SetOp::clone, SetRet::clone)
}

options! {
    /// The options of the workload `elements`.
    struct Options {
        /// How many clients.
        #[range("1..1000000", usual = "1..1000")]
        clients: u32 = 3,
        /// How many operations there are in a time, over all clients.
        #[range("1/1000h..1000000000/s", usual = "1/min..100000/s")]
        rate: Rate = Rate { count: 10, per: Nanos::from_secs(1) },
        /// How many of them take out a value that the same client has added. A set that only grows
        /// refuses them.
        #[range("0%..100%", usual = "0%..100%")]
        removals: Chance = Chance::NEVER,
        /// When a client gives an operation up.
        #[range("1ns..1000h", usual = "50ms..10min")]
        timeout: Nanos = Nanos::from_secs(1),
    }
}

fn plan(options: &Options) -> Result<WorkloadPlan<Set>, OptionsError> {
    let config = client_config(options.clients, Some(options.rate), options.timeout);
    let mix = OperationMix::new()
        .share_of_kept(options.removals, Target::Any, SetOp::Remove)
        .rest(Target::Any, |client| SetOp::Add(client.unique()))
        .keep(|op, _| if let SetOp::Add(value) = op { Some(*value) } else { None });
    Ok(mix.plan(options.clients, config))
}
