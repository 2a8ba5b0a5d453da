//! Runs unmodified Linux programs as the hosts of a simulation.
//!
//! A node owns a [`Process`], and calls [`Process::step`] in each of its handlers. A *supervisor*
//! traces the program, and answers its system calls. The seed therefore decides the program's
//! clocks, sleeps, random numbers, process ids, signals and the order of its threads. Its
//! sockets and files are those of the simulated host.
//!
//! The runtime needs Linux on x86-64, but no privileges. Elsewhere this crate builds too, and each
//! run is unknown. [`probe_machine`] tests the requirements.
//!
//! This is not a sandbox for hostile code. It only keeps a program from changing the real machine
//! by mistake.
//!
//! ```
//! use seedbed_process::{Process, ProcessSpec};
//! use seedbed_sim::{Context, Message, Node, NodeId};
//! use serde::{Deserialize, Serialize};
//!
//! /// Sends each line that `date` prints to all peers.
//! #[derive(Serialize)]
//! struct Date {
//!     #[serde(skip)]
//!     process: Process,
//! }
//!
//! #[derive(Clone, Debug, Serialize, Deserialize, Message)]
//! struct Line(String);
//!
//! impl Node for Date {
//!     type Service = ();
//!     type Message = Line;
//!     type Timer = ();
//!     type Params = ();
//!
//!     fn boot(ctx: &mut Context<'_, Self>, _: &()) -> Date {
//!         let spec = ProcessSpec { command: vec!["date".to_owned()], ..ProcessSpec::default() };
//!         Date { process: Process::start(ctx, &spec, None, ()) }
//!     }
//!     fn on_message(&mut self, _: &mut Context<'_, Self>, _: NodeId, _: Line) {}
//!     fn on_timer(&mut self, ctx: &mut Context<'_, Self>, _: ()) {
//!         for line in self.process.step(ctx, None, ()).lines {
//!             ctx.broadcast(Line(line));
//!         }
//!     }
//! }
//! ```

mod call_trace;
mod container;
mod layers;
#[cfg(has_runtime)]
mod linux;
mod log_tail;
mod masker;
mod name_server;
mod process;
mod sdk;
mod setup;
mod setup_store;
mod standalone;
#[cfg(not(has_runtime))]
mod unsupported;
#[cfg_attr(not(has_runtime), allow(dead_code, reason = "only the supervisor sends these"))]
mod wire;

#[cfg(has_runtime)]
use linux as platform;
#[cfg(not(has_runtime))]
use unsupported as platform;

pub use container::{
    Container, FolderEntry, Mount, MountRights, MountSource, Root, SavedVolume, SharedSource,
    TmpfsOptions,
};
pub use layers::host_paths_behind;
pub use log_tail::{LogTail, quote_line, trace_line};
pub use masker::{Masker, Secret, StreamMasker};
pub use platform::{SharedVolumes, describe_machine, probe_machine};
pub use process::{CommandProgress, Process, ProcessOptions, ProcessSpec, Progress};
pub use seedbed_linux::exits::{self, ExitReason};
pub use standalone::{Command, DeferredCommand, Lifecycle};
pub use wire::{CommandEnd, CommandId, DATA_FOLDER, HEAL_FILE, PROJECT_FOLDER, SubstituteError};
