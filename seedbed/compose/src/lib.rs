//! Tests the application that a Compose file describes.
//!
//! `read` merges the files into one tree whose values know their location. `translate` turns that
//! tree into a scenario of the protocol `server`, and `command` sweeps it.
//!
//! The tree and the scenario have references in place of the values of variables. `secrets` puts
//! the values into each run.

mod cache;
mod command;
mod listing;
mod read;
mod report;
mod secrets;
mod translate;

pub use cache::CacheArgs;
pub use command::TestArgs;
pub use secrets::read_imports;
pub use translate::{Application, ProjectFlags, read_service};
