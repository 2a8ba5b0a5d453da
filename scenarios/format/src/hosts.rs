//! The hosts of a scenario, and their settings.

use std::collections::BTreeSet;

use seedbed_sim::VecMap;
use serde_json::{Value, json};

use super::json::{JsonType, Read, record, within, wrong, wrong_type};
use super::latency::Latency;
use super::path::Segment;
use super::selector::{Selector, Targets};
use super::speed::Speed;
use super::units::{Bandwidth, Drift, Nanos, SignedNanos, Size, Throughput};

/// The hosts, as a count or a list of names, optionally per role.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Nodes {
    /// `5`, or `["n1", "n3"]`: hosts without roles.
    Plain(HostSet),
    /// `{"coordinator": 1, "worker": 4}`: hosts by role. Hosts are numbered role by role, in
    /// alphabetical order of the roles.
    Roles(VecMap<String, HostSet>),
}

/// Hosts, by count or by name. With names, each host keeps its random streams when shrinking
/// removes other hosts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HostSet {
    /// A number of hosts, numbered after the preceding ones.
    Count(u32),
    /// Exactly these numbers.
    Names(Vec<u32>),
}

record! {
    /// Settings for specific hosts.
    pub struct HostSettings {
        /// The hosts, by name, role or zone.
        select: Targets,
        /// Clock settings.
        clock: Option<ClockSettings>,
        /// Disk settings.
        disk: Option<DiskSettings>,
        /// The total bandwidth of each host over all its links, per direction. Defaults to
        /// `network.port`.
        port: Option<Bandwidth>,
        /// The relative CPU speed. At 0.5, both `step` and the CPU time that handlers report
        /// double. Disk and network latencies do not change. Most protocols, including Raft, report
        /// no CPU time, so also set `step` for them.
        cpu: Option<Speed>,
        /// The time per handler call at full speed, in addition to `ctx.busy`. Defaults to 0.
        step: Option<Nanos>,
        /// Overrides fields of `params` on these hosts.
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
        /// Enables periodic correction by a time server. By default the wall clock is never
        /// corrected and reports no uncertainty.
        uncertainty: Option<UncertaintySettings>,
    }
}

record! {
    /// A wall clock that a time server corrects periodically. Its error bound grows between polls.
    /// The defaults are those of Spanner's TrueTime (Corbett et al. 2012, section 3).
    #[derive(Copy, Eq)]
    pub struct UncertaintySettings {
        /// The interval between corrections.
        poll: Nanos = Nanos::from_secs(30),
        /// The assumed maximum drift between polls.
        drift_bound: Drift = Drift { ppm: 200 },
        /// The maximum error right after a poll.
        error: Nanos = Nanos::from_millis(1),
    }
}

record! {
    /// The behaviour of a host's disk without faults.
    #[derive(Default)]
    pub struct DiskSettings {
        /// The latency of syncs and reads. By default a sync takes 0.1 to 1 ms and a read takes no
        /// time.
        latency: Option<Latency>,
        /// Bytes per second. The transfer time is added to each sync and read. Unlimited by
        /// default.
        throughput: Option<Throughput>,
        /// The maximum total size of all files. Unlimited by default.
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

/// The maximum number of hosts. A larger count is almost certainly a typo.
pub const HOSTS_MAX: u32 = 10_000_000;

/// The host limit for `network.priorities` and `majorities_ring`, which list every pair of hosts.
pub const PAIRWISE_HOSTS_MAX: u64 = 2_000;

impl Nodes {
    /// All hosts except spares, sorted by number. Truncated to [`HOSTS_MAX`]; validation rejects
    /// larger counts.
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
            Nodes::Roles(roles) => roles.values().map(HostSet::count).fold(0, u64::saturating_add),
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

    /// The number of hosts.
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
                    || wrong(format!("too many hosts: {number}; the maximum is {HOSTS_MAX}"));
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

/// The text after "expected" in error messages.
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
                let expected = format!("{EXPECTED}, or an object that maps roles to hosts");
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
