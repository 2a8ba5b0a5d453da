//! Simulated users, for a program that names its first one.
//!
//! The user namespace has only one id. The supervisor therefore keeps the credentials of each
//! thread, and replaces the ids in the results of the real kernel.

use std::collections::BTreeMap;
use std::rc::Rc;

use nix::libc;
use seedbed_linux::users::Credentials;
use seedbed_sim::disk::FileOwner;

use crate::linux::tracee::Tracee;

#[derive(Debug, Default)]
pub struct Users {
    /// The credentials of each process that the supervisor starts. `None` if the host has only the
    /// one real user.
    first: Option<Rc<Credentials>>,
    /// An entry outlasts its thread, because SIGCHLD names the user of an ended process.
    threads: BTreeMap<Tracee, Rc<Credentials>>,
    /// The ids with which each process has last connected a Unix socket, or listened on one.
    peers: BTreeMap<Tracee, FileOwner>,
}

impl Users {
    /// The users of a host whose program starts with these credentials.
    pub fn starting_as(credentials: Credentials) -> Users {
        Users { first: Some(Rc::new(credentials)), ..Users::default() }
    }

    pub fn are_simulated(&self) -> bool {
        self.first.is_some()
    }

    /// The ids with which the program has started.
    pub fn first_owner(&self) -> Option<FileOwner> {
        Some(self.first.as_ref()?.effective())
    }

    /// `None` on a host without simulated users.
    pub fn credentials(&self, thread: Tracee) -> Option<Rc<Credentials>> {
        self.threads.get(&thread).or(self.first.as_ref()).cloned()
    }

    pub fn set_credentials(&mut self, thread: Tracee, credentials: Rc<Credentials>) {
        self.threads.insert(thread, credentials);
    }

    pub fn inherit(&mut self, parent: Tracee, child: Tracee) {
        if let Some(credentials) = self.credentials(parent) {
            self.set_credentials(child, credentials);
        }
    }

    /// Remembers the ids that the other end of a Unix socket will see for this process.
    pub fn note_peer(&mut self, process: Tracee, thread: Tracee) {
        if let Some(credentials) = self.credentials(thread) {
            self.peers.insert(process, credentials.effective());
        }
    }

    pub fn peer(&self, process: Tracee) -> Option<FileOwner> {
        self.peers.get(&process).copied()
    }

    /// The `si_uid` for a signal with this `si_code` and `si_pid`, if the real one is wrong.
    pub fn sender_of(&self, signal: i32, code: i32, sender: i32) -> Option<u32> {
        let is_from_process =
            matches!(code, libc::SI_USER | libc::SI_TKILL) || (signal == libc::SIGCHLD && code > 0);
        let sender = self.credentials(Tracee::from_argument(sender as u64))?;
        is_from_process.then_some(sender.user.real)
    }
}
