//! Measures of the load on the master, and of lost sessions.

use std::time::Duration;

use seedbed_common::Measure;
use seedbed_common::parts::tally::{Formula, tallied};
use seedbed_sim::{Observation, SimTime, View, Watch};

use crate::chubby::cell::CellCommand;
use crate::chubby::locks::SessionEvent;
use crate::chubby::message::SessionRequest;
use crate::chubby::{Chubby, ChubbyMessage};

#[derive(Default)]
struct LoadTally {
    /// The time of the last new session. The load is steady from then on.
    since: Option<SimTime>,
    /// The time from `since` to the last event.
    span: Duration,
    /// The requests to the master in that time, including `keep_alives`.
    calls: u64,
    keep_alives: u64,
    sessions_lost: u64,
}

impl LoadTally {
    fn observe(&mut self, seen: &Observation<'_, Chubby>, world: &View<'_, Chubby>) {
        self.span = self.since.map_or(Duration::ZERO, |since| world.now() - since);
        match *seen {
            Observation::Received { to, message: ChubbyMessage::ToMaster(envelope), .. }
                if world.node(to).is_some_and(|node| node.master.is_some()) =>
            {
                self.calls += 1;
                if let SessionRequest::KeepAlive(_) = envelope.request {
                    self.keep_alives += 1;
                }
            }
            Observation::Handled { node, .. } if has_opened_session(node) => {
                self.since = Some(world.now());
                self.span = Duration::ZERO;
                self.calls = 0;
                self.keep_alives = 0;
            }
            Observation::Delivered { item: SessionEvent::Expired, .. } => self.sessions_lost += 1,
            _ => {}
        }
    }
}

/// Whether this host is the master, and has opened a session in its last step.
fn has_opened_session(node: &Chubby) -> bool {
    let mut effects = node.groups.effects().iter();
    node.master.is_some()
        && effects.any(|(_, effect)| matches!(effect.command, CellCommand::Open(_)))
}

pub(crate) fn all() -> Vec<Box<dyn Measure<Chubby>>> {
    let formulas: Vec<Formula<LoadTally>> = vec![
        Formula::<LoadTally>::new(
            "calls_per_s",
            "requests to the master per second, since the last new session",
            |tally| (!tally.span.is_zero()).then(|| tally.calls as f64 / tally.span.as_secs_f64()),
        )
        .absent_because("no session was opened before the end"),
        Formula::<LoadTally>::new(
            "keep_alive_share",
            "the share of `keep-alive` among the requests since the last new session",
            |tally| (tally.calls > 0).then(|| tally.keep_alives as f64 / tally.calls as f64),
        )
        .absent_because("the master received no request after the last new session"),
        Formula::new("sessions_lost", "the number of sessions that libraries have lost", |tally| {
            Some(tally.sessions_lost as f64)
        }),
    ];
    tallied(Watch::RECEIVED | Watch::HANDLED | Watch::DELIVERED, LoadTally::observe, formulas)
}
