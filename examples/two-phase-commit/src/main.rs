//! Two-phase commit with presumed abort (Mohan, Lindsay and Obermarck 1986, section 3).
//!
//! The first host coordinates, and the others take part in every transaction. A participant logs
//! its yes vote, and then asks until it learns the decision. The coordinator logs only commits: a
//! transaction that it does not know has aborted.
//!
//! Left out: the data and locks of transactions, and the acknowledgements that let the coordinator
//! forget a commit. A participant votes no on every seventh transaction instead.

mod service;

use seedbed::prelude::*;
use service::{Op, Transactions};

const LOG: &str = "log";
const TIMEOUT: Duration = Duration::from_millis(200);

#[derive(Serialize)]
struct Site {
    #[serde(skip)]
    bug: Option<Bug>,
    states: BTreeMap<u64, State>,
    /// On the coordinator: the client and the yes votes of each undecided transaction.
    voting: BTreeMap<u64, (OpId, BTreeSet<NodeId>)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
enum State {
    Prepared,
    Committed,
    Aborted,
}

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
enum Msg {
    Prepare {
        txn: u64,
    },
    /// A repeated vote also asks for the decision.
    Vote {
        txn: u64,
        yes: bool,
    },
    Decision {
        txn: u64,
        state: State,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
enum Timer {
    Abort { txn: u64 },
    Ask { txn: u64 },
}

options! {
    struct Params {
        /// A bug to plant.
        bug: Option<Bug> = None,
    }
}

bugs! {
    CommitNotLogged = "commit-not-logged" breaks "agreement" {
        about: "The coordinator keeps its decision only in memory.",
    }
    VoteNotSynced = "vote-not-synced" breaks "outcomes-kept" {
        about: "A participant votes before its log is on disk.",
    }
}

impl Node for Site {
    type Service = Transactions;
    type Message = Msg;
    type Timer = Timer;
    type Params = Params;

    fn boot(ctx: &mut Context<'_, Self>, params: &Params) -> Self {
        let log = journal::open(&mut ctx.disk(), LOG).expect("the disk works");
        let site =
            Site { bug: params.bug, states: log.into_iter().collect(), voting: BTreeMap::new() };
        site.all(State::Prepared).for_each(|txn| site.vote(ctx, txn));
        site
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: Op) {
        match op {
            Op::Commit(txn) if ctx.me() == ctx.members()[0] => {
                self.voting.insert(txn, (id, BTreeSet::new()));
                ctx.broadcast(Msg::Prepare { txn });
                ctx.set_timer(Timer::Abort { txn }, TIMEOUT);
            }
            Op::Commit(_) => ctx.try_elsewhere(id, Some(ctx.members()[0])),
            // A prepared transaction blocks readers, because it may have committed.
            Op::List if self.all(State::Prepared).next().is_some() => ctx.try_elsewhere(id, None),
            Op::List => ctx.reply(id, self.all(State::Committed).collect()),
        }
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: Msg) {
        match message {
            Msg::Prepare { txn } => {
                if !self.states.contains_key(&txn) {
                    let refuses = txn % 7 == ctx.me().index() as u64;
                    self.log(ctx, txn, if refuses { State::Aborted } else { State::Prepared });
                }
                self.vote(ctx, txn);
            }
            Msg::Vote { txn, yes } => match self.voting.get_mut(&txn) {
                Some(_) if !yes => self.decide(ctx, txn, State::Aborted),
                Some((_, votes)) => {
                    votes.insert(from);
                    if votes.len() == ctx.peers().count() {
                        self.decide(ctx, txn, State::Committed);
                    }
                }
                None => {
                    let state = self.states.get(&txn).copied().unwrap_or(State::Aborted);
                    // The commit may still be on its way to the disk.
                    ctx.sync();
                    ctx.send(from, Msg::Decision { txn, state });
                }
            },
            Msg::Decision { txn, state } => {
                if self.states.get(&txn).is_none_or(|known| *known == State::Prepared) {
                    self.log(ctx, txn, state);
                }
                ctx.cancel_timer(Timer::Ask { txn });
            }
        }
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, timer: Timer) {
        match timer {
            Timer::Abort { txn } => self.decide(ctx, txn, State::Aborted),
            Timer::Ask { txn } => self.vote(ctx, txn),
        }
    }
}

impl Site {
    fn all(&self, wanted: State) -> impl Iterator<Item = u64> {
        self.states.iter().filter(move |(_, state)| **state == wanted).map(|(txn, _)| *txn)
    }

    fn log(&mut self, ctx: &mut Context<'_, Self>, txn: u64, state: State) {
        self.states.insert(txn, state);
        if self.bug != Some(Bug::CommitNotLogged) || ctx.me() != ctx.members()[0] {
            journal::append(&mut ctx.disk(), LOG, &(txn, state)).expect("the disk works");
        }
        ctx.note(|| format!("marks transaction {txn} as {state:?}"));
    }

    fn vote(&self, ctx: &mut Context<'_, Self>, txn: u64) {
        if self.bug != Some(Bug::VoteNotSynced) {
            ctx.sync();
        }
        let yes = self.states.get(&txn) != Some(&State::Aborted);
        ctx.send(ctx.members()[0], Msg::Vote { txn, yes });
        ctx.set_timer(Timer::Ask { txn }, TIMEOUT);
    }

    fn decide(&mut self, ctx: &mut Context<'_, Self>, txn: u64, state: State) {
        let Some((client, _)) = self.voting.remove(&txn) else { return };
        if state == State::Committed {
            self.log(ctx, txn, state);
            ctx.sync();
        }
        ctx.broadcast(Msg::Decision { txn, state });
        ctx.reply(client, BTreeSet::from_iter((state == State::Committed).then_some(txn)));
    }
}

impl Protocol for Site {
    const NAME: &'static str = "two-phase-commit";
    const OPTIONS: fn() -> Schema = Params::schema;

    fn invariants(_: &Params) -> Vec<Box<dyn Invariant<Self>>> {
        let mut decisions = BTreeMap::new();
        let about = "all participants get the same decision";
        vec![invariant::<Self>("agreement", about, Watch::SENT, move |seen, _| {
            let Observation::Sent { to, message: &Msg::Decision { txn, state }, .. } = *seen else {
                return Ok(());
            };
            let first = *decisions.entry(txn).or_insert(state);
            ensure(first == state, || {
                InvariantError::new(format!(
                    "transaction {txn} was {first:?}, but {to} is told {state:?}"
                ))
                .item(txn)
            })
        })]
    }

    fn bugs() -> &'static [BugInfo] {
        BUGS
    }
}

/// Runs allocate a lot, and mimalloc takes a third of the time of the system's allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    seedbed::main(Registry::new().with::<Site>())
}

#[test]
fn only_planted_bugs_break_atomicity() {
    let faults = || sweep::<Site>("scenarios/faults.json");
    faults().assert_passes();
    BUGS.iter().for_each(|bug| faults().set("params.bug", bug.name).assert_violates(bug.property));
}
