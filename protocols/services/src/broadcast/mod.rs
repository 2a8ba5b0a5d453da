//! The service **broadcast**: publish a value at one host, and every host comes to know it.
//!
//! The promise: a value whose publication was acknowledged is known everywhere in the end; a value
//! that nobody published is known nowhere. (The broadcast workload of Maelstrom asks the same.) And
//! one that was withdrawn is known nowhere in the end; not every protocol can do that.
//!
//! *In the end* is a matter of time. A protocol that promises it says how long hosts may need
//! ([`crate::Protocol::convergence_bound`]), and only then is each asked for what it knows.

mod invariants;
mod measures;

use std::fmt;

use seedbed_checkers::{SetOp, SetRet};
use seedbed_sim::{Node, NodeId, Service, Target, VecSet};
use seedbed_terms::AnyService;
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub use invariants::delivered_once;

use super::finals::{Finals, readings};
use crate::measure::Measure;
use crate::mix::{OperationMix, client_config};
use crate::options::options;
use crate::service::{
    CheckKind, HistoryRecord, OptionsError, Reading, Tested, WorkloadKind, WorkloadPlan,
    parse_options,
};
use crate::units::{Chance, Nanos, Rate};

/// The service: see the module.
#[derive(Debug)]
pub enum Broadcast {}

/// What a client may ask.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BroadcastOp {
    /// Make this value known everywhere.
    Publish(u64),
    /// Make this value, which was published, known nowhere.
    Withdraw(u64),
    /// Which values does the host know?
    Read,
}

/// What comes back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BroadcastRet {
    /// The value will be known everywhere.
    Published,
    /// The value will be known nowhere.
    Withdrawn,
    /// The values that the host knows.
    Values(VecSet<u64>),
}

impl Service for Broadcast {
    const NAME: &'static str = "broadcast";
    type Op = BroadcastOp;
    type Ret = BroadcastRet;
    /// A value that a host came to know.
    type Item = u64;
}

impl Tested for Broadcast {
    const ABOUT: &'static str = "publish a value at one host; every host comes to know it";

    fn erased() -> &'static dyn AnyService {
        crate::erase::service::<Self>()
    }

    fn workloads() -> Vec<WorkloadKind<Self>> {
        vec![WorkloadKind {
            name: "broadcast",
            about: "each client publishes values of its own at random hosts",
            options: Options::schema,
            build: |options| plan(&parse_options(options)?),
        }]
    }

    fn finals(members: &[NodeId]) -> Vec<(BroadcastOp, Target)> {
        members.iter().map(|host| (BroadcastOp::Read, Target::Host(*host))).collect()
    }

    fn checks() -> Vec<CheckKind<Self>> {
        vec![
            CheckKind {
                name: "reads-sound",
                about: "no read shows a value that nobody published",
                judge: |records| finals(records).nothing_invented(),
            },
            CheckKind {
                name: "nothing-lost",
                about: "in the end every host knows what was published and not withdrawn",
                judge: |records| finals(records).nothing_lost(),
            },
            CheckKind {
                name: "nothing-revived",
                about: "in the end no host knows a value that was withdrawn",
                judge: |records| finals(records).nothing_revived(),
            },
        ]
    }

    fn measures<N: Node<Service = Self>>() -> Vec<Box<dyn Measure<N>>> {
        measures::all()
    }

    fn readings() -> Vec<Reading<Self>> {
        readings(finals)
    }

    fn parse_op(value: &Value) -> Result<BroadcastOp, OptionsError> {
        match value {
            Value::String(text) if text == "read" => Ok(BroadcastOp::Read),
            Value::Object(fields) if fields.len() == 1 && fields.contains_key("withdraw") => {
                fields["withdraw"].as_u64().map(BroadcastOp::Withdraw).ok_or_else(|| {
                    OptionsError::new("withdraw", "expected the number that was published")
                })
            }
            Value::Number(number) => number.as_u64().map(BroadcastOp::Publish).ok_or_else(|| {
                OptionsError::new("", format!("{number} is no value: expected 0 or more"))
            }),
            other => Err(OptionsError::new(
                "",
                format!(
                    "expected a number to publish, {{\"withdraw\": 1}} or \"read\", not {other}"
                ),
            )),
        }
    }
}

options! {
    /// The options of the workload `broadcast`.
    pub struct Options {
        /// How many clients.
        #[range("1..1000000", usual = "1..1000")]
        pub clients: u32 = 4,
        /// How many values are published in a time, over all clients.
        #[range("1/1000h..1000000000/s", usual = "1/min..100000/s")]
        pub rate: Rate = Rate { count: 10, per: Nanos::from_secs(1) },
        /// How many of the operations read what a host knows instead.
        #[range("0%..100%", usual = "0%..100%")]
        pub reads: Chance = Chance::NEVER,
        /// How many withdraw a value instead that the same client has published.
        #[range("0%..100%", usual = "0%..100%")]
        pub withdrawals: Chance = Chance::NEVER,
        /// When a client gives an operation up.
        #[range("1ns..1000h", usual = "50ms..10min")]
        pub timeout: Nanos = Nanos::from_secs(1),
    }
}

fn plan(options: &Options) -> Result<WorkloadPlan<Broadcast>, OptionsError> {
    let config = client_config(options.clients, Some(options.rate), options.timeout);
    let mix = OperationMix::new()
        .share(options.reads, Target::Any, |_| BroadcastOp::Read)
        .share_of_kept(options.withdrawals, Target::Any, BroadcastOp::Withdraw)
        .rest(Target::Any, |client| BroadcastOp::Publish(client.unique()))
        .keep(|op, _| if let BroadcastOp::Publish(value) = op { Some(*value) } else { None });
    Ok(mix.plan(options.clients, config))
}

impl fmt::Display for BroadcastOp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            BroadcastOp::Publish(value) => write!(f, "publish {value}"),
            BroadcastOp::Withdraw(value) => write!(f, "withdraw {value}"),
            BroadcastOp::Read => f.write_str("read"),
        }
    }
}

impl fmt::Display for BroadcastRet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            BroadcastRet::Published => f.write_str("published"),
            BroadcastRet::Withdrawn => f.write_str("withdrawn"),
            BroadcastRet::Values(values) => write!(f, "{} values", values.len()),
        }
    }
}

/// What was published is added, and what was withdrawn taken out.
fn finals(records: &[HistoryRecord<Broadcast>]) -> Finals {
    let ask = |op: &BroadcastOp| match op {
        BroadcastOp::Publish(value) => SetOp::Add(*value),
        BroadcastOp::Withdraw(value) => SetOp::Remove(*value),
        BroadcastOp::Read => SetOp::Read,
    };
    let answer = |ret: &BroadcastRet| match ret {
        BroadcastRet::Published => SetRet::Done,
        BroadcastRet::Withdrawn => SetRet::Answer(true),
        BroadcastRet::Values(values) => SetRet::Members(values.iter().copied().collect()),
    };
    Finals::of::<Broadcast>(records, ask, answer)
}
