//! Executes the steps of a script, and advances the simulation whenever a step waits.
//!
//! The script and each `beside` block are separate *programs*. Each program is a future that sleeps
//! until some virtual time. The executor advances the simulation to the earliest such time and
//! polls that program. So steps are sequential code, without threads or a second clock.

mod agree;
mod ask;
mod committed;
mod expect;
pub(super) mod ledger;
mod measure;
mod program;
mod submit;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

use seedbed_sim::{NodeId, SimTime, VecMap};

use self::ledger::Ledger;
use self::program::{Halt, Program, References, StepResult};
use super::driver::{Driver, RunEnd};
use crate::format::Step;

/// The state that all programs of a script share.
pub(super) struct SharedState<'d, 'w> {
    driver: &'d mut Driver<'w>,
    ledger: Rc<RefCell<Ledger>>,
    /// The ids of the script's faults, by path.
    faults: VecMap<String, usize>,
    /// Programs that were spawned but are not scheduled yet.
    begun: Vec<Spawn>,
    /// Whether unbounded loops must stop after their current round.
    is_finishing: bool,
    /// The wake-up condition of the program that was just polled.
    rest: Option<WakeUp>,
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
    Until(SimTime),
    /// Wakes when every other program has ended.
    Alone,
}

/// A running program.
struct Task<'s> {
    future: Pin<Box<dyn Future<Output = StepResult> + 's>>,
    bound: Bound,
}

/// A running script.
pub(crate) struct Script<'d, 'w> {
    shared: RefCell<SharedState<'d, 'w>>,
}

impl<'d, 'w> Script<'d, 'w> {
    pub(crate) fn new(driver: &'d mut Driver<'w>, ledger: &Rc<RefCell<Ledger>>) -> Self {
        let shared = SharedState {
            driver,
            ledger: ledger.clone(),
            faults: VecMap::new(),
            begun: Vec::new(),
            is_finishing: false,
            rest: None,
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
        let steps = self.shared.borrow().driver.scenario.script.clone().into();
        let (references, bound) = (References::new(), Bound::new());
        let script = Spawn { steps, path: "script".to_owned(), references, bound };
        let (mut programs, mut turns) = (0, 0);
        // Sleeping programs, keyed by wake-up condition and a sequence number that breaks ties in
        // FIFO order.
        let mut sleeping = BTreeMap::new();
        let now = || WakeUp::Until(self.shared.borrow().driver.world.now());
        sleeping.insert((now(), turns), self.task(script, programs));
        while let Some(((rest, _), mut task)) = sleeping.pop_first() {
            match rest {
                WakeUp::Until(time) => self.shared.borrow_mut().driver.advance(time)?,
                // Several programs are waiting for each other.
                WakeUp::Alone if !sleeping.is_empty() => break,
                WakeUp::Alone => {}
            }
            turns += 1;
            match self.poll_task(&mut task) {
                Poll::Pending => {
                    let rest = self.shared.borrow_mut().rest.take();
                    sleeping.insert((rest.unwrap_or_else(now), turns), task);
                }
                Poll::Ready(Ok(())) => {}
                Poll::Ready(Err(Halt::RunEnd(over))) => return Err(over),
                Poll::Ready(Err(Halt::NewTerm)) => {
                    unreachable!("`in_one_term` handles every `NewTerm`")
                }
            }
            let begun = std::mem::take(&mut self.shared.borrow_mut().begun);
            for begun in begun {
                (programs, turns) = (programs + 1, turns + 1);
                sleeping.insert((now(), turns), self.task(begun, programs));
            }
        }
        Ok(())
    }

    fn task(&self, begun: Spawn, number: u64) -> Task<'_> {
        let program = Program::new(&self.shared, number, begun.references);
        Task { future: Box::pin(program.run(begun.steps, begun.path)), bound: begun.bound }
    }

    /// Passes a program's bound names to the fault injector, and polls the program.
    fn poll_task(&self, task: &mut Task<'_>) -> Poll<StepResult> {
        let swap = |bound: &mut Bound| {
            std::mem::swap(bound, &mut self.shared.borrow_mut().driver.injector.bound);
        };
        swap(&mut task.bound);
        let polled = task.future.as_mut().poll(&mut Context::from_waker(Waker::noop()));
        swap(&mut task.bound);
        polled
    }
}
