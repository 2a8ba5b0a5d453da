//! The running timers and the cut links of a run. Pages draw them, and no trace line has them.

use std::collections::BTreeMap;

use seedbed_sim::NodeId;
use seedbed_sim::control::{Kernel, TraceEntry, TraceEvent};
use serde::{Deserialize, Serialize};

/// Finding the cut links examines every pair of hosts, so larger clusters record none.
const HOSTS_MAX: usize = 128;

/// A timer, from the event that set it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimerSpan {
    /// The index of the host.
    pub host: usize,
    /// The timer's description, such as `election`.
    pub name: String,
    /// The time at which it was set.
    pub from_ns: u64,
    /// The deadline when it was set. A later fault may move the deadline.
    pub due_ns: u64,
    /// The time at which it fired, was set again, was cancelled, or its host went down. `None` if
    /// it outlasted the run.
    pub until_ns: Option<u64>,
}

/// The links between hosts that are cut, from one time until the next entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CutLinks {
    /// The time of the change.
    pub from_ns: u64,
    /// The indices of the sender and the receiver of each link.
    pub links: Vec<[usize; 2]>,
}

/// Collects the timers and the cut links.
#[derive(Default)]
pub(crate) struct SpanRecorder {
    pub(super) timers: Vec<TimerSpan>,
    pub(super) cuts: Vec<CutLinks>,
    /// The index in `timers` of each running timer, by its host and its index on that host.
    running: BTreeMap<(NodeId, u32), usize>,
}

impl SpanRecorder {
    /// Follows the timers. An omitted entry can end a timer, but does not start one.
    pub(super) fn record(&mut self, entry: &TraceEntry<'_>, is_omitted: bool) {
        let Some(host) = entry.host else { return };
        let now_ns = entry.time.nanos();
        match entry.what {
            TraceEvent::TimerSet { timer, at } if !is_omitted => {
                self.end_timer(host, timer, now_ns);
                self.running.insert((host, timer), self.timers.len());
                self.timers.push(TimerSpan {
                    host: host.index(),
                    name: entry.text.to_string(),
                    from_ns: now_ns,
                    due_ns: at.nanos(),
                    until_ns: None,
                });
            }
            TraceEvent::TimerSet { timer, .. } | TraceEvent::TimerFired { timer } => {
                self.end_timer(host, timer, now_ns);
            }
            TraceEvent::Crash { .. } | TraceEvent::ProcessCrash { .. } | TraceEvent::Stopped => {
                let of_host = (host, 0)..=(host, u32::MAX);
                while let Some((&(_, timer), _)) = self.running.range(of_host.clone()).next() {
                    self.end_timer(host, timer, now_ns);
                }
            }
            _ => {}
        }
    }

    pub(super) fn end_timer(&mut self, host: NodeId, timer: u32, now_ns: u64) {
        if let Some(index) = self.running.remove(&(host, timer)) {
            self.timers[index].until_ns = Some(now_ns);
        }
    }

    /// Asks the network for its cut links, because heals can release a part of a fault.
    pub(crate) fn record_cuts(&mut self, kernel: &Kernel, hosts: &[NodeId]) {
        if hosts.len() > HOSTS_MAX {
            return;
        }
        let mut links = Vec::new();
        for from in hosts {
            let cut_off =
                hosts.iter().filter(|to| from != *to && kernel.network().is_cut(*from, **to));
            links.extend(cut_off.map(|to| [from.index(), to.index()]));
        }
        if links != self.cuts.last().map_or(&[][..], |last| &last.links) {
            self.cuts.push(CutLinks { from_ns: kernel.now().nanos(), links });
        }
    }
}
