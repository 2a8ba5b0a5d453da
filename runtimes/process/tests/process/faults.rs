//! Each fault of a host reaches its program.

use std::time::{Duration, Instant, SystemTime};
use std::{fs, thread};

use seedbed_common::units::Nanos;
use seedbed_sim::control::{ClockFault, Cpu, KernelFault};

use crate::guest::guest;
use crate::host::{Cluster, HOST, Run, say};

/// Prints the elapsed seconds of the monotonic clock and the wall clock, once a second.
fn tick() {
    let (start, wall_start) = (Instant::now(), SystemTime::now());
    loop {
        thread::sleep(Duration::from_secs(1));
        say(format!("{} {}", start.elapsed().as_secs(), wall_start.elapsed().unwrap().as_secs()));
    }
}

/// Runs for 6.5 s, with the fault from 1.5 s to 4.2 s.
fn run_with(cluster: &Cluster, fault: KernelFault) -> Run {
    let mut run = cluster.start(0);
    run.until_ms(1_500);
    let hold = run.sim.inject(fault);
    run.until_ms(4_200);
    if let Some(hold) = hold {
        run.sim.release(hold);
    }
    run.until_ms(6_500);
    run
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_pause_delays_a_sleep() {
    let cluster = guest(tick);
    assert_eq!(run_with(&cluster, KernelFault::Pause(HOST)).lines(), ["1 1", "4 4", "5 5", "6 6"]);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_crash_starts_a_new_process() {
    let cluster = guest(tick);
    assert_eq!(run_with(&cluster, KernelFault::Crash(HOST, None)).lines(), ["1 1", "2 2"]);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_step_moves_only_the_wall_clock() {
    let cluster = guest(tick);
    let run = run_with(&cluster, KernelFault::Clock(HOST, ClockFault::Step(100_000_000_000)));
    assert_eq!(run.lines()[..3], ["1 1", "2 102", "3 103"]);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_fast_clock_shortens_sleeps() {
    let cluster = guest(tick);
    let run = run_with(&cluster, KernelFault::Clock(HOST, ClockFault::Drift(1_000_000_000)));
    assert_eq!(run.lines().last().unwrap(), "9 9");
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_slow_host_needs_longer_for_its_calls() {
    let mut cluster = guest(|| {
        let start = Instant::now();
        for _ in 0..2_000 {
            fs::metadata("/").unwrap();
        }
        say(start.elapsed().as_micros());
    });
    // Only the cost of the calls should count.
    cluster.spec.options.stall_max = Nanos(0);
    let mut slow = cluster.start(0);
    slow.sim.inject(KernelFault::Slow(HOST, Cpu { speed_ppm: 10_000, ..Cpu::PLAIN }));
    slow.until_ms(10_000);
    let [usual, slow] = [cluster.run(0), slow].map(|run| run.lines()[0].parse::<u64>().unwrap());
    assert!(slow > 20 * usual, "{slow} us against {usual} us");
}
