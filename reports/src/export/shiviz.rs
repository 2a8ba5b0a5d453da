//! A log with vector clocks (Fidge 1988; Mattern 1989).

use seedbed_scenarios::failure::explain::{EventGraph, Explanation};
use seedbed_scenarios::util::text::seconds;

use super::event_text;

/// The regular expression that parses an event. The empty second line says that the file has only
/// one execution.
const HEADER: &str = "(?<host>\\S+) (?<clock>\\S+) (?<time>\\S+) (?<event>.*)\n\n";

/// All events as a file that `ShiViz` can open.
#[must_use]
pub fn shiviz(graph: &EventGraph, explanation: Option<&Explanation>) -> String {
    let mut log = HEADER.to_owned();
    // The vector clocks are sparse, because most entries are zero in a large cluster.
    let mut clocks: Vec<Vec<(usize, usize)>> = Vec::with_capacity(graph.events.len());
    for (index, event) in graph.events.iter().enumerate() {
        let mut counts = vec![0; graph.lanes.len()];
        for earlier in [event.previous, event.cause].into_iter().flatten() {
            for &(lane, count) in &clocks[earlier] {
                counts[lane] = counts[lane].max(count);
            }
        }
        counts[event.lane] += 1;
        clocks.push(counts.into_iter().enumerate().filter(|(_, count)| *count > 0).collect());
        let entry =
            |&(lane, count): &(usize, usize)| format!("\"{}\":{count}", graph.lanes[lane].name);
        let clock = clocks[index].iter().map(entry).collect::<Vec<_>>().join(",");
        let mut text = event_text(graph, event);
        if let Some(explanation) =
            explanation.filter(|explanation| explanation.violation == Some(index))
        {
            text += &format!("; VIOLATION: {}", explanation.title);
        }
        log += &format!("{} {{{clock}}} {} ", graph.actor(index), seconds(event.time_ns));
        log.extend(text.chars().map(sanitize));
        log.push('\n');
    }
    log
}

/// Replaces characters that could start a new line or an HTML tag. The format cannot escape them.
fn sanitize(letter: char) -> char {
    match letter {
        '<' => '\u{2039}',
        _ if letter.is_control() || letter.is_whitespace() => ' ',
        _ => letter,
    }
}
