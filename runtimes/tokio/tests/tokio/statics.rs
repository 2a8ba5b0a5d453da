//! Each boot of each host starts like a new process.

use std::cell::Cell;
use std::hint::black_box;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Condvar, LazyLock, Mutex, OnceLock, mpsc};

use seedbed::prelude::*;
use seedbed::tokio::Result;
use seedbed_tokio::Host;
use tokio::time::sleep;

use crate::probe::{Probe, Trial, cases};

cases![plain, constructed, resources, environment, c_random, idle_workers, backtraces];

/// Runs a case on three hosts, and returns the result of the second boot of `n1`.
pub fn with_crash(case: &str) -> String {
    let crash = json!({ "crash": { "at": "500ms", "for": "100ms", "select": "n1" } });
    Trial::of(case).with("nodes", json!(3)).fault(crash).result()
}

async fn let_others_boot() {
    sleep(Duration::from_secs(1)).await;
}

static BOOTS: AtomicU32 = AtomicU32::new(0);

#[tokio::test]
async fn statics_belong_to_one_boot_even_beside_an_ordinary_test() {
    BOOTS.store(100, Relaxed);
    assert_eq!(with_crash("plain"), "1 1 n1");
    assert_eq!(BOOTS.load(Relaxed), 100);
}

async fn plain(host: Host<Probe>) -> Result<String> {
    static NAME: OnceLock<String> = OnceLock::new();
    thread_local!(static CALLS: Cell<u32> = const { Cell::new(0) });
    BOOTS.fetch_add(1, Relaxed);
    CALLS.set(CALLS.get() + 1);
    NAME.set(host.me().to_string()).expect("`main` runs once");
    let earlier = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| earlier(panic)));
    let_others_boot().await;
    Ok(format!("{} {} {}", BOOTS.load(Relaxed), CALLS.get(), NAME.wait()))
}

static NAMES: Mutex<Vec<String>> = Mutex::new(Vec::new());

#[used]
#[unsafe(link_section = ".init_array")]
static CONSTRUCTOR: extern "C" fn() = {
    extern "C" fn construct() {
        NAMES.lock().unwrap().extend(["first".to_owned(), "second".to_owned()]);
    }
    construct
};

#[test]
fn the_memory_of_a_constructor_belongs_to_one_boot() {
    assert_eq!(with_crash("constructed"), "first of n1");
}

async fn constructed(host: Host<Probe>) -> Result<String> {
    assert_eq!(NAMES.lock().unwrap().pop().unwrap(), "second");
    NAMES.lock().unwrap()[0] += &format!(" of {}", host.me());
    let_others_boot().await;
    Ok(NAMES.lock().unwrap().concat())
}

#[test]
fn a_static_may_hold_threads_sockets_and_locks() {
    assert_eq!(with_crash("resources"), "0.0.0.0:9");
}

async fn resources(_: Host<Probe>) -> Result<String> {
    static LOCK: Mutex<()> = Mutex::new(());
    static SOCKET: OnceLock<std::net::UdpSocket> = OnceLock::new();
    static POOL: LazyLock<mpsc::SyncSender<()>> = LazyLock::new(|| {
        let (sender, jobs) = mpsc::sync_channel(0);
        std::thread::spawn(move || jobs.iter().count());
        sender
    });
    std::mem::forget(black_box(&LOCK).lock());
    POOL.send(())?;
    let socket = SOCKET.get_or_init(|| std::net::UdpSocket::bind("0.0.0.0:9").unwrap());
    Ok(socket.local_addr()?.to_string())
}

/// cargo has set many variables for this test, and none of them may show.
#[test]
fn each_boot_starts_with_a_fixed_environment() {
    assert_eq!(with_crash("environment"), "HOME=/data NO_COLOR=1 NAME=n1 n1=2");
}

async fn environment(host: Host<Probe>) -> Result<String> {
    assert!(std::env::var("PATH").is_ok() && std::env::var("NAME").is_err());
    unsafe {
        std::env::remove_var("PATH");
        std::env::remove_var("RUST_LOG");
        libc::putenv(c"NAME=none".as_ptr().cast_mut());
        std::env::set_var("NAME", host.me().to_string());
        libc::setenv(c"NAME".as_ptr(), c"ignored".as_ptr(), 0);
        std::env::set_var(host.me().to_string(), host.incarnation().to_string());
    }
    let_others_boot().await;
    Ok(Vec::from_iter(std::env::vars().map(|(name, value)| format!("{name}={value}"))).join(" "))
}

#[test]
fn each_boot_has_its_own_generator_in_the_c_library() {
    let first_of = |seed| unsafe {
        libc::srand(seed);
        libc::rand()
    };
    assert_eq!(with_crash("c_random"), format!("{} {}", first_of(1), first_of(7)));
}

async fn c_random(_: Host<Probe>) -> Result<String> {
    let unseeded = unsafe { libc::rand() };
    unsafe { libc::srand(7) };
    let_others_boot().await;
    Ok(format!("{unseeded} {}", unsafe { libc::rand() }))
}

/// A switch skips the cache of `std` for backtraces until the first one. This one comes late.
#[test]
fn each_boot_can_resolve_backtraces() {
    assert_eq!(with_crash("backtraces"), "true");
}

async fn backtraces(_: Host<Probe>) -> Result<String> {
    let mut texts = Vec::new();
    for _ in 0..3 {
        sleep(Duration::from_millis(300)).await;
        texts.push(std::backtrace::Backtrace::force_capture().to_string());
    }
    Ok((!texts[0].is_empty() && texts[0] == texts[2]).to_string())
}

/// The workers of all boots wait at the same two addresses, and that of the last boot is last.
#[test]
fn a_static_condition_variable_wakes_only_its_own_host() {
    assert_eq!(with_crash("idle_workers"), "done");
}

async fn idle_workers(host: Host<Probe>) -> Result<String> {
    static STD: (Mutex<()>, Condvar) = (Mutex::new(()), Condvar::new());
    static PARKED: (parking_lot::Mutex<()>, parking_lot::Condvar) =
        (parking_lot::Mutex::new(()), parking_lot::Condvar::new());
    let first = std::thread::spawn(|| drop(STD.1.wait(STD.0.lock().unwrap())));
    let second = std::thread::spawn(|| PARKED.1.wait(&mut PARKED.0.lock()));
    let_others_boot().await;
    if host.me().index() > 0 {
        // These threads make the table of `parking_lot` grow while `n1` does not run.
        for _ in 0..8 {
            std::thread::spawn(|| PARKED.1.wait(&mut PARKED.0.lock()));
        }
        sleep(Duration::from_secs(20)).await;
        assert!(!first.is_finished() && !second.is_finished());
        return Ok(String::new());
    }
    sleep(Duration::from_secs(6)).await;
    STD.1.notify_one();
    PARKED.1.notify_one();
    first.join().and(second.join()).unwrap();
    Ok("done".to_owned())
}
