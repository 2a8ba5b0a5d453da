//! Signals. A program gets them from itself, and SIGTERM from a graceful stop.
//!
//! A handler runs on its thread when a call returns, or when the thread is about to wait again.

use std::collections::BTreeMap;

use libc::{EINTR, EINVAL, ESRCH};
use seedbed_linux::exits::ExitReason;
use seedbed_linux::machine::USER_ID;
use seedbed_linux::signals::{IGNORED_BY_DEFAULT, STOPPING, bit};

use super::waiting::read_timeout;
use super::{CallResult, Errno};
use crate::linux::ending::Ending;
use crate::linux::native::memory::Word;
use crate::linux::native::signals::{SignalAction, SignalInfo};
use crate::linux::process::Process;
use crate::linux::thread::{Thread, Wait};

const SIGNAL_MAX: i32 = 64;
/// From this number on, a signal can be pending several times.
const FIRST_REAL_TIME: i32 = 32;
const UNBLOCKABLE: u64 = bit(libc::SIGKILL) | bit(libc::SIGSTOP);

struct PendingSignal {
    signal: i32,
    sender: i32,
    /// The id of the receiver. `None` for the whole process.
    thread: Option<i32>,
}

impl PendingSignal {
    fn is_for(&self, thread: &Thread) -> bool {
        self.thread.is_none_or(|id| id == thread.id())
    }

    fn info(&self) -> SignalInfo {
        let code = if self.thread.is_some() { libc::SI_TKILL } else { libc::SI_USER };
        let mut info = [0; 32];
        info[..6].copy_from_slice(&[self.signal, 0, code, 0, self.sender, USER_ID as i32]);
        info
    }
}

/// The signals of one process.
pub(crate) struct Signals {
    actions: BTreeMap<i32, SignalAction>,
    /// Invariant: sorted by signal, which is the order of delivery.
    pending: Vec<PendingSignal>,
}

impl Signals {
    /// Rust ignores SIGPIPE before `main` begins.
    pub(crate) fn new() -> Signals {
        Signals { actions: [(libc::SIGPIPE, SignalAction::IGNORE)].into(), pending: Vec::new() }
    }

    fn action(&self, signal: i32) -> SignalAction {
        self.actions.get(&signal).copied().unwrap_or_default()
    }

    fn ignores(&self, signal: i32) -> bool {
        let action = self.action(signal);
        action.ignores() || (action.is_default() && IGNORED_BY_DEFAULT & bit(signal) != 0)
    }

    fn pending_for(&self, thread: &Thread) -> impl Iterator<Item = i32> {
        self.pending.iter().filter(|pending| pending.is_for(thread)).map(|pending| pending.signal)
    }
}

pub(super) fn dispatch(
    thread: &'static Thread,
    number: i64,
    all: &[Word; 6],
) -> Option<CallResult> {
    let [first, second, third, ..] = *all;
    let process = thread.process;
    Some(match number {
        libc::SYS_rt_sigaction => set_action(process, first.int(), second, third),
        libc::SYS_rt_sigprocmask => set_mask(thread, first.int(), second, third),
        libc::SYS_rt_sigpending => {
            let signals = process.signals.borrow();
            let pending = signals.pending_for(thread).fold(0, |set, signal| set | bit(signal));
            first.write(pending & thread.blocked_signals.get()).map(|()| 0)
        }
        libc::SYS_rt_sigsuspend => first.read().and_then(|mask| suspend(thread, mask)),
        libc::SYS_rt_sigtimedwait => wait_for_signal(thread, first, second, third),
        // The process is the only one on its host, and it leads its group.
        libc::SYS_kill if [0, process.id(), -process.id()].contains(&first.int()) => {
            send(process, None, second.int())
        }
        libc::SYS_tgkill if first.int() == process.id() => {
            let receiver = process.find_thread(|other| other.id() == second.int());
            receiver.ok_or(Errno(ESRCH)).and_then(|_| send(process, receiver, third.int()))
        }
        libc::SYS_kill | libc::SYS_tgkill => Err(Errno(ESRCH)),
        _ => return None,
    })
}

fn set_action(process: &Process, signal: i32, new: Word, old: Word) -> CallResult {
    let new: Option<SignalAction> = new.read_optional();
    if !(1..=SIGNAL_MAX).contains(&signal) || (new.is_some() && UNBLOCKABLE & bit(signal) != 0) {
        return Err(Errno(EINVAL));
    }
    let mut signals = process.signals.borrow_mut();
    old.write_optional(signals.action(signal));
    let Some(new) = new else { return Ok(0) };
    signals.actions.insert(signal, new);
    if signals.ignores(signal) {
        signals.pending.retain(|pending| pending.signal != signal);
    }
    Ok(0)
}

fn set_mask(thread: &Thread, how: i32, new: Word, old: Word) -> CallResult {
    let before = thread.blocked_signals.get();
    let after = match (new.read_optional::<u64>(), how) {
        (None, _) => before,
        (Some(set), libc::SIG_BLOCK) => before | set,
        (Some(set), libc::SIG_UNBLOCK) => before & !set,
        (Some(set), libc::SIG_SETMASK) => set,
        _ => return Err(Errno(EINVAL)),
    };
    thread.blocked_signals.set(after & !UNBLOCKABLE);
    old.write_optional(before);
    Ok(0)
}

pub(super) fn send(process: &Process, receiver: Option<&Thread>, signal: i32) -> CallResult {
    match signal {
        0 => {}
        1..=SIGNAL_MAX => {
            let thread = receiver.map(Thread::id);
            enqueue(process, PendingSignal { signal, sender: process.id(), thread });
        }
        _ => return Err(Errno(EINVAL)),
    }
    Ok(0)
}

/// Simulates `pthread_kill`, and returns its error code or 0.
pub(crate) fn send_to_handle(thread: &Thread, handle: usize, signal: i32) -> i32 {
    // A thread that has ended but is not joined ignores the signal.
    let Some(receiver) = thread.process.find_thread(|other| other.handle.get() == handle) else {
        return 0;
    };
    let result = send(thread.process, Some(receiver), signal);
    deliver(thread);
    result.err().map_or(0, |Errno(code)| code)
}

/// Sends SIGTERM from the host's first process.
pub(crate) fn terminate(process: &Process) {
    enqueue(process, PendingSignal { signal: libc::SIGTERM, sender: 1, thread: None });
}

fn enqueue(process: &Process, new: PendingSignal) {
    // Like Linux, this prefers the main thread, which is the oldest.
    let accepts =
        |thread: &Thread| new.is_for(thread) && thread.blocked_signals.get() & bit(new.signal) == 0;
    match process.find_thread(accepts) {
        Some(_) if process.signals.borrow().ignores(new.signal) => return,
        Some(receiver) => receiver.interrupt(),
        None => process.wake_all(Wait::Signal),
    }
    let pending = &mut process.signals.borrow_mut().pending;
    let is_pending = pending.iter().any(|old| (old.signal, old.thread) == (new.signal, new.thread));
    if !is_pending || new.signal >= FIRST_REAL_TIME {
        pending.insert(pending.partition_point(|old| old.signal <= new.signal), new);
    }
}

fn take(thread: &Thread, wanted: u64) -> Option<PendingSignal> {
    let pending = &mut thread.process.signals.borrow_mut().pending;
    let place =
        pending.iter().position(|next| next.is_for(thread) && wanted & bit(next.signal) != 0)?;
    Some(pending.remove(place))
}

/// The action of the next signal that the thread must handle.
#[inline]
fn next_action(thread: &Thread) -> Option<SignalAction> {
    if has_pending(thread) { find_next_action(thread) } else { None }
}

#[cold]
fn find_next_action(thread: &Thread) -> Option<SignalAction> {
    let signals = thread.process.signals.borrow();
    let is_due = |signal: &i32| {
        thread.blocked_signals.get() & bit(*signal) == 0 && !signals.ignores(*signal)
    };
    signals.pending_for(thread).find(is_due).map(|signal| signals.action(signal))
}

/// Fails if a signal interrupts a call that Linux never restarts, such as a sleep or a poll.
#[inline]
pub(super) fn check(thread: &Thread) -> CallResult<()> {
    if next_action(thread).is_some() { Err(Errno(EINTR)) } else { Ok(()) }
}

/// Like [`check`], for a call that continues after a handler with `SA_RESTART`.
pub(super) fn check_restartable(thread: &Thread) -> CallResult<()> {
    match next_action(thread) {
        Some(action) if action.flags as i32 & libc::SA_RESTART == 0 => Err(Errno(EINTR)),
        _ => Ok(()),
    }
}

/// Handles all signals that the running thread does not block. Returns whether there were any.
#[inline]
pub(crate) fn deliver(thread: &Thread) -> bool {
    has_pending(thread) && deliver_pending(thread)
}

/// Whether any thread of the process has a signal to handle, now or later.
#[inline]
pub(super) fn has_pending(thread: &Thread) -> bool {
    !thread.process.signals.borrow().pending.is_empty()
}

#[cold]
fn deliver_pending(thread: &Thread) -> bool {
    let mut has_delivered = false;
    while let Some(pending) = take(thread, !thread.blocked_signals.get()) {
        handle(thread, &pending);
        has_delivered = true;
    }
    has_delivered
}

fn handle(thread: &Thread, pending: &PendingSignal) {
    let (process, signal) = (thread.process, pending.signal);
    if process.signals.borrow().ignores(signal) {
        return;
    }
    let action = process.signals.borrow().action(signal);
    if action.is_default() {
        thread.end_process(match signal {
            libc::SIGABRT => Ending::fault(signal, "a thread has aborted"),
            _ if STOPPING & bit(signal) != 0 => Ending::not_simulated("a signal that stops it"),
            _ => Ending::exit(ExitReason::of_signal(signal)),
        });
    }
    if action.flags as i32 & libc::SA_RESETHAND != 0 {
        process.signals.borrow_mut().actions.remove(&signal);
    }
    let own = if action.flags as i32 & libc::SA_NODEFER == 0 { bit(signal) } else { 0 };
    let before = thread.blocked_signals.get();
    thread.blocked_signals.set((before | action.mask | own) & !UNBLOCKABLE);
    action.run_handler(signal, pending.info());
    thread.blocked_signals.set(before);
}

pub(super) fn pause(thread: &Thread) -> CallResult {
    suspend(thread, thread.blocked_signals.get())
}

/// Waits with another mask until a handler has run.
fn suspend(thread: &Thread, mask: u64) -> CallResult {
    let before = thread.blocked_signals.replace(mask & !UNBLOCKABLE);
    while next_action(thread).is_none() {
        thread.wait_for(Wait::Signal, None);
    }
    deliver(thread);
    thread.blocked_signals.set(before);
    Err(Errno(EINTR))
}

fn wait_for_signal(thread: &Thread, set: Word, info: Word, timeout: Word) -> CallResult {
    let (process, wanted) = (thread.process, set.read::<u64>()? & !UNBLOCKABLE);
    let deadline = read_timeout(timeout)?.deadline(process);
    thread.count_poll();
    loop {
        if let Some(pending) = take(thread, wanted) {
            info.write_optional(pending.info());
            return Ok(pending.signal as usize);
        }
        check(thread)?;
        if deadline.is_some_and(|deadline| deadline.is_due(process)) {
            return Err(Errno(libc::EAGAIN));
        }
        thread.wait_until(Wait::Signal, deadline);
    }
}
