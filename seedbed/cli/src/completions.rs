//! `completions`: prints a script with which a shell completes commands and flags.

use clap::{Args, Command};
use clap_complete::{Shell, generate};
use seedbed_commands::{Console, Exit};

/// The arguments of `completions`.
#[derive(Debug, Args)]
pub struct CompletionsArgs {
    /// The shell that will load the script.
    shell: Shell,
}

impl CompletionsArgs {
    pub fn execute(&self, console: &Console, program: &Command) -> Exit {
        // clap_complete would also offer the hidden commands.
        let commands = program.get_subcommands().filter(|command| !command.is_hide_set());
        let mut visible = Command::new("seedbed")
            .version(env!("CARGO_PKG_VERSION"))
            .args(program.get_arguments())
            .subcommands(commands);
        let mut script = Vec::new();
        generate(self.shell, &mut visible, "seedbed", &mut script);
        console.print(&console.verbatim(&String::from_utf8_lossy(&script)));
        Exit::Success
    }
}
