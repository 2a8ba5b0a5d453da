//! Short lists of commands that tell a new user what to try.

use std::path::Path;

use seedbed_scenarios::load::library::ROOT;

use crate::help::ABOUT;
use crate::{Console, Format, Testbed};

/// Formats one line for each pair of arguments and purpose. Each line can be pasted into a shell.
pub fn command_table(program: &str, commands: &[(impl AsRef<str>, &str)]) -> String {
    let width = commands.iter().map(|(arguments, _)| arguments.as_ref().len()).max().unwrap_or(0);
    let mut text = String::new();
    for (arguments, purpose) in commands {
        text += &format!("  {program} {:width$}  # {purpose}\n", arguments.as_ref());
    }
    text
}

/// The text of the program without arguments. It fits on one screen.
pub fn welcome(testbed: &Testbed, console: &Console, has_command: fn(&str) -> bool) -> String {
    let has_raft = testbed.runner.catalog.protocols.contains_key("raft");
    let first: &[(&str, &str)] = match has_raft {
        true => &[
            ("run raft/quickstart", "one seed of a built-in scenario"),
            ("sweep raft/quickstart", "many seeds of it"),
            ("run raft/bugs/commit-by-half", "a planted bug, and its failure file"),
            ("copy raft/quickstart", "a copy of a scenario, for editing"),
        ],
        false => &[
            ("help run", "how to run one seed of a scenario"),
            ("sweep scenarios", "many seeds of each scenario in a folder"),
        ],
    };
    let mut examples = first.to_vec();
    examples.extend([
        ("help replay", "how to repeat a failure exactly"),
        ("help shrink", "how to make a failure smaller"),
        ("list", "protocols, scenarios, faults, bugs"),
        ("new my-protocol", "a package for your own protocol"),
        ("new --lab raft", "a lab of the course"),
        ("maelstrom test --help", "tests of a program in any language"),
    ]);
    examples.retain(|(arguments, _)| {
        arguments.split(' ').next().is_some_and(|name| name == "help" || has_command(name))
    });
    examples.push(("help", "all commands, and the exit codes"));
    format!(
        "{ABOUT}\n\n\
         Examples:\n{}{}",
        command_table(&console.program, &examples),
        testbed.missing_note()
    )
}

/// Prints what to try after a successful sweep of the built-in scenario `name`.
pub fn suggest_next_steps(testbed: &Testbed, console: &Console, name: &str) {
    if console.format != Format::Human {
        return;
    }
    let folder = name.split('/').next().unwrap_or(name);
    let mut commands = Vec::new();
    if let Some(bug) = first_bug_scenario(testbed, folder).filter(|_| !name.contains("/bugs/")) {
        commands.push((format!("sweep {bug}"), "find a planted bug"));
    }
    commands.push((format!("copy {name}"), "edit this scenario"));
    commands.push((format!("list scenarios {folder}"), "see similar ones"));
    console.print_stderr(&format!("\nTry next:\n{}", command_table(&console.program, &commands)));
}

/// The name of the first scenario in the library's folder `FOLDER/bugs`.
fn first_bug_scenario(testbed: &Testbed, folder: &str) -> Option<String> {
    let bugs = testbed.files.library.files_below(&Path::new(ROOT).join(folder).join("bugs"));
    Some(testbed.load(bugs.first()?).ok()?.scenario.name)
}
