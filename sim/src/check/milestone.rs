//! Milestones: states that a run is expected to reach.

use std::fmt;
use std::rc::Rc;

use crate::check::lift::Projected;
use crate::check::view::View;
use crate::node::Node;
use crate::node::embedded::Embeds;
use crate::util::id::NodeId;
use crate::util::time::SimTime;

/// A state that a run may reach. The kernel records when it first holds, and when it first holds
/// after the heal.
///
/// Return milestones from `Protocol::properties`. To require one, name it in a scenario's `checks`
/// or `sometimes`.
///
/// ```
/// # use seedbed_sim::*;
/// fn milestones<N: Node>(version: fn(&N) -> u64) -> Vec<Milestone<N>> {
///     vec![
///         Milestone::reported("batch-full", "a batch reached its size limit"),
///         Milestone::anywhere("written", "a host has data", move |_, _, node| version(node) > 0),
///     ]
/// }
/// ```
pub struct Milestone<N: Node> {
    /// The milestone's name in kebab-case, such as `leader-elected`.
    pub name: &'static str,
    /// A one-line description.
    pub about: &'static str,
    pub(crate) rule: Rule<N>,
    is_convergence: bool,
    pub(crate) catch_up: Option<BeginCatchUp<N>>,
}

/// Tells whether a host has caught up. See [`Milestone::catches_up`].
pub(crate) type CatchUp<N> = Box<dyn FnMut(NodeId, &N) -> bool>;
type BeginCatchUp<N> = Box<dyn Fn(&View<'_, N>) -> CatchUp<N>>;

type HostPredicate<N> = Box<dyn Fn(&View<'_, N>, NodeId, &N) -> bool>;
type ValueFn<N> = Box<dyn Fn(&N) -> HostValue>;
type DigestPredicate<N> = Box<dyn Fn(&View<'_, N>, u64) -> bool>;

/// A host's value in a milestone that requires all hosts to agree.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum HostValue {
    /// The host has no value yet, so the hosts do not agree.
    #[default]
    Nothing,
    /// The digest of the host's value.
    Digest(u64),
    /// The host is excluded from the comparison.
    Absent,
}

impl From<Option<u64>> for HostValue {
    fn from(digest: Option<u64>) -> HostValue {
        digest.map_or(HostValue::Nothing, HostValue::Digest)
    }
}

pub(crate) enum Rule<N: Node> {
    /// Reported by a node with `ctx.reached(name)`.
    Reported,
    /// Holds as soon as one host satisfies the predicate.
    Anywhere(HostPredicate<N>),
    /// Holds while every running member satisfies the predicate.
    Everywhere(HostPredicate<N>),
    /// Holds while all running members share a digest that satisfies the predicate.
    Converged { value_of: ValueFn<N>, holds: DigestPredicate<N> },
    /// Reached by individual hosts, never by the run.
    EachHost(HostPredicate<N>),
}

impl<N: Node> fmt::Debug for Milestone<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Milestone").field("name", &self.name).finish_non_exhaustive()
    }
}

impl<N: Node> Milestone<N> {
    fn new(name: &'static str, about: &'static str, rule: Rule<N>) -> Self {
        let is_convergence = matches!(rule, Rule::Everywhere(_) | Rule::Converged { .. });
        Milestone { name, about, rule, is_convergence, catch_up: None }
    }

    /// Reached when a node calls `ctx.reached(name)`.
    pub fn reported(name: &'static str, about: &'static str) -> Self {
        Milestone::new(name, about, Rule::Reported)
    }

    /// Holds when at least one host satisfies the condition. The condition is evaluated after each
    /// event at a host.
    pub fn anywhere(
        name: &'static str,
        about: &'static str,
        holds: impl Fn(&View<'_, N>, NodeId, &N) -> bool + 'static,
    ) -> Self {
        Milestone::new(name, about, Rule::Anywhere(Box::new(holds)))
    }

    /// Holds when all running members satisfy the condition. At least one member must be running.
    /// The kernel evaluates the condition after each event at a host. At the start and at the heal,
    /// the milestone also waits for members that are about to boot.
    pub fn everywhere(
        name: &'static str,
        about: &'static str,
        holds: impl Fn(&View<'_, N>, NodeId, &N) -> bool + 'static,
    ) -> Self {
        Milestone::new(name, about, Rule::Everywhere(Box::new(holds)))
    }

    /// Holds while `value_of` returns the same digest for all running members. That digest must
    /// also satisfy the predicate `holds`. `value_of` runs after every handler call, so it must be
    /// cheap.
    pub fn converged<H: Into<HostValue>>(
        name: &'static str,
        about: &'static str,
        value_of: impl Fn(&N) -> H + 'static,
        holds: impl Fn(&View<'_, N>, u64) -> bool + 'static,
    ) -> Self {
        let value_of: ValueFn<N> = Box::new(move |node| value_of(node).into());
        let rule = Rule::Converged { value_of, holds: Box::new(holds) };
        Milestone::new(name, about, rule)
    }

    /// Records when each host first satisfies the condition. The run as a whole never reaches this
    /// milestone. The condition is evaluated after each handler call, but only in runs that keep
    /// the times of each host.
    pub fn each_host(
        name: &'static str,
        about: &'static str,
        holds: impl Fn(&View<'_, N>, NodeId, &N) -> bool + 'static,
    ) -> Self {
        Milestone::new(name, about, Rule::EachHost(Box::new(holds)))
    }

    /// Marks a state that a healthy system settles into, such as having a leader. Convergence plots
    /// draw these milestones, and leave out incidents such as a split vote.
    /// [`Milestone::everywhere`] and [`Milestone::converged`] are always marked. If you mark a
    /// [`Milestone::each_host`], the page of a sweep opens with its spread over the hosts.
    #[must_use]
    pub fn marks_convergence(mut self) -> Self {
        self.is_convergence = true;
        self
    }

    /// Makes `time_to_converge` work while clients keep writing, so that the hosts may never be
    /// equal at one instant. `begin` sees the hosts at the end of the last fault. It returns the
    /// condition under which a host has all the data that any of them had then.
    #[must_use]
    pub fn catches_up<C>(mut self, begin: impl Fn(&View<'_, N>) -> C + 'static) -> Self
    where
        C: FnMut(NodeId, &N) -> bool + 'static,
    {
        self.catch_up = Some(Box::new(move |world| Box::new(begin(world))));
        self
    }

    /// Whether convergence plots draw this milestone.
    #[doc(hidden)]
    pub fn is_convergence(&self) -> bool {
        self.is_convergence
    }

    /// Whether it has [`Milestone::catches_up`].
    #[doc(hidden)]
    pub fn has_catch_up(&self) -> bool {
        self.catch_up.is_some()
    }

    /// Whether this milestone is an event that nodes report, rather than a condition.
    #[doc(hidden)]
    pub fn is_reported(&self) -> bool {
        matches!(self.rule, Rule::Reported)
    }

    /// Whether the run as a whole can reach this milestone.
    #[doc(hidden)]
    pub fn is_run_level(&self) -> bool {
        !matches!(self.rule, Rule::EachHost(_))
    }

    /// Converts an embedded protocol's milestone for the enclosing node. For the arguments, see
    /// [`crate::lift`].
    pub fn lift<H: Embeds<N>>(self, directory: &str, project: fn(&H) -> &N) -> Milestone<H> {
        let directory: Rc<str> = format!("{directory}/").into();
        let lifted = |holds: HostPredicate<N>| -> HostPredicate<H> {
            let directory = directory.clone();
            Box::new(move |world, host, node| {
                let projected = Projected { nodes: world.nodes, project };
                world.of_embedded(&projected, &directory, |view| holds(view, host, project(node)))
            })
        };
        let rule = match self.rule {
            Rule::Reported => Rule::Reported,
            Rule::Anywhere(holds) => Rule::Anywhere(lifted(holds)),
            Rule::Everywhere(holds) => Rule::Everywhere(lifted(holds)),
            Rule::EachHost(holds) => Rule::EachHost(lifted(holds)),
            Rule::Converged { value_of, holds } => {
                let directory = directory.clone();
                Rule::Converged {
                    value_of: Box::new(move |node| value_of(project(node))),
                    holds: Box::new(move |world, common| {
                        let projected = Projected { nodes: world.nodes, project };
                        world.of_embedded(&projected, &directory, |view| holds(view, common))
                    }),
                }
            }
        };
        let catch_up = self.catch_up.map(|begin| -> BeginCatchUp<H> {
            Box::new(move |world| {
                let projected = Projected { nodes: world.nodes, project };
                let mut condition = world.of_embedded(&projected, &directory, |view| begin(view));
                Box::new(move |host, node| condition(host, project(node)))
            })
        });
        let (name, about, is_convergence) = (self.name, self.about, self.is_convergence);
        Milestone { name, about, rule, is_convergence, catch_up }
    }
}

/// When a run reached a milestone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MilestoneTimes {
    /// The name of the milestone.
    pub name: &'static str,
    /// The first time. `None` if the run has not reached it.
    pub first: Option<SimTime>,
    /// The first time since the heal.
    pub after_heal: Option<SimTime>,
}
