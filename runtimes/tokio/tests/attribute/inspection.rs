//! Logs, files, hangs and gdb. Most of these tests run [`subject`] in a process of its own.

use std::backtrace::Backtrace;
use std::hash::BuildHasher;
use std::hint::black_box;
use std::process::Command;
use std::sync::Mutex;
use std::{env, fs};

use seedbed::tokio::Sim;
use tokio::time::{Instant, sleep};
use tracing::Instrument;

use crate::support::ms;

#[inline(never)]
fn store(text: &str) {
    fs::write("/data/note", text).unwrap();
}

/// Its last line depends on the schedule, the random bytes and the addresses.
#[seedbed::test(seeds = 1, flavor = "multi_thread")]
async fn subject(sim: Sim) {
    let work = |id: u64| async move {
        let start = Instant::now();
        for round in 0..20 {
            // These stand for lines that a user adds.
            if tracing::enabled!(target: "app", tracing::Level::DEBUG) {
                println!("round {round}");
                log::debug!(target: "app", "round {round}");
            }
            tracing::debug!(target: "app", round, "stores");
            store("early");
            sleep(ms(1)).await;
        }
        let map_key = foldhash::fast::RandomState::default().hash_one(id);
        format!("{:?} {:p} {map_key} {}", start.elapsed(), Box::new(id), rand::random::<u64>())
    };
    let app = async move {
        let tasks = [1, 2].map(|id| {
            tokio::spawn(work(id).instrument(tracing::debug_span!(target: "app", "job", id)))
        });
        let results = futures_util::future::join_all(tasks).await;
        sleep(ms(5_000)).await;
        store("late");
        println!("result: {results:?}");
    };
    sim.client("app", app).await;
}

fn run_subject(variable: &str, value: &str) -> String {
    let mut test = Command::new(env::current_exe().unwrap());
    test.args(["--exact", "inspection::subject", "--nocapture"]).env_remove("SEEDBED_SEEDS");
    let output = test.env(variable, value).output().unwrap();
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

#[test]
fn a_passing_test_prints_its_log_and_more_lines_keep_the_run() {
    let [quiet, loud] = ["warn", "warn,app=debug"].map(|filter| run_subject("RUST_LOG", filter));
    assert!(loud.contains("app debug: job{id=2}: app: stores round=19"), "{loud}");
    assert!(!quiet.contains("round") && quiet.contains("1 passed"), "{quiet}");
    let [one, other] =
        [&quiet, &loud].map(|log| log.lines().find(|line| line.contains("result: [")).unwrap());
    assert_eq!(one, other);
}

#[test]
fn the_files_of_a_host_are_those_of_the_moment() {
    for (options, text) in
        [("", Some("late")), ("--at 3s", Some("early")), ("--power-failure", None)]
    {
        let folder = tempfile::tempdir().unwrap();
        let output = run_subject(
            "SEEDBED_INSPECT",
            &format!("{options} --host app --files {:?}", folder.path()),
        );
        assert!(output.contains("no verdict"), "{output}");
        assert_eq!(fs::read_to_string(folder.path().join("data/note")).ok().as_deref(), text);
    }
}

#[test]
#[ignore = "needs gdb"]
fn gdb_stops_at_a_breakpoint_in_a_host() {
    let commands = "-ex 'rbreak inspection::store' -ex continue -ex backtrace -ex continue";
    let output = run_subject("SEEDBED_INSPECT", &format!("--at 3s --gdb -- -batch {commands}"));
    for part in ["moment_reached", "hit Breakpoint 3", "result: [", "exited normally"] {
        assert!(output.contains(part), "{output}");
    }
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "in attribute::inspection::a_blocked_thread_names_its_place::")]
async fn a_blocked_thread_names_its_place(sim: Sim) {
    #[inline(never)]
    fn lock_twice(lock: &Mutex<()>) {
        drop(black_box([lock.lock(), lock.lock()]));
    }
    sim.client("app", async { lock_twice(&Mutex::new(())) }).await;
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "wait_for_ever")]
async fn a_waiting_task_names_its_place(sim: Sim) {
    async fn wait_for_ever() {
        tokio::sync::Notify::new().notified().await;
    }
    // This build has no debug information, so the function must keep a frame of its own.
    let task: std::pin::Pin<Box<dyn Future<Output = ()>>> = Box::pin(wait_for_ever());
    sim.client("app", black_box(task)).await;
}

#[seedbed::test(seeds = 1)]
#[should_panic(expected = "its wake-up is lost")]
async fn the_look_at_a_hang_does_not_cure_it(sim: Sim) {
    let forgetful = async {
        let start = Instant::now();
        let poll = |_: &mut std::task::Context<'_>| {
            if start.elapsed() > ms(1_000) { ().into() } else { std::task::Poll::Pending }
        };
        std::future::poll_fn(poll).await
    };
    sim.client("app", forgetful).await;
}

#[seedbed::test(seeds = 1)]
async fn a_backtrace_has_the_names_of_functions() {
    assert!(Backtrace::force_capture().to_string().contains("inspection::a_backtrace_has"));
}
