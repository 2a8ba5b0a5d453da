//! Futexes, on which all locks and condition variables wait.

use nix::errno::Errno;
use nix::libc;
use procfs_core::process::MMPermissions;
use seedbed_linux::futex::{ALL_BITS, FutexCall};
use seedbed_linux::time::Timeout;
use syscalls::Sysno;

use super::{Call, CallResult, Outcome, SUCCESS};
use crate::linux::supervisor::Supervisor;
use crate::linux::thread::{ThreadState, Wait};
use crate::linux::tracee::{Registers, Tracee};

/// The identity of a futex word.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::linux) enum FutexKey {
    Private {
        process: Tracee,
        address: u64,
    },
    /// A word in memory that several processes may map.
    Shared {
        device: (i32, i32),
        inode: u64,
        offset: u64,
    },
}

impl FutexKey {
    fn of(call: &Call, address: u64) -> FutexKey {
        let operation = call.arguments[1];
        let private = FutexKey::Private { process: call.process, address };
        if operation as i32 & libc::FUTEX_PRIVATE_FLAG != 0 {
            return private;
        }
        let mut maps = call.thread.memory_maps().into_iter();
        match maps.find(|map| (map.address.0..map.address.1).contains(&address)) {
            Some(map) if map.perms.contains(MMPermissions::SHARED) => {
                let offset = map.offset + address - map.address.0;
                FutexKey::Shared { device: map.dev, inode: map.inode, offset }
            }
            _ => private,
        }
    }
}

/// Whether a thread is at `FUTEX_LOCK_PI`, which returns only with the lock or after its timeout.
pub(super) fn is_futex_lock(registers: &Registers) -> bool {
    registers.orig_rax == Sysno::futex.id() as u64
        && registers.rsi as i32 & libc::FUTEX_CMD_MASK == libc::FUTEX_LOCK_PI
}

impl Supervisor {
    pub(super) fn futex_call(&mut self, call: &Call) -> Option<CallResult> {
        if call.name != Sysno::futex {
            return None;
        }
        if self.thread(call.thread).call.is_woken {
            return Some(SUCCESS);
        }
        if let Some(result) = self.keep_waiting(call, Err(Errno::ETIMEDOUT)) {
            return Some(result);
        }
        let key = || FutexKey::of(call, call.arguments[0]);
        let count = match FutexCall::decode(&call.thread, call.arguments) {
            Ok(FutexCall::Wait { expected, bits, timeout }) => {
                return Some(self.wait_on_futex(call, expected, bits, timeout));
            }
            Ok(FutexCall::Wake { count, bits }) => {
                self.wake_futex(key(), bits, count as usize).len()
            }
            Ok(FutexCall::Requeue { wake_count, move_count, target }) => {
                let (source, target) = (key(), FutexKey::of(call, target));
                self.wake_futex(source, ALL_BITS, wake_count as usize).len()
                    + self.move_waiters(source, target, move_count as usize)
            }
            Ok(FutexCall::Lock(timeout)) => return Some(self.lock_futex(call, timeout)),
            Ok(FutexCall::Unlock) => return Some(self.unlock_futex(call)),
            Err(error) => return Some(self.fail_call(error)),
        };
        Some(Ok(Outcome::Return(count as i64)))
    }

    fn wait_on_futex(
        &mut self,
        call: &Call,
        expected: u32,
        bits: u32,
        timeout: Timeout,
    ) -> CallResult {
        let address = call.arguments[0];
        if u32::from_le_bytes(call.thread.read_array(address)?) != expected {
            return Err(Errno::EAGAIN);
        }
        let wait = Wait::Futex { key: FutexKey::of(call, address), bits };
        self.block(call, wait, timeout, Err(Errno::ETIMEDOUT))
    }

    /// The scheduler has no priorities, so only the owner in the word matters.
    fn lock_futex(&mut self, call: &Call, timeout: Option<Timeout>) -> CallResult {
        let (address, caller) = (call.arguments[0], call.thread.0.as_raw() as u32);
        let word = u32::from_le_bytes(call.thread.read_array(address)?);
        match word & libc::FUTEX_TID_MASK {
            0 => call.thread.write(address, &(word | caller).to_le_bytes()).and(SUCCESS),
            owner if owner == caller => Err(Errno::EDEADLK),
            _ => {
                let timeout = timeout.ok_or(Errno::EAGAIN)?;
                call.thread.write(address, &(word | libc::FUTEX_WAITERS).to_le_bytes())?;
                self.wait_on_futex(call, word | libc::FUTEX_WAITERS, ALL_BITS, timeout)
            }
        }
    }

    fn unlock_futex(&mut self, call: &Call) -> CallResult {
        let address = call.arguments[0];
        let owner = u32::from_le_bytes(call.thread.read_array(address)?) & libc::FUTEX_TID_MASK;
        if owner != call.thread.0.as_raw() as u32 {
            return Err(Errno::EPERM);
        }
        let woken = self.wake_futex(FutexKey::of(call, address), ALL_BITS, 1);
        let word = woken.first().map_or(0, |next| next.0.as_raw() as u32 | libc::FUTEX_WAITERS);
        call.thread.write(address, &word.to_le_bytes()).and(SUCCESS)
    }

    /// Moves up to `limit` waiters to a second futex. Returns their number.
    fn move_waiters(&mut self, source: FutexKey, target: FutexKey, limit: usize) -> usize {
        let mut count = 0;
        let keys = self.threads.values_mut().filter_map(|thread| match &mut thread.state {
            ThreadState::Blocked(Wait::Futex { key, .. }) if *key == source => Some(key),
            _ => None,
        });
        for key in keys.take(limit) {
            *key = target;
            count += 1;
        }
        count
    }

    /// Wakes the waiters for the robust mutexes of a thread that has ended. The kernel has marked
    /// their words, but its own wake-up reaches no virtual wait.
    pub(in crate::linux) fn wake_robust_waiters(&mut self) {
        const ABANDONED: u32 = libc::FUTEX_WAITERS | libc::FUTEX_OWNER_DIED;
        for (id, thread) in &mut self.threads {
            let (address, expected) = (thread.registers.rdi, thread.registers.rdx as u32);
            let takes_lock = is_futex_lock(&thread.registers);
            if matches!(thread.state, ThreadState::Blocked(Wait::Futex { .. }))
                && (takes_lock || expected & libc::FUTEX_WAITERS != 0)
                && id.read_array(address).map(u32::from_le_bytes) == Ok(ABANDONED)
            {
                thread.state = ThreadState::AtCall;
                thread.call.is_woken = !takes_lock;
            }
        }
    }

    /// Wakes up to `count` waiters, which the seed chooses, and returns them.
    pub(in crate::linux) fn wake_futex(
        &mut self,
        key: FutexKey,
        bits: u32,
        count: usize,
    ) -> Vec<Tracee> {
        let mut waiters: Vec<_> = self.threads.iter_mut().collect();
        waiters.retain(|(_, thread)| match thread.state {
            ThreadState::Blocked(Wait::Futex { key: own, bits: own_bits }) => {
                own == key && own_bits & bits != 0
            }
            _ => false,
        });
        self.rng.shuffle(&mut waiters);
        waiters.truncate(count);
        for (_, thread) in &mut waiters {
            thread.state = ThreadState::AtCall;
            thread.call.is_woken = true;
        }
        waiters.into_iter().map(|(id, _)| *id).collect()
    }
}
