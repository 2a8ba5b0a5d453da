//! Each kind of fault reaches hosted code.

use std::time::{Instant, SystemTime};

use seedbed::prelude::*;
use seedbed::tokio::Result;
use seedbed_tokio::Host;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::time::{sleep, timeout};

use crate::probe::{Probe, Trial, cases};

cases![echo, count_datagrams, reread, recover_slowly, write_and_sync, sync_beside_timer, clocks];

const SECOND: Duration = Duration::from_secs(1);

/// n1 connects to n2 at 1 s, sends a byte at 3 s, and reports the whole seconds of the round trip.
async fn echo(host: Host<Probe>) -> Result<String> {
    if host.me().index() == 1 {
        let (mut stream, _) = TcpListener::bind("0.0.0.0:7").await?.accept().await?;
        let byte = stream.read_u8().await?;
        stream.write_u8(byte).await?;
        return Ok(String::new());
    }
    sleep(SECOND).await;
    let mut stream = TcpStream::connect("n2:7").await?;
    sleep(2 * SECOND).await;
    let start = Instant::now();
    stream.write_u8(1).await?;
    stream.read_u8().await.map_err(|error| error.kind().to_string())?;
    Ok(start.elapsed().as_secs().to_string())
}

#[test]
fn partitions_pauses_and_crashes_reach_a_connection() {
    let echo = || Trial::of("echo").with("nodes", json!(2));
    assert_eq!(echo().result(), "0");

    let partition = json!({ "partition": { "at": "2s", "for": "3500ms", "isolate": "n2" } });
    assert!(echo().fault(partition).result().parse::<u64>().unwrap() >= 2);

    let pause = json!({ "pause": { "at": "2s", "for": "3500ms", "select": "n2" } });
    assert_eq!(echo().fault(pause).result(), "2");

    let power_failure = json!({ "crash": { "at": "2s", "for": "100ms", "select": "n2" } });
    assert_eq!(echo().fault(power_failure).result(), "connection reset");
}

/// n2 sends 100 datagrams, and n1 counts them.
async fn count_datagrams(host: Host<Probe>) -> Result<String> {
    let socket = UdpSocket::bind("0.0.0.0:9").await?;
    sleep(SECOND).await;
    if host.me().index() == 1 {
        for _ in 0..100 {
            socket.send_to(b"x", "n1:9").await?;
        }
    }
    let mut count = 0;
    while timeout(SECOND, socket.recv(&mut [0])).await.is_ok() {
        count += 1;
    }
    Ok(count.to_string())
}

#[test]
fn the_network_loses_and_duplicates_datagrams() {
    let count = |network| {
        let trial = Trial::of("count_datagrams").with("nodes", json!(2)).with("network", network);
        trial.result().parse::<u32>().unwrap()
    };
    assert_eq!(count(json!({})), 100);
    assert!(count(json!({ "loss": "50%" })) < 80);
    assert!(count(json!({ "duplicate": "50%" })) > 120);
}

/// The first boot writes two files and syncs one. Each later boot reads both.
async fn reread(host: Host<Probe>) -> Result<String> {
    if host.incarnation() == 1 {
        tokio::fs::write("/data/synced", "kept").await?;
        tokio::fs::File::open("/data/synced").await?.sync_all().await?;
        tokio::fs::File::open("/data").await?.sync_all().await?;
        tokio::fs::write("/data/unsynced", "cached").await?;
    }
    let read = |path| std::fs::read_to_string(path).unwrap_or_else(|_| "missing".to_owned());
    Ok(format!("{} {}", read("/data/synced"), read("/data/unsynced")))
}

#[test]
fn only_a_power_failure_loses_unsynced_files() {
    let after = |lose: &str| {
        let crash = json!({ "at": "1s", "for": "1s", "select": "n1", "lose": lose });
        Trial::of("reread").fault(json!({ "crash": crash })).result()
    };
    assert_eq!(after("nothing"), "kept cached");
    assert_eq!(after("strict"), "kept missing");
}

/// Writes after a sleep, and again after its first input.
async fn recover_slowly(host: Host<Probe>) -> Result<String> {
    let socket = UdpSocket::bind("0.0.0.0:9").await?;
    sleep(SECOND).await;
    std::fs::write("/data/repaired", "x")?;
    socket.send_to(b"x", if host.me().index() == 0 { "n2:9" } else { "n1:9" }).await?;
    sleep(2 * SECOND).await;
    std::fs::write("/data/later", "x")?;
    Ok(String::new())
}

#[test]
fn a_recovery_lasts_until_the_program_waits_after_input() {
    let never = json!({ "crash": { "at": "0s", "select": "n1", "point": 1_000_000 } });
    let output = Trial::of("recover_slowly").with("nodes", json!(2)).fault(never).output();
    let is_recovery_at = |second: u64| {
        let mut points = output.crash_points.iter();
        points.find(|point| point.time.nanos() / 1_000_000_000 == second).unwrap().is_recovery
    };
    assert!(is_recovery_at(1) && !is_recovery_at(3));
}

async fn write_and_sync(_: Host<Probe>) -> Result<String> {
    let mut file = std::fs::File::create("/data/file")?;
    sleep(2 * SECOND).await;
    let written = std::io::Write::write_all(&mut file, &[0; 10_000]);
    let results = [written, file.sync_all()];
    Ok(format!("{:?}", results.map(|result| result.err().and_then(|error| error.raw_os_error()))))
}

#[test]
fn disk_errors_reach_their_call() {
    let with = |fault| Trial::of("write_and_sync").fault(fault).result();
    let full = json!({ "disk_full": { "at": "1s", "select": "n1", "free": "100B" } });
    assert_eq!(with(full), format!("[Some({}), None]", libc::ENOSPC));
    let failing = json!({ "failed_sync": { "at": "1s", "select": "n1", "chance": "100%" } });
    assert_eq!(with(failing), format!("[None, Some({})]", libc::EIO));
}

async fn sync_beside_timer(_: Host<Probe>) -> Result<String> {
    let mut file = tokio::fs::File::create("/data/file").await?;
    file.write_all(b"x").await?;
    let start = Instant::now();
    let (synced, timer) =
        tokio::join!(async { file.sync_all().await.map(|()| start.elapsed()) }, async {
            sleep(SECOND).await;
            start.elapsed()
        });
    Ok(format!("timer {} s, sync {} s", timer.as_secs(), synced?.as_secs()))
}

#[test]
fn a_slow_sync_blocks_only_its_thread() {
    let hosts = json!([{ "select": "all", "disk": { "latency": "3s" } }]);
    assert_eq!(Trial::of("sync_beside_timer").with("hosts", hosts).result(), "timer 1 s, sync 3 s");
}

async fn clocks(_: Host<Probe>) -> Result<String> {
    let (monotonic, wall) = (Instant::now(), SystemTime::now());
    sleep(2 * SECOND).await;
    Ok(format!("{} {}", monotonic.elapsed().as_secs(), wall.elapsed()?.as_secs()))
}

#[test]
fn a_clock_jump_moves_only_the_wall_clock() {
    let jump = json!({ "clock_step": { "at": "1s", "select": "n1", "by": "30s" } });
    assert_eq!(Trial::of("clocks").fault(jump).result(), "2 32");
}
