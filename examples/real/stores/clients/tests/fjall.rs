//! Reproducers for the findings in fjall. They use real files, and do not use seedbed.

use std::fs::File;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use anyhow::Result;
use fjall::{Database, Error, JournalRecoveryError, Keyspace, KeyspaceCreateOptions, PersistMode};

fn empty_folder(name: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("fjall-{name}"));
    let _ = std::fs::remove_dir_all(&folder);
    folder
}

fn open(folder: &Path, name: &str) -> fjall::Result<(Database, Keyspace)> {
    let database = Database::builder(folder).open()?;
    let keyspace = database.keyspace(name, KeyspaceCreateOptions::default)?;
    Ok((database, keyspace))
}

/// Ingests a key, closes the database, and returns whether the key is still there.
fn ingested_key_survives(clear_first: bool) -> Result<bool> {
    let folder = empty_folder(&format!("ingest-{clear_first}"));
    {
        let (database, keyspace) = open(&folder, "entries")?;
        if clear_first {
            keyspace.clear()?;
        }
        let mut ingestion = keyspace.start_ingestion()?;
        ingestion.write("key", "value")?;
        ingestion.finish()?;
        database.persist(PersistMode::SyncAll)?;
        assert!(keyspace.contains_key("key")?);
    }
    let (_database, keyspace) = open(&folder, "entries")?;
    Ok(keyspace.contains_key("key")?)
}

#[test]
fn a_reopen_erases_data_that_was_ingested_after_clear() -> Result<()> {
    assert!(ingested_key_survives(false)?);
    assert!(!ingested_key_survives(true)?);
    Ok(())
}

/// Creates a keyspace in the second session, and returns whether the third one has its key.
fn new_keyspace_survives(
    name: &str,
    first_session: fn(&Database, Keyspace) -> Result<()>,
) -> Result<bool> {
    let folder = empty_folder(name);
    {
        let (database, _keyspace) = open(&folder, "first")?;
        first_session(&database, database.keyspace("scratch", KeyspaceCreateOptions::default)?)?;
    }
    {
        let (database, keyspace) = open(&folder, "second")?;
        keyspace.insert("key", "value")?;
        database.keyspace("third", KeyspaceCreateOptions::default)?;
        database.persist(PersistMode::SyncAll)?;
    }
    let (_database, keyspace) = open(&folder, "second")?;
    Ok(keyspace.contains_key("key")?)
}

#[test]
fn a_reopen_erases_a_keyspace_with_the_id_of_a_deleted_one() -> Result<()> {
    assert!(!new_keyspace_survives("deleted", |database, scratch| {
        Ok(database.delete_keyspace(scratch)?)
    })?);
    assert!(new_keyspace_survives("kept", |_, _| Ok(()))?);
    // A record of the keyspace in the journal prevents the reuse of its id.
    assert!(new_keyspace_survives("journaled", |database, scratch| {
        scratch.insert("key", "value")?;
        Ok(database.delete_keyspace(scratch)?)
    })?);
    // A later write raises the recovered sequence number above that of the tombstone.
    assert!(new_keyspace_survives("later-write", |database, scratch| {
        database.delete_keyspace(scratch)?;
        Ok(database.keyspace("first", KeyspaceCreateOptions::default)?.insert("key", "value")?)
    })?);
    Ok(())
}

/// Zeroes pages of the last record, which is not synced, and opens a copy of the database.
fn open_with_hole(name: &str, pages: Range<u64>) -> Result<fjall::Result<bool>> {
    let folder = empty_folder(name);
    let copy = empty_folder(&format!("{name}-copy"));
    let (database, keyspace) = open(&folder, "entries")?;
    keyspace.insert("synced", "value")?;
    database.persist(PersistMode::SyncAll)?;
    // The value is random, because the journal compresses it. The record spans five pages.
    let hasher = BuildHasherDefault::<DefaultHasher>::default();
    let value = (0..2048).flat_map(|word| hasher.hash_one(word).to_le_bytes());
    keyspace.insert("unsynced", value.collect::<Vec<u8>>())?;
    assert!(std::process::Command::new("cp").arg("-r").args([&folder, &copy]).status()?.success());
    let journal = File::options().write(true).open(copy.join("0.jnl"))?;
    for page in pages {
        journal.write_all_at(&[0; 4096], page * 4096)?;
    }
    Ok(open(&copy, "entries").and_then(|(_database, keyspace)| keyspace.contains_key("synced")))
}

#[test]
fn a_lost_page_in_an_unsynced_record_prevents_the_open() -> Result<()> {
    assert!(open_with_hole("lost-tail", 1..5)??);
    assert!(matches!(
        open_with_hole("lost-page", 1..2)?,
        Err(Error::JournalRecovery(JournalRecoveryError::ChecksumMismatch))
    ));
    Ok(())
}
