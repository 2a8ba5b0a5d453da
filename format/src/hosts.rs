//! Which hosts there are, and what each is like.

use std::collections::BTreeSet;

use seedbed_sim::VecMap;
use serde_json::{Value, json};

use super::json::{JsonType, Read, record, within, wrong, wrong_type};
use super::latency::Latency;
use super::path::Segment;
use super::selector::{Selector, Targets};
use super::speed::Speed;
use super::units::{Bandwidth, Drift, Nanos, SignedNanos, Size, Throughput};

/// The hosts: how many, or which, perhaps by role.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Nodes {
    /// `5`, or `["n1", "n3"]`: hosts without roles.
    Plain(HostSet),
    /// `{"coordinator": 1, "worker": 4}`: hosts by role. Counted roles are numbered one role after
    /// the other, in the alphabetical order of their names, whatever order the file has.
    Roles(VecMap<String, HostSet>),
}

/// Some hosts, by count or by name. A list of names keeps every host's random streams when
/// shrinking drops some of them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HostSet {
    /// So many, numbered on from the last one before.
    Count(u32),
    /// Exactly these numbers.
    Names(Vec<u32>),
}

record! {
    /// What is different about some hosts.
    pub struct HostSettings {
        /// Which hosts: names, host roles or zones.
        select: Targets,
        /// Their clocks.
        clock: Option<ClockSettings>,
        /// Their disks.
        disk: Option<DiskSettings>,
        /// How many bits each sends, and receives, in a second over all of its links; as
        /// `network.port` says if absent.
        port: Option<Bandwidth>,
        /// How fast their processors are: 0.5 takes twice as long over what handlers say that they
        /// take, and over `step`. Disks and the network keep their times. The handlers of most
        /// protocols, Raft's among them, say that they take no time: for those, write `step` as
        /// well.
        cpu: Option<Speed>,
        /// Time that each handler call takes at full speed, beside its own `ctx.busy`; none if
        /// absent.
        step: Option<Nanos>,
        /// Fields of `params` that are different for them.
        params: Option<Value>,
    }
}

record! {
    /// How a host's clocks run.
    #[derive(Copy, Default, Eq)]
    pub struct ClockSettings {
        /// How far the wall clock is ahead at the start.
        offset: SignedNanos = SignedNanos::default(),
        /// How much faster both clocks run.
        drift: Drift = Drift::default(),
        /// How well the wall clock knows the time, if a time server sets it now and then. Without
        /// it the wall clock is never corrected, and reports no uncertainty.
        uncertainty: Option<UncertaintySettings>,
    }
}

record! {
    /// A wall clock that is set by a time server, and knows how far off it may be: a sawtooth. The
    /// defaults are those of Spanner's TrueTime (Corbett et al. 2012, section 3).
    #[derive(Copy, Eq)]
    pub struct UncertaintySettings {
        /// How often it is set.
        poll: Nanos = Nanos::from_secs(30),
        /// How much it is believed to drift at most between polls.
        drift_bound: Drift = Drift { ppm: 200 },
        /// How far off it is at most just after a poll.
        error: Nanos = Nanos::from_millis(1),
    }
}

record! {
    /// How a host's disk behaves while nothing is wrong with it.
    #[derive(Default)]
    pub struct DiskSettings {
        /// How long a sync takes, and a read; a sync 0.1 to 1 ms and a read nothing if absent.
        latency: Option<Latency>,
        /// How many bytes it moves in a second: a sync takes what it writes longer, and a read what
        /// it reads. No bound if absent.
        throughput: Option<Throughput>,
        /// How many bytes all files together may have; no bound if absent.
        capacity: Option<Size>,
    }
}

/// One host: its number and its role.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Host {
    /// Its number, from 1: host 3 is `n3`.
    pub number: u32,
    /// The role from the scenario, if it gives any.
    pub role: Option<String>,
}

/// More hosts than anybody can simulate: a count above this is taken for a slip.
pub const HOSTS_MAX: u32 = 10_000_000;

/// The most hosts for `network.priorities` and `majorities_ring`, which list every pair of hosts.
pub const PAIRWISE_HOSTS_MAX: u64 = 2_000;

impl Nodes {
    /// Every host, in the order of their numbers. Spare hosts are not among them; neither is what
    /// is above [`HOSTS_MAX`], which validation refuses.
    #[must_use]
    pub fn hosts(&self) -> Vec<Host> {
        let mut hosts = Vec::new();
        match self {
            Nodes::Plain(set) => set.append_to(&mut hosts, None),
            Nodes::Roles(roles) => {
                roles.iter().for_each(|(role, set)| set.append_to(&mut hosts, Some(role)));
            }
        }
        hosts.sort();
        hosts
    }

    /// How many hosts there are.
    #[must_use]
    pub fn count(&self) -> u64 {
        match self {
            Nodes::Plain(set) => set.count(),
            Nodes::Roles(roles) => roles.values().map(HostSet::count).sum(),
        }
    }

    /// The host roles, if hosts have any.
    pub fn roles(&self) -> impl Iterator<Item = &str> {
        let roles = match self {
            Nodes::Plain(_) => None,
            Nodes::Roles(roles) => Some(roles.keys().map(String::as_str)),
        };
        roles.into_iter().flatten()
    }
}

impl HostSet {
    fn append_to(&self, hosts: &mut Vec<Host>, role: Option<&String>) {
        let room = (HOSTS_MAX as usize).saturating_sub(hosts.len());
        let host = |number| Host { number, role: role.cloned() };
        match self {
            HostSet::Count(count) => {
                let first = hosts.len() as u32 + 1;
                hosts.extend((first..first + count.min(&HOSTS_MAX)).take(room).map(host));
            }
            HostSet::Names(numbers) => hosts.extend(numbers.iter().copied().take(room).map(host)),
        }
    }

    /// How many hosts these are.
    #[must_use]
    pub fn count(&self) -> u64 {
        match self {
            HostSet::Count(count) => u64::from(*count),
            HostSet::Names(numbers) => numbers.len() as u64,
        }
    }
}

impl JsonType for HostSet {
    const NAME: &'static str = "HostSet";

    fn read(value: &Value) -> Read<Self> {
        match value {
            Value::Number(number) if number.is_u64() => {
                let number = number.as_u64().unwrap_or(u64::MAX);
                let count = u32::try_from(number).ok().filter(|count| *count <= HOSTS_MAX);
                let too_many =
                    || wrong(format!("{number} hosts are too many: at most {HOSTS_MAX}"));
                count.map(HostSet::Count).ok_or_else(too_many)
            }
            Value::Array(names) => {
                let mut numbers = Vec::with_capacity(names.len());
                let mut seen = BTreeSet::new();
                for (index, name) in names.iter().enumerate() {
                    let number =
                        read_host(name).map_err(|it| within(&Segment::Index(index), it))?;
                    if !seen.insert(number) {
                        return Err(wrong(format!("`n{number}` is listed twice")));
                    }
                    numbers.push(number);
                }
                Ok(HostSet::Names(numbers))
            }
            _ => Err(wrong_type(value, EXPECTED)),
        }
    }

    fn write(&self) -> Value {
        match self {
            HostSet::Count(count) => json!(count),
            HostSet::Names(numbers) => {
                numbers.iter().map(|number| Selector::Host(*number).write()).collect()
            }
        }
    }
}

/// Completes "expected ...".
const EXPECTED: &str = "a number of hosts, a list of names such as [\"n1\", \"n3\"]";

/// Reads a host's name, `n3`, as its number.
fn read_host(value: &Value) -> Read<u32> {
    match Selector::read(value)? {
        Selector::Host(number) => Ok(number),
        other => Err(wrong(format!("`{other}` is not a host name: write `n1`, `n2` ..."))),
    }
}

impl JsonType for Nodes {
    const NAME: &'static str = "Nodes";

    fn read(value: &Value) -> Read<Self> {
        match value {
            Value::Object(_) => VecMap::read(value).map(Nodes::Roles),
            Value::Number(_) | Value::Array(_) => HostSet::read(value).map(Nodes::Plain),
            _ => {
                let expected = format!("{EXPECTED}, or an object from role to either");
                Err(wrong_type(value, &expected))
            }
        }
    }

    fn write(&self) -> Value {
        match self {
            Nodes::Plain(set) => set.write(),
            Nodes::Roles(roles) => roles.write(),
        }
    }
}
