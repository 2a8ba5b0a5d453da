//! The output of `run`. Without `-v` it fits on half a screen.

use seedbed_scenarios::format::measure_name;
use seedbed_scenarios::run::{RunOutput, RunRecord, Verdict};
use seedbed_scenarios::util::text::{count_of, format_measure};
use seedbed_sim::VecMap;

use crate::Console;
use crate::text::{
    describe_all_checks, describe_checks, message_lines, plain, push_wrapped, seconds, wrap_list,
};

/// The headline for a run that has no failure file.
pub fn headline(console: &Console, record: &RunRecord) -> String {
    let (verdict, time) = (console.verdict(record.verdict), seconds(record.virtual_time_ns));
    let property = record.property.as_ref().map(|property| format!("   {property}"));
    let (property, message) = (property.unwrap_or_default(), record.message.as_deref());
    let RunRecord { scenario, seed, events, .. } = record;
    let headline =
        format!("{verdict} {scenario} seed {seed}{property}   t={time}  {events} events\n");
    headline + &message_lines(message.unwrap_or_default())
}

fn pairs<T: Copy>(numbers: &VecMap<String, T>, show: fn(&str, T) -> String) -> String {
    let pairs = numbers.iter().map(|(name, number)| show(name, *number));
    wrap_list(pairs)
}

/// A measure that occurred more often shows only its range.
const VALUES_MAX: usize = 4;

fn describe_measure(record: &RunRecord, key: &str) -> String {
    let values: Vec<f64> = record.values(key).into_iter().flatten().collect();
    let show = |value: &f64| format_measure(key, *value);
    let text = if values.len() > VALUES_MAX {
        let lowest = values.iter().copied().fold(f64::INFINITY, f64::min);
        format!("{} to {} ({} times)", show(&lowest), show(&record.measures[key]), values.len())
    } else {
        values.iter().map(show).collect::<Vec<String>>().join(" and ")
    };
    format!("{} {text}", measure_name(key))
}

/// The lines below the headline. A fact that qualifies a pass never depends on `is_verbose`.
pub fn facts(output: &RunOutput, is_verbose: bool) -> String {
    let record = &output.record;
    let has_failed = record.verdict == Verdict::Fail;
    let mut text = String::new();
    let mut line = |name: &str, content: &str| push_wrapped(&mut text, name, content);
    line("also fails", &record.also.join(", "));
    line("digest", &record.digest.to_string());
    line("messages", &count_messages(record));
    // Clients repeat their final operations until they succeed, so a failure of one says little.
    let (all, finals) = (&record.operations, &record.final_operations);
    let (ok, fail, info) = (all.ok - finals.ok, all.fail - finals.fail, all.info - finals.info);
    if ok + fail + info > 0 {
        line("operations", &format!("{ok} ok, {fail} failed, {info} with unknown outcome"));
    }
    line(
        "faults",
        &pairs(&record.faults, |name, count| format!("{name} ({})", count_of(count, "time"))),
    );
    if !has_failed {
        line("assertions", &crate::assertions::count_in_run(record));
        line("refused", &record.refused_calls.join(", "));
    }
    if is_verbose {
        line(
            "milestones",
            &pairs(&record.milestones, |name, time| format!("{name} {}", seconds(time))),
        );
        line(
            "measures",
            &wrap_list(record.measures.keys().map(|key| describe_measure(record, key))),
        );
        line(
            "unfinished",
            &wrap_list(record.unfinished.iter().map(|key| measure_name(key).to_owned())),
        );
        line("latency", output.backlog.as_deref().unwrap_or_default());
        for choice in &output.drawn {
            line("random", choice);
        }
    }
    for (warning, message) in &record.warnings {
        line("warning", &format!("{warning}: {}", plain(message)));
    }
    if record.verdict == Verdict::Pass {
        for gap in record.workloads.describe_gaps() {
            line("warning", &plain(&gap));
        }
    }
    if output.violation.is_none() {
        text += &describe_search(output);
    }
    let describe = if is_verbose { describe_all_checks } else { describe_checks };
    text + &describe(record.checks.as_ref())
        + &crate::text::describe_services("services:", &record.services, 1)
}

/// The stages of a search, and the schedule that it has found.
pub fn describe_search(output: &RunOutput) -> String {
    let mut text = String::new();
    for (index, searched) in output.searched.iter().enumerate() {
        push_wrapped(&mut text, if index == 0 { "search" } else { "" }, searched);
    }
    text
}

fn count_messages(record: &RunRecord) -> String {
    let messages = &record.messages;
    let (sent, delivered) = (messages.sent, messages.delivered);
    let lost = messages.lost + messages.cut + messages.queue_dropped;
    let mut counts = format!("{sent} sent, {delivered} delivered, {lost} lost or cut");
    if messages.host_down > 0 {
        counts += &format!(", {} to a host that was down", messages.host_down);
    }
    counts
}

/// Says what `-v` would add.
pub fn verbose_hint(is_generated: bool) -> &'static str {
    if is_generated {
        "-v adds the generated scenario, milestones, measures and each random fault"
    } else {
        "-v adds milestones, measures and each random fault"
    }
}

/// The states that `--show` asks for.
pub fn shown_states(output: &RunOutput) -> String {
    let states = output.shown.iter().map(|(host, state)| match state.is_null() {
        true => format!("{host} is down, or has not booted yet\n"),
        false => format!("{host}: {state:#}\n"),
    });
    states.collect()
}

/// Describes a run for the last line of the output.
pub fn conclusion(record: &RunRecord, is_one_of_several: bool) -> String {
    let name = if is_one_of_several { &record.protocol } else { &record.scenario };
    let run = format!("{name} seed {}", record.seed);
    match (record.verdict, &record.property) {
        (Verdict::Pass, _) if is_one_of_several => format!("{run} passes"),
        (Verdict::Pass, _) => run,
        (Verdict::Fail, Some(property)) => format!("{run} violates {property}"),
        (Verdict::Fail, None) => format!("{run} fails"),
        (Verdict::Unknown, _) if record.is_too_slow() => format!("{run} is too slow to judge"),
        (Verdict::Unknown, _) if record.tested_nothing => format!("{run} has tested nothing"),
        (Verdict::Unknown, _) => format!("{run} has an unknown result"),
    }
}
