//! Watches a running thread that reaches no stop.
//!
//! The watchdog looks at real CPU time, which differs between runs. It must therefore leave no
//! trace. It either parks a spinning thread in a repeatable state, or ends the run as unknown.

use std::fs;
use std::time::Duration;

use nix::sys::ptrace;
use procfs_core::FromRead;
use procfs_core::process::{MMapPath, Stat};
use syscalls::Sysno;

use super::native::kernel;
use super::spin::{self, Analysis};
use super::supervisor::Supervisor;
use super::thread::ThreadState;
use super::tracee::{Stop, Tracee};
use crate::wire::Ending;

/// The period of the timer that interrupts the supervisor's waits.
pub(super) const TICK: Duration = Duration::from_millis(20);
/// The unit of the CPU times in `/proc`.
pub(super) const CPU_TIME_UNIT: Duration = Duration::from_millis(10);
/// The watchdog first looks for a spin after this much CPU time, and then at growing intervals.
const FIRST_LOOK: Duration = Duration::from_millis(20);
/// A thread that sleeps in the real kernel for this many ticks in a row will not wake up.
const TICKS_ASLEEP_MAX: u32 = 250;
/// A spinning thread first pauses for this long. The pause doubles while it keeps spinning.
const FIRST_PAUSE_NS: u64 = 100_000;
const DOUBLINGS_MAX: u32 = 7;

/// The watchdog's knowledge about the current turn.
#[derive(Default)]
struct TurnWatch {
    has_ticked: bool,
    /// The thread's CPU time when the watchdog first read it.
    first_cpu_time: Option<Duration>,
    last_look: Duration,
    ticks_asleep: u32,
}

enum Finding {
    Nothing,
    MaySpin,
    ComputesTooLong,
    SleepsForReal,
    UsesTooMuch(Ending),
}

impl TurnWatch {
    fn on_tick(&mut self, thread: Tracee, cpu_limit: Duration) -> Finding {
        // The first tick may come right after the start of the turn.
        if !std::mem::replace(&mut self.has_ticked, true) {
            return Finding::Nothing;
        }
        let Ok(stat) = Stat::from_file(thread.proc_file("stat")) else { return Finding::Nothing };
        self.ticks_asleep = if stat.state == 'S' { self.ticks_asleep + 1 } else { 0 };
        if self.ticks_asleep > TICKS_ASLEEP_MAX {
            return Finding::SleepsForReal;
        }
        let cpu_time = CPU_TIME_UNIT * (stat.utime + stat.stime) as u32;
        let used = cpu_time - *self.first_cpu_time.get_or_insert(cpu_time);
        if stat.state != 'R' {
            Finding::Nothing
        } else if used >= cpu_limit {
            Finding::ComputesTooLong
        } else if used >= FIRST_LOOK.max(4 * self.last_look) {
            self.last_look = used;
            Finding::MaySpin
        } else {
            Finding::Nothing
        }
    }
}

impl Supervisor {
    /// Continues a thread with `signal`, and reacts to its next stop.
    pub(super) fn run_to_stop(&mut self, id: Tracee, signal: i32) {
        // A thread that was spinning probably still is, so a look saves the wait for a tick.
        let was_spinning = matches!(self.thread(id).state, ThreadState::Spinning { .. });
        if was_spinning && self.look_for_spin(id) {
            return;
        }
        id.resume(signal);
        // Only a real call or a signal ends a thread.
        if signal == 0 && self.thread(id).call.has_result {
            match self.waiter.wait_for_survivor(id) {
                Some(Stop::Interrupted) => id.resume(0),
                Some(stop) => return self.end_turn(id, stop),
                None => {}
            }
        }
        let mut watch = TurnWatch::default();
        loop {
            let finding = match self.waiter.wait_or_tick(id) {
                // An interrupt came too late for an earlier turn.
                Some(Stop::Interrupted) => {
                    id.resume(0);
                    continue;
                }
                Some(stop) => return self.end_turn(id, stop),
                None => match self.memory_excess() {
                    Some(ending) => Finding::UsesTooMuch(ending),
                    None => watch.on_tick(id, self.launch.cpu_limit),
                },
            };
            if !matches!(finding, Finding::Nothing) && self.intervene(id, finding) {
                return;
            }
        }
    }

    fn end_turn(&mut self, id: Tracee, stop: Stop) {
        self.thread(id).spins = 0;
        self.on_stop(id, stop);
        if kernel::take_tick() && self.output.ending.is_none() {
            self.check_usage(id);
        }
    }

    /// Interrupts a running thread. Returns whether its turn has ended.
    fn intervene(&mut self, id: Tracee, finding: Finding) -> bool {
        // This fails if the thread has just ended, which the wait then reports.
        let _ = ptrace::interrupt(id.0);
        let stop = self.waiter.wait(id);
        if stop != Stop::Interrupted {
            self.end_turn(id, stop);
            return true;
        }
        if let Finding::UsesTooMuch(ending) = finding {
            self.output.ending = Some(ending);
            return true;
        }
        let thread = describe_thread(id);
        if let Finding::SleepsForReal = finding {
            let call = Sysno::new(id.registers().orig_rax as usize).map_or("?", |call| call.name());
            self.give_up(format!("has a call that is not simulated: {thread} blocks in `{call}`"));
            return true;
        }
        if self.look_for_spin(id) {
            return true;
        }
        if let Finding::ComputesTooLong = finding {
            self.output.ending = Some(Ending::Stuck(format!(
                "has a busy loop: {thread} has computed for {:?} without a system call, now in {}. \
                 Let the loop sleep, or raise the option `cpu_limit`. If the loop waits for \
                 another thread, configure the program with fewer threads",
                self.launch.cpu_limit,
                describe_place(id),
            )));
            return true;
        }
        id.resume(0);
        false
    }

    /// Single-steps a stopped thread, and parks it if it spins. Returns whether its turn has ended.
    fn look_for_spin(&mut self, id: Tracee) -> bool {
        match spin::analyse(&mut self.waiter, id) {
            Analysis::Computes => return false,
            Analysis::Stopped(stop) => self.end_turn(id, stop),
            Analysis::Spins => {
                let (now_ns, turn) = (self.clock.now(), self.turn);
                let thread = self.thread(id);
                thread.state = ThreadState::Spinning { turn };
                thread.awake_since = None;
                thread.stalled_until_ns = now_ns + (FIRST_PAUSE_NS << thread.spins);
                thread.spins = (thread.spins + 1).min(DOUBLINGS_MAX);
            }
        }
        true
    }
}

/// A text such as ``thread 3 (`python3`)``.
pub(super) fn describe_thread(id: Tracee) -> String {
    let name = fs::read_to_string(id.proc_file("comm")).unwrap_or_default();
    format!("thread {} (`{}`)", id.0, name.trim())
}

/// The file and the offset of a stopped thread's next instruction.
fn describe_place(id: Tracee) -> String {
    let address = id.registers().rip;
    let mut maps = id.memory_maps().into_iter();
    let map = maps.find(|map| (map.address.0..map.address.1).contains(&address));
    match map.map(|map| (map.pathname, address - map.address.0 + map.offset)) {
        Some((MMapPath::Path(path), offset)) => format!("{} at offset {offset:#x}", path.display()),
        _ => format!("generated code at {address:#x}"),
    }
}
