//! A simulation with the types of its protocol.

use std::fmt;
use std::marker::PhantomData;
use std::ops::{Deref, DerefMut};
use std::rc::Rc;
use std::time::Duration;

use crate::check::dispatch::InvariantDispatcher;
use crate::check::invariant::{Invariant, Watch};
use crate::check::milestone::Milestone;
use crate::check::view::View;
use crate::kernel::milestone_tracker::MilestoneTracker;
use crate::kernel::operator::Submission;
use crate::kernel::typed_nodes::TypedNodes;
use crate::kernel::{Kernel, Stop};
use crate::network::{Transport, TransportNeeds};
use crate::node::client::{ClientConfig, ClientRecord, Target, Workload};
use crate::node::config::Config;
use crate::node::hosted::RuntimeSpec;
use crate::node::{Message, Node, Op, Ret, Service};
use crate::util::id::NodeId;
use crate::util::rng::{Purpose, Streams};
use crate::util::time::SimTime;
use crate::util::value::Value;

/// A running simulation of one protocol: a [`Kernel`] with typed access to its nodes and
/// operations.
pub struct Simulation<N: Node> {
    kernel: Kernel,
    protocol: PhantomData<fn() -> N>,
}

impl<N: Node> fmt::Debug for Simulation<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (now, events) = (self.now(), self.events());
        f.debug_struct("Simulation")
            .field("now", &now)
            .field("events", &events)
            .finish_non_exhaustive()
    }
}

impl<N: Node> Deref for Simulation<N> {
    type Target = Kernel;

    fn deref(&self) -> &Kernel {
        &self.kernel
    }
}

impl<N: Node> DerefMut for Simulation<N> {
    fn deref_mut(&mut self) -> &mut Kernel {
        &mut self.kernel
    }
}

impl<N: Node> Simulation<N> {
    /// A simulation at time zero, whose hosts all boot with the same params.
    pub fn new(config: Config, params: N::Params) -> Self {
        let params = Rc::new(params);
        let params = config.hosts.iter().map(|_| Rc::clone(&params)).collect();
        Simulation::with_params(config, params)
    }

    /// A simulation at time zero, with the params of each host.
    pub fn with_params(mut config: Config, params: Vec<Rc<N::Params>>) -> Self {
        assert_eq!(params.len(), config.hosts.len(), "`params` must have one entry per host");
        let runtime = N::RUNTIME.unwrap_or(RuntimeSpec::EMPTY);
        let orchestrator = runtime.orchestrator.and_then(|create| {
            let rng =
                Streams::new(config.seed).open_named(Purpose::Fault, u64::MAX, "orchestrator");
            create(&config, &params, rng)
        });
        let nodes = TypedNodes::<N>::new(params, MilestoneTracker::new(Vec::new(), 0));
        let retry = <N::Service as Service>::RETRY;
        if N::TRANSPORT.contains(TransportNeeds::STREAMS) {
            config.network.transport = Transport::Stream;
        }
        let mut kernel = Kernel::new(config, N::Message::kinds(), Box::new(nodes), retry);
        kernel.core.network.needs = N::TRANSPORT;
        kernel.core.shared.orchestrator = orchestrator;
        kernel.core.invariants = runtime.invariants.iter().map(|(name, _)| *name).collect();
        let mut sim = Simulation { kernel, protocol: PhantomData };
        sim.set_milestones(Vec::new());
        sim
    }

    fn nodes(&self) -> &TypedNodes<N> {
        self.kernel.nodes.as_any().downcast_ref().expect("the nodes have type `N`")
    }

    fn nodes_mut(&mut self) -> &mut TypedNodes<N> {
        self.kernel.nodes.as_any_mut().downcast_mut().expect("the nodes have type `N`")
    }

    /// Calls [`Kernel::run`]. Without this wrapper, the borrow checker would reject
    /// `sim.run(sim.now() + second)`.
    pub fn run(&mut self, until: SimTime) -> Stop {
        self.kernel.run(until)
    }

    /// Sets the invariants. Call once, before the first event. Violations of one event are reported
    /// in the order of this list.
    pub fn set_invariants(&mut self, invariants: Vec<Box<dyn Invariant<N>>>) {
        let invariants = InvariantDispatcher::new(invariants);
        let core = &mut self.kernel.core;
        core.invariants = invariants.names().to_vec();
        core.observed = invariants.watches();
        core.shared.watches_inner = invariants.watched(Watch::INNER);
        self.nodes_mut().invariants = invariants;
    }

    /// Adds the protocol's milestones to the kernel's own. Call once, before the first event.
    pub fn set_milestones(&mut self, milestones: Vec<Milestone<N>>) {
        let core = &self.kernel.core;
        let mut all = kernel_milestones(core.network.has_streams());
        all.extend(milestones);
        // Spare hosts come last.
        let members = core.hosts.iter().rposition(|host| !host.is_spare);
        self.kernel.core.milestones.declare(all.iter().map(|one| (one.name, one.about)).collect());
        let milestones = MilestoneTracker::new(all, members.map_or(0, |last| last + 1));
        self.nodes_mut().milestones = milestones;
    }

    /// Records when each host first satisfies each per-host milestone. Call once, before the first
    /// event and after [`Simulation::set_milestones`].
    pub fn keep_host_times(&mut self) {
        let names = self.nodes_mut().milestones.keep_host_times();
        let core = &mut self.kernel.core;
        core.milestones.keep_host_times(names, core.hosts.len());
    }

    /// Records the status of each node just before it handles a message, for
    /// [`receivers`](crate::control::NetworkView::receivers). This does not change the run.
    pub fn record_receivers(&mut self, status_of: fn(&N) -> &'static str) {
        self.nodes_mut().status_of = Some(status_of);
    }

    /// Adds a client that runs `program`, beginning at `start`.
    pub fn add_client(
        &mut self,
        program: Box<dyn Workload<N::Service>>,
        config: ClientConfig,
        start: SimTime,
    ) {
        self.kernel.clients_mut().add(Box::new(program), config, start);
    }

    /// A read-only view of all nodes and disks.
    pub fn view(&self) -> View<'_, N> {
        self.kernel.core.view(&self.nodes().hosts)
    }

    /// The history of client operations, in order.
    pub fn history(&self) -> Vec<ClientRecord<Op<N>, Ret<N>>> {
        self.records().iter().map(|record| record.typed::<N::Service>()).collect()
    }

    /// Sets the params that `host` uses from its next boot. `text` describes them for the digest.
    pub fn set_params(&mut self, host: NodeId, params: Rc<N::Params>, text: &str) {
        self.nodes_mut().hosts[host.index()].params = params;
        self.kernel.fold_params(host, text);
    }

    /// Passes an operation directly to `host`. Returns its number for [`Simulation::submission`],
    /// or `None` if the host is down.
    pub fn submit(&mut self, host: NodeId, op: Op<N>) -> Option<u64> {
        self.kernel.operators_mut().submit(host, Value::new(op))
    }

    /// The typed form of [`ask`](crate::control::OperatorDriver::ask).
    pub fn ask(&mut self, op: Op<N>, before: Option<u64>) -> u64 {
        self.kernel.operators_mut().ask(Value::new(op), before)
    }

    /// The status of an operator's operation.
    pub fn submission(&self, number: u64) -> Submission<Ret<N>> {
        let Submission { accepted, answer } = self.kernel.operators().submission(number).clone();
        let answer = answer.map(|answer| answer.map(|ret| ret.get::<Ret<N>>().clone()));
        Submission { accepted, answer }
    }

    /// Stops the workloads. Each client completes its pending operation, then repeats each of
    /// `finals` until it is `ok`.
    pub fn finish_clients(&mut self, finals: Vec<(Op<N>, Target)>) {
        self.finish_clients_later(Vec::new(), Duration::ZERO, finals);
    }

    /// Like [`Simulation::finish_clients`], in two phases. Clients run the operations in `first`.
    /// Once the time `wait` has passed, they run those in `finals`.
    pub fn finish_clients_later(
        &mut self,
        first: Vec<(Op<N>, Target)>,
        wait: Duration,
        finals: Vec<(Op<N>, Target)>,
    ) {
        let [first, finals]: [Vec<(Value, Target)>; 2] = [first, finals]
            .map(|ops| ops.into_iter().map(|(op, target)| (Value::new(op), target)).collect());
        self.kernel.clients_mut().finish(first, wait, u32::MAX, &|_| finals.clone());
    }
}

/// A built-in milestone. A run reaches it when a host boots again after a crash.
pub const RESTARTED: &str = "restarted";
/// A built-in milestone. A run reaches it when a crash loses unsynced writes.
pub const UNSYNCED_DATA_LOST: &str = "unsynced-data-lost";
/// A built-in milestone. A run reaches it when a process crash leaves writes in the page cache.
pub const UNSYNCED_DATA_KEPT: &str = "unsynced-data-kept";
/// A built-in milestone of the stream transport. A run reaches it when a stream breaks.
pub const STREAM_BROKEN: &str = "stream-broken";

fn kernel_milestones<N: Node>(has_streams: bool) -> Vec<Milestone<N>> {
    let mut milestones = vec![
        Milestone::reported(RESTARTED, "a host has booted again after a crash"),
        Milestone::reported(UNSYNCED_DATA_LOST, "a crash has lost writes that were not synced"),
        Milestone::reported(UNSYNCED_DATA_KEPT, "a process crash has left writes unsynced"),
    ];
    if has_streams {
        let about = "a crash or a long cut has broken a stream between two hosts";
        milestones.push(Milestone::reported(STREAM_BROKEN, about));
    }
    milestones
}
