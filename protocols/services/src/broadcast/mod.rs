//! The `broadcast` service: a value published at one host eventually reaches every host.
//!
//! Maelstrom's broadcast workload checks the same.
//!
//! # Operations
//!
//! | [`BroadcastOp`] | [`BroadcastRet`] | in scripts |
//! |---|---|---|
//! | `Publish` | `Published`: the value will reach every host | `7` |
//! | `Withdraw` | `Withdrawn`: the value will disappear from every host | `{"withdraw": 7}` |
//! | `Read` | `Values`: all that this host has now | `"read"` |
//!
//! Every host must accept operations. A protocol that cannot withdraw values rejects `Withdraw`.
//!
//! A value is a number, and the workload can give it a payload (see [`Publication`]). `Read` lists
//! only the numbers, so that the checks do not add to the traffic that is being measured.
//!
//! # Delivered items
//!
//! A host delivers each value when it first learns it, also if a client has published it there.
//! The service's measures, such as `reliability`, read these items. The invariant
//! [`delivered_once`] forbids duplicates.
//!
//! # Retries
//!
//! An operation that times out ends as `info`. A client with `retries` then publishes a new value.
//!
//! # Workloads
//!
//! | name | operations |
//! |---|---|
//! | `broadcast` | `Publish` of unique values at random hosts; optionally `Read` and `Withdraw` |
//!
//! # Final operations
//!
//! Every client sends `Read` to every host. Set the protocol's
//! [`convergence_time`](seedbed_common::Contract::convergence_time) to the time that values need
//! to reach all hosts.
//!
//! # Checks
//!
//! | name | demands |
//! |---|---|
//! | `nothing-lost` | Every host ends up with all values that were published and not withdrawn. |
//! | `nothing-revived` | No host ends up with a withdrawn value. |
//! | `replicas-equal` | All hosts end up with the same values, even if a crash has lost some. |
//! | `reads-sound` | Reads return only published values. |
//!
//! # Offered by
//!
//! `gossip` and `plumtree`.

mod invariants;
mod measures;
mod publication;

use std::fmt;

use seedbed_checkers::{SetOp, SetRet};
use seedbed_sim::{Node, NodeId, Service, Target, VecSet};
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub use invariants::delivered_once;
pub use publication::Publication;

use super::final_reads::{FinalReads, latency_measures};
use seedbed_common::compile_once;
use seedbed_common::units::{Probability, Size};
use seedbed_common::{
    CheckKind, HistoryMeasure, HistoryRecord, Measure, OperationMix, OptionsError, Picture,
    Properties, Protocol, ShapeKind, TestableService, Tile, WorkloadKind, WorkloadPlan,
    workload_options,
};

/// The `broadcast` service.
#[derive(Debug)]
pub enum Broadcast {}

/// A client operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BroadcastOp {
    /// Broadcast this value.
    Publish(#[serde(with = "publication::in_request")] Publication),
    /// Remove this published value from all hosts.
    Withdraw(u64),
    /// Return the values that the host has.
    Read,
}

/// The result of a completed operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BroadcastRet {
    /// The value will reach every host.
    Published,
    /// The value will be removed from every host.
    Withdrawn,
    /// The values that the host knows.
    Values(VecSet<u64>),
}

impl Service for Broadcast {
    const NAME: &'static str = "broadcast";
    type Op = BroadcastOp;
    type Ret = BroadcastRet;
    /// A newly delivered value.
    type Item = u64;

    fn describe_op(op: &BroadcastOp) -> String {
        op.to_string()
    }

    fn describe_ret(ret: &BroadcastRet) -> String {
        ret.to_string()
    }

    fn describe_item(value: &u64) -> String {
        format!("value {value} as delivered")
    }
}

impl TestableService for Broadcast {
    const ABOUT: &'static str = "a value published at one host eventually reaches every host";
    const IS_READ: Option<fn(&Self::Op) -> bool> = Some(|op| *op == BroadcastOp::Read);
    const EXAMPLES: &'static [&'static str] = &["#", "read"];
    const MAIN_MEASURES: &'static [&'static str] = &["spread_time_ns"];
    const OPTIONAL_OPERATIONS: &'static [&'static str] = &["Withdraw"];
    const CHECKS_LATE_RESULTS: bool = true;

    compile_once!();

    fn workloads() -> Vec<WorkloadKind<Self>> {
        vec![WorkloadKind::new(
            "broadcast",
            "each client publishes unique values at random hosts",
            plan,
        )]
    }

    fn final_operations(members: &[NodeId]) -> Vec<(BroadcastOp, Target)> {
        members.iter().map(|host| (BroadcastOp::Read, Target::Host(*host))).collect()
    }

    fn is_observation(_: &BroadcastOp, ret: &BroadcastRet) -> bool {
        matches!(ret, BroadcastRet::Values(_))
    }

    fn checks() -> Vec<CheckKind<Self>> {
        let checks = [
            CheckKind::new("reads-sound", "reads return only published values", |records| {
                final_reads(records).nothing_invented()
            }),
            CheckKind::new(
                "nothing-lost",
                "every host ends up with all values that were published and not withdrawn",
                |records| final_reads(records).nothing_lost(),
            )
            .eventual(),
            CheckKind::new(
                "nothing-revived",
                "no host ends up with a withdrawn value",
                |records| final_reads(records).nothing_revived(),
            )
            .eventual(),
            CheckKind::new(
                "replicas-equal",
                "hosts converge, even if a crash loses values",
                |records| final_reads(records).replicas_equal(),
            )
            .eventual()
            .comparing_replicas(),
        ];
        checks.map(|check| check.needing_write(|op| matches!(op, BroadcastOp::Publish(_)))).into()
    }

    /// A host need not pass on a value whose `Publish` timed out, so hosts may differ in those.
    fn guarantees() -> Vec<&'static str> {
        vec!["reads-sound", "nothing-lost", "nothing-revived"]
    }

    fn measures<N: Node<Service = Self>>() -> Vec<Box<dyn Measure<N>>> {
        measures::all()
    }

    fn history_measures() -> Vec<HistoryMeasure<Self>> {
        latency_measures(final_reads)
    }

    fn parse_op(value: &Value) -> Result<BroadcastOp, OptionsError> {
        match value {
            Value::String(text) if text == "read" => Ok(BroadcastOp::Read),
            Value::Object(fields) if fields.len() == 1 && fields.contains_key("withdraw") => {
                fields["withdraw"].as_u64().map(BroadcastOp::Withdraw).ok_or_else(|| {
                    OptionsError::new("withdraw", "expected the number that was published")
                })
            }
            Value::Number(number) => match number.as_u64() {
                Some(value) => Ok(BroadcastOp::Publish(Publication { value, payload: 0 })),
                None => Err(OptionsError::new(
                    "",
                    format!("invalid value {number}: use an integer of 0 or more"),
                )),
            },
            other => Err(OptionsError::new(
                "",
                format!(
                    "expected a number to publish, {{\"withdraw\": 1}} or \"read\", not {other}"
                ),
            )),
        }
    }

    fn properties<P: Protocol<Service = Self>>(_: &[&str]) -> Properties<P> {
        Properties { invariants: vec![delivered_once()], ..Properties::default() }
    }

    fn view(value: &u64, picture: &mut Picture) {
        picture.shape("values", ShapeKind::Table).set(value, Tile::new("delivered").done());
    }
}

workload_options! {
    /// The options of the workload `broadcast`.
    pub struct BroadcastOptions(clients = 4, timeout_secs = 1) {
        /// The share of operations that read a host's values.
        #[range("0%..100%", usual = "0%..100%")]
        pub reads: Probability = Probability::NEVER,
        /// The share of the remaining operations that withdraw one of the client's own values.
        #[range("0%..100%", usual = "0%..100%")]
        pub withdrawals: Probability = Probability::NEVER,
        /// The size of each value, which counts in every message that carries it. Checksums,
        /// announcements and the replies to reads only name a value.
        #[range("0B..1MiB", usual = "0B..64KiB")]
        pub payload: Option<Size> = None,
    }
}

fn plan(options: BroadcastOptions) -> Result<WorkloadPlan<Broadcast>, OptionsError> {
    let payload = options.payload.map_or(0, |size| size.0 as u32);
    let mix = OperationMix::new()
        .share(options.reads, Target::Any, |_| BroadcastOp::Read)
        .share_of_kept(options.withdrawals, Target::Any, BroadcastOp::Withdraw)
        .rest(Target::Any, move |client| {
            BroadcastOp::Publish(Publication { value: client.unique(), payload })
        })
        .keep(|op, _| if let BroadcastOp::Publish(sent) = op { Some(sent.value) } else { None });
    Ok(options.plan(mix))
}

impl fmt::Display for BroadcastOp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            BroadcastOp::Publish(Publication { value, .. }) => write!(f, "publish {value}"),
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
            BroadcastRet::Values(values) => {
                f.write_str(&seedbed_common::words::bracketed(values.iter()))
            }
        }
    }
}

/// Translates the history to set operations: publish is add, and withdraw is remove.
fn final_reads(records: &[HistoryRecord<Broadcast>]) -> FinalReads {
    let ask = |op: &BroadcastOp| match op {
        BroadcastOp::Publish(Publication { value, .. }) => SetOp::Add(*value),
        BroadcastOp::Withdraw(value) => SetOp::Remove(*value),
        BroadcastOp::Read => SetOp::Read,
    };
    let answer = |ret: &BroadcastRet| match ret {
        BroadcastRet::Published => SetRet::Done,
        BroadcastRet::Withdrawn => SetRet::Answer(true),
        BroadcastRet::Values(values) => SetRet::Members(values.to_vec()),
    };
    FinalReads::of(records, ask, answer)
}
