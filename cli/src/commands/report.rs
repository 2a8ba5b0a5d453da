//! `report`: draws pictures of results.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use clap::Args;
use seedbed_reports::{Plotted, plot, plots, results};
use seedbed_scenarios::format::FileKind;
use seedbed_scenarios::format::names::suggest;
use serde_json::{Value, json};

use crate::files::expect_kind;
use crate::{Console, Exit, Halt};

/// The arguments of `report`.
#[derive(Debug, Args)]
pub struct Arguments {
    /// Folders that `sweep --out` wrote, or results.jsonl or summary.json files. Several are drawn
    /// into the same pictures.
    #[arg(required = true, value_name = "PATH")]
    paths: Vec<PathBuf>,
    /// Writes every picture there: as SVG, as PNG, and its values as CSV.
    #[arg(long, value_name = "DIR", required = true)]
    plots: PathBuf,
    /// Draws only this scenario, named as in results. May be given several times.
    #[arg(long, value_name = "NAME")]
    scenario: Vec<String>,
    /// Writes into a folder that is not empty; files of the same names are replaced.
    #[arg(long)]
    overwrite: bool,
}

impl Arguments {
    pub fn execute(&self, console: &Console) -> Result<Exit, Halt> {
        let folder = &self.plots;
        let is_filled = fs::read_dir(folder).is_ok_and(|mut entries| entries.next().is_some());
        if is_filled && !self.overwrite {
            let message = format!(
                "`{}` is not empty: take another folder, or add --overwrite to replace what is \
                 there",
                folder.display()
            );
            return Err(Halt::new(Exit::CommandLine, message));
        }
        self.paths.iter().try_for_each(|path| expect_kind(path, FileKind::Results))?;
        let results = results::read(&self.paths)?;
        if results.groups.iter().all(|group| group.runs == 0) {
            return Err(Halt::new(Exit::NothingRan, "these results contain no runs"));
        }
        let names: BTreeSet<&str> =
            results.groups.iter().map(|group| group.scenario.as_str()).collect();
        if let Some(unknown) = self.scenario.iter().find(|name| !names.contains(name.as_str())) {
            let help = suggest(unknown, names).map(|help| format!(": {help}")).unwrap_or_default();
            let message = format!("there are no runs of `{unknown}` in these results{help}");
            return Err(Halt::new(Exit::CommandLine, message));
        }
        let (figures, hints) = plots::figures(&results, &self.scenario);
        fs::create_dir_all(folder).map_err(Halt::disk(folder))?;
        let written = figures.iter().map(|figure| plot(folder, figure));
        let written = written.collect::<io::Result<Vec<Plotted>>>();
        let written = written.map_err(|error| Halt::new(Exit::Internal, error))?;
        let plots = written.iter().map(|Plotted { name, title, files, is_empty }| {
            json!({ "name": name, "title": title, "files": files, "empty": is_empty })
        });
        console.print_result(
            || json!({ "plots": plots.collect::<Value>(), "hints": hints }),
            || written.iter().map(|one| line_of(folder, one)).collect(),
        );
        for hint in &hints {
            console.complain(&format!("hint: {hint}\n"));
        }
        Ok(Exit::Fine)
    }
}

fn line_of(folder: &Path, plotted: &Plotted) -> String {
    let endings = plotted.files.iter().filter_map(|file| file.extension()?.to_str());
    let endings = endings.collect::<Vec<&str>>().join(",");
    let path = folder.join(&plotted.name);
    let empty = if plotted.is_empty { " (nothing to draw)" } else { "" };
    format!("{}.{{{endings}}}  {}{empty}\n", path.display(), plotted.title)
}
