//! Maelstrom's options, and the scenario that they stand for.

use std::collections::BTreeSet;
use std::num::{NonZeroU32, NonZeroU64};

use clap::{Args, ValueEnum};
use seedbed_checkers_extra::transactions::IsolationLevel;
use seedbed_commands::CommandError;
use seedbed_scenarios::format::{FaultKind, Nanos, RandomKind, Rate};
use serde_json::{Value, json};

const WORKLOADS: [&str; 10] = [
    "echo",
    "unique-ids",
    "broadcast",
    "g-set",
    "g-counter",
    "pn-counter",
    "lin-kv",
    "kafka",
    "txn-list-append",
    "txn-rw-register",
];
const TOPOLOGIES: [&str; 7] = ["grid", "line", "total", "tree", "tree2", "tree3", "tree4"];

const MILLISECOND: u64 = 1_000_000;
const SECOND: u64 = 1_000 * MILLISECOND;
/// The latency that stands for Maelstrom's 0, which is the time that its threads need.
const LEAST_LATENCY: Nanos = Nanos(100_000);
/// The time between two messages on one link. Without it, the messages of one handler would arrive
/// at the same instant, and a request could never fall between them.
const MESSAGE_COST: Nanos = Nanos(50_000);
/// A program need not send each kind of message.
const MESSAGE_KINDS: [&str; 4] = ["message", "reply", "service-request", "service-reply"];
const DEFAULT_SEEDS: u64 = 3;
/// A run with more events is unknown. A storm of messages then ends within minutes.
const EVENTS_MAX: u64 = 2_000_000;

#[derive(Clone, Copy, Debug, ValueEnum)]
enum LatencyDistribution {
    Constant,
    Uniform,
    Exponential,
}

/// A value of `--nemesis`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Nemesis {
    /// Maelstrom's `kill -9`. Unlike a `crash`, it never loses a write that was not synced.
    Kill,
    Fault(RandomKind),
}

impl Nemesis {
    const PARTITION: Nemesis = Nemesis::Fault(RandomKind::Partition);

    fn kind(self) -> RandomKind {
        match self {
            Nemesis::Kill => RandomKind::Crash,
            Nemesis::Fault(kind) => kind,
        }
    }

    /// A program may exit after an error of its disk, and its host then restarts.
    fn may_restart_node(self) -> bool {
        FaultKind::from(self.kind()).traits().may_crash_host
    }
}

/// A number of clients, either in all or for each node.
#[derive(Clone, Copy, Debug)]
struct Concurrency {
    count: u32,
    is_per_node: bool,
}

/// The options of `maelstrom test` that define the test.
#[derive(Debug, Args)]
pub(super) struct TestOptions {
    /// The workload.
    #[arg(short, long, default_value = "lin-kv", value_parser = WORKLOADS, value_name = "NAME")]
    pub(super) workload: String,
    /// The ids of the nodes, separated by commas. They count from n0 or from n1.
    #[arg(
        short,
        long,
        alias = "node",
        value_delimiter = ',',
        default_value = "n1,n2,n3,n4,n5",
        value_name = "IDS"
    )]
    nodes: Vec<String>,
    /// The number of nodes, which are then called n0, n1 and so on. This overrides `--nodes`.
    #[arg(long, value_name = "N")]
    node_count: Option<NonZeroU32>,
    /// The virtual time during which clients send requests.
    #[arg(long, default_value = "60", value_parser = read_seconds, value_name = "SECONDS")]
    time_limit: Nanos,
    /// The requests per second, summed over all clients.
    #[arg(long, default_value = "5", value_parser = read_rate, value_name = "RATE")]
    rate: f64,
    /// The number of clients. `2n` means two for each node.
    #[arg(long, default_value = "1n", value_parser = read_concurrency, value_name = "N")]
    concurrency: Concurrency,
    /// The mean latency between nodes. Messages to and from clients are not delayed.
    #[arg(long, default_value = "0", value_parser = read_latency, value_name = "MILLIS")]
    latency: Nanos,
    /// The distribution of that latency.
    #[arg(long, value_enum, default_value = "constant", value_name = "NAME")]
    latency_dist: LatencyDistribution,
    /// The faults, separated by commas: `partition`, `kill`, `pause`, or any other kind that
    /// `list faults --about random` shows, such as `loss`, `crash` or `clock_step`.
    #[arg(long, value_delimiter = ',', value_parser = read_nemesis, value_name = "FAULTS")]
    nemesis: Vec<Nemesis>,
    /// The mean duration of a fault, and the mean time between faults. A short test uses half of
    /// its time limit instead.
    #[arg(long, default_value = "10", value_parser = read_seconds, value_name = "SECONDS")]
    nemesis_interval: Nanos,
    /// The neighbours that `broadcast` suggests to each node.
    #[arg(long, default_value = "grid", value_parser = TOPOLOGIES, value_name = "NAME")]
    topology: String,
    /// The share of requests that must succeed: `total`, or a number from 0 to 1.
    #[arg(long, value_parser = read_availability, value_name = "SHARE")]
    availability: Option<f64>,
    /// The isolation levels that transactions must meet, separated by commas.
    #[arg(
        long,
        value_delimiter = ',',
        default_value = "strict-serializable",
        value_name = "MODELS"
    )]
    consistency_models: Vec<IsolationLevel>,
    /// The number of keys that transactions and `kafka` use at one time. Defaults to 10.
    #[arg(long, value_name = "N")]
    key_count: Option<NonZeroU32>,
    /// The maximum number of operations in a transaction. Defaults to 4.
    #[arg(long, value_name = "N")]
    max_txn_length: Option<NonZeroU64>,
    /// The number of writes after which a key is replaced by a new one. Defaults to 16.
    #[arg(long, value_name = "N")]
    max_writes_per_key: Option<NonZeroU64>,
}

// Maelstrom's flags take bare numbers. Ours also take a unit, as everywhere else.

fn read_seconds(text: &str) -> Result<Nanos, String> {
    let time = match text.parse::<f64>() {
        Ok(seconds) => Nanos((seconds * 1e9) as u64),
        Err(_) => Nanos::parse(text)?,
    };
    if (MILLISECOND..=1_000_000 * SECOND).contains(&time.0) {
        return Ok(time);
    }
    Err("expected a number of seconds, from 0.001 to 1000000".to_owned())
}

fn read_latency(text: &str) -> Result<Nanos, String> {
    match text.parse::<u32>() {
        Ok(milliseconds) => Ok(Nanos::from_millis(milliseconds.into())),
        Err(_) => Nanos::parse(text),
    }
}

fn read_rate(text: &str) -> Result<f64, String> {
    let rate = match text.parse::<f64>() {
        Ok(rate) => rate,
        Err(_) => Rate::parse(text).map(|rate| rate.count as f64 * 1e9 / rate.per.0 as f64)?,
    };
    if rate == 0.0 || (0.001..=1e6).contains(&rate) {
        return Ok(rate);
    }
    Err("expected 0, or a number from 0.001 to 1000000".to_owned())
}

fn read_concurrency(text: &str) -> Result<Concurrency, String> {
    let count = text.strip_suffix('n').unwrap_or(text).parse::<NonZeroU32>();
    let count = count.map_err(|_| "expected a number of clients, such as `10` or `2n`")?;
    Ok(Concurrency { count: count.get(), is_per_node: text.ends_with('n') })
}

fn read_availability(text: &str) -> Result<f64, String> {
    let share = match text.strip_suffix('%') {
        Some(percent) => percent.trim().parse::<f64>().map(|percent| percent / 100.0),
        None => text.parse(),
    };
    match share {
        _ if text == "total" => Ok(1.0),
        Ok(share) if (0.0..=1.0).contains(&share) => Ok(share),
        _ => Err("expected `total`, or a number from 0 to 1".to_owned()),
    }
}

fn read_nemesis(text: &str) -> Result<Nemesis, String> {
    let name = text.trim().replace('-', "_");
    if name == "kill" {
        return Ok(Nemesis::Kill);
    }
    let kind = serde_json::from_value(json!(name));
    kind.map(Nemesis::Fault).map_err(|error| format!("{error}, or `kill`"))
}

impl TestOptions {
    /// The scenario in which each node runs `command`.
    pub(super) fn scenario(&self, name: &str, command: &[String]) -> Result<Value, CommandError> {
        let nodes = self.count_nodes();
        let mut scenario = json!({
            "kind": "scenario",
            "format_version": 2,
            "name": name,
            "protocol": "maelstrom",
            "params": self.params(command)?,
            "nodes": { "node": nodes, "services": 1 },
            "network": self.network(),
            "workloads": [{ &self.workload: self.load(nodes) }],
            "end": { "heal_at": self.time_limit, "settle": self.settle() },
            "checks": self.checks(),
            "measures": self.measures(),
            "limits": { "events": EVENTS_MAX },
            "unreachable": MESSAGE_KINDS,
            "seeds": DEFAULT_SEEDS,
        });
        let mut kinds: BTreeSet<Nemesis> = self.nemesis.iter().copied().collect();
        if self.skips_partitions() {
            kinds.remove(&Nemesis::PARTITION);
        }
        if !kinds.is_empty() {
            scenario["faults"] = kinds.iter().map(|kind| self.fault(*kind, nodes)).collect();
        }
        Ok(scenario)
    }

    fn count_nodes(&self) -> u32 {
        self.node_count.map_or(self.nodes.len() as u32, NonZeroU32::get)
    }

    /// Whether the options ask to partition a single node. Maelstrom accepts that.
    pub(super) fn skips_partitions(&self) -> bool {
        self.count_nodes() == 1 && self.nemesis.contains(&Nemesis::PARTITION)
    }

    /// The number in the lowest node id.
    fn first_id(&self) -> Result<u32, CommandError> {
        if self.node_count.is_some() {
            return Ok(0);
        }
        let counts_from = |first: &u32| {
            self.nodes.iter().zip(*first..).all(|(id, number)| *id == format!("n{number}"))
        };
        let message = "--nodes must count from n0 or from n1, as in `n1,n2,n3`";
        (0..=1).find(counts_from).ok_or(CommandError::usage(message))
    }

    fn params(&self, command: &[String]) -> Result<Value, CommandError> {
        let mut params = json!({ "command": command, "workload": self.workload });
        if self.first_id()? == 1 {
            params["first_id"] = json!(1);
        }
        if self.workload == "broadcast" {
            params["topology"] =
                json!(if self.topology == "tree" { "tree2" } else { &self.topology });
        }
        if self.workload.starts_with("txn") {
            params["consistency_models"] = json!(self.consistency_models);
        }
        // A user who asks for such a fault expects the program to survive it.
        let class_of = |nemesis: &Nemesis| match nemesis.kind() {
            _ if nemesis.may_restart_node() => Some("crashes"),
            RandomKind::Duplicate => Some("duplicates"),
            kind => kind.key().starts_with("clock").then_some("clocks"),
        };
        let tolerated: BTreeSet<&str> = self.nemesis.iter().filter_map(class_of).collect();
        if !tolerated.is_empty() {
            params["tolerates"] = json!(tolerated);
        }
        Ok(params)
    }

    fn network(&self) -> Value {
        let mean = self.latency.0;
        let latency = match self.latency_dist {
            _ if mean == 0 => json!(LEAST_LATENCY),
            LatencyDistribution::Constant => json!(Nanos(mean)),
            LatencyDistribution::Uniform => {
                json!({ "uniform": ["0s", Nanos(mean.saturating_mul(2))] })
            }
            LatencyDistribution::Exponential => json!({ "exponential": { "mean": Nanos(mean) } }),
        };
        // Maelstrom's queues have no limit.
        let mut network = json!({ "latency": latency, "cost": MESSAGE_COST, "queue": "1GiB" });
        if mean > 0 && self.rate > 0.0 {
            network["links"] = json!([
                { "from": "clients", "to": "node", "latency": LEAST_LATENCY },
                { "from": "node", "to": "clients", "latency": LEAST_LATENCY },
            ]);
        }
        network
    }

    /// The time after which a client gives up, as in Maelstrom.
    fn client_timeout(&self) -> Nanos {
        match self.workload.as_str() {
            "lin-kv" => Nanos(SECOND.max(self.latency.0.saturating_mul(10))),
            _ => Nanos(5 * SECOND),
        }
    }

    fn load(&self, nodes: u32) -> Value {
        let Concurrency { count, is_per_node } = self.concurrency;
        let rate = match self.rate {
            // Clients then send only their final reads.
            0.0 => "1/1000h".to_owned(),
            whole if whole.fract() == 0.0 => format!("{whole}/s"),
            rate => format!("{}/1000s", (rate * 1000.0).round()),
        };
        let mut load = json!({
            "clients": if is_per_node { count.saturating_mul(nodes) } else { count },
            "rate": rate,
            "timeout": self.client_timeout(),
            "final_reads": self.has_final_reads(),
            "restart_probes": self.has_restart_probes().then_some(true),
            "key_count": self.key_count,
            "max_txn_length": self.max_txn_length,
            "max_writes_per_key": self.max_writes_per_key,
        });
        load.as_object_mut().expect("an object").retain(|_, value| !value.is_null());
        load
    }

    fn has_final_reads(&self) -> bool {
        ["broadcast", "g-set", "g-counter", "pn-counter", "kafka"].contains(&self.workload.as_str())
    }

    /// A node may stay down until the heal, so only a later request shows what it has lost.
    fn has_restart_probes(&self) -> bool {
        self.rate > 0.0 && self.nemesis.iter().any(|nemesis| nemesis.may_restart_node())
    }

    /// The time after the heal. Clients that need longer extend the run.
    fn settle(&self) -> Nanos {
        if self.has_final_reads() {
            return Nanos(16 * SECOND);
        }
        // Even a short run must outlast the 10 s in which a node has to answer `init`.
        Nanos((11 * SECOND).saturating_sub(self.time_limit.0).max(6 * SECOND))
    }

    fn checks(&self) -> Value {
        // Maelstrom's guide uses this rate to watch elections. The history is then empty.
        if self.rate == 0.0 && !self.has_final_reads() {
            return json!([]);
        }
        let mut checks = vec![json!("promised"), json!("each-type-succeeds")];
        // Maelstrom's checker wants every echo back, and a partition does not excuse a lost one.
        let is_undisturbed = self.nemesis.iter().all(|nemesis| *nemesis == Nemesis::PARTITION);
        let implied = (self.workload == "echo" && is_undisturbed).then_some(1.0);
        match self.availability.or(implied) {
            Some(1.0) => checks.push(json!("totally-available")),
            Some(share) => checks.push(json!({ "success_share": { "at_least": share } })),
            None => {}
        }
        json!(checks)
    }

    fn measures(&self) -> Value {
        let mut names =
            vec!["server_messages_per_request", "service_time_p50_ns", "service_time_p99_ns"];
        if ["broadcast", "g-set"].contains(&self.workload.as_str()) {
            let stable = ["stable_p50_ns", "stable_p95_ns", "stable_p99_ns", "stable_max_ns"];
            names.push("stale_values");
            names.extend(stable);
        }
        names.into_iter().map(|name| json!({ "name": name })).collect()
    }

    /// Faults of one kind that take turns with calm periods, as under Jepsen's nemesis.
    fn fault(&self, nemesis: Nemesis, nodes: u32) -> Value {
        let kind = nemesis.kind();
        let mut kinds = vec![kind];
        if kind == RandomKind::Partition && nodes >= 4 {
            // One of Maelstrom's partitions is a ring of overlapping majorities.
            kinds.push(RandomKind::PartialPartition);
        }
        let limit = self.time_limit.0;
        // A short run must also have room for requests after a fault.
        let interval = self.nemesis_interval.0.min(limit / 2);
        let cycles = (limit / (2 * interval)).clamp(1, 5_000);
        let mut random = json!({
            "name": kind.key(),
            "kinds": kinds,
            "from": Nanos(limit / 20),
            "until": Nanos(limit * 9 / 10),
            "times": [cycles, 2 * cycles],
            "for": [Nanos(interval / 5), Nanos(interval * 9 / 5)],
            "stable": Nanos(interval / 2),
        });
        if nemesis == Nemesis::Kill {
            random["name"] = json!("kill");
            random["lose"] = json!(["nothing"]);
        }
        json!({ "random": random })
    }
}
