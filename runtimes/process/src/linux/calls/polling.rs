//! Waits for several descriptors. The supervisor asks the real kernel, with a timeout of 0.

use std::os::fd::{AsFd, OwnedFd};

use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::epoll::{Epoll, EpollEvent};
use syscalls::Sysno;

use super::time::{Fraction, read_timeout};
use super::{Call, CallResult, Outcome, SUCCESS};
use crate::linux::clock::Timeout;
use crate::linux::supervisor::Supervisor;

/// One call of `epoll_wait` returns at most this many events.
const EVENTS_MAX: usize = 128;
/// A process has at most this many descriptors.
const DESCRIPTORS_MAX: usize = 4096;

/// The events among `wanted` that a descriptor has now, and its errors.
pub(super) fn readiness(descriptor: &OwnedFd, wanted: PollFlags) -> PollFlags {
    let mut entries = [PollFd::new(descriptor.as_fd(), wanted)];
    while poll(&mut entries, PollTimeout::ZERO) == Err(Errno::EINTR) {}
    entries[0].revents().unwrap_or(PollFlags::POLLERR)
}

fn milliseconds(argument: u64) -> Timeout {
    match u64::try_from(argument as i32) {
        Ok(count) => Timeout::After(count * 1_000_000),
        Err(_) => Timeout::Never,
    }
}

impl Supervisor {
    pub(super) fn polling_call(&mut self, call: &Call) -> Option<CallResult> {
        let [_, _, third, fourth, fifth, _] = call.arguments;
        let nanoseconds = |address| read_timeout(call.thread, address, Fraction::Nanoseconds);
        Some(match call.name {
            Sysno::epoll_wait | Sysno::epoll_pwait => self.epoll_wait(call, milliseconds(fourth)),
            Sysno::epoll_pwait2 => nanoseconds(fourth).and_then(|time| self.epoll_wait(call, time)),
            Sysno::poll => self.poll(call, milliseconds(third)),
            Sysno::ppoll => nanoseconds(third).and_then(|time| self.poll(call, time)),
            Sysno::pselect6 => nanoseconds(fifth).and_then(|time| self.select(call, time)),
            Sysno::select => read_timeout(call.thread, fifth, Fraction::Microseconds)
                .and_then(|time| self.select(call, time)),
            Sysno::epoll_create | Sysno::epoll_create1 => Ok(Outcome::Pass),
            Sysno::epoll_ctl => self.pass_with_change(),
            _ => return None,
        })
    }

    fn epoll_wait(&mut self, call: &Call, timeout: Timeout) -> CallResult {
        let [descriptor, address, capacity, ..] = call.arguments;
        let mut events = vec![EpollEvent::empty(); (capacity as u32 as usize).min(EVENTS_MAX)];
        let count = Epoll(self.borrow(call, descriptor)?).wait(&mut events, PollTimeout::ZERO)?;
        if count == 0 {
            return self.block(call, self.any_change(), timeout, SUCCESS);
        }
        let mut bytes = Vec::new();
        for event in &events[..count] {
            bytes.extend(event.events().bits().to_le_bytes());
            bytes.extend(event.data().to_le_bytes());
        }
        call.thread.write(address, &bytes)?;
        Ok(Outcome::Return(count as i64))
    }

    fn poll(&mut self, call: &Call, timeout: Timeout) -> CallResult {
        let [address, length, ..] = call.arguments;
        if length as u32 as usize > DESCRIPTORS_MAX {
            return Err(Errno::EINVAL);
        }
        // A `pollfd` has a descriptor of 32 bits, then wanted and found events of 16 bits each.
        let mut entries = vec![[0; 8]; length as u32 as usize];
        call.thread.read_into(address, entries.as_flattened_mut())?;
        let mut count = 0;
        for entry in &mut entries {
            let word = u64::from_le_bytes(*entry);
            let wanted = PollFlags::from_bits_truncate((word >> 32) as i16);
            let found = match self.borrow(call, word) {
                _ if (word as i32) < 0 => PollFlags::empty(),
                Ok(descriptor) => readiness(&descriptor, wanted),
                Err(_) => PollFlags::POLLNVAL,
            };
            entry[6..].copy_from_slice(&found.bits().to_le_bytes());
            if !found.is_empty() {
                count += 1;
            }
        }
        call.thread.write(address, entries.as_flattened())?;
        self.return_or_block(call, count, timeout)
    }

    fn select(&mut self, call: &Call, timeout: Timeout) -> CallResult {
        let [limit, readers, writers, urgent, ..] = call.arguments;
        let limit = (limit as u32 as usize).min(DESCRIPTORS_MAX);
        let kinds = [
            (readers, PollFlags::POLLIN | PollFlags::POLLHUP | PollFlags::POLLERR),
            (writers, PollFlags::POLLOUT | PollFlags::POLLERR),
            (urgent, PollFlags::POLLPRI),
        ];
        let mut count = 0;
        let mut results = Vec::new();
        for (address, wanted) in kinds.into_iter().filter(|(address, _)| *address != 0) {
            let asked = call.thread.read(address, limit.div_ceil(8))?;
            let mut found = vec![0; asked.len()];
            for number in 0..limit {
                let (byte, bit) = (number / 8, 1 << (number % 8));
                let is_asked = asked[byte] & bit != 0;
                if is_asked
                    && readiness(&self.borrow(call, number as u64)?, wanted).intersects(wanted)
                {
                    found[byte] |= bit;
                    count += 1;
                }
            }
            results.push((address, found));
        }

        let outcome = self.return_or_block(call, count, timeout)?;
        // A blocked call reads the sets again later.
        if let Outcome::Return(_) = outcome {
            for (address, found) in results {
                call.thread.write(address, &found)?;
            }
        }
        Ok(outcome)
    }

    fn return_or_block(&mut self, call: &Call, count: i64, timeout: Timeout) -> CallResult {
        match count {
            0 => self.block(call, self.any_change(), timeout, SUCCESS),
            _ => Ok(Outcome::Return(count)),
        }
    }

    /// Passes a call that may make a descriptor ready, so that blocked calls look again.
    pub(super) fn pass_with_change(&mut self) -> CallResult {
        self.epoch += 1;
        Ok(Outcome::Pass)
    }
}
