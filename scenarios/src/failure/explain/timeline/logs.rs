//! Chooses the log lines of a test's timeline.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use crate::failure::explain::ExplainedStep;
use crate::failure::explain::graph::{EventGraph, LogEntry};
use crate::failure::explain::topic::{Topic, plain_words};
use crate::util::text::abridge;

/// A value in more lines than this identifies nothing.
const MENTIONS_MAX: usize = 12;
/// The most lines that are chosen for their values.
const CLUE_LINES_MAX: usize = 5;
/// The rare lines get this much room even in a full timeline.
const RARE_LINES_MIN: usize = 6;
/// A kind of line that a host logs more often is routine. Only its last one counts.
const RARE_COUNT_MAX: usize = 16;
/// The same for all clients together.
const CLIENT_COUNT_MAX: usize = 3;
/// The lines before this time only report the start, and so come last as well.
const START_NS: u64 = 10_000_000;
const LINE_CHARS_MAX: usize = 160;

/// The place of a log line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct LinePlace {
    pub(super) event: usize,
    /// The position in the log of that event.
    index: usize,
}

impl LinePlace {
    fn entry(self, graph: &EventGraph) -> &LogEntry {
        &graph.events[self.event].log[self.index]
    }

    fn describe(self, graph: &EventGraph) -> String {
        let LogEntry { level, text } = self.entry(graph);
        let text = abridge(&text.replace('\n', " "), LINE_CHARS_MAX);
        format!("{} {level}: {text}", graph.actor(self.event))
    }
}

/// One step for each line. Equal lines of one instant share a step.
pub(super) fn describe(graph: &EventGraph, chosen: &[LinePlace]) -> Vec<ExplainedStep> {
    let key = |place: &LinePlace| (graph.events[place.event].time_ns, place.describe(graph));
    let step = |equal: &[LinePlace]| {
        let times =
            if equal.len() > 1 { format!(" ({} times)", equal.len()) } else { String::new() };
        ExplainedStep::at(graph, equal[0].event, equal[0].describe(graph) + &times)
    };
    chosen.chunk_by(|one, other| key(one) == key(other)).map(step).collect()
}

/// All lines in order. The run has details only if `RUST_LOG` asks for them.
pub(super) fn all(graph: &EventGraph) -> impl Iterator<Item = LinePlace> {
    let events = graph.events.iter().enumerate();
    let places = events
        .flat_map(|(event, own)| (0..own.log.len()).map(move |index| LinePlace { event, index }));
    places.filter(|place| !place.entry(graph).text.trim().is_empty())
}

/// Whether a few log lines have this value.
pub(super) fn is_rare_value(graph: &EventGraph, value: &str) -> bool {
    let topic = Topic::new(&[value.to_owned()]);
    let count = all(graph).filter(|place| topic.is_in(&place.entry(graph).text)).count();
    (1..=MENTIONS_MAX).contains(&count)
}

/// The lines with a clue, and then rare ones up to `until_ns` as far as there is `room`. The result
/// is in order.
pub(super) fn choose(
    graph: &EventGraph,
    clues: &[String],
    servers: &BTreeSet<usize>,
    until_ns: u64,
    room: usize,
) -> Vec<LinePlace> {
    let topic = Topic::new(clues);
    let mut chosen =
        Vec::from_iter(all(graph).filter(|place| topic.is_in(&place.entry(graph).text)));
    if chosen.len() > CLUE_LINES_MAX {
        chosen.drain(CLUE_LINES_MAX - 1..chosen.len() - 1);
    }
    let room = room.saturating_sub(chosen.len()).max(RARE_LINES_MIN);
    let mut others = by_rarity(graph, servers, until_ns);
    others.retain(|place| !chosen.contains(place));
    chosen.extend(others.into_iter().take(room));
    chosen.sort_unstable();
    chosen
}

/// Lines of a server are of one kind if they differ only in their numbers and fields. This lists
/// the last line of each kind, then the one before, and so on. In each round the rarest kinds come
/// first. Clients log mostly their retries, so they count as one host.
fn by_rarity(graph: &EventGraph, servers: &BTreeSet<usize>, until_ns: u64) -> Vec<LinePlace> {
    let mut kinds: BTreeMap<(Option<usize>, Vec<&str>), Vec<LinePlace>> = BTreeMap::new();
    let time = |place: &LinePlace| graph.events[place.event].time_ns;
    let counts = |place: &LinePlace| !place.entry(graph).is_detail() && time(place) <= until_ns;
    for place in all(graph).filter(counts) {
        let before_fields = place.entry(graph).text.split('=').next().unwrap_or_default();
        let server = servers.get(&graph.events[place.event].lane).copied();
        kinds.entry((server, plain_words(before_fields).collect())).or_default().push(place);
    }
    let mut ranked = Vec::new();
    for ((server, _), lines) in &kinds {
        let count_max = if server.is_some() { RARE_COUNT_MAX } else { CLIENT_COUNT_MAX };
        let is_routine = lines.len() > count_max;
        let latest = lines.iter().rev().take(if is_routine { 1 } else { lines.len() });
        for (round, place) in latest.enumerate() {
            ranked.push((
                is_routine || time(place) < START_NS,
                round,
                lines.len(),
                Reverse(*place),
            ));
        }
    }
    ranked.sort_unstable();
    ranked.into_iter().map(|(.., Reverse(place))| place).collect()
}
