//! The workload `kv`: clients that read and write keys.

use seedbed_sim::{Outcome, Target};
use serde::{Deserialize, Serialize};

use super::{Kv, KvOp, KvRet, Text};
use crate::mix::{ClientState, OperationMix, client_config, eight_attempts};
use crate::options::options;
use crate::service::{OptionsError, WorkloadKind, WorkloadPlan, parse_options};
use crate::units::{Nanos, Rate};

pub(super) fn workload() -> WorkloadKind<Kv> {
    WorkloadKind {
        name: "kv",
        about: "clients that read and write keys; every value is another",
        options: LoadOptions::schema,
        build: |options| parse_options::<LoadOptions>(options)?.plan(),
    }
}

options! {
    /// The options of the workload `kv`.
    pub struct LoadOptions {
        /// How many clients. Each has at most one operation outstanding.
        #[range("1..1000000", usual = "1..1000")]
        pub clients: u32 = 4,
        /// How many operations all clients together begin in a time, at random moments; without it
        /// each client begins its next one when its last has ended.
        #[range("1/1000h..1000000000/s", usual = "1/min..100000/s")]
        pub rate: Option<Rate> = None,
        /// How many keys there are: `k1`, `k2`, and so on.
        #[range("1..1000000", usual = "1..10000")]
        pub keys: u32 = 3,
        /// How often each key is chosen.
        pub popular: Popularity = Popularity::Uniform,
        /// How often each sort of operation is chosen.
        #[nested(Mix::schema)]
        pub mix: Mix = Mix::default(),
        /// When a client gives up an unanswered operation, which then ends `info`. Until then
        /// it asks again, eight times at most.
        #[range("1ns..1000h", usual = "50ms..5s")]
        pub timeout: Nanos = Nanos::from_secs(2),
    }
}

/// How often each key is chosen.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Popularity {
    /// All alike.
    #[default]
    Uniform,
    /// The second key half as often as the first, the third a third as often (Zipf's law).
    Zipf,
    /// The first key in four of five operations.
    Hot,
    /// Each client has one of its own; with more clients than keys, some share one.
    Own,
}

options! {
    /// How often each sort of operation is chosen: weights, of which only the proportions count.
    #[derive(Copy)]
    pub struct Mix {
        /// Reads of a key.
        #[range("0..1000000", usual = "0..100")]
        pub get: u32 = 4,
        /// Writes of a new value.
        #[range("0..1000000", usual = "0..100")]
        pub put: u32 = 2,
        /// Additions to the value that is there.
        #[range("0..1000000", usual = "0..100")]
        pub append: u32 = 2,
        /// Deletions.
        #[range("0..1000000", usual = "0..100")]
        pub delete: u32 = 0,
        /// A read of a key, and then an attempt to replace what was read.
        #[range("0..1000000", usual = "0..100")]
        pub compare_and_set: u32 = 2,
        /// A read of a key with its version, and then a put that names that version. These keys are
        /// others: `versioned-k1`, and so on.
        #[range("0..1000000", usual = "0..100")]
        pub versioned: u32 = 0,
    }
}

impl Mix {
    fn weights(self) -> [u32; 6] {
        let Mix { get, put, append, delete, compare_and_set, versioned } = self;
        [get, put, append, delete, compare_and_set, versioned]
    }
}

impl LoadOptions {
    /// The group of clients that these options describe.
    pub fn plan(&self) -> Result<WorkloadPlan<Kv>, OptionsError> {
        if self.mix.weights().iter().all(|weight| *weight == 0) {
            return Err(OptionsError::new("mix", "must have a weight greater than 0"));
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
        let mix =
            OperationMix::new().rest(Target::Leader, move |client| weights.draw(client, &key));
        Ok(mix.plan(self.clients, eight_attempts(config)))
    }
}

impl Mix {
    /// The next operation of a client; `key` draws a key.
    fn draw(
        self,
        client: &mut ClientState<'_, Kv>,
        key: impl Fn(&mut ClientState<'_, Kv>) -> Text,
    ) -> KvOp {
        let weights = self.weights().map(u64::from);
        let [gets, .., swaps, _] = weights;
        // A value that no other operation writes.
        let value = |client: &mut ClientState<'_, Kv>| -> Text {
            format!("c{}-{} ", client.number + 1, client.count()).into()
        };
        // A client that has read a value may try to replace it, and a client that has read a
        // version does.
        match client.last {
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
        let key = key(client);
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
            _ => KvOp::Get(key),
        }
    }
}
