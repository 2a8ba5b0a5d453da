//! The assignment of tablets to servers, and the balancing of their load (section 5.2).
//!
//! An assignment is only a request. It takes effect when the server writes its name into the
//! tablet's row. That compare-and-set fails if the master's copy of the row was outdated.

use std::rc::Rc;
use std::time::Duration;

use seedbed_common::planted;
use seedbed_sim::VecMap;
use serde::Serialize;

use super::{ServerState, TabletMaster};
use crate::bigtable::key::TableKey;
use crate::bigtable::metadata::{ServerId, TabletRow};
use crate::bigtable::{Bigtable, BigtableCtx, BigtableMessage, Bug};

/// A `Load` message that its server has not yet confirmed.
#[derive(Clone, Copy, Debug, Serialize)]
pub(super) struct PendingLoad {
    server: ServerId,
    last_sent: Duration,
}

/// The number of tablets of each responsive server.
type TabletCounts = VecMap<ServerId, usize>;

impl Bigtable {
    /// Completes the master's list of tablets, and finds a server for each tablet that has none.
    pub(crate) fn assign_tablets(&mut self, ctx: &mut BigtableCtx<'_>) {
        let Some(master) = self.acting_master(ctx) else { return };
        if master.needs_listing {
            master.needs_listing = false;
            self.list_servers(ctx);
        }
        self.scan_metadata(ctx);

        let Some(master) = &mut self.master else { return };
        if ctx.monotonic_clock() < master.assigns_from {
            return;
        }
        master.send_loads(ctx, self.params.retry.duration());
        if master.is_recovering && master.are_all_tablets_served() {
            master.is_recovering = false;
            ctx.reached("all-recovered");
        }
        planted!(self, AssignsWithoutLock => self.recover_unheard_servers(ctx));
    }

    /// Step 4 of the startup: reads the row of the first tablet that the master does not know.
    ///
    /// METADATA can be read only while its own tablets are served. The keys of the upper levels
    /// sort first, so the master finds and assigns the root tablet, then METADATA, then the rest.
    fn scan_metadata(&mut self, ctx: &mut BigtableCtx<'_>) {
        if let Some(master) = &mut self.master
            && !master.is_scanning
            && let Some(key) = master.tablets.first_gap()
        {
            master.is_scanning = true;
            self.look_up(ctx, key, Self::on_metadata_scanned);
        }
    }

    /// The router has passed the rows that it has read to the master.
    fn on_metadata_scanned(&mut self, ctx: &mut BigtableCtx<'_>) {
        if let Some(master) = &mut self.master {
            master.is_scanning = false;
        }
        self.assign_tablets(ctx);
    }

    /// Forgets an outdated row. That leaves a gap, which the next scan of METADATA fills.
    pub(crate) fn on_load_failed(&mut self, end: &TableKey) {
        if let Some(master) = &mut self.master {
            master.tablets.remove(end);
        }
    }
}

impl TabletMaster {
    /// Sends a `Load` for each unassigned tablet, and repeats it after `retry`.
    fn send_loads(&mut self, ctx: &mut BigtableCtx<'_>, retry: Duration) {
        let now = ctx.monotonic_clock();
        let mut counts = self.tablet_counts();
        let earlier_loads = std::mem::take(&mut self.loads);
        for row in self.tablets.rows() {
            // Section 5.2: a tablet has one server at a time. Silence does not free its tablets,
            // because the server may still be serving clients. `recovery.rs` must prove it dead.
            // A row may name an unknown server, whose file an earlier master has deleted. The
            // master adds that server, so that the polls lead to its recovery.
            let sorted_log = match row.server {
                None => None,
                Some(server) => match self.servers.entry(server).or_insert(ServerState::NEW) {
                    ServerState::Dead { sorted_log } => Some(sorted_log.clone()),
                    ServerState::Polled { .. } | ServerState::Suspected { .. } => continue,
                },
            };
            if sorted_log.is_some() {
                self.is_recovering = true;
            }

            // The master stays with its earlier choice for as long as that server is responsive.
            let earlier =
                earlier_loads.get(&row.end).filter(|load| counts.contains_key(&load.server));
            let chosen = match earlier {
                Some(load) if now - load.last_sent < retry => {
                    self.loads.insert(row.end.clone(), *load);
                    continue;
                }
                Some(load) => Some(load.server),
                None => choose_emptiest_server(&mut counts),
            };
            if let Some(server) = chosen {
                self.loads.insert(row.end.clone(), PendingLoad { server, last_sent: now });
                let row = Rc::clone(row);
                ctx.send(server.host(), BigtableMessage::Load { server, row, sorted_log });
            }
        }
    }

    /// Ends the pending load of a tablet that a server has reported. Returns whether there was one.
    pub(super) fn confirm_load(&mut self, reported: &TabletRow) -> bool {
        // A load raises the version. A server that is giving the tablet up reports an older one.
        let known = self.tablets.ending_at(&reported.end);
        let is_newer = known.is_none_or(|known| known.version < reported.version);
        is_newer && self.loads.remove(&reported.end).is_some()
    }

    /// Forgets the tablets that a server no longer reports, such as one that it has unloaded. The
    /// next scan of METADATA finds their current rows. Returns whether there were any.
    pub(super) fn forget_unreported_tablets(
        &mut self,
        server: ServerId,
        reported: &[Rc<TabletRow>],
    ) -> bool {
        let count_before = self.tablets.rows().len();
        // A server reports its tablets in the order of their keys.
        let is_reported = |known: &TabletRow| {
            let first = reported.partition_point(|row| row.end <= known.start);
            reported.get(first).is_some_and(|row| row.overlaps(known))
        };
        self.tablets.retain(|known| known.server != Some(server) || is_reported(known));
        self.tablets.rows().len() < count_before
    }

    /// Asks the fullest server to give up a tablet, if it has at least two more than the emptiest.
    /// The tablet then becomes unassigned, and goes to the emptiest server.
    pub(super) fn balance_load(&self, ctx: &mut BigtableCtx<'_>, bug: Option<Bug>) {
        planted!(in bug, NeverRebalances => return);
        if !self.loads.is_empty() {
            return;
        }
        let counts = self.tablet_counts();
        let Some((&fullest, &most)) = counts.iter().max_by_key(|(_, count)| **count) else {
            return;
        };
        let is_uneven = counts.values().any(|count| most >= count + 2);
        if is_uneven && let Some(row) = self.tablets.rows().rfind(|row| row.server == Some(fullest))
        {
            ctx.send(fullest.host(), BigtableMessage::Unload { end: row.end.clone() });
        }
    }

    /// The counts include the tablets that a server has been asked to load.
    fn tablet_counts(&self) -> TabletCounts {
        let responsive = self.servers.iter().filter(|(_, state)| state.is_responsive());
        let mut counts: TabletCounts = responsive.map(|(server, _)| (*server, 0)).collect();
        let serving = self.tablets.rows().filter_map(|row| row.server);
        let loading = self.loads.values().map(|load| load.server);
        for server in serving.chain(loading) {
            if let Some(count) = counts.get_mut(&server) {
                *count += 1;
            }
        }
        counts
    }

    fn are_all_tablets_served(&self) -> bool {
        let is_served = |row: &Rc<TabletRow>| {
            let state = row.server.and_then(|server| self.servers.get(&server));
            state.is_some_and(ServerState::is_responsive)
        };
        self.tablets.first_gap().is_none() && self.tablets.rows().all(is_served)
    }
}

/// Chooses the server with the fewest tablets, and counts one more for it.
fn choose_emptiest_server(counts: &mut TabletCounts) -> Option<ServerId> {
    let (server, count) = counts.iter_mut().min_by_key(|(_, count)| **count)?;
    *count += 1;
    Some(*server)
}
