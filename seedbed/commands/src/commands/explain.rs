//! `explain`: shows what led to a violation.

use clap::Args;
use seedbed_scenarios::failure::explain::{ExplainedRun, ExplainedStep, explain};
use seedbed_scenarios::format::Nodes;
use seedbed_scenarios::load::Runner;
use seedbed_scenarios::run::{RUN_PANICKED, RunOptions, RunOutput};
use seedbed_scenarios::util::text::{abridge_values, count_of};
use serde_json::{Value, json};

use super::run::exit_of;
use crate::excerpt::last_log_lines;
use crate::flags::test_failure::TestErrand;
use crate::flags::{NamedRun, OneRunArgs, VerboseFlag, with_note};
use crate::reruns::Reruns;
use crate::text::{describe_other_result, indented, seconds};
use crate::{CommandError, Console, Exit, Testbed};

/// The arguments of `explain`.
#[derive(Debug, Args)]
#[command(mut_arg(
    "verbose",
    with_note("It adds the events that contributed less directly to the failure")
))]
pub struct ExplainArgs {
    #[command(flatten)]
    pub(super) run: OneRunArgs,
    #[command(flatten)]
    verbose: VerboseFlag,
}

impl ExplainArgs {
    pub fn execute(&self, testbed: &Testbed, console: &Console) -> Result<Exit, CommandError> {
        self.verbose.check(console)?;
        self.run.refer_to_test(testbed, TestErrand::Explain)?;
        let NamedRun { unit, seed, stored, .. } = self.run.load(testbed, console)?;
        let explained = explain(&Reruns::new(testbed, console, "explaining"), &unit, seed);
        let Some(explained) = explained else {
            let record = testbed.run(&unit, seed, &RunOptions::default()).record;
            if record.violates(RUN_PANICKED) {
                let message = record.message.unwrap_or_default();
                console.print_aside(&format!(
                    "{message}\nSet RUST_BACKTRACE=1 to see the backtrace.\n"
                ));
                return Ok(Exit::Violated);
            }
            console.print(&format!("{}\n", describe_other_result(&record)));
            return Ok(Exit::Unknown);
        };
        if stored.is_some_and(|stored| stored.failure.digest != explained.output.record.digest) {
            console.print_stderr("warning: this run differs from the file; `replay` says why\n");
        }
        let text = || describe(&explained, &unit.scenario.nodes, console, self.verbose.is_set);
        console.print_result(|| to_json(&explained), text);
        Ok(exit_of(explained.output.record.verdict))
    }
}

fn to_json(explained: &ExplainedRun) -> Value {
    let ExplainedRun { output: RunOutput { record, .. }, graph, explanation, .. } = explained;
    let to_json = |step: &ExplainedStep| {
        let event = (!step.is_fault).then(|| graph.events[step.event].number);
        json!({
            "event": event, "time_ns": step.time_ns,
            "host": graph.lanes[step.lane].name, "text": step.text, "details": step.details,
            "check_fails": step.is_violation, "likely_cause": step.is_likely_cause,
        })
    };
    json!({
        "property": record.property,
        "message": record.message,
        "damage": explanation.damage,
        "how": explanation.how,
        "explanation": explanation.steps.iter().map(to_json).collect::<Value>(),
        "folded": explanation.folded.iter().map(to_json).collect::<Value>(),
        "script": explanation.script,
        "state": explanation.state,
        "without": explained.without,
    })
}

fn describe(
    explained: &ExplainedRun,
    nodes: &Nodes,
    console: &Console,
    is_verbose: bool,
) -> String {
    let ExplainedRun { output: RunOutput { record, .. }, graph, explanation, .. } = explained;
    let property = console.red(record.property.as_deref().unwrap_or_default());
    let message = abridge_values(record.message.as_deref().unwrap_or_default());
    let what = if record.is_too_slow() { "stalled".to_owned() } else { property + " violated" };
    let mut text = indented(&explanation.damage.join("\n"), 0);
    text += &format!("{what} at {}: {}\n", seconds(explanation.time_ns), explanation.title);
    text.extend(message.lines().skip(1).map(|line| format!("{line}\n")));
    text += &indented(&explanation.how, 0);

    let mut section = |title: &str, lines: &[String]| {
        if !lines.is_empty() {
            text += &format!("\n{title}\n{}", indented(&lines.join("\n"), 2));
        }
    };
    section("Script", &explanation.script);
    let title = format!("Key events{}", graph.host_names.substitute(&roles(nodes)));
    section(&title, &step_lines(explained, console, is_verbose));
    section(
        &format!("State at {}", seconds(explanation.state.time_ns)),
        &explanation.state.lines(),
    );
    if graph.has_programs {
        section("Last log lines", &last_log_lines(explained));
    }
    text += &format!("\n{}\n", explanation.faults.join("\n  "));

    let mut remarks = legend(&text);
    if is_verbose {
        remarks.extend(graph.omission.as_ref().map(ToString::to_string));
    } else if !explanation.folded.is_empty() {
        let count = count_of(explanation.folded.len() as u64, "event");
        remarks.push(format!("-v adds {count} that contributed less directly."));
    }
    if remarks.is_empty() { text } else { format!("{text}\n{}\n", remarks.join("\n")) }
}

fn step_lines(explained: &ExplainedRun, console: &Console, is_verbose: bool) -> Vec<String> {
    let mut lines = Vec::new();
    for (number, step) in explained.explanation.unfolded() {
        if number.is_none() && !is_verbose {
            continue;
        }
        let number = number.map(|number| number.to_string()).unwrap_or_default();
        lines.push(format!("{number:>2} {:>8}  {}", seconds(step.time_ns), step.text));
        lines.extend(step.details.iter().map(|detail| format!("{:15}{detail}", "")));
        lines.extend(
            step.label().map(|label| format!("{:13}{}", "", console.red(&format!("^ {label}")))),
        );
    }
    lines
}

/// Explains the ids of operations, with the first ones that occur in `text`.
fn legend(text: &str) -> Vec<String> {
    let words = text.split(|letter: char| !letter.is_alphanumeric() && letter != '#');
    let is_number = |digits: &str| digits.parse::<u64>().is_ok();
    let ids = words.filter_map(|word| word.split_once('#')).filter(|(_, number)| is_number(number));
    let first_of =
        |letter| ids.clone().find(|(client, _)| client.strip_prefix(letter).is_some_and(is_number));
    let client = first_of('c').map(|(client, number)| {
        format!("{client}#{number} is operation {number} of client {client}.")
    });
    let script = first_of('o').map(|(client, number)| {
        format!("{client}#{number} is an operation of the scenario's script.")
    });
    client.into_iter().chain(script).collect()
}

/// The hosts of each role: ` (chunkserver n1..n5, master n6)`.
fn roles(nodes: &Nodes) -> String {
    let hosts = nodes.hosts();
    let describe = |role: &str| {
        let hosts = hosts.iter().filter(|host| host.role.as_deref() == Some(role));
        let numbers: Vec<u32> = hosts.map(|host| host.number).collect();
        if let [first, .., last] = numbers[..]
            && last - first + 1 == numbers.len() as u32
        {
            return format!("{role} n{first}..n{last}");
        }
        numbers.iter().fold(role.to_owned(), |text, number| text + &format!(" n{number}"))
    };
    let roles: Vec<String> = nodes.roles().map(describe).collect();
    if roles.is_empty() { String::new() } else { format!(" ({})", roles.join(", ")) }
}
