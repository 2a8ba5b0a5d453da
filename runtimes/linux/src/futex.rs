//! The meaning of a `futex` call. Each runtime keeps its own waiters.

use crate::errno::{CallError, CallResult};
use crate::memory::CallerMemory;
use crate::time::{Deadline, Fraction, Timeout};

/// The bit set that matches every waiter.
pub const ALL_BITS: u32 = u32::MAX;

/// A valid operation on the word that the first argument points to.
#[derive(Clone, Copy, Debug)]
pub enum FutexCall {
    /// Waits for a wake-up, or fails with `ETIMEDOUT`.
    Wait {
        /// The call fails with `EAGAIN` unless the word has this value.
        expected: u32,
        /// A wake-up must have one of these bits.
        bits: u32,
        /// The limit of the wait.
        timeout: Timeout,
    },
    /// Wakes waiters, and returns their number.
    Wake {
        /// The maximum number of waiters.
        count: u32,
        /// A waiter must have one of these bits.
        bits: u32,
    },
    /// Wakes some waiters, moves others to a second word, and returns the sum.
    Requeue {
        /// The maximum number of waiters to wake.
        wake_count: u32,
        /// The maximum number of waiters to move.
        move_count: u32,
        /// The address of the second word.
        target: u64,
    },
    /// Takes a lock with priority inheritance, whose word has the id of its owner. Without a
    /// timeout, it fails with `EAGAIN` instead of waiting.
    Lock(Option<Timeout>),
    /// Passes such a lock to a waiter.
    Unlock,
}

impl FutexCall {
    /// Checks the arguments of the call.
    pub fn decode(memory: &dyn CallerMemory, arguments: [u64; 6]) -> CallResult<FutexCall> {
        let [address, operation, value, fourth, target, last] = arguments;
        let command = operation as i32 & libc::FUTEX_CMD_MASK;
        let uses_wall_clock = operation as i32 & libc::FUTEX_CLOCK_REALTIME != 0;
        let has_bits = matches!(command, libc::FUTEX_WAIT_BITSET | libc::FUTEX_WAKE_BITSET);
        let bits = if has_bits { last as u32 } else { ALL_BITS };
        let fail = |code| Err(CallError::Errno(code));
        let call = match command {
            _ if !address.is_multiple_of(4) || bits == 0 => return fail(libc::EINVAL),
            libc::FUTEX_WAIT | libc::FUTEX_WAIT_BITSET => {
                let clock =
                    if uses_wall_clock { libc::CLOCK_REALTIME } else { libc::CLOCK_MONOTONIC };
                let timeout = match Timeout::read(memory, fourth, Fraction::Nanoseconds)? {
                    Timeout::After(time_ns) if has_bits => Timeout::At(Deadline { clock, time_ns }),
                    timeout => timeout,
                };
                FutexCall::Wait { expected: value as u32, bits, timeout }
            }
            // Linux compares the count only after the first wake-up.
            libc::FUTEX_WAKE | libc::FUTEX_WAKE_BITSET => {
                FutexCall::Wake { count: (value as i32).max(1) as u32, bits }
            }
            libc::FUTEX_REQUEUE | libc::FUTEX_CMP_REQUEUE => {
                if (value as i32) < 0 || (fourth as i32) < 0 || !target.is_multiple_of(4) {
                    return fail(libc::EINVAL);
                }
                if command == libc::FUTEX_CMP_REQUEUE && memory.read_int(address)? != last as i32 {
                    return fail(libc::EAGAIN);
                }
                FutexCall::Requeue { wake_count: value as u32, move_count: fourth as u32, target }
            }
            libc::FUTEX_LOCK_PI => {
                FutexCall::Lock(Some(match Timeout::read(memory, fourth, Fraction::Nanoseconds)? {
                    Timeout::After(time_ns) => {
                        Timeout::At(Deadline { clock: libc::CLOCK_REALTIME, time_ns })
                    }
                    never => never,
                }))
            }
            libc::FUTEX_TRYLOCK_PI => FutexCall::Lock(None),
            libc::FUTEX_UNLOCK_PI => FutexCall::Unlock,
            other => return Err(CallError::NotSimulated(format!("futex operation {other}"))),
        };
        if uses_wall_clock && command != libc::FUTEX_WAIT_BITSET {
            return fail(libc::ENOSYS);
        }
        Ok(call)
    }
}
