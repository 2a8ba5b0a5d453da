//! Reports how far the followers lag, so that a long catch-up does not count as stuck.

use seedbed_common::Backlog;

use crate::node::Raft;
use crate::pipelining::Flow;

impl Raft {
    /// The entries and snapshot bytes that each follower lacks. Empty unless this node leads.
    pub fn follower_backlogs(&self) -> Vec<Backlog> {
        let Some(leader) = self.as_leader() else { return Vec::new() };
        let group = self.params.group.map(|group| format!(" in group {group}")).unwrap_or_default();
        let mut backlogs = Vec::new();
        for progress in &leader.progress {
            let host = progress.host;
            match &progress.flow {
                // The leader does not know yet how much the follower lacks.
                Flow::Probe { .. } => {}
                Flow::Pipeline { .. } => backlogs.push(Backlog {
                    name: format!("the entries that {host} lacks{group}"),
                    remaining: self.log.last_index().saturating_sub(progress.matched),
                }),
                Flow::Install(install) => {
                    let index = install.last.index;
                    backlogs.push(Backlog {
                        name: format!("the bytes of snapshot {index} that {host} lacks{group}"),
                        remaining: install.bytes.len() as u64 - install.received,
                    });
                }
            }
        }
        backlogs
    }
}
