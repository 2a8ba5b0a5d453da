//! Log lines in traces. `log` and `tracing` have global state, so these tests have a process of
//! their own, and run one at a time.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use seedbed_sim::control::{Config, KernelFault, Simulation, TraceEntry, TraceEvent, Tracer};
use seedbed_sim::{Context, CrashModel, LogLevel, Message, Never, Node, NodeId, SimTime};
use serde::{Deserialize, Serialize};

/// A node that runs its params at boot.
#[derive(Serialize)]
struct Logger;

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
struct Hello;

type Script = fn(&mut Context<'_, Logger>);

impl Node for Logger {
    type Service = ();
    type Message = Hello;
    type Timer = Never;
    type Params = Script;

    fn boot(ctx: &mut Context<'_, Self>, script: &Script) -> Self {
        script(ctx);
        Logger
    }

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: NodeId, _: Hello) {}
}

impl Drop for Logger {
    fn drop(&mut self) {
        log::error!("a crashed process writes no log");
    }
}

#[derive(Clone, Default)]
struct Lines(Rc<RefCell<Vec<String>>>);

impl Tracer for Lines {
    fn record(&mut self, entry: &TraceEntry<'_>) {
        let line = match entry.what {
            TraceEvent::Log { level } => format!("{level} {}", entry.text),
            TraceEvent::Note => format!("note {}", entry.text),
            _ => return,
        };
        self.0.borrow_mut().push(line);
    }

    fn event_over(&mut self, _: u64, _: u64) {}
}

fn exclusive() -> MutexGuard<'static, ()> {
    static TESTS: Mutex<()> = Mutex::new(());
    TESTS.lock().unwrap_or_else(PoisonError::into_inner)
}

fn simulation(script: Script) -> Simulation<Logger> {
    Simulation::new(Config { boot_spread: Duration::ZERO, ..Config::new(0, 1) }, script)
}

fn traced(script: Script) -> (Simulation<Logger>, Lines) {
    let (mut sim, lines) = (simulation(script), Lines::default());
    sim.set_tracer(Box::new(lines.clone()));
    (sim, lines)
}

#[test]
fn lines_of_all_three_sources_appear_in_program_order_with_their_levels() {
    let _guard = exclusive();
    let script: Script = |ctx| {
        log::warn!(target: "store", "is {}% full", 90);
        ctx.note(|| "votes".to_owned());
        tracing::debug!(target: "raft", term = 3, peer = ?"n2", "elected");
        ctx.log(LogLevel::Error, || "own line".to_owned());
        log::trace!(target: "store", "last");
    };
    let (mut sim, lines) = traced(script);
    sim.run(SimTime::MAX);
    sim.inject(KernelFault::Crash(NodeId::host(0), None));
    let expected = [
        "warn store: is 90% full",
        "note votes",
        "debug raft: elected term=3 peer=\"n2\"",
        "error own line",
        "trace store: last",
    ];
    assert_eq!(lines.0.take(), expected);

    let mut untraced = simulation(script);
    untraced.run(SimTime::MAX);
    untraced.inject(KernelFault::Crash(NodeId::host(0), None));
    assert_eq!(untraced.digest(), sim.digest());
}

#[test]
fn an_untraced_run_evaluates_no_argument_even_after_a_traced_one() {
    thread_local!(static EVALUATED: Cell<u32> = const { Cell::new(0) });
    fn argument() -> String {
        EVALUATED.set(EVALUATED.get() + 1);
        String::new()
    }
    let _guard = exclusive();
    let script: Script = |ctx| {
        log::error!("{}", argument());
        tracing::error!("{}", argument());
        ctx.log(LogLevel::Error, argument);
    };
    traced(script).0.run(SimTime::MAX);
    assert_eq!(EVALUATED.take(), 3);
    simulation(script).run(SimTime::MAX);
    assert_eq!(EVALUATED.take(), 0);
    assert_eq!(log::max_level(), log::LevelFilter::Off);
    assert_eq!(tracing::metadata::LevelFilter::current(), tracing::metadata::LevelFilter::OFF);
}

#[test]
fn an_untraced_run_on_another_thread_neither_adds_nor_disables_lines() {
    let _guard = exclusive();
    let script: Script = |_| {
        log::info!(target: "a", "one");
        tracing::info!(target: "b", "two");
    };
    let (mut sim, lines) = traced(script);
    std::thread::scope(|scope| _ = scope.spawn(|| simulation(script).run(SimTime::MAX)));
    sim.run(SimTime::MAX);
    assert_eq!(lines.0.take(), ["info a: one", "info b: two"]);
}

#[test]
fn the_lines_before_a_panic_are_kept() {
    let _guard = exclusive();
    let (mut sim, lines) = traced(|ctx| {
        log::info!(target: "a", "one");
        ctx.send(ctx.me(), Hello);
        log::error!(target: "a", "two");
        panic!("gives up");
    });
    sim.run(SimTime::MAX);
    assert_eq!(lines.0.take(), ["info a: one", "error a: two"]);
}

#[test]
fn a_line_after_a_blocking_sync_is_lost_if_the_host_crashes_during_that_sync() {
    let _guard = exclusive();
    let (mut sim, lines) = traced(|ctx| {
        let files = ctx.file_system();
        files.write("state", "new").unwrap();
        log::info!(target: "a", "written");
        files.sync_all().unwrap();
        log::info!(target: "a", "durable");
    });
    sim.run(SimTime::ZERO);
    sim.inject(KernelFault::Crash(NodeId::host(0), Some(CrashModel::Process)));
    sim.run(SimTime::MAX);
    assert_eq!(lines.0.take(), ["info a: written"]);
}
