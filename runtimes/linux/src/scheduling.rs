//! Priorities, policies, CPU affinity, locked memory and barriers.
//!
//! A thread can read its settings back, and has the rights of an ordinary user (sched(7)). Such a
//! user's settings guarantee no order of threads, so the seed alone chooses the next thread.

use libc::{EACCES, EINVAL, EPERM};

use crate::errno::{CallError, CallResult};
use crate::memory::CallerMemory;

/// The settings that have no effect, each with the reason.
pub const HARMLESS: &[(&str, &str)] = &[
    (
        "nice values, `SCHED_BATCH`, `SCHED_IDLE`, CPU affinity, I/O priorities",
        "They can be read back. Linux guarantees no order of threads for them.",
    ),
    ("`mlock`, `mlock2`, `mlockall` and their flags", "A simulated host never swaps."),
    ("the commands of `membarrier`", "Only one thread runs at a time."),
    ("`GRND_NONBLOCK`, `GRND_RANDOM`, `GRND_INSECURE`", "The entropy pool is always ready."),
];

const TIME_SLICE_NS: u64 = 3_000_000;
/// The size of the first version of `sched_attr`.
const ATTRIBUTES_BYTES: usize = 48;
const IOPRIO_WHO_PROCESS: i32 = 1;
const IOPRIO_CLASS_SHIFT: i32 = 13;
/// The commands from `MEMBARRIER_CMD_GLOBAL` to the registration for `SYNC_CORE`.
const BARRIER_COMMANDS: i32 = 0x7f;

/// The settings of one thread. A new thread or process inherits those of its creator.
#[derive(Clone, Copy, Debug, Default)]
pub struct ThreadSettings {
    nice: i32,
    policy: i32,
    io_priority: i32,
    /// One bit for each CPU on which the thread must not run.
    excluded_cpus: u64,
}

/// A call in progress. Its arguments count from 0.
pub trait SchedulingCall {
    /// The values of the arguments.
    fn arguments(&self) -> [u64; 6];
    /// The memory of the caller.
    fn memory(&self) -> &dyn CallerMemory;
    /// The settings of a thread, or `None` if it does not exist. The id 0 means the caller.
    fn settings(&self, thread: i32) -> Option<&std::cell::Cell<ThreadSettings>>;
    /// The number of CPUs of the host, from 1 to 64.
    fn cpus(&self) -> u32;
}

/// Answers a call. Returns `None` if the call belongs to another module.
pub fn answer(number: i64, call: &dyn SchedulingCall) -> Option<CallResult<i32>> {
    let [first, second, third, ..] = call.arguments().map(|argument| argument as i32);
    let process = libc::PRIO_PROCESS as i32;
    Some(match number {
        libc::SYS_getpriority | libc::SYS_setpriority if first != process => {
            refuse_group(first.wrapping_sub(process))
        }
        libc::SYS_ioprio_get | libc::SYS_ioprio_set if first != IOPRIO_WHO_PROCESS => {
            refuse_group(first.wrapping_sub(IOPRIO_WHO_PROCESS))
        }
        // The offset keeps the result apart from the error codes.
        libc::SYS_getpriority => with_thread(call, second, |thread| Ok(20 - thread.nice)),
        libc::SYS_setpriority => with_thread(call, second, |thread| thread.set_nice(third)),
        libc::SYS_ioprio_get => with_thread(call, second, |thread| Ok(thread.io_priority)),
        libc::SYS_ioprio_set => with_thread(call, second, |thread| thread.set_io_priority(third)),
        libc::SYS_sched_getaffinity => with_thread(call, first, |thread| thread.affinity(call)),
        libc::SYS_sched_setaffinity => with_thread(call, first, |thread| thread.set_affinity(call)),
        libc::SYS_getcpu => with_thread(call, 0, |thread| thread.report_cpu(call)),
        libc::SYS_sched_getscheduler
        | libc::SYS_sched_setscheduler
        | libc::SYS_sched_getparam
        | libc::SYS_sched_setparam
        | libc::SYS_sched_rr_get_interval
            if first < 0 =>
        {
            Err(CallError::Errno(EINVAL))
        }
        libc::SYS_sched_getscheduler => with_thread(call, first, |thread| Ok(thread.policy)),
        libc::SYS_sched_setscheduler => {
            with_thread(call, first, |thread| thread.set_policy(second, read_priority(call, 2)?))
        }
        libc::SYS_sched_getparam => {
            with_thread(call, first, |_| write_result(call, 1, &[0; 4]).and(Ok(0)))
        }
        libc::SYS_sched_setparam => {
            with_thread(call, first, |_| require(read_priority(call, 1)? == 0, EINVAL))
        }
        libc::SYS_sched_rr_get_interval => with_thread(call, first, |_| {
            write_result(call, 1, [0, TIME_SLICE_NS].map(u64::to_ne_bytes).as_flattened())
                .and(Ok(0))
        }),
        libc::SYS_sched_getattr => with_thread(call, first, |thread| thread.attributes(call)),
        libc::SYS_sched_setattr => with_thread(call, first, |thread| thread.set_attributes(call)),
        libc::SYS_sched_get_priority_min => priorities_of(first).map(|range| *range.start()),
        libc::SYS_sched_get_priority_max => priorities_of(first).map(|range| *range.end()),
        libc::SYS_mlock | libc::SYS_munlock | libc::SYS_munlockall => Ok(0),
        libc::SYS_mlock2 => require(third as u32 & !libc::MLOCK_ONFAULT == 0, EINVAL),
        libc::SYS_mlockall => {
            let scopes = 1..=(libc::MCL_CURRENT | libc::MCL_FUTURE);
            require(scopes.contains(&(first & !libc::MCL_ONFAULT)), EINVAL)
        }
        libc::SYS_membarrier => barrier(first, second),
        _ => return None,
    })
}

/// Whether `getrandom` accepts these flags.
pub fn are_random_flags(flags: u32) -> bool {
    [0, libc::GRND_RANDOM, libc::GRND_INSECURE].contains(&(flags & !libc::GRND_NONBLOCK))
}

fn require(condition: bool, errno: i32) -> CallResult<i32> {
    if condition { Ok(0) } else { Err(CallError::Errno(errno)) }
}

/// `kind` is 1 for a process group, and 2 for a user.
fn refuse_group(kind: i32) -> CallResult<i32> {
    require(matches!(kind, 1 | 2), EINVAL)?;
    Err(CallError::NotSimulated("the priority of a process group or a user".to_owned()))
}

fn with_thread(
    call: &dyn SchedulingCall,
    id: i32,
    action: impl FnOnce(&mut ThreadSettings) -> CallResult<i32>,
) -> CallResult<i32> {
    let stored = call.settings(id).ok_or(CallError::Errno(libc::ESRCH))?;
    let mut settings = stored.get();
    let result = action(&mut settings)?;
    stored.set(settings);
    Ok(result)
}

fn write_result(call: &dyn SchedulingCall, argument: usize, bytes: &[u8]) -> CallResult {
    call.memory().write_bytes(call.arguments()[argument], bytes)
}

fn read_priority(call: &dyn SchedulingCall, argument: usize) -> CallResult<i32> {
    require(call.arguments()[argument] != 0, EINVAL)?;
    call.memory().read_int(call.arguments()[argument])
}

fn priorities_of(policy: i32) -> CallResult<std::ops::RangeInclusive<i32>> {
    match policy {
        libc::SCHED_FIFO | libc::SCHED_RR => Ok(1..=99),
        libc::SCHED_OTHER | libc::SCHED_BATCH | libc::SCHED_IDLE | libc::SCHED_DEADLINE => {
            Ok(0..=0)
        }
        _ => Err(CallError::Errno(EINVAL)),
    }
}

fn barrier(command: i32, flags: i32) -> CallResult<i32> {
    require(flags == 0, EINVAL)?;
    if command == libc::MEMBARRIER_CMD_QUERY {
        return Ok(BARRIER_COMMANDS);
    }
    require(command.count_ones() == 1 && command & BARRIER_COMMANDS != 0, EINVAL)
}

fn all_cpus(call: &dyn SchedulingCall) -> u64 {
    u64::MAX >> (64 - call.cpus())
}

impl ThreadSettings {
    /// The CPU on which the thread seems to run.
    pub fn cpu(&self) -> u32 {
        self.excluded_cpus.trailing_ones()
    }

    fn report_cpu(&self, call: &dyn SchedulingCall) -> CallResult<i32> {
        let numa_node = 0;
        for (argument, value) in [self.cpu(), numa_node].into_iter().enumerate() {
            if call.arguments()[argument] != 0 {
                write_result(call, argument, &value.to_ne_bytes())?;
            }
        }
        Ok(0)
    }

    fn set_nice(&mut self, nice: i32) -> CallResult<i32> {
        require(nice >= self.nice, EACCES)?;
        self.nice = nice.min(19);
        Ok(0)
    }

    fn set_io_priority(&mut self, priority: i32) -> CallResult<i32> {
        const REAL_TIME: i32 = 1;
        const BEST_EFFORT: i32 = 2;
        const IDLE: i32 = 3;
        let class = priority >> IOPRIO_CLASS_SHIFT;
        require(class != REAL_TIME, EPERM)?;
        require(priority == 0 || class == BEST_EFFORT || class == IDLE, EINVAL)?;
        self.io_priority = priority;
        Ok(0)
    }

    fn set_policy(&mut self, policy: i32, priority: i32) -> CallResult<i32> {
        let plain = policy & !libc::SCHED_RESET_ON_FORK;
        require(
            priorities_of(plain)?.contains(&priority) && plain != libc::SCHED_DEADLINE,
            EINVAL,
        )?;
        let leaves_idle = self.policy == libc::SCHED_IDLE && plain != libc::SCHED_IDLE;
        require(priority == 0 && !leaves_idle, EPERM)?;
        if plain != policy {
            return Err(CallError::NotSimulated("`SCHED_RESET_ON_FORK`".to_owned()));
        }
        self.policy = policy;
        Ok(0)
    }

    fn attributes(&self, call: &dyn SchedulingCall) -> CallResult<i32> {
        require(call.arguments()[2] as u32 as usize >= ATTRIBUTES_BYTES, EINVAL)?;
        let mut fields =
            [ATTRIBUTES_BYTES as i32, self.policy, 0, 0, self.nice].map(i32::to_ne_bytes).concat();
        fields.resize(ATTRIBUTES_BYTES, 0);
        write_result(call, 1, &fields).and(Ok(0))
    }

    fn set_attributes(&mut self, call: &dyn SchedulingCall) -> CallResult<i32> {
        require(call.arguments()[1] != 0, EINVAL)?;
        let field = |index: u64| call.memory().read_int(call.arguments()[1] + 4 * index);
        let (policy, nice, priority) = (field(1)?, field(4)?, field(5)?);
        require(policy != libc::SCHED_DEADLINE && nice >= self.nice, EPERM)?;
        self.set_policy(policy, priority)?;
        self.set_nice(nice)
    }

    fn affinity(&self, call: &dyn SchedulingCall) -> CallResult<i32> {
        let mask = (all_cpus(call) & !self.excluded_cpus).to_le_bytes();
        let room = call.arguments()[1] as u32 as usize;
        require(room > 0 && room.is_multiple_of(mask.len()), EINVAL)?;
        write_result(call, 2, &mask)?;
        Ok(mask.len() as i32)
    }

    fn set_affinity(&mut self, call: &dyn SchedulingCall) -> CallResult<i32> {
        let mut mask = [0; 8];
        let length = mask.len().min(call.arguments()[1] as u32 as usize);
        mask[..length].copy_from_slice(&call.memory().read_bytes(call.arguments()[2], length)?);
        let allowed = u64::from_le_bytes(mask) & all_cpus(call);
        require(allowed != 0, EINVAL)?;
        self.excluded_cpus = !allowed;
        Ok(0)
    }
}
