//! The contract between the runner and a test whose own code adds hosts and injects faults.

use std::any::Any;

use serde_json::Value as Json;

use crate::AnyProtocol;

/// The field of a test's `params` that shrinking sets. The test passes it on as the `only` of each
/// `random`. The numbers count through all random faults of the run.
pub const KEPT_FAULTS_PARAM: &str = "kept_faults";

/// The field of a test's `params` with the ranges of groups whose thread switches take place.
/// Shrinking sets it.
pub const KEPT_SWITCHES_PARAM: &str = "kept_switches";
/// Each switch belongs to one of this many groups, by a hash. Unlike a position, the group of a
/// switch survives the removal of others.
pub const SWITCH_GROUPS: u32 = 1024;

/// A `#[seedbed::test]`, as its runtime describes it to the test harness.
pub struct TestDefinition {
    /// The protocol, which all tests share.
    pub protocol: &'static dyn AnyProtocol,
    /// Replaces [`AnyProtocol::constructor`], to bring the test's body into the process of a run.
    pub constructor: fn() -> Box<dyn Any>,
    /// The scenario.
    pub scenario: Json,
    /// Overrides in the form `path=value`.
    pub settings: Vec<String>,
    /// The lines of `Cargo.toml` that would speed the test up. `None` in an optimised build.
    pub profile_hint: Option<&'static str>,
}
