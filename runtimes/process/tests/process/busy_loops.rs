//! Loops that never wait.

use std::hint::{black_box, spin_loop};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use seedbed_common::units::Nanos;

use crate::guest::guest;
use crate::host::say;

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_spinning_thread_lets_the_others_run() {
    static IS_SET: AtomicBool = AtomicBool::new(false);
    let cluster = guest(|| {
        let start = Instant::now();
        thread::spawn(|| {
            thread::sleep(Duration::from_millis(5));
            IS_SET.store(true, Ordering::SeqCst);
        });
        while !IS_SET.load(Ordering::SeqCst) {
            spin_loop();
        }
        say(start.elapsed().as_nanos());
    });
    let [first, again] = [0, 0].map(|seed| cluster.run(seed));
    assert!(first.lines()[0].parse::<u64>().unwrap() >= 5_000_000);
    assert_eq!(first.lines(), again.lines());
    assert_eq!(first.sim.digest(), again.sim.digest());
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_loop_that_watches_the_clock_sees_time_pass() {
    let cluster = guest(|| {
        let start = Instant::now();
        while start.elapsed() < Duration::from_secs(2) {}
        say(start.elapsed().as_secs());
    });
    assert_eq!(cluster.run(0).lines(), ["2"]);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn an_endless_computation_is_unknown_and_names_its_thread() {
    let mut cluster = guest(|| {
        let count = || (0..u64::MAX).map(black_box).max();
        thread::Builder::new().name("counter".to_owned()).spawn(count).unwrap().join().unwrap();
    });
    cluster.spec.options.cpu_limit = Nanos(100_000_000);
    let run = cluster.run(0);
    let obstacle = run.sim.programs().obstacle().unwrap();
    assert_eq!(obstacle.property, "busy-loop");
    assert!(obstacle.message.contains("(`counter`) has computed for 100ms"), "{obstacle:?}");
}
