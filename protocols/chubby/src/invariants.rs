//! The invariants of Chubby. They compare each applied command with the libraries' own clocks.

use seedbed_common::parts::step_events::event_invariant;
use seedbed_common::words::duration;
use seedbed_raft::multi::GroupId;
use seedbed_sim::{Invariant, InvariantError, ensure};

use crate::Chubby;
use crate::cell::{CellCommand, CellEffect};

fn applied_commands(node: &Chubby) -> &[(GroupId, CellEffect)] {
    node.groups.effects()
}

/// Section 2.8: a client that has a lease can rely on its locks.
pub(crate) fn leases_respected() -> Box<dyn Invariant<Chubby>> {
    let about = "the cell ends a session only after the library's lease has ended";
    event_invariant(
        "leases-respected",
        about,
        applied_commands,
        |replica, _, (_, effect), world| {
            let CellCommand::Expire(id) = effect.command else { return Ok(()) };
            let Some(owner) = world.node(id.client) else { return Ok(()) };
            let session = owner.library.sessions.values().find(|session| session.id == id);
            let Some(until) = session.and_then(|session| session.lease_until) else {
                return Ok(());
            };
            let now = world.monotonic_clock(id.client);
            ensure(now >= until, || {
                let left = duration(until - now);
                let text = format!("the cell has ended {id}, whose lease has {left} left");
                InvariantError::new(text).hosts(&[replica, id.client])
            })
        },
    )
}

/// Section 2.7: a client that has a lease can rely on its cache.
pub(crate) fn caches_current() -> Box<dyn Invariant<Chubby>> {
    let about = "when a file changes, no session with a valid lease has its old content cached";
    event_invariant("caches-current", about, applied_commands, |replica, _, (_, effect), world| {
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
    })
}
