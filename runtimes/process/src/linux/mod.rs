//! The runtime on Linux.
//!
//! Each boot of a host starts one supervisor, which is a new process of the current executable.
//! A process with threads cannot enter a user namespace, so seedbed itself cannot be the tracer.
//!
//! ```text
//! In seedbed's process:
//!   link.rs        starts a supervisor, and talks to it
//!   devices/       answers its queries, from the simulated sockets and files
//!   cores.rs       keeps a run and its processes on one core
//!   probes.rs      tests the machine
//! In both:
//!   channel.rs     the pipes between them
//!   queries.rs     the messages about sockets and files
//!   sharing.rs     the messages about shared volumes
//!   inspection/    a shell and core files, for a user who looks inside
//! In the supervisor:
//!   serve.rs       its main function
//!   layout.rs      the fixed paths of the program and its project
//!   sandbox.rs     namespaces and mounts
//!   supervisor.rs  the state of a host, and the step that runs its threads one at a time
//!   thread.rs      the state of a thread
//!   stops.rs       the reaction to each stop of a thread
//!   process_one.rs the rules of process 1, and the init
//!   commands.rs    further commands beside the main program
//!   calls/         the system calls
//!   clock.rs       the virtual clocks
//!   image.rs       the changes to a new program image
//!   watchdog.rs    threads that reach no stop
//!   spin.rs        the proof that such a thread only waits for another
//!   usage.rs       the bounds on real memory and CPU time
//!   tracee.rs      ptrace, and the memory of a thread
//!   native/        all `unsafe` code
//! ```

mod calls;
mod channel;
mod clock;
mod commands;
mod cores;
mod devices;
mod image;
mod inspection;
mod layout;
mod link;
#[allow(unsafe_code, reason = "`fork`, signal handlers and shared memory have no safe interface")]
mod native;
mod probes;
mod process_one;
mod queries;
mod sandbox;
mod serve;
mod sharing;
mod spin;
mod stops;
mod supervisor;
mod thread;
mod tracee;
mod usage;
mod watchdog;

pub use devices::SharedVolumes;
pub(crate) use link::SupervisorLink;
pub use probes::{describe_machine, probe_machine};

/// Adds the failed action to an error of the supervisor's setup.
fn cannot<E: std::fmt::Display>(action: &str) -> impl FnOnce(E) -> String {
    move |error| format!("cannot {action}: {error}")
}
