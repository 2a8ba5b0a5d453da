//! The rules for the start and the end of a leadership transfer.

use std::time::Duration;

use seedbed_sim::{InvariantResult, NodeId};

use super::ensure_of;
use crate::node::{Leader, Raft};

/// A leader's state when it received its previous message.
#[derive(Default)]
pub(super) struct TransferWatch {
    /// The start of the transfer that was in progress, on the leader's monotonic clock.
    started_at: Option<Duration>,
    /// The message, if it reported an unreachable voter.
    report: Option<Report>,
}

/// A follower's report of a voter that cannot reach the leader.
pub(super) struct Report {
    pub(super) received_at: Duration,
    /// Whether the leader must start a transfer. `None` if the voter's silence is near the limit.
    pub(super) is_justified: Option<bool>,
}

impl TransferWatch {
    /// Checks the steps since the previous message. `report` describes the current one.
    pub(super) fn check(
        &mut self,
        host: NodeId,
        node: &Raft,
        leader: &Leader,
        now: Duration,
        report: Option<Report>,
    ) -> InvariantResult {
        let started_at = leader.transfer.as_ref().map(|transfer| transfer.started_at);
        let before = std::mem::replace(self, TransferWatch { started_at, report });
        let may_have_expired = |start: Duration| now > start + node.params.election_timeout_max();
        if started_at == before.started_at {
            let is_ignored = before.report.is_some_and(|report| {
                report.is_justified == Some(true) && !may_have_expired(report.received_at)
            });
            return ensure_of(host, !is_ignored, || {
                "ignores the report of a voter that it cannot reach".to_owned()
            });
        }
        ensure_of(host, before.started_at.is_none_or(may_have_expired), || {
            "aborts a leadership transfer before an election timeout".to_owned()
        })?;
        let Some(transfer) = &leader.transfer else { return Ok(()) };
        let is_reported = before.report.is_some_and(|report| report.is_justified != Some(false));
        ensure_of(host, is_reported || transfer.client.is_some(), || {
            format!("transfers its leadership to {} without a reason", transfer.target)
        })
    }
}
