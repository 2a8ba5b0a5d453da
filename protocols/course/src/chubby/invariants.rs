//! The invariants of Chubby. They compare each applied command with the libraries' own clocks.

use seedbed_common::words::duration;
use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, NodeId, View, ensure, state_invariant,
};

use crate::chubby::Chubby;
use crate::chubby::cell::{CellCommand, CellEffect, SessionId};

/// Section 2.8: a client that has a lease can rely on its locks.
pub(crate) fn leases_respected() -> Box<dyn Invariant<Chubby>> {
    let about = "the cell ends a session only after the library's lease has ended";
    state_invariant("leases-respected", about, |replica, node: &Chubby, world| {
        for (_, effect) in node.groups.effects() {
            if let CellCommand::Expire(session) = effect.command {
                ensure_lease_ended(replica, session, world)?;
            }
        }
        Ok(())
    })
}

fn ensure_lease_ended(replica: NodeId, id: SessionId, world: &View<'_, Chubby>) -> InvariantResult {
    let Some(owner) = world.node(id.client) else { return Ok(()) };
    let session = owner.library.sessions.values().find(|session| session.id == id);
    let Some(until) = session.and_then(|session| session.lease_until) else { return Ok(()) };
    let now = world.monotonic_clock(id.client);
    ensure(now >= until, || {
        let left = duration(until - now);
        let text = format!("the cell has ended {id}, whose lease has {left} left");
        InvariantError::new(text).hosts(&[replica, id.client])
    })
}

/// Section 2.7: a client that has a lease can rely on its cache.
pub(crate) fn caches_current() -> Box<dyn Invariant<Chubby>> {
    let about = "when a file changes, no session with a valid lease has its old content cached";
    state_invariant("caches-current", about, |replica, node: &Chubby, world| {
        for (_, effect) in node.groups.effects() {
            ensure_no_old_copy(replica, effect, world)?;
        }
        Ok(())
    })
}

fn ensure_no_old_copy(
    replica: NodeId,
    effect: &CellEffect,
    world: &View<'_, Chubby>,
) -> InvariantResult {
    let Some(name) = effect.command.written_file() else { return Ok(()) };
    // A failed swap, for example, changes nothing.
    if effect.changed.is_empty() {
        return Ok(());
    }
    for (host, reader) in world.nodes() {
        let now = world.monotonic_clock(host);
        let sessions = reader.library.sessions.values();
        let mut copies = sessions
            .filter(|session| session.has_lease(now))
            .filter_map(|session| session.cache.get(name));
        ensure(copies.all(|copy| copy.version >= effect.version), || {
            let text = format!("`{name}` has changed, but {host} caches its old content");
            InvariantError::new(text).hosts(&[replica, host])
        })?;
    }
    Ok(())
}
