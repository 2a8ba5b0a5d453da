//! Selects the steps that a change can affect, and runs those that have not yet passed.

pub mod history;
pub mod inputs;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::path::PathBuf;

use anyhow::{Result, ensure};
use clap::Args;
use xshell::{Shell, cmd};

use crate::clock::format_seconds;
use crate::steps::table::{self, Row};
use crate::{steps, tools};
use history::{Fingerprint, History};
use inputs::{FileSet, Graph};

#[derive(Args)]
#[command(after_help = "A step that has passed is skipped until its inputs change. \
                        Delete target/steps.json to run it again.")]
pub struct AffectedArgs {
    /// The change is everything since the branch left this revision, including uncommitted and
    /// untracked files. Without a base, all steps are selected.
    #[arg(long, value_name = "REV")]
    base: Option<String>,
    /// Lists the steps with their reasons and durations, and runs none.
    #[arg(long)]
    dry_run: bool,
}

struct SelectedStep<'a> {
    row: Row,
    files: FileSet<'a>,
    reason: String,
}

impl AffectedArgs {
    pub fn run(&self) -> Result<()> {
        let shell = crate::shell()?;
        let graph = Graph::load()?;
        let changed = self.base.as_ref().map(|base| changed_files(&shell, base)).transpose()?;
        let selected = select(&graph, changed.as_ref())?;
        let history = History::of_clone();
        let fingerprint = |step: &SelectedStep<'_>| fingerprint(&shell, &step.files);
        print_plan(&selected, &history, fingerprint)?;
        if self.dry_run {
            return Ok(());
        }
        run_pending(&selected, &history, fingerprint, |row| steps::run(&row.words()))
    }
}

fn list_with_git(shell: &Shell, arguments: &[&str]) -> Result<BTreeSet<PathBuf>> {
    let output = cmd!(shell, "git {arguments...} -z").read()?;
    Ok(output.split_terminator('\0').map(PathBuf::from).collect())
}

fn changed_files(shell: &Shell, base: &str) -> Result<BTreeSet<PathBuf>> {
    let fork = cmd!(shell, "git merge-base {base} HEAD").read()?;
    // A moved file affects both its old and its new package.
    let mut files = list_with_git(shell, &["diff", "--name-only", "--no-renames", &fork])?;
    files.extend(list_with_git(shell, &["ls-files", "--others", "--exclude-standard"])?);
    Ok(files)
}

fn fingerprint(shell: &Shell, set: &FileSet<'_>) -> Result<Fingerprint> {
    let all = list_with_git(shell, &["ls-files", "--cached", "--others", "--exclude-standard"])?;
    let files = Vec::from_iter(all.iter().filter(|file| set.contains(file)));
    Ok(Fingerprint::of(crate::root(), &files))
}

/// The current inputs of a step. `None` if its command has other arguments than in the table.
pub fn fingerprint_of(command: &str) -> Result<Option<Fingerprint>> {
    let Some(row) = table::rows()?.into_iter().find(|row| row.command == command) else {
        return Ok(None);
    };
    fingerprint(&crate::shell()?, &Graph::load()?.resolve(&row.inputs)?).map(Some)
}

/// The steps with a changed input. Short steps come first, so that failures show early.
fn select<'a>(
    graph: &'a Graph,
    changed: Option<&BTreeSet<PathBuf>>,
) -> Result<Vec<SelectedStep<'a>>> {
    let mut selected = Vec::new();
    for row in table::rows()? {
        let files = graph.resolve(&row.inputs)?;
        let causes =
            changed.map(|all| Vec::from_iter(all.iter().filter(|file| files.contains(file))));
        let reason = match causes.as_deref() {
            None => "no --base".to_owned(),
            Some([]) => continue,
            Some([file]) => file.display().to_string(),
            Some([file, others @ ..]) => format!("{} and {} more", file.display(), others.len()),
        };
        selected.push(SelectedStep { row, files, reason });
    }
    selected.sort_by_key(|step| step.row.minutes);
    Ok(selected)
}

fn print_plan(
    selected: &[SelectedStep<'_>],
    history: &History,
    fingerprint: impl Fn(&SelectedStep<'_>) -> Result<Fingerprint>,
) -> Result<()> {
    let mut durations = Vec::new();
    let mut needed = Vec::new();
    for step in selected {
        let command = &step.row.command;
        if history.has_passed(command, fingerprint(step)?) {
            println!("{command:<31} has passed with these inputs");
            continue;
        }
        let duration = history.duration_of(&step.row);
        println!("{command:<31} {duration}  {}", step.reason);
        durations.push(duration.seconds);
        needed.extend(&step.row.tools);
    }
    let total = format_seconds(durations.iter().sum());
    println!("steps to run: {}, in about {total}", durations.len());
    let missing = tools::missing(&needed)?;
    if !missing.is_empty() {
        println!("some steps need `.ci/install {}`", missing.join(" "));
    }
    Ok(())
}

/// Runs each step that has not passed with its current inputs. Continues after a failure.
fn run_pending(
    selected: &[SelectedStep<'_>],
    history: &History,
    fingerprint: impl Fn(&SelectedStep<'_>) -> Result<Fingerprint>,
    mut run: impl FnMut(&Row) -> Result<()>,
) -> Result<()> {
    let mut failed = Vec::new();
    for (index, step) in selected.iter().enumerate() {
        let command = step.row.command.as_str();
        let inputs = fingerprint(step)?;
        if history.has_passed(command, inputs) {
            continue;
        }
        println!("\n== {command} (step {} of {})", index + 1, selected.len());
        if let Err(error) = history.record(command, Some(inputs), || run(&step.row)) {
            eprintln!("error: {error:#}");
            failed.push(command);
        }
    }
    ensure!(failed.is_empty(), "these steps failed: {}", failed.join(", "));
    println!("all selected steps have passed");
    Ok(())
}
