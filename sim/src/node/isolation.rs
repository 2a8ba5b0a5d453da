//! The contract between the scenario runner and a runtime that needs a process for each run.
//!
//! Hosted code has statics, and it can abort or loop forever. The kernel starts no process itself:
//! it only names the types with which the runner hands a run to the runtime.

use std::any::Any;
use std::fmt;

/// Runs a job in a fresh process of the current executable, and returns its output. See
/// [`isolation`](crate::runtime::RuntimeSpec::isolation).
pub type Isolation = fn(IsolatedJob<'_>) -> Result<Vec<u8>, IsolationError>;

/// One run for an [`Isolation`]. The new process computes `run(protocol(), input)`.
pub struct IsolatedJob<'a> {
    /// Returns the registry's entry for the protocol.
    pub protocol: fn() -> Box<dyn Any>,
    /// Decodes the input, simulates, and encodes the result.
    pub run: fn(Box<dyn Any>, &[u8]) -> Vec<u8>,
    /// The encoded scenario, seed and options.
    pub input: &'a [u8],
    /// Whether the run takes the place of the calling process, so that its debugger stays attached.
    pub replaces_caller: bool,
    /// The runtime ends the process soon after this function returns true.
    pub is_interrupted: &'a dyn Fn() -> bool,
}

impl fmt::Debug for IsolatedJob<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("IsolatedJob").finish_non_exhaustive()
    }
}

/// Why an [`IsolatedJob`] has no output.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum IsolationError {
    /// [`IsolatedJob::is_interrupted`] returned true.
    Interrupted,
    /// The process could not start, or it ended without a result. The text says why.
    Failed(String),
}

/// Why a runtime cannot continue a run. See [`give_up`](crate::runtime::Runtime::give_up).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Obstacle {
    /// The name that reports give the reason, such as `not-simulated`.
    pub property: &'static str,
    /// The explanation.
    pub message: String,
}
