//! Facts about the real machine. No run depends on them.

use std::num::NonZeroUsize;
use std::sync::OnceLock;

use seedbed_interface::Probe;

use crate::harness::{CommandError, Exit};

/// The number of cores that this process may use.
pub fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, NonZeroUsize::get)
}

/// A random number from the system.
#[expect(clippy::disallowed_types, reason = "no run sees it, except as a recorded seed")]
pub fn entropy() -> u64 {
    use std::hash::{BuildHasher, Hasher, RandomState};
    RandomState::new().build_hasher().finish()
}

/// Fails if no external program could run. It tests the machine only once.
pub fn require_features(
    probe_machine: fn() -> Vec<Probe>,
    program: &str,
) -> Result<(), CommandError> {
    static MISSING: OnceLock<Option<Probe>> = OnceLock::new();
    let missing = MISSING.get_or_init(|| probe_machine().into_iter().find(is_blocking));
    let Some(Probe { name, problem: Some(problem), .. }) = missing else { return Ok(()) };
    let message = format!(
        "this command needs {name}: {problem}\n  help: `{program} doctor` says what to change"
    );
    Err(CommandError::new(Exit::Internal, message))
}

/// Whether this result rules out external programs.
pub fn is_blocking(probe: &Probe) -> bool {
    probe.is_required && probe.problem.is_some()
}
