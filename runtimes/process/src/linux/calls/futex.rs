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
use crate::linux::tracee::Tracee;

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
            Ok(FutexCall::Wake { count, bits }) => self.wake_futex(key(), bits, count as usize),
            Ok(FutexCall::Requeue { wake_count, move_count, target }) => {
                let (source, target) = (key(), FutexKey::of(call, target));
                self.wake_futex(source, ALL_BITS, wake_count as usize)
                    + self.move_waiters(source, target, move_count as usize)
            }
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
            if matches!(thread.state, ThreadState::Blocked(Wait::Futex { .. }))
                && expected & libc::FUTEX_WAITERS != 0
                && id.read_array(address).map(u32::from_le_bytes) == Ok(ABANDONED)
            {
                thread.state = ThreadState::AtCall;
                thread.call.is_woken = true;
            }
        }
    }

    /// Wakes up to `count` waiters, which the seed chooses. Returns their number.
    pub(in crate::linux) fn wake_futex(&mut self, key: FutexKey, bits: u32, count: usize) -> usize {
        let mut waiters: Vec<_> = self.threads.values_mut().collect();
        waiters.retain(|thread| match thread.state {
            ThreadState::Blocked(Wait::Futex { key: own, bits: own_bits }) => {
                own == key && own_bits & bits != 0
            }
            _ => false,
        });
        self.rng.shuffle(&mut waiters);
        waiters.truncate(count);
        for thread in &mut waiters {
            thread.state = ThreadState::AtCall;
            thread.call.is_woken = true;
        }
        waiters.len()
    }
}
