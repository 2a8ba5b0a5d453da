//! The content of a space-time diagram, without pixels. `still.rs` and `diagram.js` both draw it.
//!
//! Each `class` field names a class in `diagram.css`. Each `labels` field lists alternative texts,
//! longest first.

use seedbed_scenarios::failure::explain::{
    EventGraph, ExplainedRun, Explanation, Fate, Message, Trigger,
};
use seedbed_scenarios::run::{RoleKind, Status};
use seedbed_scenarios::util::text::abridge;
use serde::Serialize;

use super::scale::TimeScale;

/// The diagram also shows hosts outside the explanation, if the lane count stays within this limit.
const LANES_USUAL: usize = 10;
/// The maximum number of lanes. A lane with an explanation step is shown even beyond this limit.
const LANES_MAX: usize = 14;
/// The number of message kinds with their own colour. All other kinds share one extra colour.
const COLOURS: usize = 5;
/// The lengths of the labels for the traffic of an application. The first that fits is shown.
const TEXT_LABEL_CHARS: [usize; 2] = [44, 22];
const FAULT_ROWS_MAX: usize = 4;

// Paths for an arrow that points right and ends at the origin.
const HEAD: &str = "M-1 0l-6-2.5v5z";
const DOUBLE_HEAD: &str = "M-1 0l-6-3v6zm-8 0l-6-3v6z";
const CROSS: &str = "M-9-4l8 8m0-8l-8 8";
const BARRIER: &str = "M0-6v12";
const DIAMOND: &str = "M0 0l-5-4-5 4 5 4z";
const OPEN_HEAD: &str = "M0 0l-5-4M0 0l-5 4";

/// A bar in the diagram. It shows a client operation, a fault, or a host's status.
pub(crate) struct Band {
    /// The lane index. For a fault, the index of its row above the lanes.
    pub lane: usize,
    pub from_ns: u64,
    pub until_ns: u64,
    pub class: &'static str,
    pub labels: Vec<String>,
}

/// A message.
pub(crate) struct Arrow {
    pub from_ns: u64,
    pub until_ns: u64,
    pub class: String,
    /// The SVG path of the arrowhead.
    pub tip: &'static str,
    /// Whether the arrow is cut short because the message never reached the receiver.
    pub is_stub: bool,
    /// Empty unless the explanation mentions the message.
    pub labels: Vec<String>,
}

/// A symbol of the legend.
#[derive(Serialize)]
pub(crate) struct Symbol {
    pub class: String,
    /// The SVG path of the arrowhead. `None` for the bar of a fault.
    pub tip: Option<&'static str>,
}

/// The role or the outage of a host, from one event until its next phase.
pub(crate) struct HostPhase<'a> {
    pub event: usize,
    pub class: &'static str,
    pub name: &'a str,
    pub term: Option<u64>,
}

pub(crate) struct Scene<'a> {
    pub graph: &'a EventGraph,
    pub explanation: &'a Explanation,
    pub scale: TimeScale,
    /// The lanes that are shown, from the top.
    pub lanes: Vec<usize>,
    pub bands: Vec<Band>,
    /// Faults needed to reproduce the failure come first, so that their labels are placed first.
    pub faults: Vec<Band>,
    pub fault_rows: usize,
    /// The spans in which a fault affects a lane.
    pub shades: Vec<Band>,
    /// One for each message of the graph.
    pub arrows: Vec<Arrow>,
    /// The message kinds that have a colour.
    coloured: Vec<&'a str>,
}

impl<'a> Scene<'a> {
    pub fn new(ExplainedRun { graph, explanation, .. }: &'a ExplainedRun) -> Scene<'a> {
        let mut scene = Scene {
            graph,
            explanation,
            scale: TimeScale::new(graph, explanation),
            lanes: shown_lanes(graph, explanation),
            bands: (0..graph.lanes.len()).flat_map(|lane| statuses(graph, lane)).collect(),
            faults: Vec::new(),
            fault_rows: 0,
            shades: Vec::new(),
            arrows: Vec::new(),
            coloured: Vec::new(),
        };
        let told = explanation.messages.iter().rev().map(|index| &graph.messages[*index]);
        for message in told.chain(&graph.messages) {
            let is_new =
                scene.coloured.len() < COLOURS && !scene.coloured.contains(&family(graph, message));
            if is_new && scene.shows(message) {
                scene.coloured.push(family(graph, message));
            }
        }
        scene.arrows = (0..graph.messages.len()).map(|index| scene.arrow(index)).collect();
        scene.add_operations();
        scene.add_faults();
        scene
    }

    /// Whether a message appears in the time that the steps cover.
    pub fn shows(&self, message: &Message) -> bool {
        let sent_ns = self.graph.events[message.sent].time_ns;
        self.lanes.contains(&message.from)
            && self.lanes.contains(&message.to)
            && self.scale.shows(sent_ns, message.arrived_ns.unwrap_or(sent_ns))
    }

    /// The messages to label, in order of priority. Messages received in a step of the explanation
    /// come first.
    pub fn labelled(&self) -> Vec<usize> {
        let received = |is_labelled: bool| {
            let steps = self.explanation.steps.iter();
            let steps = steps.filter(move |step| step.label().is_some() == is_labelled);
            steps.filter_map(|step| step.received(self.graph))
        };
        received(true)
            .chain(received(false))
            .chain(self.explanation.messages.iter().copied())
            .collect()
    }

    fn arrow(&self, index: usize) -> Arrow {
        let message = &self.graph.messages[index];
        let is_told = self.explanation.messages.contains(&index);
        let is_past = message.handled.is_some_and(|event| self.explanation.past[event]);
        let mut causes = self.explanation.steps.iter().filter(|step| step.is_likely_cause);
        let is_culprit = causes.any(|step| Some(step.event) == message.handled);
        let (tip, quality) = tip(message);
        let weight = match (is_told, is_past) {
            (true, _) if is_culprit && !quality.is_empty() => "told culprit",
            (true, _) => "told",
            (false, true) => "past",
            (false, false) => "faint",
        };
        let family = family(self.graph, message);
        let colour = self.coloured.iter().position(|known| *known == family).unwrap_or(COLOURS);
        let reply = if is_reply(message) { " reply" } else { "" };
        let late = if quality == "late" { " late" } else { "" };
        let mut labels = Vec::new();
        if is_told && self.graph.follows_logs {
            labels.extend(TEXT_LABEL_CHARS.map(|room| abridge(&message.text, room)));
        } else if is_told {
            let name = match quality {
                "" => message.short_kind().to_owned(),
                _ => format!("{quality}: {}", message.short_kind()),
            };
            if (1..=32).contains(&message.content().len()) && message.operation.is_none() {
                labels.push(format!("{name} ({})", message.content()));
            }
            labels.push(name);
        }
        let from_ns = self.graph.events[message.sent].time_ns;
        Arrow {
            from_ns,
            until_ns: message.arrived_ns.unwrap_or(from_ns),
            class: [weight, " kind", &colour.to_string(), reply, late].concat(),
            tip,
            is_stub: message.arrived_ns.is_none() || message.fate == Fate::Cut,
            labels,
        }
    }

    fn add_operations(&mut self) {
        let events = &self.graph.events;
        for (index, operation) in self.graph.operations.iter().enumerate() {
            let is_cited = self.explanation.operations.contains(&index);
            self.bands.push(Band {
                lane: events[operation.invoked].lane,
                from_ns: events[operation.invoked].time_ns,
                until_ns: operation
                    .ended
                    .map_or(open_end(self.graph), |ended| events[ended].time_ns),
                class: if is_cited { "cited" } else { "operation" },
                labels: vec![abridge(&operation.phrase(), 56), abridge(&operation.request, 24)],
            });
        }
    }

    fn add_faults(&mut self) {
        let faults = &self.graph.faults;
        let shown = faults.iter().filter(|fault| self.scale.shows(fault.from_ns, fault.until_ns));
        self.fault_rows = shown.count().clamp(faults.len().min(1), FAULT_ROWS_MAX);
        let mut row_ends = vec![0; self.fault_rows];
        for fault in faults {
            let (from_ns, until_ns) = (fault.from_ns, fault.until_ns);
            let is_needed = fault.is_needed == Some(true);
            let class = if is_needed { "needed" } else { "unneeded" };
            let band = |lane, labels| Band { lane, from_ns, until_ns, class, labels };
            let row = (0..row_ends.len()).min_by_key(|row| row_ends[*row]).unwrap_or(0);
            row_ends[row] = row_ends[row].max(until_ns);
            let labels = vec![abridge(&fault.text, 64), fault.kind.to_string()];
            self.faults.insert(if is_needed { 0 } else { self.faults.len() }, band(row, labels));
            self.shades.extend(fault.lanes.iter().map(|lane| band(*lane, Vec::new())));
        }
    }

    /// The legend entries: a symbol and its meaning. If `is_still` is true,
    /// returns only the symbols that occur in the decisive stretch.
    pub fn legend(&self, is_still: bool) -> Vec<(Symbol, &str)> {
        let arrow = |class: &str, tip| Symbol { class: class.to_owned(), tip: Some(tip) };
        let mut legend = Vec::new();
        for (colour, kind) in self.coloured.iter().enumerate() {
            legend.push((arrow(&format!("told kind{colour}"), HEAD), *kind));
        }
        if self.coloured.len() == COLOURS || !is_still {
            legend.push((arrow(&format!("told kind{COLOURS}"), HEAD), "other"));
        }
        for message in self.graph.messages.iter().filter(|message| !is_still || self.shows(message))
        {
            let (class, (tip, name)) = match tip(message) {
                sign @ (_, "late") => ("late", sign),
                (HEAD, _) if is_reply(message) => ("reply", (HEAD, "reply")),
                sign => ("", sign),
            };
            if !name.is_empty() && legend.iter().all(|entry| entry.1 != name) {
                legend.push((arrow(class, tip), name));
            }
        }
        let is_outline = self.explanation.is_outline;
        if !is_outline {
            legend.push((arrow("faint", HEAD), "no effect on the key events"));
        }
        let other = if is_outline { "fault" } else { "other fault" };
        for (class, name) in [("needed", "needed fault"), ("unneeded", other)] {
            let mut faults = self.faults.iter().filter(|fault| fault.class == class);
            if faults.any(|fault| !is_still || self.scale.shows(fault.from_ns, fault.until_ns)) {
                legend.push((Symbol { class: format!("fault {class}"), tip: None }, name));
            }
        }
        legend
    }
}

/// The arrowhead of a message, and its meaning.
fn tip(message: &Message) -> (&'static str, &'static str) {
    match message.fate {
        Fate::Cut => (BARRIER, "cut"),
        Fate::Lost | Fate::HostDown | Fate::Dropped => (CROSS, "lost"),
        Fate::InFlight => (OPEN_HEAD, "in flight"),
        Fate::Delivered if message.is_damaged => (DIAMOND, "corrupted"),
        Fate::Delivered if message.is_repeat => (DOUBLE_HEAD, "duplicate"),
        Fate::Delivered if message.is_late => (HEAD, "late"),
        Fate::Delivered => (HEAD, ""),
    }
}

/// The common name of a request and its reply, without the suffix `-request` or `-reply`.
pub(crate) fn family<'a>(graph: &'a EventGraph, message: &'a Message) -> &'a str {
    if graph.follows_logs {
        return "traffic";
    }
    let mut name = message.short_kind();
    if let Some(stem) = name.strip_suffix("-reply") {
        let request = message.reply_to.map(|index| graph.messages[index].short_kind());
        name = request.filter(|kind| kind.contains(stem)).unwrap_or(stem);
    }
    name.strip_suffix("-request").unwrap_or(name)
}

fn is_reply(message: &Message) -> bool {
    message.kind.ends_with("-reply")
}

/// The end time for bands that are still open when the run ends. It is far in the future, so that
/// their labels have room.
fn open_end(graph: &EventGraph) -> u64 {
    2 * graph.end_ns + 1_000_000_000
}

fn shown_lanes(graph: &EventGraph, explanation: &Explanation) -> Vec<usize> {
    let mut lanes = Vec::new();
    let mut add = |lane: usize, limit: usize| {
        if lanes.len() < limit && !lanes.contains(&lane) {
            lanes.push(lane);
        }
    };
    let violation = explanation.violation.map(|event| graph.events[event].lane);
    for lane in explanation.steps.iter().map(|step| step.lane).chain(violation) {
        add(lane, usize::MAX);
    }
    for lane in explanation.lanes.iter() {
        add(*lane, LANES_MAX);
    }
    for message in explanation.messages.iter().rev().map(|index| &graph.messages[*index]) {
        add(message.from, LANES_MAX);
        add(message.to, LANES_USUAL);
    }
    for fault in graph.faults.iter().filter(|fault| fault.is_needed == Some(true)) {
        for lane in fault.lanes.iter().take(2) {
            add(*lane, LANES_USUAL);
        }
    }
    let hosts = graph.lanes.iter().filter(|lane| !lane.is_client).count();
    for lane in 0..hosts {
        add(lane, if hosts <= LANES_USUAL { LANES_USUAL } else { 4 });
    }
    lanes.sort_unstable();
    lanes
}

/// The phases of a host, from its first boot.
pub(super) fn phases(graph: &EventGraph, lane: usize) -> Vec<HostPhase<'_>> {
    let mut phases = Vec::new();
    let (mut status, mut outage) = (None::<&Status>, None);
    for index in &graph.lanes[lane].events {
        let event = &graph.events[*index];
        match event.trigger {
            Trigger::Boot | Trigger::Restart => (status, outage) = (None, None),
            Trigger::PowerFailure => outage = Some(("down", "no power")),
            Trigger::Reboot => outage = Some(("down", "rebooting")),
            Trigger::ProcessCrash => outage = Some(("down", "killed")),
            Trigger::Stop => outage = Some(("down", "stopped")),
            Trigger::Pause => outage = Some(("paused", "paused")),
            Trigger::Resume => outage = None,
            _ if event.status.is_none() => continue,
            _ => {}
        }
        status = event.status.as_deref().or(status);
        let role = graph.lanes[lane].role.as_deref().unwrap_or_default();
        let name =
            status.map(|status| &*status.name).filter(|name| !name.is_empty()).unwrap_or(role);
        let kind = status.map(|status| status.kind).unwrap_or_default();
        let (class, name) = outage.unwrap_or(match kind {
            RoleKind::Follower => ("idle", name),
            RoleKind::Candidate => ("trying", name),
            RoleKind::Leader => ("leading", name),
        });
        let term = status.and_then(|status| status.epoch).filter(|_| outage.is_none());
        phases.push(HostPhase { event: *index, class, name, term });
    }
    phases
}

/// The bands of a host.
pub(crate) fn statuses(graph: &EventGraph, lane: usize) -> Vec<Band> {
    let mut bands = Vec::<Band>::new();
    for HostPhase { event, class, name, term } in phases(graph, lane) {
        let event = &graph.events[event];
        let initial: String = name.chars().take(1).flat_map(char::to_uppercase).collect();
        let labels = match term {
            Some(term) => vec![
                format!("{name}, term {term}"),
                format!("{name} {term}"),
                format!("{initial}{term}"),
            ],
            None if class == "down" => vec![name.to_owned(), "down".to_owned()],
            None => {
                let starts =
                    name.rmatch_indices(' ').map(|(end, _)| format!("{}\u{2026}", &name[..end]));
                [name.to_owned()].into_iter().chain(starts).collect()
            }
        };
        if let Some(last) = bands.last_mut() {
            last.until_ns = event.time_ns;
        }
        bands.push(Band { lane, from_ns: event.time_ns, until_ns: open_end(graph), class, labels });
    }
    bands
}
