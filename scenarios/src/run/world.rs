//! The interface through which the fault injector and the script use the simulation. It combines
//! the kernel with a type-erased protocol.

use std::cell::RefCell;
use std::ops::{Deref, DerefMut};
use std::rc::Rc;
use std::time::Duration;

use seedbed_interface::{AnyProtocol, AnyRun, AnyService, ClientPlan, Vocabulary};
use seedbed_sim::{
    Answer, CLIENT_REPLY, CLIENT_REPLY_KIND, CLIENT_REQUEST, CLIENT_REQUEST_KIND, ClientRecord,
    HistoryEvent, Kernel, NodeId, OpId, SimTime, Stop, VecMap, VecSet,
};
use serde_json::Value;

use super::checks::plan::CheckPlan;
use super::measure::meter::Meter;
use super::setup::build::{RunSetup, read_params};
use super::setup::topology::distinct;
use super::trace::tracer::Recorder;
use crate::format::{FaultKind, Scenario};

/// A host's reply to an operation of the script.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Reply {
    /// The operation succeeded with this result.
    Returned(Value),
    /// The host refused the operation, and may suggest another host.
    Refused(Option<NodeId>),
    /// The outcome is unknown.
    Lost,
}

/// A fault's change to the params of a host. It takes effect with the host's next boot.
pub(crate) struct ParamChange {
    pub(crate) time: SimTime,
    pub(crate) host: NodeId,
    /// The host's incarnation at that time.
    pub(crate) incarnation: u32,
    pub(crate) params: Value,
}

/// The state that steps leave for selectors and checks.
#[derive(Default)]
pub(crate) struct OperatorState {
    /// The hosts that each selector `$name` matches.
    pub(crate) variables: VecMap<String, Vec<NodeId>>,
    /// The invocations of the steps `submit` and `agree`, which are not part of the history.
    pub(crate) submissions: Vec<ClientRecord<seedbed_sim::Value, seedbed_sim::Value>>,
    /// The hosts that the step `ask` has tried.
    pub(crate) asked_hosts: VecSet<NodeId>,
    /// Whether the step `request` has happened. It has no retries, so it may never succeed.
    pub(crate) has_single_requests: bool,
    /// Whether a step has followed the final heal. The final operations then prove nothing.
    pub(crate) has_acted_after_heal: bool,
    /// Whether an action has happened. The expectations of the scenario do not allow for it.
    pub(crate) has_interfered: bool,
    /// Whether an action has happened that the protocol does not claim to tolerate.
    pub(crate) has_exceeded_contract: bool,
}

/// A running simulation and its protocol.
pub(crate) struct World {
    pub(crate) run: Box<dyn AnyRun>,
    pub(crate) service: &'static dyn AnyService,
    pub(crate) check_plan: CheckPlan,
    pub(crate) operator: OperatorState,
    /// The tag of the latest wake-up. Tags enter the digest, so all callers share one counter.
    latest_tag: u64,
    /// The text of the latest `fault` line, even in a run without a trace.
    pub(crate) latest_fault: String,
    /// All hosts, including the spare ones.
    pub(crate) hosts: Vec<NodeId>,
    /// The time that hosts get to converge. It starts at the heal and ends with the final
    /// operations.
    pub(crate) convergence: Duration,
    /// Collects time series, if requested.
    pub(crate) meter: Option<Box<Meter>>,
    /// Collects the trace, if requested.
    pub(crate) recorder: Option<Rc<RefCell<Recorder>>>,
    /// The external programs that any host may start.
    pub(crate) programs: Vec<String>,
    /// The hosts of each `fault` line of the trace. `None` in a run without a full trace.
    /// Invariant: one entry for each such line, in the same order.
    pub(crate) fault_hosts: Option<Vec<Vec<NodeId>>>,
    pub(crate) protocol: &'static dyn AnyProtocol,
    pub(crate) vocabulary: Vocabulary,
    workloads: Vec<ClientPlan>,
    /// The hosts that get the final operations.
    final_hosts: Vec<NodeId>,
    /// The length of the history when the clients last began to repeat their final operations.
    pub(crate) last_round: Option<usize>,
    /// Each host's params, as the scenario sets them. A fault may override single fields.
    params: Vec<Rc<Value>>,
    pub(crate) param_changes: Vec<ParamChange>,
    /// Whether params are keyed by protocol.
    keyed: bool,
}

/// Whether the protocol or the scenario asks for this optional measure.
pub(crate) fn is_measured(vocabulary: &Vocabulary, scenario: &Scenario, name: &str) -> bool {
    vocabulary.main_measures.contains(&name) || scenario.wants_measure(name)
}

impl Deref for World {
    type Target = Kernel;

    fn deref(&self) -> &Kernel {
        self.run.kernel()
    }
}

impl DerefMut for World {
    fn deref_mut(&mut self) -> &mut Kernel {
        self.run.kernel_mut()
    }
}

impl World {
    pub(crate) fn new(
        protocol: &'static dyn AnyProtocol,
        run: Box<dyn AnyRun>,
        built: RunSetup,
        vocabulary: Vocabulary,
        keyed: bool,
    ) -> World {
        World {
            run,
            service: protocol.service(),
            check_plan: CheckPlan::default(),
            operator: OperatorState::default(),
            latest_tag: 0,
            latest_fault: String::new(),
            hosts: built.topology.hosts.to_vec(),
            final_hosts: Vec::new(),
            last_round: None,
            convergence: built.contract.convergence_time,
            meter: None,
            recorder: None,
            programs: built.programs.into_iter().collect(),
            fault_hosts: None,
            protocol,
            vocabulary,
            workloads: built.workloads,
            params: built.host_params.into_iter().map(|(_, given)| given).collect(),
            param_changes: Vec::new(),
            keyed,
        }
    }

    /// Whether the run takes this optional measure.
    pub(crate) fn takes_measure(&self, scenario: &Scenario, name: &str) -> bool {
        is_measured(&self.vocabulary, scenario, name)
    }

    /// Makes [`World::run`] return [`Stop::Wake`] at the time `at`, with the returned tag.
    pub(crate) fn schedule_wake(&mut self, at: SimTime) -> u64 {
        self.latest_tag += 1;
        self.run.kernel_mut().wake_at(at, self.latest_tag);
        self.latest_tag
    }

    pub(crate) fn latest_tag(&self) -> u64 {
        self.latest_tag
    }

    /// Adds a `fault` line to the trace.
    pub(crate) fn trace_fault(&mut self, kind: FaultKind, hosts: &[NodeId], text: &str) {
        self.run.kernel_mut().trace_fault(kind.key(), text);
        text.clone_into(&mut self.latest_fault);
        if let Some(lines) = &mut self.fault_hosts {
            lines.push(hosts.to_vec());
        }
        self.trace_cuts();
    }

    /// Records the links that are cut now, if the run has a full trace.
    pub(crate) fn trace_cuts(&self) {
        if let (Some(recorder), Some(_)) = (&self.recorder, &self.fault_hosts) {
            recorder.borrow_mut().spans.record_cuts(self, &self.hosts);
        }
    }

    /// Runs until the kernel stops, but not past `until`. Pauses between events to close the bins
    /// of time series.
    pub(crate) fn run(&mut self, until: SimTime) -> Stop {
        while let Some(meter) = self.meter.as_mut().filter(|meter| meter.bins.last() < until) {
            match self.run.kernel_mut().run(meter.bins.last()) {
                Stop::Until => meter.close_bin(&*self.run),
                stop => return stop,
            }
        }
        self.run.kernel_mut().run(until)
    }

    /// Overrides params of a host, starting with its next boot.
    pub(crate) fn set_params(&mut self, host: NodeId, over: &Value) {
        let mut params = Value::clone(&self.params[host.index()]);
        Scenario::merge_keyed_params(self.protocol.name(), self.keyed, &mut params, over);
        match read_params(self.protocol, "params", &params) {
            Ok(typed) => self.run.set_params(host, &*typed, &params.to_string()),
            Err(error) => panic!("{error}: params are validated before the run"),
        }
        let (time, incarnation) = (self.now(), self.incarnation(host));
        self.param_changes.push(ParamChange { time, host, incarnation, params });
    }

    pub(crate) fn initial_params(&self, host: NodeId) -> &Value {
        &self.params[host.index()]
    }

    /// The preferred match of the selector `leader`, if the protocol has that selector.
    pub(crate) fn leader(&self) -> Option<NodeId> {
        let has_selector = self.vocabulary.selectors.iter().any(|(name, _)| *name == "leader");
        has_selector.then(|| self.select("leader"))?.first().copied()
    }

    /// The durable files of a host, with their lengths.
    pub(crate) fn durable_files(&self, host: NodeId) -> Vec<(String, u64)> {
        let disk = self.disk(host).durable();
        disk.list("").map(|name| (name.to_owned(), disk.len(name).unwrap_or(0))).collect()
    }

    /// Stops the workloads. Clients then retry the final operations on `hosts` until they succeed.
    pub(crate) fn finish_clients(&mut self, hosts: &[NodeId]) {
        // A host that has left does not reply, and a host with bit rot may refuse to start.
        let mut asked = hosts.to_vec();
        asked.retain(|host| !self.has_left(*host) && !self.disk(*host).has_bit_rot());
        self.final_hosts = asked;
        self.begin_final_operations(self.convergence);
    }

    /// Makes the clients, which have finished, repeat their final operations after `wait`.
    pub(crate) fn repeat_final_operations(&mut self, wait: Duration) {
        self.last_round = Some(self.records().len());
        self.begin_final_operations(wait);
    }

    fn begin_final_operations(&mut self, wait: Duration) {
        let hosts = &self.final_hosts;
        let cleanup = self.workloads.iter().flat_map(|plan| (plan.cleanup)(hosts)).collect();
        let mut finals = self.service.final_operations(hosts);
        finals.extend(self.workloads.iter().flat_map(|plan| (plan.final_operations)(hosts)));
        self.run.kernel_mut().finish_clients(cleanup, wait, finals);
    }

    /// Whether the final operations have begun, and every initial member can answer them.
    pub(crate) fn are_all_members_back(&self) -> bool {
        self.members().iter().all(|host| self.final_hosts.contains(host))
    }

    /// The numbers of the clients whose workloads leave nothing to undo, unlike an operator's.
    pub(crate) fn clients_without_cleanup(&self) -> Vec<u32> {
        let mut clients = Vec::new();
        let mut first = 0;
        for plan in &self.workloads {
            if (plan.cleanup)(&self.final_hosts).is_empty() {
                clients.extend(first..first + plan.clients);
            }
            first += plan.clients;
        }
        clients
    }

    pub(crate) fn kind_index(&self, name: &str) -> Option<u16> {
        match name {
            CLIENT_REQUEST => Some(CLIENT_REQUEST_KIND),
            CLIENT_REPLY => Some(CLIENT_REPLY_KIND),
            own => u16::try_from(self.kinds().iter().position(|kind| kind == own)?).ok(),
        }
    }

    /// The hosts that a protocol's selector matches now, the preferred one first.
    pub(crate) fn select(&self, name: &str) -> Vec<NodeId> {
        distinct(self.run.select(name))
    }

    pub(crate) fn term(&self, host: NodeId) -> Option<u64> {
        self.protocol.status(self.any_node(host)?).epoch
    }

    /// Like [`Kernel::submit`], but keeps the operation for the history checks.
    pub(crate) fn submit(&mut self, host: NodeId, op: seedbed_sim::Value) -> Option<u64> {
        let number = self.run.kernel_mut().submit(host, op.clone())?;
        let time = self.now();
        self.operator.submissions.push(ClientRecord {
            time,
            op: OpId { client: NodeId::operator(number as u32), number: number + 1 },
            generation: 0,
            last: false,
            timed_out: false,
            event: HistoryEvent::Invoke { op, intended: time },
        });
        Some(number)
    }

    /// The latest reply to a submission, if any.
    pub(crate) fn reply(&self, number: u64) -> Option<Reply> {
        Some(match self.submission(number).answer.as_ref()? {
            Answer::Done(ret) | Answer::DoneWithoutDedup(ret) => {
                Reply::Returned(self.service.ret_json(ret))
            }
            Answer::TryElsewhere { hint } => Reply::Refused(*hint),
            Answer::Rejected => Reply::Refused(None),
            Answer::Unknown => Reply::Lost,
        })
    }
}
