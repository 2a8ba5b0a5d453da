//! The features that ext4 has beyond POSIX, and their durability.

use std::ffi::CStr;
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileExt, MetadataExt, symlink};
use std::path::Path;

use libc::{FALLOC_FL_KEEP_SIZE, FALLOC_FL_PUNCH_HOLE, FALLOC_FL_ZERO_RANGE, O_RDWR, O_TMPFILE};
use nix::errno::Errno;
use nix::fcntl::{AT_FDCWD, AtFlags, RenameFlags, renameat2};

use super::crashes::{durable_file, show_content};
use super::support::{PAGE, READ_WRITE, file_with, load, map, open};
use crate::harness::{CrashSubject, Transcript};

subjects![
    extended_attributes,
    a_file_without_a_name,
    an_exchange_of_a_file_and_a_folder,
    holes_and_reserved_space,
    a_collapsed_range,
];
crash_subjects![
    only_fsync_stores_an_extended_attribute,
    a_link_publishes_a_synced_file_without_a_name,
    a_link_does_not_store_the_data,
    an_exchange_is_atomic,
    an_exchange_does_not_store_the_data,
    a_hole_needs_a_sync,
    a_sync_stores_holes_and_zeros,
];

const PUNCH: i32 = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE;

fn set(path: &CStr, name: &CStr, value: &str, flags: i32) -> nix::Result<i32> {
    let (pointer, size) = (value.as_ptr().cast(), value.len());
    Errno::result(unsafe { libc::lsetxattr(path.as_ptr(), name.as_ptr(), pointer, size, flags) })
}

fn get(path: &CStr, name: &CStr, room: usize) -> nix::Result<String> {
    let mut value = [b'?'; 64];
    let size =
        unsafe { libc::getxattr(path.as_ptr(), name.as_ptr(), value.as_mut_ptr().cast(), room) };
    Ok(value[..Errno::result(size)? as usize].escape_ascii().to_string())
}

fn publish(file: &File, path: &str) -> nix::Result<()> {
    let source = format!("/proc/self/fd/{}", file.as_raw_fd());
    nix::unistd::linkat(AT_FDCWD, &*source, AT_FDCWD, path, AtFlags::AT_SYMLINK_FOLLOW)
}

fn exchange(first: &str, second: &str) -> nix::Result<()> {
    renameat2(AT_FDCWD, first, AT_FDCWD, second, RenameFlags::RENAME_EXCHANGE)
}

fn allocate(file: &File, mode: i32, offset: usize, length: usize) -> nix::Result<()> {
    let result = unsafe { libc::fallocate(file.as_raw_fd(), mode, offset as i64, length as i64) };
    Errno::result(result).map(drop)
}

fn extended_attributes(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let file = file_with("file", b"")?;
    symlink("file", "link")?;
    for flags in [libc::XATTR_REPLACE, libc::XATTR_CREATE, libc::XATTR_CREATE, 0, 8] {
        log.value(set(c"file", c"user.key", "value", flags));
    }
    for name in [c"", c"user.", c"other.key", c"trusted.key", c"security.key"] {
        log.value((set(c"file", name, "value", 0), get(c"file", name, 64)));
    }
    log.value([c"link", c"missing", c"."].map(|path| set(path, c"user.key", "", 0)));
    log.value([0, 2, 64].map(|room| get(c"link", c"user.key", room)));
    fs::remove_file("file")?;
    for _ in 0..2 {
        let mut names = [0_u8; 256];
        unsafe { libc::flistxattr(file.as_raw_fd(), names.as_mut_ptr().cast(), names.len()) };
        log.value(names.split(|byte| *byte == 0).any(|name| name == b"user.key"));
        log.call(unsafe { libc::fremovexattr(file.as_raw_fd(), c"user.key".as_ptr()) });
    }
    Ok(())
}

fn a_file_without_a_name(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let mut file = open(".", O_TMPFILE | O_RDWR)?;
    file.write_all(b"text")?;
    let status = file.metadata()?;
    log.value((status.nlink(), status.len(), status.mode(), fs::read_dir(".")?.count()));
    log.value([publish(&file, "data"), publish(&file, "data")]);
    file.write_all(b"!")?;
    log.value((file.metadata()?.nlink(), fs::read_to_string("data")?));
    for (path, flags) in [(".", libc::O_RDONLY), ("data", O_RDWR), ("missing", O_RDWR)] {
        log.outcome(open(path, O_TMPFILE | flags));
    }
    fs::remove_file("data")?;
    log.value(publish(&file, "data"));
    log.value(publish(&open(".", O_TMPFILE | O_RDWR | libc::O_EXCL)?, "data"));
    Ok(())
}

fn an_exchange_of_a_file_and_a_folder(log: &mut Transcript, _: &Path) -> io::Result<()> {
    fs::create_dir("first")?;
    let (inner, outer) = (file_with("first/file", b"inner")?, file_with("second", b"outer")?);
    for other in ["missing", "first/file", "first", "second"] {
        log.value(exchange("first", other));
    }
    inner.write_all_at(b"I", 0)?;
    outer.write_all_at(b"O", 0)?;
    log.value([fs::read_to_string("first")?, fs::read_to_string("second/file")?]);
    Ok(())
}

fn holes_and_reserved_space(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let file = durable_file("file", &[1; 4 * PAGE])?;
    let mapping = map(&file, PAGE, READ_WRITE)?;
    for mode in [FALLOC_FL_PUNCH_HOLE, PUNCH | FALLOC_FL_ZERO_RANGE, 1 << 20, PUNCH] {
        log.value(allocate(&file, mode, 9, 2 * PAGE));
    }
    log.value([8, 9].map(|offset| load(mapping, offset)));
    log.value(fs::read("file")?.iter().filter(|byte| **byte == 0).count());
    log.call(unsafe { libc::lseek(file.as_raw_fd(), 0, libc::SEEK_HOLE) });
    log.value(file.metadata()?.blocks());
    log.value(allocate(&file, FALLOC_FL_KEEP_SIZE, 4 * PAGE, 2 * PAGE));
    log.value((file.metadata()?.len(), file.metadata()?.blocks()));
    Ok(())
}

fn a_collapsed_range(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let file = file_with("file", &[1; 2 * PAGE])?;
    log.value(allocate(&file, libc::FALLOC_FL_COLLAPSE_RANGE, 0, PAGE));
    Ok(())
}

fn only_fsync_stores_an_extended_attribute() -> CrashSubject {
    CrashSubject {
        write: |_, _| {
            let file = durable_file("data", b"")?;
            set(c"data", c"user.key", "old", 0)?;
            file.sync_all()?;
            set(c"data", c"user.key", "new", 0)?;
            file.sync_data()
        },
        read: |log, _| {
            log.text(get(c"data", c"user.key", 64)?);
            Ok(())
        },
        states: &["old", "new"],
    }
}

fn publish_new_file(is_synced: bool) -> io::Result<()> {
    let mut file = open(".", O_TMPFILE | O_RDWR)?;
    file.write_all(b"n")?;
    if is_synced {
        file.sync_all()?;
    }
    publish(&file, "data")?;
    File::open(".")?.sync_all()
}

fn a_link_publishes_a_synced_file_without_a_name() -> CrashSubject {
    CrashSubject { write: |_, _| publish_new_file(true), read: show_content, states: &["n"] }
}

fn a_link_does_not_store_the_data() -> CrashSubject {
    CrashSubject {
        write: |_, _| publish_new_file(false),
        read: show_content,
        states: &["", "0", "n"],
    }
}

fn an_exchange_is_atomic() -> CrashSubject {
    CrashSubject {
        write: |_, _| {
            durable_file("data", b"o")?;
            durable_file("draft", b"n")?;
            Ok(exchange("draft", "data")?)
        },
        read: |log, folder| {
            log.text(fs::read_to_string("draft")?);
            show_content(log, folder)
        },
        states: &["n o", "o n"],
    }
}

/// `auto_da_alloc` covers only an ordinary rename.
fn an_exchange_does_not_store_the_data() -> CrashSubject {
    CrashSubject {
        write: |_, _| {
            durable_file("data", b"o")?;
            file_with("draft", b"n")?;
            exchange("draft", "data")?;
            File::open(".")?.sync_all()
        },
        read: show_content,
        states: &["", "0", "n"],
    }
}

fn a_hole_needs_a_sync() -> CrashSubject {
    CrashSubject {
        write: |_, _| Ok(allocate(&durable_file("data", b"old")?, PUNCH, 0, PAGE)?),
        read: show_content,
        states: &["old", "000"],
    }
}

fn a_sync_stores_holes_and_zeros() -> CrashSubject {
    CrashSubject {
        write: |_, _| {
            let file = durable_file("data", b"abcd")?;
            allocate(&file, PUNCH, 1, 1)?;
            allocate(&file, FALLOC_FL_ZERO_RANGE, 3, 2)?;
            allocate(&file, FALLOC_FL_ZERO_RANGE | FALLOC_FL_KEEP_SIZE, 4, PAGE)?;
            file.sync_data()
        },
        read: show_content,
        states: &["a0c00"],
    }
}
