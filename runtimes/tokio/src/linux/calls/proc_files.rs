//! The files in `/proc`. Each has a generated text, or it is missing and the reports list it.

use std::rc::Rc;

use seedbed_linux::machine::{CPUS, MEMORY_BYTES};
use seedbed_linux::proc_files::{MachineFacts, ProcessFacts};

use super::{CallResult, Errno};
use crate::linux::native::statics;
use crate::linux::process::Process;

/// The path of the program. The real one differs between machines.
pub(super) const EXECUTABLE: &str = "/seedbed/program";

/// A file with the text that it had when its path was resolved.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ProcFile {
    pub(super) path: String,
    pub(super) text: Rc<str>,
}

/// The rest of a name such as `self/stat`, if that lies in the folder of the process.
fn in_own_folder<'a>(process: &Process, name: &'a str) -> Option<&'a str> {
    let (folder, rest) = name.split_once('/')?;
    (folder == "self" || folder.parse() == Ok(process.id())).then_some(rest)
}

pub(super) fn find(process: &Process, name: &str) -> CallResult<ProcFile> {
    let own = in_own_folder(process, name);
    let text = match own {
        Some("cmdline") => Some(format!("{EXECUTABLE}\0")),
        // `std` asks this file for the path of the program, and then falls back on `self/exe`.
        Some("maps") if statics::has_backtrace() => return Err(Errno(libc::ENOENT)),
        Some(rest) => facts_of(process).file(rest),
        None if name == "mounts" => facts_of(process).file(name),
        None => {
            let (host_name, uptime_ns) = (&process.host_name(), process.now());
            MachineFacts {
                host_name,
                cpus: CPUS,
                cpu_flags: "",
                memory_bytes: MEMORY_BYTES,
                uptime_ns,
            }
            .file(name)
        }
    };
    let Some(text) = text else {
        let listed = own.map_or(format!("/proc/{name}"), |rest| format!("/proc/PID/{rest}"));
        process.refusals.borrow_mut().push(listed);
        return Err(Errno(libc::ENOENT));
    };
    Ok(ProcFile { path: format!("/proc/{name}"), text: text.into() })
}

/// The target of a link that does not lead to the disk.
pub(super) fn link_target(process: &Process, path: &[u8]) -> Option<String> {
    let name = str::from_utf8(path).ok()?.strip_prefix("/proc/")?;
    if name == "self" {
        return Some(process.id().to_string());
    }
    (in_own_folder(process, name)? == "exe").then(|| EXECUTABLE.to_owned())
}

fn facts_of(process: &Process) -> ProcessFacts {
    let id = process.id();
    ProcessFacts {
        thread: id,
        process: id,
        parent: 1,
        group: id,
        session: id,
        name: "program".to_owned(),
        state: "R (running)",
        threads: process.thread_count(),
        cpu_time_ns: process.cpu_time_ns.get(),
        credentials: None,
    }
}
