//! The control: a subject on the real kernel.

use std::path::Path;
use std::process::Command;

use nix::sys::stat::{Mode, umask};
use nix::unistd;

use super::guest::{JOB_VARIABLE, Job};
use super::transcript::Entry;

const NOBODY: u32 = 65534;

pub fn run(job: &Job, folder: &Path) -> Vec<Entry> {
    let job = serde_json::to_string(&Job { is_native: true, ..job.clone() }).unwrap();
    let mut command = Command::new("timeout");
    command.args(["--signal=KILL", "60"]).arg(std::env::current_exe().unwrap());
    let output = command.env(JOB_VARIABLE, job).current_dir(folder).output().unwrap();
    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "the native run has {}:\n{stdout}{stderr}", output.status);
    stdout.lines().filter_map(Entry::parse).collect()
}

/// A simulated program is not root, and root would pass every check of permissions.
pub fn drop_privileges() {
    umask(Mode::S_IWGRP | Mode::S_IWOTH);
    if !unistd::geteuid().is_root() {
        return;
    }
    std::os::unix::fs::chown(".", Some(NOBODY), Some(NOBODY)).unwrap();
    unistd::setgroups(&[]).unwrap();
    unistd::setgid(NOBODY.into()).unwrap();
    unistd::setuid(NOBODY.into()).unwrap();
    // Otherwise `/proc/self` would still belong to root.
    nix::sys::prctl::set_dumpable(true).unwrap();
}
