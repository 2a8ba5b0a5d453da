//! Ordinary programs that rely on their machine: clocks, fixtures, names, libraries and memory.

#![allow(unsafe_code, clippy::undocumented_unsafe_blocks, reason = "they call the C library")]

use std::path::Path;
use std::process::Command;
use std::time::{Instant, SystemTime};
use std::{env, fs, thread};

use seedbed::tokio::{Result, Sim};
use tokio::signal::unix::{SignalKind, signal};

use crate::support::ms;

#[seedbed::test(seeds = 2)]
async fn each_reading_of_a_clock_is_later_even_after_a_restart(sim: Sim) {
    let read = || async {
        let start = Instant::now();
        assert!(start < Instant::now());
        thread::sleep(ms(10));
        assert!(start.elapsed() >= ms(10));
        [(); 1000].map(|()| SystemTime::now())
    };
    let times = sim.client("app", read()).await;
    assert!(times.is_sorted_by(|earlier, later| earlier < later));
    sim.restart("app");
    assert!(times[999] < sim.client("app", async { SystemTime::now() }).await);
}

#[seedbed::test(seeds = 1, stall_max = "0s")]
async fn without_stalls_times_are_exact(sim: Sim) {
    let start = Instant::now();
    sim.sleep(ms(10)).await;
    assert_eq!(start.elapsed(), ms(10));
}

#[cfg(target_arch = "x86_64")]
#[seedbed::test(seeds = 1)]
async fn the_cycle_counter_follows_the_clock(sim: Sim) {
    use std::arch::x86_64::{__rdtscp, _rdtsc};
    let start = unsafe { _rdtsc() };
    thread::sleep(ms(5_000));
    while unsafe { __rdtscp(&mut 0) } < start + 5_003_000_000 {}
    assert_eq!(sim.elapsed(), ms(5_003));
}

#[seedbed::test(seeds = 3)]
async fn each_host_has_its_own_copy_of_the_fixtures(sim: Sim) -> Result {
    let (package, manifest) =
        (Path::new(env!("CARGO_MANIFEST_DIR")), include_str!("../../Cargo.toml"));
    let change = move || async move {
        assert_eq!(Path::new(&env::var("CARGO_MANIFEST_DIR")?), package);
        assert_eq!(fs::read_to_string(package.join("Cargo.toml"))?, manifest);
        assert!(fs::exists("../linux/src/lib.rs")?);
        assert!(fs::canonicalize("build.rs")?.exists() && fs::remove_dir("src").is_err());
        assert!(fs::read_dir(".")?.flatten().any(|entry| entry.file_name() == "tests"));
        assert_eq!(fs::read_to_string("Cargo.toml")?, manifest);
        assert!(fs::read_dir("tests")?.flatten().any(|entry| entry.file_name() == "guide.rs"));
        fs::write("Cargo.toml", "changed")?;
        fs::remove_dir_all("tests/tokio")?;
        Ok(fs::create_dir("tests/tokio")?)
    };
    sim.try_client("a", change()).await?;
    sim.try_client("b", change()).await?;
    sim.restart("a");
    sim.bounce("b");
    assert!(sim.client("b", async { fs::exists("tests/guide.rs") }).await?);
    assert!(!sim.client("a", async { fs::exists("tests/tokio/tcp.rs") }).await?);
    assert_eq!(sim.client("a", async { fs::read("Cargo.toml") }).await?, b"changed");
    Ok(())
}

#[seedbed::test(seeds = 1)]
async fn only_simulated_hosts_have_names(sim: Sim) -> Result {
    assert_eq!(sim.client("app", async { fs::read("/etc/hostname") }).await?, b"app\n");
    assert!(fs::read_to_string("/etc/hosts")?.contains("10.0.0.2 app\n"));
    assert!(tokio::net::lookup_host("collector.example.com:4317").await.is_err());
    Ok(())
}

fn command_for(test: &str) -> Command {
    let mut command = Command::new(env::current_exe().unwrap());
    command.args(["--exact", &format!("machine::{test}")]).env_remove("SEEDBED_SEEDS");
    command
}

#[test]
fn a_passing_test_warns_of_an_outside_name() {
    let output = command_for("only_simulated_hosts_have_names").output().unwrap();
    let text = String::from_utf8(output.stderr).unwrap();
    assert!(text.contains("the lookup of `collector.example.com` has failed"), "{text}");
    // The lookup has started a thread, but the test has no workers.
    assert!(!text.contains("are inlined in"), "{text}");
}

#[test]
fn a_test_with_workers_warns_of_inlining() {
    let output = command_for("each_boot_loads_its_own_instance_of_a_library").output().unwrap();
    let text = String::from_utf8(output.stderr).unwrap();
    assert!(text.contains("are inlined in") || cfg!(is_unoptimised), "{text}");
}

/// glibc comes with this library, and the function returns a static buffer.
#[seedbed::test(seeds = 2, flavor = "multi_thread")]
async fn each_boot_loads_its_own_instance_of_a_library(sim: Sim) {
    let find_buffer = || async {
        unsafe {
            assert!(libc::dlopen(c"libmissing.so".as_ptr(), libc::RTLD_NOW).is_null());
            assert!(!libc::dlerror().is_null());
            let library = libc::dlopen(c"libresolv.so.2".as_ptr(), libc::RTLD_NOW);
            let format_time: Option<extern "C" fn(u32) -> usize> =
                std::mem::transmute(libc::dlsym(library, c"__p_time".as_ptr()));
            format_time.unwrap()(1)
        }
    };
    let first = sim.client("a", find_buffer()).await;
    let second = sim.client("b", find_buffer()).await;
    assert_eq!(sim.client("b", find_buffer()).await, second);
    sim.bounce("a");
    assert!(first != second && ![first, second].contains(&sim.client("a", find_buffer()).await));
}

#[seedbed::test(seeds = 1)]
async fn exit_handlers_run_at_an_exit_and_not_at_a_kill(sim: Sim) -> Result {
    extern "C" fn count_exit() {
        fs::write("/data/exits", fs::read_to_string("/data/exits").unwrap_or_default() + ".")
            .unwrap();
    }
    for name in ["returns", "exits"] {
        let server = move || async move {
            unsafe { libc::atexit(count_exit) };
            signal(SignalKind::terminate())?.recv().await;
            if name == "exits" { std::process::exit(0) } else { Ok(()) }
        };
        sim.host(name, server).await;
        sim.restart(name).await;
        sim.stop(name).await;
        sim.restart(name).await;
        assert_eq!(sim.client(name, async { fs::read("/data/exits") }).await?, b".");
    }
    Ok(())
}

#[seedbed::test(seeds = 1)]
async fn a_crash_frees_memory_and_keeps_shared_values(sim: Sim) {
    let mut blocks = Vec::new();
    for mark in 1..=6_u8 {
        blocks.push(sim.client("app", async move { vec![mark; 16 << 20] }).await);
        sim.bounce("app");
    }
    // Linux accepts this advice only for anonymous memory, which no file could take back.
    let is_in_memory = |block: &&Vec<u8>| unsafe {
        let page = (block.as_ptr() as usize + (1 << 20)).next_multiple_of(64 << 10);
        libc::madvise(page as _, 1, libc::MADV_FREE) == 0
    };
    blocks.push(vec![7; 16 << 20]);
    assert!((1..=2).contains(&blocks.iter().filter(is_in_memory).count()));
    assert!((1..).zip(&blocks).all(|(mark, block)| block[0] == mark && block[15 << 20] == mark));
}
