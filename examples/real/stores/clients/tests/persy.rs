//! The reproducer for the finding in persy. It builds the file that a power failure leaves, without
//! seedbed.

use std::cell::RefCell;
use std::fs;
use std::path::{Path, PathBuf};

use persy::{ByteVec, Config, Persy, ValueMode};

const PAGE: usize = 4096;
const LAST: u8 = 6;

thread_local! {
    /// The contents of the file at each sync.
    static SYNCED: RefCell<Vec<Vec<u8>>> = RefCell::default();
}

/// Replaces the function of libc, because persy writes again before `prepare` returns.
#[unsafe(no_mangle)]
extern "C" fn fsync(descriptor: i32) -> i32 {
    let contents = fs::read(format!("/proc/self/fd/{descriptor}")).unwrap();
    SYNCED.with_borrow_mut(|synced| synced.push(contents));
    0
}

fn new_path(name: &str) -> PathBuf {
    let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("persy-{name}"));
    fs::remove_file(&path).ok();
    path
}

/// Commits the keys 1 to `LAST`. Returns the file before and after the sync of the last commit.
fn commit_keys(path: &Path) -> [Vec<u8>; 2] {
    Persy::create(path).unwrap();
    let persy = Persy::open(path, Config::new()).unwrap();
    let mut transaction = persy.begin().unwrap();
    transaction.create_index::<u8, ByteVec>("keys", ValueMode::Replace).unwrap();
    transaction.prepare().unwrap().commit().unwrap();
    for key in 1..=LAST {
        SYNCED.with_borrow_mut(|synced| drop(synced.drain(..synced.len() - 1)));
        let mut transaction = persy.begin().unwrap();
        transaction.put("keys", key, ByteVec::new(vec![key; 3000])).unwrap();
        transaction.prepare().unwrap().commit().unwrap();
    }
    SYNCED.take().try_into().expect("a commit syncs once")
}

/// The power fails during the last sync. The disk stores the pages that `is_stored` selects.
fn keys_after_power_failure(name: &str, is_stored: impl Fn(&[u8]) -> bool) -> Vec<u8> {
    let path = new_path(name);
    let [mut disk, cache] = commit_keys(&path);
    disk.resize(disk.len().max(cache.len()), 0);
    for (old, new) in disk.chunks_mut(PAGE).zip(cache.chunks(PAGE)) {
        if is_stored(new) {
            old[..new.len()].copy_from_slice(new);
        }
    }
    fs::write(&path, disk).unwrap();
    let persy = Persy::open(&path, Config::new()).unwrap();
    persy.range::<u8, ByteVec, _>("keys", ..).unwrap().map(|(key, _)| key).collect()
}

#[test]
fn a_sync_that_stores_all_pages_or_none_is_harmless() {
    assert_eq!(keys_after_power_failure("all", |_| true), [1, 2, 3, 4, 5, 6]);
    assert_eq!(keys_after_power_failure("none", |_| false), [1, 2, 3, 4, 5]);
}

fn has_value(page: &[u8], key: u8) -> bool {
    page.windows(100).any(|bytes| bytes == [key; 100])
}

// All keys share one leaf of the index, and each commit writes a new copy of it.
#[test]
#[should_panic(expected = "index out of bounds")]
fn a_journal_without_the_start_of_its_leaf_causes_a_panic() {
    keys_after_power_failure("start", |page| !has_value(page, 1));
}

#[test]
fn a_journal_without_the_end_of_its_leaf_hides_all_keys_from_a_scan() {
    assert_eq!(keys_after_power_failure("end", |page| !has_value(page, LAST)), []);
}
