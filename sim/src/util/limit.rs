//! The limits that end a run without a verdict.

use std::panic::resume_unwind;

/// A limit that a run has reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Limit {
    /// [`crate::control::Limits::events`].
    Events,
    /// [`crate::control::Limits::events_per_instant`].
    EventsPerInstant,
    /// [`crate::control::Limits::memory`].
    Memory,
    /// The queue is limited to 2^23 pending messages, 2^23 other pending events and 2^40 events per
    /// run.
    Queue,
    /// Simulated time ends after 2^64 ns, or 584 years.
    Time,
    /// The function of [`crate::control::Kernel::set_interrupt`] returned true.
    Interrupt,
    /// A node has called [`give_up`](crate::runtime::Runtime::give_up).
    /// [`crate::control::ProgramReports::obstacle`] has the reason.
    Obstacle,
}

impl Limit {
    /// Ends the run in the middle of an event by unwinding, so event handling needs no `Result`.
    /// [`crate::control::Kernel::run`] catches the unwind and returns
    /// [`crate::control::Stop::Limit`].
    #[cold]
    pub(crate) fn raise(self) -> ! {
        resume_unwind(Box::new(self))
    }
}
