//! Tests the application that a Compose file describes.
//!
//! `read` merges the files into one tree whose values know their location. `translate` turns that
//! tree into a scenario of the protocol `application`, and `command` sweeps it.

mod command;
mod listing;
mod read;
mod translate;

pub use command::TestArgs;
pub use translate::{Application, ProjectFlags};
