//! The calls that read or change the caller's ids, on a host with simulated users.
//!
//! [`Users`](crate::linux::host::Users) keeps those ids, and `files/owners.rs` applies them to
//! files.

use std::fs;
use std::mem::offset_of;
use std::path::Path;
use std::rc::Rc;

use nix::errno::Errno;
use nix::libc;
use nix::sys::stat::stat;
use seedbed_linux::errno::CallError;
use seedbed_linux::memory::CallerMemory;
use seedbed_linux::users::{Account, Capability, Credentials, write_numbers};
use syscalls::Sysno;

use super::files::Files;
use crate::container::{Mount, Root};
use crate::linux::host::{Call, CallResult, Host, Outcome, Processes, SUCCESS, StepLog, Users};
use crate::linux::native::capabilities;
use crate::linux::tracee::Tracee;
use crate::linux::{cannot, image};
use crate::wire::HOME_FOLDER;

/// These calls stop only on a host with simulated users.
pub const ID_QUERIES: [Sysno; 4] = [Sysno::getegid, Sysno::geteuid, Sysno::getgid, Sysno::getuid];

/// Handles the calls that depend on the caller's user, if users are simulated.
pub fn handle(call: &mut Call<'_>) -> Option<CallResult> {
    let old = call.credentials()?;
    if let Some(feature) = missing_privilege(call, &old) {
        // Some entry scripts change their user with `chroot --userspec NAME /`.
        let keeps_root = call.name == Sysno::chroot
            && call.thread.path_at(call.arguments[0]).is_ok_and(|path| path == b"/");
        return Some(if keeps_root { SUCCESS } else { Err(CallError::missing(feature)) });
    }
    if call.name == Sysno::socketpair {
        call.host.users.note_peer(call.process, call.thread);
    }
    let subject = match subject_of(call) {
        Ok(subject) => subject,
        Err(error) => return Some(Err(error)),
    };
    let mut new = Credentials::clone(&*call.host.users.credentials(subject)?);
    let result = new.answer(call.number(), call.arguments, &call.thread)?;
    if subject == call.thread {
        if new.effective() != old.effective() {
            let process = &mut call.host.processes[call.process];
            process.is_dumpable = false;
            process.orphan_signal = 0;
        }
        call.host.users.set_credentials(subject, Rc::new(new));
    }
    Some(result.map(|value| Outcome::Return(value.into())))
}

/// The calls that root may make in a container, and that the simulation lacks.
fn missing_privilege(call: &Call<'_>, credentials: &Credentials) -> Option<&'static str> {
    const SOCK_TYPE_MASK: i32 = 0xf;

    let [first, second, third, ..] = call.arguments.map(|argument| argument as i32);
    let is_device = |mode| matches!(mode as u32 & libc::S_IFMT, libc::S_IFCHR | libc::S_IFBLK);
    let is_raw = matches!(
        [first, second & SOCK_TYPE_MASK],
        [libc::AF_PACKET, _] | [libc::AF_INET | libc::AF_INET6, libc::SOCK_RAW]
    );
    let (capability, feature) = match call.name {
        Sysno::mknod if is_device(second) => (Capability::Mknod, "a new device file"),
        Sysno::mknodat if is_device(third) => (Capability::Mknod, "a new device file"),
        Sysno::socket if is_raw => (Capability::NetRaw, "a raw socket"),
        Sysno::chroot => (Capability::SysChroot, "`chroot` with another folder than `/`"),
        _ => return None,
    };
    credentials.has(capability).then_some(feature)
}

/// The thread whose credentials a call concerns. Only `capget` may name another one.
fn subject_of(call: &Call<'_>) -> CallResult<Tracee> {
    let [header, data, ..] = call.arguments;
    if !matches!(call.name, Sysno::capget | Sysno::capset) || data == 0 {
        return Ok(call.thread);
    }
    let [version_and_id] = call.thread.read_words(header)?;
    let named = Tracee::from_argument(version_and_id >> 32);
    match named.0.as_raw() {
        id if id == 0 || named == call.thread => Ok(call.thread),
        _ if call.name == Sysno::capset => Err(Errno::EPERM.into()),
        ..0 => Err(Errno::EINVAL.into()),
        _ if call.host.threads.contains(named) => Ok(named),
        _ => Err(Errno::ESRCH.into()),
    }
}

/// Handles the calls on a Unix socket that pass credentials.
pub fn peer_call(call: &mut Call<'_>) -> Option<CallResult> {
    call.credentials()?;
    let [_, level, option, ..] = call.arguments;
    match (call.name, [level as i32, option as i32]) {
        (Sysno::connect | Sysno::listen, _) => {
            call.host.users.note_peer(call.process, call.thread);
            None
        }
        (Sysno::getsockopt, [libc::SOL_SOCKET, libc::SO_PEERCRED]) => Some(report_peer(call)),
        (Sysno::getsockopt, [libc::SOL_SOCKET, libc::SO_PEERGROUPS]) => {
            Some(Err(CallError::missing("`SO_PEERGROUPS` in a service")))
        }
        _ => None,
    }
}

fn report_peer(call: &mut Call<'_>) -> CallResult {
    let [_, _, _, value, length, _] = call.arguments;
    let result = call.execute();
    if result == 0 && call.thread.read_int(length) == Ok(size_of::<libc::ucred>() as i32) {
        let [process] = call.thread.read_words(value)?.map(Tracee::from_argument);
        if let Some(peer) = call.host.users.peer(process) {
            let address = value + offset_of!(libc::ucred, uid) as u64;
            write_numbers(&call.thread, address, &[peer.user, peer.group])?;
        }
    }
    Ok(Outcome::Executed(result))
}

/// Finds the first user in the files of the current root.
pub fn start_users(files: &mut Files, host: &mut Host) -> Result<(), String> {
    let Some(name) = host.launch.user.clone() else { return Ok(()) };
    let root = host.launch.container.as_ref().map(|container| &container.root);
    let has_own_root = root.is_some_and(|root| *root != Root::Host);
    let mounts = host.launch.container.iter().flat_map(|container| &container.mounts);
    let owners = Vec::from_iter(mounts.filter_map(|mount| Some((mount, mount.source.owner()?))));
    let has_named_owner = owners.iter().any(|(_, owner)| owner.contains(char::is_alphabetic));
    // The default user must not make every run depend on this machine's accounts.
    let needs_files = has_own_root || name != "0" || has_named_owner;
    let [users, groups] = ["/etc/passwd", "/etc/group"].map(|path| {
        if needs_files {
            read_accounts(files, &host.processes, &mut host.log, path)
        } else {
            String::new()
        }
    });
    let account = Account::find(&name, &users, &groups)?;
    for (Mount { target, .. }, owner) in owners {
        let Account { owner, .. } = Account::find(owner, &users, &groups)?;
        files.set_owner(&stat(target.as_str()).map_err(cannot("find a mount"))?, owner);
    }
    // A home folder of this machine would show the settings of a real user.
    for (name, value) in &mut host.launch.environment {
        if has_own_root && name == "HOME" && value == HOME_FOLDER {
            value.clone_from(&account.home);
        }
    }
    capabilities::let_children_ignore_modes().map_err(cannot("simulate users"))?;
    let mut credentials = Credentials::new(&account);
    if host.launch.container.as_ref().is_some_and(|container| container.has_no_new_privileges) {
        credentials.forbid_new_privileges();
    }
    host.users = Users::starting_as(credentials);
    Ok(())
}

fn read_accounts(
    files: &mut Files,
    processes: &Processes,
    log: &mut StepLog,
    path: &str,
) -> String {
    let path = Path::new(path);
    files.provide_file(log, path);
    // An image may have a link to a device there, and an earlier boot may have added a user.
    if !path.is_file() {
        return String::new();
    }
    let loaded = files.disk.load_content(processes, path);
    if log.check(loaded).is_none() {
        return String::new();
    }
    String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).into_owned()
}

/// Updates the credentials after `execve`, which makes `caller` the first thread of `process`.
pub fn execute_as_user(files: &mut Files, host: &mut Host, caller: Tracee, process: Tracee) {
    let Some(mut credentials) = host.users.credentials(caller) else { return };
    if let Ok(program) = stat(&process.proc_file("exe")) {
        Rc::make_mut(&mut credentials).execute(files.rights_of_program(
            &host.processes,
            &mut host.log,
            &program,
        ));
    }
    image::replace_auxiliary_values(process, &credentials.auxiliary_values())
        .expect("a new program has a stack");
    host.users.set_credentials(process, credentials);
}
