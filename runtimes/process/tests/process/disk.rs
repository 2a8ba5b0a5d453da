//! Files follow the simulated disk.

use std::fs::{self, File};
use std::io::Write as _;
use std::os::unix::fs::{FileExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::thread;
use std::time::{Duration, Instant};

use memmap2::MmapMut;
use seedbed_sim::CrashModel;
use seedbed_sim::control::{DiskFault, FailureMode, KernelFault, Rate, SpaceLimit};

use crate::guest::guest;
use crate::host::{Cluster, HOST, Run, say};

fn open_for_both(path: &str) -> File {
    File::options().read(true).write(true).create(true).truncate(false).open(path).unwrap()
}

fn sync_folder() {
    File::open(".").unwrap().sync_all().unwrap();
}

fn map(file: &File) -> MmapMut {
    #[allow(unsafe_code, reason = "the test is about mapped files")]
    // SAFETY: Only this thread uses the file, and it does not shrink the file.
    unsafe { MmapMut::map_mut(file) }.unwrap()
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_copy_needs_no_refused_call() {
    let cluster = guest(|| {
        fs::write("file", "text").unwrap();
        fs::copy("file", "copy").unwrap();
        say(fs::read_to_string("copy").unwrap());
    });
    let run = cluster.run(0);
    assert_eq!(run.lines(), ["text"]);
    assert!(run.sim.programs().footprint().refused_calls.is_empty());
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn the_disk_is_another_device_than_the_shared_memory() {
    fn device(path: &str) -> u64 {
        fs::metadata(path).unwrap().dev()
    }
    let cluster = guest(|| say(device(".") == device("/dev/shm")));
    assert_eq!(cluster.run(0).lines(), ["false"]);
}

/// Says the content of each file at a restart. The first boot writes them in different ways.
fn write_or_report() {
    const NAMES: [&str; 5] = ["synced", "o_dsync", "msync", "written", "mapped"];
    if fs::exists(NAMES[0]).unwrap() {
        return say(NAMES.map(|name| fs::read_to_string(name).unwrap()).join(" "));
    }
    let [synced, _, flushed, written, mapped] = NAMES.map(|name| {
        fs::write(name, "old").unwrap();
        let file = open_for_both(name);
        file.sync_all().unwrap();
        file
    });
    sync_folder();
    synced.write_all_at(b"new", 0).and_then(|()| synced.sync_data()).unwrap();
    let direct = File::options().write(true).custom_flags(nix::libc::O_DSYNC).open("o_dsync");
    direct.unwrap().write_all(b"new").unwrap();
    let mut mapping = map(&flushed);
    mapping.copy_from_slice(b"new");
    mapping.flush().unwrap();
    written.write_all_at(b"new", 0).unwrap();
    map(&mapped).copy_from_slice(b"new");
    thread::park();
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_power_failure_loses_the_unsynced_writes_and_a_kill_does_not() {
    let cluster = guest(write_or_report);
    let cases =
        [(CrashModel::Strict, "new new new old old"), (CrashModel::Process, "new new new new new")];
    for (model, expected) in cases {
        let mut run = cluster.start(0);
        run.crash_at_ms(1_000, model);
        run.until_ms(2_000);
        assert_eq!(run.lines(), [expected]);
    }
}

/// The first boot writes three pages in one call. A restart says the first byte of each page.
fn write_or_report_pages() {
    if let Ok(bytes) = fs::read("file") {
        return say(format!("{:?}", Vec::from_iter(bytes.chunks(4096).map(|page| page[0]))));
    }
    let mut file = open_for_both("file");
    sync_folder();
    file.write_all(&[1; 3 * 4096]).unwrap();
    thread::park();
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn reorder_can_lose_a_page_inside_one_write() {
    let cluster = guest(write_or_report_pages);
    assert!((0..40).any(|seed| {
        let mut run = cluster.start(seed);
        run.crash_at_ms(1_000, CrashModel::Reorder);
        run.until_ms(2_000);
        run.lines() == ["[1, 0, 1]"]
    }));
}

/// Creates a file. A second later, it says the results of a write, a sync and a read.
fn use_the_disk() {
    let file = open_for_both("file");
    thread::sleep(Duration::from_secs(1));
    let start = Instant::now();
    let errors =
        [file.write_all_at(&[1; 9_000], 0), file.sync_all(), file.read_at(&mut [0], 0).map(drop)];
    say(format!(
        "{:?}",
        errors.map(|result| result.err().map_or(0, |error| error.raw_os_error().unwrap()))
    ));
    say(start.elapsed().as_secs());
    thread::park();
}

/// The fault lasts from 0.5 s to 5.5 s.
fn run_with(cluster: &Cluster, trouble: FailureMode) -> Run {
    let mut run = cluster.start(0);
    run.until_ms(500);
    run.sim.inject(KernelFault::Disk(HOST, DiskFault::new(trouble, 0)));
    run.until_ms(5_500);
    run.sim.heal();
    run.until_ms(9_000);
    run
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn each_fault_reaches_its_call() {
    let cluster = guest(use_the_disk);
    for (trouble, expected) in [
        (FailureMode::WriteErrors(Rate::ALWAYS), ["[5, 0, 0]", "0"]),
        (FailureMode::Full(SpaceLimit::Capacity(100)), ["[28, 0, 0]", "0"]),
        (FailureMode::FailedSyncs(Rate::ALWAYS), ["[0, 5, 0]", "0"]),
        (FailureMode::ReadErrors { rate: Rate::ALWAYS, sticky: false }, ["[0, 0, 5]", "0"]),
        (FailureMode::Stuck, ["[0, 0, 0]", "4"]),
    ] {
        assert_eq!(run_with(&cluster, trouble).lines(), expected);
    }
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn an_exit_after_a_disk_error_restarts_the_host() {
    let cluster = guest(|| {
        thread::sleep(Duration::from_secs(1));
        fs::write("file", "text").unwrap();
        say("written");
    });
    assert_eq!(run_with(&cluster, FailureMode::WriteErrors(Rate::ALWAYS)).lines(), ["written"]);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_mapped_write_to_a_failing_disk_makes_the_run_unknown() {
    let cluster = guest(|| {
        fs::write("table", "old").unwrap();
        let mut mapping = map(&open_for_both("table"));
        thread::sleep(Duration::from_secs(1));
        mapping.copy_from_slice(b"new");
        thread::park();
    });
    let run = run_with(&cluster, FailureMode::WriteErrors(Rate::ALWAYS));
    let message = &run.sim.programs().obstacle().unwrap().message;
    assert!(message.contains("`mmap` of `table` while its disk refuses writes"), "{message}");
}
