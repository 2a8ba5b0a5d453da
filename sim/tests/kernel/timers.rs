//! Setting, resetting and cancelling timers, including a comparison with a naive model.

use std::collections::BTreeMap;

use proptest::prelude::*;
use seedbed_sim::control::{HoldId, KernelFault};

use crate::kernel::puppet::{Event, N1, World, ms};

/// Setting a timer again replaces it. Cancelling an unset or expired timer has no effect.
#[test]
fn timer_is_identified_by_its_tag() {
    let mut world = World::new(1, |_, ctx, event| match event {
        Event::Asked { op: 0, .. } => {
            ctx.cancel_timer(1);
            ctx.set_timer(1, ms(10));
            ctx.set_timer(2, ms(10));
            ctx.set_timer(3, ms(10));
            ctx.cancel_timer(3);
        }
        Event::Asked { .. } => ctx.set_timer(1, ms(3)),
        Event::Timer(1) => ctx.cancel_timer(1),
        Event::Boot | Event::Word { .. } | Event::Timer(_) => {}
    });
    world.order_at(5, N1, 0).order_at(8, N1, 1);
    assert_eq!(world.seen(40), ["11ms n1 timer 1", "15ms n1 timer 2"]);
    world.order_at(50, N1, 0).order_at(59, N1, 1);
    assert_eq!(world.seen(90), ["60ms n1 timer 2", "62ms n1 timer 1"]);
}

#[test]
fn simultaneous_timers_fire_in_the_order_they_were_last_set() {
    let mut world = World::new(1, |_, ctx, event| {
        if let Event::Asked { .. } = event {
            for timer in [1, 2, 3, 1] {
                ctx.set_timer(timer, ms(10));
            }
        }
    });
    world.order_at(5, N1, 0);
    assert_eq!(world.seen(40), ["15ms n1 timer 2", "15ms n1 timer 3", "15ms n1 timer 1"]);
}

#[derive(Clone, Copy, Debug)]
enum Order {
    Set(u8, u64),
    Cancel(u8),
    /// Keeps the host busy for this number of milliseconds.
    Busy(u64),
}

/// The order that the host executes when `timer` fires.
fn on_timer(timer: u8) -> Option<Order> {
    match timer {
        0 => Some(Order::Set(1, 0)),
        1 => Some(Order::Set(3, 2 * UNIT)),
        2 => Some(Order::Cancel(3)),
        _ => None,
    }
}

const TAGS: u8 = 6;

/// Keeps the test's inputs from coinciding. Modulo `UNIT`, orders arrive at time 1, pauses start at
/// 3 and pauses end at 7. Each busy step adds 8. Only timers can coincide with other events.
const UNIT: u64 = 1024;

fn encode(order: Order) -> u64 {
    match order {
        Order::Set(timer, after) => u64::from(timer) << 32 | after,
        Order::Cancel(timer) => 1 << 60 | u64::from(timer),
        Order::Busy(time) => 2 << 60 | time,
    }
}

fn decode(word: u64) -> Order {
    match word >> 60 {
        0 => Order::Set((word >> 32) as u8, word & 0xffff_ffff),
        1 => Order::Cancel(word as u8),
        _ => Order::Busy(word & 0xffff_ffff),
    }
}

/// The naive model: an event queue ordered by (time, sequence number), and an inbox.
#[derive(Default)]
struct NaiveModel {
    queue: BTreeMap<(u64, u64), ModelEvent>,
    /// For each active timer, the sequence number from when it was last set.
    set: BTreeMap<u8, u64>,
    inbox: Vec<ModelEvent>,
    numbers: u64,
    fired: Vec<String>,
    now: u64,
    paused: bool,
    busy_until: u64,
    /// The test's inputs. Each is scheduled only when the previous one is due.
    plan: std::collections::VecDeque<(u64, Planned)>,
}

#[derive(Clone, Copy)]
enum ModelEvent {
    Timer(u8, u64),
    Order(Order),
    /// The next entry of `plan` is due.
    Planned,
    /// A pause or busy step has ended, so the host may drain its inbox.
    Ready,
}

/// An input from the test.
#[derive(Clone, Copy)]
enum Planned {
    Order(Order),
    Pause,
    Resume,
}

impl NaiveModel {
    fn add(&mut self, time: u64, event: ModelEvent) -> u64 {
        self.numbers += 1;
        self.queue.insert((time, self.numbers), event);
        self.numbers
    }

    fn execute(&mut self, order: Order) {
        match order {
            Order::Set(timer, after) => {
                let time = self.now + after;
                let number = self.numbers + 1;
                self.add(time, ModelEvent::Timer(timer, number));
                self.set.insert(timer, number);
            }
            Order::Cancel(timer) => {
                self.set.remove(&timer);
            }
            Order::Busy(time) => {
                self.busy_until = self.now + time;
                self.add(self.busy_until, ModelEvent::Ready);
            }
        }
    }

    fn handle(&mut self, event: ModelEvent) {
        match event {
            ModelEvent::Timer(timer, number) if self.set.get(&timer) == Some(&number) => {
                self.set.remove(&timer);
                self.fired.push(format!("{}ms n1 timer {timer}", self.now));
                if let Some(order) = on_timer(timer) {
                    self.execute(order);
                }
            }
            ModelEvent::Order(order) => self.execute(order),
            ModelEvent::Timer(..) | ModelEvent::Planned | ModelEvent::Ready => {}
        }
    }

    fn drain(&mut self) {
        while !self.paused && self.busy_until <= self.now && !self.inbox.is_empty() {
            let first = self.inbox.remove(0);
            self.handle(first);
            // Timers that are due now go to the back of the inbox.
            while let Some((&key, &event)) = self.queue.iter().next() {
                if key.0 > self.now || !matches!(event, ModelEvent::Timer(..)) {
                    break;
                }
                self.queue.remove(&key);
                self.inbox.push(event);
            }
        }
    }

    fn plan_next(&mut self) {
        if let Some(&(time, _)) = self.plan.front() {
            self.add(time, ModelEvent::Planned);
        }
    }

    /// An order becomes a separate event. A fault takes effect immediately.
    fn planned(&mut self) {
        let (time, event) = self.plan.pop_front().expect("the plan has another entry");
        match event {
            Planned::Order(order) => {
                self.add(time, ModelEvent::Order(order));
            }
            Planned::Pause => self.paused = true,
            Planned::Resume => {
                self.paused = false;
                self.add(time, ModelEvent::Ready);
            }
        }
        self.plan_next();
    }

    fn run(mut self, through: u64) -> Vec<String> {
        self.plan_next();
        while let Some((&(time, number), &event)) = self.queue.iter().next() {
            if time > through {
                break;
            }
            self.queue.remove(&(time, number));
            self.now = time;
            match event {
                ModelEvent::Planned => self.planned(),
                ModelEvent::Ready => self.drain(),
                ModelEvent::Timer(..) | ModelEvent::Order(_) => {
                    let ready = !self.paused && self.busy_until <= self.now;
                    if ready && self.inbox.is_empty() {
                        self.handle(event);
                    } else {
                        self.inbox.push(event);
                    }
                }
            }
        }
        self.fired
    }
}

fn order() -> impl Strategy<Value = Order> {
    prop_oneof![
        4 => (0..TAGS, 0..12_u64).prop_map(|(tag, after)| Order::Set(tag, after * UNIT)),
        2 => (0..TAGS).prop_map(Order::Cancel),
        1 => (0..8_u64).prop_map(|time| Order::Busy(time * UNIT + 8)),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 500,
        failure_persistence: None,
        ..ProptestConfig::default()
    })]
    /// Orders and timer handlers set, reset and cancel timers across pauses and busy steps. The
    /// kernel and the model must fire the same timers at the same times and in the same order.
    #[test]
    fn timers_fire_as_in_the_naive_model(
        orders in prop::collection::vec((0..6_u64, order()), 1..60),
        pauses in prop::collection::vec((1..30_u64, 1..30_u64), 0..4),
    ) {
        let mut world = World::new(1, |_, ctx, event| {
            let order = match event {
                Event::Asked { op, .. } => Some(decode(op)),
                Event::Timer(timer) => on_timer(timer),
                Event::Boot | Event::Word { .. } => None,
            };
            match order {
                Some(Order::Set(timer, after)) => ctx.set_timer(timer, ms(after)),
                Some(Order::Cancel(timer)) => ctx.cancel_timer(timer),
                Some(Order::Busy(time)) => ctx.busy(ms(time)),
                None => {}
            }
        });
        let mut naive = NaiveModel::default();
        let mut plan = BTreeMap::new();
        let mut time = 0;
        for (wait, order) in orders {
            time += wait;
            plan.entry(UNIT * time + 1).or_insert_with(Vec::new).push(order);
        }
        let mut stops: Vec<(u64, Planned)> = Vec::new();
        for (at, orders) in plan {
            stops.extend(orders.into_iter().map(|order| (at, Planned::Order(order))));
        }
        let mut from = 0;
        for (wait, length) in pauses {
            from += UNIT * wait;
            stops.push((from + 3, Planned::Pause));
            from += UNIT * length;
            stops.push((from + 7, Planned::Resume));
        }
        stops.sort_by_key(|(at, _)| *at);
        let end = stops.last().map_or(0, |(at, _)| *at) + 600 * UNIT;
        let mut hold: Option<HoldId> = None;
        for (at, event) in stops {
            naive.plan.push_back((at, event));
            match event {
                Planned::Order(order) => {
                    world.order_at(at, N1, encode(order));
                }
                Planned::Pause => hold = world.stop_at(at).inject(KernelFault::Pause(N1)),
                Planned::Resume => {
                    let hold = hold.take().expect("a pause precedes each resume");
                    world.stop_at(at).release(hold);
                }
            }
        }
        prop_assert_eq!(world.seen(end), naive.run(end));
    }
}
