//! The hosts of a scenario, and their settings.

use std::collections::BTreeSet;

use seedbed_sim::VecMap;
use serde::de::value::MapAccessDeserializer;
use serde::de::{self, MapAccess, SeqAccess};
use serde::{Deserialize, Serialize, Serializer};
use serde_json::Value;
use serde_with::skip_serializing_none;

use super::latency::Latency;
use super::notation::{JsonNumber, Notations, deserialize_by_notations};
use super::selector::{Selector, Targets};
use super::speed::Speed;
use super::units::{Bandwidth, Drift, Nanos, SignedNanos, Size, Throughput};

use crate::schema::derive::*;

/// The hosts, as a count or a list of names, optionally per role.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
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

/// Settings for specific hosts.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct HostSettings {
    /// The hosts, by name, role or zone.
    #[serde(default = "all_hosts")]
    pub select: Targets,
    /// Clock settings.
    pub clock: Option<ClockSettings>,
    /// Disk settings.
    pub disk: Option<DiskSettings>,
    /// The total bandwidth of each host over all its links, per direction. Defaults to
    /// `network.port`.
    pub port: Option<Bandwidth>,
    /// The relative CPU speed. At 0.5, both `handler_time` and the CPU time that handlers report
    /// double. Disk and network latencies do not change. Most protocols, including Raft, report
    /// no CPU time, so also set `handler_time` for them.
    pub cpu: Option<Speed>,
    /// The time per handler call at full speed, in addition to `ctx.busy`. Defaults to 0.
    pub handler_time: Option<Nanos>,
    /// Overrides fields of `params` on these hosts.
    pub params: Option<Value>,
}

fn all_hosts() -> Targets {
    Targets(vec![Selector::All])
}

/// How a host's clocks run.
#[skip_serializing_none]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ClockSettings {
    /// How far the wall clock is ahead at the start.
    #[serde(default)]
    pub offset: SignedNanos,
    /// How much faster both clocks run.
    #[serde(default)]
    pub drift: Drift,
    /// Enables periodic correction by a time server. By default the wall clock is never
    /// corrected and reports no uncertainty.
    pub uncertainty: Option<UncertaintySettings>,
}

/// A wall clock that a time server corrects periodically. Its error bound grows between polls.
/// The defaults are those of Spanner's TrueTime (Corbett et al. 2012, section 3).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct UncertaintySettings {
    /// The interval between corrections.
    pub poll: Nanos,
    /// The assumed maximum drift between polls.
    pub drift_bound: Drift,
    /// The maximum error right after a poll, which is the lowest value of TrueTime's epsilon.
    pub error: Nanos,
}

impl Default for UncertaintySettings {
    fn default() -> UncertaintySettings {
        UncertaintySettings {
            poll: Nanos::from_secs(30),
            drift_bound: Drift { ppm: 200 },
            error: Nanos::from_millis(1),
        }
    }
}

/// The behaviour of a host's disk without faults.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DiskSettings {
    /// The latency of syncs and reads. By default a sync takes 0.1 to 1 ms and a read takes no
    /// time.
    pub latency: Option<Latency>,
    /// Bytes per second. The transfer time is added to each sync and read. Unlimited by
    /// default.
    pub throughput: Option<Throughput>,
    /// The maximum space of all files. Unlimited by default.
    pub capacity: Option<Size>,
    /// The rules that say when a new, renamed or removed name becomes durable. Defaults to `posix`.
    pub file_system: Option<FileSystemRules>,
}

/// The rules that say when a change of a name becomes durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum FileSystemRules {
    /// Only the promises that portable code may rely on. A name is durable after a sync of its
    /// directory.
    Posix,
    /// Names become durable in program order, and a sync of a file includes its name. A rename that
    /// replaces a file first stores the data.
    Ext4,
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
                for (role, set) in roles.iter() {
                    set.append_to(&mut hosts, Some(role));
                }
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

impl Notations for HostSet {
    const EXPECTED: &str = "a number of hosts, or a list of names such as [\"n1\", \"n3\"]";

    fn from_number<E: de::Error>(number: JsonNumber) -> Result<Self, E> {
        let number = number.whole(Self::EXPECTED)?;
        match u32::try_from(number) {
            Ok(count) if count <= HOSTS_MAX => Ok(HostSet::Count(count)),
            _ => Err(E::custom(format!("too many hosts: {number}; the maximum is {HOSTS_MAX}"))),
        }
    }

    fn from_list<'de, A: SeqAccess<'de>>(mut list: A) -> Result<Self, A::Error> {
        let mut numbers = Vec::new();
        let mut seen = BTreeSet::new();
        while let Some(HostName(number)) = list.next_element()? {
            if !seen.insert(number) {
                return Err(de::Error::custom(format!("`n{number}` is listed twice")));
            }
            numbers.push(number);
        }
        Ok(HostSet::Names(numbers))
    }
}

deserialize_by_notations!(HostSet);

impl Serialize for HostSet {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            HostSet::Count(count) => count.serialize(serializer),
            HostSet::Names(numbers) => {
                serializer.collect_seq(numbers.iter().copied().map(Selector::Host))
            }
        }
    }
}

#[cfg(test)]
impl JsonSchema for HostSet {
    fn schema_name() -> Cow<'static, str> {
        "HostSet".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "A number of hosts, or their names.",
            "anyOf": [
                { "type": "integer", "minimum": 1, "maximum": HOSTS_MAX },
                {
                    "type": "array",
                    "items": { "type": "string", "pattern": "^n[1-9][0-9]*$" },
                    "minItems": 1,
                    "uniqueItems": true,
                },
            ],
        })
    }
}

/// The number of a host, read from its name: `n3`.
struct HostName(u32);

impl Notations for HostName {
    const EXPECTED: &str = "a host name such as \"n1\"";

    fn from_text<E: de::Error>(text: &str) -> Result<Self, E> {
        match Selector::from_text(text)? {
            Selector::Host(number) => Ok(HostName(number)),
            other => Err(E::custom(format!("`{other}` is not a host name: write `n1`, `n2` ..."))),
        }
    }
}

deserialize_by_notations!(HostName);

impl Notations for Nodes {
    const EXPECTED: &str = "a number of hosts, a list of names such as [\"n1\", \"n3\"], or an \
                            object that maps roles to hosts";

    fn from_number<E: de::Error>(number: JsonNumber) -> Result<Self, E> {
        HostSet::from_number(number).map(Nodes::Plain)
    }

    fn from_list<'de, A: SeqAccess<'de>>(list: A) -> Result<Self, A::Error> {
        HostSet::from_list(list).map(Nodes::Plain)
    }

    fn from_object<'de, A: MapAccess<'de>>(object: A) -> Result<Self, A::Error> {
        VecMap::deserialize(MapAccessDeserializer::new(object)).map(Nodes::Roles)
    }
}

deserialize_by_notations!(Nodes);

#[cfg(test)]
impl JsonSchema for Nodes {
    fn schema_name() -> Cow<'static, str> {
        "Nodes".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "A number of hosts, a list of host names, or an object that maps each \
                            host role to a number or list.",
            "anyOf": [
                generator.subschema_for::<HostSet>(),
                {
                    "type": "object",
                    "additionalProperties": generator.subschema_for::<HostSet>(),
                    "minProperties": 1,
                },
            ],
        })
    }
}
