//! The invariants and measures of Chubby. They compare the cell's log with the libraries' clocks.

use std::time::Duration;

use seedbed_common::Measure;
use seedbed_common::parts::tally::{Formula, tallied};
use seedbed_sim::{
    Invariant, InvariantError, Observation, SimTime, View, Watch, ensure, state_invariant,
};

use super::cell::{CellCommand, written_file};
use super::node::SessionRequest;
use super::{Chubby, ChubbyMessage};
use crate::locks::SessionEvent;

pub(super) fn leases_respected() -> Box<dyn Invariant<Chubby>> {
    let about = "the cell ends a session only after the library's lease has ended";
    state_invariant("leases-respected", about, |host, node: &Chubby, world| {
        for (_, effect) in node.groups.effects() {
            let CellCommand::Expire(id) = effect.command else { continue };
            let sessions =
                world.node(id.client).into_iter().flat_map(|it| it.library.sessions.values());
            for session in sessions.filter(|session| session.id == id) {
                let rest = session.lease.saturating_sub(world.monotonic_clock(id.client));
                ensure(rest.is_zero(), || {
                    let text = format!("the cell has ended {id}, whose lease has {rest:?} left");
                    InvariantError::new(text).hosts(&[host, id.client])
                })?;
            }
        }
        Ok(())
    })
}

pub(super) fn caches_current() -> Box<dyn Invariant<Chubby>> {
    let about = "when a file changes, no session with a valid lease has its old content cached";
    state_invariant("caches-current", about, |host, node: &Chubby, world| {
        for (_, effect) in node.groups.effects().iter().filter(|it| !it.1.changed.is_empty()) {
            let CellCommand::Call(_, _, op) = &effect.command else { continue };
            let Some(name) = written_file(op) else { continue };
            for (other, node) in world.nodes() {
                let valid = node
                    .library
                    .sessions
                    .values()
                    .filter(|it| world.monotonic_clock(other) < it.lease);
                let mut cached = valid.filter_map(|session| session.cache.get(name));
                ensure(cached.all(|(_, version)| *version >= effect.version), || {
                    let text = format!("`{name}` has changed, but {other} caches its old content");
                    InvariantError::new(text).hosts(&[host, other])
                })?;
            }
        }
        Ok(())
    })
}

#[derive(Default)]
struct LoadTally {
    /// The time of the last new session. The rates count from then on.
    since: SimTime,
    span: Duration,
    keep_alives: u64,
    calls: u64,
    sessions_lost: u64,
}

fn has_opened_session(node: &Chubby) -> bool {
    node.groups.effects().iter().any(|(_, it)| matches!(it.command, CellCommand::Open(_)))
}

fn observe(tally: &mut LoadTally, seen: &Observation<'_, Chubby>, world: &View<'_, Chubby>) {
    tally.span = world.now() - tally.since;
    match *seen {
        Observation::Received { to, message: ChubbyMessage::ToMaster(envelope), .. }
            if world.node(to).is_some_and(|node| node.master.is_some()) =>
        {
            tally.calls += 1;
            if let SessionRequest::KeepAlive { .. } = envelope.request {
                tally.keep_alives += 1;
            }
        }
        Observation::Handled { node, .. } if node.master.is_some() && has_opened_session(node) => {
            (tally.since, tally.calls, tally.keep_alives) = (world.now(), 0, 0);
        }
        Observation::Delivered { item: SessionEvent::Expired, .. } => tally.sessions_lost += 1,
        _ => {}
    }
}

pub(super) fn measures() -> Vec<Box<dyn Measure<Chubby>>> {
    let formulas: Vec<Formula<LoadTally>> = vec![
        Formula::new(
            "calls_per_s",
            "requests to the master, since the last new session",
            |tally| (!tally.span.is_zero()).then(|| tally.calls as f64 / tally.span.as_secs_f64()),
        ),
        Formula::new(
            "keep_alive_share",
            "the share of `keep-alive` among these requests",
            |tally| (tally.calls > 0).then(|| tally.keep_alives as f64 / tally.calls as f64),
        ),
        Formula::new("sessions_lost", "the number of sessions that libraries have lost", |tally| {
            Some(tally.sessions_lost as f64)
        }),
    ];
    tallied(Watch::RECEIVED | Watch::HANDLED | Watch::DELIVERED, observe, formulas)
}
