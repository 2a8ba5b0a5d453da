//! The top-level type of a scenario file.
//!
//! Most files need only `protocol`, `nodes`, `workloads`, `faults` and `end`. The comments of the
//! fields become the schema and the reference. serde checks the type of each field, and `validate/`
//! then checks that the fields agree with each other and with the protocol.
//!
//! Four fields direct a run:
//!
//! | field | says | example |
//! |---|---|---|
//! | `faults` | what goes wrong, each at its own time | crash the leader at 2 s |
//! | `script` | steps in order, with expectations | drop one vote, then expect a leader |
//! | `actions` | steps at fixed times | the clicks in the playground |
//! | `search` | which orders of events to try | all deliveries until two hosts decide |
//!
//! The comments use these terms:
//!
//! - A *service* is the set of operations that clients see, such as a log or a key/value store.
//! - A *selector* chooses hosts, such as `n2` or `leader`.
//! - A *milestone* is a named state that a run may reach, such as `leader-elected`.
//! - The *heal* ends all faults. The cluster must then recover.
//!
//! A new field that is a number states its valid and its usual range, as those beside it do, and
//! the tests then try both ends. If people know it under another word, use that word in the first
//! sentence of its comment, where the error about an unknown key will find it.

mod params;
mod protocols;
mod queries;
mod template;

use std::collections::BTreeMap;

use seedbed_sim::VecMap;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_with::skip_serializing_none;

pub use self::protocols::Protocols;
pub use self::template::{GeneratedScenario, Template};
use crate::buggify::BuggifySettings;
use crate::end::{End, Limits};
use crate::expect::{Check, ContractMode, Expect, Measure, read_measures};
use crate::faults::{FaultSpec, RandomKind};
use crate::generate::GeneratedFields;
use crate::heading::{FORMAT_VERSION, StoredKind};
use crate::host_names::NamedHost;
use crate::hosts::{HostSet, HostSettings, Nodes};
use crate::imports::Import;
use crate::inputs::{Input, LoadedInputs};
use crate::known::KnownBug;
use crate::named::Named;
use crate::network::NetworkSettings;
use crate::notation::is_default;
use crate::schema::derive::*;
use crate::script::{Step, TimedAction};
use crate::search::SearchStage;
use crate::selector::Targets;
use crate::study::Plots;
use crate::units::{Nanos, Probability};
use crate::vary::{Variant, VariedFields};

/// A scenario: the system to simulate, its workload, its faults, and the checks.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Scenario {
    /// The location of the JSON schema, for editors.
    #[serde(rename = "$schema")]
    pub schema: Option<String>,
    /// Always `scenario`. seedbed writes it, and you may leave it out.
    #[schemars(with = "String", extend("const" = "scenario"))]
    #[serde(default)]
    pub kind: StoredKind,
    /// The format in which the file is written. A file that states it keeps its meaning in every
    /// later seedbed, whereas one without it follows the defaults as they change.
    #[schemars(range(min = 1, max = 2))]
    #[serde(default = "current_version")]
    pub format_version: u32,
    /// A base file that supplies the top-level fields missing here. The path is absolute or
    /// relative to this file. Loading merges the base and removes this field.
    pub extends: Option<String>,
    /// The scenario's name, such as `kv/cut-leader`, in any script. Defaults to the name of its
    /// file.
    #[serde(default, skip_serializing_if = "is_default")]
    pub name: String,
    /// A description in one or two sentences.
    #[serde(default, skip_serializing_if = "is_default")]
    pub about: String,

    // --- The system under test ---
    /// The protocol, or a list of protocols that offer the same service. Each protocol runs
    /// separately.
    pub protocol: Protocols,
    /// Configures the protocol like a real system: `etcd` for `raft` and `kv`, or `serf` for
    /// `gossip` and `swim`. Values in `params` and `network` win. Loading removes this field.
    pub preset: Option<String>,
    /// The fields that each seed generates from the declarations of the protocol. Values that the
    /// file gives for them stay. Loading removes this field.
    #[serde(default, skip_serializing_if = "is_default")]
    pub generate: GeneratedFields,
    /// The kinds of faults that `generate` leaves out.
    #[serde(default, skip_serializing_if = "is_default")]
    pub generate_without: Vec<RandomKind>,
    /// The protocol's options. With several protocols, an object keyed by protocol name.
    #[serde(default, skip_serializing_if = "is_default")]
    pub params: Value,
    /// The variables and secrets that each run reads from this machine, with `--allow-env`.
    /// `params` refers to them as `${env.NAME}`.
    #[serde(default, skip_serializing_if = "is_default")]
    #[schemars(extend("written_by" = "test"))]
    pub imports: BTreeMap<String, Import>,
    /// The hosts, which are the servers or replicas of the cluster: a number, a list of names, or
    /// an object that maps roles to hosts. If the protocol needs roles, it divides a number among
    /// them.
    #[serde(default = "default_nodes")]
    pub nodes: Nodes,
    /// Names for the hosts `n1`, `n2` and so on: `["db", "web"]`. Selectors, name lookups and
    /// reports use them. Select a host with a name such as `all` or `n2` as `host:all`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub names: Vec<NamedHost>,
    /// The number of extra hosts, which stay off until a `join` fault boots them.
    #[schemars(extend("range" = Ranges { valid: "0..1000000", usual: "0..1000" }))]
    #[serde(default, skip_serializing_if = "is_default")]
    pub spare: u32,
    /// Named sets of hosts (by host name or role): `{"east": ["n1", "n2"]}`. Clients in a zone
    /// use its network settings. A fault on a zone affects only its hosts.
    #[serde(default, skip_serializing_if = "is_default")]
    #[schemars(with = "BTreeMap<String, Targets>")]
    pub zones: VecMap<String, Targets>,
    /// Clock, disk, CPU and `params` settings for specific hosts. Later entries win.
    #[serde(default, skip_serializing_if = "is_default")]
    pub hosts: Vec<HostSettings>,
    /// The network's latency, loss, bandwidth and transport.
    #[serde(default)]
    pub network: NetworkSettings,
    /// Each host boots at a random time between 0 and this value. `"0"` boots all hosts at
    /// once, in order.
    #[serde(default = "default_boot_spread")]
    pub boot_spread: Nanos,

    // --- Its load ---
    /// Files to place on the hosts before the first boot, for protocols that store files.
    #[serde(default, skip_serializing_if = "is_default")]
    pub inputs: Vec<Input>,
    /// The client workloads. Each entry maps a workload name to its options. A scenario without
    /// `script` or `search` gets a light workload by default, and `[]` means no clients.
    #[serde(default, skip_serializing_if = "is_default")]
    pub workloads: Vec<Named>,
    /// Periods in which no workload starts an operation. A burst follows each of them.
    #[serde(default, skip_serializing_if = "is_default")]
    pub silences: Vec<Silence>,
    /// Allows the workloads to complete no operation without making the run unknown. The text gives
    /// the reason.
    pub optional_workloads: Option<String>,

    // --- The course of a run ---
    /// The faults to inject.
    #[serde(default, skip_serializing_if = "is_default")]
    pub faults: Vec<FaultSpec>,
    /// A milestone before which no entry of `faults` fires. Their times and `end.heal_at` then
    /// count from that milestone, and not from the start of the run.
    #[schemars(extend("written_by" = "test"))]
    pub faults_after: Option<String>,
    /// Periods without faults, in which each client must get an answer.
    #[serde(default, skip_serializing_if = "is_default")]
    pub quiet_periods: Vec<QuietPeriod>,
    /// The stages of a search over schedules. The search starts when the hosts have booted. A
    /// `script` or an `end` continues the run afterwards, in simulated time.
    #[serde(default, skip_serializing_if = "is_default")]
    pub search: Vec<SearchStage>,
    /// A sequence of operator actions and assertions.
    #[serde(default, skip_serializing_if = "is_default")]
    pub script: Vec<Step>,
    /// Actions by hand, in order of time. The playground writes one for each click. An action never
    /// changes an earlier event, and the run lasts at least 5 s beyond the last one.
    #[serde(default, skip_serializing_if = "is_default")]
    #[schemars(extend("written_by" = "play"))]
    pub actions: Vec<TimedAction>,
    /// How a run ends. By default, it ends with its script or search. Without those, the heal
    /// follows the last fault by the time that the protocol needs to recover.
    pub end: Option<End>,
    /// Resource limits. A run that exceeds one ends with the verdict `unknown`.
    #[serde(default)]
    pub limits: Limits,

    // --- Checks and measures ---
    /// Checks on each run, in addition to the invariants. The default is each history check that
    /// the protocol promises. A list replaces the default, so `[]` leaves only the invariants.
    /// A list that has only `without` keeps the default.
    pub checks: Option<Vec<Check>>,
    /// Maps milestones to the minimum share of seeds that must reach them.
    #[serde(default, skip_serializing_if = "is_default")]
    #[schemars(with = "BTreeMap<String, ProbabilitySchema>")]
    pub sometimes: VecMap<String, Probability>,
    /// Milestones, message kinds and operations that this scenario need not reach. A sweep exempts
    /// a name only if all of the protocol's scenarios list it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub unreachable: Vec<String>,
    /// Numbers to measure in each run. A sweep shows them first, and checks their bounds, if any.
    #[serde(default, skip_serializing_if = "is_default", deserialize_with = "read_measures")]
    #[schemars(with = "Vec<crate::expect::MeasureOrName>")]
    pub measures: Vec<Measure>,

    // --- Sweeps ---
    /// The fields that `sweep` varies: `{"nodes": [3, 5, 7]}`. `--set` and `--vary` replace the
    /// values of the path that they name, and the other paths still vary. Other commands take a
    /// field's first value, unless the file or `--set` gives one.
    #[serde(default, skip_serializing_if = "is_default")]
    pub vary: VariedFields,
    /// Named configurations that `sweep` compares, each of which may change several fields. They
    /// act as a varied field called `variant`, so `--set variant=LABEL` chooses one.
    #[serde(default, skip_serializing_if = "is_default")]
    pub variants: Vec<Variant>,
    /// The plots and the table of a sweep. A scenario with this field is a *study*. Studies can
    /// take hours, so a sweep runs one only if you name it, and skips those in a folder.
    pub plots: Option<Plots>,
    /// The seed that `run`, `explain` and `export` use without `--seed`. `shrink` writes this
    /// field. `sweep` ignores it.
    pub default_seed: Option<u64>,
    /// How many seeds `sweep` runs by default.
    #[serde(default = "default_seeds")]
    #[schemars(range(min = 1))]
    pub seeds: u64,
    /// The expected result of a sweep: `"pass"`, or a specific violation.
    #[serde(default)]
    pub expect: Expect,
    /// Known bugs. A sweep counts their failures, or avoids them, and fails only on new ones.
    #[serde(default, skip_serializing_if = "is_default")]
    pub known: Vec<KnownBug>,
    /// Whether the faults stay `within` the protocol's stated tolerance, or go `beyond` it.
    #[serde(default)]
    pub contract: ContractMode,

    // --- More variety between seeds ---
    /// Enables unusual but legal protocol behaviour, such as sending late or giving up early.
    /// `true` enables each buggify point in 25% of the seeds. An enabled point fires 25% of the
    /// time.
    #[serde(default, skip_serializing_if = "is_default")]
    pub buggify: BuggifySettings,

    // --- Set by the loader ---
    /// The loaded contents of `inputs`.
    #[serde(skip)]
    pub loaded_inputs: LoadedInputs,
    /// Those of `nodes`, `inputs`, `workloads` and `end` that loading has completed.
    #[serde(skip)]
    pub defaulted: Vec<&'static str>,
    /// Set if the file leaves fields to the seed. The other fields are then those of seed 0.
    #[serde(skip)]
    pub template: Option<Template>,
}

fn current_version() -> u32 {
    FORMAT_VERSION
}

fn default_nodes() -> Nodes {
    Nodes::Plain(HostSet::Count(5))
}

fn default_boot_spread() -> Nanos {
    Nanos::from_millis(10)
}

fn default_seeds() -> u64 {
    200
}

/// A period in which no workload starts an operation. Clients with a `rate` then send the
/// operations that were due meanwhile, as fast as they can. Pending and final operations go on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Silence {
    /// The start, counted from the start of the run.
    pub at: Nanos,
    /// The length.
    #[serde(rename = "for")]
    pub duration: Nanos,
}

/// A break in the faults, with a check of progress. All active faults end, and each client repeats
/// its operation until a host answers it. The period lasts until then. Later faults, later periods
/// and the heal are postponed by its length. If a client gets no answer, the heal comes at once
/// instead, so that no later fault can repair the stall.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct QuietPeriod {
    /// The start, counted like the times of faults.
    pub at: Nanos,
    /// The least length. Each operation that is pending in this time needs an answer.
    #[serde(rename = "for")]
    pub duration: Nanos,
}
