//! `timeouts-kept`. A wait that ends early drops a healthy replica or a removed file. One that ends
//! late blocks writers, or delays a repair.

use std::fmt;
use std::time::Duration;

use seedbed_common::parts::host_rule::HostRule;
use seedbed_sim::{InvariantResult, NodeId, VecMap};

use super::{GfsHost, RoundWatch};
use crate::master::Master;
use crate::master::chunks::Activity;
use crate::master::repair::CLONE_TIMEOUT_HEARTBEATS;
use crate::message::{CallId, ChunkVersion, GfsMessage};
use crate::namespace::{ChunkId, Version};
use crate::node::Gfs;

/// An event that the master waits for.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Wait {
    Heartbeat { host: NodeId },
    Prepared { chunk: ChunkId, host: NodeId, version: Version },
    Granted { chunk: ChunkId, host: NodeId, version: Version },
    Revoked { chunk: ChunkId, host: NodeId, version: Version },
    Cloned { chunk: ChunkId, host: NodeId },
    Purge { trash_entry: u64 },
}

impl fmt::Display for Wait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Wait::Heartbeat { host } => write!(f, "a heartbeat of {host}"),
            Wait::Prepared { chunk, host, .. } => write!(f, "{host} to prepare chunk {chunk}"),
            Wait::Granted { chunk, host, .. } => write!(f, "{host} to lease chunk {chunk}"),
            Wait::Revoked { chunk, host, .. } => write!(f, "{host} to release chunk {chunk}"),
            Wait::Cloned { chunk, host } => write!(f, "{host} to clone chunk {chunk}"),
            Wait::Purge { trash_entry } => write!(f, "the expiry of trash entry {trash_entry}"),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct TimedWait {
    wait: Wait,
    deadline: Duration,
}

#[derive(Default)]
pub(super) struct Waits {
    /// The waits after the last step. Invariant: sorted.
    open: Vec<TimedWait>,
    /// The wait that the current message answers.
    answered: Option<Wait>,
    /// The chunkserver whose restart the current message reveals.
    restarted: Option<NodeId>,
    /// On a primary: the start of each mutation that was pending after the last step.
    mutations: VecMap<CallId, Duration>,
    /// Whether the current step handles a message.
    has_message: bool,
    rounds: RoundWatch,
}

impl Waits {
    /// Without a reply, a primary fails a mutation only after `answer_timeout`.
    fn check_mutations(&mut self, host: &GfsHost<'_>) -> InvariantResult {
        let has_message = std::mem::take(&mut self.has_message);
        let Some(chunkserver) = host.node.chunkserver() else { return Ok(()) };
        let mut earlier = std::mem::take(&mut self.mutations);
        for call in chunkserver.pending_calls() {
            self.mutations.insert(call, earlier.remove(&call).unwrap_or(host.now));
        }
        for since in earlier.values() {
            let has_timed_out = host.now - *since >= host.node.params().answer_timeout.duration();
            host.ensure(has_message || has_timed_out, || {
                "has stopped waiting for its secondaries too early".to_owned()
            })?;
        }
        Ok(())
    }
}

impl HostRule<Gfs> for Waits {
    fn on_received(&mut self, receiver: &GfsHost<'_>, host: NodeId, message: &GfsMessage) {
        self.has_message = true;
        let Some(master) = receiver.node.master() else { return };
        self.answered = match *message {
            GfsMessage::Prepared { chunk, version, .. } => {
                Some(Wait::Prepared { chunk, host, version })
            }
            GfsMessage::Granted(ChunkVersion { chunk, version }) => {
                Some(Wait::Granted { chunk, host, version })
            }
            GfsMessage::Revoked(ChunkVersion { chunk, version }) => {
                Some(Wait::Revoked { chunk, host, version })
            }
            GfsMessage::Cloned { chunk, .. } => Some(Wait::Cloned { chunk, host }),
            _ => None,
        };
        if let GfsMessage::Beat(heartbeat) = message
            && let Some(known) = master.chunkservers.get(&host)
            && known.incarnation < heartbeat.incarnation
        {
            self.restarted = Some(host);
        }
    }

    fn on_handled(&mut self, host: &GfsHost<'_>) -> InvariantResult {
        self.check_mutations(host)?;
        let Some(master) = host.node.master_or_shadow() else { return Ok(()) };
        let answered = self.answered.take();
        let restarted = self.restarted.take();
        let earlier = std::mem::replace(&mut self.open, open_waits(master, host.now));
        for TimedWait { wait, deadline } in earlier {
            let is_open = self.open.binary_search_by_key(&wait, |open| open.wait).is_ok();
            if answered == Some(wait) {
                host.ensure(!is_open, || format!("has its reply, but still waits for {wait}"))?;
            } else if !is_open {
                let may_end = host.now >= deadline || is_pointless(wait, master, restarted);
                host.ensure(may_end, || format!("has stopped waiting for {wait} too early"))?;
            }
        }
        if self.rounds.has_ended_round(master) {
            for TimedWait { wait, deadline } in &self.open {
                host.ensure(host.now < *deadline, || format!("waits too long for {wait}"))?;
            }
        }
        Ok(())
    }
}

/// Whether the chunk is deleted, or the target of the clone has failed.
fn is_pointless(wait: Wait, master: &Master, restarted: Option<NodeId>) -> bool {
    let is_deleted = |chunk| master.namespace.chunk(chunk).is_none();
    match wait {
        Wait::Heartbeat { .. } | Wait::Purge { .. } => false,
        Wait::Prepared { chunk, .. }
        | Wait::Granted { chunk, .. }
        | Wait::Revoked { chunk, .. } => is_deleted(chunk),
        Wait::Cloned { chunk, host } => {
            is_deleted(chunk) || restarted == Some(host) || !master.chunkservers.contains_key(&host)
        }
    }
}

fn open_waits(master: &Master, now: Duration) -> Vec<TimedWait> {
    let params = &master.params;
    let mut waits = Vec::new();
    let mut add = |wait, deadline| waits.push(TimedWait { wait, deadline });
    for (&host, chunkserver) in &master.chunkservers {
        add(Wait::Heartbeat { host }, chunkserver.last_heartbeat + params.dead_after.duration());
    }
    for (&chunk, state) in &master.chunks {
        match state.activity {
            Activity::Idle | Activity::Leased { .. } => {}
            Activity::Preparing { since, ref awaited, .. } => {
                for &host in awaited {
                    let wait = Wait::Prepared { chunk, host, version: state.offered_version };
                    let timeout = state.offer_backoff.timeout(params.answer_timeout.duration());
                    add(wait, since + timeout);
                }
            }
            Activity::Granting { since, primary: host, .. } => {
                let version = master.namespace.version_of(chunk);
                let deadline = since + params.answer_timeout.duration();
                add(Wait::Granted { chunk, host, version }, deadline);
            }
            Activity::Revoking { primary: host, expires } => {
                let version = master.namespace.version_of(chunk);
                add(Wait::Revoked { chunk, host, version }, expires);
            }
            Activity::Cloning { since, target: host } => {
                let timeout = CLONE_TIMEOUT_HEARTBEATS * params.heartbeat.duration();
                let is_alive = master.chunkservers.contains_key(&host);
                add(Wait::Cloned { chunk, host }, if is_alive { since + timeout } else { now });
            }
        }
    }
    // A shadow purges its trash when the log says so.
    if !master.is_shadow {
        for trash_entry in master.namespace.trash_entries() {
            let since = master.in_trash_since.get(&trash_entry).unwrap_or(&now);
            add(Wait::Purge { trash_entry }, *since + params.trash.duration());
        }
    }
    waits.sort_unstable();
    waits
}
