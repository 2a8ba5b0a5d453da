//! Futexes, on which all locks and condition variables wait.

use nix::errno::Errno;
use nix::libc;
use procfs_core::process::MMPermissions;
use syscalls::Sysno;

use super::time::{Fraction, as_absolute, read_timeout};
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
        let [address, operation, count, _, _, bits] = call.arguments;
        let mut wake = |bits: u32, count: u32| {
            Ok(Outcome::Return(
                self.wake_futex(FutexKey::of(call, address), bits, count as usize) as i64
            ))
        };
        Some(match operation as i32 & libc::FUTEX_CMD_MASK {
            _ if address % 4 != 0 => Err(Errno::EINVAL),
            libc::FUTEX_WAKE_BITSET | libc::FUTEX_WAIT_BITSET if bits as u32 == 0 => {
                Err(Errno::EINVAL)
            }
            libc::FUTEX_WAKE => wake(u32::MAX, count as u32),
            libc::FUTEX_WAKE_BITSET => wake(bits as u32, count as u32),
            libc::FUTEX_REQUEUE => self.requeue_waiters(call, None),
            libc::FUTEX_CMP_REQUEUE => self.requeue_waiters(call, Some(bits as u32)),
            libc::FUTEX_WAIT => self.wait_on_futex(call, None),
            libc::FUTEX_WAIT_BITSET => self.wait_on_futex(call, Some(bits as u32)),
            other => self.refuse(&format!("futex operation {other}")),
        })
    }

    /// With `bits`, the timeout of the call is absolute.
    fn wait_on_futex(&mut self, call: &Call, bits: Option<u32>) -> CallResult {
        let [address, operation, expected, timeout, ..] = call.arguments;
        let thread = self.thread(call.thread);
        if thread.call.is_woken {
            return SUCCESS;
        }
        let wait = match thread.state {
            ThreadState::Blocked(wait) => wait,
            _ if u32::from_le_bytes(call.thread.read_array(address)?) != expected as u32 => {
                return Err(Errno::EAGAIN);
            }
            _ => Wait::Futex { key: FutexKey::of(call, address), bits: bits.unwrap_or(u32::MAX) },
        };
        let mut timeout = read_timeout(call.thread, timeout, Fraction::Nanoseconds)?;
        if bits.is_some() {
            let uses_wall_clock = operation as i32 & libc::FUTEX_CLOCK_REALTIME != 0;
            let clock = if uses_wall_clock { libc::CLOCK_REALTIME } else { libc::CLOCK_MONOTONIC };
            timeout = as_absolute(timeout, clock);
        }
        self.block(call, wait, timeout, Err(Errno::ETIMEDOUT))
    }

    /// Wakes some waiters, and moves others to a second futex.
    fn requeue_waiters(&mut self, call: &Call, expected: Option<u32>) -> CallResult {
        let [address, _, wake_count, move_count, target, _] = call.arguments;
        let value = u32::from_le_bytes(call.thread.read_array(address)?);
        if expected.is_some_and(|expected| expected != value) {
            return Err(Errno::EAGAIN);
        }
        let (source, target) = (FutexKey::of(call, address), FutexKey::of(call, target));
        let mut count = self.wake_futex(source, u32::MAX, wake_count as u32 as usize);
        let keys = self.threads.values_mut().filter_map(|thread| match &mut thread.state {
            ThreadState::Blocked(Wait::Futex { key, .. }) if *key == source => Some(key),
            _ => None,
        });
        for key in keys.take(move_count as u32 as usize) {
            *key = target;
            count += 1;
        }
        Ok(Outcome::Return(count as i64))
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
