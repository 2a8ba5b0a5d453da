//! The part of a host that a handler may touch: its disk, its clocks, its random streams.

use std::cell::Cell;
use std::time::Duration;

use crate::clock::Clocks;
use crate::disk::{CrashLoss, CrashModel, Disk};
use crate::node::assertions::AssertionReports;
use crate::node::connections::ConnectionTable;
use crate::node::effects::RawEffect;
use crate::node::files::mount::Mount;
use crate::node::footprint::Footprint;
use crate::node::hosted::{Activity, Startup};
use crate::node::isolation::Obstacle;
use crate::node::logs::{self, LogCapture};
use crate::node::shared::{Buggify, Shared};
use crate::util::id::NodeId;
use crate::util::rng::{Purpose, Rng, Streams};
use crate::util::time::SimTime;
use crate::util::vec_map::VecMap;

/// A host's disk, clocks and random streams. They live outside the node, so that a handler can
/// borrow the machine and the node mutably at once.
#[derive(Debug)]
pub(crate) struct Machine {
    /// Empty while a handler runs on a host with a mount; see [`Machine::with_disk`].
    pub(crate) disk: Disk,
    /// `None` unless the run is traced or the host has used an owned handle.
    pub(crate) side_channels: Option<Box<SideChannels>>,
    /// Whether the node has called `ctx.reboot()`. Any crash is then a power failure.
    pub(crate) is_rebooting: bool,
    /// The latest value of `Runtime::set_recovering`.
    pub(crate) is_recovering: bool,
    /// Whether this boot has called `Runtime::skip_final_sync`.
    pub(crate) skips_final_sync: bool,
    /// The disk's fingerprint when it was last folded into the run's digest.
    pub(crate) disk_folded: u64,
    pub(crate) clocks: Clocks,
    /// The number of boots so far.
    pub(crate) incarnation: u32,
    /// Whether this step used the disk or took time. Most steps do neither.
    pub(crate) is_slow: bool,
    /// How long this step takes, without its reads.
    pub(crate) busy: Duration,
    /// The disk reads of this step. The host is busy while they run.
    pub(crate) reads: Reads,
    /// Whether a handler has read a clock. A schedule resets it before each input.
    pub(crate) has_read_clock: Cell<bool>,
    /// Replaces the random streams of all nodes during one input of a schedule.
    pub(crate) scheduled: Option<Box<Rng>>,
    pub(crate) streams: HostStreams,
    buggify: Option<Box<BuggifySites>>,
    rare: Option<Box<RareState>>,
}

/// The random streams that every host has.
#[derive(Debug)]
pub(crate) struct HostStreams {
    /// The stream of the top-level node.
    node: Rng,
    pub(crate) network: Rng,
    pub(crate) device: Rng,
}

impl HostStreams {
    fn open(streams: &Streams, me: NodeId) -> HostStreams {
        let open = |purpose| streams.open(purpose, u64::from(me.number()));
        HostStreams {
            node: open(Purpose::Host),
            network: open(Purpose::Network),
            device: open(Purpose::Disk),
        }
    }
}

/// State that most protocols never need.
#[derive(Debug, Default)]
struct RareState {
    /// The random streams of embedded protocols.
    nested: VecMap<u64, Rng>,
    connections: ConnectionTable,
    obstacle: Option<Obstacle>,
    assertions: AssertionReports,
    footprint: Footprint,
    startup: Startup,
    activity: Option<Activity>,
}

/// The disk reads of one step.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Reads {
    pub(crate) count: u32,
    pub(crate) bytes: u64,
}

impl Reads {
    pub(crate) fn add(&mut self, bytes: usize) {
        self.count += 1;
        self.bytes += bytes as u64;
    }
}

/// The ways in which a handler acts without its context: owned handles of the disk, and log lines.
#[derive(Debug, Default)]
pub(crate) struct SideChannels {
    mount: Option<Mount>,
    /// `Some` while a handler of a traced run executes.
    log_capture: Option<LogCapture>,
    /// `Some` once the running handler has called `ctx.crash()`.
    at_crash: Option<MachineAtCrash>,
}

/// What the rest of a handler could still change after it has crashed its host.
#[derive(Debug)]
struct MachineAtCrash {
    disk: Disk,
    is_rebooting: bool,
    busy: Duration,
}

impl SideChannels {
    #[inline(always)]
    fn collect_effects(&self, list: &mut Vec<RawEffect>) {
        if self.log_capture.is_some() || self.mount.as_ref().is_some_and(Mount::may_have_effects) {
            self.move_effects(list);
        }
    }

    #[inline(never)]
    fn move_effects(&self, list: &mut Vec<RawEffect>) {
        if let Some(mount) = self.mount.as_ref().filter(|mount| mount.may_have_effects()) {
            mount.move_effects(list);
        }
        if self.log_capture.is_some() {
            list.extend(logs::take_lines().into_iter().map(|line| RawEffect::Log(Box::new(line))));
        }
    }
}

/// Side channels.
impl Machine {
    fn existing_mount(&self) -> Option<&Mount> {
        self.side_channels.as_ref()?.mount.as_ref()
    }

    pub(crate) fn has_mount(&self) -> bool {
        self.existing_mount().is_some()
    }

    /// Returns the mount of this incarnation. Only a handler may call this.
    pub(crate) fn mount(&mut self, shared: &Shared) -> Mount {
        if !self.has_mount() {
            self.side_channels.get_or_insert_default().mount = Some(Mount::default());
            self.lend_disk(shared);
        }
        self.existing_mount().expect("created above").clone()
    }

    #[inline]
    fn lend_disk(&mut self, shared: &Shared) {
        if let Some(mount) = self.side_channels.as_ref().and_then(|side| side.mount.as_ref()) {
            mount.receive_disk(std::mem::take(&mut self.disk), shared.marks_disk);
        }
    }

    /// Runs `call` on the disk, wherever it is. Only a handler may call this.
    #[inline]
    pub(crate) fn with_disk<T>(&mut self, call: impl FnOnce(&mut Disk) -> T) -> T {
        let mount = self.side_channels.as_ref().and_then(|side| side.mount.as_ref());
        let mut state = mount.map(Mount::lock);
        call(state.as_mut().and_then(|state| state.disk.as_mut()).unwrap_or(&mut self.disk))
    }

    /// Like [`Machine::with_disk`], without changing the disk.
    #[inline]
    pub(crate) fn inspect_disk<T>(&self, call: impl FnOnce(&Disk) -> T) -> T {
        let state = self.existing_mount().map(Mount::lock);
        call(state.as_ref().and_then(|state| state.disk.as_ref()).unwrap_or(&self.disk))
    }

    /// Prepares the side channels for a handler.
    #[cold]
    pub(crate) fn open_side_channels(&mut self, shared: &Shared) {
        self.lend_disk(shared);
        if let Some(bridges) = &shared.log_bridges {
            self.side_channels.get_or_insert_default().log_capture =
                Some(LogCapture::start(bridges));
        }
    }

    /// Appends the effects of the side channels so far to `list`.
    #[cold]
    pub(crate) fn collect_side_effects(&self, list: &mut Vec<RawEffect>) {
        if let Some(side_channels) = &self.side_channels {
            side_channels.collect_effects(list);
        }
    }

    /// Collects the last effects of a handler, and takes the disk back.
    #[cold]
    pub(crate) fn close_side_channels(&mut self, list: &mut Vec<RawEffect>) {
        let Some(side_channels) = &mut self.side_channels else { return };
        side_channels.collect_effects(list);
        side_channels.log_capture = None;
        let Some(returned) = side_channels.mount.as_ref().and_then(Mount::return_disk) else {
            return;
        };
        self.disk = returned.disk;
        self.reads.count += returned.reads.count;
        self.reads.bytes += returned.reads.bytes;
        // A fault may have changed the disk before the step.
        self.is_slow |= returned.was_used || self.disk.fingerprint() != self.disk_folded;
    }

    /// Remembers the machine at the handler's first crash. The handler can go on using the disk
    /// without new errors, because [`Machine::return_to_crash`] will undo all that it does.
    #[cold]
    pub(crate) fn remember_crash(&mut self) {
        if self.side_channels.get_or_insert_default().at_crash.is_none() {
            let disk = self.inspect_disk(Disk::clone);
            let at_crash =
                MachineAtCrash { disk, is_rebooting: self.is_rebooting, busy: self.busy };
            self.side_channels.get_or_insert_default().at_crash = Some(at_crash);
        }
    }

    /// Returns whether the handler that has just ended has crashed its host.
    pub(crate) fn return_to_crash(&mut self) -> bool {
        let at_crash = self.side_channels.as_mut().and_then(|side| side.at_crash.take());
        let Some(MachineAtCrash { disk, is_rebooting, busy }) = at_crash else { return false };
        (self.disk, self.is_rebooting, self.busy) = (disk, is_rebooting, busy);
        true
    }

    /// Forgets the step and the open files of a process that has ended.
    pub(crate) fn end_process(&mut self) {
        self.reads = Reads::default();
        self.busy = Duration::ZERO;
        self.is_slow = false;
        self.is_rebooting = false;
        self.is_recovering = false;
        self.skips_final_sync = false;
        self.disk.close_all();
        if let Some(side_channels) = &mut self.side_channels {
            side_channels.mount = None;
        }
    }
}

impl Machine {
    /// A machine that has never booted.
    pub(crate) fn new(streams: &Streams, me: NodeId) -> Machine {
        Machine {
            disk: Disk::default(),
            side_channels: None,
            is_rebooting: false,
            is_recovering: false,
            skips_final_sync: false,
            disk_folded: 0,
            clocks: Clocks::default(),
            incarnation: 0,
            is_slow: false,
            busy: Duration::ZERO,
            reads: Reads::default(),
            has_read_clock: Cell::new(false),
            scheduled: None,
            streams: HostStreams::open(streams, me),
            buggify: None,
            rare: None,
        }
    }

    /// The random stream of the embedded protocol `nest`, or of the top-level node if `nest` is 0.
    #[inline]
    pub(crate) fn rng(&mut self, streams: &Streams, me: NodeId, nest: u64) -> &mut Rng {
        if nest == 0 && self.scheduled.is_none() {
            return &mut self.streams.node;
        }
        self.other_rng(streams, me, nest)
    }

    fn other_rng(&mut self, streams: &Streams, me: NodeId, nest: u64) -> &mut Rng {
        if let Some(scheduled) = &mut self.scheduled {
            return scheduled;
        }
        self.rare.get_or_insert_default().nested.entry(nest).or_insert_with(|| {
            let index = crate::util::rng::mix(nest, u64::from(me.number())) >> 8;
            streams.open(Purpose::Nested, index)
        })
    }

    /// The process's listeners and connections. `None` means that it has none.
    pub(crate) fn connections(&self) -> Option<&ConnectionTable> {
        Some(&self.rare.as_ref()?.connections)
    }

    pub(crate) fn connections_mut(&mut self) -> &mut ConnectionTable {
        &mut self.rare.get_or_insert_default().connections
    }

    pub(crate) fn obstacle(&self) -> Option<&Obstacle> {
        self.rare.as_ref()?.obstacle.as_ref()
    }

    pub(crate) fn set_obstacle(&mut self, obstacle: Obstacle) {
        self.rare.get_or_insert_default().obstacle = Some(obstacle);
    }

    pub(crate) fn assertion_reports(&self) -> Option<&AssertionReports> {
        Some(&self.rare.as_ref()?.assertions)
    }

    pub(crate) fn assertion_reports_mut(&mut self) -> &mut AssertionReports {
        &mut self.rare.get_or_insert_default().assertions
    }

    pub(crate) fn footprint(&self) -> Option<&Footprint> {
        Some(&self.rare.as_ref()?.footprint)
    }

    pub(crate) fn footprint_mut(&mut self) -> &mut Footprint {
        &mut self.rare.get_or_insert_default().footprint
    }

    pub(crate) fn startup(&self) -> Option<&Startup> {
        Some(&self.rare.as_ref()?.startup)
    }

    pub(crate) fn startup_mut(&mut self) -> &mut Startup {
        &mut self.rare.get_or_insert_default().startup
    }

    pub(crate) fn activity(&self) -> Option<&Activity> {
        self.rare.as_ref()?.activity.as_ref()
    }

    pub(crate) fn activity_mut(&mut self) -> &mut Activity {
        self.rare.get_or_insert_default().activity.get_or_insert_default()
    }

    pub(crate) fn clear_connections(&mut self, has_power: bool, now: SimTime) {
        if let Some(rare) = &mut self.rare {
            rare.connections.clear(has_power, now);
        }
    }

    /// Applies the crash model to unsynced writes. For `operation`, see [`Disk::crash`].
    pub(crate) fn crash_disk(&mut self, model: CrashModel, operation: Option<u64>) -> CrashLoss {
        self.disk.crash(operation, model, &mut |bound| self.streams.device.below(bound))
    }

    /// Decides whether the buggify site `name` fires.
    #[cold]
    pub(crate) fn buggify(
        &mut self,
        shared: &Shared,
        me: NodeId,
        name: &'static str,
        Buggify { on, fires }: Buggify,
    ) -> bool {
        let sites = self.buggify.get_or_insert_with(|| {
            let rng = shared.streams.open(Purpose::Buggify, u64::from(me.number()));
            Box::new(BuggifySites { rng, known: VecMap::new() })
        });
        let site = sites.known.entry(name).or_insert_with(|| {
            // All hosts use the same stream here, so a site is enabled on all of them or on none.
            let on = shared.streams.open_named(Purpose::Buggify, 0, name).chance(on);
            BuggifySite { on, fired: 0 }
        });
        let fires = site.on && sites.rng.chance(fires);
        site.fired += u64::from(fires);
        fires
    }

    /// Each visited buggify site with the number of times it fired.
    pub(crate) fn buggified(&self) -> impl Iterator<Item = (&'static str, u64)> {
        let sites = self.buggify.iter().flat_map(|sites| &sites.known);
        sites.map(|(name, site)| (*name, site.fired))
    }
}

#[derive(Debug)]
struct BuggifySites {
    rng: Rng,
    known: VecMap<&'static str, BuggifySite>,
}

#[derive(Debug)]
struct BuggifySite {
    on: bool,
    fired: u64,
}
