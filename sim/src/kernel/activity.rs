//! Marks where the useful work of a run begins and ends, so that measures can leave out its
//! start-up and its idle tail.

use crate::kernel::Kernel;
use crate::kernel::core::Core;
use crate::kernel::counters::MessageCounts;
use crate::util::time::SimTime;

/// A moment of a run, and the traffic until then.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TrafficMark {
    /// The moment.
    pub time: SimTime,
    /// The messages between hosts, indexed by kind.
    pub by_kind: Vec<u64>,
    /// The total size of those messages.
    pub bytes: u64,
    /// The requests of clients.
    pub client_requests: u64,
    /// The replies to clients.
    pub client_replies: u64,
}

impl TrafficMark {
    /// Creates a mark from the counters at this time.
    pub fn new(time: SimTime, counts: &MessageCounts) -> TrafficMark {
        let mut mark = TrafficMark::default();
        mark.move_to(time, counts);
        mark
    }

    fn move_to(&mut self, time: SimTime, counts: &MessageCounts) {
        self.time = time;
        self.by_kind.clone_from(&counts.by_kind);
        self.bytes = counts.bytes - counts.client_bytes;
        self.client_requests = counts.client_requests;
        self.client_replies = counts.client_replies;
    }

    /// The number of messages between hosts.
    pub fn messages(&self) -> u64 {
        self.by_kind.iter().sum()
    }
}

impl Core {
    pub(crate) fn record_activity(&mut self) {
        self.latest_activity.get_or_insert_default().move_to(self.now, &self.counts);
    }

    /// Records work of a host, unless the final operations may have caused it.
    pub(crate) fn record_host_activity(&mut self) {
        if !self.has_begun_final_operations {
            self.record_activity();
        }
    }

    pub(crate) fn record_success(&mut self) {
        self.first_success.get_or_insert_with(|| TrafficMark::new(self.now, &self.counts));
    }
}

impl Kernel {
    /// The latest activity, if the run has had any. Each of these is an activity:
    ///
    /// - An operation begins or ends, unless it is a final operation.
    /// - A host delivers an item or reports work before the final operations begin.
    /// - A milestone of convergence begins to hold.
    /// - The heal comes before any operation.
    pub fn latest_activity(&self) -> Option<&TrafficMark> {
        self.core.latest_activity.as_ref()
    }

    /// The first success of an operation that is not a final one. It ends the start-up.
    pub fn first_success(&self) -> Option<&TrafficMark> {
        self.core.first_success.as_ref()
    }
}
