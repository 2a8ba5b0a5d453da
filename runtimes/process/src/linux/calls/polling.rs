//! Waits for several descriptors. The supervisor asks the real kernel, with a timeout of 0.

use std::cell::RefCell;
use std::fs;
use std::os::fd::OwnedFd;

use nix::errno::Errno;
use nix::poll::PollFlags;
use nix::sys::stat::FileStat;
use seedbed_linux::polling::{self, Selection};
use seedbed_linux::time::{Fraction, Timeout, split_time};
use syscalls::Sysno;

use super::time::read_timeout;
use super::{Call, CallResult, Outcome, SUCCESS};
use crate::linux::native::kernel;
use crate::linux::supervisor::Supervisor;
use crate::linux::thread::ThreadState;
use crate::linux::tracee::Tracee;

/// One call of `epoll_wait` returns at most this many events.
const EVENTS_MAX: usize = 4096;

/// The events among `wanted` that a descriptor has now, and its errors.
pub(super) fn readiness(descriptor: &OwnedFd, wanted: PollFlags) -> PollFlags {
    let errors = PollFlags::POLLERR | PollFlags::POLLHUP | PollFlags::POLLNVAL;
    PollFlags::from_bits_retain(kernel::events_of(descriptor)) & (wanted | errors)
}

impl Supervisor {
    pub(super) fn polling_call(&mut self, call: &Call) -> Option<CallResult> {
        let [_, _, third, fourth, fifth, _] = call.arguments;
        let nanoseconds = |address| read_timeout(call.thread, address, Fraction::Nanoseconds);
        Some(match call.name {
            Sysno::epoll_wait | Sysno::epoll_pwait => {
                self.epoll_wait(call, Timeout::from_milliseconds(fourth as i32))
            }
            Sysno::epoll_pwait2 => nanoseconds(fourth).and_then(|time| self.epoll_wait(call, time)),
            Sysno::poll => self.poll(call, Timeout::from_milliseconds(third as i32)),
            Sysno::ppoll => self.count_down(call, third, Fraction::Nanoseconds, Self::poll),
            Sysno::pselect6 => self.count_down(call, fifth, Fraction::Nanoseconds, Self::select),
            Sysno::select => self.count_down(call, fifth, Fraction::Microseconds, Self::select),
            Sysno::epoll_create | Sysno::epoll_create1 => Ok(Outcome::Pass),
            Sysno::epoll_ctl => self.pass_with_change(),
            _ => return None,
        })
    }

    fn epoll_wait(&mut self, call: &Call, timeout: Timeout) -> CallResult {
        let [descriptor, address, capacity, ..] = call.arguments;
        let capacity = usize::try_from(capacity as i32).or(Err(Errno::EINVAL))?;
        let epoll = self.open_file(call, descriptor)?;
        let mut events = kernel::take_events(&epoll.descriptor, capacity.min(EVENTS_MAX))?;
        if events.is_empty() {
            self.thread(call.thread).awaited_file = Some(epoll);
            return self.block(call, self.any_change(), timeout, SUCCESS);
        }
        if let Err(error) = self.sockets.correct(&epoll.descriptor, &mut events) {
            return self.fail_call(error);
        }
        let mut bytes = Vec::new();
        for event in &events {
            bytes.extend(event.events().bits().to_le_bytes());
            bytes.extend(event.data().to_le_bytes());
        }
        call.thread.write(address, &bytes)?;
        Ok(Outcome::Return(events.len() as i64))
    }

    /// Runs a call that replaces its timeout by the time that is left.
    fn count_down(
        &mut self,
        call: &Call,
        address: u64,
        unit: Fraction,
        handler: fn(&mut Self, &Call, Timeout) -> CallResult,
    ) -> CallResult {
        let timeout = read_timeout(call.thread, address, unit)?;
        let outcome = handler(self, call, timeout);
        let thread = &self.threads[&call.thread];
        let may_return = thread.may_have_signal || !matches!(outcome, Ok(Outcome::Block(_)));
        if may_return
            && let (Timeout::After(limit_ns), Some(deadline)) = (timeout, thread.call.deadline)
        {
            // The deadline includes the timer slack. Linux ignores a timeout in read-only memory.
            let left_ns = deadline.left_ns(&self.clock).min(limit_ns);
            let _ = call.thread.write_words(address, split_time(left_ns, unit));
        }
        outcome
    }

    fn events_of(&self, call: &Call, fd: i32) -> Option<i32> {
        let file = self.open_file(call, fd as u64).ok()?;
        if let Some(status) = self.sockets.status_of(&file.status) {
            return Some(status.events);
        }
        let events = kernel::events_of(&file.descriptor);
        (events != PollFlags::POLLNVAL.bits()).then_some(events.into())
    }

    fn poll(&mut self, call: &Call, timeout: Timeout) -> CallResult {
        let [address, length, ..] = call.arguments;
        match polling::poll(&call.thread, address, length as u32, |fd| self.events_of(call, fd)) {
            Ok(count) => self.return_or_block(call, count as i64, timeout),
            Err(error) => self.fail_call(error),
        }
    }

    fn select(&mut self, call: &Call, timeout: Timeout) -> CallResult {
        let selection =
            match Selection::new(&call.thread, call.arguments, |fd| self.events_of(call, fd)) {
                Ok(selection) => selection,
                Err(error) => return self.fail_call(error),
            };
        let outcome = self.return_or_block(call, selection.count as i64, timeout)?;
        if let Outcome::Return(_) = outcome {
            selection.store(&call.thread).or(Err(Errno::EFAULT))?;
        }
        Ok(outcome)
    }

    /// The files that a blocked thread reads or polls.
    pub(in crate::linux) fn awaited_files(&self, id: Tracee) -> Vec<FileStat> {
        let is_blocked = matches!(self.threads[&id].state, ThreadState::Blocked(_));
        let Some(call) = self.call_of(id).filter(|_| is_blocked) else { return Vec::new() };
        let [first, second, ..] = call.arguments;
        let numbers = RefCell::new(Vec::new());
        let note = |number: i32| {
            numbers.borrow_mut().push(number);
            Some(0)
        };
        match call.name {
            Sysno::poll | Sysno::ppoll => _ = polling::poll(&id, first, second as u32, note),
            Sysno::select | Sysno::pselect6 => _ = Selection::new(&id, call.arguments, note),
            Sysno::epoll_wait | Sysno::epoll_pwait | Sysno::epoll_pwait2 => {
                let details = fs::read_to_string(id.proc_file(&format!("fdinfo/{}", first as i32)));
                let member = |line: &str| {
                    line.strip_prefix("tfd:")?.split_whitespace().next()?.parse::<i32>().ok()
                };
                numbers.borrow_mut().extend(details.unwrap_or_default().lines().filter_map(member));
            }
            Sysno::read
            | Sysno::readv
            | Sysno::recvfrom
            | Sysno::recvmsg
            | Sysno::connect
            | Sysno::splice => _ = note(first as i32),
            _ => {}
        }
        let files =
            numbers.take().into_iter().flat_map(|number| self.current_file(call.process, number));
        files.map(|file| file.status).collect()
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
