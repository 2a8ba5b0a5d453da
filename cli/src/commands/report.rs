//! `report`: plots results.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use clap::Args;
use seedbed_reports::{PlotFiles, plot, plots, results};
use seedbed_scenarios::format::FileKind;
use seedbed_scenarios::format::names::suggest;
use serde_json::{Value, json};

use crate::files::expect_kind;
use crate::{CommandError, Console, Exit};

/// The arguments of `report`.
#[derive(Debug, Args)]
pub struct ReportArgs {
    /// Output folders of `sweep --out`, or results.jsonl or summary.json files. Several results
    /// share the same plots.
    #[arg(required = true, value_name = "PATH")]
    paths: Vec<PathBuf>,
    /// Writes each plot to this folder as SVG and PNG, and its values as CSV.
    #[arg(long, value_name = "DIR", required = true)]
    plots: PathBuf,
    /// Plots only the scenario with this name. Can be repeated.
    #[arg(long, value_name = "NAME")]
    scenario: Vec<String>,
    /// Allows a non-empty folder, and replaces files with the same names.
    #[arg(long)]
    overwrite: bool,
}

impl ReportArgs {
    pub fn execute(&self, console: &Console) -> Result<Exit, CommandError> {
        let folder = &self.plots;
        let is_filled = fs::read_dir(folder).is_ok_and(|mut entries| entries.next().is_some());
        if is_filled && !self.overwrite {
            let message = format!(
                "`{}` is not empty: choose another folder, or add --overwrite",
                folder.display()
            );
            return Err(CommandError::new(Exit::CommandLine, message));
        }
        self.paths.iter().try_for_each(|path| expect_kind(path, FileKind::Results))?;
        let results = results::read(&self.paths)?;
        if results.groups.iter().all(|group| group.runs == 0) {
            return Err(CommandError::new(Exit::NothingRan, "these results contain no runs"));
        }
        let names: BTreeSet<&str> =
            results.groups.iter().map(|group| group.scenario.as_str()).collect();
        if let Some(unknown) = self.scenario.iter().find(|name| !names.contains(name.as_str())) {
            let help = suggest(unknown, names).map(|help| format!(": {help}")).unwrap_or_default();
            let message = format!("there are no runs of `{unknown}` in these results{help}");
            return Err(CommandError::new(Exit::CommandLine, message));
        }
        let (figures, hints) = plots::figures(&results, &self.scenario);
        fs::create_dir_all(folder).map_err(CommandError::disk(folder))?;
        let written = figures.iter().map(|figure| plot(folder, figure));
        let written = written.collect::<io::Result<Vec<PlotFiles>>>();
        let written = written.map_err(|error| CommandError::new(Exit::Internal, error))?;
        let plots = written.iter().map(|PlotFiles { name, title, files, is_empty }| {
            json!({ "name": name, "title": title, "files": files, "empty": is_empty })
        });
        console.print_result(
            || json!({ "plots": plots.collect::<Value>(), "hints": hints }),
            || written.iter().map(|one| line_of(folder, one)).collect(),
        );
        for hint in &hints {
            console.print_stderr(&format!("hint: {hint}\n"));
        }
        Ok(Exit::Success)
    }
}

fn line_of(folder: &Path, plotted: &PlotFiles) -> String {
    let endings = plotted.files.iter().filter_map(|file| file.extension()?.to_str());
    let endings = endings.collect::<Vec<&str>>().join(",");
    let path = folder.join(&plotted.name);
    let empty = if plotted.is_empty { " (nothing to plot)" } else { "" };
    format!("{}.{{{endings}}}  {}{empty}\n", path.display(), plotted.title)
}
