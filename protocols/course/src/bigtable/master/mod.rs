//! The master (section 5.2). It decides which server has which tablet, and detects dead servers.
//!
//! No read or write passes through the master, so the table stays available without one. It keeps
//! no durable state either. A new master learns everything again:
//!
//! 1. It acquires the master's lock in Chubby.
//! 2. It lists the servers' directory in Chubby.
//! 3. It asks each server which tablets it has.
//! 4. It reads METADATA to find the other tablets.
//!
//! This file has the first three steps. `assignment.rs` has the fourth, and assigns and moves
//! tablets. `recovery.rs` deals with a server that has become silent.

mod assignment;
mod recovery;

use std::rc::Rc;
use std::time::Duration;

use assignment::PendingLoad;
use seedbed_sim::VecMap;
use serde::Serialize;

use crate::bigtable::key::TableKey;
use crate::bigtable::metadata::{Locations, SERVERS_DIRECTORY, ServerId, SsTableFile, TabletRow};
use crate::bigtable::{Bigtable, BigtableCtx, BigtableMessage};
use crate::chubby::locks::{LocksOp, LocksRet};

/// The Chubby file whose lock makes a host the master.
const MASTER_LOCK: &str = "master";

/// A new master waits this many retry periods for the servers to answer, before it assigns tablets.
const STARTUP_PERIODS: u32 = 3;

/// After this many unanswered polls, the master tries the server's lock.
const MISSES_MAX: u32 = 2;

/// The master's view of the system. Times are on its monotonic clock.
#[derive(Debug, Default, Serialize)]
pub(crate) struct TabletMaster {
    /// The end of the startup.
    assigns_from: Duration,
    pub servers: VecMap<ServerId, ServerState>,
    /// The tablets, as the servers and METADATA have reported them.
    pub tablets: Locations,
    /// The assignments that no server has confirmed yet, by the tablet's last key.
    loads: VecMap<TableKey, PendingLoad>,
    /// Whether the servers' directory may have changed.
    needs_listing: bool,
    /// Whether a read of METADATA is in progress.
    is_scanning: bool,
    /// Whether a tablet of a dead server may still be unserved.
    is_recovering: bool,
}

/// The master's knowledge of one tablet server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) enum ServerState {
    /// The server may be alive, so it keeps its tablets.
    Polled {
        /// The number of polls since its last answer.
        misses: u32,
        /// False until its first answer, and again after the master has failed to take its lock.
        has_answered: bool,
    },
    /// The master is trying the server's lock, or sorting its log.
    Suspected {
        /// Whether the server has answered a poll in the meantime.
        has_answered: bool,
    },
    /// The server can never serve or write again, so its tablets are free.
    Dead { sorted_log: SsTableFile },
}

impl ServerState {
    /// A server that the master knows only by name.
    const NEW: ServerState = ServerState::Polled { misses: 0, has_answered: false };

    /// A server that has just answered a poll.
    const ANSWERED: ServerState = ServerState::Polled { misses: 0, has_answered: true };

    /// Whether the server answers its polls. Only such a server gets new tablets.
    fn is_responsive(&self) -> bool {
        matches!(self, ServerState::Polled { misses, has_answered: true } if *misses < MISSES_MAX)
    }
}

/// Startup.
impl Bigtable {
    /// Step 1: tries the master's lock. Bigtable has no election of its own: Chubby grants the lock
    /// to one session at a time.
    pub(crate) fn campaign(&mut self, ctx: &mut BigtableCtx<'_>) {
        if self.may_campaign {
            self.may_campaign = false;
            self.call_chubby(ctx, LocksOp::Acquire(MASTER_LOCK.into()), Self::on_master_lock_tried);
        }
    }

    fn on_master_lock_tried(&mut self, ctx: &mut BigtableCtx<'_>, ret: LocksRet) {
        if ret == LocksRet::Refused {
            self.may_campaign = true;
        } else {
            self.become_master(ctx);
        }
    }

    fn become_master(&mut self, ctx: &mut BigtableCtx<'_>) {
        assert!(self.master.is_none(), "a master does not campaign");
        ctx.note(|| "becomes the master of Bigtable".to_owned());
        let assigns_from = ctx.monotonic_clock() + STARTUP_PERIODS * self.params.retry.duration();
        self.master = Some(TabletMaster { assigns_from, ..TabletMaster::default() });
        // The watch comes before the listing, so the master cannot miss a server that registers.
        let watch = LocksOp::Watch(SERVERS_DIRECTORY.into());
        self.call_chubby(ctx, watch, |node, ctx, _| node.list_servers(ctx));
    }

    /// Step 2. It is repeated after each change of the directory.
    fn list_servers(&mut self, ctx: &mut BigtableCtx<'_>) {
        self.call_chubby(ctx, LocksOp::List(SERVERS_DIRECTORY.into()), Self::on_servers_listed);
    }

    pub(crate) fn on_servers_changed(&mut self) {
        if let Some(master) = &mut self.master {
            master.needs_listing = true;
        }
    }

    /// Step 3: asks each new server for its tablets.
    fn on_servers_listed(&mut self, ctx: &mut BigtableCtx<'_>, ret: LocksRet) {
        let Some(master) = &mut self.master else { return };
        let LocksRet::Listed(files) = ret else { return };
        for server in files.iter().filter_map(|file| ServerId::from_lock_file(file)) {
            if !master.servers.contains_key(&server) {
                master.servers.insert(server, ServerState::NEW);
                ctx.send(server.host(), BigtableMessage::Poll);
            }
        }
    }

    /// The master, while it is certain to hold its lock. Without a lease, another host may already
    /// be the master.
    fn acting_master(&mut self, ctx: &BigtableCtx<'_>) -> Option<&mut TabletMaster> {
        if self.has_lease(ctx) { self.master.as_mut() } else { None }
    }
}

/// Polling.
impl Bigtable {
    /// Section 5.2: the master periodically asks each server for its status.
    pub(crate) fn poll_servers(&mut self, ctx: &mut BigtableCtx<'_>) {
        let own_server = self.server.as_ref().map(|server| server.id);
        let bug = self.params.bug;
        let Some(master) = self.acting_master(ctx) else { return };
        master.balance_load(ctx, bug);

        let mut silent = Vec::new();
        for (server, state) in &mut master.servers {
            let ServerState::Polled { misses, .. } = state else { continue };
            ctx.send(server.host(), BigtableMessage::Poll);
            *misses += 1;
            // The server on this host shares the master's session. Chubby would grant its lock even
            // while it is serving, so the master must not try that lock.
            if *misses > MISSES_MAX && Some(*server) != own_server {
                silent.push(*server);
            }
        }
        for server in silent {
            self.try_lock_of(ctx, server);
        }
    }

    /// Handles a server's list of its tablets.
    pub(crate) fn on_status(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        server: ServerId,
        rows: Vec<Rc<TabletRow>>,
    ) {
        let Some(master) = &mut self.master else { return };
        let state = master.servers.entry(server).or_insert(ServerState::NEW);
        match state {
            ServerState::Polled { .. } => *state = ServerState::ANSWERED,
            // A delayed answer must not revive a server whose lock the master may already have. It
            // counts only if Chubby refuses the lock.
            ServerState::Suspected { has_answered } => *has_answered = true,
            ServerState::Dead { .. } => {}
        }

        let has_given_up_tablet = master.forget_unreported_tablets(server, &rows);
        let had_pending_loads = !master.loads.is_empty();
        let mut has_loaded_metadata = false;
        for row in &rows {
            if master.confirm_load(row) && row.is_metadata() {
                has_loaded_metadata = true;
            }
        }
        let has_finished_loads = had_pending_loads && master.loads.is_empty();
        for row in rows {
            self.learn_location(row);
        }

        // The retry timer would take these steps too, but later.
        if has_loaded_metadata {
            self.repeat_lookup(ctx);
        }
        if has_given_up_tablet || has_finished_loads {
            self.assign_tablets(ctx);
        }
    }
}
