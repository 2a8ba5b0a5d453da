//! The users of a host that has several; see credentials(7).
//!
//! Root has the capabilities that Docker grants by default.

mod accounts;
mod capabilities;
mod ids;
mod permissions;

use seedbed_sim::disk::FileOwner;

pub use self::accounts::Account;
pub use self::capabilities::Capability;
use self::capabilities::CapabilitySets;
pub use self::ids::Ids;
pub use self::permissions::{EntryRights, FileRights};
use crate::errno::CallResult;
use crate::files::require;
use crate::machine::optional_id;
use crate::memory::CallerMemory;

const ROOT: u32 = 0;
/// `NGROUPS_MAX`
const GROUPS_MAX: u32 = 65_536;

/// The identity and the privileges of one thread.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Credentials {
    /// The user ids.
    pub user: Ids,
    /// The group ids.
    pub group: Ids,
    /// The supplementary groups, sorted.
    groups: Vec<u32>,
    capabilities: CapabilitySets,
}

impl Credentials {
    /// The credentials of a container's first process.
    pub fn new(account: &Account) -> Credentials {
        let user = Ids::all(account.owner.user);
        Credentials {
            user,
            group: Ids::all(account.owner.group),
            groups: account.groups.iter().copied().collect(),
            capabilities: CapabilitySets::new(user),
        }
    }

    /// Does what `PR_SET_NO_NEW_PRIVS` does.
    pub fn forbid_new_privileges(&mut self) {
        self.capabilities.has_no_new_privileges = true;
    }

    /// Whether a capability is in the effective set.
    pub fn has(&self, capability: Capability) -> bool {
        self.capabilities.effective & capability.bit() != 0
    }

    /// The effective user and group.
    pub fn effective(&self) -> FileOwner {
        FileOwner { user: self.user.effective, group: self.group.effective }
    }

    /// Executes a call that reads or changes the credentials. Returns `None` for any other call.
    pub fn answer(
        &mut self,
        number: i64,
        arguments: [u64; 6],
        memory: &dyn CallerMemory,
    ) -> Option<CallResult<u32>> {
        let [first, second, third, ..] = arguments;
        let ids = [first, second, third].map(optional_id);
        Some(match number {
            libc::SYS_getuid => Ok(self.user.real),
            libc::SYS_geteuid => Ok(self.user.effective),
            libc::SYS_getgid => Ok(self.group.real),
            libc::SYS_getegid => Ok(self.group.effective),
            libc::SYS_getresuid => self.user.report([first, second, third], memory),
            libc::SYS_getresgid => self.group.report([first, second, third], memory),
            libc::SYS_setuid | libc::SYS_setreuid | libc::SYS_setresuid | libc::SYS_setfsuid => {
                let old = self.user;
                let result = self.user.change(number, ids, self.has(Capability::SetUid));
                self.capabilities.follow_user(number, old, self.user);
                result
            }
            libc::SYS_setgid | libc::SYS_setregid | libc::SYS_setresgid | libc::SYS_setfsgid => {
                self.group.change(number, ids, self.has(Capability::SetGid))
            }
            libc::SYS_getgroups => self.report_groups(first as i32, second, memory),
            libc::SYS_setgroups => self.set_groups(first as u32, second, memory),
            libc::SYS_capget => self.capabilities.report(first, second, memory).and(Ok(0)),
            libc::SYS_capset => self.capabilities.replace(first, second, memory).and(Ok(0)),
            libc::SYS_prctl => return self.capabilities.control(arguments).transpose(),
            _ => return None,
        })
    }

    fn report_groups(&self, room: i32, list: u64, memory: &dyn CallerMemory) -> CallResult<u32> {
        if room != 0 {
            require(room >= self.groups.len() as i32, libc::EINVAL)?;
            write_numbers(memory, list, &self.groups)?;
        }
        Ok(self.groups.len() as u32)
    }

    fn set_groups(&mut self, count: u32, list: u64, memory: &dyn CallerMemory) -> CallResult<u32> {
        require(self.has(Capability::SetGid), libc::EPERM)?;
        require(count <= GROUPS_MAX, libc::EINVAL)?;
        let groups = read_numbers(memory, list, count as usize)?;
        require(!groups.contains(&u32::MAX), libc::EINVAL)?;
        self.groups = groups;
        self.groups.sort_unstable();
        Ok(0)
    }

    /// Applies a successful `execve` of `program`.
    pub fn execute(&mut self, program: FileRights) {
        let has = |bits: u32| program.mode & bits == bits;
        let old = self.effective();
        if let Some(owner) = program.owner.filter(|_| !self.capabilities.has_no_new_privileges) {
            if has(libc::S_ISUID) {
                self.user.effective = owner.user;
            }
            if has(libc::S_ISGID | libc::S_IXGRP) {
                self.group.effective = owner.group;
            }
        }
        for ids in [&mut self.user, &mut self.group] {
            *ids = Ids { real: ids.real, ..Ids::all(ids.effective) };
        }
        self.capabilities.execute(self.user, self.effective() != old);
    }

    /// The keys and the values for the auxiliary vector of a new program.
    pub fn auxiliary_values(&self) -> [(u64, u32); 5] {
        let Credentials { user, group, .. } = self;
        let is_secure = user.real != user.effective || group.real != group.effective;
        [
            (libc::AT_UID, user.real),
            (libc::AT_EUID, user.effective),
            (libc::AT_GID, group.real),
            (libc::AT_EGID, group.effective),
            (libc::AT_SECURE, is_secure.into()),
        ]
    }

    /// The rule of kill(2).
    pub fn may_signal(&self, target: &Credentials) -> bool {
        let is_own = |id| id == self.user.real || id == self.user.effective;
        self.has(Capability::Kill) || is_own(target.user.real) || is_own(target.user.saved)
    }

    /// The lines about the credentials in `/proc/PID/status`.
    pub fn status_lines(&self) -> String {
        let Credentials { user, group, groups, capabilities } = self;
        let groups = Vec::from_iter(groups.iter().map(u32::to_string)).join(" ");
        format!("Uid:\t{user}\nGid:\t{group}\nGroups:\t{groups} \n{capabilities}")
    }
}

fn read_numbers(memory: &dyn CallerMemory, address: u64, count: usize) -> CallResult<Vec<u32>> {
    let bytes = memory.read_bytes(address, count * size_of::<u32>())?;
    Ok(bytes.as_chunks().0.iter().copied().map(u32::from_ne_bytes).collect())
}

/// Writes an array of ids, or of other numbers with 32 bits.
pub fn write_numbers(memory: &dyn CallerMemory, address: u64, numbers: &[u32]) -> CallResult {
    let bytes = Vec::from_iter(numbers.iter().copied().flat_map(u32::to_ne_bytes));
    memory.write_bytes(address, &bytes)
}
