//! Files behave as on Linux, and follow the simulated disk.

use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{FileExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use memmap2::MmapMut;
use seedbed_sim::{CrashModel, DiskFault, FailureMode, Fault, Rate, SpaceLimit};

use crate::guest::{assert_as_on_linux, guest};
use crate::host::{Cluster, HOST, Run, say, show};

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
fn positions_appends_and_holes() {
    assert_as_on_linux(|| {
        let mut file = open_for_both("file");
        file.write_all(b"abcdef").unwrap();
        file.write_all_at(b"z", 8).unwrap();
        show(file.seek(SeekFrom::Current(-4)));
        show(file.try_clone().unwrap().read(&mut [0; 2]));
        show(io::read_to_string(&file));
        file.set_len(3).unwrap();
        File::options().append(true).open("file").unwrap().write_all(b"!").unwrap();
        show(File::open("file").unwrap().write(b"x"));
        show(File::create_new("file").map(drop));
        show(Command::new("cp").args(["file", "copy"]).status());
        show(fs::read_to_string("copy"));
        File::create("copy").unwrap();
        show(fs::metadata("copy").map(|copy| copy.len()));
    });
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn readahead_succeeds() {
    assert_as_on_linux(|| {
        fs::write("file", "text").unwrap();
        let file = File::open("file").unwrap();
        #[allow(unsafe_code, reason = "no safe library has this call")]
        // SAFETY: The call takes no pointer.
        let result = unsafe { nix::libc::readahead(file.as_raw_fd(), 0, 4) };
        say(result);
    });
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
    assert!(run.sim.footprint().refused_calls.is_empty());
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn names_change_while_files_are_open() {
    assert_as_on_linux(|| {
        fs::create_dir_all("a/b").unwrap();
        fs::write("a/b/old", "old").unwrap();
        fs::write("a/new", "new").unwrap();
        let [old, new] = ["a/b/old", "a/new"].map(|path| File::open(path).unwrap());
        fs::rename("a/b/../new", "a/b/old").unwrap();
        fs::rename("a", "c").unwrap();
        show(io::read_to_string(old));
        show(fs::remove_dir("c/b"));
        show(fs::remove_file("c/b"));
        show(fs::remove_dir_all("c"));
        show(io::read_to_string(new));
        show(fs::read_dir(".").map(Iterator::count));
    });
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_path_through_proc_changes_the_same_file() {
    assert_as_on_linux(|| {
        fs::write("file", "old text").unwrap();
        let file = File::open("file").unwrap();
        fs::write(format!("/proc/self/fd/{}", file.as_raw_fd()), "new").unwrap();
        show(io::read_to_string(file));
    });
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

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_lock_waits_for_its_holder() {
    assert_as_on_linux(|| {
        let [holder, waiter] = [(); 2].map(|()| open_for_both("lock"));
        holder.lock().unwrap();
        thread::spawn(move || {
            thread::sleep(Duration::from_millis(50));
            say("released");
            drop(holder);
        });
        show(waiter.lock());
    });
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_mapping_and_the_calls_see_each_other() {
    assert_as_on_linux(|| {
        fs::write("file", "abcd").unwrap();
        let file = open_for_both("file");
        let mut mapping = map(&file);
        mapping[0] = b'X';
        file.write_all_at(b"Y", 3).unwrap();
        say(mapping.escape_ascii());
        show(fs::read_to_string("file"));
    });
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
    run.sim.inject(Fault::Disk(HOST, DiskFault::new(trouble, 0)));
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
    let message = &run.sim.obstacle().unwrap().message;
    assert!(message.contains("`mmap` of `table` while its disk refuses writes"), "{message}");
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_link_makes_the_run_unknown() {
    let cluster = guest(|| std::os::unix::fs::symlink("/etc", "link").unwrap());
    let run = cluster.run(0);
    assert!(run.sim.obstacle().unwrap().message.contains("creates the link /seedbed/data/link"));
}
