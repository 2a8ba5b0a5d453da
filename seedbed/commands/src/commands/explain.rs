//! `explain`: shows what led to a violation.

use clap::Args;
use seedbed_scenarios::failure::explain::{ExplainedRun, explain};
use seedbed_scenarios::format::Nodes;
use seedbed_scenarios::load::Runner;
use seedbed_scenarios::run::{RUN_PANICKED, RunOptions, RunOutput};
use serde_json::{Value, json};

use super::run::exit_of;
use crate::flags::{NamedRun, OneRunArgs};
use crate::program_failure::last_log_lines;
use crate::reruns::Reruns;
use crate::text::{describe_other_result, indented, seconds};
use crate::{CommandError, Console, Exit, Testbed};

const LEGEND: &str = "\n* marks a decisive event. Each event lists only its main changes of \
    state.\nc1#7 is operation 7 of client c1. The clients of a script are o1, o2 and so on.\n";

/// The arguments of `explain`.
#[derive(Debug, Args)]
pub struct ExplainArgs {
    #[command(flatten)]
    pub(super) run: OneRunArgs,
}

impl ExplainArgs {
    pub fn execute(&self, testbed: &Testbed, console: &Console) -> Result<Exit, CommandError> {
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
        let text = || describe(&explained, &unit.scenario.nodes, console);
        console.print_result(|| to_json(&explained), text);
        Ok(exit_of(explained.output.record.verdict))
    }
}

fn to_json(explained: &ExplainedRun) -> Value {
    let ExplainedRun { output: RunOutput { record, .. }, graph, explanation, .. } = explained;
    let steps = explanation.steps.iter().map(|step| {
        let event = &graph.events[step.event];
        json!({
            "event": event.number, "time_ns": event.time_ns, "host": graph.actor(step.event),
            "text": step.text, "details": step.details, "decisive": step.is_decisive,
            "likely_cause": explanation.origin == Some(step.event),
        })
    });
    let hosts = explanation.hosts.iter().map(|host| {
        let names: Value = host.lanes.iter().map(|lane| graph.lanes[*lane].name.as_str()).collect();
        json!({ "hosts": names, "status": host.status, "fields": host.fields })
    });
    json!({
        "property": record.property,
        "message": record.message,
        "how": explanation.how,
        "explanation": steps.collect::<Value>(),
        "waits": explanation.waits.iter().map(|wait| wait.text.as_str()).collect::<Value>(),
        "script": explanation.script,
        "hosts": hosts.collect::<Value>(),
        "without": explained.without,
    })
}

fn describe(explained: &ExplainedRun, nodes: &Nodes, console: &Console) -> String {
    let ExplainedRun { output: RunOutput { record, .. }, graph, explanation, .. } = explained;
    let property = console.red(record.property.as_deref().unwrap_or_default());
    let message = record.message.as_deref().unwrap_or_default();
    let what = if record.is_too_slow() { "stalled".to_owned() } else { property + " violated" };
    let mut text = format!("{what} at {}: {}\n", seconds(explanation.time_ns), explanation.title);
    text.extend(message.lines().skip(1).map(|line| format!("{line}\n")));
    text += &indented(&explanation.how, 0);
    if !explanation.script.is_empty() {
        text += &format!("\nScript\n{}", indented(&explanation.script.join("\n"), 2));
    }
    text += &format!("\nKey events{}\n", graph.host_names.substitute(&roles(nodes)));
    for (number, step) in (1..).zip(&explanation.steps) {
        let time = seconds(graph.events[step.event].time_ns);
        let mark = if step.is_decisive { '*' } else { ' ' };
        text += &format!("{mark}{number:>3} {time:>8}  {}\n", step.text);
        if explanation.origin == Some(step.event) {
            text += &indented(&console.red("^ the likely cause"), 15);
        }
        text += &indented(&step.details.join("\n"), 18);
    }
    text += LEGEND;
    if !explanation.hosts.is_empty() {
        text += &format!("\nState at {}\n", seconds(explanation.time_ns));
        for host in &explanation.hosts {
            text += &(indented(&host.heading(graph), 2) + &indented(&host.fields, 4));
        }
    }
    if !explanation.waits.is_empty() {
        text += "\nWho waits for whom\n";
        text.extend(explanation.waits.iter().map(|wait| indented(&wait.text, 2)));
    }
    if !explained.output.programs.is_empty() {
        text +=
            &format!("\nLast log lines\n{}", indented(&last_log_lines(explained).join("\n"), 2));
    }
    if let Some(omission) = &graph.omission {
        text += &format!("\n{omission}\n");
    }
    text + "\n" + &explanation.faults.join("\n  ") + "\n"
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
