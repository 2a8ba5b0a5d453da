//! The service of the Raft lab, and the parts that all hosts of a Raft share.

use std::collections::BTreeMap;
use std::fmt;

use seedbed_common::generate::{Declaration, Json, RandomKind, between, json, one_of};
use seedbed_common::parts::leader;
use seedbed_common::{
    Measure, OptionsError, Properties, Protocol, RunTotals, TestableService, WorkloadKind, options,
};
use seedbed_sim::{Context, Node, NodeId, Observation, OpId, Service, Target, View, Watch};
use serde::Serialize;

use super::history::RaftHistory;
use super::{Report, StateField, rules};
use crate::findings::invariants_of;

options! {
    /// The options of the Raft lab and the key/value lab.
    pub struct LabParams {
        /// The state machine takes a snapshot after this many entries. If omitted, it takes none.
        #[range("1..1000000", usual = "5..50")]
        pub snapshot_every: Option<u64> = None,
        /// Whether a server may forget its vote within a term, as long as it casts no second one.
        pub allows_dropped_votes: bool = false,
    }
}

/// An input of a server's state machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Applied {
    /// A committed command.
    Command {
        /// Its index in the log, from 1.
        index: u64,
        /// The text that was passed to `start`.
        command: String,
    },
    /// The state after several commands.
    Snapshot {
        /// The last index that it covers.
        index: u64,
        /// The text that a state machine has passed to `snapshot`.
        data: String,
    },
}

/// The items that a host delivers to the checks.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum RaftEvent {
    /// The server has booted, or its state has changed.
    State(Report),
    /// The same, if some fields are unknown. From then on, the run skips the rules that need them.
    PartOfState {
        /// The hidden fields have their default values here.
        report: Report,
        /// Never empty.
        hidden: Vec<StateField>,
    },
    /// The server has applied a command or a snapshot.
    Applied(Applied),
    /// The state machine has taken a snapshot.
    SnapshotTaken(TakenSnapshot),
    /// A program has exited, or has printed an invalid line. The text describes that.
    BadOutput(String),
}

/// The text follows "n1 reports" in an explanation.
impl fmt::Display for RaftEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RaftEvent::State(report) => f.write_str(&report.describe(&[])),
            RaftEvent::PartOfState { report, hidden } => f.write_str(&report.describe(hidden)),
            RaftEvent::Applied(Applied::Command { index, command }) => {
                write!(f, "index {index} as applied (command {})", shortened(command))
            }
            RaftEvent::Applied(Applied::Snapshot { index, .. }) => {
                write!(f, "a snapshot as applied, up to index {index}")
            }
            RaftEvent::SnapshotTaken(TakenSnapshot { index, .. }) => {
                write!(f, "a snapshot as taken, up to index {index}")
            }
            RaftEvent::BadOutput(_) => f.write_str("a problem of its program"),
        }
    }
}

/// A snapshot that a state machine passes to its server.
#[derive(Clone, Debug, Serialize)]
pub struct TakenSnapshot {
    /// The last index that it covers.
    pub index: u64,
    /// The state.
    pub data: String,
}

/// The beginning of a command, for messages.
pub(super) fn shortened(command: &str) -> String {
    match command.char_indices().nth(80) {
        Some((end, _)) => format!("{}...", &command[..end]),
        None => command.to_owned(),
    }
}

/// The service of the Raft lab. An operation is a command, and its result is the command's index.
#[derive(Debug)]
pub enum CommandLog {}

impl Service for CommandLog {
    const NAME: &'static str = "raft-lab";
    type Op = String;
    type Ret = u64;
    type Item = RaftEvent;

    fn describe_op(command: &String) -> String {
        format!("start {}", shortened(command))
    }

    fn describe_ret(index: &u64) -> String {
        format!("index {index}")
    }

    fn describe_item(event: &RaftEvent) -> String {
        event.to_string()
    }
}

impl TestableService for CommandLog {
    const ABOUT: &'static str = "the Raft lab: clients start commands at the leader";
    const EXAMPLES: &'static [&'static str] = &["#"];

    fn workloads() -> Vec<WorkloadKind<Self>> {
        let about = "clients start unique commands";
        vec![WorkloadKind::from_fn("commands", about, Target::Leader, |client| {
            format!("c{}-{}", client.number + 1, client.count())
        })]
    }

    fn final_operations(_: &[NodeId]) -> Vec<(String, Target)> {
        vec![("last".to_owned(), Target::Leader)]
    }

    fn properties<P: Protocol<Service = Self>>(_: &[&str]) -> Properties<P> {
        raft_properties()
    }

    fn measures<N: Node<Service = Self>>() -> Vec<Box<dyn Measure<N>>> {
        vec![Box::<LogLength>::default(), Box::<ApplyLag>::default()]
    }

    fn generated_fields(_: &[&str]) -> Declaration {
        let clients = json!({ "clients": between(1, 3), "rate": between("3/s", "30/s") });
        Declaration::new().workloads(json!([{ "commands": clients }])).checks(json!([]))
    }

    fn parse_op(value: &Json) -> Result<String, OptionsError> {
        match value {
            Json::String(text) => Ok(text.clone()),
            Json::Number(number) => Ok(number.to_string()),
            _ => Err(OptionsError::new("", "a command must be a string or a number")),
        }
    }

    fn committed(event: &RaftEvent) -> Option<(u64, Json)> {
        let RaftEvent::Applied(Applied::Command { index, command }) = event else { return None };
        Some((*index, json!(command)))
    }

    fn caught_up(event: &RaftEvent) -> Option<u64> {
        let RaftEvent::Applied(Applied::Snapshot { index, .. }) = event else { return None };
        Some(*index)
    }
}

/// The rules of Raft, and the selectors `leader` and `follower`.
pub(crate) fn raft_properties<P: Protocol<Service: Service<Item = RaftEvent>>>() -> Properties<P> {
    let mut history = RaftHistory::default();
    let watches = Watch::DELIVERED | Watch::SENT | Watch::CRASHED;
    let invariants = invariants_of::<P>(rules::ALL, watches, move |seen, world| match *seen {
        Observation::Delivered { host, item } => {
            history.on_event(host, item, world.members().len())
        }
        Observation::Sent { from, to, .. } if from != to => history.on_sent(from, world.now()),
        Observation::Crashed { host } => {
            history.on_crash(host);
            Ok(())
        }
        _ => Ok(()),
    });
    Properties { invariants, selectors: leader::selectors(), ..Properties::default() }
}

/// The rule that a server keeps its vote, unless `allows_dropped_votes` turns it off.
pub fn vote_properties<P>(allows_dropped_votes: bool) -> Properties<P>
where
    P: Protocol<Service: Service<Item = RaftEvent>>,
{
    if allows_dropped_votes {
        return Properties::default();
    }
    // The term and the vote of each server's latest report since its boot.
    let mut latest = BTreeMap::new();
    let watches = Watch::DELIVERED | Watch::CRASHED;
    let invariants = invariants_of::<P>(&[rules::KEEPS_VOTE], watches, move |seen, _| {
        let (host, report) = match *seen {
            Observation::Delivered { host, item: RaftEvent::State(report) } => (host, report),
            Observation::Delivered { host, item: RaftEvent::PartOfState { report, hidden } }
                if !hidden.contains(&StateField::Vote) =>
            {
                (host, report)
            }
            Observation::Crashed { host } => {
                latest.remove(&host);
                return Ok(());
            }
            _ => return Ok(()),
        };
        match latest.insert(host, (report.term, report.voted_for)) {
            Some((term, Some(candidate))) if term == report.term && report.voted_for.is_none() => {
                let message =
                    format!("{host} dropped its vote for {candidate} while still in term {term}");
                rules::KEEPS_VOTE.broken_by(host, message)
            }
            _ => Ok(()),
        }
    });
    Properties { invariants, ..Properties::default() }
}

/// The faults that a solution need not tolerate, because the handout promises working disks.
pub const DISK_FAILURES: &[RandomKind] = &[
    RandomKind::DiskStuck,
    RandomKind::DiskFull,
    RandomKind::ReadErrors,
    RandomKind::WriteErrors,
    RandomKind::FailedSync,
];

/// The fields of generated scenarios. The handout promises a fast network.
pub fn generated_servers() -> Declaration {
    Declaration::new()
        .nodes(one_of([3, 3, 4, 5]))
        .network(json!({ "latency": { "uniform": ["100us", between("1ms", "20ms")] } }))
        .without_faults(
            [
                RandomKind::ClockStep,
                RandomKind::ClockDrift,
                RandomKind::ClockStrobe,
                RandomKind::ClockFreeze,
            ],
            "the handout assumes correct clocks",
        )
}

/// The measure `log_length`.
#[derive(Default)]
pub(crate) struct LogLength(BTreeMap<NodeId, usize>);

impl<N: Node<Service: Service<Item = RaftEvent>>> Measure<N> for LogLength {
    fn name(&self) -> &'static str {
        "log_length"
    }

    fn about(&self) -> &'static str {
        "the most entries that a server keeps after its snapshot, at the end of the run"
    }

    fn watches(&self) -> Watch {
        Watch::DELIVERED
    }

    fn observe(&mut self, seen: &Observation<'_, N>, _: &View<'_, N>) {
        if let Observation::Delivered { host, item } = *seen
            && let RaftEvent::State(report) | RaftEvent::PartOfState { report, .. } = item
        {
            self.0.insert(host, report.log_terms.len());
        }
    }

    fn value(&self, _: &RunTotals<'_>, _: &View<'_, N>) -> Option<f64> {
        self.0.values().max().map(|length| *length as f64)
    }

    fn absence(&self) -> &'static str {
        "no server reported its state"
    }
}

/// The measure `apply_lag`. It shows whether servers use snapshots, and reads no report.
#[derive(Default)]
struct ApplyLag {
    /// The highest index that any server has applied.
    highest: u64,
    lag_max: Option<u64>,
}

impl<N: Node<Service = CommandLog>> Measure<N> for ApplyLag {
    fn name(&self) -> &'static str {
        "apply_lag"
    }

    fn about(&self) -> &'static str {
        "the most entries by which an applied command was behind the latest one of any server"
    }

    fn watches(&self) -> Watch {
        Watch::DELIVERED
    }

    fn observe(&mut self, seen: &Observation<'_, N>, _: &View<'_, N>) {
        if let Observation::Delivered { item, .. } = *seen
            && let RaftEvent::Applied(Applied::Command { index, .. }) = *item
        {
            self.highest = self.highest.max(index);
            self.lag_max = self.lag_max.max(Some(self.highest - index));
        }
    }

    fn value(&self, _: &RunTotals<'_>, _: &View<'_, N>) -> Option<f64> {
        self.lag_max.map(|lag| lag as f64)
    }

    fn absence(&self) -> &'static str {
        "no server applied a command"
    }
}

/// The state machine of the Raft lab. It answers the clients, and takes snapshots.
#[derive(Debug, Default)]
pub struct Tester {
    snapshot_every: Option<u64>,
    /// The commands that this server has accepted, by index.
    waiting: BTreeMap<u64, WaitingCommand>,
    /// The state after the last command, unless the server already has it as a snapshot.
    state: Option<TakenSnapshot>,
}

#[derive(Debug)]
struct WaitingCommand {
    id: OpId,
    command: String,
}

impl Tester {
    /// A state machine that has applied nothing.
    #[must_use]
    pub fn new(snapshot_every: Option<u64>) -> Tester {
        Tester { snapshot_every, ..Tester::default() }
    }

    /// Takes the server's answer to `start`.
    pub fn on_started<N: Node<Service = CommandLog>>(
        &mut self,
        ctx: &mut Context<'_, N>,
        id: OpId,
        command: String,
        index: Option<u64>,
    ) {
        let Some(index) = index else { return ctx.try_elsewhere(id, None) };
        ctx.accepted(id, index);
        self.waiting.insert(index, WaitingCommand { id, command });
    }

    /// Applies a command or a snapshot. The caller passes the result to the server's `snapshot`.
    pub fn on_applied<N: Node<Service = CommandLog>>(
        &mut self,
        ctx: &mut Context<'_, N>,
        applied: Applied,
    ) -> Option<TakenSnapshot> {
        let is_due = match applied {
            Applied::Command { index, command } => {
                if let Some(waiting) = self.waiting.remove(&index)
                    && waiting.command == command
                {
                    ctx.reply(waiting.id, index);
                }
                // The servers take their snapshots at different indexes, as real ones do.
                let shifted = index.wrapping_add(3 * ctx.me().index() as u64);
                let is_due = shifted.is_multiple_of(self.snapshot_every?);
                // With the command in it, a server cannot derive the data from the index.
                let data = format!("the state after index {index}, {}", shortened(&command));
                self.state = Some(TakenSnapshot { index, data });
                is_due
            }
            // A real state machine may finish a snapshot just after Raft has installed a later one.
            Applied::Snapshot { index, .. } => self.state.as_ref()?.index < index,
        };
        let snapshot = self.state.take_if(|_| is_due)?;
        ctx.deliver(RaftEvent::SnapshotTaken(snapshot.clone()));
        Some(snapshot)
    }
}
