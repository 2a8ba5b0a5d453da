//! The main function of the helper processes.

use std::env;
use std::fs;
use std::io::{self, BufReader};
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::path::{self, Path, PathBuf};

use nix::sys::signal::{Signal, kill};
use nix::unistd::{AccessFlags, Pid, access};

use super::native::{cpu, kernel};
use super::probes::FEATURES;
use super::queries::{NodeChannel, Report};
use super::supervisor::Supervisor;
use super::{cannot, interface, sandbox};
use crate::wire::{self, Launch};

/// The role of a supervisor. Any other role is the name of a feature to test.
pub(super) const SUPERVISOR: &str = "supervisor";

/// Plays a role, and returns the exit code.
pub(super) fn main(role: &str) -> i32 {
    let Some(feature) = FEATURES.iter().find(|feature| feature.name == role) else {
        // The node ends its supervisor by closing the channel, so an error is the usual end.
        let _ = supervise();
        end_all_children();
        return 0;
    };
    match (feature.test)() {
        Ok(()) => 0,
        Err(problem) => {
            println!("{problem}");
            1
        }
    }
}

fn supervise() -> io::Result<()> {
    let mut channel = BufReader::new(UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?));
    let launch = wire::receive(&mut channel)?;
    // A response follows its query at once, so neither reader buffers bytes of the other.
    let queries = NodeChannel(BufReader::new(channel.get_ref().try_clone()?));
    let started = start(launch, queries);
    wire::send(channel.get_mut(), &started.as_ref().map(drop))?;
    let Ok(mut supervisor) = started else { return Ok(()) };
    loop {
        let output = supervisor.step(wire::receive(&mut channel)?);
        wire::send(channel.get_mut(), &Report::Done(output))?;
    }
}

fn start(mut launch: Launch, node: NodeChannel) -> Result<Supervisor, String> {
    let program = locate(&launch.command[0])?;
    launch.command[0] = program.to_string_lossy().into_owned();
    let mut needed: Vec<PathBuf> = launch.command.iter().map(PathBuf::from).collect();
    for (_, value) in &launch.environment {
        needed.extend(env::split_paths(value));
    }

    let advise = |problem: String| format!("{problem}. `seedbed doctor` says what to change");
    sandbox::enter_namespaces().map_err(advise)?;
    if let Some((_, address)) = launch.hosts.iter().find(|(name, _)| *name == launch.host_name) {
        interface::configure(*address).map_err(cannot("set the host's address")).map_err(advise)?;
    }
    sandbox::build_root(&needed, launch.cpus, &launch.hosts).map_err(advise)?;
    cpu::trap_in_supervisor().map_err(cannot("trap RDTSC")).map_err(advise)?;
    Supervisor::new(launch, node).map_err(advise)
}

/// The absolute path of an executable. A name without a slash is looked up in `PATH`.
fn locate(program: &str) -> Result<PathBuf, String> {
    let is_executable = |path: &Path| path.is_file() && access(path, AccessFlags::X_OK).is_ok();
    if !program.contains('/') {
        let folders = env::var_os("PATH").unwrap_or_default();
        let mut paths = env::split_paths(&folders).map(|folder| folder.join(program));
        let found = paths.find(|path| path.is_absolute() && is_executable(path));
        return found
            .ok_or_else(|| format!("`{program}` is not in PATH; for a file, write ./NAME"));
    }
    let path = path::absolute(program).map_err(cannot(&format!("find `{program}`")))?;
    if !fs::metadata(&path).map_err(cannot(&format!("find `{program}`")))?.is_file() {
        return Err(format!("`{program}` is not a file"));
    }
    if !is_executable(&path) {
        return Err(format!("`{program}` is not executable: run `chmod +x {program}`"));
    }
    Ok(path)
}

/// Kills and reaps all processes of the host, so that their CPU time counts as that of seedbed.
fn end_all_children() {
    // Outside the host's pid namespace, -1 would mean all processes of the user.
    if Pid::this().as_raw() == 1 {
        let _ = kill(Pid::from_raw(-1), Signal::SIGKILL);
        while kernel::wait_for_any() != Err(nix::errno::Errno::ECHILD) {}
    }
}
