//! The clients in a quiet period: each repeats its operation until a host answers it.
//!
//! A client usually gives up at its timeout, so one operation could starve without any violation.
//! If the service deduplicates requests, the client now keeps the id of the operation. Otherwise it
//! replaces the operation, as in `retries.rs`.

use std::time::Duration;

use crate::kernel::clients::driver::ClientDriver;
use crate::kernel::clients::{ClientEvent, ClientState};
use crate::kernel::events::InternalEvent;
use crate::node::Retry;
use crate::util::time::SimTime;

/// A timeout is at least the time for which the client has tried, divided by this number. No
/// timeout can therefore stay too short for a slow system.
const WAIT_PER_TIMEOUT: u32 = 8;
/// After this many answers with an unknown outcome, the client takes its session for expired. It
/// then replaces the operation.
const UNKNOWN_ANSWERS_MAX: u64 = 3;

/// The latest quiet period.
#[derive(Clone, Copy, Default)]
pub(super) struct QuietWindow {
    /// Each operation that begins before this time needs an answer.
    until: SimTime,
    /// Limits the first timeouts, because a client without retries waits that long after a loss.
    timeout_max: Duration,
}

impl ClientDriver<'_> {
    /// Clients repeat their pending operations, and those that begin before `until`, until a host
    /// answers. They go on with that after [`finish`](Self::finish), before their final operations.
    /// The first repetition follows within `timeout_max`.
    pub fn require_answers(&mut self, until: SimTime, timeout_max: Duration) {
        self.pool.quiet = QuietWindow { until, timeout_max };
        let now = self.core.now;
        for (number, client) in (0..).zip(&mut self.pool.clients) {
            let Some(current) = &client.current else { continue };
            client.needs_answer_since = Some(now);
            client.attempts.clear();
            let timeout = ClientEvent::Timeout { client: number, op: current.id.number };
            let at = now.saturating_add(timeout_max);
            if self.pool.retry == Retry::Never {
                self.core.push_internal(at, InternalEvent::Client(timeout));
            }
        }
    }

    /// Lets the clients give up at their timeouts again.
    pub fn waive_answers(&mut self) {
        for client in &mut self.pool.clients {
            client.needs_answer_since = None;
        }
    }

    /// The client begins an operation.
    #[inline]
    pub(super) fn note_quiet_period(&mut self, number: u32) {
        if self.core.now < self.pool.quiet.until {
            self.pool.clients[number as usize].needs_answer_since.get_or_insert(self.core.now);
        }
    }

    /// Adapts a timeout, if the client needs an answer.
    #[inline]
    pub(super) fn adapt_timeout(&self, number: u32, usual: Duration) -> Duration {
        let Some(since) = self.pool.clients[number as usize].needs_answer_since else {
            return usual;
        };
        usual.min(self.pool.quiet.timeout_max).max((self.core.now - since) / WAIT_PER_TIMEOUT)
    }

    /// The operation `op` has reached its timeout. Returns true if it goes on under its id.
    pub(super) fn extend_timeout(&mut self, number: u32, op: u64) -> bool {
        let client = &mut self.pool.clients[number as usize];
        if client.needs_answer_since.is_none() || self.pool.retry == Retry::Never {
            return false;
        }
        let attempts = &mut client.attempts;
        if attempts.undecided - attempts.undecided_earlier >= UNKNOWN_ANSWERS_MAX {
            attempts.undecided_earlier = attempts.undecided;
            return false;
        }
        let at =
            self.core.now.saturating_add(client.config.timeout.max(self.pool.quiet.timeout_max));
        self.core
            .push_internal(at, InternalEvent::Client(ClientEvent::Timeout { client: number, op }));
        true
    }

    /// The client's last operation has ended without the answer that it needs, and its workload
    /// could not repeat it. An answer to any later operation will do, if the workload has more.
    #[cold]
    pub(super) fn await_later_answer(&mut self, number: u32) {
        let client = &mut self.pool.clients[number as usize];
        if !matches!(client.state, ClientState::Working) {
            client.needs_answer_since = None;
        } else if client.due.is_empty() {
            // That operation does not wait for the rate.
            client.due.push_back(self.core.now);
        }
    }
}
