//! Former names of commands and flags. Each gets an error that names its replacement.

use clap::error::{ContextKind, ErrorKind};

/// Each former command, with its new name.
const COMMANDS: [(&str, &str); 2] = [("check", "validate"), ("judge", "check-history")];

struct RenamedFlag {
    /// The commands that had the flag.
    commands: &'static [&'static str],
    old: &'static str,
    new: &'static str,
}

const FLAGS: [RenamedFlag; 6] = [
    RenamedFlag {
        commands: &["sweep", "test", "maelstrom", "grade"],
        old: "--seed-from",
        new: "--campaign",
    },
    RenamedFlag { commands: &["run", "export", "shrink"], old: "--output", new: "--out" },
    RenamedFlag { commands: &["run", "sweep"], old: "--bin", new: "--bin-width TIME" },
    RenamedFlag { commands: &["check-history"], old: "--input", new: "--from" },
    RenamedFlag { commands: &["check-history"], old: "--quiet-from-ns", new: "--quiet-from TIME" },
    RenamedFlag { commands: &["check-history"], old: "--list", new: "seedbed list models" },
];

/// The message for an error that a former name has caused. `command` is the command that the user
/// has named, if it exists.
pub fn describe(error: &clap::Error, command: Option<&str>) -> Option<String> {
    match error.kind() {
        ErrorKind::InvalidSubcommand => {
            let name = error.get(ContextKind::InvalidSubcommand)?.to_string();
            let (old, new) = COMMANDS.iter().find(|(old, _)| *old == name)?;
            let other = if *old == "check" { "; for a history, use `check-history`" } else { "" };
            Some(format!("the command `{old}` is now `{new}`{other}"))
        }
        ErrorKind::UnknownArgument => {
            let name = error.get(ContextKind::InvalidArg)?.to_string();
            let RenamedFlag { commands, old, new } = FLAGS.iter().find(|flag| flag.old == name)?;
            commands.contains(&command?).then(|| format!("`{old}` is now `{new}`"))
        }
        _ => None,
    }
}
