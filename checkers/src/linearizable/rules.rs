//! The rules that keep the search small.

/// The pruning rules of the search. All are enabled by default, and none changes a verdict. Tests
/// disable them one by one to verify this and to measure their benefit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rules {
    /// Search the parts in turns with growing step limits, so an easy violation is found early.
    pub take_turns: bool,
    /// Apply a read-only operation as soon as possible, and never reconsider it.
    pub read_only_first: bool,
    /// Group identical pending operations into a class, and use them in invocation order.
    pub pending_classes: bool,
    /// Skip a configuration that was already visited with fewer pending operations used.
    pub dominance: bool,
    /// Apply identical operations in completion order.
    pub twins: bool,
    /// Abandon a state from which an upcoming result is unreachable.
    pub look_ahead: bool,
    /// Use the results to order concurrent operations and to restrict pending ones.
    pub precedences: bool,
    /// Use a polynomial algorithm where one applies.
    pub polynomial: bool,
}

impl Rules {
    /// Every rule.
    pub const ALL: Rules = Rules {
        take_turns: true,
        read_only_first: true,
        pending_classes: true,
        dominance: true,
        twins: true,
        look_ahead: true,
        precedences: true,
        polynomial: true,
    };

    /// The plain search of Wing, Gong and Lowe, part by part.
    pub const NONE: Rules = Rules {
        take_turns: false,
        read_only_first: false,
        pending_classes: false,
        dominance: false,
        twins: false,
        look_ahead: false,
        precedences: false,
        polynomial: false,
    };
}

impl Default for Rules {
    fn default() -> Rules {
        Rules::ALL
    }
}
