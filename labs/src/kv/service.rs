//! The service of the key/value lab.

use std::time::Duration;

use seedbed_common::generate::{Declaration, between, json, one_of};
use seedbed_common::units::{Nanos, Probability, Rate};
use seedbed_common::{
    CheckKind, ClientState, Measure, OperationMix, OptionsError, Properties, Protocol,
    TestableService, WorkloadKind, WorkloadPlan, client_config, options,
};
use seedbed_sim::{ClientConfig, Context, Node, OpId, Retry, Service, Target};

use super::{Operation, Reply, checks};
use crate::raft::service::{LogLength, RaftEvent, raft_properties};

/// A client repeats a request at another server after this time.
const ATTEMPT_TIMEOUT: Duration = Duration::from_millis(300);
/// A client gives up after this time, and starts its next operation.
const TIMEOUT: Nanos = Nanos::from_secs(8);

/// The service of the key/value lab.
#[derive(Debug)]
pub enum KeyValues {}

impl Service for KeyValues {
    const NAME: &'static str = "kv-lab";
    type Op = Operation;
    type Ret = Reply;
    type Item = RaftEvent;
    const RETRY: Retry = Retry::SameOperation;

    fn describe_op(op: &Operation) -> String {
        op.to_string()
    }

    fn describe_ret(reply: &Reply) -> String {
        reply.to_string()
    }

    fn describe_item(event: &RaftEvent) -> String {
        event.to_string()
    }
}

impl TestableService for KeyValues {
    const ABOUT: &'static str = "the key/value lab: get, put and append";
    const EXAMPLES: &'static [&'static str] =
        &[r#"put {"key": "x", "value": "v#;"}"#, r#"get {"key": "x"}"#];

    fn workloads() -> Vec<WorkloadKind<Self>> {
        vec![WorkloadKind::new("requests", "gets, puts and appends with unique values", plan)]
    }

    fn checks() -> Vec<CheckKind<Self>> {
        checks::all()
    }

    fn is_observation(op: &Operation, _: &Reply) -> bool {
        matches!(op, Operation::Get { .. })
    }

    fn properties<P: Protocol<Service = Self>>(_: &[&str]) -> Properties<P> {
        raft_properties()
    }

    fn measures<N: Node<Service = Self>>() -> Vec<Box<dyn Measure<N>>> {
        vec![Box::<LogLength>::default()]
    }

    fn generated_fields(_: &[&str]) -> Declaration {
        let requests = json!({
            "clients": between(1, 5),
            "rate": between("5/s", "30/s"),
            "keys": between(1, 3),
            "puts": one_of(["0%", "0%", "20%"]),
        });
        Declaration::new().workloads(json!([{ "requests": requests }])).checks(["promised"])
    }
}

/// Passes a store's answer to its client. `None` means that the server is not the leader.
pub fn answer<N>(ctx: &mut Context<'_, N>, id: OpId, reply: Option<Reply>)
where
    N: Node<Service = KeyValues>,
{
    match reply {
        Some(reply) => ctx.reply(id, reply),
        None => ctx.try_elsewhere(id, None),
    }
}

options! {
    /// The options of the workload `requests`.
    struct RequestOptions {
        /// The number of clients. Each has at most one operation in flight.
        #[range("1..1000", usual = "1..20")]
        clients: u32 = 3,
        /// The rate of operations, summed over all clients. If omitted, each client starts its next
        /// operation when the previous one completes.
        #[range("1/h..100000/s", usual = "1/s..1000/s")]
        rate: Option<Rate> = None,
        /// The number of keys.
        #[range("1..1000", usual = "1..20")]
        keys: u64 = 1,
        /// The share of the operations that are gets.
        #[range("0%..100%", usual = "0%..100%")]
        gets: Probability = Probability::from_ratio(1, 2),
        /// The share of the writes that are puts. The others are appends.
        #[range("0%..100%", usual = "0%..100%")]
        puts: Probability = Probability::default(),
    }
}

fn plan(options: RequestOptions) -> Result<WorkloadPlan<KeyValues>, OptionsError> {
    let RequestOptions { clients, rate, keys, gets, puts } = options;
    let key_of = |number: u64| format!("k{}", number + 1);
    let next = move |client: &mut ClientState<'_, KeyValues>| {
        let key = key_of(client.rng.below(keys));
        if client.rng.chance(gets) {
            return Operation::Get { key };
        }
        let value = format!("{}.{}{}", client.number + 1, client.count(), checks::SEPARATOR);
        if client.rng.chance(puts) {
            Operation::Put { key, value }
        } else {
            Operation::Append { key, value }
        }
    };
    let config =
        ClientConfig { attempt_timeout: ATTEMPT_TIMEOUT, ..client_config(clients, rate, TIMEOUT) };
    let mut plan = OperationMix::new().rest(Target::Leader, next).plan(clients, config);
    let final_get = move |number| (Operation::Get { key: key_of(number) }, Target::Leader);
    plan.final_operations = Box::new(move |_| (0..keys).map(final_get).collect());
    Ok(plan)
}
