//! Writes the logs of one seed, which Maelstrom keeps for every test.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use clap::Args;
use seedbed_commands::{CommandError, Console, Testbed};
use seedbed_reports::align_columns;
use seedbed_scenarios::OutputFolder;
use seedbed_scenarios::load::Runner;
use seedbed_scenarios::load::Unit;
use seedbed_scenarios::run::TraceKind;
use seedbed_scenarios::run::{RunOptions, TraceLevel, TraceLine};
use seedbed_sim::{NodeId, OpId};

/// The options that also print parts of the logs.
#[derive(Debug, Args)]
pub(super) struct LogOptions {
    /// Prints the standard error of the nodes.
    #[arg(long)]
    log_stderr: bool,
    /// Prints each message when it is sent.
    #[arg(long)]
    log_net_send: bool,
    /// Prints each message when it is received.
    #[arg(long)]
    log_net_recv: bool,
}

impl LogOptions {
    /// Repeats a run with a trace, and writes `node-logs/`, `messages.log` and `history.jsonl`.
    /// Returns a table of the outcomes of each type of request.
    pub(super) fn write(
        &self,
        testbed: &Testbed,
        console: &Console,
        unit: &Unit,
        seed: u64,
        folder: &OutputFolder,
    ) -> Result<String, CommandError> {
        let options =
            RunOptions { trace: TraceLevel::Full, history: true, ..RunOptions::default() };
        let output = testbed.run(unit, seed, &options);
        let lines = output.recording.map(|recording| recording.lines).unwrap_or_default();
        let mut node_logs: BTreeMap<String, String> = BTreeMap::new();
        let mut messages = String::new();
        for line in &lines {
            let host = line.host.map(|host| node_id(unit, host)).unwrap_or_default();
            let peer = line.peer.map(|peer| node_id(unit, peer)).unwrap_or_default();
            let (time, text) = (format!("{:.6}s", line.time_ns as f64 / 1e9), &line.text);
            let (is_printed, entry) = match line.what {
                TraceKind::Log => {
                    let _ = writeln!(node_logs.entry(host.clone()).or_default(), "{time} {text}");
                    (self.log_stderr, format!("{time} {host} {text}\n"))
                }
                TraceKind::Sent => {
                    (self.log_net_send, format!("{time} {host} sends to {peer}: {text}\n"))
                }
                TraceKind::Handled => {
                    (self.log_net_recv, format!("{time} {host} gets from {peer}: {text}\n"))
                }
                TraceKind::Dropped => {
                    (false, format!("{time} lost between {peer} and {host}: {text}\n"))
                }
                _ => continue,
            };
            if is_printed {
                console.print_stderr(&entry);
            }
            if line.what != TraceKind::Log {
                messages += &entry;
            }
        }
        for (node, log) in node_logs {
            folder.file(format!("node-logs/{node}.log")).write(log)?;
        }
        folder.file("messages.log").write(messages)?;
        folder.file("history.jsonl").write(output.history.unwrap_or_default())?;
        Ok(count_requests(&lines))
    }
}

/// The name by which the programs know a host.
fn node_id(unit: &Unit, host: NodeId) -> String {
    let nodes = unit.json["nodes"]["node"].as_u64().unwrap_or_default();
    let number = host.index() as u64 + 1;
    match host.is_client() {
        false if number > nodes => "services".to_owned(),
        false if number == nodes && unit.json["params"]["first_id"] != 1 => "n0".to_owned(),
        _ => host.to_string(),
    }
}

fn count_requests(lines: &[TraceLine]) -> String {
    const OUTCOMES: [&str; 3] = ["ok", "fail", "info"];
    let mut types: BTreeMap<OpId, &str> = BTreeMap::new();
    let mut counts: BTreeMap<&str, [u64; 3]> = BTreeMap::new();
    for line in lines {
        let Some(operation) = line.operation else { continue };
        if line.what == TraceKind::Invoke {
            // The text is the type, and then the arguments.
            types.insert(operation, line.text.split(' ').next().unwrap_or_default());
        } else if line.what == TraceKind::Ended {
            let is_outcome = |outcome: &&str| line.kind.as_deref() == Some(outcome);
            let Some(index) = OUTCOMES.iter().position(is_outcome) else { continue };
            let kind = types.remove(&operation).unwrap_or_default();
            counts.entry(kind).or_default()[index] += 1;
        }
    }
    let row = |(kind, counts): (&str, [u64; 3])| {
        let cells =
            counts.iter().zip(OUTCOMES).map(|(count, outcome)| format!("{count} {outcome}"));
        [kind.to_owned()].into_iter().chain(cells).collect()
    };
    let rows: Vec<Vec<String>> = counts.into_iter().map(row).collect();
    align_columns(&rows).into_iter().map(|line| format!("    {line}\n")).collect()
}
