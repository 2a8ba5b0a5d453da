//! Explains a run that has reached a limit: which limit, and which messages filled the run.

use std::cmp::Reverse;
use std::fmt::Display;

use seedbed_format::{Limits, Nanos, Size};
use seedbed_sim::control::{CLIENT_REPLY, CLIENT_REQUEST, Kernel, Limit, MessageCounts};

use crate::outcome::{INTERRUPTED, LIMITS};
use crate::util::text::count_of;

/// The most message kinds that an explanation names.
const KINDS_MAX: usize = 3;
/// The traffic of a shorter run is not described.
const EVENTS_MIN: u64 = 5000;
/// A kind grows if it is sent at this many times its earlier rate.
const GROWTH_MIN: u128 = 3;

pub(crate) fn property_of(limit: Limit, kernel: &Kernel) -> &'static str {
    match kernel.programs().obstacle() {
        Some(obstacle) => obstacle.property,
        None if limit == Limit::Interrupt => INTERRUPTED,
        None => LIMITS,
    }
}

/// Names the limit, says what to do, and describes the recent traffic.
pub(crate) fn describe(limit: Limit, limits: &Limits, kernel: &Kernel) -> String {
    let Limits { events, events_per_instant: instant, memory } = *limits;
    let time = kernel.now();
    let reached = |why: &str| format!("the run reached a limit at {time}: {why}");
    let raise = |name: &str, value: &dyn Display, higher: &dyn Display| {
        reached(&format!(
            "`limits.{name}` is {value}. Raise it with `--set limits.{name}={higher}`"
        ))
    };
    let headline = match limit {
        Limit::Events => raise("events", &events, &(events * 10)),
        Limit::EventsPerInstant => raise("events_per_instant", &instant, &(instant * 10)),
        Limit::Memory => raise("memory", &memory, &Size(memory.0 * 2)),
        Limit::Queue => reached(
            "the event queue holds 8,388,608 messages and as many timers. This limit is fixed: \
             use longer periods, lower rates or fewer hosts",
        ),
        Limit::Time => {
            return reached(
                "simulated time ends after 584 years. This limit is fixed: use shorter durations",
            );
        }
        Limit::Obstacle => {
            let reason = kernel.programs().obstacle().map_or("", |obstacle| &obstacle.message);
            return format!("at {time}, {reason}");
        }
        Limit::Interrupt => format!("the run was interrupted at {time}"),
    };
    [vec![headline], recent_traffic(kernel)].concat().join("\n")
}

/// The messages of one kind, before and after the kernel's earlier sample.
struct KindTraffic<'a> {
    name: &'a str,
    earlier: u64,
    recent: u64,
}

/// Describes the message kinds that hosts have sent most often in the later part of the run.
fn recent_traffic(kernel: &Kernel) -> Vec<String> {
    let sample = kernel.earlier_traffic();
    let recent_time = Nanos(kernel.now().nanos() - sample.time.nanos());
    let events = kernel.events() - sample.events;
    let sent = kernel.counts().sent - sample.counts.sent;
    if kernel.events() < EVENTS_MIN {
        return Vec::new();
    }
    let period =
        format!("the last {} took {}", count_of(events, "event"), recent_time.approximate());
    if sent < events / 10 {
        let messages = count_of(sent, "message");
        return vec![format!(
            "{period} and sent only {messages}: look for a short timer, or a host that messages \
             itself"
        )];
    }

    let names = kernel.kinds().iter().map(|kind| &**kind).chain([CLIENT_REQUEST, CLIENT_REPLY]);
    let mut earlier = by_kind(&sample.counts);
    let mut kinds = Vec::new();
    for (name, total) in names.zip(by_kind(kernel.counts())) {
        let earlier = earlier.next().unwrap_or(0);
        kinds.push(KindTraffic { name, earlier, recent: total - earlier });
    }
    kinds.retain(|kind| kind.recent > sent / 100);
    kinds.sort_by_key(|kind| Reverse(kind.recent));

    let in_flight = count_of(kernel.messages().in_flight_at_end, "message");
    let mut lines = vec![format!("{period}, and left {in_flight} in flight. Sent in that time:")];
    for kind in kinds.iter().take(KINDS_MAX) {
        let growth = describe_growth(kind, Nanos(sample.time.nanos()), recent_time);
        lines.push(format!("  {} `{}`{growth}", kind.recent, kind.name));
    }
    lines
}

fn by_kind(counts: &MessageCounts) -> impl Iterator<Item = u64> + '_ {
    counts.by_kind.iter().copied().chain([counts.client_requests, counts.client_replies])
}

fn describe_growth(kind: &KindTraffic<'_>, earlier_time: Nanos, recent_time: Nanos) -> String {
    if recent_time == Nanos::ZERO || earlier_time == Nanos::ZERO {
        return String::new();
    }
    let recent = u128::from(kind.recent) * u128::from(earlier_time.0);
    let earlier = u128::from(kind.earlier) * u128::from(recent_time.0);
    match recent.checked_div(earlier) {
        None => ", growing: none was sent earlier".to_owned(),
        Some(factor) if factor >= GROWTH_MIN => {
            format!(", growing: {factor} times the earlier rate")
        }
        Some(_) => String::new(),
    }
}
