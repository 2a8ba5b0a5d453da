//! The effects of disk faults, while they are active and after their release.

use seedbed_sim::Probability;
use seedbed_sim::disk::{DiskFault, FailureMode, Rate, SECTOR_BYTES, SpaceLimit};

use super::*;

fn hold(disk: &mut Disk, number: u32, mode: FailureMode) -> bool {
    disk.hold(number, DiskFault::new(mode, 0x5EED + u64::from(number)))
}

/// Syncs everything and returns the error messages.
fn sync_errors(disk: &mut Disk) -> Vec<String> {
    let id = starts(disk, SyncScope::All);
    disk.complete_sync(id);
    disk.take_sync_errors().iter().map(|(_, error)| error.to_string()).collect()
}

fn durable_and_cached(disk: &Disk) -> [Vec<u8>; 2] {
    [disk.durable(), disk.view()].map(|view| view.read("a").unwrap().into_owned())
}

#[test]
fn a_lost_write_is_acknowledged_but_never_durable() {
    let mut disk = with_durable("a", b"old+");
    assert!(hold(&mut disk, 1, FailureMode::LostWrites(Rate::next(1))));
    disk.append("a", b"lost").unwrap();
    assert_eq!(sync_errors(&mut disk), [""; 0]);
    assert_eq!(durable_and_cached(&disk), [b"old+".to_vec(), b"old+lost".to_vec()]);
    assert_eq!((disk.hits(1), disk.has_lost_writes()), (1, true));
    // The next write succeeds, but its sync does not recover the lost write.
    disk.append("a", b"kept").unwrap();
    assert_eq!(sync_errors(&mut disk), [""; 0]);
    assert_eq!(disk.read("a").unwrap(), &b"old+lostkept"[..]);
    assert_eq!(crash_strictly(&mut disk), CrashLoss::default());
    assert_eq!(disk.read("a").unwrap(), &b"old+\0\0\0\0kept"[..]);
    assert!(disk.has_lost_writes(), "the flag must survive a crash");
}

#[test]
fn a_lost_overwrite_leaves_the_old_bytes() {
    let mut disk = with_durable("a", b"old!");
    hold(&mut disk, 1, FailureMode::LostWrites(Rate::ALWAYS));
    disk.write_at("a", 0, b"new").unwrap();
    sync(&mut disk, SyncScope::All);
    disk.release(1);
    crash_strictly(&mut disk);
    assert_eq!(disk.read("a").unwrap(), &b"old!"[..]);
}

#[test]
fn a_torn_write_leaves_old_and_new_sectors() {
    let sector = SECTOR_BYTES as usize;
    let mut outcomes = BTreeSet::new();
    for salt in 0..60 {
        let mut disk = with_durable("a", &vec![1; 4 * sector]);
        let mode = FailureMode::TornWrites(Rate::ALWAYS);
        assert!(disk.hold(1, DiskFault::new(mode, salt)));
        disk.write_at("a", 100, &vec![2; 3 * sector]).unwrap();
        sync(&mut disk, SyncScope::All);
        assert_eq!(disk.view().read("a").unwrap()[100..100 + 3 * sector], vec![2; 3 * sector]);
        crash_strictly(&mut disk);
        let bytes = disk.read("a").unwrap().into_owned();
        // The write spans sectors 0 to 3. Each sector is written atomically.
        let meant = |at: usize| (100..100 + 3 * sector).contains(&at);
        let torn: Vec<bool> = (0..4)
            .map(|nth| {
                let places = nth * sector..(nth + 1) * sector;
                let new: BTreeSet<u8> =
                    places.clone().filter(|at| meant(*at)).map(|at| bytes[at]).collect();
                assert_eq!(new.len(), 1, "a sector is partly written");
                assert!(places.filter(|at| !meant(*at)).all(|at| bytes[at] == 1));
                new.contains(&2)
            })
            .collect();
        assert!(torn.contains(&true) && torn.contains(&false), "expected old and new sectors");
        outcomes.insert(torn);
    }
    assert!(outcomes.len() >= 12, "{} of the 14 ways to tear four sectors", outcomes.len());
}

#[test]
fn a_write_within_a_sector_is_not_torn_and_not_counted() {
    let mut disk = with_durable("a", &[1; 600]);
    hold(&mut disk, 1, FailureMode::TornWrites(Rate::next(1)));
    disk.write_at("a", 512, &[2; 80]).unwrap();
    sync(&mut disk, SyncScope::All);
    assert_eq!((disk.hits(1), disk.has_lost_writes()), (0, false));
    disk.write_at("a", 500, &[3; 80]).unwrap();
    sync(&mut disk, SyncScope::All);
    assert_eq!((disk.hits(1), disk.has_lost_writes()), (1, true));
}

#[test]
fn a_misdirected_write_lands_elsewhere_and_leaves_its_target_unchanged() {
    let mut landings = BTreeSet::new();
    for salt in 0..200 {
        let mut disk = with_durable("a", &[1; 1200]);
        disk.append("b", &[2; 700]).unwrap();
        sync(&mut disk, SyncScope::All);
        let fault =
            DiskFault::new(FailureMode::MisdirectedWrites(Rate::next(1)), salt).of_files("a");
        assert!(disk.hold(1, fault));
        disk.write_at("a", 520, &[9; 100]).unwrap();
        sync(&mut disk, SyncScope::All);
        assert_eq!(disk.view().read("b").unwrap(), &[2; 700][..], "the cache must be intact");
        crash_strictly(&mut disk);
        let [a, b] = ["a", "b"].map(|path| disk.durable().read(path).unwrap().into_owned());
        assert_eq!((a.len(), b.len()), (1200, 700));
        assert!(a[520..620].iter().all(|byte| *byte == 1), "the target must be unchanged");
        for (path, bytes) in [("a", &a), ("b", &b)] {
            if let Some(at) = bytes.iter().position(|byte| *byte == 9) {
                assert!(bytes[at..(at + 100).min(bytes.len())].iter().all(|byte| *byte == 9));
                landings.insert((path, at));
            }
        }
    }
    let everywhere = [("a", 8), ("a", 1032), ("b", 8), ("b", 520)];
    assert_eq!(landings.into_iter().collect::<Vec<_>>(), everywhere);
}

#[test]
fn a_write_is_not_misdirected_if_no_other_sector_exists() {
    let mut disk = with_durable("a", b"only");
    hold(&mut disk, 1, FailureMode::MisdirectedWrites(Rate::ALWAYS));
    disk.write_at("a", 0, b"done").unwrap();
    sync(&mut disk, SyncScope::All);
    assert_eq!(disk.durable().read("a").unwrap(), &b"done"[..]);
    assert_eq!((disk.hits(1), disk.has_lost_writes()), (0, false));
}

#[test]
fn a_lost_write_is_not_also_torn() {
    let mut disk = with_durable("a", &[1; 1024]);
    hold(&mut disk, 1, FailureMode::LostWrites(Rate::next(1)));
    hold(&mut disk, 2, FailureMode::TornWrites(Rate::next(1)));
    for (number, hits) in [(2, (1, 0)), (3, (1, 1))] {
        disk.write_at("a", 0, &[number; 1024]).unwrap();
        sync_quietly(&mut disk);
        assert_eq!((disk.hits(1), disk.hits(2)), hits);
    }
    let torn = disk.durable().read("a").unwrap().into_owned();
    assert!(torn.contains(&1) && torn.contains(&3), "expected old and new sectors");
}

#[test]
fn the_fingerprint_includes_the_location_of_a_misdirected_write() {
    let mut prints = BTreeSet::new();
    let mut landings = BTreeSet::new();
    for salt in 0..100 {
        let mut disk = with_durable("a", &[1; 512]);
        disk.append("b", &[1; 512]).unwrap();
        disk.append("c", &[1; 512]).unwrap();
        sync(&mut disk, SyncScope::All);
        // The salt itself is not in the fingerprint.
        let mode = FailureMode::MisdirectedWrites(Rate::next(1));
        assert!(disk.hold(1, DiskFault::new(mode, salt)));
        disk.write_at("a", 0, &[9; 10]).unwrap();
        sync(&mut disk, SyncScope::All);
        let landed = ["a", "b", "c"].map(|path| disk.durable().read(path).unwrap()[0]);
        prints.insert(disk.fingerprint());
        landings.insert(landed);
    }
    assert_eq!((landings.len(), prints.len()), (2, 2));
}

fn rot(path: &str, range: Range<u64>, places: u32) -> FailureMode {
    FailureMode::BitRot { within: vec![(path.to_owned(), range)], places }
}

#[test]
fn bit_rot_affects_reads_until_released() {
    let mut disk = with_durable("a", b"0123456789");
    assert!(hold(&mut disk, 1, rot("a", 4..5, 1)));
    let rotten = disk.read("a").unwrap().into_owned();
    let differs: Vec<usize> = (0..10).filter(|at| rotten[*at] != b"0123456789"[*at]).collect();
    assert_eq!(differs, [4]);
    assert_eq!((rotten[4] ^ b'4').count_ones(), 1, "exactly one bit must flip");
    // A retry reads the same bytes. The durable view shows the bytes without bit rot.
    assert_eq!(disk.read("a").unwrap(), rotten);
    assert_eq!(disk.read_at("a", 4, 1).unwrap(), &rotten[4..5]);
    assert_eq!(disk.durable().read("a").unwrap(), &b"0123456789"[..]);
    crash_strictly(&mut disk);
    assert_eq!(disk.read("a").unwrap(), rotten, "bit rot must survive a crash");
    assert!(disk.has_bit_rot());
    disk.release(1);
    assert_eq!(disk.read("a").unwrap(), &b"0123456789"[..]);
    assert!(!disk.has_bit_rot() && !disk.has_lost_writes());
}

#[test]
fn a_durable_overwrite_repairs_bit_rot() {
    let mut disk = with_durable("a", b"0123");
    hold(&mut disk, 1, rot("a", 2..3, 1));
    let rotten = disk.read("a").unwrap().into_owned();
    disk.write_at("a", 1, b"xyz").unwrap();
    assert_eq!(disk.read("a").unwrap(), &b"0xyz"[..], "the cached write hides the bit rot");
    crash_strictly(&mut disk);
    assert_eq!(disk.read("a").unwrap(), rotten, "losing the write exposes the bit rot");
    disk.write_at("a", 2, b"!").unwrap();
    sync(&mut disk, SyncScope::All);
    crash_strictly(&mut disk);
    assert_eq!(disk.read("a").unwrap(), &b"01!3"[..]);
    assert!(!disk.has_bit_rot());
}

#[test]
fn a_cursor_sees_bit_rot_start_and_end() {
    let mut disk = with_durable("a", b"0123456789");
    let (mut cursor, mut below) = (Cursor::default(), Cursor::default());
    disk.view().changed_since("a", &mut cursor);
    disk.durable().changed_since("a", &mut below);
    hold(&mut disk, 1, rot("a", 6..7, 1));
    let rotten = disk.read("a").unwrap().into_owned();
    let changes = disk.view().changed_since("a", &mut cursor);
    assert_eq!((changes.keep, &*changes.new), (6, &rotten[6..]));
    disk.release(1);
    assert_eq!(&*disk.view().changed_since("a", &mut cursor).new, b"6789");
    assert_eq!(&*disk.durable().changed_since("a", &mut below).new, b"");
}

#[test]
fn bit_rot_affects_only_durable_bytes_in_its_scope() {
    let mut disk = Disk::default();
    assert!(!hold(&mut disk, 1, FailureMode::BitRot { within: vec![], places: 1 }));
    disk.append("a", &[0; 100]).unwrap();
    assert!(!hold(&mut disk, 1, FailureMode::BitRot { within: vec![], places: 1 }), "not synced");
    disk.append("raft/log", &[0; 1000]).unwrap();
    sync(&mut disk, SyncScope::All);
    assert!(!hold(&mut disk, 1, rot("a", 100..200, 1)));
    assert!(!hold(&mut disk, 1, rot("b", 0..1, 1)));
    let fault = DiskFault::new(FailureMode::BitRot { within: vec![], places: 40 }, 3);
    assert!(disk.hold(1, fault.of_files("raft/")));
    assert_eq!(disk.read("a").unwrap(), &[0; 100][..]);
    let rotten = disk.read("raft/log").unwrap().iter().filter(|byte| **byte != 0).count();
    assert!((30..=40).contains(&rotten), "{rotten} corrupted bytes");
    disk.release(1);
    // The fault flips at most one bit in each range.
    let within = (0..20).map(|nth| ("raft/log".to_owned(), nth * 50..nth * 50 + 30)).collect();
    assert!(hold(&mut disk, 2, FailureMode::BitRot { within, places: 15 }));
    let log = disk.read("raft/log").unwrap();
    let struck: Vec<usize> =
        log.chunks(50).map(|record| record.iter().filter(|b| **b != 0).count()).collect();
    assert_eq!(struck.iter().sum::<usize>(), 15);
    assert!(struck.iter().all(|count| *count <= 1), "{struck:?}");
}

#[test]
fn a_sticky_read_error_lasts_until_an_overwrite_or_release() {
    let mut disk = with_durable("a", &[7; 1024]);
    let once = Rate::next(1);
    hold(&mut disk, 1, FailureMode::ReadErrors { rate: once, sticky: true });
    let error = disk.read_at("a", 600, 10).unwrap_err();
    assert_eq!((error.operation, error.kind), (DiskOperation::Read, DiskErrorKind::Io));
    for _ in 0..3 {
        assert!(disk.read("a").is_err(), "a retry must also fail");
        assert_eq!(disk.read_at("a", 0, 512).unwrap(), &[7; 512][..]);
    }
    crash_strictly(&mut disk);
    assert!(disk.read("a").is_err());
    disk.write_at("a", 1000, b"new").unwrap();
    assert!(disk.read("a").is_ok());
    hold(&mut disk, 2, FailureMode::ReadErrors { rate: once, sticky: true });
    assert!(disk.read("a").is_err());
    disk.release(2);
    assert!(disk.read("a").is_ok());
    assert_eq!(disk.read_at("a", 999, 4).unwrap(), &b"\x07new"[..]);
}

#[test]
fn a_write_to_another_file_does_not_repair_a_bad_sector() {
    let mut disk = with_durable("a", b"data");
    hold(&mut disk, 1, FailureMode::ReadErrors { rate: Rate::next(1), sticky: true });
    assert!(disk.read("a").is_err());
    disk.append("b", b"data").unwrap();
    disk.write_at("b", 0, b"more").unwrap();
    assert!(disk.read("a").is_err());
}

#[test]
fn transient_read_errors_occur_at_the_configured_rate() {
    let mut disk = with_durable("a", b"fine");
    let half = Rate::of(Probability::from_ratio(1, 2));
    hold(&mut disk, 1, FailureMode::ReadErrors { rate: half, sticky: false });
    let failed = (0..10_000).filter(|_| disk.read("a").is_err()).count();
    // Three standard deviations for 10,000 trials with probability 1/2.
    assert!((4850..=5150).contains(&failed), "{failed} of 10,000");
    assert_eq!(disk.hits(1) as usize, failed);
    disk.release(1);
    assert!((0..100).all(|_| disk.read("a").is_ok()));
}

#[test]
fn a_failed_write_may_write_a_prefix() {
    let mut lengths = BTreeSet::new();
    for salt in 0..200 {
        let mut disk = with_durable("a", b"");
        disk.hold(1, DiskFault::new(FailureMode::WriteErrors(Rate::ALWAYS), salt));
        let error = disk.append("a", b"12345").unwrap_err();
        assert_eq!((error.operation, error.kind), (DiskOperation::Write, DiskErrorKind::Io));
        let written = disk.read("a").unwrap().into_owned();
        assert!(b"12345".starts_with(&written));
        lengths.insert(written.len());
        assert!(disk.truncate("a", 9).is_err() && disk.rename("a", "b").is_err());
        assert!(disk.remove("a").is_err());
        assert_eq!(disk.view().len("a"), Some(written.len() as u64));
    }
    assert_eq!(lengths.into_iter().collect::<Vec<_>>(), [0, 1, 2, 3, 4, 5]);
}

#[test]
fn a_failed_empty_write_creates_no_file() {
    let mut disk = Disk::default();
    hold(&mut disk, 1, FailureMode::WriteErrors(Rate::ALWAYS));
    assert!(disk.append("new", b"").is_err());
    assert!(!disk.view().exists("new"));
}

#[test]
fn after_a_failed_sync_the_pages_count_as_clean() {
    let mut disk = with_durable("a", b"old+");
    hold(&mut disk, 1, FailureMode::FailedSyncs(Rate::next(1)));
    disk.append("a", b"gone").unwrap();
    assert_eq!(sync_errors(&mut disk), ["cannot sync \"a\": I/O error"]);
    // No page is dirty, so a retry succeeds without making the data durable.
    assert_eq!(disk.request_sync(SyncScope::All), SyncRequest::Nothing);
    assert_eq!(disk.read("a").unwrap(), &b"old+gone"[..]);
    disk.append("a", b"kept").unwrap();
    assert_eq!(sync_errors(&mut disk), [""; 0]);
    assert_eq!(disk.durable().read("a").unwrap(), &b"old+\0\0\0\0kept"[..]);
    assert!(!disk.has_lost_writes(), "a reported failure must not count as a lost write");
    crash_strictly(&mut disk);
    assert_eq!(disk.read("a").unwrap(), &b"old+\0\0\0\0kept"[..]);
}

#[test]
fn the_next_sync_retries_the_name_changes_of_a_failed_sync() {
    let mut disk = Disk::default();
    hold(&mut disk, 1, FailureMode::FailedSyncs(Rate::next(1)));
    disk.append("new", b"data").unwrap();
    assert_eq!(sync_errors(&mut disk).len(), 1);
    assert_eq!(disk.durable().len("new"), None);
    assert_eq!(sync_errors(&mut disk), [""; 0]);
    assert_eq!(disk.durable().len("new"), Some(0), "only the name must be durable");
    disk.remove("new").unwrap();
    sync(&mut disk, SyncScope::All);
    assert_eq!(files(disk.durable()), []);
}

#[test]
fn a_sync_fault_affects_only_matching_files() {
    let mut disk = with_durable("a", b"");
    let fault = DiskFault::new(FailureMode::FailedSyncs(Rate::ALWAYS), 1).of_files("b");
    disk.hold(1, fault);
    disk.append("a", b"1").unwrap();
    assert_eq!(sync_errors(&mut disk), [""; 0]);
    disk.append("b/1", b"").unwrap();
    disk.append("b/2", b"2").unwrap();
    disk.append("a", b"2").unwrap();
    assert_eq!(sync_errors(&mut disk).len(), 2);
    assert_eq!(disk.durable().read("a").unwrap(), &b"12"[..]);
}

#[test]
fn a_failed_sync_keeps_the_order_of_truncations_and_writes() {
    let mut disk = with_durable("a", &[1; 1000]);
    disk.append("b", b"").unwrap();
    sync(&mut disk, SyncScope::All);
    let fault = DiskFault::new(FailureMode::FailedSyncs(Rate::next(1)), 1).of_files("b");
    assert!(disk.hold(1, fault));
    disk.truncate("a", 0).unwrap();
    disk.write_at("a", 0, b"new").unwrap();
    disk.append("b", b"gone").unwrap();
    assert_eq!(sync_errors(&mut disk).len(), 1);
    assert_eq!(disk.request_sync(SyncScope::All), SyncRequest::Nothing);
    assert_eq!(durable_and_cached(&disk), [b"new", b"new"]);
}

#[test]
fn a_crash_undoes_a_truncation_whose_sync_failed() {
    for len in [2, 6] {
        let mut disk = with_durable("a", b"0123");
        hold(&mut disk, 1, FailureMode::FailedSyncs(Rate::next(1)));
        disk.truncate("a", len).unwrap();
        assert_eq!(sync_errors(&mut disk).len(), 1);
        assert_eq!(disk.request_sync(SyncScope::All), SyncRequest::Nothing);
        assert_eq!((disk.view().len("a"), disk.durable().len("a")), (Some(len), Some(4)));
        crash_strictly(&mut disk);
        assert_eq!(disk.read("a").unwrap(), &b"0123"[..]);
    }
}

#[test]
fn name_changes_stay_in_order_after_a_failed_sync() {
    let mut disk = with_durable("tmp1", b"old");
    disk.append("tmp2", b"new").unwrap();
    sync(&mut disk, SyncScope::All);
    hold(&mut disk, 1, FailureMode::FailedSyncs(Rate::next(1)));
    disk.rename("tmp1", "state").unwrap();
    let first = starts(&mut disk, SyncScope::All);
    disk.append("tmp2", b"er").unwrap();
    let data = starts(&mut disk, SyncScope::File("tmp2"));
    disk.rename("tmp2", "state").unwrap();
    let second = starts(&mut disk, SyncScope::All);
    disk.complete_sync(first);
    assert_eq!(disk.take_sync_errors().len(), 1);
    disk.complete_sync(data);
    assert_eq!(files(disk.durable()), [("tmp1", &b"old"[..]), ("tmp2", b"newer")]);
    disk.complete_sync(second);
    assert_eq!(files(disk.durable()), [("state", &b"newer"[..])]);
    assert_eq!(disk.request_sync(SyncScope::All), SyncRequest::Nothing);
}

#[test]
fn an_error_identifies_the_failed_sync_when_several_complete_together() {
    let mut disk = with_durable("a", b"");
    hold(&mut disk, 1, FailureMode::FailedSyncs(Rate::next(1)));
    disk.append("a", b"1").unwrap();
    let first = starts(&mut disk, SyncScope::All);
    disk.append("a", b"2").unwrap();
    let second = starts(&mut disk, SyncScope::All);
    disk.complete_sync(second);
    let failed: Vec<SyncId> = disk.take_sync_errors().iter().map(|(sync, _)| *sync).collect();
    assert_eq!(failed, [first]);
}

#[test]
fn a_full_disk_rejects_growth_until_space_is_freed() {
    let mut disk = Disk::default();
    disk.set_capacity(Some(10));
    disk.append("a", b"12345678").unwrap();
    let error = disk.append("a", b"9abcd").unwrap_err();
    assert_eq!((error.operation, error.kind), (DiskOperation::Write, DiskErrorKind::NoSpace));
    assert_eq!(error.to_string(), "cannot write \"a\": the disk is full");
    assert_eq!(disk.read("a").unwrap(), &b"123456789a"[..]);
    disk.write_at("a", 0, b"overwrites").unwrap();
    assert!(disk.append("b", b"x").is_err() && !disk.view().exists("b"));
    assert!(disk.write_at("a", 12, b"x").is_err());
    disk.truncate("a", 4).unwrap();
    disk.append("b", b"123456").unwrap();
    disk.remove("a").unwrap();
    disk.append("b", b"7890").unwrap();
    assert!(disk.append("b", b"!").is_err());
}

#[test]
fn releasing_a_full_fault_restores_the_capacity() {
    let mut disk = with_durable("a", b"12345");
    disk.set_capacity(Some(20));
    assert!(
        !hold(&mut disk, 1, FailureMode::Full(SpaceLimit::Capacity(20))),
        "a limit equal to the capacity has no effect"
    );
    assert!(hold(&mut disk, 2, FailureMode::Full(SpaceLimit::Free(2))));
    assert!(disk.append("a", b"678").is_err());
    assert_eq!(disk.view().len("a"), Some(7));
    assert!(!hold(&mut disk, 3, FailureMode::Full(SpaceLimit::Capacity(7))));
    disk.release(2);
    disk.append("a", &[0; 13]).unwrap();
    assert!(disk.append("a", b"x").is_err());
}

#[test]
fn slow_and_stuck_faults_apply_until_released() {
    let mut disk = with_durable("a", b"");
    assert_eq!((disk.device_time_ns(1000, 1), disk.is_stuck()), (1000, false));
    let by = std::time::Duration::from_nanos(7);
    assert!(!hold(&mut disk, 1, FailureMode::Slow { percent: 100, by: std::time::Duration::ZERO }));
    assert!(hold(&mut disk, 1, FailureMode::Slow { percent: 250, by }));
    assert_eq!(disk.device_time_ns(1000, 2), 2514);
    assert!(hold(&mut disk, 2, FailureMode::Slow { percent: 400, by }));
    assert_eq!(disk.device_time_ns(1000, 1), 10_014);
    assert!(hold(&mut disk, 3, FailureMode::Stuck) && disk.is_stuck());
    for number in 1..4 {
        disk.release(number);
    }
    assert_eq!((disk.device_time_ns(1000, 1), disk.is_stuck()), (1000, false));
}

#[test]
fn the_draws_of_a_fault_do_not_depend_on_other_faults() {
    let run = |other: bool| {
        let mut disk = with_durable("a", b"");
        let third = Rate::of(Probability::from_ratio(1, 3));
        if other {
            hold(&mut disk, 9, FailureMode::ReadErrors { rate: third, sticky: false });
            hold(&mut disk, 8, FailureMode::LostWrites(Rate { times_max: Some(0), ..third }));
            hold(
                &mut disk,
                7,
                FailureMode::MisdirectedWrites(Rate::of(Probability::from_ratio(1, 1 << 30))),
            );
        }
        hold(&mut disk, 1, FailureMode::LostWrites(third));
        let mut lost = Vec::new();
        for _ in 0..300 {
            let before = disk.hits(1);
            let _ = disk.read("a");
            disk.append("a", b"x").unwrap();
            sync_quietly(&mut disk);
            lost.push(disk.hits(1) > before);
        }
        lost
    };
    let lost = run(false);
    assert_eq!(lost, run(true));
    let count = lost.iter().filter(|lost| **lost).count();
    // Three standard deviations for 300 trials with probability 1/3.
    assert!((76..=124).contains(&count), "{count} of 300");
}

fn sync_quietly(disk: &mut Disk) {
    let id = starts(disk, SyncScope::All);
    disk.complete_sync(id);
}

#[test]
fn every_fault_changes_the_fingerprint() {
    let modes = [
        FailureMode::LostWrites(Rate::ALWAYS),
        FailureMode::TornWrites(Rate::ALWAYS),
        FailureMode::MisdirectedWrites(Rate::ALWAYS),
        FailureMode::FailedSyncs(Rate::ALWAYS),
        FailureMode::WriteErrors(Rate::ALWAYS),
        FailureMode::ReadErrors { rate: Rate::ALWAYS, sticky: false },
        FailureMode::Full(SpaceLimit::Free(3)),
        FailureMode::BitRot { within: vec![], places: 1 },
    ];
    let mut prints = BTreeSet::new();
    for mode in modes.iter().map(Some).chain([None]) {
        let mut disk = with_durable("a", &[5; 2000]);
        // Every case, including the fault-free one, starts with the same hold and release.
        disk.hold(1, DiskFault::new(FailureMode::Stuck, 0));
        disk.release(1);
        if let Some(mode) = mode {
            hold(&mut disk, 1, mode.clone());
        }
        let _ = disk.write_at("a", 400, &[6; 1000]);
        let _ = disk.append("a", b"more");
        let _ = disk.read("a");
        sync_quietly(&mut disk);
        prints.insert(disk.fingerprint());
    }
    assert_eq!(prints.len(), 9);
}
