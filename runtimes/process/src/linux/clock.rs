//! The virtual clocks of a host.

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::Ordering::Relaxed;

use nix::libc;
use seedbed_linux::machine::UPTIME_AT_START_NS;
pub(super) use seedbed_linux::machine::{SECOND_NS, WALL_CLOCK_AT_START_S};

use super::native::clock_page::{self, ClockPage};
use super::sandbox::CLOCK_FILE;
use super::tracee::Tracee;

const WALL_CLOCKS: [i32; 2] = [libc::CLOCK_REALTIME, libc::CLOCK_REALTIME_COARSE];
const MONOTONIC_CLOCKS: [i32; 4] = [
    libc::CLOCK_MONOTONIC,
    libc::CLOCK_MONOTONIC_RAW,
    libc::CLOCK_MONOTONIC_COARSE,
    libc::CLOCK_BOOTTIME,
];

/// Linux's id for the CPU clock of a process. The ids of all CPU clocks are negative.
pub(super) fn process_clock(process: Tracee) -> i32 {
    !process.0.as_raw() << 3 | 0b010
}

/// The same for one thread.
pub(super) fn thread_clock(thread: Tracee) -> i32 {
    process_clock(thread) | 0b100
}

/// The limit that a program sets for a wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Timeout {
    Never,
    /// A number of nanoseconds.
    After(u64),
    /// A reading of the clock with this id.
    At {
        clock: i32,
        time_ns: u64,
    },
}

/// The time at which a wait ends. A step of the wall clock moves a deadline on that clock.
#[derive(Clone, Copy, Debug)]
pub(super) struct Deadline {
    clock: i32,
    time_ns: u64,
}

impl Deadline {
    pub(super) fn later_by(self, time_ns: u64) -> Deadline {
        Deadline { time_ns: self.time_ns.saturating_add(time_ns), ..self }
    }
}

/// Time passes during a step only through system calls and reads of a clock.
#[derive(Debug)]
pub(super) struct Clock {
    page: &'static ClockPage,
    /// The time that the turns of each thread and process have taken, by the id of its clock.
    cpu_times_ns: BTreeMap<i32, u64>,
}

impl Clock {
    pub(super) fn new() -> io::Result<Clock> {
        let page = clock_page::create(CLOCK_FILE)?;
        for id in MONOTONIC_CLOCKS {
            page.offsets_ns[id as usize].store(UPTIME_AT_START_NS, Relaxed);
        }
        Ok(Clock { page, cpu_times_ns: BTreeMap::new() })
    }

    /// The time on the kernel's monotonic clock of this host.
    pub(super) fn now(&self) -> u64 {
        self.page.now_ns.load(Relaxed)
    }

    /// Adopts the kernel's readings. If those are slow or frozen, this clock may be a little ahead.
    /// It then waits for them, because it must never go back.
    pub(super) fn synchronize(&self, monotonic_ns: u64, wall_ns: i64) {
        self.page.now_ns.fetch_max(monotonic_ns, Relaxed);
        let wall_ns = (WALL_CLOCK_AT_START_S * SECOND_NS).saturating_add_signed(wall_ns);
        for id in WALL_CLOCKS {
            self.page.offsets_ns[id as usize].store(wall_ns.saturating_sub(monotonic_ns), Relaxed);
        }
    }

    pub(super) fn advance(&mut self, time_ns: u64) {
        self.page.now_ns.fetch_add(time_ns, Relaxed);
    }

    /// Adds to the CPU time of a thread and its process.
    pub(super) fn charge(&mut self, thread: Tracee, process: Tracee, time_ns: u64) {
        for id in [thread_clock(thread), process_clock(process)] {
            *self.cpu_times_ns.entry(id).or_default() += time_ns;
        }
    }

    /// Lets programs read a clock this often without a stop.
    pub(super) fn allow_reads(&self, count: u64) {
        self.page.free_reads.store(count, Relaxed);
    }

    /// Reads the clock with this id. An id from a program must pass `resolve_clock` first.
    pub(super) fn read(&self, id: i32) -> u64 {
        let offset = usize::try_from(id).ok().and_then(|index| self.page.offsets_ns.get(index));
        match offset.map(|offset| offset.load(Relaxed)) {
            None | Some(0) => self.cpu_times_ns.get(&id).copied().unwrap_or(0),
            Some(offset) => self.now().saturating_add(offset),
        }
    }

    /// The deadline of a wait that begins now. `None` if it has no limit.
    pub(super) fn deadline(&self, timeout: Timeout) -> Option<Deadline> {
        match timeout {
            Timeout::Never => None,
            Timeout::After(time_ns) => {
                let clock = libc::CLOCK_MONOTONIC;
                Some(Deadline { clock, time_ns: self.read(clock) }.later_by(time_ns))
            }
            Timeout::At { clock, time_ns } => Some(Deadline { clock, time_ns }),
        }
    }

    /// The limit of a sleep or timer. A step of the wall clock moves only an absolute one.
    pub(super) fn timeout_on(&self, clock: i32, time_ns: u64, is_absolute: bool) -> Timeout {
        if is_absolute {
            Timeout::At { clock, time_ns }
        } else if clock < 0 {
            Timeout::At { clock, time_ns: self.read(clock).saturating_add(time_ns) }
        } else {
            Timeout::After(time_ns)
        }
    }

    /// The idle time after which a deadline is due. `None` for a CPU clock, which then stops.
    pub(super) fn delay_until(&self, deadline: Deadline) -> Option<u64> {
        Some(self.until(deadline)).filter(|left_ns| *left_ns == 0 || deadline.clock >= 0)
    }

    /// The time since a deadline. `None` if it lies in the future.
    pub(super) fn since(&self, deadline: Deadline) -> Option<u64> {
        self.read(deadline.clock).checked_sub(deadline.time_ns)
    }

    /// The time that is left until a deadline.
    pub(super) fn until(&self, deadline: Deadline) -> u64 {
        deadline.time_ns.saturating_sub(self.read(deadline.clock))
    }
}
