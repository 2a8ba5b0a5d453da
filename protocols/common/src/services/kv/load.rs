//! The workload `kv`: clients that read and write keys.

use seedbed_sim::{Outcome, Target};
use serde::{Deserialize, Serialize};

use super::{Consistency, Kv, KvOp, KvRet, Text};
use crate::protocol::mix::eight_attempts;
use crate::units::{Nanos, Rate};
use crate::{
    ClientState, OperationMix, OptionsError, WorkloadKind, WorkloadPlan, client_config, options,
};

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
        /// The number of keys: `k1`, `k2`, and so on.
        #[range("1..1000000", usual = "1..10000")]
        pub keys: u32 = 3,
        /// The key distribution: `uniform`, `zipf`, `hot` (80% of operations use the first key) or
        /// `own` (one key per client).
        pub popular: Popularity = Popularity::Uniform,
        /// The relative frequency of each kind of operation.
        #[nested(Mix::schema)]
        pub mix: Mix = Mix::default(),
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
        pub get: u32 = 4,
        /// Writes of a new value.
        #[range("0..1000000", usual = "0..100")]
        pub put: u32 = 2,
        /// Appends to the current value.
        #[range("0..1000000", usual = "0..100")]
        pub append: u32 = 2,
        /// Deletions.
        #[range("0..1000000", usual = "0..100")]
        pub delete: u32 = 0,
        /// A read followed by a compare-and-set on the value read.
        #[range("0..1000000", usual = "0..100")]
        pub compare_and_set: u32 = 2,
        /// A versioned read followed by a put conditional on that version. These operations use
        /// separate keys: `versioned-k1`, and so on.
        #[range("0..1000000", usual = "0..100")]
        pub versioned: u32 = 0,
        /// Scans between two keys.
        #[range("0..1000000", usual = "0..100")]
        pub scan: u32 = 0,
    }
}

impl Mix {
    fn weights(self) -> [u32; 7] {
        let Mix { get, put, append, delete, compare_and_set, versioned, scan } = self;
        [get, put, append, delete, compare_and_set, versioned, scan]
    }
}

impl LoadOptions {
    /// The group of clients that these options describe.
    pub fn plan(&self) -> Result<WorkloadPlan<Kv>, OptionsError> {
        if self.mix.weights().iter().all(|weight| *weight == 0) {
            return Err(OptionsError::new("mix", "at least one weight must be greater than 0"));
        }
        let config = client_config(self.clients, self.rate, self.timeout);
        let weight = |place: u32| match self.popular {
            Popularity::Uniform | Popularity::Own => 1,
            Popularity::Zipf => (1 << 32) / u64::from(place + 1),
            Popularity::Hot if place == 0 => 4 * u64::from(self.keys.max(2) - 1),
            Popularity::Hot => 1,
        };
        let mut shares = Vec::new();
        let mut sum = 0;
        for place in 0..self.keys {
            sum += weight(place);
            shares.push(sum);
        }
        let keys: Vec<Text> = (1..=self.keys).map(|key| format!("k{key}").into()).collect();
        let (weights, owns) = (self.mix, self.popular == Popularity::Own);
        let key = move |client: &mut ClientState<'_, Kv>| {
            let (first, shares) = match owns {
                true => (client.number as usize % keys.len(), &shares[..1]),
                false => (0, &shares[..]),
            };
            let drawn = client.rng.below(shares[shares.len() - 1]);
            keys[first + shares.partition_point(|share| *share <= drawn)].clone()
        };
        let levels = (self.read_level, self.write_level);
        let target = if self.sticky == Some(false) { Target::Any } else { Target::Leader };
        let mix =
            OperationMix::new().sticky(self.sticky == Some(true)).rest(target, move |client| {
                let op = weights.draw(client, &key);
                match if op.is_read() { levels.0 } else { levels.1 } {
                    Some(level) => KvOp::With(level, Box::new(op)),
                    None => op,
                }
            });
        let mut config = eight_attempts(config);
        config.attempt_timeout =
            self.attempt_timeout.map_or(config.attempt_timeout, Nanos::duration);
        Ok(mix.plan(self.clients, config))
    }
}

impl Mix {
    /// Chooses a client's next operation. `key` picks a random key.
    fn draw(
        self,
        client: &mut ClientState<'_, Kv>,
        key: impl Fn(&mut ClientState<'_, Kv>) -> Text,
    ) -> KvOp {
        let weights = self.weights().map(u64::from);
        let [gets, .., swaps, _, _] = weights;
        // A value that no other operation writes.
        let value = |client: &mut ClientState<'_, Kv>| -> Text {
            format!("c{}-{} ", client.number + 1, client.count()).into()
        };
        // A get is sometimes followed by a compare-and-set. A versioned get is always followed by a
        // put.
        match client.last.map(|(op, outcome)| (op.plain(), outcome)) {
            Some((KvOp::Get(key), Outcome::Ok(KvRet::Value(old))))
                if swaps > 0 && client.rng.below(gets + swaps) < swaps =>
            {
                return KvOp::CompareAndSet(key.clone(), old.clone(), value(client));
            }
            Some((KvOp::GetVersioned(key), Outcome::Ok(KvRet::Versioned(_, version)))) => {
                return KvOp::PutVersioned(key.clone(), value(client), *version);
            }
            Some((KvOp::GetVersioned(key), Outcome::Ok(KvRet::NoKey))) => {
                return KvOp::PutVersioned(key.clone(), value(client), 0);
            }
            _ => {}
        }
        let mut drawn = client.rng.below(weights.iter().sum());
        let (other, key) = (&key, key(client));
        let sort = weights.iter().position(|weight| {
            let rest = drawn.checked_sub(*weight);
            drawn = rest.unwrap_or_default();
            rest.is_none()
        });
        match sort {
            Some(1) => KvOp::Put(key, value(client)),
            Some(2) => KvOp::Append(key, value(client)),
            Some(3) => KvOp::Delete(key),
            Some(5) => KvOp::GetVersioned(format!("versioned-{key}").into()),
            Some(6) => {
                let other = other(client);
                KvOp::Scan(key.clone().min(other.clone()), key.max(other))
            }
            _ => KvOp::Get(key),
        }
    }
}
