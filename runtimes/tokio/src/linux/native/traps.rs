//! The seccomp filter, and the signal handlers that catch system calls, faults and endless loops.
//!
//! The filter turns every system call of the simulator's thread into `SIGSYS`, except those that
//! only manage memory. The handler simulates the call if hosted code has made it. Otherwise it
//! repeats the call with [`PASS`], which the filter accepts for the few calls of the simulator.

use std::collections::BTreeMap;
use std::ffi::{c_int, c_void};
use std::sync::atomic::{AtomicU32, Ordering};

use libc::siginfo_t;
use seccompiler::{
    BackendError, BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition,
    SeccompFilter, SeccompRule,
};

use super::memory::{Word, map_anonymous, page_bytes};
use super::overrides::hosted_caller;
use super::{Mode, cpu, fiber, rewind};
use crate::linux::calls::{self, FIRST_DESCRIPTOR};
use crate::linux::ending::Ending;
use crate::linux::thread::Thread;

/// A mark in the upper half of the sixth argument. No call in [`SIMULATOR_CALLS`] reads those bits.
const PASS: usize = 0x5eed_bed0 << 32;
const PASS_MASK: usize = 0xffff_ffff << 32;

/// The calls that any code may make. They reach nothing outside the process. Of these, only
/// `mprotect` is trapped, because a rewind must know of it.
pub const HARMLESS_CALLS: &[i64] = &[
    libc::SYS_brk,
    libc::SYS_madvise,
    libc::SYS_mprotect,
    libc::SYS_mremap,
    libc::SYS_munmap,
    libc::SYS_rt_sigreturn,
];

/// The simulator's own calls: for donors, system files, mirrors, backtraces, supervisors and
/// its result.
const SIMULATOR_CALLS: &[i64] = &[
    #[cfg(target_arch = "x86_64")]
    libc::SYS_arch_prctl,
    libc::SYS_clock_gettime,
    libc::SYS_close,
    libc::SYS_exit_group,
    libc::SYS_fallocate,
    libc::SYS_fcntl,
    libc::SYS_fstat,
    libc::SYS_ftruncate,
    libc::SYS_futex,
    libc::SYS_getcwd,
    libc::SYS_getdents64,
    libc::SYS_getpid,
    libc::SYS_getrandom,
    libc::SYS_gettid,
    libc::SYS_lseek,
    libc::SYS_memfd_create,
    libc::SYS_mprotect,
    libc::SYS_newfstatat,
    libc::SYS_openat,
    libc::SYS_pread64,
    libc::SYS_pwrite64,
    libc::SYS_read,
    #[cfg(target_arch = "x86_64")]
    libc::SYS_readlink,
    libc::SYS_readlinkat,
    libc::SYS_rt_sigaction,
    libc::SYS_sched_getaffinity,
    libc::SYS_sched_yield,
    libc::SYS_setitimer,
    libc::SYS_statx,
    libc::SYS_tgkill,
    libc::SYS_wait4,
    libc::SYS_write,
    libc::SYS_writev,
];

/// The stack for the handlers of faults. It must be large enough to resolve a backtrace.
const SIGNAL_STACK_BYTES: usize = 4 << 20;

/// The variable that overrides [`STEP_SECONDS_DEFAULT`].
const STEP_SECONDS: &str = "SEEDBED_STEP_SECONDS";
/// The CPU time after which a step counts as an endless loop.
const STEP_SECONDS_DEFAULT: u32 = 10;
/// The real time that the simulator may wait for a lock. `SIGALRM` then ends the process.
const LOCK_WAIT_SECONDS: u32 = 60;

#[unsafe(link_section = "seedbed_run")]
static STEP_SECONDS_MAX: AtomicU32 = AtomicU32::new(STEP_SECONDS_DEFAULT);
/// The ticks of the CPU timer since the current step began. It ticks once per second.
#[unsafe(link_section = "seedbed_run")]
static TICKS_IN_STEP: AtomicU32 = AtomicU32::new(0);

/// Installs the handlers and the filter on the calling thread. This cannot be undone.
pub(super) fn install() -> Result<(), String> {
    if let Ok(text) = std::env::var(STEP_SECONDS) {
        let seconds = text.parse().map_err(|_| format!("{STEP_SECONDS} must be a whole number"))?;
        STEP_SECONDS_MAX.store(seconds, Ordering::Relaxed);
    }
    let start = map_anonymous(0, SIGNAL_STACK_BYTES, libc::MAP_STACK).ok_or("out of memory")?;
    let stack = libc::stack_t { ss_sp: start as _, ss_flags: 0, ss_size: SIGNAL_STACK_BYTES };
    // SAFETY: The stack is never unmapped.
    unsafe { libc::sigaltstack(&stack, std::ptr::null_mut()) };

    // A system call may suspend its fiber, so that handler must run on the fiber's own stack.
    handle(libc::SIGSYS, on_system_call, 0);
    for signal in [libc::SIGSEGV, libc::SIGBUS, libc::SIGILL, libc::SIGFPE, libc::SIGTRAP] {
        handle(signal, on_fault, libc::SA_ONSTACK);
    }
    #[cfg(target_arch = "x86_64")]
    super::cycle_counter::trap();
    handle(libc::SIGPROF, on_tick, libc::SA_ONSTACK | libc::SA_RESTART);
    start_timer(libc::ITIMER_PROF, 1);

    let program = filter().map_err(|error| error.to_string())?;
    seccompiler::apply_filter(&program)
        .map_err(|error| format!("cannot install a seccomp filter: {error}"))
}

fn filter() -> Result<BpfProgram, BackendError> {
    use SeccompCmpArgLen::{Dword, Qword};
    use SeccompCmpOp::{Lt, MaskedEq};
    let has_flag = |flag: i32| SeccompCondition::new(3, Dword, MaskedEq(flag as u64), flag as u64);
    let has_pass = SeccompCondition::new(5, Qword, MaskedEq(PASS_MASK as u64), PASS as u64)?;
    let is_real_file = SeccompCondition::new(4, Dword, Lt, FIRST_DESCRIPTOR as u64)?;

    let mut allowed = BTreeMap::new();
    for &call in HARMLESS_CALLS {
        allowed.insert(call, Vec::new());
    }
    // This replaces the entry of `mprotect`.
    for &call in SIMULATOR_CALLS {
        allowed.insert(call, vec![SeccompRule::new(vec![has_pass.clone()])?]);
    }
    // A backtrace maps the executable. `MAP_SHARED_VALIDATE`, for a mirror, has this bit too.
    let private_file = SeccompRule::new(vec![has_flag(libc::MAP_PRIVATE)?, is_real_file])?;
    let anonymous = SeccompRule::new(vec![has_flag(libc::MAP_ANONYMOUS)?])?;
    allowed.insert(libc::SYS_mmap, vec![anonymous, private_file]);

    let architecture = std::env::consts::ARCH.try_into()?;
    SeccompFilter::new(allowed, SeccompAction::Trap, SeccompAction::Allow, architecture)?.try_into()
}

fn handle(signal: c_int, handler: extern "C" fn(c_int, *mut siginfo_t, *mut c_void), flags: c_int) {
    // SAFETY: The handler has the signature that `SA_SIGINFO` demands.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        action.sa_sigaction = handler as usize;
        // A handler that suspends returns late or never, so it must not block its signal.
        action.sa_flags = flags | libc::SA_SIGINFO | libc::SA_NODEFER;
        libc::sigaction(signal, &action, std::ptr::null_mut());
    }
}

/// 0 seconds stop the timer.
fn start_timer(timer: c_int, seconds: u32) {
    let period = libc::timeval { tv_sec: seconds.into(), tv_usec: 0 };
    let setting = libc::itimerval { it_interval: period, it_value: period };
    let arguments = [timer as usize, &raw const setting as usize, 0, 0, 0, 0];
    // SAFETY: The setting outlives the call.
    unsafe { real_system_call(libc::SYS_setitimer, arguments) };
}

/// Makes one of the [`SIMULATOR_CALLS`] without a trap. Returns its result or `-errno`.
///
/// # Safety
/// The arguments must be valid for the call.
pub(super) unsafe fn real_system_call(number: i64, mut arguments: [usize; 6]) -> isize {
    arguments[5] = arguments[5] & !PASS_MASK | PASS;
    // SAFETY: The caller guarantees that the arguments are valid.
    let result = unsafe { cpu::system_call_and_clear(number, arguments) };
    if result >= 0 {
        rewind::note_call(number, &arguments);
    }
    result
}

/// Makes a call of the simulator, or of the user's code outside the hosts, such as an invariant.
///
/// # Safety
/// The arguments must be valid for the call.
unsafe fn pass_on(number: i64, arguments: [usize; 6]) -> isize {
    if !SIMULATOR_CALLS.contains(&number) {
        return -libc::ENOSYS as isize;
    }
    let writing_flags = libc::O_ACCMODE | libc::O_CREAT | libc::O_TRUNC;
    if number == libc::SYS_openat && arguments[2] as c_int & writing_flags != 0 {
        return -libc::EROFS as isize;
    }
    // A wait for a lock of a suspended fiber would never end.
    let may_hang = number == libc::SYS_futex;
    if may_hang {
        start_timer(libc::ITIMER_REAL, LOCK_WAIT_SECONDS);
    }
    // SAFETY: The caller guarantees that the arguments are valid.
    let result = unsafe { real_system_call(number, arguments) };
    if may_hang {
        start_timer(libc::ITIMER_REAL, 0);
    }
    result
}

extern "C" fn on_system_call(_: c_int, _: *mut siginfo_t, context: *mut c_void) {
    // SAFETY: The kernel passes the registers of the interrupted code.
    let context = unsafe { &mut *context.cast::<libc::ucontext_t>() };
    let (number, arguments) = cpu::trapped_call(context);
    // SAFETY: These are the arguments with which the interrupted code has made the call.
    let result = unsafe {
        if Mode::current() == Mode::Hosted && number != libc::SYS_mprotect {
            calls::simulate(number, &arguments.map(|value| Word::new(value)))
        } else {
            pass_on(number, arguments)
        }
    };
    cpu::set_result(context, result);
}

/// Ends the hosted thread. In any other code, the fault repeats and ends the process.
extern "C" fn on_fault(signal: c_int, info: *mut siginfo_t, _context: *mut c_void) {
    #[cfg(target_arch = "x86_64")]
    // SAFETY: The kernel passes both structures.
    if unsafe { super::cycle_counter::emulate(&*info, &mut *_context.cast()) } {
        return;
    }
    // SAFETY: The default action runs no code.
    Mode::Simulator.during(|| unsafe { libc::signal(signal, libc::SIG_DFL) });
    let Some(thread) = Thread::current() else { return };
    let is_in_call = Mode::current() == Mode::Simulator;
    Mode::Simulator.enter();
    // SAFETY: The kernel passes the address of each of these faults.
    let address = unsafe { (*info).si_addr() } as usize;
    // A static that only another host has initialised is still zero in this one.
    let is_null = signal == libc::SIGSEGV && address < page_bytes() as usize;
    if is_null && thread.process.run.shares_values.get() {
        thread.end_process(Ending::shared_value(
            "has followed a null pointer, perhaps because a value from another host relies on a \
             static. Create keys, clients and pools in the host that uses them",
        ));
    }
    let problem = match signal {
        _ if fiber::is_in_guard(address) => "a thread has overflowed its stack",
        // Linux would fail the call with `EFAULT`, but its handler cannot go on.
        libc::SIGSEGV | libc::SIGBUS if is_in_call => {
            thread.end_process(Ending::not_simulated(seedbed_linux::memory::BAD_ADDRESS))
        }
        libc::SIGSEGV | libc::SIGBUS => "a thread has accessed invalid memory",
        _ => "a thread has executed an invalid instruction",
    };
    thread.end_process(Ending::fault(signal, problem))
}

extern "C" fn on_tick(_: c_int, _: *mut siginfo_t, _: *mut c_void) {
    TICKS_IN_STEP.fetch_add(1, Ordering::Relaxed);
    // In the other mode, the thread may hold the lock of the simulator's heap.
    if let Some(thread) = hosted_caller() {
        end_if_overdue(thread);
    }
}

/// Ends the run if the current step has used up its CPU time.
pub(in crate::linux) fn end_if_overdue(thread: &Thread) {
    let limit = STEP_SECONDS_MAX.load(Ordering::Relaxed);
    if TICKS_IN_STEP.load(Ordering::Relaxed) > limit {
        Mode::Simulator.enter();
        thread.end_process(Ending::endless_loop(limit, STEP_SECONDS));
    }
}

/// Restarts the limit on the CPU time of a step.
#[inline]
pub(crate) fn begin_step() {
    TICKS_IN_STEP.store(0, Ordering::Relaxed);
}

/// Writes to the real standard error. `eprint!` would need a lock that the hosted thread may hold.
pub(crate) fn print_to_stderr(text: &str) {
    let arguments = [libc::STDERR_FILENO as usize, text.as_ptr() as usize, text.len(), 0, 0, 0];
    // SAFETY: The text outlives the call.
    unsafe { real_system_call(libc::SYS_write, arguments) };
}
