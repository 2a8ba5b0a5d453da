//! The reproducer for the finding in sled. It uses real files, and does not use seedbed.

use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

static SYNCS: AtomicUsize = AtomicUsize::new(0);

/// Replaces `fsync` of the C library, to count the calls.
#[unsafe(no_mangle)]
extern "C" fn fsync(_descriptor: i32) -> i32 {
    SYNCS.fetch_add(1, SeqCst);
    0
}

#[unsafe(no_mangle)]
extern "C" fn fdatasync(descriptor: i32) -> i32 {
    fsync(descriptor)
}

#[test]
fn flush_syncs_neither_the_log_nor_a_blob() -> anyhow::Result<()> {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("sled-flush");
    let _ = std::fs::remove_dir_all(&folder);
    // The periodic thread would sync the log, independently of `flush`.
    let database = sled::Config::new().path(&folder).flush_every_ms(None).open()?;
    let before = SYNCS.load(SeqCst);
    database.insert("small", "value")?;
    database.insert("large", vec![7; 600_000])?;
    assert!(database.flush()? > 0);
    assert!(std::fs::read_dir(folder.join("blobs"))?.count() > 0);
    assert_eq!(SYNCS.load(SeqCst), before);

    // The counter does see a real sync.
    std::fs::File::open(folder.join("db"))?.sync_all()?;
    assert_eq!(SYNCS.load(SeqCst), before + 1);
    Ok(())
}
