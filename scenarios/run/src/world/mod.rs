//! The interface through which the fault injector and the script use the simulation. It combines
//! the kernel with a type-erased protocol.

mod finals;
pub(crate) mod operator;
pub(crate) mod options;
mod params;

use std::cell::RefCell;
use std::ops::{Deref, DerefMut};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use seedbed_format::{FaultKind, Scenario};
use seedbed_interface::{AnyProtocol, AnyRun, AnyService, Contract, Vocabulary};
use seedbed_sim::control::{
    CLIENT_REPLY, CLIENT_REPLY_KIND, CLIENT_REQUEST, CLIENT_REQUEST_KIND, Kernel, Stop,
};
use seedbed_sim::{Answer, ClientRecord, HistoryEvent, NodeId, OpId, SimTime};
use serde_json::Value;

use self::finals::FinalOperations;
use self::operator::OperatorState;
use self::params::CurrentParams;
pub(crate) use self::params::ParamChange;
use crate::checks::plan::CheckPlan;
use crate::request::RunRequest;
use crate::series::meter::Meter;
use crate::setup::build::RunSetup;
use crate::setup::topology::distinct;
use crate::trace::tracer::Recorder;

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

/// A running simulation and its protocol.
pub(crate) struct World {
    pub(crate) simulation: Box<dyn AnyRun>,
    pub(crate) service: &'static dyn AnyService,
    pub(crate) check_plan: CheckPlan,
    pub(crate) operator: OperatorState,
    /// The tag of the latest wake-up. Tags enter the digest, so all callers share one counter.
    latest_tag: u64,
    /// All hosts, including the spare ones.
    pub(crate) hosts: Vec<NodeId>,
    /// Collects time series, if requested.
    pub(crate) meter: Option<Box<Meter>>,
    /// The external programs that any host may start.
    pub(crate) programs: Vec<String>,
    pub(crate) protocol: &'static dyn AnyProtocol,
    pub(crate) vocabulary: Vocabulary,
    pub(crate) finals: FinalOperations,
    pub(crate) params: CurrentParams,
    pub(crate) tracing: Tracing,
    /// See [`RunOptions::is_checking`](crate::RunOptions::is_checking).
    pub(crate) is_checking: Arc<AtomicBool>,
}

/// The trace of a run, and the facts about its `fault` lines.
#[derive(Default)]
pub(crate) struct Tracing {
    /// Collects the trace, if requested.
    pub(crate) recorder: Option<Rc<RefCell<Recorder>>>,
    /// The hosts of each `fault` line of the trace. `None` in a run without a full trace.
    /// Invariant: one entry for each such line, in the same order.
    pub(crate) fault_hosts: Option<Vec<Vec<NodeId>>>,
    /// The text of the latest `fault` line, even in a run without a trace.
    pub(crate) latest_fault: String,
}

/// Whether the protocol or the scenario asks for this optional measure.
pub(crate) fn is_measured(vocabulary: &Vocabulary, scenario: &Scenario, name: &str) -> bool {
    vocabulary.main_measures.contains(&name) || scenario.wants_measure(name)
}

impl Deref for World {
    type Target = Kernel;

    fn deref(&self) -> &Kernel {
        self.simulation.kernel()
    }
}

impl DerefMut for World {
    fn deref_mut(&mut self) -> &mut Kernel {
        self.simulation.kernel_mut()
    }
}

impl World {
    /// Starts the protocol, with the invariants and measures that apply.
    pub(crate) fn new(
        request: RunRequest<'_>,
        built: RunSetup,
        contract: &Contract,
        check_plan: CheckPlan,
        vocabulary: Vocabulary,
    ) -> World {
        let RunRequest { protocol, scenario, options, .. } = request;
        let is_checked = |name: &str| check_plan.invariants.iter().any(|planned| planned == name);
        let is_wanted = |name: &str| is_measured(&vocabulary, scenario, name);
        let mut simulation = built.simulation(protocol, &is_checked, &is_wanted);
        options::apply_options(simulation.kernel_mut(), options);

        let params = built.host_params.into_iter().map(|(_, given)| given).collect();
        World {
            simulation,
            service: protocol.service(),
            check_plan,
            operator: OperatorState::default(),
            latest_tag: 0,
            hosts: built.topology.hosts.to_vec(),
            meter: None,
            programs: built.programs.into_iter().collect(),
            protocol,
            vocabulary,
            finals: FinalOperations::new(protocol.service(), built.workloads, contract),
            params: CurrentParams::new(params, scenario.protocol.is_list()),
            tracing: Tracing::default(),
            is_checking: Arc::default(),
        }
    }

    /// Whether the run takes this optional measure.
    pub(crate) fn takes_measure(&self, scenario: &Scenario, name: &str) -> bool {
        is_measured(&self.vocabulary, scenario, name)
    }

    /// Makes [`World::run`] return [`Stop::Wake`] at the time `at`, with the returned tag.
    pub(crate) fn schedule_wake(&mut self, at: SimTime) -> u64 {
        self.latest_tag += 1;
        self.simulation.kernel_mut().wake_at(at, self.latest_tag);
        self.latest_tag
    }

    pub(crate) fn latest_tag(&self) -> u64 {
        self.latest_tag
    }

    /// Adds a `fault` line to the trace.
    pub(crate) fn trace_fault(&mut self, kind: FaultKind, hosts: &[NodeId], text: &str) {
        self.simulation.kernel_mut().trace_fault(kind.key(), text);
        text.clone_into(&mut self.tracing.latest_fault);
        if let Some(lines) = &mut self.tracing.fault_hosts {
            lines.push(hosts.to_vec());
        }
        self.trace_cuts();
    }

    /// Records the links that are cut now, if the run has a full trace.
    pub(crate) fn trace_cuts(&self) {
        if let (Some(recorder), Some(_)) = (&self.tracing.recorder, &self.tracing.fault_hosts) {
            recorder.borrow_mut().spans.record_cuts(self, &self.hosts);
        }
    }

    /// Runs until the kernel stops, but not past `until`. Pauses between events to close the bins
    /// of time series.
    pub(crate) fn run(&mut self, until: SimTime) -> Stop {
        while let Some(meter) = self.meter.as_mut().filter(|meter| meter.bins.last() < until) {
            match self.simulation.kernel_mut().run(meter.bins.last()) {
                Stop::Until => meter.close_bin(&*self.simulation),
                stop => return stop,
            }
        }
        self.simulation.kernel_mut().run(until)
    }

    /// Overrides params of a host, starting with its next boot.
    pub(crate) fn set_params(&mut self, host: NodeId, over: &Value) {
        self.params.set(host, over, self.protocol, &mut *self.simulation);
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

    pub(crate) fn kind_index(&self, name: &str) -> Option<u16> {
        match name {
            CLIENT_REQUEST => Some(CLIENT_REQUEST_KIND),
            CLIENT_REPLY => Some(CLIENT_REPLY_KIND),
            own => u16::try_from(self.kinds().iter().position(|kind| kind == own)?).ok(),
        }
    }

    /// The hosts that a protocol's selector matches now, the preferred one first.
    pub(crate) fn select(&self, name: &str) -> Vec<NodeId> {
        distinct(self.simulation.select(name))
    }

    pub(crate) fn term(&self, host: NodeId) -> Option<u64> {
        self.protocol.status(self.any_node(host)?).epoch
    }

    /// Like `OperatorDriver::submit`, but keeps the operation for the history checks.
    pub(crate) fn submit(&mut self, host: NodeId, op: seedbed_sim::control::Value) -> Option<u64> {
        let number = self.simulation.kernel_mut().operators_mut().submit(host, op.clone())?;
        let time = self.now();
        self.operator.submissions.push(ClientRecord {
            time,
            op: OpId { client: NodeId::operator(number as u32), number: number + 1 },
            generation: 0,
            last: false,
            timed_out: false,
            event: HistoryEvent::Invoke { op, intended: time, is_retry: false },
        });
        Some(number)
    }

    /// The latest reply to a submission, if any.
    pub(crate) fn reply(&self, number: u64) -> Option<Reply> {
        Some(match self.operators().submission(number).answer.as_ref()? {
            Answer::Done(ret) | Answer::DoneWithoutDedup(ret) => {
                Reply::Returned(self.service.ret_json(ret))
            }
            Answer::TryElsewhere { hint } => Reply::Refused(*hint),
            Answer::Rejected => Reply::Refused(None),
            Answer::Unknown => Reply::Lost,
        })
    }
}
