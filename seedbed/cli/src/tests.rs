//! Walks all commands of the complete program, and checks that they form one command line.

use std::collections::BTreeMap;

use clap::{Arg, Command};
use seedbed_commands::{OPTIONAL_COMMANDS, ProgramInfo, command_line};

use super::*;

fn program() -> Command {
    let info = ProgramInfo { probe_machine: Some(Vec::new), ..ProgramInfo::default() };
    let mut program = command_line::<CompleteCommand>(&info).disable_help_subcommand(true);
    program.build();
    program
}

/// The visible commands by their full names, such as `maelstrom test`.
fn commands_below(parent: &Command) -> BTreeMap<String, Command> {
    let mut commands = BTreeMap::new();
    for command in parent.get_subcommands().filter(|command| !command.is_hide_set()) {
        commands.insert(command.get_name().to_owned(), command.clone());
        for (name, inner) in commands_below(command) {
            commands.insert(format!("{} {name}", command.get_name()), inner);
        }
    }
    commands
}

/// The spellings of a flag, the type of its value, and the first sentence of its help.
fn meaning(flag: &Arg) -> String {
    let help = flag.get_help().expect("every flag has a help").to_string();
    let sentence = help.split(". ").next().unwrap_or_default();
    format!("{:?} {flag} {:?}: {sentence}", flag.get_short(), flag.get_value_parser().type_id())
}

#[test]
fn the_declarations_are_consistent() {
    program().debug_assert();
}

#[test]
fn each_flag_has_one_meaning() {
    let mut first_uses = BTreeMap::new();
    for (name, command) in commands_below(&program()) {
        for flag in command.get_arguments().filter(|flag| flag.get_id() != "help") {
            let spellings = [flag.get_long().map(String::from), flag.get_short().map(String::from)];
            for spelling in spellings.into_iter().flatten() {
                let (other, known) =
                    first_uses.entry(spelling).or_insert((name.clone(), meaning(flag)));
                assert_eq!(meaning(flag), *known, "`{name}` and `{other}` disagree");
            }
        }
    }
}

#[test]
fn each_command_has_all_flags_of_its_groups() {
    let many_runs = "sweep,test,maelstrom test,maelstrom glomers,grade";
    let commands = commands_below(&program());
    for (flags, names) in [
        ("seed protocol program set", "run,play,replay,explain,shrink,export,report"),
        ("seeds campaign for jobs fail-fast junit out overwrite", many_runs),
        ("jobs", "run,replay,shrink"),
        ("junit", "merge,check-history"),
        ("out overwrite", "run,shrink,export,report,merge,check-history,copy"),
    ] {
        for name in names.split(',') {
            let own: Vec<&str> = commands[name].get_arguments().filter_map(Arg::get_long).collect();
            for flag in flags.split(' ') {
                assert!(own.contains(&flag), "`{name}` lacks --{flag}");
            }
        }
    }
}

#[test]
fn each_command_is_in_one_group_of_the_help() {
    let help = program().render_help().to_string();
    assert!(help.lines().next().unwrap().contains("deterministic simulation testing"));
    for name in commands_below(&program()).keys().filter(|name| !name.contains(' ')) {
        let rows = help.matches(&format!("\n  {name}  ")).count();
        assert_eq!(rows, 1, "add `{name}` to `GROUPS` in seedbed/commands/src/help.rs");
    }
}

#[test]
fn each_command_has_examples_that_parse() {
    for (name, command) in commands_below(&program()) {
        let text = command.get_after_help().map(ToString::to_string).unwrap_or_default();
        let examples: Vec<&str> = text.lines().skip(1).collect();
        assert!(!examples.is_empty(), "add `{name}` to `EXAMPLES` in seedbed/commands/src/help.rs");
        for example in examples {
            assert!(example.len() <= 100, "too long: {example}");
            if let Err(error) = program().try_get_matches_from(shlex::split(example).unwrap()) {
                panic!("{example}\n{error}");
            }
        }
    }
}

#[test]
fn smaller_programs_know_which_commands_they_lack() {
    let program = program();
    let mut names: Vec<&str> = program.get_subcommands().map(Command::get_name).collect();
    names.retain(|name| !seedbed_commands::Command::has_subcommand(name));
    assert_eq!(names, OPTIONAL_COMMANDS);
}
