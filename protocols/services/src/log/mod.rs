//! The `log` service: a sequence of commands that hosts agree on.
//!
//! # Operations
//!
//! | [`LogOp`] | [`LogRet`] | in scripts |
//! |---|---|---|
//! | `Append` | `Index`, from 1, once the command is committed | `7`, `"text"` |
//! | `Read` | `Log`: the committed entries from index 1 | `"read"` |
//! | `Members` | `Done`, once the change is complete | `{"members": ["n1"], "learners": ["n2"]}` |
//! | `Lead` | `Done`, once the transfer is complete | `{"lead": "n2"}` |
//! | `Barrier` | `Done`, once the host has all earlier commits | |
//!
//! A read must include every entry that was committed before the read began. A host that cannot
//! guarantee this must not reply with a log.
//!
//! A protocol without membership changes or leadership transfer rejects `Members` and `Lead`.
//! `Barrier` is for an enclosing protocol, so a workload sends it only with the option `barriers`.
//! After a leader has appended a command, it calls `ctx.accepted(id, index)`, so that the script
//! step `submit` learns the index.
//!
//! # Delivered items
//!
//! Each host delivers a [`Committed`] for every committed entry, in index order. After a restart,
//! it starts again at index 1. The script step `committed` waits for these items.
//! [`AppliedLog`] delivers them for you, and answers the clients.
//!
//! # Retries
//!
//! An operation that times out ends as `info`, and such an append may or may not appear in the
//! log. A client with `retries` tries again with a new command, so a node need not deduplicate.
//!
//! # Workloads
//!
//! | name | operations |
//! |---|---|
//! | `log` | `Append` of unique commands at the presumed leader; optionally `Read` at any host |
//! | `operator` | `Members` and `Lead`. After the heal, every host becomes a voter again. |
//!
//! # Final operations
//!
//! Clients send `Read` to every host. A follower may redirect it, unless the protocol's
//! contract has `serves_reads_on_every_host`.
//!
//! # Checks
//!
//! | name | demands |
//! |---|---|
//! | `log-consistent` | Acknowledged appends keep their index, and respect real-time order. |
//!
//! # Invariants
//!
//! They read the delivered items, and the role and term of [`Protocol::status`].
//!
//! | name | demands |
//! |---|---|
//! | `election-safety` | At most one host leads each term. |
//! | `state-machine-safety` | An index has one entry, on all hosts and across crashes. |
//! | `applied-in-order` | Each host delivers the commands in order, and skips none. |
//! | `durable-term` | A crash does not lower a term. Only if the protocol lists [`DURABLE_TERM`]. |
//!
//! The service also provides the selectors `leader` and `follower`, and the milestones
//! `leader-elected`, `commit-after-restart` and `logs-agree`.
//! [`KvOnLog`](crate::kv::KvOnLog) turns any log into a key/value store.
//!
//! # Offered by
//!
//! `raft`, `multi-paxos-log` and `forged-raft`.

mod applied;
mod operator;
mod properties;

use std::convert::identity;
use std::fmt;
use std::sync::Arc;

use seedbed_checkers::{
    self as checkers, Explanation, HistoryError, LogHistory, LogOp as CheckedOp,
    LogRet as CheckedRet, log_consistent,
};
use seedbed_sim::{ClientConfig, HistoryEvent, NodeId, Retry, Service, Target, VecMap};
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub use applied::{AppliedLog, Proposal};
pub use properties::{DURABLE_TERM, election_safety, state_machine_safety};

use seedbed_common::compile_once;
use seedbed_common::eight_attempts;
use seedbed_common::generate::{Declaration, between, json, maybe, one_of};
use seedbed_common::process_of;
use seedbed_common::units::{Nanos, Probability, Rate, Size};
use seedbed_common::{
    CheckKind, ClientValue, HistoryRecord, OperationMix, OptionsError, Picture, Properties,
    Protocol, ShapeKind, TestableService, Tile, WorkloadKind, WorkloadPlan, client_config, options,
    spaced_evenly, words,
};

/// The `log` service.
#[derive(Debug)]
pub enum Log {}

/// A command in the log. Clones share their data, because each read returns the whole log and a
/// history can hold thousands of reads.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Command {
    /// A number.
    Number(u64),
    /// A string.
    Text(Arc<str>),
    /// An encoded operation, for protocols that store their state in the log.
    Bytes(#[serde(with = "seedbed_sim::codec::bytes")] Arc<[u8]>),
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Command::Number(number) => write!(f, "{number}"),
            Command::Text(text) => f.write_str(text),
            Command::Bytes(bytes) => {
                for byte in bytes.iter() {
                    write!(f, "{byte:02x}")?;
                }
                Ok(())
            }
        }
    }
}

/// The checker's messages use this text. The first command of client 2 is `c2-1`, as in the store.
impl fmt::Debug for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Command::Number(number) => write!(f, "{}", ClientValue(*number)),
            Command::Text(text) => write!(f, "{text:?}"),
            Command::Bytes(_) => write!(f, "0x{self}"),
        }
    }
}

impl Command {
    /// The command for people. `Display` writes all of it, because checkers compare that text.
    /// This method writes only the length of encoded operations and long texts.
    pub fn summary(&self) -> String {
        match self {
            Command::Number(_) => format!("{self:?}"),
            Command::Text(text) => words::bytes(text.as_bytes()),
            Command::Bytes(bytes) => words::count(bytes.len(), "byte", "bytes"),
        }
    }
}

/// A client operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LogOp {
    /// Append this command.
    Append(Command),
    /// Return the host's committed log, once it is known to be up to date.
    Read,
    /// Reply once this host has all previously committed entries. A replicated state machine waits
    /// for this before it serves a read.
    Barrier,
    /// Change the membership to exactly these hosts.
    Members {
        /// The voting members.
        voters: Vec<NodeId>,
        /// The non-voting members, which only replicate the log.
        learners: Vec<NodeId>,
    },
    /// Transfer leadership to this host.
    Lead(NodeId),
}

/// The result of a completed operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LogRet {
    /// The command is committed at this index, from 1.
    Index(u64),
    /// The committed log from index 1. `None` is an internal entry, such as a no-op.
    Log(Vec<Option<Command>>),
    /// The operator request or barrier has completed.
    Done,
}

/// A committed log entry. Protocols deliver these in index order, starting again at index 1 after a
/// restart.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Committed {
    /// The log index, from 1.
    pub index: u64,
    /// The term (or ballot) in which the entry was first appended, or 0 if that is not known.
    pub term: u64,
    /// The command, or `None` for an internal entry such as a new leader's no-op.
    pub command: Option<Command>,
}

/// The format in traces: `index 3 as committed (term 1, command 7)`.
impl fmt::Display for Committed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "index {} as committed", self.index)?;
        match (self.term, &self.command) {
            (0, None) => Ok(()),
            (0, Some(command)) => write!(f, " (command {})", command.summary()),
            (term, None) => write!(f, " (term {term})"),
            (term, Some(command)) => write!(f, " (term {term}, command {})", command.summary()),
        }
    }
}

impl fmt::Display for LogOp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LogOp::Append(command) => write!(f, "append {}", command.summary()),
            LogOp::Read => f.write_str("read the log"),
            LogOp::Barrier => f.write_str("read barrier"),
            LogOp::Members { voters, learners } => {
                write!(f, "set the voters to {}", words::bracketed(voters))?;
                if !learners.is_empty() {
                    write!(f, " and the learners to {}", words::bracketed(learners))?;
                }
                Ok(())
            }
            LogOp::Lead(host) => write!(f, "transfer leadership to {host}"),
        }
    }
}

impl fmt::Display for LogRet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LogRet::Index(index) => write!(f, "index {index}"),
            LogRet::Log(entries) => {
                let texts = entries.iter().map(|entry| match entry {
                    Some(command) => command.summary(),
                    None => "no-op".to_owned(),
                });
                f.write_str(&words::bracketed(texts))
            }
            LogRet::Done => f.write_str("done"),
        }
    }
}

impl Service for Log {
    const NAME: &'static str = "log";
    type Op = LogOp;
    type Ret = LogRet;
    type Item = Committed;
    const RETRY: Retry = Retry::Never;

    fn describe_op(op: &LogOp) -> String {
        op.to_string()
    }

    fn describe_ret(ret: &LogRet) -> String {
        ret.to_string()
    }

    fn describe_item(item: &Committed) -> String {
        item.to_string()
    }
}

impl TestableService for Log {
    const ABOUT: &'static str = "a replicated log: an append returns the index of its command";
    const IS_READ: Option<fn(&Self::Op) -> bool> =
        Some(|op| matches!(op, LogOp::Read | LogOp::Barrier));
    const EXAMPLES: &'static [&'static str] = &["#", "read"];
    const CHECKS_LATE_RESULTS: bool = true;

    compile_once!();

    fn workloads() -> Vec<WorkloadKind<Self>> {
        vec![
            WorkloadKind::new("log", "clients append unique commands", |options: LogOptions| {
                options.plan()
            }),
            operator::workload(),
        ]
    }

    fn final_operations(members: &[NodeId]) -> Vec<(LogOp, Target)> {
        members.iter().map(|host| (LogOp::Read, Target::Preferred(*host))).collect()
    }

    fn is_observation(_: &LogOp, ret: &LogRet) -> bool {
        matches!(ret, LogRet::Log(_))
    }

    fn checks() -> Vec<CheckKind<Self>> {
        vec![
            CheckKind::new(
                checkers::log::NAME,
                "acknowledged appends keep their index and respect real-time order",
                |records| log_consistent(&checked_history(records, identity)),
            )
            .needing_write(|op| matches!(op, LogOp::Append(_))),
        ]
    }

    fn history_text(records: &[HistoryRecord<Log>]) -> Result<String, HistoryError> {
        checked_history(records, plain).to_json_lines()
    }

    fn parse_op(value: &Value) -> Result<LogOp, OptionsError> {
        match value {
            Value::Number(number) if number.is_u64() => {
                Ok(LogOp::Append(Command::Number(number.as_u64().unwrap_or_default())))
            }
            Value::String(text) if text == "read" => Ok(LogOp::Read),
            Value::String(text) => Ok(LogOp::Append(Command::Text(text.as_str().into()))),
            Value::Object(_) => operator::parse(value),
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::Array(_) => {
                Err(OptionsError::new(
                    "",
                    format!(
                        "invalid command `{value}`: use an integer of 0 or more, a string, or \
                         \"read\""
                    ),
                ))
            }
        }
    }

    fn hosts_named(op: &LogOp) -> Vec<NodeId> {
        match op {
            LogOp::Members { voters, learners } => [&voters[..], learners].concat(),
            LogOp::Lead(host) => vec![*host],
            LogOp::Append(_) | LogOp::Read | LogOp::Barrier => Vec::new(),
        }
    }

    fn committed(item: &Committed) -> Option<(u64, Value)> {
        Some((item.index, plain(item.command.as_ref()?)))
    }

    fn properties<P: Protocol<Service = Log>>(guarantees: &[&str]) -> Properties<P> {
        properties::all(guarantees)
    }

    fn generated_fields(_: &[&str]) -> Declaration {
        let workloads = with_some_readers(generated_clients());
        Declaration::new().workloads(workloads).crowds([generated_crowd()]).checks(["promised"])
    }

    fn view(entry: &Committed, picture: &mut Picture) {
        let mut tile = Tile::new(entry.command.as_ref().map_or("no-op".into(), Command::summary));
        if entry.term > 0 {
            tile = tile.note(format_args!("term {}", entry.term)).color(entry.term);
        }
        picture.shape("committed entries", ShapeKind::Row).set(entry.index, tile.done());
    }
}

/// The workload `log`, with choices for its options.
#[must_use]
pub fn generated_clients() -> Value {
    json!({ "log": {
        "reads": one_of(["0%", "5%", "20%", "50%"]),
        "payload": one_of([Value::Null, Value::Null, between("10B", "1500B")]),
    }})
}

/// The options of the workload `log` for hundreds of clients. Each read returns the whole log, so
/// there are few of them.
#[must_use]
pub fn generated_crowd() -> Value {
    json!({ "log": { "reads": one_of(["0%", "2%"]), "payload": null } })
}

/// A list of workloads with these `clients`. A quarter of the seeds add clients that only read.
/// The others seldom read at a leader that is cut off, because their appends hang there.
#[must_use]
pub fn with_some_readers(mut clients: Value) -> Value {
    let usual = json!([clients]);
    // Each read returns the whole log. Frequent reads therefore need small commands.
    clients["log"]["payload"] = Value::Null;
    let with_reader = json!([clients, { "log": { "reads": "100%" } }]);
    one_of([&usual, &usual, &usual, &with_reader])
}

/// The [`generated_fields`](seedbed_common::Protocol::generated_fields) of a log that can change
/// its members. Half of the scenarios then have an operator.
pub fn generated_with_operator() -> Declaration {
    Declaration::new()
        .workloads([generated_clients(), maybe(generated_operator())])
        .crowds([generated_crowd()])
        .checks(["promised"])
}

/// The workload `operator`, with choices for its options.
#[must_use]
pub fn generated_operator() -> Value {
    json!({ "operator": {
        "rate": between("1/s", "20/s"),
        "lead": between("0%", "100%"),
        "least": between(1, 3),
    }})
}

/// Converts a history for the log checker, and drops barriers and operator requests. Marks every
/// read as final, because each read must include all previously committed entries.
fn checked_history<'a, V>(
    records: &'a [HistoryRecord<Log>],
    value: impl Fn(&'a Command) -> V,
) -> LogHistory<V> {
    let mut history = LogHistory::new();
    let mut open = VecMap::new();
    for record in records {
        let time_ns = record.time.nanos();
        if let HistoryEvent::Invoke { op, .. } = &record.event {
            let op = match op {
                LogOp::Append(command) => CheckedOp::Append(value(command)),
                LogOp::Read => CheckedOp::Read { final_read: true },
                LogOp::Barrier | LogOp::Members { .. } | LogOp::Lead(_) => continue,
            };
            open.insert(record.op, history.invoke(process_of(record), time_ns, op));
            continue;
        }
        let Some(id) = open.remove(&record.op) else { continue };
        match &record.event {
            HistoryEvent::Ok(LogRet::Index(index)) => {
                history.ok(id, time_ns, CheckedRet::Index(*index));
            }
            HistoryEvent::Ok(LogRet::Log(entries)) => {
                let entries = entries.iter().map(|entry| entry.as_ref().map(&value));
                history.ok(id, time_ns, CheckedRet::Log(entries.collect()));
            }
            HistoryEvent::Ok(LogRet::Done) => {}
            HistoryEvent::Fail => history.fail(id, time_ns),
            HistoryEvent::Info | HistoryEvent::Invoke { .. } => history.info(id, time_ns),
        }
    }
    history
}

/// Converts a command to script syntax.
fn plain(command: &Command) -> Value {
    match command {
        Command::Number(number) => Value::from(*number),
        Command::Text(_) | Command::Bytes(_) => Value::from(command.to_string()),
    }
}

/// Returns every clause of the log check that the history violates, with evidence.
pub fn log_violations(records: &[HistoryRecord<Log>]) -> Vec<Explanation> {
    checkers::log_violations(&checked_history(records, identity))
}

options! {
    /// The options of the workload `log`.
    pub struct LogOptions {
        /// The number of clients. Each has at most one operation in flight.
        #[range("1..1000000", usual = "1..1000")]
        pub clients: u32 = 1,
        /// The rate of operations, summed over all clients, with random arrivals. If omitted, each
        /// client starts its next operation when the previous one completes.
        #[range("1/1000h..1000000000/s", usual = "1/min..100000/s")]
        pub rate: Option<Rate> = None,
        /// Whether the operations of a client arrive at nearly even intervals instead of at
        /// random. They then wait for each other only if the system falls behind the rate.
        pub even: bool = false,
        /// The share of operations that read a random host. A read returns the whole log, so it is
        /// slow if the log is long.
        #[range("0%..100%", usual = "0%..100%")]
        pub reads: Probability = Probability::default(),
        /// The share of the remaining operations that are read barriers at a random host.
        #[range("0%..100%", usual = "0%..100%")]
        pub barriers: Probability = Probability::default(),
        /// Pads every command to at least this size; without it commands are numbers.
        #[range("0B..1MiB", usual = "0B..64KiB")]
        pub payload: Option<Size> = None,
        /// The client timeout, after which an operation ends as `info`. If it is shorter than an
        /// election, most operations during an election time out.
        #[range("1ns..1000h", usual = "50ms..10min")]
        pub timeout: Nanos = Nanos::from_secs(1),
        /// Whether a client tries again if a host stays silent, as a real client would. The
        /// operation may then happen twice. Otherwise a lost request costs a whole timeout.
        pub retries: bool = true,
    }
}

impl LogOptions {
    /// The group of clients that these options describe.
    pub fn plan(&self) -> Result<WorkloadPlan<Log>, OptionsError> {
        let config = client_config(self.clients, self.rate, self.timeout);
        // Keep attempts short, so that clients can retry final reads often on a lossy network. Seed
        // 26703 of `raft/storm` lost five replies.
        let config = ClientConfig { retries: self.retries, ..eight_attempts(config) };
        let payload = self.payload.map(|payload| payload.0 as usize);
        let mut mix = OperationMix::<Log>::new();
        if self.reads != Probability::default() {
            mix = mix.share(self.reads, Target::Any, |_| LogOp::Read);
        }
        if self.barriers != Probability::default() {
            mix = mix.share(self.barriers, Target::Any, |_| LogOp::Barrier);
        }
        let mix = mix.rest(Target::Leader, move |client| {
            let number = u64::from(client.number) + 1;
            let count = client.count();
            LogOp::Append(match payload {
                None => Command::Number(ClientValue::new(number, count).0),
                Some(bytes) => {
                    let name = format!("c{number}-{count} ");
                    let padding = ".".repeat(bytes.saturating_sub(name.len()));
                    Command::Text((name + &padding).into())
                }
            })
        });
        Ok(mix.plan(self.clients, spaced_evenly(config, self.even)))
    }
}
