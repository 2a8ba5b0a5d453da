//! The master: it detects dead servers, sorts their logs, and assigns tablets (section 5.2). It
//! keeps no durable state.

use std::time::Duration;

use seedbed_chubby::locks::{LocksOp, LocksRet};
use seedbed_common::parts::journal;
use seedbed_common::planted;
use seedbed_common::services::files::{FileOp, FileRet};
use seedbed_common::services::kv::{Sessions, Text};
use seedbed_sim::VecMap;
use serde::Serialize;

use super::metadata::{Locations, ServerId, SsTableFile, TabletRow, USER_END, successor};
use super::node::TabletEvent;
use super::server::{LogBatch, SERVERS, lock_of, log_of, server_of};
use super::storage::{Cells, StoredCell};
use super::{Bigtable, BigtableCtx, BigtableMessage, Bug, MASTER};

/// A new master waits this many retry periods for the servers to answer, before it assigns tablets.
const STARTUP_PERIODS: u32 = 3;

/// Times are on the master's monotonic clock.
#[derive(Debug, Default, Serialize)]
pub(super) struct TabletMaster {
    assigns_from: Duration,
    servers: VecMap<ServerId, ServerState>,
    /// The tablets, as the servers and METADATA have reported them.
    pub(super) tablets: Locations,
    /// The server that is loading each tablet, and when it was last told to.
    loads: VecMap<Text, (ServerId, Duration)>,
    /// Whether the servers' directory may have changed.
    pub(super) needs_listing: bool,
    /// Whether a read of METADATA is in progress.
    is_scanning: bool,
    /// Whether a tablet of a dead server may still be unserved.
    is_recovering: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
enum ServerState {
    /// It has not answered for this many polls. `has_answered` is false for a new name.
    Polled { misses: u32, has_answered: bool },
    /// The master is trying its lock, or sorting its log.
    Suspected,
    /// It is dead, and this is its sorted log.
    Recovered(SsTableFile),
}

const NEW_SERVER: ServerState = ServerState::Polled { misses: 0, has_answered: false };

/// After this many unanswered polls, the master tries the server's lock.
const MISSES_MAX: u32 = 2;

impl TabletMaster {
    /// The number of tablets of each server that answers, including those that it is loading.
    fn tablet_counts(&self) -> VecMap<ServerId, usize> {
        let is_up = |state: &ServerState| {
            matches!(state, ServerState::Polled { misses: ..MISSES_MAX, has_answered: true })
        };
        let up = self.servers.iter().filter(|(_, state)| is_up(state));
        let mut counts: VecMap<_, _> = up.map(|(id, _)| (*id, 0)).collect();
        for id in self
            .tablets
            .0
            .values()
            .filter_map(|row| row.server)
            .chain(self.loads.values().map(|it| it.0))
        {
            counts.get_mut(&id).into_iter().for_each(|count| *count += 1);
        }
        counts
    }
}

impl Bigtable {
    /// Tries the master's lock.
    pub(super) fn campaign(&mut self, ctx: &mut BigtableCtx<'_>) {
        if !std::mem::take(&mut self.may_campaign) {
            return;
        }
        self.lock(ctx, LocksOp::Acquire(MASTER.into()), |node, ctx, ret| {
            node.may_campaign = ret == LocksRet::Refused;
            if !node.may_campaign {
                let assigns_from =
                    ctx.monotonic_clock() + STARTUP_PERIODS * node.params.retry.duration();
                node.master = Some(TabletMaster { assigns_from, ..TabletMaster::default() });
                node.lock(ctx, LocksOp::Watch(SERVERS.into()), |node, ctx, _| {
                    node.list_servers(ctx)
                });
            }
        });
    }

    fn list_servers(&mut self, ctx: &mut BigtableCtx<'_>) {
        self.lock(ctx, LocksOp::List(SERVERS.into()), |node, ctx, ret| {
            let (Some(master), LocksRet::Listed(names)) = (&mut node.master, ret) else { return };
            for id in names.iter().filter_map(|name| server_of(name)) {
                master.servers.entry(id).or_insert_with(|| {
                    ctx.send(id.client, BigtableMessage::Poll);
                    NEW_SERVER
                });
            }
        });
    }

    pub(super) fn on_status(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        id: ServerId,
        rows: Vec<TabletRow>,
    ) {
        let Some(master) = &mut self.master else { return };
        if let state @ ServerState::Polled { .. } = master.servers.entry(id).or_insert(NEW_SERVER) {
            *state = ServerState::Polled { misses: 0, has_answered: true };
        }
        let (known, before) = (&mut master.tablets, master.loads.len());
        let count = known.0.len();
        known.0.retain(|_, row| row.server != Some(id) || rows.iter().any(|it| it.overlaps(row)));
        let has_lost_one = known.0.len() < count;
        // A server that is giving up a tablet still reports its old row.
        let is_newer =
            |row: &&TabletRow| known.0.get(&row.end).is_none_or(|it| it.version < row.version);
        let mut has_new_metadata = false;
        for row in rows.iter().filter(is_newer) {
            has_new_metadata |= master.loads.remove(&row.end).is_some() && row.is_metadata();
        }
        let has_loaded_all = master.loads.is_empty() && before > 0;
        rows.into_iter().for_each(|row| self.learn(row));
        if has_new_metadata {
            self.repeat_lookup(ctx);
        }
        if has_lost_one || has_loaded_all {
            self.assign(ctx);
        }
    }

    /// Asks every server for its status, tries the locks of silent ones, and moves a tablet.
    pub(super) fn poll(&mut self, ctx: &mut BigtableCtx<'_>) {
        let has_lease = self.has_lease(ctx);
        let Some(master) = self.master.as_mut().filter(|_| has_lease) else { return };
        let counts = master.tablet_counts();
        let fewest = counts.values().min().copied().unwrap_or_default();
        let fullest = counts.iter().max_by_key(|it| it.1).filter(|it| *it.1 > fewest + 1);
        if let Some((id, _)) = fullest.filter(|_| master.loads.is_empty())
            && let Some(row) = master.tablets.0.values().rfind(|it| it.server == Some(*id))
        {
            ctx.send(id.client, BigtableMessage::Unload(row.end.clone()));
        }
        let mut silent = Vec::new();
        for (id, state) in master.servers.iter_mut() {
            let ServerState::Polled { misses, .. } = state else { continue };
            ctx.send(id.client, BigtableMessage::Poll);
            *misses += 1;
            silent.extend((*misses > MISSES_MAX).then_some(*id));
        }
        // Its own server shares its session, so that lock would always be granted.
        silent.retain(|id| self.server.as_ref().is_none_or(|own| own.id != *id));
        silent.into_iter().for_each(|id| self.try_lock_of(ctx, id));
    }

    fn set_state(&mut self, id: ServerId, state: ServerState) {
        self.master.iter_mut().for_each(|master| _ = master.servers.insert(id, state.clone()));
    }

    /// The lock is free only after the server's session has ended.
    fn try_lock_of(&mut self, ctx: &mut BigtableCtx<'_>, id: ServerId) {
        self.set_state(id, ServerState::Suspected);
        self.lock(ctx, LocksOp::Acquire(lock_of(id)), move |node, ctx, ret| {
            if ret == LocksRet::Refused {
                let state = ServerState::Polled { misses: MISSES_MAX, has_answered: false };
                return node.set_state(id, state);
            }
            ctx.reached("lock-seized");
            ctx.note(|| format!("has acquired the lock of the tablet server {id}"));
            node.lock(ctx, LocksOp::Delete(lock_of(id)), |_, _, _| {});
            node.seal_log(ctx, id);
        });
    }

    fn seal_log(&mut self, ctx: &mut BigtableCtx<'_>, id: ServerId) {
        planted!(self, LogNotSealed => return self.sort_log(ctx, id));
        self.file(ctx, FileOp::Seal(log_of(id)), move |node, ctx, _| node.sort_log(ctx, id));
    }

    /// Sorting also removes the duplicates that retried appends have left.
    fn sort_log(&mut self, ctx: &mut BigtableCtx<'_>, id: ServerId) {
        self.file(ctx, FileOp::Read(log_of(id), 0, u64::MAX), move |node, ctx, ret| {
            let bytes = if let FileRet::Content(log) = &ret { log.bytes() } else { None };
            let (mut sorted, mut last) = (Cells::new(), 0);
            let batches = journal::salvage::<LogBatch>(bytes.unwrap_or_default());
            for (key, sequence, entry) in batches.into_iter().flatten() {
                last = sequence.max(last);
                let cell = sorted.entry(key).or_insert(StoredCell::Logged(VecMap::new()));
                if let StoredCell::Logged(entries) = cell {
                    entries.insert(sequence, entry);
                }
            }
            node.events.push(TabletEvent::Sorted(id, last));
            node.write_table(ctx, (sorted, &Sessions::default()), move |node, ctx, file, _| {
                ctx.reached("log-sorted");
                node.set_state(id, ServerState::Recovered(file));
                node.assign(ctx);
            });
        });
    }

    /// Reads the missing parts of METADATA, and finds a server for each tablet that has none.
    pub(super) fn assign(&mut self, ctx: &mut BigtableCtx<'_>) {
        let has_lease = self.has_lease(ctx);
        let Some(master) = self.master.as_mut().filter(|_| has_lease) else { return };
        if std::mem::take(&mut master.needs_listing) {
            self.list_servers(ctx);
        }
        let is_complete = self.scan_metadata(ctx);
        let now = ctx.monotonic_clock();
        let Some(master) = self.master.as_mut().filter(|it| now >= it.assigns_from) else { return };
        let (mut counts, earlier) = (master.tablet_counts(), std::mem::take(&mut master.loads));
        let (mut is_served, mut unknown) = (is_complete, Vec::new());
        for row in master.tablets.0.values() {
            let log =
                match row.server.map(|id| (id, master.servers.entry(id).or_insert(NEW_SERVER))) {
                    None => None,
                    Some((_, ServerState::Recovered(log))) => Some(log.clone()),
                    Some((id, state)) => {
                        is_served &= counts.contains_key(&id);
                        unknown.extend(
                            matches!(state, ServerState::Polled { has_answered: false, .. })
                                .then_some(id),
                        );
                        continue;
                    }
                };
            (is_served, master.is_recovering) = (false, master.is_recovering || log.is_some());
            let chosen = earlier.get(&row.end).copied().filter(|(id, _)| counts.contains_key(id));
            let emptiest = || {
                let (id, count) = counts.iter_mut().min_by_key(|(_, count)| **count)?;
                *count += 1;
                Some((*id, Duration::ZERO))
            };
            let Some((id, mut sent)) = chosen.or_else(emptiest) else { continue };
            if now - sent >= self.params.retry.duration() {
                sent = now;
                ctx.send(id.client, BigtableMessage::Load(id, Box::new(row.clone()), log));
            }
            master.loads.insert(row.end.clone(), (id, sent));
        }
        if is_served && std::mem::take(&mut master.is_recovering) {
            ctx.reached("all-recovered");
        }
        planted!(self, AssignsWithoutLock => for id in unknown {
            self.set_state(id, ServerState::Suspected);
            self.seal_log(ctx, id);
        });
    }

    /// Looks up the first key whose tablet is unknown. Returns true if there is none.
    fn scan_metadata(&mut self, ctx: &mut BigtableCtx<'_>) -> bool {
        let Some(master) = &mut self.master else { return true };
        let mut covered = "";
        for row in master.tablets.0.values() {
            if row.start == covered {
                covered = &row.end;
            }
        }
        let Some(gap) = (covered != USER_END).then(|| successor(covered)) else { return true };
        if !std::mem::replace(&mut master.is_scanning, true) {
            self.locate(ctx, gap, |node, ctx| {
                node.master.iter_mut().for_each(|master| master.is_scanning = false);
                node.assign(ctx);
            });
        }
        false
    }
}
