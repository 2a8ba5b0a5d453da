//! The trait that describes a protocol to the scenario runner.

pub(crate) mod checks;
pub(crate) mod erase;
pub(crate) mod history;
pub(crate) mod measure;
pub(crate) mod mix;
mod operation_kinds;
mod planted;
pub(crate) mod properties;
pub(crate) mod service;

use std::fmt;
use std::time::Duration;

use seedbed_interface::{
    Backlog, BugInfo, Exemption, FaultClass, FileRange, HostInfo, InitialFile, InputFile,
    OptionsError, Picture, Status, Tolerance,
};
use seedbed_sim::{Embeds, Invariant, Milestone, Node, NodeId, Rng, View};
use serde::de::DeserializeOwned;

use crate::generate::Declaration;
use crate::{Flow, Measure, Schema, TestableService};

/// A protocol that scenarios can name: a [`Node`] with its properties and its contract.
///
/// Only `NAME` is required. The example also declares roles, which a scenario assigns with
/// `"nodes": {"relay": 1, "worker": 4}`. All hosts run the same node type. A node learns its role
/// from `ctx.role()`.
///
/// ```
/// # use {seedbed_common::*, seedbed_sim::*};
/// # #[derive(Clone, Debug, serde::Serialize, serde::Deserialize, Message)] enum Msg { Job }
/// # #[derive(serde::Serialize)] struct Pool { jobs: u32 }
/// # impl Node for Pool {
/// #     type Service = (); type Message = Msg; type Timer = Never; type Params = ();
/// #     fn boot(_: &mut Context<'_, Self>, _: &()) -> Self { Pool { jobs: 0 } }
/// #     fn on_message(&mut self, _: &mut Context<'_, Self>, _: NodeId, _: Msg) {}
/// # }
/// impl Protocol for Pool {
///     const NAME: &'static str = "pool";
///
///     fn roles() -> &'static [(&'static str, &'static str)] {
///         &[("relay", "assigns jobs"), ("worker", "runs jobs")]
///     }
///     fn invariants(_: &()) -> Vec<Box<dyn Invariant<Self>>> {
///         vec![state_invariant::<Self>("bounded", "at most 8 jobs per host", |host, node, _| {
///             ensure(node.jobs <= 8, || format!("{host} has {} jobs", node.jobs))
///         })]
///     }
///     fn selectors() -> Vec<Selector<Self>> {
///         vec![Selector::<Self>::new("busy", "hosts with a job", |world| {
///             world.nodes().filter(|(_, node)| node.jobs > 0).map(|(host, _)| host).collect()
///         })]
///     }
/// }
/// ```
pub trait Protocol:
    Node<Params: DeserializeOwned + Clone + Default, Service: TestableService>
{
    /// The name in scenario files, in kebab case.
    const NAME: &'static str;
    /// A one-line description.
    const ABOUT: &'static str = "";

    /// The schema of `params`. If you declare the options with [`options!`](crate::options!), use
    /// `Params::schema`. The default schema checks no ranges.
    const OPTIONS: fn() -> Schema = Schema::default;
    /// Whether a scenario may provide input files.
    const TAKES_INPUTS: bool = false;
    /// Whether the [`Protocol::guarantees`] hold only for clients that stay with one host. With
    /// other clients, the check `promised` is unknown.
    const NEEDS_STICKY_CLIENTS: bool = false;
    /// The message kinds that a role must receive under `sweep --require-reached`, such as
    /// `&[("candidate", &["vote", "vote-reply"])]`. A role is the name of a [`Protocol::status`] or
    /// one of [`Protocol::roles`]. By default, it is enough that any host receives each kind.
    #[doc(hidden)]
    const RECEIVES: &'static [(&'static str, &'static [&'static str])] = &[];
    /// The roles whose hosts support the cluster, such as a store that it relies on. These hosts
    /// are not members: clients do not ask them, and a fault hits them only if it names them. Their
    /// role must be the last one in alphabetical order.
    const AUXILIARY_ROLES: &'static [&'static str] = &[];
    /// The invariants of the service that do not apply to this protocol. Give the reason in a
    /// comment.
    const EXEMPT_FROM: &'static [&'static str] = &[];
    /// The names of the measures that every run takes, and every sweep prints and plots first.
    /// The default is the list of the service.
    const MAIN_MEASURES: &'static [&'static str] =
        <Self::Service as TestableService>::MAIN_MEASURES;

    /// The properties that must hold at all times. If one event violates several, they are reported
    /// in this order. The invariants of the service follow them.
    fn invariants(_params: &Self::Params) -> Vec<Box<dyn Invariant<Self>>> {
        Vec::new()
    }

    /// Options with which [`Protocol::invariants`] returns every invariant. Scenario files can
    /// name only those. Implement it if an invariant is off by default.
    fn params_with_all_invariants() -> Self::Params {
        Self::Params::default()
    }

    /// The states that a run is expected to reach.
    fn milestones() -> Vec<Milestone<Self>> {
        Vec::new()
    }

    /// The milestones, message kinds and operations that `sweep --require-reached` does not
    /// require, each with its reason. If one is only rare, widen [`Protocol::generated_fields`].
    fn exemptions() -> Vec<Exemption> {
        Vec::new()
    }

    /// The protocol's own measures, in addition to those of its service.
    fn measures() -> Vec<Box<dyn Measure<Self>>> {
        Vec::new()
    }

    /// The byte counters that are plotted over time.
    fn flows() -> Vec<Flow<Self>> {
        Vec::new()
    }

    /// The selectors that pick hosts by their state, such as `leader`.
    fn selectors() -> Vec<Selector<Self>> {
        Vec::new()
    }

    /// The node's current role and term. Traces and diagrams show each change. The simulator calls
    /// this method before every message, so avoid allocating in it.
    fn status(&self) -> Status {
        Status::default()
    }

    /// Draws the node's state for the playground and the failure page. Only traced runs call this
    /// method. If it draws nothing, the pages show the picture of [`TestableService::view`].
    fn view(&self, picture: &mut Picture) {
        let _ = picture;
    }

    /// The roles that a scenario can assign to hosts, each with a one-line description. Empty if
    /// all hosts are alike. If the first role is `node`, a scenario may omit the roles.
    fn roles() -> &'static [(&'static str, &'static str)] {
        &[]
    }

    /// Published bugs that `params.bug` plants, one at a time.
    fn bugs() -> &'static [BugInfo] {
        &[]
    }

    /// Picks a random *core*: a set of hosts that can make progress even if all others fail.
    /// `hosts` lists each host with its role. Returns `None` if the protocol defines no cores.
    fn liveness_core(
        params: &Self::Params,
        hosts: &[(NodeId, &str)],
        rng: &mut Rng,
    ) -> Option<Vec<NodeId>> {
        let _ = (params, hosts, rng);
        None
    }

    /// Places the scenario's input files on the hosts' disks before the first boot. No writes are
    /// simulated.
    fn place_inputs(
        params: &Self::Params,
        inputs: &[InputFile],
        hosts: &[HostInfo<'_>],
    ) -> Vec<InitialFile> {
        let _ = (params, inputs, hosts);
        Vec::new()
    }

    /// The names and current contents of the run's output files.
    fn outputs(world: &View<'_, Self>) -> Vec<(String, Vec<u8>)> {
        let _ = world;
        Vec::new()
    }

    /// Checks constraints between options. Each option is already within its own range.
    fn check_params(params: &Self::Params) -> Result<(), OptionsError> {
        let _ = params;
        Ok(())
    }

    /// Checks that valid options also suit each other, such as a heartbeat and its timeout.
    /// `seedbed validate` warns of other combinations, and a seed never generates them.
    fn check_usual_params(params: &Self::Params) -> Result<(), OptionsError> {
        let _ = params;
        Ok(())
    }

    /// The fields that this protocol sets in the scenarios of `sweep --protocol`, written with the
    /// choices of [`generate`](crate::generate). Use them for the roles that a cluster needs, the
    /// workloads that the protocol supports, or the kinds of faults to omit.
    ///
    /// The seed generates `params` first, so that field comes from a call with the default options.
    ///
    /// ```
    /// # use seedbed_common::generate::{Declaration, between, json};
    /// fn generated_fields(_params: &()) -> Declaration {
    ///     Declaration::new().nodes(json!({ "relay": 1, "worker": between(1, 4) }))
    /// }
    /// ```
    fn generated_fields(params: &Self::Params) -> Declaration {
        let _ = params;
        Declaration::new()
    }

    /// Checks the number of hosts that a scenario gives each role. The error names the fix.
    fn check_roles(params: &Self::Params, count: &dyn Fn(&str) -> u64) -> Result<(), String> {
        let _ = (params, count);
        Ok(())
    }

    /// The external programs that a host with these options starts. No run begins unless the
    /// user allows each of them, for example with `--allow-run`.
    fn programs(params: &Self::Params) -> Vec<String> {
        let _ = params;
        Vec::new()
    }

    /// The history checks that the protocol claims to pass with these options, such as
    /// `linearizable`. A scenario without `checks` runs them, and so does the check `promised`. The
    /// default is [`TestableService::guarantees`].
    ///
    /// The list may also have [`STABLE_LEADER`](crate::STABLE_LEADER),
    /// [`STEADY_TRAFFIC`](crate::STEADY_TRAFFIC),
    /// [`OPERATIONS_RESUME`](crate::OPERATIONS_RESUME) and
    /// `DURABLE_TERM` of the service `log`. Generated scenarios check those only for a
    /// protocol that lists them.
    fn guarantees(_params: &Self::Params) -> Vec<&'static str> {
        Self::Service::guarantees()
    }

    /// Further history checks that the protocol claims to pass if no host goes down, and the heal
    /// reaches all hosts. A protocol without disks may list `nothing-lost` here.
    fn guarantees_without_crashes(_params: &Self::Params) -> Vec<&'static str> {
        Vec::new()
    }

    /// The tolerated faults. By default all hosts may crash, but keep their disks.
    fn tolerance(_params: &Self::Params, hosts: usize) -> Tolerance {
        Tolerance { crashes: hosts, ..Tolerance::default() }
    }

    /// The byte ranges on the host's disk in which the protocol always detects a single flipped
    /// bit. A scenario within the contract flips at most one bit per range. `None` allows bit rot
    /// anywhere. Scenarios that go beyond the contract ignore these ranges.
    fn checked_ranges(world: &View<'_, Self>, host: NodeId) -> Option<Vec<FileRange>> {
        let _ = (world, host);
        None
    }

    /// Whether `property` still holds when faults of `fault_class` exceed the tolerance. If not,
    /// the property is not checked. `property` names an invariant, a default check, or
    /// [`CLIENTS_FINISHED`](crate::CLIENTS_FINISHED).
    ///
    /// By default, all properties still hold if too many hosts crash, because crashes only stall
    /// progress. If any other class of fault exceeds the tolerance, no property is checked.
    fn holds_beyond_tolerance(
        params: &Self::Params,
        fault_class: FaultClass,
        property: &str,
    ) -> bool {
        let _ = (params, property);
        match fault_class {
            FaultClass::Crashes => true,
            FaultClass::Amnesia
            | FaultClass::Disks
            | FaultClass::Rot
            | FaultClass::Clocks
            | FaultClass::Corruption
            | FaultClass::Misdirection => false,
        }
    }

    /// The time that hosts may need to converge after heal. Clients wait this long before their
    /// final operations, which should then reflect all acknowledged updates. Zero by default.
    ///
    /// An estimate is enough. Hosts that need longer cause a warning. They violate a check only if
    /// they have not converged after ten times this bound, or ten times the
    /// [`Protocol::liveness_bound`] if this bound is zero.
    fn convergence_bound(params: &Self::Params, hosts: usize) -> Duration {
        let _ = (params, hosts);
        Duration::ZERO
    }

    /// The time in which every client should complete its final operations, counted from the end of
    /// [`Protocol::convergence_bound`]. Most services have one final operation per host.
    /// The default is 5 s.
    ///
    /// An estimate is enough. Clients that need longer cause a warning. A client is stuck only if
    /// it completes no operation for ten times the sum of both bounds.
    fn liveness_bound(_params: &Self::Params, _hosts: usize) -> Duration {
        Duration::from_secs(5)
    }

    /// Unfinished work that may take longer than any bound, such as the rest of a snapshot
    /// transfer. The runner calls this method only in a run that has missed a bound. The run goes
    /// on while any backlog keeps falling below its own earlier minimum.
    fn backlogs(world: &View<'_, Self>) -> Vec<Backlog> {
        let _ = world;
        Vec::new()
    }
}

/// A named rule that picks hosts by their state. See [`Protocol`] for an example.
pub struct Selector<N: Node> {
    /// Its name in scenario files: `leader`.
    pub name: &'static str,
    /// A one-line description.
    pub about: &'static str,
    resolve: Resolve<N>,
}

type Resolve<N> = Box<dyn Fn(&View<'_, N>) -> Vec<NodeId>>;

impl<N: Node> fmt::Debug for Selector<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Selector").field("name", &self.name).finish_non_exhaustive()
    }
}

impl<N: Node> Selector<N> {
    /// Creates a selector. `resolve` returns the matching hosts, best match first.
    pub fn new(
        name: &'static str,
        about: &'static str,
        resolve: impl Fn(&View<'_, N>) -> Vec<NodeId> + 'static,
    ) -> Self {
        Selector { name, about, resolve: Box::new(resolve) }
    }

    /// Returns the hosts that match now, best match first.
    pub fn resolve(&self, world: &View<'_, N>) -> Vec<NodeId> {
        (self.resolve)(world)
    }

    /// Adapts an embedded protocol's selector to the enclosing protocol. The arguments are those of
    /// [`seedbed_sim::lift`].
    pub fn lift<H: Embeds<N>>(self, directory: &'static str, project: fn(&H) -> &N) -> Selector<H> {
        let resolve = self.resolve;
        Selector::new(self.name, self.about, move |world| {
            world.project(directory, project, |inner| resolve(inner))
        })
    }
}
