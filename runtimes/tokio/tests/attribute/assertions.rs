//! `always!`, `sometimes!`, allowed panics and histories.

use std::cell::Cell;
use std::rc::Rc;

use seedbed::models::{Register, RegisterOp, RegisterRet};
use seedbed::tokio::{Fault, Sim, always, sometimes};

use crate::support::ms;

/// Writes and then reads a register. The reader's clock is far behind, which must not matter.
async fn write_and_read(sim: Sim, write: fn(&Cell<u8>) -> seedbed::tokio::Result) {
    let (history, register) = (sim.history(Register::new(0)), Rc::new(Cell::new(0)));
    let (of_writer, written) = (history.clone(), register.clone());
    let writer = async move {
        let execution = async { write(&written).map(|()| RegisterRet::Done) };
        of_writer.record(RegisterOp::Write(1), execution).await
    };
    let _ = sim.client("writer", writer).await;
    sim.client("reader", async move {
        history.invoke(RegisterOp::Read).ok(RegisterRet::Value(register.get()));
    });
    sim.inject(Fault::clock_back("reader", ms(5000)));
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "alice failed an `always!`: it is")]
async fn an_always_cannot_be_caught(sim: Sim) {
    sim.allow_panic("");
    let check = async move { always!(sim.elapsed() > ms(1000), "it is {:?}", sim.elapsed()) };
    let _ = sim.client("alice", async { tokio::spawn(check).await }).await;
}

#[seedbed::test(seeds = 10)]
async fn one_seed_satisfies_a_sometimes(sim: Sim) {
    sim.client("alice", async move {
        always!(sim.is_up("alice"));
        sometimes!(rand::random_bool(0.5), "heads");
    });
}

#[seedbed::test(seeds = 2)]
#[should_panic(expected = "no seed shows that `sometimes!` holds for \"late\"")]
async fn a_sometimes_never_holds(sim: Sim) {
    sim.client("alice", async move { sometimes!(sim.elapsed() > ms(1000), String::from("late")) });
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "no seed shows that `sometimes!` holds for \"late\"")]
async fn a_sometimes_is_never_executed(sim: Sim) {
    if sim.elapsed() > ms(1000) {
        sometimes!(true, "late");
    }
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "alice panicked: second")]
async fn only_the_named_panic_is_allowed(sim: Sim) {
    sim.allow_panic("first");
    for text in ["first", "second"] {
        let supervisor = async move { tokio::spawn(async move { panic!("{text}") }).await };
        assert!(sim.client("alice", supervisor).await.is_err());
    }
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "the program on test")]
async fn an_allowed_panic_of_the_body_still_fails(sim: Sim) {
    sim.allow_panic("planted");
    panic!("planted");
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "reader read from")]
async fn a_stale_read_is_not_linearizable(sim: Sim) {
    write_and_read(sim, |_| Ok(())).await;
}

#[seedbed::test(seeds = 1)]
async fn a_write_with_an_error_may_take_effect(sim: Sim) {
    write_and_read(sim, |_| Err("timeout".into())).await;
    write_and_read(sim, |register| {
        register.set(1);
        Err("timeout".into())
    })
    .await;
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "not linearizable")]
async fn a_failed_write_may_not(sim: Sim) {
    let history = sim.history(Register::new(0));
    history.invoke(RegisterOp::Write(1)).fail();
    history.invoke(RegisterOp::Read).ok(RegisterRet::Value(1));
    history.assert_linearizable();
    unreachable!();
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "has a result that depends on the state")]
async fn a_history_without_a_read_proves_nothing(sim: Sim) {
    sim.history(Register::new(0)).invoke(RegisterOp::Write(1)).ok(RegisterRet::Done);
}
