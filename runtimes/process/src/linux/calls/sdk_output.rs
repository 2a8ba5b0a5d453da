//! Captures the output of Antithesis' SDKs.
//!
//! The output is a regular file in memory, because SDKs truncate and reopen it. The supervisor
//! takes the bytes from each write, so the file's content does not matter. If assertions could go
//! anywhere else, it reports a problem, and the run cannot pass.

use std::collections::BTreeSet;
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;

use nix::errno::Errno;
use nix::libc;
use nix::sys::stat::{FileStat, fstat};
use syscalls::Sysno;

use super::disk::canonical_path;
use super::{Call, CallResult};
use crate::linux::supervisor::Supervisor;
use crate::linux::tracee::Tracee;
use crate::wire::{SDK_FILE, SDK_FILE_VARIABLE, SDK_FOLDER, SDK_NOTICE, SdkWrite};

/// Each SDK first looks for this library. If it exists, the SDK ignores its variable.
const NATIVE_LIBRARY: &str = "/usr/lib/libvoidstar.so";
/// The start of the first line that an SDK writes.
const VERSION_LINE: &[u8] = b"{\"antithesis_sdk\":";

#[derive(Debug)]
pub(in crate::linux) struct SdkFile {
    device: u64,
    /// All files that have had the name. A process may keep writing to one that was removed.
    inodes: BTreeSet<u64>,
    /// The threads whose next write may be the empty line after a notice.
    after_notice: BTreeSet<Tracee>,
}

impl SdkFile {
    /// Creates the file, which every user may write and replace.
    pub(in crate::linux) fn create() -> io::Result<SdkFile> {
        fs::create_dir(SDK_FOLDER)?;
        fs::set_permissions(SDK_FOLDER, Permissions::from_mode(0o777))?;
        fs::write(SDK_FILE, "")?;
        fs::set_permissions(SDK_FILE, Permissions::from_mode(0o666))?;
        let metadata = fs::metadata(SDK_FILE)?;
        Ok(SdkFile {
            device: metadata.dev(),
            inodes: BTreeSet::from([metadata.ino()]),
            after_notice: BTreeSet::new(),
        })
    }

    fn note_current_inode(&mut self) {
        if let Ok(metadata) = fs::symlink_metadata(SDK_FILE) {
            self.inodes.insert(metadata.ino());
        }
    }

    fn is(&mut self, file: &FileStat) -> bool {
        if file.st_dev != self.device {
            return false;
        }
        self.note_current_inode();
        self.inodes.contains(&file.st_ino)
    }
}

/// Whether the caller was started without seedbed's value of the variable, as under `env -i`.
fn lacks_variable(call: &Call) -> bool {
    let Ok(environment) = fs::read(call.thread.proc_file("environ")) else { return false };
    let wanted = format!("{SDK_FILE_VARIABLE}={SDK_FILE}\0");
    // An entry without `=` shows that a server has reused this memory for its process title.
    let mut entries = environment.split_inclusive(|byte| *byte == 0);
    entries.all(|entry| entry.contains(&b'=') && entry != wanted.as_bytes())
}

impl Supervisor {
    /// Takes the bytes of a write to any file or pipe.
    pub(super) fn capture_sdk_output(&mut self, call: &Call, file: &FileStat, bytes: &[u8]) {
        let Some(sdk_file) = &mut self.sdk_file else { return };
        if sdk_file.is(file) {
            let write = SdkWrite { thread: call.thread.0.as_raw(), bytes: bytes.to_vec() };
            self.output.sdk_writes.push(write);
        } else if bytes.starts_with(VERSION_LINE) && !bytes.trim_ascii_end().contains(&b'\n') {
            self.note_changed_variable();
        }
    }

    /// The length of the SDK's notice, if a write to standard output begins with it. The write then
    /// is short, and has no effect. Only seedbed's variable causes the notice, and a script that
    /// reads the program's output does not expect it.
    pub(super) fn skip_sdk_notice(&mut self, call: &Call, bytes: &[u8]) -> Option<usize> {
        let is_stdout = call.arguments[0] as i32 == libc::STDOUT_FILENO;
        let sdk_file = self.sdk_file.as_mut().filter(|_| is_stdout)?;
        if sdk_file.after_notice.remove(&call.thread) && bytes == b"\n" {
            return Some(1);
        }
        let rest = bytes.strip_prefix(SDK_NOTICE.as_bytes())?;
        let rest = rest.strip_prefix(format!(": \"{SDK_FILE}\"\n").as_bytes())?;
        if rest.is_empty() {
            sdk_file.after_notice.insert(call.thread);
        }
        Some(bytes.len() - rest.strip_prefix(b"\n").unwrap_or(rest).len())
    }

    /// Hides the native library, and watches the calls that could bypass the capture.
    pub(super) fn sdk_call(&mut self, call: &Call) -> Option<CallResult> {
        let sdk_file = self.sdk_file.as_mut()?;
        let [first, second, third, fourth, fifth, _] = call.arguments;
        match call.name {
            Sysno::open | Sysno::stat | Sysno::lstat | Sysno::access => {
                return self.hide_native_library(call, first);
            }
            Sysno::openat | Sysno::newfstatat | Sysno::faccessat | Sysno::faccessat2 => {
                return self.hide_native_library(call, second);
            }
            Sysno::unlink | Sysno::unlinkat => sdk_file.note_current_inode(),
            Sysno::rename | Sysno::link | Sysno::symlink => {
                self.check_new_name(call, libc::AT_FDCWD, second);
            }
            Sysno::renameat | Sysno::renameat2 | Sysno::linkat => {
                self.check_new_name(call, third as i32, fourth);
            }
            Sysno::symlinkat => self.check_new_name(call, second as i32, third),
            Sysno::mmap if fourth as i32 & libc::MAP_SHARED != 0 => {
                let file = self.borrow(call, fifth).and_then(fstat).ok()?;
                if self.sdk_file.as_mut()?.is(&file) {
                    self.note_bypass(call);
                }
            }
            _ => {}
        }
        None
    }

    fn hide_native_library(&mut self, call: &Call, address: u64) -> Option<CallResult> {
        let (path, library) = (call.thread.read_path(address).ok()?, Path::new(NATIVE_LIBRARY));
        if path == library {
            if lacks_variable(call) {
                self.note_changed_variable();
            }
            return Some(Err(Errno::ENOENT));
        }
        let opens = matches!(call.name, Sysno::open | Sysno::openat);
        if opens && path.file_name() == library.file_name() && path.exists() {
            self.output.sdk_problem = Some(format!(
                "loads `{}`, which may take its assertions: build the program without \
                 Antithesis' instrumentation",
                path.display()
            ));
        }
        None
    }

    fn check_new_name(&mut self, call: &Call, folder: i32, address: u64) {
        if let Some(sdk_file) = &mut self.sdk_file {
            sdk_file.note_current_inode();
        }
        let Ok(path) = call.thread.read_path(address) else { return };
        let path = canonical_path(call, folder, path.as_os_str().as_bytes(), false);
        if path.is_some_and(|path| Path::new(SDK_FILE).starts_with(path)) {
            self.note_bypass(call);
        }
    }

    fn note_bypass(&mut self, call: &Call) {
        let problem = format!("uses `{}` on its SDK output: append the lines instead", call.name);
        self.output.sdk_problem = Some(problem);
    }

    fn note_changed_variable(&mut self) {
        self.output.sdk_problem = Some(format!(
            "starts an SDK whose assertions seedbed cannot see: pass \
             `{SDK_FILE_VARIABLE}={SDK_FILE}` on to each process"
        ));
    }
}
