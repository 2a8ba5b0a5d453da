//! Two-phase commit with presumed abort (Mohan, Lindsay and Obermarck 1986, section 3).
//!
//! The first host coordinates, and the others take part in every transaction. A participant logs
//! its yes vote, and then asks until it learns the decision. The coordinator logs only commits: a
//! transaction that it does not know has aborted.
//!
//! Left out: the data and locks of transactions, and the acknowledgements that let the coordinator
//! forget a commit. A participant votes no on every seventh transaction instead.

mod service;

use std::fmt;

use seedbed::prelude::*;
use service::{Op, Transactions};

const LOG: &str = "log";
const TIMEOUT: Duration = Duration::from_millis(200);

/// The coordinator or a participant.
#[derive(Serialize)]
struct Site {
    #[serde(skip)]
    params: Params,
    /// The state of each transaction in this host's log.
    states: BTreeMap<u64, State>,
    /// On the coordinator: the undecided transactions.
    voting: BTreeMap<u64, Voting>,
}

#[derive(Serialize)]
struct Voting {
    client: OpId,
    yes_votes: BTreeSet<NodeId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
enum State {
    Prepared,
    Committed,
    Aborted,
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            State::Prepared => "prepared",
            State::Committed => "committed",
            State::Aborted => "aborted",
        })
    }
}

/// A record in the log. It replaces the earlier records of its transaction.
#[derive(Serialize, Deserialize)]
struct Record {
    txn: u64,
    state: State,
}

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
#[message(display)]
enum Msg {
    /// Phase 1: the coordinator asks for votes.
    Prepare { txn: u64 },
    /// A participant's answer. A repeated vote also asks for the decision.
    Vote { txn: u64, yes: bool },
    /// Phase 2: the transaction has committed or aborted.
    Decision { txn: u64, state: State },
}

impl fmt::Display for Msg {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Msg::Prepare { txn } => write!(f, "transaction {txn}"),
            Msg::Vote { txn, yes: true } => write!(f, "transaction {txn}, yes"),
            Msg::Vote { txn, yes: false } => write!(f, "transaction {txn}, no"),
            Msg::Decision { txn, state } => write!(f, "transaction {txn}, {state}"),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
enum Timer {
    /// The coordinator stops waiting for votes.
    Abort { txn: u64 },
    /// A participant asks for the decision.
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
        let mut site =
            Site { params: params.clone(), states: BTreeMap::new(), voting: BTreeMap::new() };
        for Record { txn, state } in journal::open(&mut ctx.disk(), LOG).or_crash(ctx) {
            site.states.insert(txn, state);
        }
        // A prepared participant must not decide alone. It asks the coordinator.
        for txn in site.all(State::Prepared) {
            site.vote(ctx, txn);
        }
        site
    }

    fn on_request(&mut self, ctx: &mut Context<'_, Self>, id: OpId, op: Op) {
        match op {
            Op::Commit(txn) if ctx.me() == coordinator(ctx) => {
                self.voting.insert(txn, Voting { client: id, yes_votes: BTreeSet::new() });
                ctx.broadcast(Msg::Prepare { txn });
                ctx.set_timer(Timer::Abort { txn }, TIMEOUT);
            }
            Op::Commit(_) => ctx.try_elsewhere(id, Some(coordinator(ctx))),
            // A prepared transaction blocks readers, because it may have committed.
            Op::List if self.all(State::Prepared).next().is_some() => ctx.try_elsewhere(id, None),
            Op::List => ctx.reply(id, self.all(State::Committed).collect()),
        }
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: Msg) {
        match message {
            Msg::Prepare { txn } => self.on_prepare(ctx, txn),
            Msg::Vote { txn, yes } => self.on_vote(ctx, from, txn, yes),
            Msg::Decision { txn, state } => self.on_decision(ctx, txn, state),
        }
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, timer: Timer) {
        match timer {
            Timer::Abort { txn } => self.decide(ctx, txn, State::Aborted),
            Timer::Ask { txn } => self.vote(ctx, txn),
        }
    }

    fn describe_timer(timer: Timer) -> String {
        match timer {
            Timer::Abort { txn } => format!("voting on transaction {txn}"),
            Timer::Ask { txn } => format!("inquiry about transaction {txn}"),
        }
    }
}

fn coordinator(ctx: &Context<'_, Site>) -> NodeId {
    ctx.members()[0]
}

// The participant.
impl Site {
    fn on_prepare(&mut self, ctx: &mut Context<'_, Self>, txn: u64) {
        // A duplicate gets the same vote again.
        if !self.states.contains_key(&txn) {
            let refuses = txn % 7 == ctx.me().index() as u64;
            self.log(ctx, txn, if refuses { State::Aborted } else { State::Prepared });
        }
        self.vote(ctx, txn);
    }

    /// A yes is a promise to commit, also after a crash. So it is on disk before it leaves.
    fn vote(&self, ctx: &mut Context<'_, Self>, txn: u64) {
        planted!(self, VoteNotSynced => return self.send_vote(ctx, txn));
        ctx.sync();
        self.send_vote(ctx, txn);
    }

    fn send_vote(&self, ctx: &mut Context<'_, Self>, txn: u64) {
        let yes = self.states.get(&txn) != Some(&State::Aborted);
        ctx.send(coordinator(ctx), Msg::Vote { txn, yes });
        ctx.set_timer(Timer::Ask { txn }, TIMEOUT);
    }

    /// The record needs no sync. If a crash loses it, the participant asks again.
    fn on_decision(&mut self, ctx: &mut Context<'_, Self>, txn: u64, state: State) {
        let is_undecided = self.states.get(&txn).is_none_or(|known| *known == State::Prepared);
        if is_undecided {
            self.log(ctx, txn, state);
        }
        ctx.cancel_timer(Timer::Ask { txn });
    }
}

// The coordinator.
impl Site {
    fn on_vote(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, txn: u64, yes: bool) {
        let Some(voting) = self.voting.get_mut(&txn) else {
            // The voting is over. Presumed abort: a transaction without a record has aborted.
            let state = self.states.get(&txn).copied().unwrap_or(State::Aborted);
            // The commit may still be on its way to the disk.
            ctx.sync();
            ctx.send(from, Msg::Decision { txn, state });
            return;
        };
        // One no aborts the transaction. A commit needs a yes from every participant.
        if !yes {
            self.decide(ctx, txn, State::Aborted);
            return;
        }
        voting.yes_votes.insert(from);
        if voting.yes_votes.len() == ctx.peers().count() {
            self.decide(ctx, txn, State::Committed);
        }
    }

    fn decide(&mut self, ctx: &mut Context<'_, Self>, txn: u64, state: State) {
        let Some(voting) = self.voting.remove(&txn) else { return };
        let mut committed = BTreeSet::new();
        // The transaction commits when this record is on disk. An abort needs no record.
        if state == State::Committed {
            self.log(ctx, txn, state);
            ctx.sync();
            committed.insert(txn);
        }
        ctx.broadcast(Msg::Decision { txn, state });
        ctx.reply(voting.client, committed);
    }
}

// The log of both roles.
impl Site {
    fn log(&mut self, ctx: &mut Context<'_, Self>, txn: u64, state: State) {
        self.states.insert(txn, state);
        ctx.note(|| format!("marks transaction {txn} as {state}"));
        planted!(self, CommitNotLogged if ctx.me() == coordinator(ctx) => return);
        journal::append(&mut ctx.disk(), LOG, &Record { txn, state }).or_crash(ctx);
    }

    fn all(&self, wanted: State) -> impl Iterator<Item = u64> {
        self.states.iter().filter(move |(_, state)| **state == wanted).map(|(txn, _)| *txn)
    }
}

impl Protocol for Site {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: Params::schema,
        bugs: BUGS,
        ..ProtocolInfo::new("two-phase-commit", "")
    };

    fn properties(_: &Params) -> Properties<Self> {
        Properties { invariants: invariants(), ..Properties::default() }
    }
}

fn invariants() -> Vec<Box<dyn Invariant<Site>>> {
    let mut decisions = BTreeMap::new();
    let about = "all participants get the same decision";
    vec![invariant::<Site>("agreement", about, Watch::SENT, move |seen, _| {
        let Observation::Sent { to, message: &Msg::Decision { txn, state }, .. } = *seen else {
            return Ok(());
        };
        let first = *decisions.entry(txn).or_insert(state);
        ensure(first == state, || {
            let text = format!("transaction {txn} was {first}, but {to} is told {state}");
            InvariantError::new(text).item(txn)
        })
    })]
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
    for bug in BUGS {
        faults().set("params.bug", bug.name).assert_violates(bug.property);
    }
}

/// Each seed chooses its own options, clients and faults, including errors of the disk.
#[test]
fn survives_generated_scenarios() {
    sweep_protocol::<Site>().seeds(100).assert_passes();
}
