//! Interrupts the workloads for a time, and resumes them after the final operations.

use std::ops::Range;
use std::time::Duration;

use crate::kernel::clients::driver::ClientDriver;
use crate::kernel::clients::{ClientState, Occasion};
use crate::node::client::Next;
use crate::util::time::SimTime;

/// The further work of a client that has completed its final operations.
#[derive(Clone, Copy)]
pub(super) struct Resumption {
    /// The remaining operations and waits.
    steps: u32,
    /// The least timeout of an operation, and the longest wait.
    pub(super) timeout: Duration,
}

impl ClientDriver<'_> {
    /// No workload starts an operation in this period. Open loops build up a backlog meanwhile, so
    /// a burst follows. Pending and final operations go on.
    pub fn add_silence(&mut self, period: Range<SimTime>) {
        self.pool.silences.push(period);
    }

    /// The latest end of the silences that have begun. It may be in the future.
    pub(super) fn silence_end(&self) -> SimTime {
        let begun = self.pool.silences.iter().filter(|period| period.start <= self.core.now);
        begun.map(|period| period.end).max().unwrap_or(SimTime::ZERO)
    }

    /// Lets a finished client take further `steps` of its workload, in a closed loop. An operation
    /// gets at least the time `timeout`, and a wait at most that time. The history marks these
    /// operations as final.
    pub fn resume(&mut self, number: u32, steps: u32, timeout: Duration) {
        let client = &mut self.pool.clients[number as usize];
        assert!(matches!(client.state, ClientState::Finished), "the client must have finished");
        client.resumption = Some(Resumption { steps, timeout });
        self.wake_client_at(number, self.core.now);
    }

    pub(super) fn advance_resumed(&mut self, number: u32) {
        let client = &mut self.pool.clients[number as usize];
        let Some(Resumption { steps, timeout }) = client.resumption.take() else { return };
        if steps == 0 || client.has_program_ended {
            return;
        }
        client.resumption = Some(Resumption { steps: steps - 1, timeout });
        let now = self.core.now;
        match self.next_of_program(number) {
            Next::Invoke(op, target) => self.invoke(number, op, target, Occasion::Final),
            Next::Wait(time) => self.wake_client_at(number, now + time.min(timeout)),
            Next::Done => self.pool.clients[number as usize].resumption = None,
        }
    }
}
