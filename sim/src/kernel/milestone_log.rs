//! The times at which a run has reached its milestones.

use std::fmt::Debug;

use crate::check::milestone::MilestoneTimes;
use crate::kernel::convergence::ConvergenceTimes;
use crate::util::id::NodeId;
use crate::util::time::SimTime;

/// When the run, and each host, reached each milestone.
#[derive(Debug, Default)]
pub struct MilestoneLog {
    pub(crate) reached: Vec<Reached>,
    /// Empty unless the caller has asked for the times of each host.
    pub(crate) host_times: Vec<HostTimes>,
    pub(crate) convergence: ConvergenceTimes,
    /// Whether `convergence` stands still, because it will begin anew.
    pub(crate) is_convergence_suspended: bool,
}

impl MilestoneLog {
    /// Declares the milestones. The order must match the indices that the nodes use.
    pub(crate) fn declare(&mut self, names_and_descriptions: Vec<(&'static str, &'static str)>) {
        let awaited = |(name, about)| Reached { name, about, first: None, after_heal: None };
        self.reached = names_and_descriptions.into_iter().map(awaited).collect();
    }

    /// Starts recording when each host reaches these milestones.
    pub(crate) fn keep_host_times(&mut self, names: Vec<&'static str>, hosts: usize) {
        let times = |name| HostTimes { name, first: vec![None; hosts], missing: hosts };
        self.host_times = names.into_iter().map(times).collect();
    }

    /// When the run reached each milestone.
    pub fn times(&self) -> impl Iterator<Item = MilestoneTimes> + '_ {
        self.reached.iter().map(|milestone| MilestoneTimes {
            name: milestone.name,
            first: milestone.first,
            after_heal: milestone.after_heal,
        })
    }

    /// How long the hosts have needed to converge.
    pub fn convergence(&self) -> ConvergenceTimes {
        self.convergence
    }

    /// The index of a milestone, for
    /// [`Condition::Milestone`](crate::control::Condition::Milestone).
    pub fn index_of(&self, name: &str) -> Option<usize> {
        self.reached.iter().position(|milestone| milestone.name == name)
    }

    /// For each milestone, the time at which each host reached it, in host order. Requires
    /// [`crate::control::Simulation::keep_host_times`].
    pub fn host_times(&self) -> Vec<(&'static str, Vec<(NodeId, SimTime)>)> {
        let reached = |HostTimes { name, first, .. }: &HostTimes| {
            let hosts = (0_u32..).map(NodeId::host).zip(first);
            (*name, hosts.filter_map(|(host, first)| Some((host, (*first)?))).collect())
        };
        self.host_times.iter().map(reached).collect()
    }
}

/// When a milestone was reached.
#[derive(Clone, Debug)]
pub(crate) struct Reached {
    pub(crate) name: &'static str,
    pub(crate) about: &'static str,
    pub(crate) first: Option<SimTime>,
    pub(crate) after_heal: Option<SimTime>,
}

/// When each host first satisfied a milestone, by index.
#[derive(Clone, Debug)]
pub(crate) struct HostTimes {
    pub(crate) name: &'static str,
    pub(crate) first: Vec<Option<SimTime>>,
    /// Invariant: equals the number of `None` entries in `first`.
    pub(crate) missing: usize,
}

impl HostTimes {
    pub(crate) fn is_complete(&self) -> bool {
        self.missing == 0
    }
}
