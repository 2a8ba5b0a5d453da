//! Sequences of calls on a few names and descriptors.
//!
//! They omit the results that differ between file systems, such as the size of a folder.

use std::ffi::CString;
use std::path::Path;
use std::{fs, io, mem};

use libc::*;
use nix::errno::Errno;
use proptest::prelude::*;
use proptest::sample::select;
use serde::{Deserialize, Serialize};

use super::{checked, compare, describe_bytes, replace, some_of};
use crate::harness::{Runtime, Transcript};

runtime_tests!(check);

const SLOTS: usize = 3;
/// No path or link leads out of the subject's folder.
const PLAIN_PATHS: &[&str] = &["file", "new", "dir", "dir/file", "dir/new", "link"];
const ODD_PATHS: &[&str] = &["", "file/", "new/", "dir/", "link/", "new/new", "dir/.", "./file"];
const ALLOCATION_MODES: &[i32] =
    &[0, FALLOC_FL_KEEP_SIZE, FALLOC_FL_KEEP_SIZE | FALLOC_FL_PUNCH_HOLE];
const OPEN_FLAGS: &[i32] = &[O_EXCL, O_TRUNC, O_APPEND, O_NOFOLLOW, O_DSYNC, O_PATH, O_CLOEXEC];

#[derive(Clone, Debug, Serialize, Deserialize)]
enum FileCall {
    Named(String, PathCall),
    Open(usize, DescriptorCall),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
enum PathCall {
    Open { slot: usize, flags: i32 },
    Mkdir,
    Rmdir,
    Unlink,
    Rename { to: String, flags: u32 },
    Link { to: String },
    Symlink { target: String },
    Readlink,
    Stat { flags: i32 },
    Access { mode: i32 },
    Chmod { mode: u32 },
    Truncate { length: i64 },
    List,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
enum DescriptorCall {
    Close,
    Dup { slot: usize },
    Read { length: usize, offset: Option<i64> },
    Write { byte: u8, length: usize, offset: Option<i64> },
    Seek { offset: i64, whence: i32 },
    Truncate { length: i64 },
    Allocate { mode: i32, offset: i64, length: i64 },
    Sync,
    Stat,
    GetFlags,
    SetFlags { flags: i32 },
    Flock { operation: i32 },
    LockRange { command: i32, kind: i32, start: i64, length: i64 },
}

fn paths() -> impl Strategy<Value = String> {
    prop_oneof![5 => select(PLAIN_PATHS), 1 => select(ODD_PATHS)].prop_map(str::to_owned)
}

fn offsets() -> impl Strategy<Value = i64> {
    select(&[0, 1, 7, 100, 4095, 4096, 9000, -1][..])
}

fn path_calls() -> impl Strategy<Value = PathCall> {
    use PathCall::*;
    let modes = vec![O_RDWR | O_CREAT, O_WRONLY | O_CREAT, O_CREAT, O_RDWR, O_RDONLY, O_DIRECTORY];
    prop_oneof![
        6 => (0..SLOTS, select(modes), some_of(OPEN_FLAGS, 2))
            .prop_map(|(slot, mode, flags)| Open { slot, flags: mode | flags }),
        5 => select(vec![Mkdir, Rmdir, Unlink, Readlink, List]),
        3 => (paths(), 0..=RENAME_EXCHANGE).prop_map(|(to, flags)| Rename { to, flags }),
        1 => paths().prop_map(|to| Link { to }),
        1 => paths().prop_map(|target| Symlink { target }),
        2 => some_of(&[AT_SYMLINK_NOFOLLOW], 1).prop_map(|flags| Stat { flags }),
        1 => (0..8).prop_map(|mode| Access { mode }),
        1 => select(vec![0o755, 0o600, 0o500, 0o300]).prop_map(|mode| Chmod { mode }),
        1 => offsets().prop_map(|length| Truncate { length }),
    ]
}

fn descriptor_calls() -> impl Strategy<Value = DescriptorCall> {
    use DescriptorCall::*;
    let range = || (select(vec![1, 0, 10, 5000]), prop::option::of(offsets()));
    let lock = (select(vec![F_OFD_SETLK, F_SETLK]), F_RDLCK..=F_UNLCK, offsets(), offsets());
    prop_oneof![
        4 => select(vec![Stat, Stat, Sync, GetFlags, Close]),
        1 => (0..SLOTS).prop_map(|slot| Dup { slot }),
        4 => range().prop_map(|(length, offset)| Read { length, offset }),
        4 => (1..=u8::MAX, range())
            .prop_map(|(byte, (length, offset))| Write { byte, length, offset }),
        2 => (offsets(), SEEK_SET..=SEEK_END).prop_map(|(offset, whence)| Seek { offset, whence }),
        1 => offsets().prop_map(|length| Truncate { length }),
        1 => (select(ALLOCATION_MODES), offsets(), offsets())
            .prop_map(|(mode, offset, length)| Allocate { mode, offset, length }),
        1 => some_of(&[O_APPEND, O_NONBLOCK], 2).prop_map(|flags| SetFlags { flags }),
        1 => select(vec![LOCK_SH, LOCK_EX, LOCK_UN]).prop_map(|operation| Flock { operation }),
        2 => lock
            .prop_map(|(command, kind, start, length)| LockRange { command, kind, start, length }),
    ]
}

fn check(runtime: Runtime) {
    let calls = prop_oneof![
        (paths(), path_calls()).prop_map(|(path, call)| FileCall::Named(path, call)),
        (0..SLOTS, descriptor_calls()).prop_map(|(slot, call)| FileCall::Open(slot, call)),
    ];
    compare(runtime, prop::collection::vec(calls, 1..100), interpret);
}

fn interpret(log: &mut Transcript, _: &Path) -> io::Result<()> {
    fs::create_dir("dir")?;
    fs::write("file", [1; 20])?;
    fs::write("dir/file", [2; 5000])?;
    std::os::unix::fs::symlink("file", "link")?;
    let mut slots =
        [c"file", c"file", c"dir/file"].map(|path| unsafe { open(path.as_ptr(), O_RDWR) });
    for call in serde_json::from_str::<Vec<FileCall>>(&log.input)? {
        let result = match &call {
            FileCall::Named(path, call) => call.portable_result(path, &mut slots),
            FileCall::Open(slot, call) => call.execute(*slot, &mut slots),
        };
        log.text(format!("{call:?} = {result:?}"));
    }
    for path in PLAIN_PATHS {
        log.result(fs::read(path).map(|bytes| describe_bytes(&bytes)));
    }
    Ok(())
}

fn describe_status(fill: impl FnOnce(&mut stat) -> i32) -> nix::Result<String> {
    let mut status = unsafe { mem::zeroed() };
    Errno::result(fill(&mut status))?;
    let stat { st_mode, st_size, st_nlink, .. } = status;
    if st_mode & S_IFMT == S_IFDIR {
        return Ok(format!("mode {st_mode:o}"));
    }
    Ok(format!("mode {st_mode:o}, {st_size} bytes, {st_nlink} links"))
}

fn list(path: &str) -> io::Result<String> {
    let mut names = Vec::new();
    for entry in fs::read_dir(path)? {
        names.push(entry?.file_name().display().to_string());
    }
    names.sort();
    Ok(names.join(" "))
}

impl PathCall {
    /// A call with two paths can have two errors at once, and Linux specifies no order for them.
    fn portable_result(&self, path: &str, slots: &mut [i32; SLOTS]) -> nix::Result<String> {
        let result = self.execute(path, slots);
        let (PathCall::Rename { to, .. } | PathCall::Link { to }) = self else { return result };
        let folder_of_target = Path::new(to).parent().map(|folder| folder.join("."));
        let has_bad_target =
            to.ends_with('.') || !folder_of_target.is_some_and(|folder| folder.exists());
        let has_slash = path.ends_with('/') || to.ends_with('/');
        match result {
            Err(_) if has_bad_target && fs::symlink_metadata(path).is_err() => Err(Errno::ENOENT),
            Err(Errno::ENOTEMPTY | Errno::EINVAL) if has_slash => Err(Errno::ENOTDIR),
            result => result,
        }
    }

    fn execute(&self, text: &str, slots: &mut [i32; SLOTS]) -> nix::Result<String> {
        use PathCall::*;
        let c_string = |text: &str| CString::new(text).unwrap();
        let owned = c_string(text);
        let path = owned.as_ptr();
        unsafe {
            match self {
                Open { slot, flags } => replace(&mut slots[*slot], open(path, *flags, 0o666)),
                Mkdir => checked(mkdir(path, 0o777)),
                Rmdir => checked(rmdir(path)),
                Unlink => checked(unlink(path)),
                Rename { to, flags } => {
                    checked(renameat2(AT_FDCWD, path, AT_FDCWD, c_string(to).as_ptr(), *flags))
                }
                Link { to } => checked(link(path, c_string(to).as_ptr())),
                Symlink { target } => checked(symlink(c_string(target).as_ptr(), path)),
                Readlink => nix::fcntl::readlink(text).map(|target| target.display().to_string()),
                Stat { flags } => describe_status(|status| fstatat(AT_FDCWD, path, status, *flags)),
                Access { mode } => checked(access(path, *mode)),
                Chmod { mode } => checked(chmod(path, *mode)),
                Truncate { length } => checked(truncate(path, *length)),
                List => list(text).map_err(|error| Errno::try_from(error).unwrap()),
            }
        }
    }
}

fn is_folder(fd: i32) -> bool {
    let mut status = unsafe { mem::zeroed() };
    let result = unsafe { fstat(fd, &mut status) };
    result == 0 && status.st_mode & S_IFMT == S_IFDIR
}

impl DescriptorCall {
    fn execute(&self, slot: usize, slots: &mut [i32; SLOTS]) -> nix::Result<String> {
        use DescriptorCall::*;
        let fd = slots[slot];
        unsafe {
            match *self {
                Close => checked(close(mem::replace(&mut slots[slot], -1))),
                Dup { slot } => replace(&mut slots[slot], dup(fd)),
                Read { length, offset } => {
                    let mut bytes = vec![0_u8; length];
                    let count = Errno::result(match offset {
                        Some(offset) => pread(fd, bytes.as_mut_ptr().cast(), length, offset),
                        None => read(fd, bytes.as_mut_ptr().cast(), length),
                    })?;
                    Ok(describe_bytes(&bytes[..count as usize]))
                }
                Write { byte, length, offset } => {
                    let bytes = vec![byte; length];
                    checked(match offset {
                        Some(offset) => pwrite(fd, bytes.as_ptr().cast(), length, offset),
                        None => write(fd, bytes.as_ptr().cast(), length),
                    })
                }
                Seek { .. } if is_folder(fd) => Ok("depends on the file system".to_owned()),
                Seek { offset, whence } => checked(lseek(fd, offset, whence)),
                Truncate { length } => checked(ftruncate(fd, length)),
                Allocate { mode, offset, length } => checked(fallocate(fd, mode, offset, length)),
                Sync => checked(fsync(fd)),
                Stat => describe_status(|status| fstat(fd, status)),
                GetFlags => Ok(format!("{:o} {}", fcntl(fd, F_GETFL), fcntl(fd, F_GETFD))),
                SetFlags { flags } => checked(fcntl(fd, F_SETFL, flags)),
                Flock { operation } => checked(flock(fd, operation | LOCK_NB)),
                LockRange { command, kind, start: l_start, length: l_len } => {
                    let lock = flock { l_type: kind as i16, l_whence: 0, l_start, l_len, l_pid: 0 };
                    checked(fcntl(fd, command, &lock))
                }
            }
        }
    }
}
