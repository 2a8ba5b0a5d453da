//! Measures how many seeds it takes to find each planted bug, and writes a page such as
//! `docs/reference/raft-bugs.md`. `subject.rs` lists the pages.
//!
//! ```console
//! $ cargo xtask planted-bugs raft
//! ```
//!
//! Each result is appended to the page's `.jsonl` file immediately, so an interrupted measurement
//! can resume. Budgets count seeds, not time, so a build gives the same page on any machine.

use anyhow::{Error, Result};
use clap::Args;
use seedbed_scenarios::Registry;

mod page;
mod results;
mod subject;
mod task;

use super::reference;
use crate::parallel::on_all_cores;
use results::Results;
use subject::{SUBJECTS, Subject};
use task::{ScenarioKind, Task};

#[derive(Args)]
pub struct PlantedBugsArgs {
    /// The page, such as `raft`. Without options, measures its missing and outdated results.
    #[arg(value_parser = subject_named)]
    subject: &'static Subject,
    /// Measures only these bugs, even if their results are up to date.
    #[arg(long, value_delimiter = ',', value_name = "BUGS")]
    only: Option<Vec<String>>,
    /// Measures without the early-warning invariants.
    #[arg(long)]
    without_early: bool,
    /// Writes the page from the stored results, without measuring.
    #[arg(long)]
    page: bool,
}

fn subject_named(name: &str) -> Result<&'static Subject, String> {
    let known = SUBJECTS.map(|subject| subject.name).join(", ");
    SUBJECTS.iter().find(|subject| subject.name == name).ok_or(format!("use one of {known}"))
}

/// Writes all pages. Measures the missing and outdated results only if `should_measure` is set.
pub fn rewrite_all(should_measure: bool) -> Result<()> {
    for subject in &SUBJECTS {
        PlantedBugsArgs { subject, only: None, without_early: false, page: !should_measure }
            .run()?;
    }
    Ok(())
}

impl PlantedBugsArgs {
    pub fn run(&self) -> Result<()> {
        let (registry, subject) = (crate::registry(), self.subject);
        let results = measure(self, &registry).map_err(Error::msg)?;
        let text = page::page(subject, &subject.bugs(&registry), &results);
        Ok(std::fs::write(reference(&format!("{}.md", subject.page())), text)?)
    }

    /// The selected tasks, in page order.
    fn tasks(&self, registry: &Registry) -> Result<Vec<Task>, String> {
        let bugs = self.subject.bugs(registry);
        let is_known = |name: &&String| bugs.iter().any(|bug| bug.name() == **name);
        if let Some(name) = self.only.iter().flatten().find(|name| !is_known(name)) {
            return Err(format!("unknown bug `{name}`"));
        }
        let is_wanted = |name: &str| {
            !self.page
                && self.only.as_ref().is_none_or(|only| only.iter().any(|other| other == name))
        };
        let wanted = bugs.iter().filter(|bug| is_wanted(&bug.name()));
        let ways: &[ScenarioKind] =
            if self.without_early { &ScenarioKind::WITHOUT_EARLY } else { &ScenarioKind::ALL };
        let pairs = wanted.flat_map(|bug| ways.iter().map(move |way| (bug, *way)));
        let task = |(bug, way)| Task::new(registry, self.subject, bug, way, self.without_early);
        pairs.map(task).collect()
    }
}

fn measure(args: &PlantedBugsArgs, registry: &Registry) -> Result<Results, String> {
    let mut results = Results::read(&reference(&format!("{}.jsonl", args.subject.page())))?;
    let tasks = args.tasks(registry)?;
    let is_due = |task: &Task| {
        let known = results.of(&task.bug, task.way, task.without_early);
        args.only.is_some() || known.is_none_or(|known| !task.is_current(known))
    };
    let due: Vec<Task> = tasks.into_iter().filter(is_due).collect();
    let mut done = 0;
    on_all_cores(&due, Task::measure, |_, measured| {
        done += 1;
        eprintln!("{done} of {}: {measured}", due.len());
        results.add(measured);
    });
    results.compact(&args.subject.bugs(registry));
    Ok(results)
}
