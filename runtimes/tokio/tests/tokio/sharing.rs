//! Values that several hosts use, although each host has its own statics.

use std::hash::BuildHasher;
use std::net::UdpSocket;
use std::sync::{Arc, Barrier, Mutex, OnceLock};
use std::time::Instant;

use futures_util::future::BoxFuture;
use seedbed::prelude::*;
use seedbed::tokio::Result;
use seedbed_scenarios::run::{TraceKind, Verdict};
use seedbed_tokio::Host;
use tokio::sync::Notify;
use tokio::task::{LocalSet, spawn_blocking};
use tokio::time::sleep;

use crate::endings::assert_ends;
use crate::probe::{Probe, Trial, cases};

cases![notify, local_task, other_runtime, barrier, parked, moved_future, socket, static_pointer];

#[derive(Default)]
pub struct Shared {
    notify: Notify,
    barrier: OnceLock<Barrier>,
    parked: (parking_lot::Mutex<()>, parking_lot::Condvar),
    future: Mutex<Option<BoxFuture<'static, String>>>,
    socket: OnceLock<UdpSocket>,
}

fn two_hosts(case: &str) -> Trial {
    Trial::of(case).with("nodes", json!(2))
}

/// `n1` waits, and `n2` wakes it after 2 s. Returns the seconds that have passed.
async fn meet(host: &Host<Probe>, wait: impl Future, wake: impl FnOnce()) -> Result<String> {
    let start = Instant::now();
    if host.me().index() == 0 {
        wait.await;
    } else {
        sleep(Duration::from_secs(2)).await;
        wake();
    }
    Ok(format!("{:.0} s", start.elapsed().as_secs_f32()))
}

#[test]
fn one_host_wakes_another_at_once() {
    for case in ["notify", "local_task", "other_runtime", "barrier", "parked"] {
        assert_eq!(two_hosts(case).result(), "2 s", "{case}");
        let traced = two_hosts(case).traced().output();
        assert_eq!(two_hosts(case).output().record.digest, traced.record.digest, "{case}");
    }
}

/// `docs/reference/trace.md` promises these fields for a line of the type `woken`.
#[test]
fn a_trace_names_the_event_that_woke_a_host() {
    let lines = two_hosts("notify").traced().output().recording.unwrap().lines;
    let woken = lines.iter().find(|line| line.what == TraceKind::Woken).unwrap();
    let cause = lines.iter().find(|line| Some(line.event) == woken.cause).unwrap();
    assert_eq!(json!(cause)["host"], "n2");
    let expected = json!({
        "event": woken.event,
        "time_ns": cause.time_ns,
        "host": "n1",
        "what": "woken",
        "cause": cause.event,
    });
    assert_eq!(json!(woken), expected);
}

#[test]
fn a_wake_up_waits_for_a_paused_host_and_skips_a_crashed_one() {
    let with = |case, fault: &str, time: &str| {
        two_hosts(case).fault(json!({ fault: { "at": "500ms", "for": time, "select": "n1" } }))
    };
    for case in ["notify", "other_runtime", "parked"] {
        assert_eq!(with(case, "pause", "4500ms").result(), "5 s", "{case}");
        assert_eq!(with(case, "crash", "500ms").result(), "1 s", "{case}");
        let output = with(case, "crash", "3s").output();
        assert_eq!(output.record.verdict, Verdict::Pass, "{case}");
        assert!(output.shown[0].1["result"].is_null(), "{case}");
    }
}

async fn notify(host: Host<Probe>) -> Result<String> {
    let notify = &host.params().shared.notify;
    meet(&host, notify.notified(), || notify.notify_waiters()).await
}

/// A `LocalSet` skips the wake-up if the waker's thread has the id of its own thread.
async fn local_task(host: Host<Probe>) -> Result<String> {
    let tasks = LocalSet::new();
    tasks.run_until(tasks.spawn_local(notify(host))).await?
}

async fn other_runtime(host: Host<Probe>) -> Result<String> {
    spawn_blocking(|| tokio::runtime::Runtime::new()?.block_on(notify(host))).await?
}

async fn barrier(host: Host<Probe>) -> Result<String> {
    let barrier = host.params().shared.barrier.get_or_init(|| Barrier::new(2));
    meet(&host, async { barrier.wait() }, || assert!(barrier.wait().is_leader())).await
}

async fn parked(host: Host<Probe>) -> Result<String> {
    let (lock, condition) = &host.params().shared.parked;
    let wake = || while condition.notify_one() {};
    meet(&host, async { condition.wait(&mut lock.lock()) }, wake).await
}

/// `n2` creates the future, and `n1` runs it.
async fn hand_over<F>(host: Host<Probe>, create: fn() -> F) -> Result<String>
where
    F: Future<Output = String> + Send + 'static,
{
    let slot = &host.params().shared.future;
    if host.me().index() == 1 {
        *slot.lock().unwrap() = Some(Box::pin(create()));
        return notify(host).await;
    }
    notify(host.clone()).await?;
    let future = slot.lock().unwrap().take().unwrap();
    Ok(future.await)
}

#[test]
fn a_future_moves_to_another_host() {
    assert_eq!(two_hosts("moved_future").result(), "7");
}

async fn moved_future(host: Host<Probe>) -> Result<String> {
    hand_over(host, || {
        let hasher = foldhash::fast::RandomState::default();
        let (hash, empty) = (hasher.hash_one("key"), Arc::<str>::default());
        let (timer, task) = (sleep(Duration::from_secs(3)), tokio::spawn(async { 7 }));
        async move {
            assert_eq!(hasher.hash_one("key"), hash);
            assert_ne!(tokio::spawn(async {}).id(), task.id());
            drop(empty);
            timer.await;
            task.await.unwrap().to_string()
        }
    })
    .await
}

#[test]
fn a_value_that_belongs_to_one_host_makes_the_run_unknown() {
    for (case, part) in [("socket", "of another process"), ("static_pointer", "relies on a static")]
    {
        assert_ends(two_hosts(case), Verdict::Unknown, "shared-value", &[part]);
    }
}

async fn socket(host: Host<Probe>) -> Result<String> {
    let socket = host.params().shared.socket.get_or_init(|| UdpSocket::bind("0.0.0.0:9").unwrap());
    Ok(socket.local_addr()?.to_string())
}

async fn static_pointer(host: Host<Probe>) -> Result<String> {
    static METHOD: OnceLock<fn() -> String> = OnceLock::new();
    hand_over(host, || {
        let method = std::hint::black_box(METHOD.get_or_init(|| String::new));
        async move { method() }
    })
    .await
}
