//! Simulated users, for a program that names its first one.
//!
//! The user namespace has only one id. The supervisor keeps the credentials of each thread, and
//! replaces the ids in the results of the real kernel. `disk/owners.rs` does the same for files.

use std::collections::BTreeMap;
use std::fs;
use std::mem::offset_of;
use std::path::Path;
use std::rc::Rc;

use nix::errno::Errno;
use nix::libc;
use nix::sys::stat::stat;
use seedbed_linux::memory::CallerMemory;
use seedbed_linux::users::{Account, Capability, Credentials, write_numbers};
use seedbed_sim::disk::FileOwner;
use syscalls::Sysno;

use super::{Call, CallResult, Outcome, SUCCESS};
use crate::container::Root;
use crate::linux::native::capabilities;
use crate::linux::supervisor::Supervisor;
use crate::linux::tracee::Tracee;
use crate::linux::{cannot, image};
use crate::wire::HOME_FOLDER;

/// These calls stop only on a host with simulated users.
pub(in crate::linux) const ID_QUERIES: [Sysno; 4] =
    [Sysno::getegid, Sysno::geteuid, Sysno::getgid, Sysno::getuid];

#[derive(Debug)]
pub(in crate::linux) struct Users {
    /// The credentials of each process that the supervisor starts.
    pub(super) first: Rc<Credentials>,
    /// An entry outlasts its thread, because SIGCHLD names the user of an ended process.
    threads: BTreeMap<Tracee, Rc<Credentials>>,
    /// The ids with which each process has last connected a Unix socket, or listened on one.
    peers: BTreeMap<Tracee, FileOwner>,
}

/// The calls that root may make in a container, and that the simulation lacks.
fn missing_privilege(call: &Call, credentials: &Credentials) -> Option<&'static str> {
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

impl Supervisor {
    /// Finds the first user in the files of the current root.
    pub(in crate::linux) fn start_users(&mut self) -> Result<(), String> {
        let Some(name) = self.launch.user.clone() else { return Ok(()) };
        let root = self.launch.container.as_ref().map(|container| &container.root);
        let has_own_root = root.is_some_and(|root| *root != Root::Host);
        // The default user must not make every run depend on this machine's accounts.
        let needs_files = has_own_root || name != "0";
        let [users, groups] = ["/etc/passwd", "/etc/group"]
            .map(|path| if needs_files { self.read_accounts(path) } else { String::new() });
        let account = Account::find(&name, &users, &groups)?;
        // A home folder of this machine would show the settings of a real user.
        for (name, value) in &mut self.launch.environment {
            if has_own_root && name == "HOME" && value == HOME_FOLDER {
                value.clone_from(&account.home);
            }
        }
        capabilities::let_children_ignore_modes().map_err(cannot("simulate users"))?;
        let first = Rc::new(Credentials::new(&account));
        self.users = Some(Users { first, threads: BTreeMap::new(), peers: BTreeMap::new() });
        Ok(())
    }

    fn read_accounts(&mut self, path: &str) -> String {
        let path = Path::new(path);
        self.provide_file(path);
        // An image may have a link to a device there, and an earlier boot may have added a user.
        if !path.is_file() || self.load_content(path).is_err() {
            return String::new();
        }
        String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).into_owned()
    }

    /// `None` on a host without simulated users.
    pub(super) fn credentials(&self, thread: Tracee) -> Option<Rc<Credentials>> {
        let users = self.users.as_ref()?;
        Some(Rc::clone(users.threads.get(&thread).unwrap_or(&users.first)))
    }

    fn set_credentials(&mut self, thread: Tracee, credentials: Rc<Credentials>) {
        self.users.as_mut().expect("the host has users").threads.insert(thread, credentials);
    }

    pub(in crate::linux) fn inherit_credentials(&mut self, parent: Tracee, child: Tracee) {
        if let Some(credentials) = self.credentials(parent) {
            self.set_credentials(child, credentials);
        }
    }

    /// Updates the credentials after `execve`, which makes `caller` the first thread of `process`.
    pub(in crate::linux) fn execute_as_user(&mut self, caller: Tracee, process: Tracee) {
        let Some(mut credentials) = self.credentials(caller) else { return };
        if let Ok(program) = stat(&process.proc_file("exe")) {
            Rc::make_mut(&mut credentials).execute(self.rights_of(&program));
        }
        image::replace_auxiliary_values(process, &credentials.auxiliary_values())
            .expect("a new program has a stack");
        self.set_credentials(process, credentials);
    }

    pub(super) fn user_call(&mut self, call: &Call) -> Option<CallResult> {
        let old = self.credentials(call.thread)?;
        if let Some(feature) = missing_privilege(call, &old) {
            // Some entry scripts change their user with `chroot --userspec NAME /`.
            let keeps_root = call.name == Sysno::chroot
                && call.thread.path_at(call.arguments[0]).is_ok_and(|path| path == b"/");
            return Some(if keeps_root { SUCCESS } else { self.refuse(feature) });
        }
        if call.name == Sysno::socketpair {
            self.note_peer(call);
        }
        let subject = match self.subject_of(call) {
            Ok(subject) => subject,
            Err(error) => return Some(Err(error)),
        };
        let mut new = Credentials::clone(&*self.credentials(subject)?);
        let result = new.answer(call.number(), call.arguments, &call.thread)?;
        if subject == call.thread {
            if new.effective() != old.effective() {
                let process = self.processes.get_mut(&call.process).expect("a known process");
                process.is_dumpable = false;
                process.orphan_signal = 0;
            }
            self.set_credentials(subject, Rc::new(new));
        }
        Some(self.file_result(result).map(|value| Outcome::Return(value.into())))
    }

    /// The thread whose credentials a call concerns. Only `capget` may name another one.
    fn subject_of(&self, call: &Call) -> nix::Result<Tracee> {
        let [header, data, ..] = call.arguments;
        if !matches!(call.name, Sysno::capget | Sysno::capset) || data == 0 {
            return Ok(call.thread);
        }
        let [version_and_id] = call.thread.read_words(header)?;
        let named = Tracee::from_argument(version_and_id >> 32);
        match named.0.as_raw() {
            id if id == 0 || named == call.thread => Ok(call.thread),
            _ if call.name == Sysno::capset => Err(Errno::EPERM),
            ..0 => Err(Errno::EINVAL),
            _ if self.threads.contains_key(&named) => Ok(named),
            _ => Err(Errno::ESRCH),
        }
    }

    /// Checks that the caller may send a signal to these processes.
    pub(super) fn check_signal(&mut self, call: &Call, targets: &[Tracee]) -> nix::Result<()> {
        let Some(sender) = self.credentials(call.thread) else { return Ok(()) };
        let others = targets.iter().filter(|target| **target != call.process);
        let others = others.filter_map(|target| self.credentials(*target));
        match others.filter(|target| !sender.may_signal(target)).count() {
            0 => Ok(()),
            denied if denied == targets.len() => Err(Errno::EPERM),
            _ => Err(self.lack("`kill` for the processes of several users")),
        }
    }

    /// The `si_uid` for a signal with this `si_code` and `si_pid`, if the real one is wrong.
    pub(super) fn user_of_sender(&self, signal: i32, code: i32, sender: i32) -> Option<u32> {
        let is_from_process =
            matches!(code, libc::SI_USER | libc::SI_TKILL) || (signal == libc::SIGCHLD && code > 0);
        let sender = self.credentials(Tracee::from_argument(sender as u64))?;
        is_from_process.then_some(sender.user.real)
    }

    /// Corrects the user in a `siginfo_t` that a call has written, unless `info` is null.
    pub(super) fn show_sender(&self, call: &Call, info: u64) -> nix::Result<()> {
        const USER_OFFSET: u64 = 20;

        if info != 0 && self.users.is_some() {
            let [signal, code, sender] = call.thread.read_words(info)?.map(|word| word as i32);
            if let Some(user) = self.user_of_sender(signal, code, sender).filter(|_| signal != 0) {
                call.thread.write(info + USER_OFFSET, &user.to_ne_bytes())?;
            }
        }
        Ok(())
    }

    fn note_peer(&mut self, call: &Call) {
        if let (Some(credentials), Some(users)) = (self.credentials(call.thread), &mut self.users) {
            users.peers.insert(call.process, credentials.effective());
        }
    }

    /// Handles the calls on a Unix socket that pass credentials.
    pub(super) fn peer_call(&mut self, call: &Call) -> Option<CallResult> {
        self.users.as_ref()?;
        let [_, level, option, ..] = call.arguments;
        match (call.name, [level as i32, option as i32]) {
            (Sysno::connect | Sysno::listen, _) => {
                self.note_peer(call);
                None
            }
            (Sysno::getsockopt, [libc::SOL_SOCKET, libc::SO_PEERCRED]) => {
                Some(self.report_peer(call))
            }
            (Sysno::getsockopt, [libc::SOL_SOCKET, libc::SO_PEERGROUPS]) => {
                Some(self.refuse("`SO_PEERGROUPS` in a service"))
            }
            _ => None,
        }
    }

    fn report_peer(&mut self, call: &Call) -> CallResult {
        let [_, _, _, value, length, _] = call.arguments;
        let result = self.execute(call, None);
        if result == 0 && call.thread.read_int(length) == Ok(size_of::<libc::ucred>() as i32) {
            let [process] = call.thread.read_words(value)?.map(Tracee::from_argument);
            if let Some(peer) = self.users.as_ref().and_then(|users| users.peers.get(&process)) {
                let address = value + offset_of!(libc::ucred, uid) as u64;
                self.file_result(write_numbers(&call.thread, address, &[peer.user, peer.group]))?;
            }
        }
        Ok(Outcome::Executed(result))
    }
}
