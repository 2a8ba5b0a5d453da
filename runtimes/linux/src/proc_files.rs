//! The texts of the files in `/proc`, in the formats of proc(5).
//!
//! The real use of memory differs between runs, so each process reports the same sizes.

use seedbed_sim::Rng;

use crate::machine::{
    RELEASE, SECOND_NS, TICK_NS, UPTIME_AT_START_NS, USER_ID, WALL_CLOCK_AT_START_S,
};

const PAGE_KIB: u64 = 4;
const VIRTUAL_KIB: u64 = 256 << 10;
const RESIDENT_KIB: u64 = 32 << 10;

/// The files that never change. The settings have the defaults of Linux.
const FIXED: &[(&str, &str)] = &[
    ("cgroups", "#subsys_name\thierarchy\tnum_cgroups\tenabled"),
    ("cmdline", "root=/dev/root"),
    ("diskstats", "   8       0 root 0 0 0 0 0 0 0 0 0 0 0"),
    ("filesystems", "nodev\tproc\nnodev\ttmpfs\n\text4"),
    ("loadavg", "0.00 0.00 0.00 1/1 1"),
    ("partitions", "major minor  #blocks  name\n"),
    ("swaps", "Filename\tType\tSize\tUsed\tPriority"),
    ("sys/crypto/fips_enabled", "0"),
    ("sys/fs/aio-max-nr", "65536"),
    ("sys/fs/file-max", "9223372036854775807"),
    ("sys/fs/file-nr", "0\t0\t9223372036854775807"),
    ("sys/fs/inotify/max_queued_events", "16384"),
    ("sys/fs/inotify/max_user_instances", "128"),
    ("sys/fs/inotify/max_user_watches", "65536"),
    ("sys/fs/nr_open", "1048576"),
    ("sys/fs/pipe-max-size", "1048576"),
    ("sys/kernel/cap_last_cap", "40"),
    ("sys/kernel/core_pattern", "core"),
    ("sys/kernel/core_uses_pid", "0"),
    ("sys/kernel/ngroups_max", "65536"),
    ("sys/kernel/osrelease", RELEASE),
    ("sys/kernel/ostype", "Linux"),
    ("sys/kernel/overflowgid", "65534"),
    ("sys/kernel/overflowuid", "65534"),
    ("sys/kernel/pid_max", "4194304"),
    ("sys/kernel/random/entropy_avail", "256"),
    ("sys/kernel/sem", "32000\t1024000000\t500\t32000"),
    ("sys/kernel/shmall", "18446744073692774399"),
    ("sys/kernel/shmmax", "18446744073692774399"),
    ("sys/kernel/threads-max", "32768"),
    ("sys/net/core/rmem_max", "4194304"),
    ("sys/net/core/somaxconn", "4096"),
    ("sys/net/core/wmem_max", "4194304"),
    ("sys/net/ipv4/ip_local_port_range", "32768\t60999"),
    ("sys/net/ipv4/tcp_fastopen", "1"),
    ("sys/net/ipv4/tcp_keepalive_intvl", "75"),
    ("sys/net/ipv4/tcp_keepalive_probes", "9"),
    ("sys/net/ipv4/tcp_keepalive_time", "7200"),
    ("sys/net/ipv4/tcp_max_syn_backlog", "4096"),
    ("sys/net/ipv4/tcp_rmem", "4096\t131072\t6291456"),
    ("sys/net/ipv4/tcp_wmem", "4096\t16384\t4194304"),
    ("sys/net/ipv6/bindv6only", "0"),
    ("sys/net/ipv6/conf/all/disable_ipv6", "0"),
    ("sys/vm/max_map_count", "65530"),
    ("sys/vm/min_free_kbytes", "0"),
    ("sys/vm/nr_hugepages", "0"),
    ("sys/vm/overcommit_memory", "0"),
    ("sys/vm/overcommit_ratio", "50"),
    ("sys/vm/swappiness", "60"),
    ("sys/vm/zone_reclaim_mode", "0"),
    ("vmstat", "pgpgin 0\npgpgout 0\npswpin 0\npswpout 0\npgfault 0\npgmajfault 0"),
];

/// A line with a UUID of version 4.
pub fn random_uuid(rng: &mut Rng) -> String {
    let [first, second, third, fourth, fifth] =
        [32, 16, 12, 14, 48].map(|bits| rng.below(1 << bits));
    format!("{first:08x}-{second:04x}-4{third:03x}-{:04x}-{fifth:012x}\n", 0x8000 | fourth)
}

/// The state of a host that `/proc` shows.
#[derive(Debug)]
pub struct MachineFacts<'a> {
    /// The name of the host.
    pub host_name: &'a str,
    /// The number of cores.
    pub cpus: u32,
    /// The extensions of the CPU beyond those of all x86-64, each after a space.
    pub cpu_flags: &'a str,
    /// The size of the memory.
    pub memory_bytes: u64,
    /// The monotonic clock.
    pub uptime_ns: u64,
}

impl MachineFacts<'_> {
    /// The text of `/proc/NAME`, if the simulation has that file.
    pub fn file(&self, name: &str) -> Option<String> {
        let each_cpu = |text: &dyn Fn(u32) -> String| String::from_iter((0..self.cpus).map(text));
        Some(match name {
            "cpuinfo" => each_cpu(&|cpu| {
                let flags = format!("fpu cx8 cmov mmx fxsr sse sse2 lm{}", self.cpu_flags);
                format!("processor\t: {cpu}\nmodel name\t: simulated\nflags\t\t: {flags}\n\n")
            }),
            "meminfo" => format!(
                "MemTotal: {0} kB\nMemFree: {0} kB\nMemAvailable: {0} kB\nBuffers: 0 kB\n\
                 Cached: 0 kB\nSwapTotal: 0 kB\nSwapFree: 0 kB\n",
                self.memory_bytes / 1024
            ),
            "stat" => {
                let cpus = each_cpu(&|cpu| format!("cpu{cpu} 0 0 0 0 0 0 0 0 0 0\n"));
                let booted = WALL_CLOCK_AT_START_S - UPTIME_AT_START_NS / SECOND_NS;
                format!("cpu  0 0 0 0 0 0 0 0 0 0\n{cpus}ctxt 0\nbtime {booted}\nprocesses 1\n")
            }
            "sys/kernel/hostname" => format!("{}\n", self.host_name),
            "uptime" => {
                let ticks = self.uptime_ns / TICK_NS;
                format!("{}.{:02} 0.00\n", ticks / 100, ticks % 100)
            }
            "version" => format!("Linux version {RELEASE} (seedbed) #1\n"),
            _ => format!("{}\n", FIXED.iter().find(|(known, _)| *known == name)?.1),
        })
    }
}

/// The state of a process that `/proc` shows.
#[derive(Debug)]
pub struct ProcessFacts {
    /// The id of the thread whose folder is read.
    pub thread: i32,
    /// The id of its process.
    pub process: i32,
    /// The id of the parent.
    pub parent: i32,
    /// The id of the process group.
    pub group: i32,
    /// The id of the session.
    pub session: i32,
    /// The name of the thread.
    pub name: String,
    /// A letter and its meaning, such as `R (running)`.
    pub state: &'static str,
    /// The number of threads.
    pub threads: usize,
    /// The simulated CPU time.
    pub cpu_time_ns: u64,
    /// The lines of `status` about ids and capabilities, if the host has simulated users.
    pub credentials: Option<String>,
}

impl ProcessFacts {
    /// The text of `/proc/PID/NAME`, if the simulation has that file.
    pub fn file(&self, name: &str) -> Option<String> {
        Some(match name {
            "cgroup" => "0::/\n".to_owned(),
            "comm" => format!("{}\n", self.name),
            "coredump_filter" => "00000033\n".to_owned(),
            "mountinfo" => "1 1 0:1 / / rw - ext4 /dev/root rw\n".to_owned(),
            "mounts" => "/dev/root / ext4 rw 0 0\n".to_owned(),
            "cpuset" => "/\n".to_owned(),
            "gid_map" | "uid_map" => format!("{0:10} {0:10} {1}\n", 0, u32::MAX),
            "io" => [
                "rchar",
                "wchar",
                "syscr",
                "syscw",
                "read_bytes",
                "write_bytes",
                "cancelled_write_bytes",
            ]
            .map(|counter| format!("{counter}: 0\n"))
            .concat(),
            "loginuid" | "sessionid" => u32::MAX.to_string(),
            "oom_adj" | "oom_score" | "oom_score_adj" => "0\n".to_owned(),
            "stat" => self.stat(),
            "statm" => {
                format!("{} {1} 0 0 0 {1} 0\n", VIRTUAL_KIB / PAGE_KIB, RESIDENT_KIB / PAGE_KIB)
            }
            "status" => self.status(),
            _ => return None,
        })
    }

    fn stat(&self) -> String {
        /// The fields after `rsslim` are addresses, masks and counters.
        const ZERO_FIELDS: usize = 27;
        let ProcessFacts { thread, parent, group, session, name, threads, .. } = self;
        let (state, ticks) = (&self.state[..1], self.cpu_time_ns / TICK_NS);
        format!(
            "{thread} ({name}) {state} {parent} {group} {session} 0 -1 0 0 0 0 0 {ticks} 0 0 0 \
             20 0 {threads} 0 {} {} {} {}{}\n",
            UPTIME_AT_START_NS / TICK_NS,
            VIRTUAL_KIB * 1024,
            RESIDENT_KIB / PAGE_KIB,
            u64::MAX,
            " 0".repeat(ZERO_FIELDS),
        )
    }

    fn status(&self) -> String {
        let ProcessFacts { thread, process, parent, name, state, threads, .. } = self;
        let ids = format!("\t{USER_ID}").repeat(4);
        let of_only_user = format!("Uid:{ids}\nGid:{ids}\nGroups:\t\n");
        let credentials = self.credentials.as_ref().unwrap_or(&of_only_user);
        format!(
            "Name:\t{name}\nState:\t{state}\nTgid:\t{process}\nPid:\t{thread}\nPPid:\t{parent}\n\
             TracerPid:\t0\n{credentials}VmPeak:\t{VIRTUAL_KIB} kB\n\
             VmSize:\t{VIRTUAL_KIB} kB\nVmHWM:\t{RESIDENT_KIB} kB\nVmRSS:\t{RESIDENT_KIB} kB\n\
             VmSwap:\t0 kB\nThreads:\t{threads}\nvoluntary_ctxt_switches:\t0\n\
             nonvoluntary_ctxt_switches:\t0\n"
        )
    }
}
