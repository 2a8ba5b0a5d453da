//! `repair-rule`. Parity hides a missed repair until more D servers fail. A needless repair reads
//! `data` times as many bytes as it moves.

use std::time::Duration;

use seedbed_common::parts::host_rule::HostRule;
use seedbed_services::kv::{Keys, KvOp, Text};
use seedbed_sim::{InvariantResult, NodeId, OpId, VecMap};

use super::{ColossusHost, JobEvent};
use crate::colossus::extent::{self, FileExtent, name_of};
use crate::colossus::job::{FileJob, JobWait};
use crate::colossus::{Colossus, ColossusMessage};

#[derive(Default)]
pub(super) struct RepairRule {
    /// For each D server, the polling intervals that have passed since its first unanswered ping.
    silences: VecMap<NodeId, Duration>,
    last_scan: Option<Duration>,
    /// The custodian's job after the last step.
    job: Option<OpId>,
    /// Whether that job was fetching the surviving fragments.
    was_fetching: bool,
    /// The call to Bigtable that has last changed a row.
    checked_update: Option<OpId>,
}

impl HostRule<Colossus> for RepairRule {
    fn on_received(&mut self, _: &ColossusHost<'_>, from: NodeId, message: &ColossusMessage) {
        if let ColossusMessage::Pong = message {
            self.silences.remove(&from);
        }
    }

    fn on_handled(&mut self, host: &ColossusHost<'_>) -> InvariantResult {
        let waiting = host.node.jobs.get(&host.id);
        let job = waiting.map(|waiting| waiting.job.id);
        for event in &host.node.events {
            match event {
                JobEvent::RetryFired => self.check_round(host, job)?,
                JobEvent::Scanned { rows, damaged } => {
                    self.last_scan = Some(host.now);
                    check_scan(host, rows, damaged)?;
                }
                JobEvent::Acknowledged { .. } | JobEvent::Requested { .. } => {}
            }
        }

        let is_fetching = waiting.is_some_and(|waiting| matches!(waiting.wait, JobWait::Fetch(_)));
        let has_fetched = self.was_fetching && !is_fetching && job == self.job;
        if has_fetched && let Some(waiting) = waiting {
            for stripe in &waiting.job.stripes {
                host.ensure(!can_gain_holder(host.node, &stripe.extent), || {
                    format!("leaves a fragment of stripe {} on a dead server", stripe.extent.stripe)
                })?;
            }
        }
        if let Some(waiting) = waiting
            && let JobWait::Bigtable(KvOp::CompareAndSet(_, old, new), _) = &waiting.wait
            && self.checked_update.replace(waiting.job.call) != Some(waiting.job.call)
        {
            check_row_update(host, &waiting.job, old, new)?;
        }
        self.job = job;
        self.was_fetching = is_fetching;
        Ok(())
    }
}

impl RepairRule {
    /// While a D server is dead, an idle custodian scans once in each `dead_after`.
    fn check_round(&mut self, host: &ColossusHost<'_>, job: Option<OpId>) -> InvariantResult {
        let Colossus { params, d_servers, bigtable, .. } = host.node;
        if !bigtable.is_master() {
            self.silences.clear();
            self.last_scan = None;
            return Ok(());
        }
        let dead_after = params.dead_after.duration();
        let mut is_any_dead = false;
        for &d_server in d_servers {
            let longer = self.silences.get(&d_server).map(|time| *time + params.retry.duration());
            let silence = longer.unwrap_or_default();
            self.silences.insert(d_server, silence);
            let is_dead = host.node.is_dead(d_server);
            host.ensure(is_dead == (silence >= dead_after), || {
                let verdict = if is_dead { "dead" } else { "alive" };
                format!("considers {d_server} {verdict} after a silence of {silence:?}")
            })?;
            is_any_dead |= is_dead;
        }

        let is_due = is_any_dead && self.last_scan.is_none_or(|scan| scan + dead_after <= host.now);
        host.ensure(job.is_some() || !is_due, || "does not scan for lost fragments".to_owned())?;
        let has_begun_scan = job.is_some() && job != self.job;
        host.ensure(is_due || !has_begun_scan, || "scans all rows without a reason".to_owned())
    }
}

/// The custodian takes up exactly the files that a repair can make safer.
fn check_scan(host: &ColossusHost<'_>, rows: &Keys, damaged: &[Text]) -> InvariantResult {
    let can_repair = |extent: &FileExtent| {
        let lost = extent.holders.iter().filter(|holder| host.node.is_dead(**holder)).count();
        let parity = extent.holders.len().saturating_sub(extent.data.into());
        lost <= parity && can_gain_holder(host.node, extent)
    };
    for (key, row) in rows.iter() {
        let is_chosen = damaged.contains(key);
        host.ensure(is_chosen == extent::parse(&row.value).iter().any(can_repair), || {
            let verb = if is_chosen { "needlessly repairs" } else { "overlooks the damage of" };
            format!("{verb} the file {}", name_of(key))
        })?;
    }
    Ok(())
}

/// The new row names the new holders of the repaired stripes, and changes nothing else.
fn check_row_update(
    host: &ColossusHost<'_>,
    job: &FileJob,
    old: &str,
    new: &str,
) -> InvariantResult {
    let old_extents = extent::parse(old);
    let new_extents = extent::parse(new);
    host.ensure(old_extents.len() == new_extents.len(), || "drops a file's extent".to_owned())?;
    for (old, new) in old_extents.iter().zip(&new_extents) {
        let repaired = job.stripes.iter().map(|stripe| &stripe.extent);
        let mut known = repaired.chain([old]).filter(|extent| extent.stripe == new.stripe);
        host.ensure(known.next().is_some_and(|known| known.holders == new.holders), || {
            format!("names the wrong holders of stripe {}", new.stripe)
        })?;
    }
    Ok(())
}

/// Whether a holder of the stripe is dead, while a live D server has none of its fragments.
fn can_gain_holder(node: &Colossus, extent: &FileExtent) -> bool {
    let is_spare = |host: &NodeId| !extent.holders.contains(host) && !node.is_dead(*host);
    extent.holders.iter().any(|holder| node.is_dead(*holder)) && node.d_servers.iter().any(is_spare)
}
