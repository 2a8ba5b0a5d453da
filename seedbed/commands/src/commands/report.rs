//! `report`: draws one run or the results of sweeps.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::io;
use std::path::{Path, PathBuf};

use clap::Args;
use seedbed_reports::failure::{PageRun, page, picture};
use seedbed_reports::plots::StudyTable;
use seedbed_reports::{PlotFiles, plot, plot_panels, plots, results};
use seedbed_scenarios::OutputFolder;
use seedbed_scenarios::failure::TraceFile;
use seedbed_scenarios::format::FileKind;
use seedbed_scenarios::format::names::suggest;
use seedbed_scenarios::load::Runner;
use seedbed_scenarios::run::{RunDigest, RunOptions};
use seedbed_scenarios::sweep::{SweepReport, holds_results};
use serde_json::{Value, json};

use crate::files::{expect_kind, read_results, write_file};
use crate::flags::test_failure::trace_beside;
use crate::flags::{
    DESTINATIONS, NamedRun, OUTPUT, OutputFlags, RunFlags, StoredFailure, with_note,
};
use crate::pages::{explain_runs, trace_outline, write_timeline};
use crate::sweeps::page as sweep_page;
use crate::{CommandError, Console, Exit, Testbed, filters};

/// The arguments of `report`.
#[derive(Debug, Args)]
#[command(mut_group(DESTINATIONS, |group| group.required(true)))]
#[command(mut_arg(
    "out",
    with_note(
        "Works like --html for `NAME.html`, like --svg for `NAME.svg`, and otherwise like --plots"
    )
))]
pub struct ReportArgs {
    /// A failure file, scenario or test trace, or the results of one or more sweeps (a `sweep
    /// --out` folder, results.jsonl or summary.json). Several results are drawn in the same plots.
    #[arg(required_unless_present = "protocol", value_name = "PATH")]
    paths: Vec<PathBuf>,
    /// Plots only the scenario with this name. Can be repeated.
    #[arg(long, value_name = "NAME")]
    scenario: Vec<String>,
    #[command(flatten)]
    pub(super) run: RunFlags,
    #[command(flatten)]
    files: ReportFiles,
    #[command(flatten)]
    output: OutputFlags,
}

/// The places to which `report` writes.
#[derive(Clone, Debug, Args)]
#[group(conflicts_with = "out")]
struct ReportFiles {
    /// Writes the run or the results as a self-contained HTML page.
    #[arg(long, value_name = "FILE", group = DESTINATIONS, help_heading = OUTPUT)]
    html: Option<PathBuf>,
    /// Writes a picture of the events that led to the violation.
    #[arg(long, value_name = "FILE", group = DESTINATIONS, help_heading = OUTPUT)]
    svg: Option<PathBuf>,
    /// Writes each plot to this folder as SVG and PNG, with its values as CSV. Empty or flat plots
    /// are skipped. For a single run, the plot is its timeline.
    #[arg(long, value_name = "DIR", group = DESTINATIONS, help_heading = OUTPUT)]
    plots: Option<PathBuf>,
}

impl ReportArgs {
    pub fn execute(&self, testbed: &Testbed, console: &Console) -> Result<Exit, CommandError> {
        let files = self.claim_files()?;
        let names_run = |path: &PathBuf| {
            let found = testbed.locate(path).ok().filter(|found| !testbed.is_folder(found));
            let kind = found.and_then(|found| testbed.kind_of(&found));
            matches!(kind, Some(FileKind::Failure | FileKind::Scenario | FileKind::Trace))
        };
        if files.svg.is_none() && !self.run.is_used() && !self.paths.iter().any(names_run) {
            return self.report_results(console, &files);
        }
        let has_results = self
            .paths
            .iter()
            .any(|path| holds_results(path) || FileKind::of_file(path) == Some(FileKind::Results));
        let problem = if has_results && self.run.is_used() {
            "--seed, --protocol, --program and --set need a scenario: omit them for results"
        } else if has_results && files.svg.is_some() {
            "one .svg file needs a failure; for results use --html or --plots"
        } else if !self.scenario.is_empty() {
            "--scenario needs the results of a sweep: omit it for one run"
        } else {
            return self.report_run(testbed, console, &files);
        };
        Err(CommandError::usage(problem))
    }

    /// Resolves `--out`, and checks that the command may write to each place.
    fn claim_files(&self) -> Result<ReportFiles, CommandError> {
        let mut files = self.files.clone();
        if let Some(out) = &self.output.out {
            let place = match out.extension().and_then(OsStr::to_str) {
                Some("html" | "htm") => &mut files.html,
                Some("svg") => &mut files.svg,
                Some(ending @ ("png" | "pdf" | "jpg" | "csv" | "json" | "txt")) => {
                    let fix = "name a .html or .svg file, or a folder for plots";
                    return Err(CommandError::usage(format!(
                        "cannot write one .{ending} file: {fix}"
                    )));
                }
                _ => &mut files.plots,
            };
            *place = Some(out.clone());
        }
        for (file, ending) in [(&files.html, "html"), (&files.svg, "svg")] {
            // Checking the extension also prevents overwriting an input file by mistake.
            if let Some(file) = file
                && file
                    .extension()
                    .is_some_and(|extension| extension != ending && extension != "htm")
            {
                let message =
                    format!("--{ending} {}: the name must end in .{ending}", file.display());
                return Err(CommandError::usage(message));
            }
        }
        self.output.claim_files(files.html.iter().chain(&files.svg))?;
        if let Some(folder) = &files.plots {
            self.output.claim_folder(folder)?;
        }
        Ok(files)
    }

    fn load_runs(
        &self,
        testbed: &Testbed,
        console: &Console,
    ) -> Result<Vec<PageRun>, CommandError> {
        if let [path] = &self.paths[..]
            && !self.run.is_used()
            && let path = &trace_beside(testbed, path).unwrap_or_else(|| path.clone())
            && testbed.kind_of(path) == Some(FileKind::Trace)
        {
            let trace = TraceFile::read(path).map_err(|why| CommandError::bad_file(path, why))?;
            return Ok(vec![trace.into()]);
        }
        let named = self.run.load_all(testbed, console, &self.paths, FileKind::Failure)?;
        page_runs(testbed, console, NamedRun::only(named)?)
    }

    fn report_run(
        &self,
        testbed: &Testbed,
        console: &Console,
        files: &ReportFiles,
    ) -> Result<Exit, CommandError> {
        let runs = self.load_runs(testbed, console)?;
        if let Some(file) = &files.html {
            write_file(file, page(&runs).as_bytes())?;
        }
        if let Some(file) = &files.svg {
            write_file(file, picture(&runs[0].explained).as_bytes())?;
        }
        let lines = files.html.iter().chain(&files.svg).map(|file| format!("{}\n", file.display()));
        let mut text: String = lines.collect();
        let mut json = json!({ "html": files.html, "svg": files.svg });
        if let Some(folder) = &files.plots {
            let timeline = write_timeline(&OutputFolder::typed(folder).lock()?, &runs[0])?;
            text += &line_of(folder, &timeline);
            json["timeline"] = json!(timeline.files);
        }
        console.print_result(|| json, || text);
        Ok(Exit::Success)
    }

    fn report_results(&self, console: &Console, files: &ReportFiles) -> Result<Exit, CommandError> {
        if let Some(folder) =
            self.paths.iter().find(|path| path.join("run.json").is_file() && !holds_results(path))
        {
            return Err(CommandError::usage(format!(
                "{} holds one run, and already has its page\n  \
                 help: to draw it again, name its scenario with --seed, or its failure file",
                folder.display()
            )));
        }
        self.paths.iter().try_for_each(|path| expect_kind(path, FileKind::Results))?;
        let results = read_results(&self.paths)?;
        if results.groups.iter().all(|group| group.spread.runs == 0) {
            return Err(CommandError::new(Exit::NothingRan, "these results contain no runs"));
        }
        let names: BTreeSet<&str> =
            results.groups.iter().map(|group| group.spread.scenario.as_str()).collect();
        if let Some(unknown) = self.scenario.iter().find(|name| !names.contains(name.as_str())) {
            let help = suggest(unknown, names).map(|help| format!(": {help}")).unwrap_or_default();
            let message = format!("there are no runs of `{unknown}` in these results{help}");
            return Err(CommandError::usage(message));
        }
        if let Some(file) = &files.html {
            self.write_page(console, file, &results)?;
        }
        let page: String = files.html.iter().map(|file| format!("{}\n", file.display())).collect();
        let Some(folder) = &files.plots else {
            console.print_result(|| json!({ "html": files.html }), || page);
            return Ok(Exit::Success);
        };
        let (figures, hints) = plots::figures(&results, &self.scenario);
        let folder = &OutputFolder::typed(folder).lock()?;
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
            || json!({ "html": files.html, "plots": plots, "tables": tables, "hints": hints }),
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
        let mut reports = Vec::new();
        for source in &results.sources {
            reports.push(if source.is_summary {
                None
            } else {
                Some(SweepReport::read(&source.file)?)
            });
        }
        let reports = Vec::from_iter(reports.iter().map(Option::as_ref));
        let html = sweep_page::draw(console, file, results, &reports, &self.scenario)?;
        write_file(file, html.as_bytes())
    }
}

/// The explanation of a failure, or the first steps of any other run.
fn page_runs(
    testbed: &Testbed,
    console: &Console,
    run: NamedRun,
) -> Result<Vec<PageRun>, CommandError> {
    if run.stored.is_none() {
        let record = testbed.run(&run.unit, run.seed, &RunOptions::default()).record;
        filters::require_working_filters(&record)?;
        // A run that could not start has no trace.
        if !record.is_kept() && record.digest != RunDigest::ABORTED {
            return Ok(vec![trace_outline(testbed, &run.unit, run.seed)]);
        }
    }
    let StoredFailure { path, failure } = run.into_failure(testbed, console)?;
    let runs = explain_runs(testbed, &console.portable_program, &path, &failure)?;
    if runs.last().is_some_and(|run| run.explained.output.record.digest != failure.digest) {
        console.print_stderr("warning: this build makes a different run, which fails too\n");
    }
    Ok(runs)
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
