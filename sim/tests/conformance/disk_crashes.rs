//! Crashes under each disk fault, and crashes before a file's name is synced.

use std::borrow::Cow;
use std::cell::RefCell;
use std::rc::Rc;

use seedbed_sim::CrashModel;
use seedbed_sim::control::{FailureMode, KernelFault, Rate, SpaceLimit};
use seedbed_sim::disk::{DiskErrorKind, DiskFault};

use crate::kernel::puppet::{N1, N2, World, ms, obey, word};

/// The op that reads the file.
const READ: u64 = 9;

/// The result of [`crashed`].
struct After {
    /// The contents of the file after the fault is released.
    bytes: Vec<u8>,
    /// Whether n2 received the acknowledgement of `BBBB` on time, at 41 ms.
    acked: bool,
    /// The results of the reads before and after the crash, while the fault was active.
    reads: Vec<Result<Vec<u8>, DiskErrorKind>>,
}

/// Runs this sequence on n1:
///
/// 1. Append three sectors of `A` and sync.
/// 2. Inject the fault.
/// 3. Append three sectors of `B` and sync.
/// 4. If the host is still up, append `CC` without a sync, crash and restart.
/// 5. Release the fault.
///
/// If `reads` is true, the host reads the file before the crash and after the restart.
fn crashed(mode: Option<FailureMode>, reads: bool) -> After {
    let seen = Rc::new(RefCell::new(Vec::new()));
    let seen_by_host = seen.clone();
    let mut world = World::tuned(
        2,
        |config| config.restart_after = ms(400),
        obey(move |ctx, _, order| {
            if order == READ {
                let read = ctx.disk().read("log").map(Cow::into_owned);
                return seen_by_host.borrow_mut().push(read.map_err(|error| error.kind));
            }
            let (byte, len) = [(b'A', 1536), (b'B', 1536), (b'C', 2)][order as usize];
            let written = ctx.disk().append("log", &vec![byte; len]);
            if order < 2 && written.is_ok() {
                ctx.sync();
                ctx.send(N2, word(order));
            }
        }),
    );
    world.order_at(5, N1, 0);
    let held = mode.map(|mode| {
        let fault = KernelFault::Disk(N1, DiskFault::new(mode, 12));
        world.stop_at(20).inject(fault).expect("the fault must take effect")
    });
    world.order_at(30, N1, 1);
    world.until(45);
    let look = |world: &mut World, millis| {
        if reads {
            world.order_at(millis, N1, READ);
        }
    };
    if world.sim.is_up(N1) {
        world.order_at(50, N1, 2);
        look(&mut world, 55);
        let crash =
            world.stop_at(60).inject(KernelFault::Crash(N1, Some(CrashModel::Strict))).unwrap();
        world.stop_at(70).release(crash);
        look(&mut world, 75);
    }
    if let Some(held) = held {
        world.stop_at(80).release(held);
    }
    let acked = world.seen(1000).contains(&"41ms n2 has 1 of n1".to_owned());
    assert!(world.sim.is_up(N1));
    let bytes = world.sim.view().disk(N1).read("log").unwrap().into_owned();
    After { bytes, acked, reads: seen.take() }
}

/// Like [`crashed`], without reads.
fn after_crash(mode: Option<FailureMode>) -> (Vec<u8>, bool) {
    let after = crashed(mode, false);
    (after.bytes, after.acked)
}

/// Returns one character per sector: `A`, `B`, or `0` for zeros.
fn sectors(bytes: &[u8]) -> String {
    let shown = bytes.chunks(512).map(|sector| {
        assert!(sector.iter().all(|byte| *byte == sector[0]), "a sector is partly written");
        if sector[0] == 0 { '0' } else { char::from(sector[0]) }
    });
    shown.collect()
}

#[test]
fn synced_data_survives_a_crash_and_unsynced_data_does_not() {
    let (bytes, acked) = after_crash(None);
    assert_eq!((&*sectors(&bytes), acked), ("AAABBB", true));
}

#[test]
fn a_lost_write_is_acknowledged_but_missing_after_a_crash() {
    let (bytes, acked) = after_crash(Some(FailureMode::LostWrites(Rate::ALWAYS)));
    assert_eq!((&*sectors(&bytes), acked), ("AAA", true));
}

#[test]
fn a_torn_write_is_acknowledged_but_partial_after_a_crash() {
    let (bytes, acked) = after_crash(Some(FailureMode::TornWrites(Rate::ALWAYS)));
    let found = sectors(&bytes);
    let (old, new) = found.split_at(3);
    assert_eq!((old, acked), ("AAA", true));
    assert!(new.contains('B') && new != "BBB", "{new}");
}

#[test]
fn a_misdirected_write_overwrites_other_data() {
    let (bytes, acked) = after_crash(Some(FailureMode::MisdirectedWrites(Rate::ALWAYS)));
    let found = sectors(&bytes);
    assert!(acked && found.len() == 3 && found.contains('B'), "{found}");
}

#[test]
fn bit_rot_survives_a_crash_until_released() {
    let anywhere = FailureMode::BitRot { within: Vec::new(), places: 9 };
    let after = crashed(Some(anywhere), true);
    let [Ok(before), Ok(rotten)] = &after.reads[..] else {
        panic!("bit rot must not fail reads: {:?}", after.reads);
    };
    assert_eq!(
        (&*sectors(&after.bytes), after.acked),
        ("AAABBB", true),
        "the release ends bit rot"
    );
    // Bit rot flips one bit in each of nine bytes that were durable when the fault started. The
    // crash loses `CC`.
    assert_eq!(rotten.len(), 3072);
    assert!(*before == [&rotten[..], b"CC"].concat(), "the crash changed the bit rot");
    let flipped = rotten.iter().zip(&after.bytes).map(|(rotten, sound)| rotten ^ sound);
    let spots: Vec<_> = flipped.enumerate().filter(|(_, flipped)| *flipped != 0).collect();
    assert_eq!(spots.len(), 9);
    assert!(spots.iter().all(|(at, flipped)| *at < 1536 && flipped.is_power_of_two()));
}

#[test]
fn a_failed_sync_is_not_acknowledged_and_loses_its_data() {
    let (bytes, acked) = after_crash(Some(FailureMode::FailedSyncs(Rate::next(1))));
    assert_eq!((&*sectors(&bytes), acked), ("AAA", false));
}

#[test]
fn a_failed_write_is_not_acknowledged() {
    let (bytes, acked) = after_crash(Some(FailureMode::WriteErrors(Rate::next(1))));
    assert_eq!((&*sectors(&bytes[..1536]), acked), ("AAA", false));
    assert_eq!(bytes.len(), 1536, "the partial write was not synced");
}

#[test]
fn a_write_to_a_full_disk_is_not_acknowledged() {
    let (bytes, acked) = after_crash(Some(FailureMode::Full(SpaceLimit::Free(600))));
    assert_eq!((&*sectors(&bytes), acked), ("AAA", false));
}

#[test]
fn read_errors_are_reported_and_lose_no_data() {
    let sound = crashed(None, true);
    let before = [&sound.bytes[..], b"CC"].concat();
    assert!(sound.reads == [Ok(before), Ok(sound.bytes.clone())], "reads must match the writes");
    for sticky in [false, true] {
        let failing = FailureMode::ReadErrors { rate: Rate::ALWAYS, sticky };
        let after = crashed(Some(failing), true);
        assert_eq!(after.reads, [Err(DiskErrorKind::Io), Err(DiskErrorKind::Io)]);
        assert!(after.acked && after.bytes == sound.bytes, "read errors must not lose data");
    }
}

#[test]
fn a_slow_disk_loses_no_acknowledged_data() {
    let slow = FailureMode::Slow { percent: 101, by: ms(0) };
    let (bytes, acked) = after_crash(Some(slow));
    assert_eq!((&*sectors(&bytes), acked), ("AAABBB", false), "the acknowledgement is late");
    let (bytes, acked) = after_crash(Some(FailureMode::Stuck));
    assert_eq!((&*sectors(&bytes), acked), ("AAA", false), "the crash interrupts the sync");
}

/// Without a directory sync, a `strict` crash undoes a creation or rename. Syncing the file's data
/// does not prevent this. After a directory sync, names survive under every crash model. See Pillai
/// et al., OSDI 2014.
#[test]
fn a_crash_loses_unsynced_names() {
    let names = |order: u64, model: CrashModel| {
        let mut world = World::obeying(1, |ctx, _, order| {
            if order == 9 {
                ctx.disk().append("old", b"data").unwrap();
                return ctx.sync();
            }
            ctx.disk().append("new", b"data").unwrap();
            ctx.disk().rename("old", "moved").unwrap();
            ctx.sync_file("new");
            ctx.sync_file("moved");
            if order == 1 {
                ctx.sync_dir("");
            }
        });
        world.order_at(1, N1, 9).order_at(20, N1, order);
        let crash = world.stop_at(100).inject(KernelFault::Crash(N1, Some(model))).unwrap();
        world.stop_at(110).release(crash);
        world.until(120);
        let disk = world.sim.view().disk(N1);
        ["new", "old", "moved"].map(|name| disk.len(name))
    };
    assert_eq!(names(0, CrashModel::Strict), [None, Some(4), None]);
    for model in [CrashModel::Strict, CrashModel::Ordered, CrashModel::Torn, CrashModel::Reorder] {
        assert_eq!(names(1, model), [Some(4), None, Some(4)], "{model:?}");
    }
}
