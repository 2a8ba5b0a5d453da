//! The protocol `application`: one host for each service of an application.
//!
//! All hosts share an *orchestrator*, which plays the part of Docker Compose. No fault reaches it.
//! A host reports the state of its service there, and asks it what to start next.
//!
//! ```text
//! params.rs         the options of the protocol
//! validate.rs       their checks
//! files.rs          the root and the mounts of a service
//! protocol.rs       its invariants, milestones and selectors
//! summary.rs        the sentences that say what a pass has checked
//! orchestrator.rs   the phases of a run
//! service.rs        the state of a service across its restarts, and the verdict on an exit
//! test_commands.rs  the choice and the order of Antithesis' test commands
//! host.rs           a host: it connects its container to the simulator and the orchestrator
//! container.rs      one start of a service: its program, and the commands beside it
//! health.rs         the health check of a container
//! ```

mod container;
mod files;
mod health;
mod host;
mod orchestrator;
mod params;
mod protocol;
mod service;
mod summary;
mod test_commands;
mod validate;

pub use files::find_test_commands;
pub(crate) use host::ServiceHost;
pub use summary::describe_application;
