//! The clients. [`ClientPool`] holds their state, [`driver`] runs them, and
//! [`progress`] answers the runner's questions.

pub(crate) mod driver;
pub(crate) mod final_operations;
mod phases;
pub(crate) mod progress;
mod quiet;
mod retries;

use std::collections::{BTreeSet, VecDeque};
use std::fmt::Debug;
use std::ops::Range;
use std::time::Duration;

use crate::kernel::clients::final_operations::{FinalProgress, FinalStep};
use crate::kernel::clients::phases::Resumption;
use crate::kernel::clients::quiet::QuietWindow;
use crate::kernel::clients::retries::Patience;
use crate::node::Retry;
use crate::node::client::{AnyWorkload, ClientConfig, Outcome, Target};
use crate::util::id::{NodeId, OpId};
use crate::util::rng::Rng;
use crate::util::time::SimTime;
use crate::util::value::Value;
use crate::util::vec_map::VecMap;

/// The state of all clients.
pub(crate) struct ClientPool {
    clients: Vec<Client>,
    /// The periods in which no workload starts an operation.
    silences: Vec<Range<SimTime>>,
    quiet: QuietWindow,
    /// The hosts that have answered a final operation with a result.
    final_repliers: BTreeSet<NodeId>,
    /// The number of clients that have yet to release the readers.
    awaited: u32,
    /// When the clients stopped their workloads.
    workloads_ended: Option<SimTime>,
    retry: Retry,
    /// The hosts that clients choose from. `None` means all members.
    targets: Option<Vec<NodeId>>,
    /// The number of clients for which the network has links.
    capacity: u32,
    /// The message slot of a new request. Invariant: `None` between events.
    outgoing: Option<u32>,
}

impl ClientPool {
    pub(crate) fn new(capacity: u32, retry: Retry) -> ClientPool {
        ClientPool {
            clients: Vec::new(),
            silences: Vec::new(),
            quiet: QuietWindow::default(),
            final_repliers: BTreeSet::new(),
            awaited: 0,
            workloads_ended: None,
            retry,
            targets: None,
            capacity,
            outgoing: None,
        }
    }

    /// From now on, clients choose among these hosts.
    pub(crate) fn set_targets(&mut self, hosts: &[NodeId]) {
        self.targets = Some(hosts.to_vec());
    }

    /// For each client, the number of operations that are due and not yet sent.
    pub(crate) fn backlogs(&self) -> impl Iterator<Item = u64> {
        self.clients.iter().map(|client| client.due.len() as u64)
    }

    fn waiting_since(&self, client: &Client, now: SimTime) -> SimTime {
        let ClientState::Finishing(progress) = &client.state else { return now };
        if self.awaited > 0 && client.is_awaiting_others() {
            return now;
        }
        // Without retries, the last operation of the workload may be lost. The client then only
        // waits for its own timeout, however healthy the hosts are.
        let is_in_workload = client.current.as_ref().is_some_and(|current| !current.last);
        let tries_again = self.retry != Retry::Never || client.needs_answer_since.is_some();
        if is_in_workload && !tries_again { now } else { progress.since }
    }
}

/// A queued event of a client.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ClientEvent {
    /// A client starts its next action, unless a newer wake-up replaced this one.
    Wake { client: u32, wake: u32 },
    /// The open loop schedules an operation.
    Arrival { client: u32 },
    /// A client retries its operation.
    Retry { client: u32, op: u64, attempt: u32 },
    /// An operation times out.
    Timeout { client: u32, op: u64 },
}

/// One client: its program, and the operation that it is waiting for.
struct Client {
    program: Box<dyn AnyWorkload>,
    config: ClientConfig,
    generation: u32,
    /// The number of operations invoked so far.
    begun: u64,
    current: Option<PendingOperation>,
    /// The workload's latest operation that has ended.
    last: Option<(Value, Outcome<Value>)>,
    last_final: Option<(Value, Outcome<Value>)>,
    /// Present while the client repeats an operation of a quiet period.
    needs_answer_since: Option<SimTime>,
    has_program_ended: bool,
    /// Whether the program has ended before the heal.
    has_run_out: bool,
    resumption: Option<Resumption>,
    /// The backlog of start times that the open loop has scheduled.
    due: VecDeque<SimTime>,
    believed_leader: Option<NodeId>,
    state: ClientState,
    /// The steps that the client executes after the heal.
    finals: Vec<FinalStep>,
    /// The latest final operation that the program has chosen in this round.
    own_final: Option<(Value, Target)>,
    attempts: Attempts,
    patience: Patience,
    /// By operation number, the generation of each attempt that a retry has replaced.
    replaced: VecMap<u64, u32>,
    /// Incremented to invalidate earlier wake-ups.
    wake: u32,
    /// True while the program has asked to wait.
    waits: bool,
    rng: Option<Box<Rng>>,
    network: Option<Box<Rng>>,
}

impl Client {
    fn new(program: Box<dyn AnyWorkload>, config: ClientConfig) -> Client {
        Client {
            program,
            config,
            generation: 0,
            begun: 0,
            current: None,
            last: None,
            last_final: None,
            needs_answer_since: None,
            has_program_ended: false,
            has_run_out: false,
            resumption: None,
            due: VecDeque::new(),
            believed_leader: None,
            state: ClientState::Working,
            finals: Vec::new(),
            own_final: None,
            patience: Patience::default(),
            replaced: VecMap::new(),
            attempts: Attempts::default(),
            wake: 0,
            waits: false,
            rng: None,
            network: None,
        }
    }

    /// Whether the client is between two steps of one operation, such as a transaction.
    fn is_between_steps(&self) -> bool {
        matches!(&self.last, Some((op, Outcome::Ok(_))) if self.program.is_partial(op))
    }

    /// Whether the client is a reader that has nothing to do until the others release it.
    fn is_awaiting_others(&self) -> bool {
        let ClientState::Finishing(progress) = &self.state else { return false };
        let is_idle = self.current.is_none() && self.needs_answer_since.is_none();
        is_idle && matches!(self.finals.get(progress.step), Some(FinalStep::AwaitOthers))
    }

    /// Whether the current final operation has already ended without `ok`.
    fn is_repeating(&self) -> bool {
        matches!(&self.state, ClientState::Finishing(progress) if progress.is_repeating)
    }
}

/// Counts the attempts of a client's operation, across all of its repetitions.
#[derive(Default)]
struct Attempts {
    /// The first few hosts that were asked.
    hosts: Vec<NodeId>,
    sent: u64,
    refused: u64,
    /// The number of answers that left the outcome unknown.
    undecided: u64,
    /// How many of those came before the client last gave up its session.
    undecided_earlier: u64,
    /// The number of the latest period of refusals that has had its detour.
    detour: u64,
}

impl Attempts {
    fn clear(&mut self) {
        let mut hosts = std::mem::take(&mut self.hosts);
        hosts.clear();
        *self = Attempts { hosts, ..Attempts::default() };
    }
}

enum ClientState {
    /// The client runs its program.
    Working,
    /// The program has ended.
    Done,
    /// The client repeats each final operation until it ends `ok`.
    Finishing(FinalProgress),
    /// The client has completed all final operations.
    Finished,
}

/// The reason why a client sends an operation.
#[derive(Clone, Copy)]
enum Occasion {
    /// The workload has scheduled it for this time.
    Due(SimTime),
    /// It replaces an unanswered operation, and inherits its times. In a quiet period it gets a
    /// new deadline.
    Retry { due: SimTime, deadline: Option<SimTime> },
    /// It is a final operation.
    Final,
}

/// The operation that a client is waiting for.
struct PendingOperation {
    id: OpId,
    op: Value,
    due: SimTime,
    invoked: SimTime,
    deadline: SimTime,
    /// How long the client waits for a host before it sends the operation again.
    attempt_timeout: Duration,
    target: Target,
    asked: NodeId,
    asked_at: SimTime,
    /// True once an attempt has an unknown outcome. Only a rejection can then make it `fail`.
    doubtful: bool,
    /// True while an attempt awaits its reply.
    waiting: bool,
    attempt: u32,
    last: bool,
}
