//! Makes every system call under a runtime, and observes how the runtime treats it.

use std::collections::BTreeMap;
use std::os::fd::AsRawFd;
use std::path::Path;
use std::time::Duration;
use std::{io, process, thread};

use nix::errno::Errno;
use seedbed_linux::catalog::answer_unhandled;
use seedbed_linux::errno::CallError;
use syscalls::Sysno;

use crate::harness::{Runtime, Transcript, Trial, TrialRun};

/// The probe passes a file of the simulated disk to these calls.
const FILE_CALLS: &[Sysno] = &[
    Sysno::fadvise64,
    Sysno::fallocate,
    Sysno::fchmod,
    Sysno::fchown,
    Sysno::fdatasync,
    Sysno::flistxattr,
    Sysno::ftruncate,
    Sysno::futimesat,
    Sysno::pwritev,
    Sysno::readahead,
    Sysno::sync_file_range,
    Sysno::utimensat,
];

/// The process runtime passes the probe of these calls, but supervises them for other arguments,
/// or tracks their effect.
const SIMULATED_OTHERWISE: &[Sysno] = &[
    Sysno::access,
    Sysno::clone,
    Sysno::faccessat,
    Sysno::faccessat2,
    Sysno::fcntl,
    Sysno::flock,
    Sysno::fork,
    Sysno::getdents64,
    Sysno::kill,
    Sysno::lseek,
    Sysno::mmap,
    Sysno::mprotect,
    Sysno::readlink,
    Sysno::readlinkat,
    Sysno::semctl,
    Sysno::shmctl,
    Sysno::tgkill,
    Sysno::tkill,
    Sysno::vfork,
];

/// These calls work only in code that the kernel has set up, and no filter stops them there.
const KERNEL_RETURNS: [Sysno; 3] = [Sysno::rt_sigreturn, Sysno::uprobe, Sysno::uretprobe];

/// The probe of these calls may end as unknown, because 0 is an unusual command.
const UNKNOWN_PROBES: &[Sysno] = &[Sysno::ioctl, Sysno::prctl];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Treatment {
    Simulated,
    PassedThrough,
    Fails(Errno),
    Unknown,
}

/// Makes the calls of its input, with a file or 0 as their arguments. It never runs natively.
fn make_calls(log: &mut Transcript, _: &Path) -> io::Result<()> {
    let file = std::fs::File::create("file")?;
    let own_id = process::id();
    for name in log.input.split(' ') {
        log.text(format!("probing {name}"));
        // The sleep ends the step, so the trace has this entry even if the call ends the run.
        thread::sleep(Duration::from_millis(1));
        let call = name.parse::<Sysno>().unwrap();
        let first = if FILE_CALLS.contains(&call) { file.as_raw_fd() as usize } else { 0 };
        let result =
            unsafe { syscalls::raw::syscall6(call.id() as usize, first, 0, 0, 0, 0, 0) } as isize;
        if process::id() != own_id {
            unsafe { libc::_exit(0) };
        }
        log.text(format!("{name} returns {result}"));
    }
    Ok(())
}

/// `Sysno::iter` omits the last call.
fn all_calls() -> impl Iterator<Item = Sysno> {
    (0..=Sysno::last().id() as usize).filter_map(Sysno::new)
}

pub fn probe_all(runtime: Runtime) -> BTreeMap<Sysno, Treatment> {
    let mut treatments =
        BTreeMap::from(KERNEL_RETURNS.map(|call| (call, Treatment::PassedThrough)));
    loop {
        let mut rest = Vec::from_iter(all_calls().filter(|call| !treatments.contains_key(call)));
        if rest.is_empty() {
            return treatments;
        }
        // The child of `vfork` overwrites the stack of its parent, so no probe may follow it.
        rest.sort_by_key(|call| *call == Sysno::vfork);
        // A call may block for ever or end the run. The next run then continues after it.
        let names = Vec::from_iter(rest.iter().map(Sysno::name)).join(" ");
        let run = Trial::new(runtime, make_calls).input(names).tracing_calls().run(0);
        assert!(!run.entries.is_empty(), "{}", run.describe());
        for name in run.entries.iter().filter_map(|entry| entry.text.strip_prefix("probing ")) {
            let call = name.parse().unwrap();
            treatments.insert(call, classify(runtime, call, &run));
        }
    }
}

fn classify(runtime: Runtime, call: Sysno, run: &TrialRun) -> Treatment {
    let prefix = format!("{call} returns ");
    let result = run.entries.iter().find_map(|entry| entry.text.strip_prefix(&prefix));
    match (answer_unhandled(Some(call.name())), result) {
        (CallError::Errno(code), Some(result)) if result == (-code).to_string() => {
            Treatment::Fails(Errno::from_raw(code))
        }
        (_, None) if run.is_not_simulated() && !UNKNOWN_PROBES.contains(&call) => {
            Treatment::Unknown
        }
        (_, None) => Treatment::Simulated,
        (_, Some(result)) => {
            assert_ne!(result, (-libc::ENOSYS).to_string(), "add `{call}` to the catalog");
            let is_passed = match runtime {
                Runtime::Process => !is_answered(call, run) && !SIMULATED_OTHERWISE.contains(&call),
                Runtime::Tokio => {
                    seedbed_tokio::plumbing::HARMLESS_CALLS.contains(&call.id().into())
                }
            };
            if is_passed { Treatment::PassedThrough } else { Treatment::Simulated }
        }
    }
}

/// The supervisor traces the result of a call only if it has produced or examined that result.
fn is_answered(call: Sysno, run: &TrialRun) -> bool {
    let start = format!(" calls {call}(");
    let mut lines = run.output.recording.iter().flat_map(|recording| &recording.lines);
    lines.any(|line| line.text.contains(&start) && line.text.contains(") = "))
}
