//! The rules of sessions, caches and events. The option `check_rules` enables them.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use seedbed_common::parts::host_map::HostMap;
use seedbed_common::parts::lease::lease_with_drift;
use seedbed_common::words::duration;
use seedbed_raft::Term;
use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, NodeId, Observation, VecMap, View, Watch, ensure,
    invariant,
};

use super::CellMaster;
use crate::cell::SessionId;
use crate::library::ClientSession;
use crate::locks::SessionEvent;
use crate::message::{KeepAlive, SessionReply, SessionRequest};
use crate::{CELL, Chubby, ChubbyMessage};

/// The message of a violation is the host's name, followed by `problem`.
fn ensure_of(host: NodeId, holds: bool, problem: impl FnOnce() -> String) -> InvariantResult {
    ensure(holds, || InvariantError::new(format!("{host} {}", problem())).hosts(&[host]))
}

fn session_of<'w>(world: &View<'w, Chubby>, id: SessionId) -> Option<&'w ClientSession> {
    world.node(id.client)?.library.sessions.values().find(|session| session.id == id)
}

/// Section 2.8: `leases-respected` bounds a session from below. If one lasts too long, a dead
/// client keeps its locks, and the calls of a client that is cut off block.
pub(crate) fn sessions_timed() -> Box<dyn Invariant<Chubby>> {
    let mut hosts: HostMap<TimedHost> = HostMap::default();
    let about = "leases and grace periods last as long as the options say";
    let watches = Watch::SENT | Watch::RECEIVED | Watch::HANDLED | Watch::CRASHED;
    invariant::<Chubby>("sessions-timed", about, watches, move |seen, world| match *seen {
        Observation::Sent { from, message, .. } => check_sent_times(world, from, message),
        Observation::Received { to, message: ChubbyMessage::ToLibrary(id, reply), .. } => {
            hosts.get_or_insert_with(to, TimedHost::default).reply = Some((*id, reply.clone()));
            Ok(())
        }
        Observation::Received { to, message: ChubbyMessage::ToMaster(envelope), .. } => {
            if matches!(envelope.request, SessionRequest::KeepAlive(ask) if !ask.wait.is_zero()) {
                hosts.get_or_insert_with(to, TimedHost::default).holdable = Some(envelope.address);
            }
            Ok(())
        }
        Observation::Handled { host, node } => {
            let timed = hosts.get_or_insert_with(host, TimedHost::default);
            let now = world.monotonic_clock(host);
            let times = SessionTimes::of(node);
            timed.check_library(host, node, now, times)?;
            timed.check_keep_alive_held(host, node)?;
            if std::mem::replace(&mut timed.ticks, node.ticks) < node.ticks {
                times.check_tick(host, node, now)?;
            }
            Ok(())
        }
        Observation::Crashed { host } => {
            hosts.remove(host);
            Ok(())
        }
        _ => Ok(()),
    })
}

/// The times that the documentation of the options promises.
#[derive(Clone, Copy)]
struct SessionTimes {
    lease: Duration,
    /// The rest of a lease at its extension.
    margin: Duration,
    grace: Duration,
}

fn check_sent_times(
    world: &View<'_, Chubby>,
    host: NodeId,
    message: &ChubbyMessage,
) -> InvariantResult {
    if let ChubbyMessage::ToLibrary(id, SessionReply::Lease { grant: Some(grant), .. }) = message
        && let Some(times) = world.node(host).map(SessionTimes::of)
    {
        ensure_of(host, grant.length == times.lease + times.margin, || {
            let (length, lease) = (duration(grant.length), duration(times.lease));
            format!("grants {id} a lease of {length}, but `lease` is {lease}")
        })?;
    }
    if let ChubbyMessage::ToMaster(envelope) = message
        && let SessionRequest::KeepAlive(KeepAlive { sent, wait, .. }) = envelope.request
        && !wait.is_zero()
        && let Some(session) = session_of(world, envelope.address)
        && let Some(times) = world.node(session.id.client).map(SessionTimes::of)
    {
        let is_in_time = session.lease_until >= Some(sent + wait + times.margin);
        ensure_of(session.id.client, is_in_time, || {
            format!("lets the master hold a keep-alive of {} for too long", session.id)
        })?;
    }
    Ok(())
}

impl SessionTimes {
    /// A scenario can give each host its own options.
    fn of(node: &Chubby) -> SessionTimes {
        let lease = node.params.lease.duration();
        SessionTimes { lease, margin: lease / 3, grace: node.params.grace.duration() }
    }

    /// A check of the leases leaves nothing overdue.
    fn check_tick(self, host: NodeId, node: &Chubby, now: Duration) -> InvariantResult {
        for session in node.library.sessions.values() {
            let is_in_time = session.lease_until.is_none_or(|until| now < until + self.grace);
            ensure_of(host, is_in_time, || {
                format!("keeps the session {} beyond its grace period", session.id)
            })?;
        }
        let Some(master) = &node.master else { return Ok(()) };
        let replica = &node.groups.replicas()[&CELL];
        let has_master_lease = replica.raft.lease_until().is_some_and(|until| now < until);
        let latest_end = now + lease_with_drift(self.lease + self.margin);
        for (id, lease) in master.leases.iter().filter(|(_, lease)| !lease.is_expiring) {
            ensure_of(host, now < lease.until && lease.until <= latest_end, || {
                format!("keeps the session {id} for longer than a lease")
            })?;
            let can_extend = has_master_lease && replica.machine.sessions.contains_key(id);
            ensure_of(host, !can_extend || lease.held.is_none_or(|held| now < held.due), || {
                format!("holds a keep-alive of {id} for longer than it may")
            })?;
        }
        Ok(())
    }
}

#[derive(Default)]
struct TimedHost {
    ticks: u64,
    /// The end of each session's lease after the last step.
    lease_ends: VecMap<SessionId, Option<Duration>>,
    /// The master's reply that the current step handles.
    reply: Option<(SessionId, SessionReply)>,
    /// The session whose `keep-alive` the current step handles, if the master may hold it.
    holdable: Option<SessionId>,
}

impl TimedHost {
    /// Each answer causes the next `keep-alive`. Without the wait, they would flood the master.
    fn check_keep_alive_held(&mut self, host: NodeId, node: &Chubby) -> InvariantResult {
        let (Some(id), Some(master)) = (self.holdable.take(), &node.master) else { return Ok(()) };
        let Some(lease) = master.leases.get(&id) else { return Ok(()) };
        let has_news = lease.has_old_cache || !lease.unconfirmed.is_empty();
        ensure_of(host, has_news || lease.held.is_some(), || {
            format!("answers a keep-alive of {id} at once, although it has no notice")
        })
    }

    fn check_library(
        &mut self,
        host: NodeId,
        node: &Chubby,
        now: Duration,
        times: SessionTimes,
    ) -> InvariantResult {
        let find = |id| node.library.sessions.values().find(|session| session.id == id);
        match self.reply.take() {
            Some((id, SessionReply::Expired)) => {
                self.lease_ends.remove(&id);
            }
            Some((id, SessionReply::Lease { grant: Some(grant), last, .. })) => {
                if let Some(session) = find(id).filter(|session| session.seen.epoch <= last.epoch) {
                    let end = grant.sent + grant.held + grant.length;
                    ensure_of(host, session.lease_until >= Some(end), || {
                        format!("has not extended the lease of {id} as the master has granted")
                    })?;
                }
            }
            Some((_, SessionReply::Lease { .. } | SessionReply::Result { .. })) | None => {}
        }
        for (&id, end) in &self.lease_ends {
            let may_end = end.is_some_and(|end| now >= end + times.grace);
            ensure_of(host, may_end || find(id).is_some(), || {
                format!("has given up the session {id} before the end of its grace period")
            })?;
        }
        self.lease_ends.clear();
        let sessions = node.library.sessions.values();
        self.lease_ends.extend(sessions.map(|session| (session.id, session.lease_until)));
        Ok(())
    }
}

/// Sections 2.7 and 2.9: `caches-current` fails only if a write follows before the library hears
/// from the master again. This invariant checks the master's belief at each request.
pub(crate) fn caches_tracked() -> Box<dyn Invariant<Chubby>> {
    let mut requester: Option<SessionId> = None;
    let about = "a master knows of each cached file, and of each session that has missed its epoch";
    let watches = Watch::RECEIVED | Watch::HANDLED;
    invariant::<Chubby>("caches-tracked", about, watches, move |seen, world| {
        if let Observation::Received { message: ChubbyMessage::ToMaster(envelope), .. } = *seen {
            requester = Some(envelope.address);
        }
        let Observation::Handled { host, node } = *seen else { return Ok(()) };
        let (Some(id), Some(master)) = (requester.take(), &node.master) else { return Ok(()) };
        let Some(lease) = master.leases.get(&id) else { return Ok(()) };
        let Some(session) = session_of(world, id) else { return Ok(()) };
        // The library no longer uses its cache, or has turned to a newer master.
        if lease.is_expiring || session.seen.epoch > master.epoch {
            return Ok(());
        }
        let follows_old_master = (1..master.epoch).contains(&session.seen.epoch);
        ensure_of(host, lease.has_old_cache || !follows_old_master, || {
            format!("takes the cache of {id} for empty, but that session has not seen its epoch")
        })?;
        for name in session.cache.keys() {
            ensure_of(host, lease.cached.contains(name) || lease.may_use_old_copy(name), || {
                format!("does not know that {id} caches `{name}`")
            })?;
        }
        Ok(())
    })
}

/// Section 2.5: a session gets one event for each change of a watched file, in order. Only a
/// fail-over or the end of the session may lose events.
pub(crate) fn watchers_told() -> Box<dyn Invariant<Chubby>> {
    let mut tracker = EventTracker::default();
    let about = "within an epoch, a session gets each change of its watched files once, in order";
    let watches = Watch::RECEIVED | Watch::HANDLED | Watch::DELIVERED;
    invariant::<Chubby>("watchers-told", about, watches, move |seen, _| match *seen {
        Observation::Received {
            to,
            message: ChubbyMessage::ToLibrary(id, SessionReply::Lease { last, .. }),
            ..
        } => {
            tracker.notified.insert(to, (*id, last.epoch));
            Ok(())
        }
        Observation::Handled { host, node: node @ Chubby { master: Some(master), .. } } => {
            tracker.on_master_step(host, node, master)
        }
        Observation::Delivered { host, item: SessionEvent::Changed(name) } => {
            let events = tracker.notified.get(host).and_then(|key| tracker.owed.get_mut(key));
            let is_next = events.and_then(VecDeque::pop_front).as_ref() == Some(name);
            ensure_of(host, is_next, || format!("reports a change of `{name}` that is not next"))
        }
        _ => Ok(()),
    })
}

#[derive(Default)]
struct EventTracker {
    /// The cell's version after the last step of each epoch's master.
    versions: VecMap<Term, u64>,
    /// The changed files of which each session has yet to hear in each epoch.
    owed: BTreeMap<(SessionId, Term), VecDeque<String>>,
    /// The session and the epoch of each host's latest `Lease`, which carries the events.
    notified: HostMap<(SessionId, Term)>,
}

impl EventTracker {
    fn on_master_step(
        &mut self,
        host: NodeId,
        node: &Chubby,
        master: &CellMaster,
    ) -> InvariantResult {
        let cell = &node.groups.replicas()[&CELL].machine;
        // The changes in a master's first step precede the fail-over.
        let known = self.versions.insert(master.epoch, cell.version).unwrap_or(cell.version);
        let effects = node.groups.effects().iter().filter(|(_, effect)| effect.version > known);
        for name in effects.flat_map(|(_, effect)| &effect.changed) {
            for (id, record) in &cell.sessions {
                if record.watches.iter().any(|prefix| name.starts_with(prefix)) {
                    self.owed.entry((*id, master.epoch)).or_default().push_back(name.clone());
                }
            }
        }
        for (id, _) in master.leases.iter().filter(|(_, lease)| lease.unconfirmed.is_empty()) {
            let next = self.owed.get(&(*id, master.epoch)).and_then(VecDeque::front);
            ensure_of(host, next.is_none(), || {
                format!("has no notice left for {id}, which has missed a change of a watched file")
            })?;
        }
        Ok(())
    }
}
