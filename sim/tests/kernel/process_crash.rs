//! A process crash keeps the page cache, and a power failure does not.

use std::cell::RefCell;
use std::rc::Rc;

use seedbed_sim::control::{
    CrashPoint, CrashTiming, DiskFault, FailureMode, KernelFault, Rate, UNSYNCED_DATA_KEPT,
    UNSYNCED_DATA_LOST,
};
use seedbed_sim::{Context, CrashModel, Observation, OpenFlags, OrCrash, Watch, ensure, invariant};

use crate::kernel::puppet::*;

const KILL: KernelFault = KernelFault::Crash(N1, Some(CrashModel::Process));
const POWER_FAILURE: KernelFault = KernelFault::Crash(N1, Some(CrashModel::Strict));

const WRITE: u64 = 0;
const SYNC: u64 = 1;
const EXIT: u64 = 2;
const REBOOT: u64 = 3;
const RECOVER: u64 = 4;
const SYNC_OR_CRASH: u64 = 5;

/// A host that obeys the orders above, and records the file `log` at each restart.
struct Writer {
    world: World,
    read_back: Rc<RefCell<Vec<String>>>,
}

fn read_log(ctx: &mut Context<'_, Puppet>) -> String {
    String::from_utf8(ctx.disk().read("log").unwrap_or_default().into_owned()).unwrap()
}

impl Writer {
    fn new() -> Writer {
        let read_back = Rc::new(RefCell::new(Vec::new()));
        let record = read_back.clone();
        let strict =
            |config: &mut seedbed_sim::control::Config| config.crash_model = CrashModel::Strict;
        let world = World::tuned(1, strict, move |_, ctx, event| match event {
            Event::Boot if ctx.incarnation() > 1 => record.borrow_mut().push(read_log(ctx)),
            Event::Asked { op: WRITE, .. } => {
                for byte in b"abc" {
                    ctx.disk().append("log", &[*byte]).unwrap();
                }
            }
            Event::Asked { op: SYNC, .. } => ctx.sync(),
            Event::Asked { op: EXIT, .. } => ctx.crash(),
            Event::Asked { op: REBOOT, .. } => ctx.reboot(),
            Event::Asked { op: RECOVER, .. } => {
                let result = ctx.disk().sync_before_recovery();
                assert_eq!(ctx.disk().sync_before_recovery(), result, "a second caller agrees");
                if result.is_ok() {
                    ctx.set_timer(0, ms(0));
                }
            }
            Event::Asked { op: SYNC_OR_CRASH, .. } => {
                let files = ctx.file_system();
                files.open("log", OpenFlags::WRITE).and_then(|log| log.sync()).or_crash(ctx);
            }
            _ => {}
        });
        Writer { world, read_back }
    }

    /// Injects a crash, and restarts the host 1 ms later.
    fn crash_at(&mut self, millis: u64, fault: KernelFault) {
        let hold = self.world.stop_at(millis).inject(fault).expect("the host is up");
        self.world.stop_at(millis + 1).release(hold);
    }

    fn read_back(&mut self) -> Vec<String> {
        self.world.until(10_000);
        self.read_back.take()
    }
}

#[test]
fn unsynced_writes_survive_a_process_crash_but_not_the_next_power_failure() {
    let mut host = Writer::new();
    host.world.order_at(1, N1, WRITE);
    host.crash_at(10, KILL);
    host.crash_at(20, KILL);
    host.crash_at(30, POWER_FAILURE);
    assert_eq!(host.read_back(), ["abc", "abc", ""]);
    let reached_at =
        |wanted| host.world.sim.milestones().times().find(|times| times.name == wanted)?.first;
    assert_eq!(reached_at(UNSYNCED_DATA_KEPT), Some(at(10)));
    assert_eq!(reached_at(UNSYNCED_DATA_LOST), Some(at(30)));
}

#[test]
fn a_sync_covers_the_writes_of_an_earlier_process() {
    let mut host = Writer::new();
    host.world.order_at(1, N1, WRITE);
    host.crash_at(10, KILL);
    host.world.order_at(20, N1, SYNC);
    host.crash_at(40, POWER_FAILURE);
    assert_eq!(host.read_back(), ["abc", "abc"]);
}

#[test]
fn a_sync_in_flight_ends_with_its_process() {
    let mut host = Writer::new();
    host.world.order_at(1, N1, WRITE).order_at(2, N1, SYNC);
    host.crash_at(5, KILL);
    host.crash_at(100, POWER_FAILURE);
    assert_eq!(host.read_back(), ["abc", ""]);
}

#[test]
fn an_exit_keeps_the_page_cache_and_a_reboot_loses_it() {
    let mut host = Writer::new();
    host.world.order_at(1, N1, WRITE).order_at(2, N1, EXIT).order_at(2000, N1, REBOOT);
    assert_eq!(host.read_back(), ["abc", ""]);
}

#[test]
fn nothing_that_follows_a_crash_leaves_the_host_or_reaches_its_disk() {
    let mut world = World::obeying(2, |ctx, _, _| {
        ctx.disk().append("log", b"before").unwrap();
        ctx.send(N2, word(1));
        ctx.crash();
        ctx.disk().append("log", b" after").unwrap();
        ctx.send(N2, word(2));
        ctx.broadcast(word(3));
    });
    let seen = world.order_at(1, N1, 0).seen(5_000);
    let heard = Vec::from_iter(seen.iter().filter(|line| line.contains("n2 has")));
    assert!(matches!(&heard[..], [only] if only.ends_with("has 1 of n1")), "{seen:?}");
    assert_eq!(world.sim.view().disk(N1).read("log").unwrap(), &b"before"[..]);
}

#[test]
fn a_reboot_after_a_crash_loses_no_write() {
    let mut world = World::obeying(1, |ctx, _, _| {
        ctx.disk().append("log", b"unsynced").unwrap();
        ctx.crash();
        ctx.reboot();
    });
    world.order_at(1, N1, 0).until(5_000);
    assert!(world.sim.view().disk_has_unsynced_writes(N1));
}

/// The rest of the handler may have worked with the default value from `or_crash`.
#[test]
fn no_invariant_sees_a_node_that_has_crashed_itself() {
    const SPOILT: u64 = 7;
    let mut world = World::new(2, |state, ctx, event| match event {
        Event::Boot if ctx.incarnation() != 2 => {}
        Event::Boot | Event::Asked { op: EXIT, .. } => {
            // The step lasts, so the other host's handler runs before the crash.
            ctx.busy(ms(5));
            ctx.crash();
            *state = SPOILT;
        }
        _ => {}
    });
    let watch = Watch::HANDLED | Watch::BOOTED;
    world.sim.set_invariants(vec![invariant::<Puppet>("unspoilt", "", watch, |seen, world| {
        let is_shown = matches!(seen, Observation::Booted { node, .. } if node.state == SPOILT);
        let is_visible = world.nodes().any(|(_, node)| node.state == SPOILT);
        ensure(!is_shown && !is_visible, String::new)
    })]);
    world.order_at(1, N1, EXIT).order_at(3, N2, WRITE).until(5_000);
    assert!(world.sim.violations().is_empty() && world.sim.incarnation(N1) == 3);
}

/// After a mere restart of the process, the page cache would still show the lost data.
#[test]
fn or_crash_reboots_after_a_failed_sync() {
    let mut host = Writer::new();
    let fault = DiskFault::new(FailureMode::FailedSyncs(Rate::next(1)), 0);
    host.world.stop_at(0).inject(KernelFault::Disk(N1, fault));
    host.world.order_at(1, N1, WRITE).order_at(2, N1, SYNC_OR_CRASH);
    assert_eq!(host.read_back(), [""]);
}

#[test]
fn the_power_can_fail_while_the_process_is_down() {
    let mut host = Writer::new();
    host.world.order_at(1, N1, WRITE).order_at(2, N1, EXIT);
    assert_eq!(host.world.stop_at(5).inject(KILL), None, "no process is left to kill");
    let hold = host.world.sim.inject(POWER_FAILURE).expect("the machine is running");
    assert_eq!(host.world.sim.inject(POWER_FAILURE), None);
    assert!(!host.world.stop_at(3000).is_up(N1), "the supervisor has no power either");
    host.world.sim.release(hold);
    assert_eq!(host.read_back(), [""]);
}

#[test]
fn a_process_crash_can_fall_between_any_two_disk_calls() {
    let mut seen = Vec::new();
    for salt in 0..40 {
        let mut host = Writer::new();
        let model = Some(CrashModel::Process);
        let point = CrashPoint { at: CrashTiming::Disk, model, blank: false, salt };
        let hold = host.world.stop_at(1).inject(KernelFault::CrashAt(N1, point)).unwrap();
        // The first order changes nothing on the disk, so the crash waits for the second one.
        host.world.order_at(2, N1, SYNC).order_at(3, N1, WRITE);
        host.world.stop_at(4).release(hold);
        seen.extend(host.read_back());
    }
    seen.sort();
    seen.dedup();
    assert_eq!(seen, ["", "a", "ab", "abc"]);
}

#[test]
fn the_next_process_gets_the_error_of_a_sync_that_the_previous_one_never_saw() {
    let mut host = Writer::new();
    let fault = DiskFault::new(FailureMode::FailedSyncs(Rate::next(1)), 0);
    host.world.stop_at(1).inject(KernelFault::Disk(N1, fault));
    host.world.order_at(2, N1, WRITE).order_at(3, N1, SYNC);
    host.world.stop_at(4).inject(KernelFault::Pause(N1));
    host.crash_at(20, KILL);
    // The second process reads the lost data from the cache. It then gets the error and reboots.
    assert_eq!(host.read_back(), ["abc", ""]);
}

#[test]
fn a_recovery_waits_for_a_sync_only_if_the_previous_process_left_unsynced_writes() {
    let mut host = Writer::new();
    host.world.order_at(1, N1, WRITE).order_at(2, N1, RECOVER);
    host.crash_at(10, KILL);
    host.world.order_at(20, N1, RECOVER).order_at(40, N1, RECOVER);
    assert_eq!(host.world.seen(50), ["2ms n1 timer 0", "30ms n1 timer 0", "40ms n1 timer 0"]);
    host.crash_at(60, POWER_FAILURE);
    assert_eq!(host.read_back(), ["abc", "abc"]);
}

#[test]
fn a_recovery_whose_sync_fails_reboots_the_host() {
    let mut host = Writer::new();
    host.world.order_at(1, N1, WRITE);
    host.crash_at(10, KILL);
    let fault = DiskFault::new(FailureMode::FailedSyncs(Rate::next(1)), 0);
    host.world.sim.inject(KernelFault::Disk(N1, fault));
    assert_eq!(host.world.order_at(20, N1, RECOVER).seen(50), [""; 0]);
    assert_eq!(host.read_back(), ["abc", ""]);
}

#[test]
fn the_first_sync_of_the_next_process_returns_an_unseen_error() {
    let mut world = World::new(1, |_, ctx, event| match event {
        Event::Boot if ctx.incarnation() == 1 => {
            ctx.disk().append("log", b"lost").unwrap();
            ctx.sync();
        }
        Event::Boot => assert!(ctx.file_system().sync_all().is_err()),
        _ => {}
    });
    let fault = DiskFault::new(FailureMode::FailedSyncs(Rate::next(1)), 0);
    world.stop_at(1).inject(KernelFault::Disk(N1, fault));
    world.sim.inject(KernelFault::Pause(N1));
    let hold = world.stop_at(20).inject(KILL).unwrap();
    world.sim.release(hold);
    assert_eq!(world.until(30).sim.incarnation(N1), 2);
}
