//! The files in `/proc`, by whichever path a program reaches them.
//!
//! Most real ones differ between runs. A file is therefore real only if it repeats. Otherwise it
//! has a generated text, or it seems to be missing and the reports list it.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use nix::errno::Errno;
use nix::libc;
use procfs_core::FromRead;
use procfs_core::process::Stat;
use seedbed_linux::memory::CallerMemory;
use seedbed_linux::proc_files::{MachineFacts, ProcessFacts, random_uuid};
use seedbed_sim::rng::{Purpose, Streams};
use syscalls::Sysno;

use super::disk::canonical_path;
use super::stand_ins::HANDOVER_FILE;
use super::{Call, CallResult, Outcome};
use crate::linux::clock::process_clock;
use crate::linux::queries::Report;
use crate::linux::supervisor::Supervisor;
use crate::linux::thread::ThreadState;
use crate::linux::tracee::Tracee;

/// The entries of a process's folder that are the same in every run.
const REPEATABLE: [&str; 9] =
    ["auxv", "children", "cmdline", "cwd", "environ", "exe", "fd", "root", "task"];

const INIT: &str = "docker-init";

enum ProcEntry {
    Real,
    Generated(String),
    Hidden,
}

/// Splits a name such as `7/stat` or `7/task/8/stat` into its thread and the rest.
fn split_owner(name: &str) -> Option<(Tracee, &str)> {
    let (id, rest) = name.split_once('/').unwrap_or((name, ""));
    let owner = Tracee::from_argument(id.parse().ok()?);
    rest.strip_prefix("task/").map_or(Some((owner, rest)), split_owner)
}

/// The real list of mappings, without the numbers of devices and inodes.
fn list_mappings(owner: Tracee) -> Option<String> {
    let mut text = String::new();
    for line in String::from_utf8_lossy(&fs::read(owner.proc_file("maps")).ok()?).lines() {
        let fields = Vec::from_iter(line.splitn(6, ' '));
        let [range, access, offset, _, _, path] = fields[..] else { return None };
        text += &format!("{range} {access} {offset} 00:00 0 {}\n", path.trim_start());
    }
    Some(text)
}

/// The extensions that scripts look for. Programs run on the real CPU, so these are its own.
fn cpu_flags() -> String {
    let flags = [
        ("pni", is_x86_feature_detected!("sse3")),
        ("ssse3", is_x86_feature_detected!("ssse3")),
        ("sse4_1", is_x86_feature_detected!("sse4.1")),
        ("sse4_2", is_x86_feature_detected!("sse4.2")),
        ("popcnt", is_x86_feature_detected!("popcnt")),
        ("aes", is_x86_feature_detected!("aes")),
        ("avx", is_x86_feature_detected!("avx")),
        ("avx2", is_x86_feature_detected!("avx2")),
    ];
    flags.iter().filter(|(_, is_present)| *is_present).map(|(name, _)| format!(" {name}")).collect()
}

impl Supervisor {
    /// Handles a call whose resolved path lies in `/proc`. `None` if the real kernel may answer.
    pub(super) fn use_proc_file(&mut self, call: &Call, path: &Path) -> Option<CallResult> {
        let name = path.strip_prefix("/proc").ok()?.to_str()?;
        let real = fs::symlink_metadata(path).ok().filter(|real| !real.is_symlink())?;
        if split_owner(name).is_some_and(|(owner, _)| self.is_invisible(owner)) {
            return Some(Err(Errno::ENOENT));
        }

        if call.name == Sysno::getdents64 {
            return Some(self.list_in_proc(call, name.is_empty()));
        }
        let open_flags = match call.name {
            Sysno::open => Some(call.arguments[1] as i32),
            Sysno::openat => Some(call.arguments[2] as i32),
            _ => None,
        };
        match self.proc_entry(name) {
            ProcEntry::Generated(text) => Some(self.open_text(call, &text, open_flags?)),
            ProcEntry::Hidden if open_flags.is_some() || !real.is_dir() => {
                let name =
                    split_owner(name).map_or(name.to_owned(), |(_, rest)| format!("PID/{rest}"));
                self.output.refused_calls.push(format!("/proc/{name}"));
                Some(Err(Errno::ENOENT))
            }
            _ => None,
        }
    }

    fn is_invisible(&self, process: Tracee) -> bool {
        self.launch.is_process_one() && process == Tracee::supervisor()
    }

    /// The real files would show the command line and the variables of seedbed.
    fn entry_of_init(&self, name: &str) -> ProcEntry {
        let text = match name {
            "" | "fd" | "fd/1" | "task" => return ProcEntry::Real,
            "cmdline" => Some(format!("/sbin/{INIT}\0")),
            "environ" => Some(
                self.launch
                    .environment
                    .iter()
                    .map(|(name, value)| format!("{name}={value}\0"))
                    .collect(),
            ),
            _ => self.facts_of(Tracee::PROCESS_ONE).and_then(|real| {
                ProcessFacts { name: INIT.to_owned(), state: "S (sleeping)", ..real }.file(name)
            }),
        };
        text.map_or(ProcEntry::Hidden, ProcEntry::Generated)
    }

    /// The real inode numbers come from a counter that the whole machine shares.
    fn list_in_proc(&mut self, call: &Call, is_top: bool) -> CallResult {
        const LENGTH: usize = std::mem::offset_of!(libc::dirent64, d_reclen);
        const NAME: usize = std::mem::offset_of!(libc::dirent64, d_name);
        let (address, result) = (call.arguments[1], self.execute(call, None));
        let Ok(length) = usize::try_from(result) else { return Ok(Outcome::Executed(result)) };
        let (mut real, mut shown) = (&call.thread.read(address, length)?[..], Vec::new());
        while !real.is_empty() {
            let (record, rest) =
                real.split_at(u16::from_le_bytes([real[LENGTH], real[LENGTH + 1]]).into());
            let is_supervisor =
                is_top && self.launch.is_process_one() && record[NAME..].starts_with(b"2\0");
            if !is_supervisor {
                shown.extend(1_u64.to_le_bytes());
                shown.extend(&record[size_of::<u64>()..]);
            }
            real = rest;
        }
        let count = shown.len() as i64;
        shown.resize(length, 0);
        call.thread.write(address, &shown).and(Ok(Outcome::Return(count)))
    }

    fn proc_entry(&mut self, name: &str) -> ProcEntry {
        let text = match split_owner(name) {
            Some((owner, rest)) if owner == Tracee::supervisor() => {
                return self.entry_of_init(rest);
            }
            Some((Tracee::PROCESS_ONE, "children")) => {
                let real = fs::read_to_string(Tracee::PROCESS_ONE.proc_file("children"))
                    .unwrap_or_default();
                Some(real.trim_start_matches("2 ").to_owned())
            }
            Some((_, rest)) if rest.is_empty() || REPEATABLE.contains(&rest) => {
                return ProcEntry::Real;
            }
            Some((_, "net/if_inet6")) => return ProcEntry::Real,
            Some((_, rest)) if rest.starts_with("net/") => self.network_file(&rest["net/".len()..]),
            Some((owner, "limits")) => Some(self.list_limits(owner)),
            Some((_, "mounts")) if self.launch.container.is_some() => Some(self.list_mounts()),
            Some((_, "mountinfo")) if self.launch.container.is_some() => Some(self.mount_info()),
            Some((owner, "maps")) => list_mappings(owner),
            Some((owner, rest)) => self.facts_of(owner).and_then(|facts| facts.file(rest)),
            None if name.is_empty() => return ProcEntry::Real,
            None if name == "sys/kernel/random/uuid" => Some(random_uuid(&mut self.entropy)),
            None if name == "sys/kernel/random/boot_id" => Some(random_uuid(
                &mut Streams::new(self.launch.seed).open_named(Purpose::Host, 0, name),
            )),
            None => {
                let facts = MachineFacts {
                    cpu_flags: &cpu_flags(),
                    host_name: &self.launch.host_name,
                    cpus: self.launch.cpus,
                    memory_bytes: self.launch.memory_bytes,
                    uptime_ns: self.clock.read(libc::CLOCK_MONOTONIC),
                };
                facts.file(name)
            }
        };
        text.map_or(ProcEntry::Hidden, ProcEntry::Generated)
    }

    fn network_file(&mut self, name: &str) -> Option<String> {
        let sockets = self.sockets.identities();
        let inodes = sockets
            .into_iter()
            .map(|(handle, [device, inode])| (handle, self.files.visible_inode(device, inode)));
        self.node.ask(&Report::NetworkFile(name.to_owned(), inodes.collect()))
    }

    fn facts_of(&self, id: Tracee) -> Option<ProcessFacts> {
        let real = Stat::from_file(id.proc_file("stat")).ok()?;
        let thread = self.threads.get(&id);
        let process = thread.map_or(id, |thread| thread.process);
        Some(ProcessFacts {
            thread: real.pid,
            process: process.0.as_raw(),
            parent: real.ppid,
            group: real.pgrp,
            session: real.session,
            name: real.comm,
            state: match thread.map(|thread| thread.state) {
                None => "Z (zombie)",
                Some(ThreadState::Blocked(_)) => "S (sleeping)",
                Some(_) => "R (running)",
            },
            threads: real.num_threads as usize,
            cpu_time_ns: self.clock.read(process_clock(process)),
            credentials: self.credentials(id).map(|credentials| credentials.status_lines()),
        })
    }

    fn open_text(&mut self, call: &Call, text: &str, flags: i32) -> CallResult {
        if flags & libc::O_ACCMODE != libc::O_RDONLY {
            // A container mounts parts of `/proc` in this way too.
            return Err(Errno::EROFS);
        }
        // The program may have put a link there.
        let _ = fs::remove_file(HANDOVER_FILE);
        fs::write(HANDOVER_FILE, text).map_err(|_| Errno::ENOMEM)?;
        self.hand_over_file(call, flags).map(Outcome::Executed)
    }

    /// Replaces the real inode in a target such as `socket:[1234]`.
    pub(super) fn proc_link_call(&mut self, call: &Call) -> Option<CallResult> {
        let [first, second, third, fourth, ..] = call.arguments;
        let (folder, path, buffer, room) = match call.name {
            Sysno::readlink => (libc::AT_FDCWD, first, second, third as i32),
            Sysno::readlinkat => (first as i32, second, third, fourth as i32),
            _ => return None,
        };
        let path = call.thread.path_at(path).ok()?;
        let link =
            canonical_path(call, folder, &path, false).filter(|link| link.starts_with("/proc"))?;
        let target = fs::read_link(&link).ok().filter(|target| target.is_relative() && room > 0)?;
        let file = fs::metadata(link).ok()?;
        let kind = target.to_str()?.strip_suffix(&format!(":[{}]", file.ino()))?;
        let mut target = format!("{kind}:[{}]", self.files.visible_inode(file.dev(), file.ino()));
        target.truncate(room as usize);
        let length = Outcome::Return(target.len() as i64);
        Some(call.thread.write(buffer, target.as_bytes()).and(Ok(length)))
    }
}
