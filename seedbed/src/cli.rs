//! The command line, for a program with protocols of its own.

use std::process::ExitCode;

#[cfg(not(feature = "play"))]
use seedbed_commands::Command;
use seedbed_commands::ProgramInfo;
#[cfg(feature = "play")]
use seedbed_play::server::PlayCommand as Command;

use crate::Registry;

/// The whole program: reads the command line, executes the command, and returns the exit code.
/// This needs the feature `cli`.
///
/// ```no_run
/// fn main() -> std::process::ExitCode {
///     seedbed::main(seedbed::Registry::new().with_family(seedbed_raft::protocols()))
/// }
/// ```
pub fn main(registry: Registry) -> ExitCode {
    let info = ProgramInfo {
        commit: seedbed_version::COMMIT,
        is_development_build: seedbed_version::IS_DEVELOPMENT_BUILD,
        #[cfg(feature = "programs")]
        probe_machine: Some(seedbed_process::probe_machine),
        #[cfg(feature = "serve")]
        native_protocols: Some(Box::leak(Box::new(registry.native))),
        ..ProgramInfo::default()
    };
    #[cfg(feature = "serve")]
    return seedbed_commands::main::<seedbed_serve::WithServe<Command>>(registry.inner, info);
    #[cfg(not(feature = "serve"))]
    seedbed_commands::main::<Command>(registry.inner, info)
}
