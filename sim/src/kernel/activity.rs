//! Tracks the latest useful work of a run, so that measures can leave out its idle end.

use crate::kernel::Kernel;
use crate::kernel::core::Core;
use crate::util::time::SimTime;

/// The time and the message counts of the latest activity. Each of these is an activity:
///
/// - An operation begins or ends, unless it is a final operation.
/// - A host delivers an item before the final operations begin.
/// - A milestone of convergence begins to hold.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LatestActivity {
    /// When it happened.
    pub time: SimTime,
    /// The protocol messages until then, indexed by kind.
    pub by_kind: Vec<u64>,
    /// The requests of clients until then.
    pub client_requests: u64,
    /// The replies to clients until then.
    pub client_replies: u64,
}

impl Core {
    pub(crate) fn record_activity(&mut self) {
        let latest = self.latest_activity.get_or_insert_with(LatestActivity::default);
        latest.time = self.now;
        latest.by_kind.clone_from(&self.counts.by_kind);
        latest.client_requests = self.counts.client_requests;
        latest.client_replies = self.counts.client_replies;
    }
}

impl Kernel {
    /// The latest activity, if the run has had any.
    pub fn latest_activity(&self) -> Option<&LatestActivity> {
        self.core.latest_activity.as_ref()
    }
}
