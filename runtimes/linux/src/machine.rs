//! The facts about its machine that a program can ask for. None depends on the real machine.

/// The default number of cores.
pub const CPUS: u32 = 2;
/// The default size of the memory.
pub const MEMORY_BYTES: u64 = 4 << 30;
/// The id of a program's user and group. It is not root, so the program has no capabilities.
pub const USER_ID: u32 = 65534;
/// The wall clock at the start of a run: 1 January 2030.
pub const WALL_CLOCK_AT_START_S: u64 = 1_893_456_000;
/// The monotonic clock starts here, because some programs take 0 for "not set".
pub const UPTIME_AT_START_NS: u64 = 1_000 * SECOND_NS;
/// The nanoseconds in a second.
pub const SECOND_NS: u64 = 1_000_000_000;
/// The unit of the times in `/proc` and of `times`.
pub const TICK_NS: u64 = 10_000_000;
/// The version of Linux.
pub const RELEASE: &str = "6.1.0";

/// The bytes of a `struct utsname`.
pub fn system_names(host_name: &str) -> Vec<u8> {
    let fields = ["Linux", host_name, RELEASE, "#1", std::env::consts::ARCH, "(none)"];
    fields.map(|field| format!("{field:\0<65.64}")).concat().into_bytes()
}

/// The words of a `struct sysinfo`. All memory is free, and the last word is the unit of the sizes.
pub fn system_info(uptime_ns: u64, memory_bytes: u64) -> [u64; 14] {
    [uptime_ns / SECOND_NS, 0, 0, 0, memory_bytes, memory_bytes, 0, 0, 0, 0, 1, 0, 0, 1]
}

/// Decodes a user or group id, for which -1 means "unchanged".
pub fn optional_id(argument: u64) -> Option<u32> {
    Some(argument as u32).filter(|id| *id != u32::MAX)
}

/// Whether an unprivileged program may pass these ids to a call such as `setresuid`.
pub fn may_assume_ids(ids: impl IntoIterator<Item = u32>) -> bool {
    ids.into_iter().filter_map(|id| optional_id(id.into())).all(|id| id == USER_ID)
}

/// The meaning of a clock's id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClockKind {
    /// The time since 1970. A fault can step it.
    Wall,
    /// The time since the boot.
    Monotonic,
    /// The CPU time of the process with this id. 0 is the caller.
    Process(i32),
    /// The CPU time of the thread with this id. 0 is the caller.
    Thread(i32),
}

impl ClockKind {
    /// Decodes a `clockid_t`, as `linux/time.h` and `linux/posix-timers.h` define it.
    #[inline]
    pub fn of(id: i32) -> Option<ClockKind> {
        const IS_THREAD: i32 = 0b100;
        const IS_DEVICE: i32 = 0b011;
        Some(match id {
            // REALTIME, REALTIME_COARSE, REALTIME_ALARM and TAI
            0 | 5 | 8 | 11 => ClockKind::Wall,
            // MONOTONIC, MONOTONIC_RAW, MONOTONIC_COARSE, BOOTTIME and BOOTTIME_ALARM
            1 | 4 | 6 | 7 | 9 => ClockKind::Monotonic,
            2 => ClockKind::Process(0),
            3 => ClockKind::Thread(0),
            _ if id > 0 || id & IS_DEVICE == IS_DEVICE => return None,
            _ if id & IS_THREAD != 0 => ClockKind::Thread(!(id >> 3)),
            _ => ClockKind::Process(!(id >> 3)),
        })
    }
}
