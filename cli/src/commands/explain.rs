//! `explain`: shows what led to a violation.

use std::path::PathBuf;

use clap::Args;
use seedbed_scenarios::causality::{Causality, CausalityOptions, MOMENTS_MAX, causality};
use seedbed_scenarios::explain::{Explanation, FaultRemoval, explain};
use seedbed_scenarios::format::{Nanos, Nodes};
use seedbed_scenarios::run::TraceLine;
use seedbed_scenarios::run::{RUN_PANICKED, RunOptions};
use seedbed_scenarios::sweep::Runner;
use serde_json::{Value, json};

use crate::progress::new_bar;
use crate::{CommandError, Console, Exit, Laboratory};

use super::cores;
use super::replay::read_failure;

/// The width of a line.
const COLUMNS: usize = 110;
/// The columns used by the time and the host.
const MARGIN: usize = 19;
/// The number of characters kept at the start of a truncated line.
const HEAD: usize = 32;
/// The number of characters that must stay visible from the relevant name on.
const SEEN: usize = 30;

/// The arguments of `explain`.
#[derive(Debug, Args)]
pub struct ExplainArgs {
    /// A failure file, or a scenario with a seed.
    file: PathBuf,
    /// The seed to run, if FILE is a scenario.
    #[arg(long)]
    seed: Option<u64>,
    /// Finds the point of no return: continues the run from several points in time with N other
    /// seeds each (default 50), and counts how many still fail.
    #[arg(long, value_name = "N", num_args = 0..=1, require_equals = true)]
    #[arg(default_missing_value = "50", value_parser = clap::value_parser!(u32).range(1..=10_000))]
    causality: Option<u32>,
}

impl ExplainArgs {
    pub fn execute(
        &self,
        laboratory: &Laboratory,
        console: &Console,
    ) -> Result<Exit, CommandError> {
        let path = &self.file;
        let (unit, seed) = if let Some(seed) = self.seed {
            let unit = laboratory.load_units(path, &[])?.into_iter().next();
            (unit.ok_or_else(|| CommandError::new(Exit::NothingRan, path.display()))?, seed)
        } else {
            let failure = read_failure(path, "add --seed")?;
            (laboratory.unit_of_failure(path, &failure)?, failure.seed)
        };
        let Some(explanation) = explain(laboratory, &unit, seed) else {
            let record = laboratory.run(&unit, seed, &RunOptions::default()).record;
            if record.violates(RUN_PANICKED) {
                let message = record.message.unwrap_or_default();
                console.print_aside(&format!("{message}\nSet RUST_BACKTRACE=1 to see where.\n"));
                return Ok(Exit::Violated);
            }
            console.print(&format!("{} seed {seed} violates no property\n", unit.scenario.name));
            return Ok(Exit::Unproven);
        };
        let decided = self.causality.and_then(|futures| {
            let options = CausalityOptions { futures, jobs: cores() };
            let template = "{bar:30} {pos} of at most {len} branch points {elapsed}";
            let bar = new_bar(console, Some(MOMENTS_MAX as u64), template);
            let mut watch = || bar.inc(1);
            causality(laboratory, &unit, &explanation.output, options, &mut watch)
        });
        let describe = || {
            let text = describe(&explanation, &unit.scenario.nodes, console);
            text + &decided.as_ref().map(describe_causality).unwrap_or_default()
        };
        console.print_result(|| to_json(&explanation, decided.as_ref()), describe);
        Ok(Exit::Violated)
    }
}

fn to_json(explanation: &Explanation, decided: Option<&Causality>) -> Value {
    let record = &explanation.output.record;
    let mut object = json!({
        "property": record.property,
        "message": record.message,
        "story": explanation.story,
        "without": explanation.without,
    });
    if let Some(decided) = decided {
        object["causality"] = json!(decided);
    }
    object
}

fn describe(explanation: &Explanation, nodes: &Nodes, console: &Console) -> String {
    let record = &explanation.output.record;
    let property = record.property.as_deref().unwrap_or_default();
    let time = explanation.output.violation.as_ref().map_or(0, |at| at.time_ns);
    let message = record.message.as_deref().unwrap_or_default();
    let mut text = format!("{} at {}: {message}\n", console.red(property), seconds(time));
    text += &format!("\nEvents that led to the violation{}\n", roles(nodes));
    for line in &explanation.story {
        let event = describe_event(line);
        let others = explanation.named.iter().filter(|name| line.host.as_ref() != Some(*name));
        let topic = explanation.topic.as_ref().and_then(|topic| topic.find_in(&event));
        let place = topic.or_else(|| others.filter_map(|name| find_name(&event, name)).min());
        text += &row(line, &shorten(&event, COLUMNS - MARGIN, place));
    }
    if explanation.without.is_empty() {
        return text;
    }
    text += "\nFaults needed to reproduce\n";
    let (spare, rest): (Vec<&FaultRemoval>, Vec<&FaultRemoval>) =
        explanation.without.iter().partition(|it| it.violated.as_deref() == Some(property));
    for FaultRemoval { fault, violated } in rest {
        let other = violated.as_ref().map(|other| format!("needed (otherwise {other} fails)"));
        let verdict = other.unwrap_or_else(|| console.red("needed"));
        let line = format!("  {verdict}: {}", describe_fault(fault));
        text += &format!("{}\n", shorten(&line, COLUMNS, None));
    }
    if !spare.is_empty() {
        text += &format!("  not needed when removed one at a time: {} more\n", spare.len());
    }
    if explanation.more_faults > 0 {
        text += &format!("  earlier faults not tested: {}\n", explanation.more_faults);
    }
    text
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

/// The byte offset of a host name in a text. `n1` does not match `n12`.
fn find_name(text: &str, name: &str) -> Option<usize> {
    let mut places = text.match_indices(name).map(|(at, _)| at);
    places.find(|at| !text[at + name.len()..].starts_with(char::is_alphanumeric))
}

/// Truncates a text to `room` characters. Cuts the middle if that keeps the offset `place` visible,
/// and the end otherwise.
fn shorten(text: &str, room: usize, place: Option<usize>) -> String {
    let letters: Vec<char> = text.chars().collect();
    let some = |from: usize, until: usize| letters[from..until].iter().collect::<String>();
    if letters.len() <= room {
        return text.to_owned();
    }
    let at = place.map_or(0, |at| text[..at].chars().count());
    let space = room - HEAD - 5;
    if at + SEEN <= room {
        format!("{}...", some(0, room - 3))
    } else if letters.len() - at <= space {
        format!("{} ... {}", some(0, HEAD), some(letters.len() - space, letters.len()))
    } else {
        format!("{} ... {}...", some(0, HEAD), some(at, at + space - 3))
    }
}

/// The share of continuations that still fail, as bars, and the moment at which it rose most.
fn describe_causality(decided: &Causality) -> String {
    let futures = decided.futures;
    let percent = |failed: u32| u64::from(failed) * 100 / u64::from(futures);
    let mut text =
        format!("\nPoint of no return: share of {futures} re-seeded continuations that fail\n");
    for (at_ns, failed) in &decided.failed {
        let percent = percent(*failed);
        let bar = "#".repeat(percent as usize / 4);
        let line = format!("  {:>10}  {percent:>3} %  {bar}", seconds(*at_ns));
        text += &format!("{}\n", line.trim_end());
    }
    let Some(jump) = &decided.jump else {
        let most = decided.most.map(|(from, until)| {
            format!("; half of the increase is between {} and {}", seconds(from), seconds(until))
        });
        return text + &format!("\nNo single event was decisive{}\n", most.unwrap_or_default());
    };
    let (before, after) = (percent(jump.failed.0), percent(jump.failed.1));
    text += &format!("\nMost decisive event: raises the share from {before} % to {after} %\n");
    for line in &jump.lines {
        text += &row(line, &shorten(&describe_event(line), COLUMNS - MARGIN, None));
    }
    text
}

fn seconds(time_ns: u64) -> String {
    format!("{:.4}s", time_ns as f64 / 1e9)
}

fn row(line: &TraceLine, event: &str) -> String {
    let host = line.host.as_deref().unwrap_or_default();
    format!("  {:>10}  {host:<4} {event}\n", seconds(line.time_ns))
}

fn describe_event(line: &TraceLine) -> String {
    let kind = line.kind.as_deref().unwrap_or_default();
    let peer = line.peer.as_deref().unwrap_or_default();
    match line.what.as_str() {
        "handled" => format!("receives from {peer}: {}", line.text),
        "timer-fired" => format!("timer {}", line.text),
        "note" => line.text.clone(),
        "fault" => format!("-- {}", line.text),
        "milestone" => format!("milestone {kind}"),
        what => format!("{what} {}", line.text),
    }
}

/// A fault as `partition at 3s, isolate n2`.
fn describe_fault(fault: &Value) -> String {
    let Some((kind, body)) = fault.as_object().and_then(|fault| fault.iter().next()) else {
        return fault.to_string();
    };
    let fields = body.as_object().into_iter().flatten().filter(|(name, _)| *name != "name");
    let fields: Vec<String> = fields.map(|(name, it)| format!("{name} {}", plain(it))).collect();
    format!("{kind} {}", fields.join(", "))
}

/// A value of a fault: `1.5s`, `{n1 n2}|{n3}`, `uniform 1s 3s`.
fn plain(value: &Value) -> String {
    if let Some(Ok(Nanos(time @ 1..))) = value.as_str().map(Nanos::parse) {
        // Truncate to milliseconds, or to microseconds for times below one second.
        let step = if time < 1_000_000_000 { 1_000 } else { 1_000_000 };
        return format!("{}s", (time / step * step) as f64 / 1e9);
    }
    let join = |values: &[Value], separator: &str| {
        values.iter().map(plain).collect::<Vec<String>>().join(separator)
    };
    match value {
        Value::String(text) => text.clone(),
        Value::Array(groups) if !groups.is_empty() && groups.iter().all(Value::is_array) => {
            format!("{{{}}}", join(groups, "}|{"))
        }
        Value::Array(values) => join(values, " "),
        Value::Object(fields) => {
            let fields = fields.iter().map(|(name, value)| format!("{name} {}", plain(value)));
            fields.collect::<Vec<String>>().join(" ")
        }
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_lines_keep_the_place_that_matters() {
        let text = format!(
            "hears from n2: Ping 3: {}n5 is dead in incarnation 1",
            "n55 is alive, ".repeat(9)
        );
        let short = shorten(&text, 90, find_name(&text, "n5"));
        let end = "ive, n55 is alive, n55 is alive, n5 is dead in incarnation 1";
        assert_eq!(
            short,
            format!("hears from n2: Ping 3: n55 is al ... {}", &end[end.len() - 53..])
        );
        let longer = format!("{text}, and n6 as well as n7, n8, n9 and n10 are too");
        assert!(shorten(&longer, 90, find_name(&longer, "n5")).contains(" ... n5 is dead in"));
        let place = longer.find("n7");
        assert!(shorten(&longer, 90, place).ends_with("n7, n8, n9 and n10 are too"));
        assert_eq!(shorten(&text, 90, None).chars().count(), 90);
        assert_eq!(shorten("short", 90, Some(2)), "short");
    }
}
