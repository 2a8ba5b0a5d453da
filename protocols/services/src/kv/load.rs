//! The workload `kv`: clients that read and write keys.

use seedbed_common::units::{Nanos, Rate, Size};
use seedbed_common::{
    ClientState, OperationMix, OptionsError, WorkloadKind, WorkloadPlan, client_config,
    eight_attempts, options, spaced_evenly,
};
use seedbed_sim::{Outcome, Rng, Target, VecSet};
use serde::{Deserialize, Serialize};

use super::{Consistency, Kv, KvOp, KvRet, Text};

pub(super) fn workload() -> WorkloadKind<Kv> {
    WorkloadKind::new(
        "kv",
        "clients read and write keys; every written value is unique",
        |options: LoadOptions| options.plan(),
    )
}

options! {
    /// The options of the workload `kv`.
    pub struct LoadOptions {
        /// The number of clients. Each has at most one operation in flight.
        #[range("1..1000000", usual = "1..1000")]
        pub clients: u32 = 4,
        /// The rate of operations, summed over all clients, with random arrivals. If omitted, each
        /// client starts its next operation when the previous one completes.
        #[range("1/1000h..1000000000/s", usual = "1/min..100000/s")]
        pub rate: Option<Rate> = None,
        /// Whether the operations of a client arrive at nearly even intervals instead of at
        /// random. They then wait for each other only if the system falls behind the rate.
        pub even: bool = false,
        /// The number of keys: `k1`, `k2`, and so on.
        #[range("1..1000000", usual = "1..10000")]
        pub keys: u32 = 3,
        /// The key distribution: `uniform`, `zipf`, `hot` (80% of operations use the first key) or
        /// `own` (one key per client).
        pub popular: Popularity = Popularity::Uniform,
        /// The relative frequency of each kind of operation. Clients send only the kinds that it
        /// names.
        #[nested(Mix::schema)]
        pub mix: Mix = Mix { get: 4, put: 2, append: 2, compare_and_set: 2, ..Mix::default() },
        /// The size of the values of `put_large`.
        #[range("1B..16MiB", usual = "32B..64KiB")]
        pub large_size: Size = Size(1024),
        /// With `true`, the first client uses the first host unless redirected, and so on. With
        /// `false`, each operation goes to a random host. By default a client uses the host that
        /// answered last.
        pub sticky: Option<bool> = None,
        /// The consistency level of each read, for Cassandra. Other stores ignore it.
        pub read_level: Option<Consistency> = None,
        /// The consistency level of each write, for Cassandra. Other stores ignore it.
        pub write_level: Option<Consistency> = None,
        /// The client timeout for one operation. An operation that times out ends as `info`.
        #[range("1ns..1000h", usual = "50ms..5s")]
        pub timeout: Nanos = Nanos::from_secs(2),
        /// How long a client waits for one host before it tries the next. Defaults to an eighth of
        /// `timeout`.
        #[range("1ms..1000h", usual = "10ms..5s")]
        pub attempt_timeout: Option<Nanos> = None,
        /// After the heal, each reader also gets this many keys several times, from random hosts.
        /// This finds stale copies that the final `read-all` bypasses, such as those in a cache.
        /// With `"read_level": "serial"`, `linearizable` judges no other final reads.
        #[range("0..1000", usual = "0..10")]
        pub final_gets: u32 = 0,
    }
}

/// How often each key is chosen.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Popularity {
    /// All keys are equally likely.
    #[default]
    Uniform,
    /// The probability of key n is proportional to 1/n (Zipf's law).
    Zipf,
    /// The first key gets 80% of the operations.
    Hot,
    /// Each client uses one key. Clients share keys only if there are more clients than keys.
    Own,
}

options! {
    /// The relative weight of each kind of operation.
    #[derive(Copy)]
    pub struct Mix {
        /// Reads of a key.
        #[range("0..1000000", usual = "0..100")]
        pub get: u32 = 0,
        /// Writes of a new value.
        #[range("0..1000000", usual = "0..100")]
        pub put: u32 = 0,
        /// Appends to the current value.
        #[range("0..1000000", usual = "0..100")]
        pub append: u32 = 0,
        /// Deletions.
        #[range("0..1000000", usual = "0..100")]
        pub delete: u32 = 0,
        /// A read followed by a compare-and-set on the value read.
        #[range("0..1000000", usual = "0..100")]
        pub compare_and_set: u32 = 0,
        /// A versioned read followed by a put conditional on that version. These operations use
        /// separate keys: `versioned-k1`, and so on.
        #[range("0..1000000", usual = "0..100")]
        pub versioned: u32 = 0,
        /// Versioned puts without a read. Each guesses a version from 0 to 2.
        #[range("0..1000000", usual = "0..100")]
        pub put_versioned: u32 = 0,
        /// Scans between two keys.
        #[range("0..1000000", usual = "0..100")]
        pub scan: u32 = 0,
        /// Scans from a key to the end.
        #[range("0..1000000", usual = "0..100")]
        pub scan_to_end: u32 = 0,
        /// Writes of the empty string, which reads like a missing key.
        #[range("0..1000000", usual = "0..100")]
        pub put_empty: u32 = 0,
        /// Writes of a new value of `large_size`.
        #[range("0..1000000", usual = "0..100")]
        pub put_large: u32 = 0,
        /// Writes of up to three keys in one operation.
        #[range("0..1000000", usual = "0..100")]
        pub put_many: u32 = 0,
        /// A read of a key's siblings, followed by a write with their context.
        #[range("0..1000000", usual = "0..100")]
        pub siblings: u32 = 0,
    }
}

impl LoadOptions {
    /// The group of clients that these options describe.
    pub fn plan(&self) -> Result<WorkloadPlan<Kv>, OptionsError> {
        if self.mix.total_weight() == 0 {
            return Err(OptionsError::new("mix", "at least one weight must be greater than 0"));
        }
        let LoadOptions { mix, large_size, read_level, write_level, .. } = *self;
        let keys = KeyDistribution::new(self.keys, self.popular);
        let next = move |client: &mut ClientState<'_, Kv>| {
            let op = mix.follow_up(client).unwrap_or_else(|| mix.draw(client, &keys, large_size));
            let level = if op.is_read() { read_level } else { write_level };
            match level {
                Some(level) => KvOp::With(level, Box::new(op)),
                None => op,
            }
        };
        let target = if self.sticky == Some(false) { Target::Any } else { Target::Leader };
        let operations = OperationMix::new().sticky(self.sticky == Some(true)).rest(target, next);

        let mut config = eight_attempts(client_config(self.clients, self.rate, self.timeout));
        if let Some(timeout) = self.attempt_timeout {
            config.attempt_timeout = timeout.duration();
        }
        let mut plan = operations.plan(self.clients, spaced_evenly(config, self.even));
        let count = self.final_gets.min(self.keys);
        let is_serial = self.read_level == Some(Consistency::Serial);
        plan.final_operations = Box::new(move |hosts| {
            let mut gets = Vec::new();
            for number in 1..=count {
                let mut get = KvOp::Get(format!("k{number}").into());
                if is_serial {
                    get = KvOp::With(Consistency::Serial, Box::new(get));
                }
                gets.extend(std::iter::repeat_n((get, Target::Any), hosts.len()));
            }
            gets
        });
        Ok(plan)
    }
}

/// The keys, each with its probability.
struct KeyDistribution {
    popularity: Popularity,
    keys: Vec<Text>,
    /// For each key, the sum of its own weight and all earlier ones.
    cumulative_weights: Vec<u64>,
}

impl KeyDistribution {
    fn new(count: u32, popularity: Popularity) -> Self {
        let mut keys = Vec::new();
        let mut cumulative_weights = Vec::new();
        let mut sum = 0;
        for number in 1..=count {
            sum += match popularity {
                Popularity::Uniform | Popularity::Own => 1,
                Popularity::Zipf => (1 << 32) / u64::from(number),
                // The first key weighs four times as much as all others together.
                Popularity::Hot if number == 1 => 4 * u64::from(count.max(2) - 1),
                Popularity::Hot => 1,
            };
            keys.push(format!("k{number}").into());
            cumulative_weights.push(sum);
        }
        KeyDistribution { popularity, keys, cumulative_weights }
    }

    fn draw(&self, client: &mut ClientState<'_, Kv>) -> Text {
        // With `Own`, a client draws from a range of one key.
        let (first, weights) = match self.popularity {
            Popularity::Own => {
                (client.number as usize % self.keys.len(), &self.cumulative_weights[..1])
            }
            _ => (0, &self.cumulative_weights[..]),
        };
        let drawn = client.rng.below(weights[weights.len() - 1]);
        self.keys[first + weights.partition_point(|weight| *weight <= drawn)].clone()
    }
}

/// The kinds of operation that a client draws from.
#[derive(Clone, Copy)]
enum DrawnKind {
    Get,
    Put,
    Append,
    Delete,
    GetVersioned,
    PutVersioned,
    Scan,
    ScanToEnd,
    PutEmpty,
    PutLarge,
    PutMany,
    ReadSiblings,
}

impl Mix {
    fn weights(self) -> [(DrawnKind, u32); 13] {
        [
            (DrawnKind::Get, self.get),
            (DrawnKind::Put, self.put),
            (DrawnKind::Append, self.append),
            (DrawnKind::Delete, self.delete),
            // These two start with a read. `follow_up` adds the write.
            (DrawnKind::Get, self.compare_and_set),
            (DrawnKind::GetVersioned, self.versioned),
            (DrawnKind::PutVersioned, self.put_versioned),
            (DrawnKind::Scan, self.scan),
            (DrawnKind::ScanToEnd, self.scan_to_end),
            (DrawnKind::PutEmpty, self.put_empty),
            (DrawnKind::PutLarge, self.put_large),
            (DrawnKind::PutMany, self.put_many),
            (DrawnKind::ReadSiblings, self.siblings),
        ]
    }

    fn total_weight(self) -> u64 {
        self.weights().iter().map(|(_, weight)| u64::from(*weight)).sum()
    }

    /// The conditional write that follows the client's last read, if any.
    fn follow_up(self, client: &mut ClientState<'_, Kv>) -> Option<KvOp> {
        let (op, Outcome::Ok(ret)) = client.last? else { return None };
        match (op.plain(), ret) {
            // The weights determine which share of the gets leads to a compare-and-set.
            (KvOp::Get(key), KvRet::Value(old)) => {
                let swaps = u64::from(self.compare_and_set);
                if swaps == 0 || client.rng.below(u64::from(self.get) + swaps) >= swaps {
                    return None;
                }
                Some(KvOp::CompareAndSet(key.clone(), old.clone(), unique_value(client)))
            }
            (KvOp::GetVersioned(key), KvRet::Versioned(_, version)) => {
                Some(KvOp::PutVersioned(key.clone(), unique_value(client), *version))
            }
            (KvOp::GetVersioned(key), KvRet::NoKey) => {
                Some(KvOp::PutVersioned(key.clone(), unique_value(client), 0))
            }
            (KvOp::Read(key), KvRet::Siblings(_, context)) => {
                Some(KvOp::Write(key.clone(), unique_value(client), context.clone()))
            }
            _ => None,
        }
    }

    /// Chooses a new operation on a random key.
    fn draw(self, client: &mut ClientState<'_, Kv>, keys: &KeyDistribution, large: Size) -> KvOp {
        let kind = self.draw_kind(client.rng);
        let key = keys.draw(client);
        match kind {
            DrawnKind::Get => KvOp::Get(key),
            DrawnKind::Put => KvOp::Put(key, unique_value(client)),
            DrawnKind::Append => KvOp::Append(key, unique_value(client)),
            DrawnKind::Delete => KvOp::Delete(key),
            DrawnKind::GetVersioned => KvOp::GetVersioned(versioned(&key)),
            DrawnKind::PutVersioned => {
                KvOp::PutVersioned(versioned(&key), unique_value(client), client.rng.below(3))
            }
            DrawnKind::ReadSiblings => KvOp::Read(key),
            DrawnKind::PutEmpty => KvOp::Put(key, Text::default()),
            DrawnKind::PutLarge => {
                // With repetitions in place of padding, a mix of two values differs from both.
                let unique = unique_value(client);
                KvOp::Put(key, unique.repeat((large.0 as usize).div_ceil(unique.len())).into())
            }
            DrawnKind::PutMany => {
                let distinct = VecSet::from_iter([key, keys.draw(client), keys.draw(client)]);
                KvOp::PutMany(distinct.into_iter().map(|key| (key, unique_value(client))).collect())
            }
            DrawnKind::ScanToEnd => KvOp::Scan(key, Text::default()),
            DrawnKind::Scan => {
                let other = keys.draw(client);
                if key <= other { KvOp::Scan(key, other) } else { KvOp::Scan(other, key) }
            }
        }
    }

    fn draw_kind(self, rng: &mut Rng) -> DrawnKind {
        let drawn = rng.below(self.total_weight());
        let mut sum = 0;
        for (kind, weight) in self.weights() {
            sum += u64::from(weight);
            if drawn < sum {
                return kind;
            }
        }
        unreachable!("the drawn number is below the total weight")
    }
}

/// The key that versioned operations use in place of `key`.
fn versioned(key: &str) -> Text {
    format!("versioned-{key}").into()
}

/// A value that no other operation writes.
fn unique_value(client: &mut ClientState<'_, Kv>) -> Text {
    format!("c{}-{} ", client.number + 1, client.count()).into()
}
