//! `shadow-rule`. Shadows matter only while the master is down (sections 2.6.3 and 5.1.3). After
//! the heal, the master answers everything.

use std::time::Duration;

use seedbed_common::parts::host_rule::HostRule;
use seedbed_services::files::{FileOp, FileRet};
use seedbed_sim::{InvariantResult, NodeId, VecMap};

use super::GfsHost;
use crate::message::{CallId, GfsMessage, Reply, Request};
use crate::node::Gfs;
use crate::params::GfsRole;

/// A client turns to a shadow after at most this many unanswered requests to the master.
const UNANSWERED_REQUESTS_MAX: u32 = 5;

#[derive(Default)]
pub(super) struct Shadows {
    /// On the master: the reports of each shadow.
    reports: VecMap<NodeId, ShadowReports>,
    /// On the master: the namespace operation of the current step.
    current: Option<CallId>,
    /// On the master: the end of the first step of each namespace operation.
    executed: VecMap<CallId, Execution>,
    /// On a client: the number of unanswered requests to the master, for each read-only operation.
    unanswered: VecMap<u64, u32>,
}

struct ShadowReports {
    /// Since this time, the shadow has never been silent for `dead_after`.
    live_since: Duration,
    last_heard: Duration,
    highest_position: u64,
}

struct Execution {
    time: Duration,
    position: u64,
}

impl HostRule<Gfs> for Shadows {
    fn on_received(&mut self, host: &GfsHost<'_>, from: NodeId, message: &GfsMessage) {
        let now = host.now;
        match *message {
            GfsMessage::Followed { position } if from != host.id => {
                let first = ShadowReports { live_since: now, last_heard: now, highest_position: 0 };
                let reports = self.reports.entry(from).or_insert(first);
                if now - reports.last_heard >= host.node.params().dead_after.duration() {
                    reports.live_since = now;
                }
                reports.last_heard = now;
                reports.highest_position = reports.highest_position.max(position);
            }
            GfsMessage::Ask { call, request: Request::Namespace(_) } => self.current = Some(call),
            GfsMessage::Told { call, .. } => {
                self.unanswered.remove(&call.operation);
            }
            _ => {}
        }
    }

    fn on_handled(&mut self, host: &GfsHost<'_>) -> InvariantResult {
        if let Some(call) = self.current.take()
            && let Some(master) = host.node.master()
        {
            let execution = Execution { time: host.now, position: master.namespace.position() };
            self.executed.entry(call).or_insert(execution);
        }
        Ok(())
    }

    fn on_sent(&mut self, host: &GfsHost<'_>, to: NodeId, sent: &GfsMessage) -> InvariantResult {
        match sent {
            GfsMessage::Told { call, reply: Reply::Done(FileRet::Done) } => {
                self.check_replicated(host, *call)
            }
            GfsMessage::Ask { call, request } => self.check_receiver(host, to, *call, request),
            GfsMessage::Read { call, .. } => {
                self.unanswered.remove(&call.operation);
                Ok(())
            }
            _ => Ok(()),
        }
    }
}

impl Shadows {
    fn check_replicated(&self, host: &GfsHost<'_>, call: CallId) -> InvariantResult {
        let Some(&Execution { time, position }) = self.executed.get(&call) else { return Ok(()) };
        for (shadow, reports) in &self.reports {
            let is_live = reports.live_since < time
                && host.now - reports.last_heard < host.node.params().dead_after.duration();
            host.ensure(!is_live || reports.highest_position >= position, || {
                format!("acknowledges log position {position}, which the shadow {shadow} lacks")
            })?;
        }
        Ok(())
    }

    fn check_receiver(
        &mut self,
        host: &GfsHost<'_>,
        to: NodeId,
        call: CallId,
        request: &Request,
    ) -> InvariantResult {
        let is_shadow =
            |other| host.node.params().role_kind(host.world.role_of(other)) == GfsRole::Shadow;
        let is_read_only =
            matches!(request, Request::Locate { .. } | Request::Namespace(FileOp::List(_)));
        if is_shadow(to) {
            self.unanswered.remove(&call.operation);
            return host.ensure(is_read_only && call.step > 1, || {
                format!("asks the shadow {to} for a change, or before it has asked the master")
            });
        }
        if !is_read_only || !host.world.members().iter().copied().any(is_shadow) {
            return Ok(());
        }
        let count = self.unanswered.entry(call.operation).or_default();
        *count += 1;
        host.ensure(*count <= UNANSWERED_REQUESTS_MAX, || {
            format!("has asked the silent master {count} times, and has not asked a shadow")
        })
    }
}
