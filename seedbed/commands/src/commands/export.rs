//! `export`: writes a run in the format of another tool.

use clap::{Args, ValueEnum};
use seedbed_reports::export::{mermaid, perfetto, shiviz};
use seedbed_scenarios::failure::explain::{
    Effort, EventGraph, Explanation, LineKind, explain_within,
};
use seedbed_scenarios::failure::replay::run_with_digests;
use seedbed_scenarios::load::Runner;
use seedbed_scenarios::run::{RUN_PANICKED, RunOptions, TraceLevel, TraceWindow};

use crate::files::write_file;
use crate::flags::{NamedRun, OneRunArgs, OutputFlags, with_note};
use crate::text::describe_other_result;
use crate::{CommandError, Console, Exit, Testbed};

/// The arguments of `export`.
#[derive(Debug, Args)]
#[command(mut_arg("out", with_note("PATH is a file. Defaults to stdout")))]
pub struct ExportArgs {
    #[command(flatten)]
    pub(super) run: OneRunArgs,
    /// The format to write.
    #[arg(long, value_enum, value_name = "FORMAT")]
    to: ExportFormat,
    #[command(flatten)]
    output: OutputFlags,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum ExportFormat {
    /// A timeline for ui.perfetto.dev, as Chrome trace JSON.
    Perfetto,
    /// A log with vector clocks.
    Shiviz,
    /// A sequence diagram of the key events that `explain` shows.
    Mermaid,
    /// The trace that `run --trace` writes.
    Jsonl,
    /// The logs of all hosts and the faults, as text in chronological order.
    Log,
    /// Like `log`, but also with what programs send over sockets. For the messages of a built-in
    /// protocol, use `jsonl` or `perfetto`.
    Traffic,
}

/// A trace of more events would need several gigabytes.
const EVENTS_MAX: u64 = 1_000_000;

impl ExportArgs {
    pub fn execute(&self, testbed: &Testbed, console: &Console) -> Result<Exit, CommandError> {
        self.output.claim_files(&self.output.out)?;
        let NamedRun { unit, seed, .. } = self.run.load(testbed, console)?;
        let plain = run_with_digests(testbed, &unit, seed);
        if plain.record.is_cut_short() {
            console.print_stderr(&format!("warning: {}\n", describe_other_result(&plain.record)));
        }
        let events = plain.record.events;
        let window = TraceWindow::of(&plain, unit.scenario.nodes.count());
        let window = window.map(TraceWindow::without_omissions);
        // ShiViz stores a vector clock with each event, so more hosts mean a lower event limit.
        let is_shiviz = matches!(self.to, ExportFormat::Shiviz);
        let events_max =
            EVENTS_MAX / if is_shiviz { unit.scenario.nodes.count().div_ceil(50) } else { 1 };
        if events > events_max {
            let message = format!(
                "the run has {events} events, and this export takes at most {events_max}: shrink \
                 the failure, or use `run --until TIME --trace FILE`"
            );
            return Err(CommandError::usage(message));
        }
        let trace = |states| {
            let options = RunOptions { trace: TraceLevel::Full, states, ..RunOptions::default() };
            let output = testbed.run(&unit, seed, &options);
            if output.record.violates(RUN_PANICKED) {
                let message = output.record.message.unwrap_or_default();
                return Err(CommandError::new(Exit::Violated, format!("no trace: {message}")));
            }
            Ok(output)
        };
        let convert = |write: fn(&EventGraph, Option<&Explanation>) -> String| {
            if let Some(window) = &window
                && let Some(explained) =
                    explain_within(testbed, &unit, seed, window, Effort::Thorough)
            {
                return Ok(write(&explained.graph, Some(&explained.explanation)));
            }
            trace(0..0).map(|output| write(&EventGraph::new(&output, &unit.scenario.nodes), None))
        };
        let text = match self.to {
            ExportFormat::Perfetto => convert(perfetto)?,
            ExportFormat::Shiviz => convert(shiviz)?,
            ExportFormat::Mermaid => convert(mermaid)?,
            ExportFormat::Log | ExportFormat::Traffic => {
                let graph = EventGraph::new(&trace(0..0)?, &unit.scenario.nodes);
                merged_log(&graph, matches!(self.to, ExportFormat::Traffic))
            }
            ExportFormat::Jsonl => {
                trace(0..u64::MAX)?.recording.unwrap_or_default().to_json_lines()
            }
        };
        match &self.output.out {
            Some(path) => write_file(path, text.as_bytes())?,
            None => console.print(&text),
        }
        Ok(Exit::Success)
    }
}

fn merged_log(graph: &EventGraph, has_traffic: bool) -> String {
    let mut lines = graph.merged_log(None);
    lines.retain(|line| has_traffic || line.kind != LineKind::Traffic);
    graph.format_log(&lines).into_iter().map(|line| line + "\n").collect()
}
