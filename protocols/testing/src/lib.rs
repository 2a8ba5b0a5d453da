//! Lets each family of protocols test itself with the scenario runner.
//!
//! The core protocols are tested in this package's `tests`, and the course in its own. Each of the
//! two has two test programs:
//!
//! - `library.rs` calls [`test_library`], which runs the built-in scenarios of each family.
//! - `main.rs` has a module for each family, with a few [`Conversation`]s: short scripts with their
//!   transcripts. `protocols/course/tests/baselines.rs` is a small example.

mod conversation;
mod failing_seeds;
mod library;
mod quickstarts;
mod wording;

pub use conversation::Conversation;
pub use library::{assert_seeds_pass, assert_seeds_pass_with_power_failures, test_library};
pub use snapbox::str;
