//! The state of the disk after a crash.

use super::*;

#[test]
fn a_strict_crash_keeps_only_durable_state() {
    let mut disk = with_durable("log", b"durable");
    disk.append("log", b"more").unwrap();
    disk.rename("log", "moved").unwrap();
    let id = starts(&mut disk, SyncScope::All);
    disk.append("new", b"file").unwrap();
    let loss = crash_strictly(&mut disk);
    assert_eq!((loss.operations, loss.bytes), (4, 8));
    let losses = "write to log, rename of log to moved, creation of new, write to new";
    assert_eq!(loss.changes.to_string(), losses);
    assert_eq!(files(disk.view()), [("log", &b"durable"[..])]);
    assert_eq!(files(disk.durable()), files(disk.view()));
    assert!(!disk.complete_sync(id));
    assert_eq!(disk.request_sync(SyncScope::All), SyncRequest::Nothing);
}

#[test]
fn a_sync_started_before_a_crash_cannot_complete_after_it() {
    let mut disk = with_durable("a", b"");
    disk.append("a", b"old").unwrap();
    let old = starts(&mut disk, SyncScope::All);
    crash_strictly(&mut disk);
    disk.append("a", b"new").unwrap();
    let new = starts(&mut disk, SyncScope::All);
    assert!(!disk.complete_sync(old));
    assert!(disk.complete_sync(new));
    assert_eq!(disk.durable().read("a").unwrap(), &b"new"[..]);
}

#[test]
fn an_ordered_crash_keeps_a_prefix_of_the_operations() {
    let outcomes: Vec<Vec<u8>> = (0..=3)
        .map(|kept| {
            let mut disk = with_durable("a", b"");
            for byte in [b"1", b"2", b"3"] {
                disk.append("a", byte).unwrap();
            }
            let loss = crash_drawing(&mut disk, CrashModel::Ordered, &[(4, kept)]);
            assert_eq!((loss.operations, loss.bytes), (3 - kept, 3 - kept));
            disk.read("a").unwrap().to_vec()
        })
        .collect();
    assert_eq!(outcomes, [&b""[..], b"1", b"12", b"123"]);
}

#[test]
fn a_crash_that_loses_data_leaves_empty_files() {
    let mut disk = with_durable("old", b"old");
    disk.truncate("old", 0).unwrap();
    disk.append("old", b"new").unwrap();
    disk.append("key", b"secret").unwrap();
    disk.append("unwritten", b"").unwrap();
    crash_drawing(&mut disk, CrashModel::Data, &[]);
    assert_eq!(["old", "key"].map(|path| disk.view().len(path).unwrap()), [0, 0]);
    assert!(disk.read("unwritten").is_err());
}

#[test]
fn a_page_that_is_written_back_can_overtake_an_append_but_not_its_own_writes() {
    let after_crash = |kept_overwrites| {
        let mut disk = with_durable("a", b"00");
        disk.append("a", b"record").unwrap();
        disk.write_at("a", 0, b"1").unwrap();
        disk.write_at("a", 1, b"2").unwrap();
        disk.append("a", b"more").unwrap();
        crash_drawing(&mut disk, CrashModel::Writeback, &[(5, 0), (3, kept_overwrites)]);
        disk.read("a").unwrap().to_vec()
    };
    assert_eq!([0, 1, 2].map(after_crash), [b"00", b"10", b"12"]);
}

#[test]
fn no_page_is_written_back_into_the_blocks_from_before_a_truncation() {
    let mut disk = with_durable("a", b"old");
    disk.truncate("a", 0).unwrap();
    disk.append("a", b"new").unwrap();
    crash_drawing(&mut disk, CrashModel::Writeback, &[(3, 0)]);
    assert_eq!(files(disk.view()), [("a", &b"old"[..])]);
}

#[test]
fn a_torn_crash_cuts_the_next_write_at_a_sector_boundary() {
    let lengths: Vec<u64> = (0..=2)
        .map(|boundary| {
            let mut disk = with_durable("a", &[1; 500]);
            disk.append("a", &[2; 1000]).unwrap();
            // The write covers bytes 500 to 1500, so it crosses the boundaries at 512 and 1024.
            let loss = crash_drawing(&mut disk, CrashModel::Torn, &[(2, 0), (3, boundary)]);
            let len = disk.view().len("a").unwrap();
            assert_eq!((loss.operations, loss.bytes), (1, 1500 - len));
            let expected = if len == 500 { "write to a" } else { "part of a write to a" };
            assert_eq!(loss.changes.to_string(), expected);
            assert!(disk.read("a").unwrap()[500..].iter().all(|byte| *byte == 2));
            len
        })
        .collect();
    assert_eq!(lengths, [500, 512, 1024]);
}

#[test]
fn a_write_within_a_sector_is_never_torn() {
    for (offset, len) in [(0, 512), (511, 1), (512, 100), (700, 324)] {
        let mut disk = with_durable("a", &[0; 2000]);
        disk.write_at("a", offset, &vec![1; len]).unwrap();
        crash_drawing(&mut disk, CrashModel::Torn, &[(2, 0)]);
        assert_eq!(disk.read("a").unwrap(), &[0; 2000][..]);
    }
}

#[test]
fn a_reordering_crash_keeps_any_subset() {
    let mut outcomes = BTreeSet::new();
    for subset in 0..8_u64 {
        let mut disk = with_durable("a", b"---");
        for (offset, byte) in [(0, b"1"), (1, b"2"), (2, b"3")] {
            disk.write_at("a", offset, byte).unwrap();
        }
        let bits = [0, 1, 2].map(|bit| (2, subset >> bit & 1));
        crash_drawing(&mut disk, CrashModel::Reorder, &bits);
        outcomes.insert(disk.read("a").unwrap().to_vec());
    }
    assert_eq!(outcomes.len(), 8);
}

#[test]
fn a_rename_can_survive_a_crash_that_loses_the_data() {
    let mut disk = with_durable("state", b"old");
    disk.append("state.tmp", b"new").unwrap();
    disk.rename("state.tmp", "state").unwrap();
    crash_drawing(&mut disk, CrashModel::Reorder, &[(2, 0), (2, 0), (2, 1)]);
    assert_eq!(files(disk.view()), [("state", &b""[..])]);
}

#[test]
fn a_surviving_write_preserves_the_creation_of_its_file() {
    let mut disk = Disk::default();
    disk.append("a", b"1").unwrap();
    disk.append("a", b"2").unwrap();
    let loss = crash_drawing(&mut disk, CrashModel::Reorder, &[(2, 0), (2, 0), (2, 1)]);
    assert_eq!(files(disk.view()), [("a", &b"\x002"[..])]);
    assert_eq!((loss.operations, loss.bytes), (1, 1));
}

#[test]
fn a_file_whose_rename_is_lost_keeps_its_old_name() {
    let mut disk = with_durable("a", b"1");
    disk.rename("a", "b").unwrap();
    disk.append("b", b"2").unwrap();
    crash_drawing(&mut disk, CrashModel::Reorder, &[(2, 0), (2, 1)]);
    assert_eq!(files(disk.view()), [("a", &b"12"[..])]);
}

#[test]
fn a_rename_can_survive_the_loss_of_an_earlier_rename() {
    let mut disk = with_durable("a", b"1");
    disk.rename("a", "b").unwrap();
    disk.rename("b", "c").unwrap();
    disk.append("b", b"2").unwrap();
    crash_drawing(&mut disk, CrashModel::Reorder, &[(2, 0), (2, 1), (2, 0), (2, 1)]);
    assert_eq!(files(disk.view()), [("b", &b"2"[..]), ("c", b"1")]);
}

#[test]
fn a_crash_with_everything_durable_draws_and_loses_nothing() {
    for model in [CrashModel::Ordered, CrashModel::Torn, CrashModel::Reorder] {
        let mut disk = with_durable("a", b"x");
        assert_eq!(crash_drawing(&mut disk, model, &[]), CrashLoss::default());
        assert_eq!(disk.read("a").unwrap(), &b"x"[..]);
        assert_eq!(crash_drawing(&mut Disk::default(), model, &[]), CrashLoss::default());
    }
}

#[test]
fn a_crash_inside_a_step_undoes_its_later_operations() {
    let mut disk = with_durable("a", b"0");
    disk.append("a", b"1").unwrap();
    let undone = disk.operation_next();
    disk.append("a", b"2").unwrap();
    disk.append("b", b"3").unwrap();
    let loss = disk.crash(Some(undone), CrashModel::Ordered, &mut |bound| bound - 1);
    assert_eq!(loss, CrashLoss::default());
    assert_eq!(files(disk.view()), [("a", &b"01"[..])]);
}

#[test]
fn blanking_a_disk_drops_all_files_and_pending_syncs() {
    let mut disk = with_durable("log", b"durable");
    disk.append("log", b"more").unwrap();
    let pending = starts(&mut disk, SyncScope::All);
    let (mut cursor, before) = (Cursor::default(), disk.fingerprint());
    disk.view().changed_since("log", &mut cursor);
    assert!(disk.blank());
    assert_ne!(disk.fingerprint(), before);
    assert_eq!((files(disk.view()), files(disk.durable())), (vec![], vec![]));
    assert_eq!(disk.request_sync(SyncScope::All), SyncRequest::Nothing);
    assert!(!disk.complete_sync(pending), "blanking must cancel the sync");
    disk.append("log", b"durable").unwrap();
    let changes = disk.view().changed_since("log", &mut cursor);
    assert_eq!((changes.keep, &*changes.new), (0, &b"durable"[..]));
    let loss = crash_strictly(&mut disk);
    assert_eq!((loss.operations, loss.bytes), (2, 7));
    assert!(!disk.blank(), "the disk is already blank");
    assert!(!Disk::default().blank());
}
