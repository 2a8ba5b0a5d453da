//! Executes the steps of a script, and advances the simulation whenever a step waits.
//!
//! The script and each `beside` block are separate *programs*. Each program is a future that sleeps
//! until some virtual time. The executor advances the simulation to the earliest such time and
//! polls that program. So steps are sequential code, without threads or a second clock.

mod agree;
mod ask;
mod committed;
mod expect;
mod instant;
pub(super) mod ledger;
mod measure;
mod program;
mod submit;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

use seedbed_format::Step;
use seedbed_sim::{NodeId, SimTime, VecMap};

use self::ledger::Ledger;
use self::program::{Halt, Program, References, StepResult};
use crate::drive::Run;
use crate::outcome::RunEnd;

/// The state that all programs of a script share.
pub(super) struct SharedState<'d, 'w> {
    run: &'d mut Run<'w>,
    ledger: Rc<RefCell<Ledger>>,
    /// Programs that were spawned but are not scheduled yet.
    begun: Vec<Spawn>,
    /// Whether unbounded loops must stop after their current round.
    is_finishing: bool,
    /// The wake-up condition of the program that was just polled.
    rest: Option<WakeUp>,
    /// Whether that program also wakes when a message is sent.
    awaits_send: bool,
    /// The path of the main program's current step.
    at: String,
    /// The number of steps that all programs have begun.
    steps: u64,
    /// The virtual time of the latest step, and how many steps began at earlier times.
    instant: (SimTime, u64),
    /// The number of running `beside` programs.
    programs: u32,
}

/// A program that has not started yet.
struct Spawn {
    steps: Rc<[Step]>,
    path: String,
    /// The names that the parent had bound when it spawned the program.
    references: References,
    bound: Bound,
}

/// Hosts, by bound name.
type Bound = VecMap<String, Vec<NodeId>>;

/// The wake-up condition of a program. Its `Ord` decides which program resumes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum WakeUp {
    /// Wakes before the next event.
    AtOnce,
    Until(SimTime),
    /// Wakes when every other program has ended.
    Alone,
}

/// A running program.
struct Task<'s> {
    future: Pin<Box<dyn Future<Output = StepResult> + 's>>,
    bound: Bound,
}

/// The place of a program among the sleeping ones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Turn {
    wake_up: WakeUp,
    /// Breaks ties in FIFO order.
    sequence: u64,
}

/// The sleeping programs, in the order in which they resume.
#[derive(Default)]
struct Sleepers<'s> {
    tasks: BTreeMap<Turn, Task<'s>>,
    /// The programs that also wake when a message is sent. Invariant: each is a key of `tasks`.
    awaiting_send: Vec<Turn>,
    latest_sequence: u64,
}

impl<'s> Sleepers<'s> {
    fn add(&mut self, wake_up: WakeUp, task: Task<'s>) -> Turn {
        self.latest_sequence += 1;
        let turn = Turn { wake_up, sequence: self.latest_sequence };
        self.tasks.insert(turn, task);
        turn
    }

    fn on_send(&mut self) {
        for turn in std::mem::take(&mut self.awaiting_send) {
            let task = self.tasks.remove(&turn).expect("the program is asleep");
            self.add(WakeUp::AtOnce, task);
        }
    }

    fn pop_first(&mut self) -> Option<Task<'s>> {
        let (turn, task) = self.tasks.pop_first()?;
        self.awaiting_send.retain(|other| *other != turn);
        Some(task)
    }
}

/// A running script.
pub(crate) struct Script<'d, 'w> {
    shared: RefCell<SharedState<'d, 'w>>,
}

impl<'d, 'w> Script<'d, 'w> {
    pub(crate) fn new(run: &'d mut Run<'w>, ledger: &Rc<RefCell<Ledger>>) -> Self {
        let shared = SharedState {
            run,
            ledger: ledger.clone(),
            begun: Vec::new(),
            is_finishing: false,
            rest: None,
            awaits_send: false,
            at: "script".to_owned(),
            steps: 0,
            instant: (SimTime::ZERO, 0),
            programs: 0,
        };
        Script { shared: RefCell::new(shared) }
    }

    /// The path of the current step.
    pub(crate) fn at(&self) -> String {
        self.shared.borrow().at.clone()
    }

    /// Runs the script and all programs that it spawns.
    pub(crate) fn run(&self) -> Result<(), RunEnd> {
        let steps = self.shared.borrow().run.scenario.script.clone().into();
        let (references, bound) = (References::new(), Bound::new());
        let script = Spawn { steps, path: "script".to_owned(), references, bound };
        let mut programs = 0;
        let mut sleepers = Sleepers::default();
        let now = || WakeUp::Until(self.shared.borrow().run.world.now());
        sleepers.add(now(), self.task(script, programs));
        while let Some(mut task) = self.advance_to_next(&mut sleepers)? {
            match self.poll_task(&mut task) {
                Poll::Pending => {
                    let rest = self.shared.borrow_mut().rest.take();
                    let turn = sleepers.add(rest.unwrap_or_else(now), task);
                    if std::mem::take(&mut self.shared.borrow_mut().awaits_send) {
                        sleepers.awaiting_send.push(turn);
                    }
                }
                Poll::Ready(Ok(())) => {}
                Poll::Ready(Err(Halt::RunEnd(over))) => return Err(over),
                Poll::Ready(Err(Halt::NewTerm)) => {
                    unreachable!("`in_one_term` handles every `NewTerm`")
                }
            }
            let begun = std::mem::take(&mut self.shared.borrow_mut().begun);
            for begun in begun {
                programs += 1;
                sleepers.add(now(), self.task(begun, programs));
            }
        }
        Ok(())
    }

    /// Advances the simulation until a program wakes. `None` if no program can go on.
    fn advance_to_next<'s>(&self, sleepers: &mut Sleepers<'s>) -> Result<Option<Task<'s>>, RunEnd> {
        let run = &mut *self.shared.borrow_mut().run;
        let Some(first) = sleepers.tasks.keys().next() else { return Ok(None) };
        match first.wake_up {
            WakeUp::Until(time) if sleepers.awaiting_send.is_empty() => run.advance(time)?,
            WakeUp::Until(time) => {
                if run.advance_to_send(time)? {
                    sleepers.on_send();
                }
            }
            // Several programs are waiting for each other.
            WakeUp::Alone if sleepers.tasks.len() > 1 => return Ok(None),
            WakeUp::Alone | WakeUp::AtOnce => {}
        }
        Ok(sleepers.pop_first())
    }

    fn task(&self, begun: Spawn, number: u64) -> Task<'_> {
        let program = Program::new(&self.shared, number, begun.references);
        Task { future: Box::pin(program.run(begun.steps, begun.path)), bound: begun.bound }
    }

    /// Passes a program's variables to the selectors, and polls the program.
    fn poll_task(&self, task: &mut Task<'_>) -> Poll<StepResult> {
        let swap = |bound: &mut Bound| {
            std::mem::swap(bound, &mut self.shared.borrow_mut().run.world.operator.variables);
        };
        swap(&mut task.bound);
        let polled = task.future.as_mut().poll(&mut Context::from_waker(Waker::noop()));
        swap(&mut task.bound);
        polled
    }
}
