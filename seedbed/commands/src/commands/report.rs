//! `report`: draws a failure or the results of sweeps.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use clap::{ArgGroup, Args};
use seedbed_reports::failure::{page, picture};
use seedbed_reports::plots::StudyTable;
use seedbed_reports::{PlotFiles, plot, plot_panels, plots, results};
use seedbed_scenarios::format::FileKind;
use seedbed_scenarios::format::names::suggest;
use seedbed_scenarios::sweep::{Overview, recount};
use serde_json::{Value, json};

use super::replay::read_failure;
use crate::files::{expect_kind, write_file};
use crate::pages::explain_runs;
use crate::{CommandError, Console, Exit, Testbed, sweep_page};

/// The arguments of `report`.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("output").required(true).multiple(true)))]
pub struct ReportArgs {
    /// One failure file, or the results of sweeps. A result is a `sweep --out` folder, a
    /// results.jsonl or a summary.json. Several results share the same plots.
    #[arg(required = true, value_name = "PATH")]
    paths: Vec<PathBuf>,
    /// Writes the failure or the results as a self-contained HTML page.
    #[arg(long, value_name = "FILE", group = "output")]
    html: Option<PathBuf>,
    /// Writes a picture of the events that led to the violation.
    #[arg(long, value_name = "FILE", group = "output", conflicts_with = "plots")]
    svg: Option<PathBuf>,
    /// Writes each plot to this folder as SVG and PNG, and its values as CSV. Skips a plot that
    /// would be empty or flat, and says so.
    #[arg(long, value_name = "DIR", group = "output")]
    plots: Option<PathBuf>,
    /// Plots only the scenario with this name. Can be repeated.
    #[arg(long, value_name = "NAME")]
    scenario: Vec<String>,
    /// With --plots: allows a non-empty folder, and replaces files with the same names.
    #[arg(long)]
    overwrite: bool,
}

impl ReportArgs {
    pub fn execute(&self, testbed: &Testbed, console: &Console) -> Result<Exit, CommandError> {
        for (file, ending) in [(&self.html, "html"), (&self.svg, "svg")] {
            // Checking the extension also prevents overwriting an input file by mistake.
            if let Some(file) = file
                && file
                    .extension()
                    .is_some_and(|extension| extension != ending && extension != "htm")
            {
                let message =
                    format!("--{ending} {}: the name must end in .{ending}", file.display());
                return Err(CommandError::new(Exit::CommandLine, message));
            }
        }
        let is_failure = |path: &PathBuf| FileKind::of_file(path) == Some(FileKind::Failure);
        if self.svg.is_none() && !self.paths.iter().any(is_failure) {
            return self.report_results(console);
        }
        let problem = match &self.paths[..] {
            _ if self.plots.is_some() || !self.scenario.is_empty() => {
                "--plots and --scenario need results; for a failure use --html or --svg"
            }
            [path] if path.is_dir() => {
                "--svg needs a failure file; for results use --html or --plots"
            }
            [path] => return self.report_failure(testbed, console, path),
            _ => "a page or picture shows one failure: give exactly one failure file",
        };
        Err(CommandError::new(Exit::CommandLine, problem))
    }

    fn report_failure(
        &self,
        testbed: &Testbed,
        console: &Console,
        path: &Path,
    ) -> Result<Exit, CommandError> {
        let mut failure =
            read_failure(testbed, path, "run it, then report the resulting failure file")?;
        failure.scenario = Value::clone(&testbed.unit_of_failure(path, &failure)?.json);
        let runs = explain_runs(testbed, &console.portable_program, path, &failure)?;
        if runs.last().is_some_and(|run| run.explained.output.record.digest != failure.digest) {
            console.print_stderr("warning: this build makes a different run, which fails too\n");
        }
        if let Some(file) = &self.html {
            write_file(file, page(&runs).as_bytes())?;
        }
        if let Some(file) = &self.svg {
            write_file(file, picture(&runs[0].explained).as_bytes())?;
        }
        let files = self.html.iter().chain(&self.svg).map(|file| format!("{}\n", file.display()));
        console.print_result(|| json!({ "html": self.html, "svg": self.svg }), || files.collect());
        Ok(Exit::Success)
    }

    fn report_results(&self, console: &Console) -> Result<Exit, CommandError> {
        if let Some(folder) = self.plots.as_ref().filter(|_| !self.overwrite)
            && fs::read_dir(folder).is_ok_and(|mut entries| entries.next().is_some())
        {
            let message = format!(
                "`{}` is not empty: choose another folder, or add --overwrite",
                folder.display()
            );
            return Err(CommandError::new(Exit::CommandLine, message));
        }
        self.paths.iter().try_for_each(|path| expect_kind(path, FileKind::Results))?;
        let results = results::read(&self.paths)?;
        if results.groups.iter().all(|group| group.spread.runs == 0) {
            return Err(CommandError::new(Exit::NothingRan, "these results contain no runs"));
        }
        let names: BTreeSet<&str> =
            results.groups.iter().map(|group| group.spread.scenario.as_str()).collect();
        if let Some(unknown) = self.scenario.iter().find(|name| !names.contains(name.as_str())) {
            let help = suggest(unknown, names).map(|help| format!(": {help}")).unwrap_or_default();
            let message = format!("there are no runs of `{unknown}` in these results{help}");
            return Err(CommandError::new(Exit::CommandLine, message));
        }
        if let Some(file) = &self.html {
            self.write_page(console, file, &results)?;
        }
        let page: String = self.html.iter().map(|file| format!("{}\n", file.display())).collect();
        let Some(folder) = &self.plots else {
            console.print_result(|| json!({ "html": self.html }), || page);
            return Ok(Exit::Success);
        };
        let (figures, hints) = plots::figures(&results, &self.scenario);
        fs::create_dir_all(folder).map_err(CommandError::disk(folder))?;
        let pictures = plots::pictures(&results, &self.scenario);
        let pictures = pictures.iter().map(|(name, panels)| plot_panels(folder, name, panels));
        let written = pictures.chain(figures.iter().map(|figure| plot(folder, figure)));
        let written = written.collect::<io::Result<Vec<PlotFiles>>>();
        let written = written.map_err(|error| CommandError::new(Exit::Internal, error))?;
        let plots = written.iter().map(|PlotFiles { name, title, files, sentence }| {
            let is_empty = sentence.is_some();
            json!({
                "name": name, "title": title, "files": files, "empty": is_empty,
                "sentence": sentence,
            })
        });
        let plots = plots.collect::<Value>();
        let tables: Vec<String> =
            plots::tables(&results, &self.scenario).iter().map(StudyTable::to_markdown).collect();
        console.print_result(
            || json!({ "html": self.html, "plots": plots, "tables": tables, "hints": hints }),
            || {
                let start = sweep_page::describe_study(&results, &self.scenario) + &page;
                written.iter().fold(start, |text, one| text + &line_of(folder, one))
            },
        );
        for hint in &hints {
            console.print_stderr(&format!("hint: {hint}\n"));
        }
        Ok(Exit::Success)
    }

    fn write_page(
        &self,
        console: &Console,
        file: &Path,
        results: &results::Results,
    ) -> Result<(), CommandError> {
        let mut counted = Vec::new();
        for source in &results.sources {
            counted.push(if source.is_summary { None } else { Some(recount(&source.file)?) });
        }
        let overviews = counted.iter().map(|counted| {
            counted.as_ref().map(|(tallies, verdicts)| Overview { tallies, verdicts })
        });
        sweep_page::write(console, file, results, &overviews.collect::<Vec<_>>(), &self.scenario)
    }
}

fn line_of(folder: &Path, plotted: &PlotFiles) -> String {
    let endings = plotted.files.iter().filter_map(|file| file.extension()?.to_str());
    let path = folder.join(&plotted.name);
    let files = match &endings.collect::<Vec<&str>>()[..] {
        [] => "no plot".to_owned(),
        [ending] => format!("{}.{ending}", path.display()),
        endings => format!("{}.{{{}}}", path.display(), endings.join(",")),
    };
    let sentence = plotted.sentence.as_ref().map(|sentence| format!(" ({sentence})"));
    format!("{files}  {}{}\n", plotted.title, sentence.unwrap_or_default())
}
