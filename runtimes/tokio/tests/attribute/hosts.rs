//! Hosts, their runtimes, and the faults of their processes and clocks.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use seedbed::RandomKind;
use seedbed::tokio::{Fault, RandomFaults, Result, Sim, sometimes};

use crate::support::{add_hosts, counter, ms, next_number};

#[seedbed::test(seeds = 3)]
async fn a_crash_is_silent_and_a_kill_is_not(sim: Sim) -> Result {
    sim.host("server", counter).await;
    assert_eq!(next_number().await?, 1);
    sim.crash("server");
    assert!(!sim.is_up("server") && !sim.is_host_running("server"));
    assert!(next_number().await.unwrap_err().is::<tokio::time::error::Elapsed>());
    sim.restart("server").await;
    assert_eq!(next_number().await?, 1);
    sim.kill("server");
    assert!(next_number().await.unwrap_err().is::<std::io::Error>());
    sim.heal().await;
    assert_eq!((next_number().await?, next_number().await?), (1, 2));
    sim.bounce("server").await;
    assert_eq!(next_number().await?, 1);
    Ok(())
}

#[seedbed::test(seeds = 3)]
async fn a_paused_or_slow_host_answers_late(sim: Sim) -> Result {
    sim.host("server", counter).await;
    sim.pause("server");
    let request = sim.client("alice", next_number());
    sim.sleep(ms(300)).await;
    assert!(!request.is_finished());
    sim.resume("server");
    assert_eq!(request.await?, 1);
    sim.inject(Fault::slow("server", ms(600)));
    assert!(sim.client("alice", next_number()).await.is_err());
    Ok(())
}

#[seedbed::test(seeds = 1)]
async fn all_hosts_may_be_down_at_once(sim: Sim) {
    let hosts = ["a", "b", "c"];
    for host in hosts {
        sim.host(host, counter).await;
    }
    sim.crash(hosts);
    assert_eq!(hosts.map(|host| sim.is_up(host)), [false; 3]);
    sim.heal();
    assert_eq!(hosts.map(|host| sim.is_up(host)), [true; 3]);
}

#[cfg(unix)]
#[seedbed::test(seeds = 3)]
async fn a_stop_runs_the_shutdown_code(sim: Sim) {
    use tokio::signal::unix::{SignalKind, signal};
    let stopped = Rc::new(RefCell::new(Vec::new()));
    for name in ["a", "b"] {
        let stopped = stopped.clone();
        let program = move || {
            let stopped = stopped.clone();
            async move {
                signal(SignalKind::terminate())?.recv().await;
                stopped.borrow_mut().push(name);
                Ok(())
            }
        };
        sim.host(name, program).await;
    }
    sim.inject(Fault::rolling_restart(["a", "b"], ms(100), ms(100)));
    sim.sleep(ms(500)).await;
    sim.stop("a").await;
    sim.heal().await;
    assert!(!sim.is_up("a") && sim.is_up("b") && sim.elapsed() < ms(1000));
    assert_eq!(*stopped.borrow(), ["a", "b", "a"]);
    sim.restart("a").await;
    assert!(sim.is_host_running("a"));
}

/// The lead of a host's wall clock, in milliseconds.
async fn lead(sim: Sim, host: &str) -> i64 {
    let now = || async { SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as i64 };
    sim.client(host, now()).await - now().await
}

#[seedbed::test(seeds = 1, stall_max = "0s")]
async fn clocks_go_wrong(sim: Sim) {
    let hosts = ["ahead", "behind", "fast", "strobe", "frozen", "wall"];
    add_hosts(sim, &hosts);
    sim.inject(Fault::clock_forward("ahead", ms(70)));
    sim.inject(Fault::clock_back("behind", ms(70)));
    sim.inject(Fault::clock_drift("fast", 100_000));
    sim.inject(Fault::clock_strobe("strobe", ms(30), ms(1500)));
    sim.inject(Fault::clock_freeze("frozen"));
    sim.inject(Fault::wall_clock_freeze("wall"));
    let timers = ["frozen", "wall"].map(|host| sim.client(host, sim.sleep(ms(10))));
    std::thread::sleep(Duration::from_secs(1));
    for (host, expected) in hosts.into_iter().zip([70, -70, 100, 30, -1000, -1000]) {
        assert_eq!(lead(sim, host).await, expected, "{host}");
    }
    sim.sleep(ms(1000)).await;
    assert_eq!(lead(sim, "strobe").await, 0);
    assert_eq!(timers.map(|timer| timer.is_finished()), [false, true]);
    sim.heal();
}

#[seedbed::test(seeds = 2)]
async fn hosts_have_the_names_of_the_test(sim: Sim) -> Result {
    for name in ["n1", "db.example.com"] {
        let own = sim.client(name, tokio::fs::read_to_string("/proc/sys/kernel/hostname")).await?;
        assert_eq!(own.trim(), name);
        let address = tokio::net::lookup_host((name, 80)).await?.next().unwrap().ip();
        assert_eq!(address, sim.lookup(name));
        assert_eq!(sim.reverse_lookup(address).unwrap(), name);
    }
    assert!(tokio::net::lookup_host("n2:80").await.is_err());
    Ok(())
}

#[seedbed::test(seeds = 10)]
async fn a_start_includes_the_recovery(sim: Sim) -> Result {
    sim.host("server", || async {
        tokio::fs::File::create("/data/log").await?.sync_all().await?;
        tokio::spawn(counter());
        Ok(())
    })
    .await;
    assert_eq!(sim.client("server", next_number()).await?, 1);
    Ok(())
}

#[seedbed::test(seeds = 2)]
async fn a_client_directs_the_run(sim: Sim) {
    sim.try_client("alice", async move {
        sim.host("server", counter).await;
        sim.partition("alice", "server");
        assert!(next_number().await.is_err());
        assert_eq!(sim.client("bob", next_number()).await?, 1);
        Ok(())
    });
}

#[seedbed::test(seeds = 2)]
async fn hosts_have_a_local_set(sim: Sim) -> Result {
    let value = Rc::new(7);
    let local = async { tokio::task::spawn_local(async move { *value }).await };
    assert_eq!(sim.client("alice", local).await?, 7);
    Ok(())
}

#[seedbed::test(seeds = 10, flavor = "multi_thread", worker_threads = 3)]
async fn hosts_may_have_workers(sim: Sim) -> Result {
    sim.host("server", counter).await;
    let count = || tokio::runtime::Handle::current().metrics().num_workers();
    assert_eq!(sim.client("alice", async move { tokio::task::block_in_place(count) }).await, 3);
    assert_eq!(tokio::spawn(sim.client("alice", next_number())).await??, 1);
    Ok(())
}

#[seedbed::test(seeds = 15)]
async fn random_faults_strike_until_the_heal(sim: Sim) -> Result {
    sim.host("server", counter).await;
    sim.random_faults();
    for _ in 0..8 {
        let has_failed = sim.client("alice", next_number()).await.is_err();
        sometimes!(has_failed && sim.is_up("server"), "a request fails");
        sometimes!(!sim.is_up("server"), "the server crashes");
    }
    sim.heal().await;
    for _ in 0..10 {
        sim.sleep(ms(1000)).await;
        sim.client("alice", next_number()).await?;
    }
    Ok(())
}

#[seedbed::test(seeds = 3)]
async fn random_faults_follow_their_settings(sim: Sim) {
    add_hosts(sim, &["a", "b"]);
    let crashes = RandomFaults::new().kinds([RandomKind::Crash]).on("b").count(2..=2);
    let injected = sim.inject(crashes.during(ms(50)).lasting(ms(9000)..=ms(9000)));
    sim.sleep(ms(2000)).await;
    assert!(sim.is_up("a") && !sim.is_up("b"));
    injected.end();
    sim.sleep(ms(500)).await;
    assert!(sim.is_up("b"));
}

#[tokio::test]
async fn an_ordinary_test_runs_beside_them() {
    sometimes!(false, "this has no effect");
    assert!(tokio::fs::try_exists("Cargo.toml").await.unwrap());
}

#[seedbed::test(seeds = 5)]
async fn the_end_of_a_crash_boots_the_host_at_once(sim: Sim) -> Result {
    sim.host("server", counter).await;
    sim.inject(Fault::crash("server")).end();
    let second = sim.inject(Fault::crash("server"));
    sim.sleep(ms(50)).await;
    assert!(!sim.is_up("server"));
    second.end().await;
    assert_eq!(sim.client("alice", next_number()).await?, 1);
    Ok(())
}

#[seedbed::test(seeds = 2)]
async fn a_paused_host_stops(sim: Sim) {
    sim.host("server", counter).await;
    sim.pause("server");
    sim.stop("server").await;
}

#[seedbed::test(seeds = 10, worker_threads = 2)]
async fn a_frozen_clock_does_not_prolong_a_stall(sim: Sim) -> Result {
    sim.host("server", counter).await;
    sim.inject(Fault::clock_freeze("server"));
    for number in 1..10 {
        assert_eq!(sim.client("alice", next_number()).await?, number);
    }
    Ok(())
}

#[seedbed::test(seeds = 1)]
async fn overlapping_crashes_last_until_the_later_end(sim: Sim) {
    sim.host("server", counter).await;
    for durations in [[100, 300], [300, 100]] {
        for duration in durations {
            sim.inject(Fault::crash("server").lasting(ms(duration)));
        }
        sim.sleep(ms(200)).await;
        assert!(!sim.is_up("server"));
        sim.sleep(ms(200)).await;
        assert!(sim.is_up("server"));
    }
}

#[seedbed::test(seeds = 12)]
async fn a_crash_and_a_stop_outlast_random_crashes(sim: Sim) {
    sim.host("crashed", counter).await;
    sim.host("stopped", counter).await;
    sim.inject(RandomFaults::new().kinds([RandomKind::Crash]).during(ms(1000)));
    sim.sleep(ms(300)).await;
    sometimes!(!sim.is_up("crashed"), "the crash finds its host down");
    sometimes!(!sim.is_up("stopped"), "the stop finds its host down");
    sim.crash("crashed");
    sim.stop("stopped").await;
    sim.sleep(ms(3000)).await;
    assert!(!sim.is_up("crashed") && !sim.is_up("stopped"));
    sim.heal().await;
    assert!(sim.is_up("crashed") && !sim.is_up("stopped"));
    sim.restart("stopped").await;
    sim.crash("stopped");
    sim.heal().await;
    assert!(sim.is_up("stopped"));
}

#[seedbed::test(seeds = 1)]
async fn a_pause_outlasts_an_earlier_one(sim: Sim) {
    sim.host("server", counter).await;
    sim.inject(Fault::pause("server").lasting(ms(100)));
    sim.pause("server");
    assert!(next_number().await.is_err());
}

#[seedbed::test(seeds = 3, stall_max = "0s")]
async fn a_crash_at_the_end_of_another_keeps_the_host_down(sim: Sim) {
    sim.host("server", counter).await;
    sim.inject(Fault::crash("server").lasting(ms(100)));
    // Unlike the timers of tokio, this is exact to the nanosecond.
    std::thread::sleep(ms(100));
    sim.crash("server");
    sim.sleep(ms(500)).await;
    assert!(!sim.is_up("server"));
    sim.restart("server").await;
    assert!(sim.is_up("server"));
}
