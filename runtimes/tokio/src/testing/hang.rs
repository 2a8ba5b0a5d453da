//! Reports a test that has not ended within its limit.

use std::collections::{BTreeMap, BTreeSet};
use std::future::{pending, poll_fn};
use std::task::{Context, Poll, Waker};

use seedbed_common::units::Nanos;
use seedbed_sim::NodeId;

use super::calls::{self, with_state};
use super::state::{Awaited, BODY_HOST, LocalFuture, ProgramPhase, TestEffect, TestState, Waiter};
use crate::platform::{hangs, testing as runtime};

/// A message names at most this many unfinished clients.
const LISTED_CLIENTS_MAX: usize = 8;
const HELP: &str = "
help: if a task waits for a lost peer, put `tokio::time::timeout` around requests
help: if this is not a hang, raise `limit` in `#[seedbed::test]`, or `detach` a client that \
never ends";

/// The futures that can say where they wait: the body, the programs and the clients.
#[derive(Default)]
pub(super) struct HangWatch {
    pub(super) is_stuck: bool,
    futures: BTreeMap<u64, WatchedFuture>,
    futures_started: u64,
    /// The hosts that have reported their spawned tasks.
    reported: BTreeSet<NodeId>,
}

struct WatchedFuture {
    host: NodeId,
    boot: u32,
    waker: Waker,
}

pub(super) fn is_stuck() -> bool {
    runtime::with_state(|state| state.hang.is_stuck) == Some(true)
}

/// Runs a future. If the test is stuck, it notes its place instead, and never ends.
pub(super) fn watched<T: 'static>(mut future: LocalFuture<T>) -> LocalFuture<T> {
    Box::pin(async move {
        let number = poll_fn(|cx| Poll::Ready(register(cx.waker().clone()))).await;
        let output = poll_fn(|cx| {
            if is_stuck() { Poll::Ready(None) } else { future.as_mut().poll(cx).map(Some) }
        })
        .await;
        if let Some(output) = output {
            drop(with_state(|state| state.hang.futures.remove(&number)));
            return output;
        }
        if future.as_mut().poll(&mut Context::from_waker(&hangs::probe())).is_ready() {
            hangs::note_fact(
                "a task could have ended now. If it was ready earlier, its wake-up is lost",
            );
        }
        let host = calls::me();
        if with_state(|state| state.hang.reported.insert(host)) {
            hangs::note_spawned_tasks().await;
        }
        pending().await
    })
}

fn register(waker: Waker) -> u64 {
    let host = calls::me();
    with_state(|state| {
        let boot = state.host(host).boots;
        state.hang.futures_started += 1;
        state.hang.futures.insert(state.hang.futures_started, WatchedFuture { host, boot, waker });
        state.hang.futures_started
    })
}

/// Fails the run. It must have a thread of its own, because the others may be blocked.
pub(super) fn report(limit: Nanos) {
    let summary = with_state(|state| summarise(state, limit));
    hangs::end_stalls();
    with_state(wake_watched_futures);
    // The woken hosts have their steps between these two.
    calls::await_next_step();
    calls::await_next_step();
    let mut help = HELP.to_owned();
    if with_state(|state| state.downs_seen > 0) {
        help.insert_str(
            0,
            "\nnote: a crashed host never releases a shared lock, or closes a channel",
        );
    }
    calls::end_run(TestEffect::Hang { summary, help })
}

fn wake_watched_futures(state: &mut TestState) {
    state.hang.is_stuck = true;
    for WatchedFuture { host, boot, waker } in std::mem::take(&mut state.hang.futures).into_values()
    {
        if state.is_running(host, boot) {
            state.waiters.push(Waiter { host, awaited: Awaited::Hang, waker, is_due: false });
        } else {
            // Its destructor would run the code of a crashed process.
            std::mem::forget(waker);
        }
    }
}

fn summarise(state: &mut TestState, limit: Nanos) -> String {
    let problem = match state.host(BODY_HOST).phase() {
        Some(ProgramPhase::Returned) => "has unfinished clients",
        _ => "has not returned",
    };
    let mut text = format!("{BODY_HOST} {problem} after {limit} of simulated time");
    for host in &state.hosts {
        if let Some(problem) = &host.startup_problem {
            text += &format!("\n  {} is not ready: {problem}", host.name);
        }
    }
    let required = state.clients.values().filter(|client| !client.is_detached);
    for client in required.take(LISTED_CLIENTS_MAX) {
        let host = &state.hosts[client.host.index()];
        let status = if host.boot.is_some() { "still runs" } else { "is down, and cannot run" };
        text += &format!("\n  {} {status} the client of {}", host.name, client.caller);
    }
    text
}
