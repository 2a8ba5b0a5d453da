//! The latency of each operation, and the rate of messages.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use seedbed_scenarios::failure::explain::{EventGraph, TimedRequest};
use seedbed_scenarios::format::Nanos;
use seedbed_scenarios::run::{OutcomeKind, Recording};
use seedbed_scenarios::util::text::{count_of, seconds};

use super::{SECTION_GAP, Timeline, TimelineMark, paint};
use crate::viewer::scene::family;

const LATENCY_HEIGHT: u32 = 52;
const RATE_HEIGHT: u32 = 32;
/// The number of bars of messages. They have equal widths, so each shows a rate and not a count.
const BINS: usize = 100;

/// The messages of one request and its reply, in each bin.
struct FamilyCounts<'a> {
    name: &'a str,
    counts: [u64; BINS],
}

impl Timeline {
    fn add_rule(&mut self, y: u32) {
        self.add(TimelineMark::new(paint::RULE, 0..u64::MAX, y..y + 1, String::new()));
    }

    /// A point at the start of each request. Its height is its latency, on a logarithmic axis.
    pub(super) fn add_requests(&mut self, graph: &EventGraph, requests: Vec<TimedRequest>) {
        if requests.is_empty() {
            return;
        }
        let time = |event: usize| graph.events[event].time_ns;
        let latency =
            |request: &TimedRequest| request.ended.map_or(graph.end_ns, time) - time(request.began);
        // The axis spans whole powers of ten. An instant reply lies on its lowest line.
        let powers = requests.iter().filter_map(|request| latency(request).checked_ilog10());
        let lowest = powers.clone().min().unwrap_or(6);
        let highest = powers.max().unwrap_or(lowest) + 1;
        let bottom = self.height + SECTION_GAP + LATENCY_HEIGHT;
        let y_of = |power: f64| {
            let share = (power - f64::from(lowest)).max(0.0) / f64::from(highest - lowest);
            bottom - (share * f64::from(LATENCY_HEIGHT)).round() as u32
        };
        for power in lowest..=highest {
            self.add_rule(y_of(power.into()));
        }
        for power in [lowest, highest] {
            self.name_row(y_of(power.into()), &Nanos(10_u64.saturating_pow(power)).approximate());
        }
        self.name_row(bottom - LATENCY_HEIGHT / 2, "latency (log)");

        let are_operations = !graph.operations.is_empty();
        for request in requests {
            let paint = match (request.outcome, are_operations) {
                (OutcomeKind::Ok, true) => paint::OK,
                (OutcomeKind::Fail, true) => paint::FAILED,
                (OutcomeKind::Info, true) => paint::UNKNOWN,
                (OutcomeKind::Ok, false) => paint::ANSWERED,
                (_, false) => paint::UNANSWERED,
            };
            let (began_ns, took) = (time(request.began), Nanos(latency(&request)));
            let y = y_of(libm::log10(took.0.max(1) as f64));
            let text = format!(
                "{}: {}, after {}",
                graph.actor(request.began),
                request.text,
                took.approximate()
            );
            let event = request.ended.or(Some(request.began));
            self.add(TimelineMark {
                event,
                ..TimelineMark::new(paint, began_ns..began_ns + took.0, y..y, text)
            });
        }
        if let Some(omission) = graph.omission.as_ref().filter(|_| !are_operations) {
            let (from, until) = (seconds(omission.from_ns), seconds(omission.until_ns));
            self.notes.push(format!("The requests from {from} to {until} were not traced."));
        }
        self.height = bottom + 2 * SECTION_GAP;
    }

    /// Stacked bars of the messages that hosts and clients send in each second.
    pub(super) fn add_messages(&mut self, graph: &EventGraph, recording: &Recording) {
        let edges_ns =
            Vec::from_iter((0..=BINS).map(|bin| self.axis.scale.time_ns(bin as f64 / BINS as f64)));
        let families = count_messages(graph, recording, &edges_ns);
        if families.is_empty() {
            return;
        }
        let rate = |count: u64, bin: usize| {
            count as f64 * 1e9 / (edges_ns[bin + 1] - edges_ns[bin]).max(1) as f64
        };
        let total = |bin| rate(families.iter().map(|family| family.counts[bin]).sum(), bin);
        let peak = (0..BINS).map(total).fold(1.0, f64::max) as u64 + 1;
        let highest = peak.next_multiple_of(10_u64.pow(peak.ilog10())) as f64;
        let top = self.height + SECTION_GAP;
        self.height = top + RATE_HEIGHT;
        self.add_rule(top);
        self.name_row(top, &format!("{highest}/s"));
        self.name_row(top + RATE_HEIGHT * 2 / 3, "messages");

        let bottom = self.height;
        let y_of = |rate: f64| bottom - (rate / highest * f64::from(RATE_HEIGHT)).ceil() as u32;
        let mut stacked = [0; BINS];
        for (FamilyCounts { name, counts }, paint) in families.iter().zip(paint::MESSAGES) {
            self.explain(paint, name);
            for (bin, count) in counts.iter().enumerate().filter(|(_, count)| **count > 0) {
                let y = y_of(rate(stacked[bin] + count, bin))..y_of(rate(stacked[bin], bin));
                stacked[bin] += count;
                let text = format!("{name}: {}, including replies", count_of(*count, "message"));
                self.add(TimelineMark::new(paint, edges_ns[bin]..edges_ns[bin + 1], y, text));
            }
        }
    }
}

/// Counts the sent messages between these times, most frequent family first. The rarest families
/// share the last paint.
fn count_messages<'a>(
    graph: &'a EventGraph,
    recording: &'a Recording,
    edges_ns: &[u64],
) -> Vec<FamilyCounts<'a>> {
    let mut by_family: BTreeMap<&str, [u64; BINS]> = BTreeMap::new();
    let mut family_of_kind: BTreeMap<&str, &str> = BTreeMap::new();
    let bin_of = |time_ns: u64| edges_ns[1..BINS].partition_point(|edge| *edge <= time_ns);
    // No host has sent a duplicate, or the request of a script.
    for message in
        graph.messages.iter().filter(|message| !message.is_copy && message.number.is_some())
    {
        let name = family_of_kind.entry(&message.kind).or_insert_with(|| family(graph, message));
        let counts = by_family.entry(name).or_insert([0; BINS]);
        counts[bin_of(graph.events[message.sent].time_ns)] += 1;
    }
    for (kind, times_ns) in &recording.omitted_messages {
        let name = family_of_kind.get(kind.as_str()).copied().unwrap_or(kind);
        let counts = by_family.entry(name).or_insert([0; BINS]);
        for time_ns in times_ns.iter().take_while(|time_ns| **time_ns <= graph.end_ns) {
            counts[bin_of(*time_ns)] += 1;
        }
    }

    let mut families =
        Vec::from_iter(by_family.into_iter().map(|(name, counts)| FamilyCounts { name, counts }));
    families.sort_by_cached_key(|family| Reverse(family.counts.iter().sum::<u64>()));
    if families.len() > paint::MESSAGES.len() {
        let rare = families.split_off(paint::MESSAGES.len() - 1);
        let counts = std::array::from_fn(|bin| rare.iter().map(|family| family.counts[bin]).sum());
        families.push(FamilyCounts { name: "other kinds", counts });
    }
    families
}
