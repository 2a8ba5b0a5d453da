//! Owned handles: their lifetime, the space of their files, and the faults that reach their calls.

use std::io::{self, Write};

use seedbed_sim::control::{DiskFault, FailureMode, FileSystemKind, Rate, SpaceLimit};
use seedbed_sim::{File, FileSystem, OpenFlags};

use super::*;
use crate::disk::host::{Host, host, step};

const READ_WRITE: OpenFlags = OpenFlags::READ.union(OpenFlags::WRITE).union(OpenFlags::CREATE);

fn with_capacity(bytes: u64) -> Host {
    let mut host = host(FileSystemKind::Posix);
    host.disk_mut().set_capacity(Some(bytes));
    host
}

fn with_fault(mode: FailureMode, files: &str) -> Host {
    let mut host = host(FileSystemKind::Posix);
    host.disk_mut().preload("file", b"old");
    assert!(host.disk_mut().hold(1, DiskFault::new(mode, 1).of_files(files)));
    host
}

fn reboot(host: &mut Host, model: CrashModel) {
    host.crash(model);
    host.boot();
}

#[test]
fn handles_fit_behind_a_storage_trait() {
    fn require<T: Send + Sync + 'static>() {}
    require::<FileSystem>();
    require::<File>();
}

#[test]
fn the_debug_text_of_a_handle_omits_the_disk() {
    let text = step(&mut host(FileSystemKind::Posix), |files| {
        format!("{files:?} {:?}", files.create("log").unwrap())
    });
    assert_eq!(text, r#"FileSystem File { path: "log", position: 0 }"#);
}

#[test]
fn a_path_cannot_contain_a_zero_byte() {
    let result = step(&mut host(FileSystemKind::Posix), |files| files.write("a\0b", b""));
    assert_eq!(result.unwrap_err().kind, DiskErrorKind::InvalidInput);
}

#[test]
fn a_handle_works_in_later_steps_but_not_between_them() {
    let mut host = host(FileSystemKind::Posix);
    let mut file = step(&mut host, |files| files.create("log")).unwrap();
    assert_eq!(file.sync().unwrap_err().kind, DiskErrorKind::OutsideStep);
    assert!(file.write_all(b"early").unwrap_err().to_string().contains("only in a handler"));
    step(&mut host, |_| file.write_all(b"one")).unwrap();
    host.step(|_, ctx| {
        ctx.disk().append("log", b" two").unwrap();
        assert_eq!(file.metadata().unwrap().len, 7);
        assert_eq!(ctx.disk().read("log").unwrap(), &b"one two"[..]);
    });
}

#[test]
fn the_handles_of_a_crashed_process_never_reach_the_disk() {
    let mut host = host(FileSystemKind::Posix);
    let file = step(&mut host, |files| files.create("log")).unwrap();
    reboot(&mut host, CrashModel::Process);
    let error = step(&mut host, move |_| file.write_at(b"late", 0)).unwrap_err();
    assert_eq!(error.kind, DiskErrorKind::OutsideStep);
    assert_eq!(host.disk().view().len("log"), Some(0));
}

#[test]
fn a_removed_file_takes_space_until_it_is_closed_or_its_process_ends() {
    for ends_process in [false, true] {
        let mut host = with_capacity(10);
        let file = step(&mut host, |files| {
            let file = files.open("big", READ_WRITE).unwrap();
            files.remove_file("big").unwrap();
            file.write_all_at(b"0123456789", 0).unwrap();
            assert_eq!(files.write("next", "x").unwrap_err().kind, DiskErrorKind::NoSpace);
            file
        });
        if ends_process {
            reboot(&mut host, CrashModel::Process);
        } else {
            step(&mut host, |_| drop(file));
        }
        step(&mut host, |files| files.write("next", "0123456789")).unwrap();
    }
}

#[test]
fn a_power_failure_can_bring_a_removed_file_back_with_its_later_writes() {
    let mut host = host(FileSystemKind::Posix);
    host.disk_mut().preload("file", b"old");
    step(&mut host, |files| {
        let file = files.open("file", READ_WRITE)?;
        files.remove_file("file")?;
        file.write_all_at(b"new", 0)?;
        file.sync()
    })
    .unwrap();
    reboot(&mut host, CrashModel::Strict);
    assert_eq!(files(host.disk().view()), [("file", &b"new"[..])]);
}

#[test]
fn temporary_files_leave_nothing_in_memory() {
    let mut host = host(FileSystemKind::Posix);
    for _ in 0..200 {
        let file = step(&mut host, |files| {
            let file = files.create("temp").unwrap();
            files.remove_file("temp").and_then(|()| files.sync_all()).unwrap();
            file
        });
        step(&mut host, |_| file.write_all_at(&[1; 10_000], 0).and_then(|()| file.sync())).unwrap();
        step(&mut host, |_| drop(file));
    }
    assert!(host.disk().memory_bytes() < 100_000, "{}", host.disk().memory_bytes());
}

#[test]
fn growth_takes_space_only_when_it_is_written() {
    let mut host = with_capacity(10);
    step(&mut host, |files| {
        let file = files.open("wal", READ_WRITE).unwrap();
        file.set_len(64 << 20).unwrap();
        assert_eq!(file.write_at(b"12345678", 1 << 20), Ok(8));
        assert_eq!(file.write_at(b"abcdefgh", (1 << 20) + 4), Ok(6), "two bytes are new");
        assert_eq!(file.write_at(b"x", 0).unwrap_err().kind, DiskErrorKind::NoSpace);
        file.sync().and_then(|()| files.sync_dir("/")).unwrap();
    });
    reboot(&mut host, CrashModel::Strict);
    let written = host.disk().view().read_at("wal", (1 << 20) - 1, 12).unwrap().into_owned();
    assert_eq!(written, b"\x001234abcdef\0");
    assert_eq!(host.disk().view().len("wal"), Some(64 << 20));
    assert!(host.disk().memory_bytes() < 1 << 20, "{}", host.disk().memory_bytes());
}

#[test]
fn allocated_space_stays_available_on_a_full_disk() {
    let mut host = with_capacity(1000);
    let file = step(&mut host, |files| files.create("wal")).unwrap();
    assert_eq!(step(&mut host, |_| file.allocate(1001)).unwrap_err().kind, DiskErrorKind::NoSpace);
    step(&mut host, |_| file.allocate(600)).unwrap();
    assert!(host.disk_mut().hold(1, DiskFault::new(FailureMode::Full(SpaceLimit::Free(0)), 0)));
    assert_eq!(step(&mut host, |_| file.write_at(&[1; 700], 0)), Ok(600));
    let error = io::Error::from(step(&mut host, |_| file.write_at(b"x", 600)).unwrap_err());
    assert_eq!(error.kind(), io::ErrorKind::StorageFull);
}

#[test]
fn write_errors_reach_every_call_that_changes_the_disk() {
    let mut host = with_fault(FailureMode::WriteErrors(Rate::ALWAYS), "");
    let results = step(&mut host, |files| {
        let file = files.open("file", READ_WRITE).unwrap();
        [
            file.write_all_at(b"new", 0),
            file.set_len(1),
            file.allocate(100),
            files.create("other").map(drop),
            files.create_dir("directory"),
            files.rename("file", "other"),
            files.remove_file("file"),
        ]
    });
    assert_eq!(results.map(|result| result.unwrap_err().kind), [DiskErrorKind::Io; 7]);
}

#[test]
fn read_errors_and_bit_rot_reach_a_read() {
    let mut host = with_fault(FailureMode::ReadErrors { rate: Rate::ALWAYS, sticky: false }, "");
    assert_eq!(step(&mut host, |files| files.read("file")).unwrap_err().kind, DiskErrorKind::Io);
    let mut host = with_fault(FailureMode::BitRot { within: Vec::new(), places: 1 }, "");
    assert_ne!(step(&mut host, |files| files.read("file")).unwrap(), b"old");
}

#[test]
fn a_fault_matches_the_current_path_of_an_open_file() {
    let mut host = with_fault(FailureMode::WriteErrors(Rate::ALWAYS), "wal/");
    step(&mut host, |files| {
        files.create_dir("wal.tmp").unwrap();
        let file = files.create("wal.tmp/0").unwrap();
        file.write_all_at(b"a", 0).unwrap();
        files.rename("wal.tmp", "wal").unwrap();
        assert_eq!(file.write_at(b"b", 1).unwrap_err().kind, DiskErrorKind::Io);
    });
}

#[test]
fn a_failed_sync_is_reported_once_and_its_data_stays_readable_until_the_power_fails() {
    let mut host = with_fault(FailureMode::FailedSyncs(Rate::next(1)), "");
    step(&mut host, |files| {
        let file = files.open("file", READ_WRITE).unwrap();
        file.write_all_at(b"new", 0).unwrap();
        assert_eq!(file.sync().unwrap_err().to_string(), "cannot sync \"file\": I/O error");
        assert_eq!(file.sync(), Ok(()), "a retry succeeds, and stores nothing");
    });
    reboot(&mut host, CrashModel::Process);
    step(&mut host, FileSystem::sync_all).unwrap();
    assert_eq!(files(host.disk().view()), [("file", &b"new"[..])]);
    reboot(&mut host, CrashModel::Torn);
    assert_eq!(files(host.disk().view()), [("file", &b"old"[..])]);
}

#[test]
fn each_handle_of_a_file_reports_a_failed_sync_once() {
    let mut host = with_fault(FailureMode::FailedSyncs(Rate::next(2)), "");
    step(&mut host, |files| {
        let open = |path| files.open(path, READ_WRITE).unwrap();
        let (writer, reader, healthy) = (open("file"), open("file"), open("other"));
        writer.write_all_at(b"new", 0).unwrap();
        assert!(writer.sync().is_err());
        assert!(open("file").sync().is_ok(), "the error was reported before this handle existed");
        assert!(reader.sync().is_err() && reader.sync().is_ok());

        writer.write_all_at(b"newer", 0).unwrap();
        assert!(files.sync_all().is_err());
        assert!(open("file").sync().is_err(), "no handle of the file has reported the error yet");
        assert!(writer.sync().is_err() && healthy.sync().is_ok());
    });
}

#[test]
fn a_retry_in_the_same_step_stores_rewritten_data_and_pending_names() {
    let mut host = with_fault(FailureMode::FailedSyncs(Rate::next(1)), "");
    step(&mut host, |files| {
        files.write("other", "a").unwrap();
        files.sync_all().unwrap_err();
        files.write("other", "a").unwrap();
        files.sync_all().unwrap();
    });
    reboot(&mut host, CrashModel::Strict);
    assert_eq!(files(host.disk().view()), [("file", &b"old"[..]), ("other", b"a")]);
}

#[test]
fn a_whole_path_cannot_name_both_a_file_and_a_directory() {
    let mut disk = with_durable("raft/log", b"a");
    assert_eq!(disk.append("raft", b"b").unwrap_err().kind, DiskErrorKind::IsADirectory);
    assert_eq!(disk.append("raft/log/x", b"b").unwrap_err().kind, DiskErrorKind::NotADirectory);
}

#[test]
fn an_implied_directory_waits_for_the_removal_of_a_file_with_its_name() {
    let mut disk = with_durable("a", b"old");
    disk.remove("a").unwrap();
    disk.append("a/b", b"new").unwrap();
    let mut synced = disk.clone();
    sync(&mut synced, SyncScope::All);
    assert_eq!(files(synced.durable()), [("a/b", &b"new"[..])]);
    crash_strictly(&mut disk);
    assert_eq!(files(disk.view()), [("a", &b"old"[..])]);
}
