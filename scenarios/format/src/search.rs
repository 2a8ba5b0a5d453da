//! The stages of a search over schedules.

use serde_json::Value;

use crate::json::{record, words};
use crate::selector::Targets;
use crate::units::Nanos;

record! {
    /// One stage of a search over schedules. It starts in the state in which the previous stage
    /// ended. A step delivers a message or a request, fires a timer, or restarts a host.
    pub struct SearchStage {
        /// Client requests that become deliverable in this stage. They are part of the history.
        ask: Vec<SearchRequest> = Vec::new() => omitted,
        /// Loses all messages in flight before the stage begins.
        lose: bool = false => omitted,
        /// The hosts that take steps. Messages to and from other hosts stay in flight. Defaults to
        /// all hosts.
        among: Option<Targets>,
        /// The hosts whose timers may fire. Defaults to all hosts.
        timers: Option<Targets>,
        /// The most timers that may fire on each host. Unlimited by default.
        #[range("0..1000000", usual = "0..100")]
        timeouts: Option<u32>,
        /// How often each host may crash and restart. It loses its unsynced writes.
        #[range("0..1000000", usual = "0..10")]
        restarts: u32 = 0 => omitted,
        /// Whether a message may arrive more than once.
        duplicates: bool = true,
        /// How the stage chooses its steps.
        order: SearchOrder = SearchOrder::default(),
        /// The stage ends in the first state that meets this goal. If no schedule meets it, the
        /// property `search` is violated.
        until: Option<SearchGoal>,
        /// If a schedule meets this goal, the property `search` is violated.
        never: Option<SearchGoal>,
        /// The longest schedule, in steps. With `"order": "adversary"`, only deliveries count. The
        /// order `all` has no limit by default, and the other orders stop at 1000.
        #[range("1..10000000", usual = "1..100000")]
        depth: Option<u32>,
        /// The most states to visit. If more exist, the verdict is `unknown`.
        #[range("1..100000000", usual = "100..10000000")]
        states: u32 = 100_000,
        /// How many values to try for each random number, evenly spaced from the lowest to the
        /// highest.
        #[range("2..16", usual = "2..4")]
        draws: u32 = 2,
        /// The time that passes before each step.
        #[range("1ns..1h", usual = "1us..1min")]
        step: Nanos = Nanos::from_millis(1),
    }
}

record! {
    /// A client request in a search.
    pub struct SearchRequest {
        /// The operation, in the service's notation.
        op: Value,
        /// The hosts that may receive it. Defaults to all hosts.
        to: Option<Targets>,
    }
}

words! {
    /// How a stage of a search chooses its steps.
    pub enum SearchOrder default All {
        /// Every order, shortest schedules first. Equal states are visited once.
        All = "all",
        /// One random schedule for each seed.
        Random = "random",
        /// Delivers every message, but postpones the first reply to a client while it can.
        Adversary = "adversary",
    }
}

record! {
    /// A condition on a step of a search. Set exactly one of `answered`, `milestone` and `sent`.
    pub struct SearchGoal {
        /// At least this many requests have succeeded, counted over all stages.
        #[range("1..1000000", usual = "1..100")]
        answered: Option<u64>,
        /// This milestone has been reached.
        milestone: Option<String>,
        /// The step sends a message of this kind to another host.
        sent: Option<String>,
        /// With `sent`: the sender is one of these hosts.
        by: Option<Targets>,
    }
}
