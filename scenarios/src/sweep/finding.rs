//! A reason why a unit of a sweep does not pass.

/// A demand of a scenario that its runs have not met.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// A one-line description.
    pub text: String,
    /// True for a violation, false for missing evidence.
    pub is_violation: bool,
    /// The seed that shows it best, if a single run can.
    pub seed: Option<u64>,
    /// The signature of the failures that it is about, if it is about any.
    pub signature: Option<String>,
}

impl Finding {
    /// A criterion that the runs have violated.
    #[must_use]
    pub fn violated(text: String) -> Finding {
        Finding { text, is_violation: true, seed: None, signature: None }
    }

    /// A criterion for which the runs lack the evidence.
    #[must_use]
    pub fn unknown(text: String) -> Finding {
        Finding { text, is_violation: false, seed: None, signature: None }
    }

    pub(super) fn of_seed(self, seed: u64) -> Finding {
        Finding { seed: Some(seed), ..self }
    }
}
