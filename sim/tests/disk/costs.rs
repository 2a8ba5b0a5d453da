//! Bounds on the memory use of the disk.

use super::*;

#[test]
fn an_idle_disk_is_one_pointer() {
    assert_eq!(size_of::<Disk>(), size_of::<usize>());
}

#[test]
fn per_file_syncs_do_not_grow_the_journal() {
    let mut disk = Disk::default();
    disk.append("wal", b"").unwrap();
    for round in 0..200_000_u64 {
        disk.append("wal", &round.to_le_bytes()).unwrap();
        if round % 10_000 == 0 {
            disk.append("never-synced", &round.to_le_bytes()).unwrap();
        }
        sync(&mut disk, SyncScope::File("wal"));
    }
    // Two creations and twenty writes.
    let loss = crash_strictly(&mut disk.clone());
    assert_eq!((loss.operations, loss.bytes), (22, 160));
    sync(&mut disk, SyncScope::All);
    let views = [disk.view(), disk.durable()];
    let [cached, durable] = views.map(|view| view.read("wal").unwrap());
    assert!(cached == durable && cached.len() == 1_600_000);
}

/// Estimates the size of the disk's state from its `Debug` output. Ignores digits, because counters
/// grow without using more memory.
fn held(disk: &Disk) -> usize {
    format!("{disk:?}").replace(|digit: char| digit.is_ascii_digit(), "").len()
}

#[test]
fn a_journal_that_is_never_empty_still_drops_durable_entries() {
    let mut disk = Disk::default();
    disk.append("wal", b"").unwrap();
    let sizes: Vec<usize> = (0..2000)
        .map(|_| {
            disk.append("wal", b"x").unwrap();
            disk.truncate("wal", 0).unwrap();
            sync(&mut disk, SyncScope::File("wal"));
            held(&disk)
        })
        .collect();
    assert_eq!(sizes[..500].iter().max(), sizes[500..].iter().max());
}

#[test]
fn removed_and_lost_files_do_not_leak_memory() {
    let mut disk = Disk::default();
    let mut sizes = BTreeSet::new();
    for _ in 0..20 {
        disk.append("a", b"x").unwrap();
        disk.remove("a").unwrap();
        sync(&mut disk, SyncScope::All);
        sizes.insert(held(&disk));
    }
    for _ in 0..20 {
        disk.append("a", b"x").unwrap();
        sync(&mut disk, SyncScope::File("a"));
        crash_strictly(&mut disk);
        assert_eq!(files(disk.durable()), []);
        sizes.insert(held(&disk));
    }
    assert_eq!(sizes.len(), 1);
}
