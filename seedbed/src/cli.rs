//! The command line, for a program with protocols of its own.

use std::process::ExitCode;

#[cfg(not(feature = "play"))]
use seedbed_commands::Command;
use seedbed_commands::{Execute, ProgramInfo};
#[cfg(feature = "play")]
use seedbed_play::server::PlayCommand as Command;

use crate::Registry;

/// The whole program: reads the command line, executes the command, and returns the exit code.
/// This needs the feature `cli`.
#[must_use]
pub fn main(registry: Registry) -> ExitCode {
    #[cfg(feature = "serve")]
    return main_with::<crate::WithServe<Command>>(registry);
    #[cfg(not(feature = "serve"))]
    main_with::<Command>(registry)
}

/// Like [`main`], for the programs of seedbed that have more commands.
#[doc(hidden)]
#[must_use]
pub fn main_with<C: Execute>(registry: Registry) -> ExitCode {
    let info = ProgramInfo {
        commit: env!("SEEDBED_SHORT_COMMIT"),
        is_development_build: option_env!("SEEDBED_DEVELOPMENT_BUILD").is_some(),
        #[cfg(feature = "programs")]
        probe_machine: Some(seedbed_process::probe_machine),
        #[cfg(feature = "serve")]
        native_protocols: Some(Box::leak(Box::new(registry.native))),
        ..ProgramInfo::default()
    };
    seedbed_commands::main::<C>(registry.inner, info)
}
