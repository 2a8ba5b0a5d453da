//! A harness that sends many messages over one link and records the outcome of each.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use seedbed_sim::control::{
    Config, KernelFault, MessageCounts, MessageFate, TraceEntry, TraceEvent, Tracer,
};
use seedbed_sim::{NodeId, SimTime};

use crate::kernel::puppet::{Event, N1, N2, Word, World};

/// The outcome of one message from n1 to n2.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Outcome {
    /// The fate at send time, such as `arrives`, `clogged`, `queued`, `lost` or `cut`.
    pub fate: String,
    /// The time from sending to handling, or `None` if the message was never handled.
    pub after_ns: Option<u64>,
    /// Like `after_ns`, for the duplicate.
    pub copy_after_ns: Option<u64>,
    pub copied: bool,
    pub corrupted: bool,
    pub undecodable: bool,
    /// The actual destination of a misdirected message.
    pub misdirected_to: Option<NodeId>,
}

/// The message outcomes and counters of a run.
pub struct Report {
    /// In send order.
    pub outcomes: Vec<Outcome>,
    pub counts: MessageCounts,
}

impl Report {
    pub fn count(&self, is: impl Fn(&Outcome) -> bool) -> u64 {
        self.outcomes.iter().filter(|outcome| is(outcome)).count() as u64
    }

    /// The latencies of the handled messages, in ascending order.
    pub fn latencies(&self) -> Vec<u64> {
        let mut latencies: Vec<_> =
            self.outcomes.iter().filter_map(|outcome| outcome.after_ns).collect();
        latencies.sort_unstable();
        latencies
    }
}

#[derive(Default)]
struct Ledger {
    outcomes: Vec<Outcome>,
    /// Maps a message id to (index in `outcomes`, whether it is a duplicate, send time).
    by_id: BTreeMap<u32, (usize, bool, SimTime)>,
}

impl Ledger {
    fn record(&mut self, entry: &TraceEntry<'_>) {
        match entry.what {
            TraceEvent::Sent { message_id, fate, to: N2, .. } if entry.host == Some(N1) => {
                self.by_id.insert(message_id, (self.outcomes.len(), false, entry.time));
                self.outcomes.push(Outcome { fate: fate.name().to_owned(), ..Outcome::default() });
            }
            TraceEvent::Copied { message_id, copy } => {
                if let Some(&(index, _, sent)) = self.by_id.get(&message_id) {
                    self.outcomes[index].copied = true;
                    self.by_id.insert(copy, (index, true, sent));
                }
            }
            TraceEvent::Corrupted { message_id } => {
                self.update(message_id, |outcome| outcome.corrupted = true)
            }
            TraceEvent::Misdirected { message_id, to, .. } => {
                self.update(message_id, |outcome| outcome.misdirected_to = Some(to));
            }
            TraceEvent::Dropped { message_id, why: MessageFate::Undecodable, .. } => {
                self.update(message_id, |outcome| outcome.undecodable = true);
            }
            TraceEvent::Handled { message_id, .. } => {
                if let Some((index, is_copy, sent)) = self.by_id.remove(&message_id) {
                    let after_ns = Some((entry.time - sent).as_nanos() as u64);
                    let outcome = &mut self.outcomes[index];
                    let place =
                        if is_copy { &mut outcome.copy_after_ns } else { &mut outcome.after_ns };
                    *place = after_ns;
                }
            }
            _ => {}
        }
    }

    /// Updates the outcome of an original message. Ignores duplicates.
    fn update(&mut self, message_id: u32, change: impl Fn(&mut Outcome)) {
        if let Some(&(index, false, _)) = self.by_id.get(&message_id) {
            change(&mut self.outcomes[index]);
        }
    }
}

struct Listener(Rc<RefCell<Ledger>>);

impl Tracer for Listener {
    fn record(&mut self, entry: &TraceEntry<'_>) {
        self.0.borrow_mut().record(entry);
    }

    fn event_over(&mut self, _: u64, _: u64) {}
}

/// A world in which n1 sends a batch of messages to n2 on each request.
pub struct Wire {
    pub world: World,
    ledger: Rc<RefCell<Ledger>>,
}

impl Wire {
    pub fn new(hosts: u32, tune: impl FnOnce(&mut Config)) -> Wire {
        let mut world = World::tuned(hosts, tune, |_, ctx, event| {
            if let Event::Asked { op: count, .. } = event {
                let kind = |value| (value % 3) as u8;
                for value in 0..count {
                    ctx.send(N2, Word { kind: kind(value), value });
                }
            }
        });
        let ledger = Rc::new(RefCell::new(Ledger::default()));
        world.sim.set_tracer(Box::new(Listener(ledger.clone())));
        Wire { world, ledger }
    }

    /// Sends `count` messages at `millis`.
    pub fn send(&mut self, millis: u64, count: u64) -> &mut Self {
        self.world.order_at(millis, N1, count).until(millis);
        self
    }

    /// Runs the remaining events and returns the report.
    pub fn finish(mut self) -> Report {
        self.world.until(1_000_000_000);
        Report { outcomes: self.ledger.take().outcomes, counts: self.world.sim.messages() }
    }
}

/// Sends `count` messages from n1 to n2 under `faults`, in a world of three hosts.
pub fn transmit(
    count: u64,
    tune: impl FnOnce(&mut Config),
    faults: impl IntoIterator<Item = KernelFault>,
) -> Report {
    let mut wire = Wire::new(3, tune);
    for fault in faults {
        wire.world.sim.inject(fault).expect("the fault must take effect");
    }
    wire.send(10, count);
    wire.finish()
}

/// Asserts that `found` is within three standard deviations of `count * share`. `spread` scales the
/// binomial variance; pass 1 for independent trials.
pub fn assert_share(found: u64, count: u64, share: f64, spread: f64) {
    let (found, count) = (found as f64, count as f64);
    let sigma = (count * share * (1.0 - share) * spread).sqrt();
    let off = found - count * share;
    assert!(off.abs() <= 3.0 * sigma, "{found} of {count} is {:.1} sigma off", off / sigma);
}
