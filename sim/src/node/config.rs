//! The configuration of a run: hosts, network and limits. The scenario runner fills it in.

use std::sync::Arc;
use std::time::Duration;

use serde::Serialize;

use crate::clock::Uncertainty;
use crate::disk::{CrashModel, FileSystemKind};
use crate::network::NetworkConfig;
use crate::node::shared::Buggify;
use crate::util::distribution::Distribution;
use crate::util::host_names::HostNames;
use crate::util::time::duration_nanos;

/// The initial settings of a simulation. Workloads, invariants and observers are added separately.
#[derive(Clone, Debug)]
pub struct Config {
    /// The seed of every random stream.
    pub seed: u64,
    /// The hosts by index; their ids are `n1`, `n2`, ...
    pub hosts: Vec<HostConfig>,
    /// The names of the hosts, if they have any.
    pub host_names: HostNames,
    /// How many client hosts there are on the network.
    pub clients: u32,
    /// The network at the start.
    pub network: NetworkConfig,
    /// Each host boots at a random time in `0..boot_spread`. If this is zero, all hosts boot at
    /// time zero, in index order.
    pub boot_spread: Duration,
    /// The delay before the supervisor restarts a host that crashed itself.
    pub restart_after: Duration,
    /// The default effect of a power failure on unsynced writes. It must not be
    /// [`CrashModel::Process`].
    pub crash_model: CrashModel,
    /// The maximum number of datagrams and client requests queued for a paused or busy host.
    /// Further ones are dropped. Streams and connections never drop a message for this reason.
    pub inbox: usize,
    /// Ends a run that does not end by itself.
    pub limits: Limits,
    /// How often protocols take unusual but legal code paths.
    pub buggify: Buggify,
}

/// The processor of a host. It determines how long handlers take, excluding disk and network time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Cpu {
    /// The speed in parts per million of full speed. At 500,000, [`crate::Context::busy`] takes
    /// twice as long. Zero is treated as 1.
    pub speed_ppm: u32,
    /// The base cost of each handler call at full speed. [`crate::Context::busy`] adds to it.
    pub step: Duration,
}

impl Default for Cpu {
    fn default() -> Self {
        Cpu::PLAIN
    }
}

impl Cpu {
    /// Full speed, and handler calls take no time.
    pub const PLAIN: Cpu = Cpu { speed_ppm: Cpu::FULL_PPM, step: Duration::ZERO };

    /// Full speed, in parts per million.
    pub const FULL_PPM: u32 = 1_000_000;

    /// Returns the duration of a handler call on this processor, rounded up. `busy` is the time
    /// that the handler passed to [`crate::Context::busy`].
    pub fn takes(&self, busy: Duration) -> Duration {
        let full = u128::from(duration_nanos(busy.saturating_add(self.step)));
        let taken = (full * u128::from(Cpu::FULL_PPM)).div_ceil(u128::from(self.speed_ppm.max(1)));
        Duration::from_nanos(u64::try_from(taken).unwrap_or(u64::MAX))
    }

    /// Combines two slowdowns: speeds multiply, and the costs of a handler call add up.
    #[must_use]
    pub fn slowed_by(self, other: Cpu) -> Cpu {
        let speed = u64::from(self.speed_ppm) * u64::from(other.speed_ppm);
        let speed = (speed / u64::from(Cpu::FULL_PPM)).max(1);
        Cpu {
            speed_ppm: u32::try_from(speed).unwrap_or(u32::MAX),
            step: self.step.saturating_add(other.step),
        }
    }
}

/// One host.
#[derive(Clone, Debug)]
pub struct HostConfig {
    /// The host's role in the scenario.
    pub role: String,
    /// Whether the host exists. An absent host leaves a gap in the numbering, so the other hosts
    /// keep their random streams.
    pub present: bool,
    /// Whether the host is a spare. A spare is not a member and stays down until
    /// [`crate::control::KernelFault::Join`] boots it. Spares must come after all other hosts.
    pub spare: bool,
    /// Whether the host only supports the cluster. It boots with the members, but is not one of
    /// them. Such hosts must come after all members.
    pub auxiliary: bool,
    /// The initial wall clock offset in nanoseconds. Negative means behind.
    pub clock_offset_ns: i64,
    /// The drift of both clocks in parts per million. Positive means fast.
    pub clock_drift_ppm: i64,
    /// The error bound that the host assumes for its wall clock.
    pub clock_error: Duration,
    /// The polling settings, if a time server corrects the wall clock.
    pub clock_uncertainty: Option<Uncertainty>,
    /// The processor, which determines how long handlers take.
    pub cpu: Cpu,
    /// The latency and capacity of the host's disk.
    pub disk: DiskConfig,
    /// Files that are already durable on the disk at the first boot.
    pub files: Vec<(String, Arc<[u8]>)>,
}

impl HostConfig {
    /// A host with perfect clocks and the default disk.
    pub fn new(role: impl Into<String>) -> Self {
        HostConfig {
            role: role.into(),
            present: true,
            spare: false,
            auxiliary: false,
            clock_offset_ns: 0,
            clock_drift_ppm: 0,
            clock_error: Duration::ZERO,
            clock_uncertainty: None,
            cpu: Cpu::PLAIN,
            disk: DiskConfig::default(),
            files: Vec::new(),
        }
    }

    pub(crate) fn is_member(&self) -> bool {
        self.present && !self.spare && !self.auxiliary
    }
}

/// The latency and capacity of a disk.
#[derive(Clone, Debug, PartialEq)]
pub struct DiskConfig {
    /// The latency of one read. It counts as busy time of the handler call.
    pub read: Distribution,
    /// The latency of one sync once the device is free. Syncs complete in order.
    pub sync: Distribution,
    /// Bytes per second; unlimited if `None`. The transfer time is added to each read and sync.
    pub throughput: Option<u64>,
    /// The maximum space of all files in bytes; unlimited if `None`.
    pub capacity: Option<u64>,
    /// The rules that say when a change of a name becomes durable.
    pub file_system: FileSystemKind,
}

impl DiskConfig {
    pub(crate) fn transfer_ns(&self, bytes: u64) -> u64 {
        self.throughput.map_or(0, |rate| {
            let ns = u128::from(bytes) * 1_000_000_000 / u128::from(rate.max(1));
            u64::try_from(ns).unwrap_or(u64::MAX)
        })
    }
}

impl Default for DiskConfig {
    /// Reads are instant. Syncs take 0.1 to 1 ms, as on a good SSD.
    fn default() -> Self {
        DiskConfig {
            read: Distribution::Constant(0),
            sync: Distribution::Uniform { min: 100_000, max: 1_000_000 },
            throughput: None,
            capacity: None,
            file_system: FileSystemKind::Posix,
        }
    }
}

/// Limits on the size of a run. A run that reaches one ends with the verdict unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The total number of events.
    pub events: u64,
    /// The number of events at one instant. This catches a node that messages itself forever.
    pub events_per_instant: u64,
    /// Estimated memory in bytes: hosts, nodes, disks, clients, connections, pending events and the
    /// history.
    pub memory: u64,
}

impl Default for Limits {
    fn default() -> Self {
        Limits { events: 50_000_000, events_per_instant: 1_000_000, memory: 4 << 30 }
    }
}

impl Config {
    /// Default settings for `count` hosts of one role, without clients.
    pub fn new(seed: u64, count: u32) -> Self {
        Config {
            seed,
            hosts: (0..count).map(|_| HostConfig::new("node")).collect(),
            host_names: HostNames::default(),
            clients: 0,
            network: NetworkConfig::default(),
            boot_spread: Duration::from_millis(10),
            restart_after: Duration::from_secs(1),
            crash_model: CrashModel::Torn,
            inbox: 10_000,
            limits: Limits::default(),
            buggify: Buggify::OFF,
        }
    }
}
