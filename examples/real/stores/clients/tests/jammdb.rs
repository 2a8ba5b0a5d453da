//! Reproducers for the findings in jammdb. They build the file that a crash leaves, without
//! seedbed.

use std::fs;
use std::path::{Path, PathBuf};

use jammdb::{DB, OpenOptions};

const PAGE: usize = 4096;
/// The first two pages are the meta pages.
const META: usize = 2 * PAGE;

fn new_path(name: &str) -> PathBuf {
    let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("jammdb-{name}"));
    fs::remove_file(&path).ok();
    path
}

fn open(path: &Path) -> DB {
    OpenOptions::new().pagesize(PAGE as u64).open(path).unwrap()
}

/// Commits one key, and returns the contents of the file.
fn commit(path: &Path, key: u8) -> Vec<u8> {
    let database = open(path);
    let transaction = database.tx(true).unwrap();
    transaction.get_or_create_bucket("keys").unwrap().put([key], "value").unwrap();
    transaction.commit().unwrap();
    fs::read(path).unwrap()
}

/// Commits the keys 1 to `last`. The last commit stores only its meta page, or only the others.
fn keys_after_power_failure(name: &str, last: u8, keeps_meta: bool) -> Vec<u8> {
    let path = new_path(name);
    let mut before = Vec::new();
    for key in 1..last {
        before = commit(&path, key);
    }
    let after = commit(&path, last);
    let (meta, data) = if keeps_meta { (after, before) } else { (before, after) };
    fs::write(&path, [&meta[..META], &data[META..]].concat()).unwrap();

    let database = open(&path);
    let transaction = database.tx(false).unwrap();
    let bucket = transaction.get_bucket("keys").unwrap();
    bucket.kv_pairs().map(|pair| pair.key()[0]).collect()
}

#[test]
fn data_pages_without_their_meta_page_are_harmless() {
    assert_eq!(keys_after_power_failure("data-2", 2, false), [1]);
    assert_eq!(keys_after_power_failure("data-6", 6, false), [1, 2, 3, 4, 5]);
}

#[test]
#[should_panic(expected = "Did not find freelist page")]
fn a_meta_page_without_its_data_pages_prevents_opening() {
    keys_after_power_failure("meta-2", 2, true);
}

#[test]
fn a_meta_page_without_its_data_pages_loses_an_earlier_commit() {
    let keys = keys_after_power_failure("meta-6", 6, true);
    assert!(!keys.contains(&5), "{keys:?}");
}
