//! The `log` service: a sequence of commands that hosts agree on.
//!
//! Clients append commands and are told the index at which theirs was committed, from 1 on. The
//! service does not deduplicate, so a client never repeats an operation whose fate it does not
//! know: such an append ends `info` and may turn up in the log, or not.
//!
//! An operator may also say which hosts take part and which one leads. A protocol whose members are
//! fixed, or that has no leader, refuses.
//!
//! A read asks one host for its committed log. A host answers only if it knows that its log holds
//! everything committed before the read began; one that cannot know refuses. So the final reads
//! of a run, which every client repeats at every host until each is `ok`, show what the log was
//! in the end, and the checker may hold them to all that was acknowledged.

mod operator;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use seedbed_checkers::{
    self as checkers, Explanation, HistoryError, LogHistory, LogOp as CheckedOp,
    LogRet as CheckedRet, log_consistent,
};
use seedbed_sim::{HistoryEvent, NodeId, Retry, Service, Target};
use seedbed_terms::AnyService;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::history::process_of;
use crate::mix::{OperationMix, client_config, eight_attempts};
use crate::options::options;
use crate::service::{
    CheckKind, HistoryRecord, OptionsError, Tested, WorkloadKind, WorkloadPlan, parse_options,
};
use crate::units::{Chance, Nanos, Rate, Size};

/// The service.
#[derive(Debug)]
pub enum Log {}

/// What is appended. Copies share its text or bytes: reads return whole logs, and a long run has
/// thousands of them in its history.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Command {
    /// A number.
    Number(u64),
    /// A text.
    Text(Arc<str>),
    /// The encoded operation of a protocol that keeps its state in a log.
    Bytes(#[serde(with = "seedbed_sim::codec::bytes")] Arc<[u8]>),
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Command::Number(number) => write!(f, "{number}"),
            Command::Text(text) => f.write_str(text),
            Command::Bytes(bytes) => bytes.iter().try_for_each(|byte| write!(f, "{byte:02x}")),
        }
    }
}

/// What clients may ask.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LogOp {
    /// Append this command.
    Append(Command),
    /// Return the committed log of the host that is asked, once it is known to be complete.
    Read,
    /// Answer when everything that was committed before is known here: what a protocol that keeps
    /// its state in the log waits for before it reads that state.
    Barrier,
    /// Let these hosts take part and no others.
    Members {
        /// Those that decide.
        voters: Vec<NodeId>,
        /// Those that only get the log.
        learners: Vec<NodeId>,
    },
    /// Let this host lead.
    Lead(NodeId),
}

/// What a completed operation returns.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LogRet {
    /// The command is committed at this index, from 1.
    Index(u64),
    /// The committed log from index 1 on; `None` is an entry that no client asked for.
    Log(Vec<Option<Command>>),
    /// What an operator has asked for is done; what was committed before a barrier is known.
    Done,
}

/// An entry of the log that is known to be committed: what a protocol delivers upward, in order of
/// the index, and again from index 1 on after a restart.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Committed {
    /// Its place in the log, from 1.
    pub index: u64,
    /// The term (or ballot) in which it was first appended.
    pub term: u64,
    /// What it says; none for an entry that no client asked for, such as a new leader's no-op.
    pub command: Option<Command>,
}

impl Service for Log {
    const NAME: &'static str = "log";
    type Op = LogOp;
    type Ret = LogRet;
    type Item = Committed;
    const RETRY: Retry = Retry::Never;
}

impl Tested for Log {
    const ABOUT: &'static str = "a replicated log: append a command, learn its index";

    fn erased() -> &'static dyn AnyService {
        crate::erase::service::<Self>()
    }

    fn workloads() -> Vec<WorkloadKind<Self>> {
        vec![
            WorkloadKind {
                name: "log",
                about: "clients that append commands, each of them unique",
                options: LogOptions::schema,
                build: |options| parse_options::<LogOptions>(options)?.plan(),
            },
            operator::workload(),
        ]
    }

    fn finals(members: &[NodeId]) -> Vec<(LogOp, Target)> {
        members.iter().map(|host| (LogOp::Read, Target::Host(*host))).collect()
    }

    fn checks() -> Vec<CheckKind<Self>> {
        vec![CheckKind {
            name: checkers::log::NAME,
            about: "acknowledged appends stay where they were acknowledged, in real-time order",
            judge: |records| log_consistent(&checked_history(records, Command::clone)),
        }]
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
                        "`{value}` is no command: write a whole number or a text (`read` reads)"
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
}

/// A history of this service as the checker takes it. Every read is held to completeness. What
/// operators do is not in it.
fn checked_history<V>(
    records: &[HistoryRecord<Log>],
    value: impl Fn(&Command) -> V,
) -> LogHistory<V> {
    let mut history = LogHistory::new();
    let mut open = BTreeMap::new();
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

/// A command as a script writes it.
fn plain(command: &Command) -> Value {
    match command {
        Command::Number(number) => Value::from(*number),
        Command::Text(_) | Command::Bytes(_) => Value::from(command.to_string()),
    }
}

/// Every clause that a history of this service breaks, with evidence.
pub fn log_violations(records: &[HistoryRecord<Log>]) -> Vec<Explanation> {
    checkers::log_violations(&checked_history(records, Command::clone))
}

options! {
    /// The options of the workload `log`: clients that append commands, each of them unique, and
    /// read.
    pub struct LogOptions {
        /// How many clients. Each has at most one operation outstanding.
        #[range("1..1000000", usual = "1..1000")]
        pub clients: u32 = 1,
        /// How many appends all clients together begin in a time, at random moments; without it
        /// each client begins its next append when its last one has ended.
        #[range("1/1000h..1000000000/s", usual = "1/min..100000/s")]
        pub rate: Option<Rate> = None,
        /// Which share of the operations are reads, each at a random host. An answer has the whole
        /// log, so reads of a long log are slow.
        #[range("0%..100%", usual = "0%..100%")]
        pub reads: Chance = Chance::default(),
        /// Pads every command to at least this size; without it commands are numbers.
        #[range("0B..1MiB", usual = "0B..64KiB")]
        pub payload: Option<Size> = None,
        /// How long a client waits for an answer before the operation ends `info`. Shorter than an
        /// election, and most operations that meet one end that way.
        #[range("1ns..1000h", usual = "50ms..10min")]
        pub timeout: Nanos = Nanos::from_secs(1),
    }
}

impl LogOptions {
    /// The group of clients that these options describe.
    pub fn plan(&self) -> Result<WorkloadPlan<Log>, OptionsError> {
        let config = client_config(self.clients, self.rate, self.timeout);
        // A final read is asked again until it is answered: on a lossy network what counts is how
        // soon a lost answer is noticed. (Seed 26703 of the quickstart lost five.)
        let config = eight_attempts(config);
        let payload = self.payload.map(|payload| payload.0 as usize);
        let mut mix = OperationMix::<Log>::new();
        if self.reads != Chance::default() {
            mix = mix.share(self.reads, Target::Any, |_| LogOp::Read);
        }
        let mix = mix.rest(Target::Leader, move |client| {
            let (number, count) = (u64::from(client.number) + 1, client.count());
            LogOp::Append(match payload {
                None => Command::Number(number * COMMANDS_PER_CLIENT + count),
                Some(bytes) => {
                    let name = format!("c{number}-{count} ");
                    let padding = ".".repeat(bytes.saturating_sub(name.len()));
                    Command::Text((name + &padding).into())
                }
            })
        });
        Ok(mix.plan(self.clients, config))
    }
}

/// Commands of one client are this far from those of the next.
const COMMANDS_PER_CLIENT: u64 = 1_000_000_000;
