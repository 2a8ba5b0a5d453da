//! Programs with several hosts or boots get the verdicts that real processes would earn.

use std::future::pending;
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{Arc, OnceLock};
use std::{env, fs};

use seedbed::tokio::{Result, Sim};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::signal::unix::{SignalKind, signal};

use crate::support::ms;

/// A store without a disk and without replication. It answers each value with the previous one.
async fn serve(stored: &AtomicU8) -> Result {
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    loop {
        let mut stream = listener.accept().await?.0;
        let previous = stored.swap(stream.read_u8().await?, Ordering::Relaxed);
        stream.write_u8(previous).await?;
    }
}

async fn local_store() -> Result {
    serve(&AtomicU8::new(0)).await
}

async fn static_store() -> Result {
    static STORED: AtomicU8 = AtomicU8::new(0);
    serve(&STORED).await
}

/// Writes 42, and expects the previous value.
async fn swap(server: &str, expected: u8) -> Result {
    let mut stream = TcpStream::connect((server, 80)).await?;
    stream.write_u8(42).await?;
    let found = stream.read_u8().await?;
    assert_eq!(found, expected, "the value is {found}");
    Ok(())
}

async fn read_after_crash(sim: Sim) -> Result {
    sim.client("alice", swap("a", 0)).await?;
    sim.bounce("a").await;
    sim.client("alice", swap("a", 42)).await
}

async fn write_then_read_at(sim: Sim, server: &'static str) -> Result {
    sim.client("alice", swap("a", 0)).await?;
    sim.client("alice", swap(server, 42)).await
}

#[seedbed::test(seeds = 2)]
#[should_panic(expected = "the value is 0")]
async fn a_crash_loses_a_local_variable(sim: Sim) -> Result {
    sim.host("a", local_store).await;
    read_after_crash(sim).await
}

#[seedbed::test(seeds = 2)]
#[should_panic(expected = "the value is 0")]
async fn hosts_share_no_local_variable(sim: Sim) -> Result {
    sim.host("a", local_store).await;
    sim.host("b", local_store).await;
    write_then_read_at(sim, "b").await
}

#[seedbed::test(seeds = 2)]
#[should_panic(expected = "the value is 0")]
async fn a_crash_loses_a_static_variable(sim: Sim) -> Result {
    sim.host("a", static_store).await;
    read_after_crash(sim).await
}

#[seedbed::test(seeds = 2)]
#[should_panic(expected = "the value is 0")]
async fn hosts_share_no_static_variable(sim: Sim) -> Result {
    sim.host("a", static_store).await;
    sim.host("b", static_store).await;
    write_then_read_at(sim, "b").await
}

#[seedbed::test(seeds = 2)]
async fn one_boot_keeps_its_static_variable(sim: Sim) -> Result {
    sim.host("a", static_store).await;
    write_then_read_at(sim, "a").await
}

/// Copies of the statics must not share a block of the heap, such as that of seedbed's own hook.
#[seedbed::test(seeds = 2)]
async fn each_host_may_replace_the_panic_hook(sim: Sim) {
    for name in ["a", "b", "c"] {
        sim.client(name, async move {
            std::panic::set_hook(Box::new(move |panic| eprintln!("{name}: {panic}")));
        });
    }
}

#[seedbed::test(seeds = 2)]
async fn each_boot_may_set_a_static_once(sim: Sim) {
    static NAME: OnceLock<String> = OnceLock::new();
    let server = || async {
        NAME.set("server".to_owned()).expect("`main` runs once");
        pending().await
    };
    sim.host("server", server).await;
    sim.bounce("server").await;
}

#[seedbed::test(seeds = 2)]
async fn each_host_has_its_own_global_thread_pool(sim: Sim) {
    for name in ["a", "b"] {
        sim.client(name, async { assert_eq!(rayon_core::join(|| 1, || 2), (1, 2)) });
    }
}

#[expect(unsafe_code, reason = "`set_var` is unsafe")]
async fn set_then_read_variable(name: &str) {
    // SAFETY: the host has one thread.
    unsafe { env::set_var("NODE_NAME", name) };
    tokio::time::sleep(ms(1000)).await;
    assert_eq!(env::var("NODE_NAME").unwrap(), name);
}

#[seedbed::test(seeds = 2)]
async fn each_host_has_its_own_environment(sim: Sim) {
    for name in ["a", "b"] {
        sim.client(name, set_then_read_variable(name));
    }
}

#[seedbed::test(seeds = 2)]
#[should_panic(expected = "code 3")]
async fn a_restart_does_not_hide_the_exit_of_a_client(sim: Sim) {
    let () = sim.client("alice", async { std::process::exit(3) }).await;
}

async fn mark_clean_shutdown(boots: Arc<AtomicU8>) -> Result {
    let is_restart = boots.fetch_add(1, Ordering::Relaxed) > 0;
    assert_eq!(fs::exists("/data/clean")?, is_restart);
    signal(SignalKind::terminate())?.recv().await;
    fs::File::create("/data/clean")?.sync_all()?;
    Ok(fs::File::open("/data")?.sync_all()?)
}

#[seedbed::test(seeds = 2)]
async fn a_graceful_stop_runs_the_shutdown_code(sim: Sim) {
    let boots = Arc::new(AtomicU8::new(0));
    let counted = boots.clone();
    sim.host("server", move || mark_clean_shutdown(counted.clone())).await;
    sim.stop("server").await;
    sim.restart("server").await;
    assert_eq!(boots.load(Ordering::Relaxed), 2);
}
