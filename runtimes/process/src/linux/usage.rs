//! Bounds the real memory and CPU time of a host.
//!
//! The supervisor takes a sample at each tick of the watchdog during a step. The samples differ
//! between runs, so their only effect is to end a run as unknown.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::time::Duration;

use procfs_core::FromRead;
use procfs_core::process::Stat;
use seedbed_common::units::Size;
use seedbed_common::words::duration;

use super::clock::SECOND_NS;
use super::supervisor::Supervisor;
use super::thread::ThreadState;
use super::tracee::Tracee;
use super::watchdog::{CPU_TIME_UNIT, describe_thread};
use crate::wire::Ending;

/// The most threads of a program, over all its processes.
pub(super) const THREADS_MAX: usize = 4096;
/// A turn may take this much CPU time for free. Tracing is slow, and a polling loop is fine.
const FREE_TIME_PER_TURN: Duration = Duration::from_micros(100);
/// All threads together may use `cpu_limit` this many times in one simulated second.
const CPU_LIMITS_PER_SECOND: u32 = 20;
/// The simulated time in which a host may make `call_limit` calls.
const CALL_WINDOW_NS: u64 = 5 * SECOND_NS;
/// One of this many samples also searches the descriptors for memory, which is slow.
const SAMPLES_PER_SEARCH: u64 = 10;

/// The CPU time of a thread or a host at one of the host's turns.
#[derive(Clone, Copy, Debug)]
pub(super) struct CpuSample {
    time: Duration,
    turn: u64,
}

impl CpuSample {
    fn computed_since(self, start: CpuSample) -> Duration {
        let turns = u32::try_from(self.turn - start.turn).unwrap_or(u32::MAX);
        self.time.saturating_sub(start.time).saturating_sub(FREE_TIME_PER_TURN * turns)
    }
}

#[derive(Debug, Default)]
pub(super) struct UsageWatch {
    /// The simulated second of the latest sample.
    second: u64,
    /// The host's first sample in that second.
    first_sample: Option<CpuSample>,
    memory_samples: u64,
    /// The calls since `counted_since_ns`.
    calls: u64,
    counted_since_ns: u64,
}

impl Supervisor {
    /// Ends the run if the host, or the thread that has just stopped, exceeds a bound.
    pub(super) fn check_usage(&mut self, id: Tracee) {
        let excess = self.memory_excess().or_else(|| self.thread_cpu_excess(id));
        if let Some(ending) = excess.or_else(|| self.host_cpu_excess()) {
            self.output.ending = Some(ending);
        }
    }

    /// Counts a call. Unlike the samples, this ends a run at the same event on every machine.
    pub(super) fn check_call_rate(&mut self, id: Tracee) {
        let (now_ns, limit) = (self.clock.now(), self.launch.call_limit);
        if self.usage.calls == 0 || now_ns - self.usage.counted_since_ns > CALL_WINDOW_NS {
            self.usage.calls = 0;
            self.usage.counted_since_ns = now_ns;
        }
        self.usage.calls += 1;
        if self.usage.calls >= limit {
            self.output.ending = Some(Ending::Stuck(format!(
                "has made {limit} system calls in {} of simulated time, the last in {}. Computing \
                 takes no time, so a loop that never sleeps barely moves the clock. Let it sleep, \
                 or raise the option `process.call_limit`",
                duration(Duration::from_nanos(now_ns - self.usage.counted_since_ns)),
                describe_thread(id)
            )));
        }
    }

    fn thread_cpu_excess(&mut self, id: Tracee) -> Option<Ending> {
        let stat = Stat::from_file(id.proc_file("stat")).ok()?;
        let now = self.cpu_sample(stat.utime + stat.stime);
        let start = *self.threads.get_mut(&id)?.awake_since.get_or_insert(now);
        let limit = self.launch.cpu_limit;
        (now.computed_since(start) >= limit).then(|| {
            Ending::Stuck(format!(
                "has a busy loop: {} has computed for {limit:?} without waiting. Let the loop \
                 sleep, or raise the option `cpu_limit`",
                describe_thread(id)
            ))
        })
    }

    /// Finds the loops that wait briefly, pass work between threads, or start new processes.
    fn host_cpu_excess(&mut self) -> Option<Ending> {
        let mut units = 0;
        for process in self.processes.keys() {
            if let Ok(stat) = Stat::from_file(format!("/proc/{}/stat", process.0)) {
                units += stat.utime + stat.stime + (stat.cutime + stat.cstime) as u64;
            }
        }
        let (now, second) = (self.cpu_sample(units), self.clock.now() / SECOND_NS);
        if std::mem::replace(&mut self.usage.second, second) != second {
            self.usage.first_sample = None;
        }
        let start = *self.usage.first_sample.get_or_insert(now);
        let limit = self.launch.cpu_limit * CPU_LIMITS_PER_SECOND;
        (now.computed_since(start) >= limit).then(|| {
            Ending::Stuck(format!(
                "has a busy loop: its threads have computed for {limit:?} in one simulated second. \
                 Let them sleep longer, or raise the option `cpu_limit`"
            ))
        })
    }

    fn cpu_sample(&self, units: u64) -> CpuSample {
        CpuSample { time: CPU_TIME_UNIT * units as u32, turn: self.turn }
    }

    /// Only resident memory counts, because some runtimes reserve far more than they use.
    pub(super) fn memory_excess(&mut self) -> Option<Ending> {
        if self.threads.len() > THREADS_MAX {
            let problem = format!("has a program with more than {THREADS_MAX} threads");
            return Some(Ending::OutOfMemory(problem));
        }
        let limit = self.launch.memory_bytes;
        let of_commands: usize = self.output.commands.values().map(|own| own.bytes.len()).sum();
        let output = (self.output.stdout.len() + self.output.stderr.len() + of_commands) as u64;
        let exceeds = |file, fields| output + self.sum_memory(file, fields) > limit;
        // The first sum is fast, but counts a shared page once for each process.
        let has_excess = exceeds("status", ["RssAnon", "RssShmem", "VmSwap"])
            && exceeds("smaps_rollup", ["Pss_Anon", "Pss_Shmem", "SwapPss"]);
        self.usage.memory_samples += 1;
        let searches = self.usage.memory_samples.is_multiple_of(SAMPLES_PER_SEARCH);
        (has_excess || (searches && self.memory_file_bytes() > limit)).then(|| {
            Ending::OutOfMemory(format!(
                "has a program that uses more than {} of memory. If it needs that much, raise \
                 the option `process.memory`",
                Size(limit)
            ))
        })
    }

    /// Adds these fields of a file in `/proc` over all processes, in bytes.
    fn sum_memory(&self, file: &str, fields: [&str; 3]) -> u64 {
        let bytes_in = |line: &str| {
            let (_, value) = line.split_once(':').filter(|(name, _)| fields.contains(name))?;
            Some(value.trim().strip_suffix(" kB")?.parse::<u64>().ok()? << 10)
        };
        let mut total = 0;
        for &child in self.processes.keys() {
            // The child of `vfork` uses its parent's memory.
            if self.threads.values().all(|thread| thread.state != ThreadState::InVfork { child }) {
                let text = fs::read_to_string(child.proc_file(file)).unwrap_or_default();
                total += text.lines().filter_map(bytes_in).sum::<u64>();
            }
        }
        total
    }

    /// The size of all files from `memfd_create`. They need no mapping, and no mount limits them.
    fn memory_file_bytes(&self) -> u64 {
        let folders =
            self.processes.keys().flat_map(|process| fs::read_dir(process.proc_file("fd")));
        let mut sizes = BTreeMap::new();
        for link in folders.flatten().flatten().map(|entry| entry.path()) {
            if link.read_link().is_ok_and(|target| target.to_string_lossy().starts_with("/memfd:"))
                && let Ok(file) = link.metadata()
            {
                sizes.insert(file.ino(), file.blocks() * 512);
            }
        }
        sizes.values().sum()
    }
}
