//! Lets each family of protocols test itself with the scenario runner.
//!
//! A family has this package as a dev-dependency, and two test programs:
//!
//! - `tests/library.rs` calls [`test_library`], which runs the family's built-in scenarios.
//! - `tests/conversations.rs` has a few [`Conversation`]s: short scripts with their transcripts.
//!
//! `protocols/course/baselines` is a small example of both.

mod conversation;
mod library;
mod quickstarts;
mod wording;

pub use conversation::Conversation;
pub use library::{
    assert_seeds_pass, assert_seeds_pass_with_power_failures, test_library, test_scenarios,
};
pub use snapbox::str;
