//! `master-rule`: the master's polls, assignments and moves (section 5.2).

use std::rc::Rc;
use std::time::Duration;

use seedbed_common::parts::host_rule::{HostRule, of_each_host};
use seedbed_sim::{Invariant, InvariantResult, NodeId, VecMap};

use super::assignment::PendingLoad;
use super::{MISSES_MAX, STARTUP_PERIODS, ServerState, TabletMaster};
use crate::invariants::{BigtableHost, TabletEvent};
use crate::key::TableKey;
use crate::metadata::{ServerId, TabletRow};
use crate::{Bigtable, BigtableMessage};

pub(crate) fn master_rule() -> Box<dyn Invariant<Bigtable>> {
    let about = "the master suspects silent servers, assigns free tablets, and evens out the load";
    of_each_host::<Bigtable, MasterRule>("master-rule", about)
}

#[derive(Default)]
struct MasterRule {
    /// When the host became the master. `None` on any other host.
    elected: Option<Duration>,
    /// The number of polls of each server since its last status.
    unanswered: VecMap<ServerId, u32>,
    /// The servers that the master did not suspect after its last step.
    polled: Vec<ServerId>,
    /// Those of them that could get tablets.
    responsive: Vec<ServerId>,
    /// The pending loads after the last step.
    loads: VecMap<TableKey, PendingLoad>,
    status: Option<ReceivedStatus>,
}

/// The status that the current step handles.
struct ReceivedStatus {
    server: ServerId,
    reported: Vec<Rc<TabletRow>>,
    /// The master's rows before the step.
    known: Vec<Rc<TabletRow>>,
}

impl HostRule<Bigtable> for MasterRule {
    fn on_received(&mut self, host: &BigtableHost<'_>, _: NodeId, message: &BigtableMessage) {
        if let BigtableMessage::Status { server, tablets } = message
            && let Some(master) = &host.node.master
        {
            self.unanswered.remove(server);
            let known = rows_below_root(master).cloned().collect();
            self.status =
                Some(ReceivedStatus { server: *server, reported: tablets.clone(), known });
        }
    }

    fn on_handled(&mut self, host: &BigtableHost<'_>) -> InvariantResult {
        let Some(master) = &host.node.master else {
            if self.elected.is_some() {
                *self = MasterRule::default();
            }
            return Ok(());
        };
        let elected = *self.elected.get_or_insert(host.now);
        let is_starting = host.now < elected + STARTUP_PERIODS * host.node.params.retry.duration();
        host.ensure(!is_starting || master.loads.is_empty(), || {
            "assigns a tablet before the servers have had time to answer".to_owned()
        })?;

        if let Some(status) = self.status.take() {
            status.check_rows(host, master)?;
        }
        for event in &host.node.events {
            match event {
                TabletEvent::Polled { unloading } => {
                    self.check_suspects(host, master)?;
                    self.check_move(host, master, unloading.as_ref())?;
                }
                TabletEvent::RetryFired if !is_starting => self.check_loads(host, master)?,
                _ => {}
            }
        }

        let had_loads = !self.loads.is_empty();
        self.remember(master);
        if had_loads { Ok(()) } else { self.check_spread(host, master) }
    }
}

impl MasterRule {
    fn remember(&mut self, master: &TabletMaster) {
        self.loads.clone_from(&master.loads);
        self.polled.clear();
        self.responsive.clear();
        for (server, state) in &master.servers {
            if let ServerState::Polled { .. } = state {
                self.polled.push(*server);
            }
            if state.is_responsive() {
                self.responsive.push(*server);
            }
        }
    }

    /// An early suspicion keeps tablets from a healthy server. A late one prolongs an outage.
    fn check_suspects(
        &mut self,
        host: &BigtableHost<'_>,
        master: &TabletMaster,
    ) -> InvariantResult {
        let own_server = host.node.server.as_ref().map(|server| server.id);
        for &server in &self.polled {
            let polls = self.unanswered.entry(server).or_default();
            let is_silent = *polls >= MISSES_MAX && Some(server) != own_server;
            let is_suspected = !matches!(master.servers[&server], ServerState::Polled { .. });
            host.ensure(is_suspected == is_silent, || {
                let verb = if is_suspected { "tries" } else { "does not try" };
                format!("{verb} the lock of {server}, which has missed {polls} polls")
            })?;
            *polls += 1;
        }
        Ok(())
    }

    /// The master moves a tablet exactly if that makes the load more even, and one at a time.
    fn check_move(
        &self,
        host: &BigtableHost<'_>,
        master: &TabletMaster,
        unloading: Option<&TableKey>,
    ) -> InvariantResult {
        let counts = || self.responsive.iter().map(|server| tablets_of(master, *server));
        let (fewest, most) = (counts().min().unwrap_or(0), counts().max().unwrap_or(0));
        let is_due = self.loads.is_empty() && most - fewest > 1;
        let Some(end) = unloading else {
            return host.ensure(!is_due, || {
                format!("moves no tablet, although its servers have from {fewest} to {most}")
            });
        };
        let owner = master.tablets.ending_at(end).and_then(|row| row.server);
        host.ensure(is_due && owner.is_some_and(|owner| tablets_of(master, owner) == most), || {
            format!("moves the {} without a reason", end.tablet_name())
        })
    }

    /// After the retry timer, each free tablet has a recent `Load`, and none was repeated early.
    fn check_loads(&self, host: &BigtableHost<'_>, master: &TabletMaster) -> InvariantResult {
        if self.responsive.is_empty() || !host.node.chubby.has_lease(host.id, host.now) {
            return Ok(());
        }
        let is_recent = |load: &PendingLoad| {
            let has_timed_out = load.last_sent + host.node.params.retry.duration() <= host.now;
            !has_timed_out && self.responsive.contains(&load.server)
        };
        let is_dead =
            |server| matches!(master.servers.get(&server), Some(ServerState::Dead { .. }));
        for row in rows_below_root(master).filter(|row| row.server.is_none_or(is_dead)) {
            let name = || row.end.tablet_name();
            let load = master.loads.get(&row.end).filter(|load| is_recent(load));
            host.ensure(load.is_some(), || format!("asks no server to load the {}", name()))?;
            let earlier = self.loads.get(&row.end).filter(|load| is_recent(load));
            host.ensure(earlier.is_none() || earlier == load, || {
                format!("assigns the {} again before its timeout", name())
            })?;
        }
        Ok(())
    }

    /// New tablets go to the emptiest servers. The root tablet's row may arrive later in the same
    /// step, so the counts may differ by one more.
    fn check_spread(&self, host: &BigtableHost<'_>, master: &TabletMaster) -> InvariantResult {
        for (end, PendingLoad { server, .. }) in &self.loads {
            let count = tablets_of(master, *server);
            let is_even = |other: &ServerId| count <= tablets_of(master, *other) + 2;
            host.ensure(self.responsive.iter().all(is_even), || {
                format!("assigns the {} to {server}, not to an emptier server", end.tablet_name())
            })?;
        }
        Ok(())
    }
}

impl ReceivedStatus {
    /// The master forgets exactly the tablets that the server has given up, and never goes back to
    /// an older row.
    fn check_rows(&self, host: &BigtableHost<'_>, master: &TabletMaster) -> InvariantResult {
        for old in &self.known {
            let is_given_up = old.server == Some(self.server)
                && !self.reported.iter().any(|row| row.overlaps(old));
            let is_known =
                master.tablets.rows().any(|row| row.overlaps(old) && row.version >= old.version);
            host.ensure(is_known != is_given_up, || {
                let verb = if is_known { "keeps" } else { "loses" };
                format!("{verb} the row of the {old} after a status of {}", self.server)
            })?;
        }
        Ok(())
    }
}

/// The cache of Chubby can change the root tablet's row in the middle of any step.
fn rows_below_root(master: &TabletMaster) -> impl Iterator<Item = &Rc<TabletRow>> {
    master.tablets.rows().filter(|row| !row.is_root())
}

/// The number of tablets that a server has, or has been asked to load.
fn tablets_of(master: &TabletMaster, server: ServerId) -> usize {
    let loaded = master.tablets.rows().filter(|row| row.server == Some(server));
    loaded.count() + master.loads.values().filter(|load| load.server == server).count()
}
