//! A sync stores exactly what Linux promises.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt, symlink};
use std::path::Path;
use std::time::{Duration, SystemTime};

use serde_json::json;

use super::support::{PAGE, READ_WRITE, file_with, map, open, store, write_with_flags};
use crate::harness::{CrashSubject, Runtime, Transcript, Trial};

crash_subjects![
    msync_stores_its_range,
    a_page_that_madvise_removes_is_zero,
    a_synchronous_write_stores_only_itself,
    false_syncs_store_nothing,
    a_new_length_does_not_store_earlier_writes,
    an_append_can_leave_zeros,
    one_write_can_lose_any_page,
    a_truncation_stays_after_a_later_sync,
    a_link_publishes_a_file,
    fsync_stores_the_attributes,
    fdatasync_does_not_store_the_mode,
];
verdict_subjects![
    syncfs_does_not_hide_a_failed_sync,
    each_open_file_reports_a_failed_sync,
    a_link_outlasts_a_durable_removal
];

/// This offset is beyond the largest unit (2 MiB) in which Linux writes a file back.
const FAR: usize = 4 << 20;

pub fn durable_file(path: &str, content: &[u8]) -> io::Result<File> {
    let file = file_with(path, content)?;
    file.sync_all()?;
    File::open(".")?.sync_all()?;
    Ok(file)
}

/// Creates a durable file with `o` (old) at the offsets 0 and [`FAR`].
fn old_data() -> io::Result<File> {
    file_with("data", b"")?.write_all_at(b"o", FAR as u64)?;
    durable_file("data", b"o")
}

fn show_bytes(log: &Transcript, offsets: [usize; 2]) -> io::Result<()> {
    for offset in offsets {
        let mut byte = [0];
        File::open("data")?.read_exact_at(&mut byte, offset as u64)?;
        log.text(byte.escape_ascii());
    }
    Ok(())
}

fn show_both_ends(log: &mut Transcript, _: &Path) -> io::Result<()> {
    show_bytes(log, [0, FAR])
}

pub fn show_content(log: &mut Transcript, _: &Path) -> io::Result<()> {
    log.text(fs::read_to_string("data")?.replace('\0', "0"));
    Ok(())
}

fn msync_stores_its_range() -> CrashSubject {
    CrashSubject {
        write: |_, _| {
            let mapping = map(&old_data()?, FAR + 1, libc::PROT_READ)?;
            unsafe { libc::mprotect(mapping, FAR + 1, READ_WRITE) };
            store(mapping, 0, b'n');
            store(mapping, FAR, b'n');
            unsafe { libc::mprotect(mapping, FAR + 1, libc::PROT_READ) };
            unsafe { libc::msync(mapping.byte_add(FAR), 1, libc::MS_SYNC) };
            Ok(())
        },
        read: show_both_ends,
        states: &["o n", "n n"],
    }
}

fn a_page_that_madvise_removes_is_zero() -> CrashSubject {
    CrashSubject {
        write: |_, _| {
            let file = durable_file("data", b"old")?;
            unsafe { libc::madvise(map(&file, PAGE, READ_WRITE)?, PAGE, libc::MADV_REMOVE) };
            file.sync_all()
        },
        read: show_content,
        states: &["000"],
    }
}

fn a_synchronous_write_stores_only_itself() -> CrashSubject {
    CrashSubject {
        write: |_, _| {
            let file = old_data()?;
            file.write_all_at(b"n", FAR as u64)?;
            open("data", libc::O_WRONLY | libc::O_DSYNC)?.write_all_at(b"x", 0)?;
            assert_eq!(write_with_flags(&file, b"n", 0, libc::RWF_DSYNC), 1);
            Ok(())
        },
        read: show_both_ends,
        states: &["n o", "n n"],
    }
}

fn false_syncs_store_nothing() -> CrashSubject {
    CrashSubject {
        write: |_, _| {
            let mapping = map(&durable_file("data", b"o")?, PAGE, READ_WRITE)?;
            store(mapping, 0, b'n');
            unsafe {
                libc::msync(mapping.byte_add(1), 1, libc::MS_SYNC);
                libc::msync(mapping, 1, libc::MS_ASYNC);
                libc::fsync(open("data", libc::O_PATH)?.as_raw_fd());
                libc::syncfs(File::open("/dev/null")?.as_raw_fd());
            }
            Ok(())
        },
        read: show_content,
        states: &["o", "n"],
    }
}

fn a_new_length_does_not_store_earlier_writes() -> CrashSubject {
    CrashSubject {
        write: |_, _| {
            let file = durable_file("data", b"o")?;
            file.write_all_at(b"n", 0)?;
            file.set_len(3)?;
            durable_file("second", b"").map(drop)
        },
        read: show_content,
        states: &["o00", "n00"],
    }
}

/// A sector is stored as a whole, so `a0c` is impossible.
fn an_append_can_leave_zeros() -> CrashSubject {
    CrashSubject {
        write: |_, _| {
            let file = durable_file("data", b"a")?;
            file.write_all_at(b"b", 1)?;
            file.write_all_at(b"c", 2)
        },
        read: show_content,
        states: &["a", "a0", "a00", "ab", "ab0", "abc"],
    }
}

fn one_write_can_lose_any_page() -> CrashSubject {
    CrashSubject {
        write: |_, _| durable_file("data", &[b'o'; 2 * PAGE])?.write_all_at(&[b'n'; 2 * PAGE], 0),
        read: |log, _| show_bytes(log, [0, PAGE]),
        states: &["o o", "o n", "n o", "n n"],
    }
}

/// The truncation is durable before the write that it has cut off.
fn a_truncation_stays_after_a_later_sync() -> CrashSubject {
    CrashSubject {
        write: |_, _| {
            let file = durable_file("data", b"old")?;
            file.write_all_at(b"x", FAR as u64)?;
            file.set_len(1)?;
            assert_eq!(write_with_flags(&file, b"n", 1, libc::RWF_DSYNC), 1);
            file.sync_all()
        },
        read: show_content,
        states: &["on"],
    }
}

fn a_link_publishes_a_file() -> CrashSubject {
    CrashSubject {
        write: |_, _| {
            durable_file("draft", b"text")?;
            fs::hard_link("draft", "data")?;
            fs::remove_file("draft")?;
            symlink("data", "current")
        },
        read: |log, _| {
            for path in ["draft", "data", "current"] {
                if fs::read(path).is_ok_and(|content| content == b"text") {
                    log.text(format!("{path}:{}", fs::metadata(path)?.nlink()));
                }
            }
            Ok(())
        },
        states: &["draft:1", "draft:2 data:2", "data:1", "data:1 current:1"],
    }
}

fn fsync_stores_the_attributes() -> CrashSubject {
    CrashSubject {
        write: |_, _| {
            let file = durable_file("data", b"")?;
            let past = SystemTime::UNIX_EPOCH + Duration::from_secs(5);
            file.set_times(fs::FileTimes::new().set_accessed(past).set_modified(past))?;
            file.set_permissions(Permissions::from_mode(0o440))?;
            file.write_all_at(b"x", 0)?;
            file.sync_all()
        },
        read: |log, _| {
            let status = fs::metadata("data")?;
            log.text(format!("{:o} {} {}", status.mode(), status.atime(), status.mtime() > 5));
            Ok(())
        },
        states: &["100440 5 true"],
    }
}

fn fdatasync_does_not_store_the_mode() -> CrashSubject {
    CrashSubject {
        write: |_, _| {
            let file = durable_file("data", b"")?;
            file.set_permissions(Permissions::from_mode(0o400))?;
            file.sync_data()
        },
        read: |log, _| {
            log.value(fs::metadata("data")?.permissions().readonly());
            Ok(())
        },
        states: &["false", "true"],
    }
}

fn each_open_file_reports_a_failed_sync(runtime: Runtime) {
    let trial = Trial::new(runtime, |log, _| {
        let (writer, flusher) = (durable_file("data", b"o")?, File::open("data")?);
        let duplicate = writer.try_clone()?;
        std::thread::sleep(Duration::from_secs(6));
        writer.write_all_at(b"n", 0)?;
        log.value([&flusher, &flusher, &writer, &duplicate].map(|file| file.sync_all().is_ok()));
        log.value(File::open("data")?.sync_all().is_ok());
        Ok(())
    });
    let fault = json!({ "at": "5s", "select": "n1", "chance": "100%", "times": 1, "for": "10s" });
    let run = trial.faults(json!([{ "failed_sync": fault }])).run(0);
    assert_eq!(run.texts(), ["[false, true, false, true]", "true"]);
}

fn syncfs_does_not_hide_a_failed_sync(runtime: Runtime) {
    let trial = Trial::new(runtime, |log, _| {
        let file = durable_file("data", b"o")?;
        std::thread::sleep(Duration::from_secs(6));
        file.write_all_at(b"n", 0)?;
        log.result(file.sync_all());
        log.value(nix::unistd::syncfs(file));
        Ok(())
    });
    let fault = json!({ "at": "5s", "select": "n1", "chance": "100%", "times": 1, "for": "10s" });
    let run = trial.faults(json!([{ "failed_sync": fault }])).run(0);
    assert!(run.is_not_simulated(), "{}", run.describe());
}

/// Under the rules of POSIX, the file has no durable name between the last two syncs.
fn a_link_outlasts_a_durable_removal(runtime: Runtime) {
    let trial = Trial::new(runtime, |_, _| {
        fs::create_dir("drafts")?;
        durable_file("drafts/data", b"text")?;
        fs::hard_link("drafts/data", "data")?;
        fs::remove_file("drafts/data")?;
        File::open("drafts")?.sync_all()?;
        File::open(".")?.sync_all()
    });
    let crash = json!({ "at": "20s", "select": "n1", "for": "100ms", "lose": "strict" });
    let trial = trial.after_restart(show_content).faults(json!([{ "crash": crash }]));
    assert_eq!(trial.run(0).texts(), ["text"]);
}
