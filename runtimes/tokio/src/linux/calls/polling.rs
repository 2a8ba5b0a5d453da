//! Readiness: `epoll`, `poll`, `select`, and the counters and timers that exist to be polled.

use std::collections::VecDeque;

use libc::{EPOLLET, EPOLLIN, EPOLLONESHOT, EPOLLOUT, epoll_event};
use seedbed_linux::polling::{self, ALWAYS_REPORTED, Selection};
use seedbed_linux::time::{Deadline, Timeout, TimerChange, TimerSchedule};
use seedbed_sim::VecMap;

use super::io::{DescriptionId, Io, Object};
use super::waiting::{read_timeout, timespec_of};
use super::{CallResult, Errno, fail_call, not_simulated, signals};
use crate::linux::native::memory::{HostedMemory, Word};
use crate::linux::process::Process;
use crate::linux::thread::{Thread, Wait};

#[inline(always)]
pub(super) fn dispatch(
    thread: &'static Thread,
    number: i64,
    all: &[Word; 6],
) -> Option<CallResult> {
    let [first, second, third, fourth, fifth, _] = *all;
    let process = thread.process;
    Some(match number {
        libc::SYS_epoll_pwait | libc::SYS_epoll_pwait2 if !fifth.is_null() => {
            not_simulated("`epoll_pwait` with a signal mask")
        }
        libc::SYS_ppoll if !fourth.is_null() => not_simulated("`ppoll` with a signal mask"),
        libc::SYS_epoll_pwait => wait(thread, first, second, third, milliseconds(fourth)),
        libc::SYS_epoll_pwait2 => {
            read_timeout(fourth).and_then(|timeout| wait(thread, first, second, third, timeout))
        }
        libc::SYS_epoll_ctl => change_interest(process, first.int(), second.int(), third, fourth),
        libc::SYS_pselect6 => select(thread, all),
        libc::SYS_epoll_create1 if first.int() & !libc::EPOLL_CLOEXEC != 0 => {
            Err(Errno(libc::EINVAL))
        }
        libc::SYS_epoll_create1 => {
            let id = process.open(Object::Epoll, false);
            process.io.borrow_mut().epolls.insert(id, Epoll::default());
            Ok(id.descriptor())
        }
        // This is `pause` on aarch64.
        libc::SYS_ppoll if second.size() == 0 && third.is_null() => signals::pause(thread),
        libc::SYS_ppoll => {
            read_timeout(third).and_then(|timeout| poll(thread, first, second.size(), timeout))
        }
        libc::SYS_eventfd2 => {
            let is_semaphore = second.int() & libc::EFD_SEMAPHORE != 0;
            let counter = EventCounter { count: (first.size() as u32).into(), is_semaphore };
            let is_nonblocking = second.int() & libc::EFD_NONBLOCK != 0;
            Ok(process.open(Object::Counter(counter), is_nonblocking).descriptor())
        }
        libc::SYS_timerfd_create => create_timer(process, first.int(), second.int()),
        libc::SYS_timerfd_settime => TimerChange::of_descriptor(all.map(|word| word.size() as u64))
            .or_else(fail_call)
            .and_then(|change| change_timer(process, first.int(), change)),
        libc::SYS_timerfd_gettime => {
            change_timer(process, first.int(), TimerChange::reading(second.size() as u64))
        }
        _ => return None,
    })
}

pub(super) fn milliseconds(argument: Word) -> Timeout {
    Timeout::from_milliseconds(argument.int())
}

/// An epoll instance tells the duplicates of a descriptor apart.
#[derive(Clone, Copy)]
struct Watched {
    id: DescriptionId,
    fd: i32,
}

struct Interest {
    /// 0 after a one-shot interest has fired.
    events: i32,
    token: u64,
    is_queued: bool,
}

#[derive(Default)]
pub(super) struct Epoll {
    /// The interests in each description, by descriptor.
    interests: VecMap<DescriptionId, VecMap<i32, Interest>>,
    /// The descriptors that may be ready. An entry may outlive its interest.
    queue: VecDeque<Watched>,
    /// The calls of `epoll_wait` in progress. They keep the instance open.
    pub(super) waiters: u32,
    /// Whether only `waiters` keep it open.
    pub(super) is_closed: bool,
}

impl Epoll {
    #[inline(always)]
    pub(super) fn enqueue(&mut self, id: DescriptionId) {
        let Some(duplicates) = self.interests.get_mut(&id) else { return };
        for (&fd, interest) in duplicates {
            if !std::mem::replace(&mut interest.is_queued, true) {
                self.queue.push_back(Watched { id, fd });
            }
        }
    }

    pub(super) fn forget(&mut self, id: DescriptionId) {
        self.interests.remove(&id);
    }

    /// Takes the event of a queued descriptor whose state is `ready`.
    #[inline]
    fn take_event(&mut self, watched: Watched, ready: i32) -> Option<epoll_event> {
        let interest = self.interests.get_mut(&watched.id)?.get_mut(&watched.fd);
        let interest = interest.filter(|interest| interest.is_queued)?;
        interest.is_queued = false;
        let events = ready & (interest.events | ALWAYS_REPORTED);
        if events == 0 || interest.events == 0 {
            return None;
        }
        if interest.events & EPOLLONESHOT != 0 {
            interest.events = 0;
        } else if interest.events & EPOLLET == 0 {
            interest.is_queued = true;
            self.queue.push_back(watched);
        }
        Some(epoll_event { events: events as u32, u64: interest.token })
    }
}

/// The state of an `eventfd`.
pub(super) struct EventCounter {
    count: u64,
    is_semaphore: bool,
}

/// The state of a `timerfd`.
pub(super) struct Timer {
    schedule: TimerSchedule,
    expirations: u64,
}

impl Io {
    /// The events of `epoll`. Those of `poll` have the same values.
    #[inline(always)]
    fn readiness(&self, id: DescriptionId) -> i32 {
        let readable_if = |is_readable: bool| if is_readable { EPOLLIN } else { 0 };
        let Some(description) = self.descriptions.get(&id) else { return 0 };
        match &description.object {
            Object::Socket(handle) => self.socket_table.events(&self.sockets, *handle),
            Object::Pipe(end) => self.pipe_readiness(end),
            Object::Counter(counter) => EPOLLOUT | readable_if(counter.count > 0),
            Object::Timer => readable_if(self.timers[&id].expirations > 0),
            Object::Epoll => readable_if(!self.epolls[&id].queue.is_empty()),
            Object::Console(_) => EPOLLOUT,
            Object::File(_) | Object::Null | Object::Zero | Object::Random => EPOLLIN | EPOLLOUT,
        }
    }

    #[inline(always)]
    fn epoll(&mut self, id: DescriptionId) -> CallResult<&mut Epoll> {
        self.epolls.get_mut(&id).ok_or(Errno(libc::EINVAL))
    }

    /// Writes up to `capacity` events, and returns their number.
    #[inline(always)]
    fn take_events(&mut self, id: DescriptionId, out: Word, capacity: usize) -> CallResult {
        self.collect_socket_changes();
        let mut count = 0;
        for _ in 0..self.epoll(id)?.queue.len() {
            if count == capacity {
                break;
            }
            let watched = self.epoll(id)?.queue.pop_front().expect("counted above");
            let ready = self.readiness(watched.id);
            if let Some(event) = self.epoll(id)?.take_event(watched, ready) {
                out.item::<epoll_event>(count).write(event)?;
                count += 1;
            }
        }
        Ok(count)
    }

    /// Reads an `eventfd` or a `timerfd`.
    pub(super) fn read_count(&mut self, id: DescriptionId, buffer: &mut [u8]) -> CallResult {
        let buffer: &mut [u8; 8] = buffer.first_chunk_mut().ok_or(Errno(libc::EINVAL))?;
        let taken = if let Object::Counter(counter) = self.object(id)? {
            let taken = if counter.is_semaphore { counter.count.min(1) } else { counter.count };
            counter.count -= taken;
            taken
        } else {
            self.timers.get_mut(&id).map_or(0, |timer| std::mem::take(&mut timer.expirations))
        };
        if taken == 0 {
            return Err(Errno(libc::EAGAIN));
        }
        *buffer = taken.to_ne_bytes();
        Ok(buffer.len())
    }

    pub(super) fn add_to_counter(&mut self, id: DescriptionId, bytes: &[u8]) -> CallResult {
        let bytes: &[u8; 8] = bytes.first_chunk().ok_or(Errno(libc::EINVAL))?;
        if let Object::Counter(counter) = self.object(id)? {
            counter.count = counter.count.saturating_add(u64::from_ne_bytes(*bytes));
        }
        self.signal(id);
        Ok(bytes.len())
    }

    #[inline]
    pub(crate) fn timer_deadlines(&self) -> impl Iterator<Item = Deadline> {
        self.timers.values().filter_map(|timer| timer.schedule.deadline())
    }

    #[inline]
    pub(crate) fn fire_timers(&mut self, process: &Process) {
        if !self.timers.is_empty() {
            self.expire_timers(process);
        }
    }

    fn expire_timers(&mut self, process: &Process) {
        let mut fired = Vec::new();
        for (id, timer) in &mut self.timers {
            let Some(count) = timer.schedule.expire(process) else { continue };
            timer.expirations += count;
            fired.push(*id);
        }
        for id in fired {
            self.signal(id);
        }
    }
}

fn change_interest(
    process: &Process,
    epoll: i32,
    operation: i32,
    fd: Word,
    event: Word,
) -> CallResult {
    let (epoll, fd) = (process.find(epoll)?, fd.int());
    let watched = Watched { id: process.find(fd)?, fd };
    let mut io = process.io.borrow_mut();
    match io.object(watched.id)? {
        Object::File(_) | Object::Null | Object::Zero => return Err(Errno(libc::EPERM)),
        Object::Epoll if watched.id == epoll => return Err(Errno(libc::EINVAL)),
        Object::Epoll => not_simulated("an epoll instance within another"),
        _ => {}
    }
    let interests = io.epoll(epoll)?.interests.entry(watched.id).or_default();
    match (operation, interests.contains_key(&fd)) {
        (libc::EPOLL_CTL_ADD, true) => return Err(Errno(libc::EEXIST)),
        (libc::EPOLL_CTL_MOD | libc::EPOLL_CTL_DEL, false) => return Err(Errno(libc::ENOENT)),
        (libc::EPOLL_CTL_DEL, true) => drop(interests.remove(&fd)),
        (libc::EPOLL_CTL_ADD | libc::EPOLL_CTL_MOD, _) => {
            let event: epoll_event = event.read()?;
            let events = event.events as i32 | ALWAYS_REPORTED;
            interests.insert(fd, Interest { events, token: event.u64, is_queued: false });
            io.signal(watched.id);
        }
        _ => return Err(Errno(libc::EINVAL)),
    }
    Ok(0)
}

/// Calls `look` after each change of a descriptor, until it finds something or the time is up.
#[inline(always)]
fn until_ready(
    thread: &Thread,
    timeout: Timeout,
    mut look: impl FnMut() -> CallResult,
) -> CallResult {
    let deadline = timeout.deadline(thread.process);
    // An event loop passes here in each turn, so this also catches one that is always ready.
    thread.count_poll();
    loop {
        let count = look()?;
        if count > 0 || deadline.is_some_and(|deadline| deadline.is_due(thread.process)) {
            return Ok(count);
        }
        signals::check(thread)?;
        thread.wait_until(Wait::Io, deadline);
    }
}

/// An idle runtime calls this with the time until its next timer, so the simulation needs no tick.
#[inline(always)]
pub(super) fn wait(
    thread: &Thread,
    epoll: Word,
    out: Word,
    capacity: Word,
    timeout: Timeout,
) -> CallResult {
    let id = thread.process.find(epoll.int())?;
    let capacity = usize::try_from(capacity.int()).ok().filter(|capacity| *capacity > 0);
    let capacity = capacity.ok_or(Errno(libc::EINVAL))?;
    // This does the work of `Process::keeping_open` without its searches.
    thread.process.io.borrow_mut().epoll(id)?.waiters += 1;
    let result = until_ready(
        thread,
        timeout,
        #[inline(always)]
        || thread.process.io.borrow_mut().take_events(id, out, capacity),
    );
    let mut io = thread.process.io.borrow_mut();
    let epoll = io.epoll(id)?;
    epoll.waiters -= 1;
    if epoll.is_closed {
        io.remove(id);
    }
    result
}

pub(super) fn poll(thread: &Thread, entries: Word, count: usize, timeout: Timeout) -> CallResult {
    until_ready(thread, timeout, || {
        let events_of = |fd| events_of(thread.process, fd);
        polling::poll(&HostedMemory, entries.size() as u64, count as u32, events_of)
            .or_else(fail_call)
    })
}

fn events_of(process: &Process, fd: i32) -> Option<i32> {
    let id = process.find(fd).ok()?;
    Some(process.io.borrow().readiness(id))
}

/// Handles `pselect6`, which the C library also uses for `select`.
fn select(thread: &Thread, all: &[Word; 6]) -> CallResult {
    let (process, [.., time, mask]) = (thread.process, *all);
    if mask.read_optional::<usize>().is_some_and(|pointer| pointer != 0) {
        not_simulated("`pselect` with a signal mask");
    }
    let (start, timeout) = (process.now(), read_timeout(time)?);
    let arguments = all.map(|word| word.size() as u64);
    let mut selection = Selection::default();
    let result = until_ready(thread, timeout, || {
        match Selection::new(&HostedMemory, arguments, |fd| events_of(process, fd)) {
            Ok(found) => selection = found,
            Err(error) => return fail_call(error),
        }
        Ok(selection.count)
    });
    if let Timeout::After(timeout @ 1..) = timeout {
        time.write(timespec_of(timeout.saturating_sub(process.now() - start)))?;
    }
    let count = result?;
    selection.store(&HostedMemory).and(Ok(count)).or_else(fail_call)
}

fn create_timer(process: &'static Process, clock: i32, flags: i32) -> CallResult {
    let schedule = TimerSchedule::of_descriptor(clock, flags).or_else(fail_call)?;
    let id = process.open(Object::Timer, flags & libc::TFD_NONBLOCK != 0);
    process.io.borrow_mut().timers.insert(id, Timer { schedule, expirations: 0 });
    Ok(id.descriptor())
}

fn change_timer(process: &Process, fd: i32, change: TimerChange) -> CallResult {
    let id = process.find(fd)?;
    let mut io = process.io.borrow_mut();
    let timer = io.timers.get_mut(&id).ok_or(Errno(libc::EINVAL))?;
    timer.schedule.change(&HostedMemory, process, change).or_else(fail_call)?;
    if change.new != 0 {
        timer.expirations = 0;
    }
    io.fire_timers(process);
    Ok(0)
}
