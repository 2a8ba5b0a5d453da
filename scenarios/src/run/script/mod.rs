//! The operator: takes the steps of a script one after the other, and lets the simulation run
//! whenever a step waits.
//!
//! What is taken beside the script is a *program* of its own. Each program is a future that rests
//! until a moment of virtual time; the operator lets the simulation run to the earliest, and gives
//! the turn to whose rest ends there. So steps read as straight code, and there is neither a thread
//! nor a second clock.

mod agree;
mod ask;
mod committed;
mod expect;
mod measure;
mod program;
mod submit;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

use seedbed_sim::{NodeId, SimTime, VecMap};

use self::program::{Done, Halt, Program, References};
use super::books::Books;
use super::driver::{Driver, Over};
use crate::format::Step;

/// What the programs of a script share.
pub(super) struct Desk<'d, 'w> {
    driver: &'d mut Driver<'w>,
    books: Rc<RefCell<Books>>,
    /// The faults among the steps, by where they stand.
    leaves: VecMap<String, usize>,
    /// What a program has begun beside the script, and the operator has not taken up yet.
    begun: Vec<Begun>,
    /// Whether what repeats without an end ends with its round.
    is_finishing: bool,
    /// Until when the program rests whose turn it was.
    rest: Option<Rest>,
    /// Where the script is.
    at: String,
    /// The number of steps that all programs have begun.
    steps: u64,
    /// The time of the latest step, and the number of steps before that time.
    instant: (SimTime, u64),
    /// The number of programs beside the script that have not ended.
    programs: u32,
}

/// Steps that are to be taken beside the script.
struct Begun {
    steps: Rc<[Step]>,
    path: String,
    /// What was bound by then, to submissions and to hosts.
    references: References,
    bound: Bound,
}

/// Hosts by the names that stand for them.
type Bound = VecMap<String, Vec<NodeId>>;

/// What a program waits for, in the order in which programs go on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Rest {
    Until(SimTime),
    /// Until every other program has ended.
    Alone,
}

/// A program at work.
struct Player<'s> {
    future: Pin<Box<dyn Future<Output = Done> + 's>>,
    bound: Bound,
}

/// A script at work.
pub(crate) struct Script<'d, 'w> {
    desk: RefCell<Desk<'d, 'w>>,
}

impl<'d, 'w> Script<'d, 'w> {
    pub(crate) fn new(driver: &'d mut Driver<'w>, books: &Rc<RefCell<Books>>) -> Self {
        let desk = Desk {
            driver,
            books: books.clone(),
            leaves: VecMap::new(),
            begun: Vec::new(),
            is_finishing: false,
            rest: None,
            at: "script".to_owned(),
            steps: 0,
            instant: (SimTime::ZERO, 0),
            programs: 0,
        };
        Script { desk: RefCell::new(desk) }
    }

    /// Where the script is.
    pub(crate) fn at(&self) -> String {
        self.desk.borrow().at.clone()
    }

    /// Takes every step, and waits for what is beside them.
    pub(crate) fn run(&self) -> Result<(), Over> {
        let steps = self.desk.borrow().driver.scenario.script.clone().into();
        let (references, bound) = (References::new(), Bound::new());
        let script = Begun { steps, path: "script".to_owned(), references, bound };
        // How many programs there were, and how many turns.
        let (mut programs, mut turns) = (0, 0);
        // The programs that have not ended, by their rest and the turn in which it began: of two
        // that rest until the same moment, the first goes on first.
        let mut resting = BTreeMap::new();
        let now = || Rest::Until(self.desk.borrow().driver.world.now());
        resting.insert((now(), turns), self.player(script, programs));
        while let Some(((rest, _), mut player)) = resting.pop_first() {
            match rest {
                Rest::Until(time) => self.desk.borrow_mut().driver.advance(time)?,
                // Several wait for each other.
                Rest::Alone if !resting.is_empty() => break,
                Rest::Alone => {}
            }
            turns += 1;
            match self.give_turn(&mut player) {
                Poll::Pending => {
                    let rest = self.desk.borrow_mut().rest.take();
                    resting.insert((rest.unwrap_or_else(now), turns), player);
                }
                Poll::Ready(Ok(())) => {}
                Poll::Ready(Err(Halt::Over(over))) => return Err(over),
                Poll::Ready(Err(Halt::NewTerm)) => {
                    unreachable!("steps halt for a new term only inside of those that try again")
                }
            }
            let begun = std::mem::take(&mut self.desk.borrow_mut().begun);
            for begun in begun {
                (programs, turns) = (programs + 1, turns + 1);
                resting.insert((now(), turns), self.player(begun, programs));
            }
        }
        Ok(())
    }

    fn player(&self, begun: Begun, number: u64) -> Player<'_> {
        let program = Program::new(&self.desk, number, begun.references);
        Player { future: Box::pin(program.run(begun.steps, begun.path)), bound: begun.bound }
    }

    /// Lets a program go on until it rests. While it does, what it has bound is what is bound.
    fn give_turn(&self, player: &mut Player<'_>) -> Poll<Done> {
        let swap = |bound: &mut Bound| {
            std::mem::swap(bound, &mut self.desk.borrow_mut().driver.director.bound);
        };
        swap(&mut player.bound);
        let polled = player.future.as_mut().poll(&mut Context::from_waker(Waker::noop()));
        swap(&mut player.bound);
        polled
    }
}
