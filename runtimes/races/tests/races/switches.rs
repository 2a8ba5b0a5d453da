//! Each kind of switch point finds its race, and correct programs pass.

use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicU32};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use seedbed::tokio::Sim;
use tokio::sync::{Notify, mpsc};
use tokio::time::{sleep, timeout};

use crate::{leak, twice};

/// Each program must fail with worker threads, and pass in the order of tokio's single thread.
macro_rules! racy {
    ($($name:ident),*) => {$(mod $name {
        #[seedbed::test(seeds = 200, flavor = "multi_thread")]
        #[should_panic(expected = "the race")]
        async fn fails_with_workers(sim: seedbed::tokio::Sim) {
            assert!(sim.client("app", super::$name()).await, "the race");
        }

        #[seedbed::test(seeds = 10)]
        async fn passes_on_one_thread(sim: seedbed::tokio::Sim) {
            assert!(sim.client("app", super::$name()).await);
        }
    })*};
}

racy!(async_lock, blocking_lock, atomic, channel, notification, reference_count);

async fn async_lock() -> bool {
    let count = leak(tokio::sync::Mutex::new(0));
    twice(|| async {
        let old = *count.lock().await;
        *count.lock().await = old + 1;
    })
    .await;
    *count.lock().await == 2
}

async fn blocking_lock() -> bool {
    let count = leak(parking_lot::RwLock::new(0));
    twice(|| async {
        let old = *count.read();
        *count.write() = old + 1;
    })
    .await;
    *count.read() == 2
}

async fn atomic() -> bool {
    let count = leak(AtomicU32::new(0));
    twice(|| async { count.store(count.load(SeqCst) + 1, SeqCst) }).await;
    count.load(SeqCst) == 2
}

async fn channel() -> bool {
    let (sender, mut receiver) = mpsc::unbounded_channel();
    let sender = leak(sender);
    twice(|| async { sender.send("head").and(sender.send("body")).unwrap() }).await;
    receiver.recv().await != receiver.recv().await
}

async fn notification() -> bool {
    let (is_set, change) = (leak(AtomicBool::new(false)), leak(Notify::new()));
    let waiter = tokio::spawn(async {
        if !is_set.load(SeqCst) {
            change.notified().await;
        }
    });
    tokio::spawn(async {
        is_set.store(true, SeqCst);
        change.notify_waiters();
    });
    timeout(Duration::from_secs(5), waiter).await.is_ok()
}

async fn reference_count() -> bool {
    let shared = Arc::new(());
    let [one, other] = [shared.clone(), shared]
        .map(|own| tokio::spawn(async move { Arc::strong_count(&own) == 1 }));
    one.await.unwrap() || other.await.unwrap()
}

/// Computing takes no time, so only a stall lets the later thread get between the two locks.
#[seedbed::test(seeds = 200)]
#[should_panic(expected = "before `Mutex::lock`")]
async fn threads_race_even_if_they_wake_at_different_times(sim: Sim) {
    let count = leak(Mutex::new(0));
    let add_after = move |micros| {
        thread::spawn(move || {
            thread::sleep(Duration::from_micros(micros));
            let _unrelated = leak(Mutex::new(())).lock();
            let old = *count.lock().unwrap();
            *count.lock().unwrap() = old + 1;
        })
    };
    sim.client(
        "app",
        async move { [1_000, 1_200].map(add_after).map(|thread| thread.join().unwrap()) },
    )
    .await;
    assert_eq!(*count.lock().unwrap(), 2);
}

#[seedbed::test(seeds = 30, flavor = "multi_thread")]
async fn a_spin_lock_works(sim: Sim) {
    let (is_locked, count) = (leak(AtomicBool::new(false)), leak(AtomicU32::new(0)));
    let add = || async {
        for _ in 0..5 {
            while is_locked.swap(true, SeqCst) {}
            count.store(count.load(SeqCst) + 1, SeqCst);
            is_locked.store(false, SeqCst);
        }
    };
    sim.client("app", twice(add)).await;
    assert_eq!(count.load(SeqCst), 10);
}

#[seedbed::test(seeds = 50, flavor = "multi_thread")]
async fn a_fault_does_not_leave_a_shared_lock_locked(sim: Sim) {
    let seen = leak(Mutex::new(Vec::new()));
    sim.host("app", move || async move {
        let value = Arc::new(7);
        loop {
            seen.lock().unwrap().push(value.clone());
            sleep(Duration::from_millis(1)).await;
        }
    });
    for _ in 0..5 {
        sim.sleep(Duration::from_millis(10)).await;
        sim.bounce("app");
    }
    sim.sleep(Duration::from_millis(10)).await;
    sim.pause("app");
    assert!(seen.lock().unwrap().iter().all(|value| **value == 7));
}
