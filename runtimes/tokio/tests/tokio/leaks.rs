//! Each source of non-determinism alone. A seed must give the same value whatever ran before, with
//! and without a trace, and the seeds must differ from each other.

use std::collections::HashSet;
use std::hash::BuildHasher;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Instant, SystemTime};

use futures_util::FutureExt;
use seedbed::prelude::*;
use seedbed::tokio::Result;
use seedbed_tokio::Host;
use tokio::time::sleep;

use crate::probe::{Probe, Trial, cases};

cases![
    tokio_select,
    futures_select,
    watch_channel,
    hash_set,
    rand_crate,
    random_device,
    wall_clock,
    vdso_clock,
    blocking_tasks,
    std_threads,
    tokio_main,
    once_lock,
    log_line,
    directory_order,
    task_ids,
    machine,
    addresses,
];

/// The cases whose value need not depend on the seed.
const CONSTANT: [&str; 3] = ["task_ids", "machine", "addresses"];

#[test]
fn every_source_repeats_and_depends_on_the_seed() {
    for (case, _) in CASES.iter().filter(|(case, _)| *case != "addresses") {
        assert_repeats(case);
    }
}

#[test]
#[ignore = "needs fixed addresses, which most containers forbid"]
fn addresses_repeat() {
    assert!(can_fix_addresses(), "this container forbids fixed addresses");
    assert_repeats("addresses");
}

fn assert_repeats(case: &'static str) {
    // This changes the statics of the test's own process, which must not reach any run.
    tokio::runtime::Runtime::new().unwrap().block_on(flip_coins());

    let forward = [1, 2, 3].map(|seed| Trial::of(case).seed(seed).result());
    let mut backward = [3, 2, 1].map(|seed| Trial::of(case).seed(seed).traced().result());
    backward.reverse();
    assert_eq!(forward, backward, "{case}");
    let distinct = HashSet::from(forward.clone()).len();
    assert!(distinct > 1 || CONSTANT.contains(&case), "{case} ignores the seed: {forward:?}");
}

/// The setting belongs to the calling thread, which starts no process.
fn can_fix_addresses() -> bool {
    let attempt = || unsafe { libc::personality(libc::ADDR_NO_RANDOMIZE as _) != -1 };
    std::thread::spawn(attempt).join().unwrap()
}

#[test]
fn a_host_has_a_machine_of_its_own() {
    assert_eq!(Trial::of("machine").result(), "2 CPUs, 4 GiB, process 1000, name n1");
}

/// Records the order in which numbered pieces of work run.
#[derive(Clone, Default)]
struct Order(Arc<Mutex<Vec<u32>>>);

impl Order {
    fn recorder(&self, number: u32) -> impl FnOnce() + use<> {
        let order = self.clone();
        move || order.0.lock().unwrap().push(number)
    }

    async fn after_a_while(self) -> Result<String> {
        sleep(Duration::from_millis(10)).await;
        let order = self.0.lock().unwrap();
        assert_eq!(order.len(), 16);
        Ok(format!("{order:?}"))
    }
}

async fn flip_coins() -> String {
    let mut flips = String::new();
    for _ in 0..24 {
        flips.push(tokio::select! { () = async {} => 'a', () = async {} => 'b' });
    }
    flips
}

async fn tokio_select(_: Host<Probe>) -> Result<String> {
    Ok(flip_coins().await)
}

async fn futures_select(_: Host<Probe>) -> Result<String> {
    let mut flips = String::new();
    for _ in 0..24 {
        let (mut first, mut second) = (async {}.boxed().fuse(), async {}.boxed().fuse());
        flips.push(futures_util::select! { () = first => 'a', () = second => 'b' });
    }
    Ok(flips)
}

async fn watch_channel(_: Host<Probe>) -> Result<String> {
    let (order, (sender, receiver)) = (Order::default(), tokio::sync::watch::channel(()));
    for number in 0..16 {
        let (mut receiver, record) = (receiver.clone(), order.recorder(number));
        tokio::spawn(async move { receiver.changed().await.map(|()| record()) });
    }
    sleep(Duration::from_millis(1)).await;
    sender.send(())?;
    order.after_a_while().await
}

async fn hash_set(_: Host<Probe>) -> Result<String> {
    Ok(format!("{:?}", HashSet::<u32>::from_iter(0..16)))
}

async fn rand_crate(_: Host<Probe>) -> Result<String> {
    Ok(rand::random::<u64>().to_string())
}

async fn random_device(_: Host<Probe>) -> Result<String> {
    let mut bytes = [0; 8];
    std::io::Read::read_exact(&mut std::fs::File::open("/dev/urandom")?, &mut bytes)?;
    Ok(format!("{bytes:?}"))
}

/// Hosts boot at a time that the seed chooses.
async fn wall_clock(_: Host<Probe>) -> Result<String> {
    Ok(format!("{:?} {:?}", SystemTime::now(), Instant::now()))
}

/// `rustix` bypasses the C library.
async fn vdso_clock(_: Host<Probe>) -> Result<String> {
    Ok(format!("{:?}", rustix::time::clock_gettime(rustix::time::ClockId::Realtime)))
}

async fn blocking_tasks(_: Host<Probe>) -> Result<String> {
    let order = Order::default();
    for number in 0..16 {
        let record = order.recorder(number);
        tokio::task::spawn_blocking(|| {
            std::thread::sleep(Duration::from_millis(1));
            record();
        });
    }
    order.after_a_while().await
}

async fn std_threads(_: Host<Probe>) -> Result<String> {
    let order = Order::default();
    for number in 0..16 {
        std::thread::spawn(order.recorder(number));
    }
    order.after_a_while().await
}

/// A whole program with the multi-thread runtime.
async fn tokio_main(_: Host<Probe>) -> Result<String> {
    #[tokio::main]
    async fn main() -> Result<String> {
        let order = Order::default();
        for number in 0..16 {
            let record = order.recorder(number);
            tokio::spawn(async move {
                sleep(Duration::from_millis(1)).await;
                std::thread::yield_now();
                record();
            });
        }
        order.after_a_while().await
    }
    tokio::task::spawn_blocking(main).await?
}

async fn once_lock(_: Host<Probe>) -> Result<String> {
    static KEY: OnceLock<u64> = OnceLock::new();
    Ok(KEY.get_or_init(rand::random).to_string())
}

/// Formatting a line can have effects. openraft's lines read the time zone.
async fn log_line(host: Host<Probe>) -> Result<String> {
    struct RandomText;
    impl std::fmt::Display for RandomText {
        fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            rand::random::<u64>().fmt(f)
        }
    }
    tracing::info!("{RandomText}");
    rand_crate(host).await
}

async fn directory_order(_: Host<Probe>) -> Result<String> {
    for number in 0..8 {
        std::fs::write(format!("/data/{number}"), "")?;
    }
    let names = std::fs::read_dir("/data")?.map(|entry| entry.unwrap().file_name());
    Ok(format!("{:?}", names.collect::<Vec<_>>()))
}

async fn task_ids(_: Host<Probe>) -> Result<String> {
    Ok(format!("{} {:?}", tokio::spawn(async {}).id(), std::thread::current().id()))
}

async fn machine(_: Host<Probe>) -> Result<String> {
    let mut name = [0_u8; 64];
    unsafe { libc::gethostname(name.as_mut_ptr().cast(), name.len()) };
    let name = std::ffi::CStr::from_bytes_until_nul(&name)?.to_str()?;
    let cpus = std::thread::available_parallelism()?;
    let bytes = unsafe { libc::sysconf(libc::_SC_PHYS_PAGES) * libc::sysconf(libc::_SC_PAGESIZE) };
    Ok(format!("{cpus} CPUs, {} GiB, process {}, name {name}", bytes >> 30, std::process::id()))
}

/// Only the traced run keeps the lines, and that must not move later allocations.
async fn addresses(host: Host<Probe>) -> Result<String> {
    let mut blocks = Vec::new();
    for size in 1..50 {
        tracing::info!("{}", "long ".repeat(size));
        log::info!("{}", "short ".repeat(size));
        println!("{size}");
        host.note("noted ".repeat(size));
        std::thread::yield_now();
        blocks.push(vec![0_u8; size * 7]);
    }
    let hash = foldhash::fast::RandomState::default().hash_one(1);
    Ok(format!("{:p} {:p} {hash}", blocks[48].as_ptr(), &hash))
}
