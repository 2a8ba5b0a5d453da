//! The rules of capabilities(7). No file has capabilities.

use std::fmt;

use libc::{EINVAL, EPERM};
use libc::{SECBIT_KEEP_CAPS, SECBIT_NO_CAP_AMBIENT_RAISE, SECBIT_NO_SETUID_FIXUP, SECBIT_NOROOT};

use super::{Ids, ROOT, read_numbers, write_numbers};
use crate::errno::CallResult;
use crate::files::{fail, require};
use crate::memory::CallerMemory;

/// The 14 capabilities of root in a container of Docker.
const OF_CONTAINER: u64 = 0xa804_25fb;
/// `CAP_FS_SET`, the capabilities that follow the user id for the file system.
const FOR_FILES: u64 = 0x1_0800_021f;
/// `CAP_LAST_CAP`
const LAST: u64 = 40;
/// Each secure bit is followed by its lock.
const LOCKS: i32 = 0xaa;

/// The capabilities that have an effect in the simulation, with their numbers.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs, reason = "the names are those of Linux")]
pub enum Capability {
    Chown = 0,
    DacOverride = 1,
    Fowner = 3,
    Kill = 5,
    SetGid = 6,
    SetUid = 7,
    SetPcap = 8,
    NetRaw = 13,
    SysChroot = 18,
    Mknod = 27,
}

impl Capability {
    pub(super) fn bit(self) -> u64 {
        1 << self as u64
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct CapabilitySets {
    /// Invariant: a subset of `permitted`.
    pub(super) effective: u64,
    permitted: u64,
    inheritable: u64,
    bounding: u64,
    /// Invariant: a subset of both `permitted` and `inheritable`.
    ambient: u64,
    secure_bits: i32,
    pub(super) has_no_new_privileges: bool,
}

fn bit_of(number: u64) -> CallResult<u64> {
    if number <= LAST { Ok(1 << number) } else { fail(EINVAL) }
}

/// The number of words with 32 bits in the data of `capget` and `capset`.
fn words_of_version(header: u64, memory: &dyn CallerMemory) -> CallResult<usize> {
    const VERSION_1: u32 = 0x1998_0330;
    const VERSION_2: u32 = 0x2007_1026;
    const VERSION_3: u32 = 0x2008_0522;
    match memory.read_int(header)? as u32 {
        VERSION_1 => Ok(3),
        VERSION_2 | VERSION_3 => Ok(6),
        _ => write_numbers(memory, header, &[VERSION_3]).and(fail(EINVAL)),
    }
}

impl CapabilitySets {
    pub(super) fn new(user: Ids) -> CapabilitySets {
        let mut sets = CapabilitySets { bounding: OF_CONTAINER, ..CapabilitySets::default() };
        sets.execute(user, false);
        sets
    }

    fn is_set(&self, secure_bit: i32) -> bool {
        self.secure_bits & secure_bit != 0
    }

    fn has_setpcap(&self) -> bool {
        self.effective & Capability::SetPcap.bit() != 0
    }

    /// "Transformation of capabilities during execve()".
    pub(super) fn execute(&mut self, user: Ids, changes_ids: bool) {
        let is_root = |id| id == ROOT && self.secure_bits & SECBIT_NOROOT == 0;
        let mut gained = 0;
        if is_root(user.real) || is_root(user.effective) {
            gained = self.bounding | self.inheritable;
        }
        if self.has_no_new_privileges {
            gained &= self.permitted;
        }
        if changes_ids {
            self.ambient = 0;
        }
        self.permitted = gained | self.ambient;
        self.effective = if is_root(user.effective) { self.permitted } else { self.ambient };
        self.secure_bits &= !SECBIT_KEEP_CAPS;
    }

    /// "Effect of user ID changes on capabilities". `number` is that of the call.
    pub(super) fn follow_user(&mut self, number: i64, old: Ids, new: Ids) {
        if self.is_set(SECBIT_NO_SETUID_FIXUP) {
            return;
        }
        if old.contains(ROOT) && !new.contains(ROOT) {
            self.ambient = 0;
            if !self.is_set(SECBIT_KEEP_CAPS) {
                self.permitted = 0;
                self.effective = 0;
            }
        }
        let (change, affected) = match number {
            libc::SYS_setfsuid => ([old.file_system, new.file_system], FOR_FILES),
            _ => ([old.effective, new.effective], u64::MAX),
        };
        match change {
            [ROOT, ROOT] => {}
            [ROOT, _] => self.effective &= !affected,
            [_, ROOT] => self.effective |= self.permitted & affected,
            _ => {}
        }
    }

    /// The sets with which `access` checks a file for the real user.
    pub(super) fn for_real_user(mut self, user: u32) -> CapabilitySets {
        if !self.is_set(SECBIT_NO_SETUID_FIXUP) {
            self.effective = if user == ROOT { self.permitted } else { 0 };
        }
        self
    }

    /// `capget`. Without `data`, it only asks for the version.
    pub(super) fn report(&self, header: u64, data: u64, memory: &dyn CallerMemory) -> CallResult {
        let count = words_of_version(header, memory);
        if data == 0 {
            return memory.read_int(header).map(drop);
        }
        let sets = [self.effective, self.permitted, self.inheritable];
        let halves = [0, 32].map(|shift| sets.map(|set| (set >> shift) as u32));
        write_numbers(memory, data, &halves.as_flattened()[..count?])
    }

    /// `capset`.
    pub(super) fn replace(
        &mut self,
        header: u64,
        data: u64,
        memory: &dyn CallerMemory,
    ) -> CallResult {
        let words = read_numbers(memory, data, words_of_version(header, memory)?)?;
        let word = |index: usize| u64::from(words.get(index).copied().unwrap_or(0));
        let [effective, permitted, inheritable] =
            [0, 1, 2].map(|set| (word(set) | word(set + 3) << 32) & ((2 << LAST) - 1));
        let added = inheritable & !self.inheritable;
        require(added & !self.bounding == 0, EPERM)?;
        require(added & !self.permitted == 0 || self.has_setpcap(), EPERM)?;
        require(permitted & !self.permitted == 0 && effective & !permitted == 0, EPERM)?;
        let ambient = self.ambient & permitted & inheritable;
        *self = CapabilitySets { effective, permitted, inheritable, ambient, ..*self };
        Ok(())
    }

    /// `prctl`. Returns `None` for an option that does not concern capabilities.
    pub(super) fn control(&mut self, arguments: [u64; 6]) -> CallResult<Option<u32>> {
        let [option, value, third, fourth, fifth, _] = arguments;
        let mut result = 0;
        match option as i32 {
            libc::PR_CAPBSET_READ => result = (self.bounding & bit_of(value)?).count_ones(),
            libc::PR_CAPBSET_DROP => {
                require(self.has_setpcap(), EPERM)?;
                self.bounding &= !bit_of(value)?;
            }
            libc::PR_GET_KEEPCAPS => result = self.is_set(SECBIT_KEEP_CAPS).into(),
            libc::PR_SET_KEEPCAPS => {
                require(value <= 1, EINVAL)?;
                require(!self.is_set(libc::SECBIT_KEEP_CAPS_LOCKED), EPERM)?;
                let bit = if value == 1 { SECBIT_KEEP_CAPS } else { 0 };
                self.secure_bits = self.secure_bits & !SECBIT_KEEP_CAPS | bit;
            }
            libc::PR_GET_SECUREBITS => result = self.secure_bits as u32,
            libc::PR_SET_SECUREBITS => {
                let locks = self.secure_bits & LOCKS;
                let breaks_lock = (self.secure_bits ^ value as i32) & (locks | locks >> 1) != 0;
                require(self.has_setpcap() && value <= 0xff && !breaks_lock, EPERM)?;
                self.secure_bits = value as i32;
            }
            libc::PR_GET_NO_NEW_PRIVS => result = self.has_no_new_privileges.into(),
            libc::PR_SET_NO_NEW_PRIVS => {
                require([value, third, fourth, fifth] == [1, 0, 0, 0], EINVAL)?;
                self.has_no_new_privileges = true;
            }
            libc::PR_CAP_AMBIENT => {
                require([fourth, fifth] == [0, 0], EINVAL)?;
                result = self.control_ambient(value as i32, third)?;
            }
            _ => return Ok(None),
        }
        Ok(Some(result))
    }

    fn control_ambient(&mut self, operation: i32, number: u64) -> CallResult<u32> {
        let bit = bit_of(number)?;
        match operation {
            libc::PR_CAP_AMBIENT_IS_SET => return Ok((self.ambient & bit).count_ones()),
            libc::PR_CAP_AMBIENT_CLEAR_ALL if number == 0 => self.ambient = 0,
            libc::PR_CAP_AMBIENT_LOWER => self.ambient &= !bit,
            libc::PR_CAP_AMBIENT_RAISE => {
                require(self.permitted & self.inheritable & bit != 0, EPERM)?;
                require(!self.is_set(SECBIT_NO_CAP_AMBIENT_RAISE), EPERM)?;
                self.ambient |= bit;
            }
            _ => return fail(EINVAL),
        }
        Ok(0)
    }
}

impl fmt::Display for CapabilitySets {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sets = [self.inheritable, self.permitted, self.effective, self.bounding, self.ambient];
        for (name, set) in ["Inh", "Prm", "Eff", "Bnd", "Amb"].into_iter().zip(sets) {
            writeln!(formatter, "Cap{name}:\t{set:016x}")?;
        }
        writeln!(formatter, "NoNewPrivs:\t{}", u8::from(self.has_no_new_privileges))
    }
}
