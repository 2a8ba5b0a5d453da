//! What a protocol tells the laboratory about itself.

use std::fmt;
use std::time::Duration;

use seedbed_sim::{Hosts, Invariant, Milestone, Node, NodeId, Rng, View};
pub use seedbed_terms::{Bug, CLIENTS_FINISHED, Delivered, FileRange, HostPlace};
use seedbed_terms::{InputFile, OptionsError, Strain, Tolerance};
use serde::de::DeserializeOwned;

use crate::measure::{Flow, Measure};
pub use crate::options::Schema;
use crate::service::Tested;

/// A protocol that scenarios can name: a [`Node`] with its properties and what it promises.
pub trait Protocol: Node<Params: DeserializeOwned + Clone + Default, Service: Tested> {
    /// Its name in scenario files, lower case with hyphens.
    const NAME: &'static str;
    /// One line about it.
    const ABOUT: &'static str;

    /// The schema of its `params`, with their ranges: `Params::schema`, if
    /// [`options!`](crate::options!) declares them. Without it, no range is checked.
    const OPTIONS: fn() -> Schema = Schema::default;
    /// Whether it keeps files, so that a scenario may give it some.
    const TAKES_INPUTS: bool = false;

    /// What must hold at every moment, in the order in which violations of one event are named.
    fn invariants(params: &Self::Params) -> Vec<Box<dyn Invariant<Self>>>;

    /// What a run is expected to reach.
    fn milestones() -> Vec<Milestone<Self>> {
        Vec::new()
    }

    /// Numbers that are measured of runs whose scenario names them, beside those of its service.
    fn measures() -> Vec<Box<dyn Measure<Self>>> {
        Vec::new()
    }

    /// What hosts move, and for what: drawn over time (`sweep --series`).
    fn flows() -> Vec<Flow<Self>> {
        Vec::new()
    }

    /// Names for hosts by their state: `leader`.
    fn selectors() -> Vec<Selector<Self>> {
        Vec::new()
    }

    /// How far a node is: the few counters that tell rare states of its cluster from common ones,
    /// of Raft its term, what it has committed, and the end of its log. Only how hosts compare in
    /// them counts, for `sweep --strategy novelty`.
    fn standing(&self) -> Vec<u64> {
        Vec::new()
    }

    /// The host roles that a scenario may or must give out, with a line about each; none if all
    /// hosts are alike.
    fn roles() -> &'static [(&'static str, &'static str)] {
        &[]
    }

    /// Published bugs that `params.bug` plants, one at a time.
    fn bugs() -> &'static [Bug] {
        &[]
    }

    /// The planted bug, if `params` plants one.
    fn planted(params: &Self::Params) -> Option<&'static str> {
        let _ = params;
        None
    }

    /// Draws a *core*: hosts that suffice for the protocol to make progress whatever has become of
    /// the others. Each host comes with its role. None if the protocol names no cores.
    fn core(params: &Self::Params, hosts: &[(NodeId, &str)], rng: &mut Rng) -> Option<Vec<NodeId>> {
        let _ = (params, hosts, rng);
        None
    }

    /// Where the files that a scenario gives lie before the first boot: on which host's disk, under
    /// which name, and in what form. Nobody has written them, they were there.
    fn deliver(
        params: &Self::Params,
        inputs: &[InputFile],
        hosts: &[HostPlace<'_>],
    ) -> Vec<Delivered> {
        let _ = (params, inputs, hosts);
        Vec::new()
    }

    /// The files that a run has made for its user, by name, as they stand now.
    fn outputs(world: &View<'_, Self>) -> Vec<(String, Vec<u8>)> {
        let _ = world;
        Vec::new()
    }

    /// Whether its options fit each other, where each alone is as it must be.
    fn check_params(params: &Self::Params) -> Result<(), OptionsError> {
        let _ = params;
        Ok(())
    }

    /// What it promises to survive.
    fn tolerance(params: &Self::Params, hosts: usize) -> Tolerance;

    /// Where the disk of `host` may rot within the contract: in each of these ranges one bit, which
    /// the protocol is sure to notice. Anywhere, if none. A scenario that goes beyond the contract
    /// does not ask.
    fn checked_ranges(world: &View<'_, Self>, host: NodeId) -> Option<Vec<FileRange>> {
        let _ = (world, host);
        None
    }

    /// Whether a property holds even where a scenario goes beyond the tolerance in this way: an
    /// invariant by its name, or [`CLIENTS_FINISHED`]. What is not promised is not judged there.
    ///
    /// By default too many crashes cost progress and nothing else, and anything else may cost
    /// everything.
    fn promises_beyond(params: &Self::Params, strain: Strain, property: &str) -> bool {
        let _ = (params, property);
        match strain {
            Strain::Crashes => true,
            Strain::Amnesia
            | Strain::Disks
            | Strain::Rot
            | Strain::Clocks
            | Strain::Corruption
            | Strain::Misdirection => false,
        }
    }

    /// How long after heal hosts may need to come to the same state, where that is only a matter of
    /// time: clients wait for so long before their final operations, which may then be held to
    /// all that was acknowledged. Not at all, by default.
    fn convergence_bound(params: &Self::Params, hosts: usize) -> Duration {
        let _ = (params, hosts);
        Duration::ZERO
    }

    /// How long after heal, and after [`Protocol::convergence_bound`], every client must have got
    /// its final operations through: most services have one for each of the `hosts`.
    fn liveness_bound(params: &Self::Params, hosts: usize) -> Duration;
}

/// A name for hosts by their state.
pub struct Selector<N: Node> {
    /// Its name in scenario files: `leader`.
    pub name: &'static str,
    /// One line about it.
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
    /// A selector that finds hosts, the preferred one first.
    pub fn new(
        name: &'static str,
        about: &'static str,
        resolve: impl Fn(&View<'_, N>) -> Vec<NodeId> + 'static,
    ) -> Self {
        Selector { name, about, resolve: Box::new(resolve) }
    }

    /// The hosts that it means now, the preferred one first.
    pub fn resolve(&self, world: &View<'_, N>) -> Vec<NodeId> {
        (self.resolve)(world)
    }

    /// Makes a selector of a hosted protocol one of its host; arguments as for
    /// [`seedbed_sim::lift`].
    pub fn lift<H: Hosts<N>>(self, directory: &'static str, project: fn(&H) -> &N) -> Selector<H> {
        let resolve = self.resolve;
        Selector::new(self.name, self.about, move |world| {
            world.project(directory, project, |inner| resolve(inner))
        })
    }
}
