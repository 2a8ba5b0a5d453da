//! A program may fail only because the simulation has refused one of its system calls.

use seedbed_sim::control::Violation;

use crate::drive::Run;
use crate::outcome::Reason;

const REFUSED_CALL: &str = "refused-call";

/// The reason why a violation proves nothing: the recovery from a fault may have needed a call
/// that the user lets fail.
pub(super) fn doubt_about(violation: &Violation, run: &Run<'_>) -> Option<Reason> {
    let calls = Vec::from_iter(run.world.programs().footprint().refused_after_fault);
    if calls.is_empty() {
        return None;
    }
    let message = format!(
        "the run has failed, but after a fault its programs may need a refused call: {}\n{}: {}",
        calls.join(", "),
        violation.property,
        violation.message
    );
    Some(Reason::new(REFUSED_CALL, message))
}
