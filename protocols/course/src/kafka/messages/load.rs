//! The workloads of `messages`.

use seedbed_common::parts::numbering::unique_value;
use seedbed_common::units::{Nanos, Probability, Rate, Size};
use seedbed_common::{
    ClientState, OperationMix, WorkloadKind, WorkloadPlan, client_config, options, workload_options,
};
use seedbed_sim::{ClientConfig, ClientView, Next, Outcome, Rng, Target, VecMap, Workload};

use super::{Messages, MessagesOp, MessagesRet, Offset, ProducerRecord};

options! {
    struct ProduceOptions {
        /// The number of clients. Each has at most one operation in flight.
        #[range("1..1000000", usual = "1..1000")]
        clients: u32 = 2,
        /// The rate of operations, summed over all clients. With `null`, clients do not pause.
        #[range("1/1000h..1000000000/s", usual = "1/min..100000/s")]
        rate: Option<Rate> = Some(Rate { count: 20, per: Nanos::from_secs(1) }),
        /// The client timeout for one operation.
        #[range("1ns..1000h", usual = "50ms..10min")]
        timeout: Nanos = Nanos::from_secs(2),
        /// Whether a client tries again if its host stays silent, as a real client would. The
        /// operation may then happen twice. Otherwise a lost request costs a whole timeout.
        retries: bool = true,
        /// Each client stops after this many operations.
        #[range("1..1000000000", usual = "1..1000000")]
        operations: Option<u64> = None,
        /// Each message goes to a random one of this many partitions.
        #[range("1..10000", usual = "1..2000")]
        partitions: u32 = 1,
        /// The number of messages in an operation.
        #[range("1..1000", usual = "1..500")]
        length: u32 = 1,
        /// The number of different keys. By default, messages have no key.
        #[range("1..1000000", usual = "1..10000")]
        keys: Option<u32> = None,
        /// The size of a message's value.
        #[range("0B..1MiB", usual = "0B..64KiB")]
        size: Size = Size(0),
        /// The share of operations that are transactions.
        #[range("0%..100%", usual = "0%..100%")]
        transactions: Probability = Probability::NEVER,
        /// The share of transactions that abort.
        #[range("0%..100%", usual = "0%..100%")]
        aborts: Probability = Probability::NEVER,
    }
}

workload_options! {
    struct PollOptions(clients = 2, timeout_secs = 2) {
        /// Each poll reads a random one of this many partitions.
        #[range("1..10000", usual = "1..2000")]
        partitions: u32 = 1,
        /// The share of operations that commit the client's offset or ask for the committed one.
        #[range("0%..100%", usual = "0%..100%")]
        commits: Probability = Probability::NEVER,
    }
}

/// A polling client's next offset in each partition.
type Positions = VecMap<u32, Offset>;

pub(super) fn workloads() -> Vec<WorkloadKind<Messages>> {
    let produce = |options: ProduceOptions| {
        let config = client_config(options.clients, options.rate, options.timeout);
        let config = ClientConfig { retries: options.retries, ..config };
        Ok(WorkloadPlan::new(options.clients, config, move |_| {
            Box::new(ProduceClient { options: options.clone(), sent: 0 })
        }))
    };
    let poll = |options: PollOptions| {
        let PollOptions { partitions, commits, .. } = options;
        let choose = move |client: &mut ClientState<'_, Messages, Positions>| {
            next_poll(client, partitions, commits)
        };
        Ok(options.plan(OperationMix::new().rest(Target::Any, choose)))
    };
    let consume = "clients read through the consumer group, each time at a random host";
    vec![
        WorkloadKind::new("produce", "clients send unique values", produce),
        WorkloadKind::new("poll", "each client reads all partitions from their start", poll),
        WorkloadKind::from_fn("consume", consume, Target::Any, |_| MessagesOp::Consume),
    ]
}

/// Continues in a random partition where the client's last poll of it has ended.
fn next_poll(
    client: &mut ClientState<'_, Messages, Positions>,
    partitions: u32,
    commits: Probability,
) -> MessagesOp {
    client.kept.resize_with(1, Positions::new);
    let positions = &mut client.kept[0];
    if let Some((_, Outcome::Ok(MessagesRet::Records(parts)))) = client.last {
        for part in parts {
            positions.insert(part.partition, part.next);
        }
    }
    let partition = client.rng.below(partitions.into()) as u32;
    let offset = positions.get(&partition).copied().unwrap_or(0);
    if !client.rng.chance(commits) {
        MessagesOp::Poll(partition, offset)
    } else if client.rng.below(2) == 0 {
        MessagesOp::CommitOffset(partition, offset)
    } else {
        MessagesOp::CommittedOffset(partition)
    }
}

struct ProduceClient {
    options: ProduceOptions,
    /// The number of messages so far.
    sent: u64,
}

impl Workload<Messages> for ProduceClient {
    fn next(
        &mut self,
        client: &ClientView<'_>,
        _: Option<(&MessagesOp, &Outcome<MessagesRet>)>,
        rng: &mut Rng,
    ) -> Next<MessagesOp> {
        let ProduceOptions { operations, length, .. } = self.options;
        if operations.is_some_and(|limit| self.sent >= limit * u64::from(length)) {
            return Next::Done;
        }
        Next::Invoke(self.new_operation(client, rng), Target::Leader)
    }

    /// The repetition has new values, because each must be unique.
    fn repeat(
        &mut self,
        client: &ClientView<'_>,
        _: (&MessagesOp, &Outcome<MessagesRet>),
        rng: &mut Rng,
    ) -> Option<(MessagesOp, Target)> {
        Some((self.new_operation(client, rng), Target::Leader))
    }
}

impl ProduceClient {
    fn new_operation(&mut self, client: &ClientView<'_>, rng: &mut Rng) -> MessagesOp {
        let options = &self.options;
        let mut records = Vec::with_capacity(options.length as usize);
        for _ in 0..options.length {
            self.sent += 1;
            records.push(ProducerRecord {
                partition: rng.below(options.partitions.into()) as u32,
                key: options.keys.map(|keys| rng.below(keys.into()) as u32),
                value: unique_value(client.number, self.sent),
                size: options.size.0 as u32,
            });
        }
        if !rng.chance(options.transactions) {
            MessagesOp::Send(records)
        } else if rng.chance(options.aborts) {
            MessagesOp::Abort(records)
        } else {
            MessagesOp::Transact(records)
        }
    }
}
