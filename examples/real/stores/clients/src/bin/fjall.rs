//! The client program for fjall. Usage: `fjall-client [OPTION]...`
//!
//! | option | effect |
//! |---|---|
//! | `no-sync` | Does not call `persist`. |
//! | `large` | Adds 16 KiB of random bytes to each value, and uses a large memtable. |
//! | `ingest` | Writes through `start_ingestion` instead of batches. |
//! | `clear` | Clears the keyspace if it is empty at the start. |
//! | `scratch` | Deletes another keyspace and reopens the database, before it creates its own. |

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use anyhow::{Context, Result};
use fjall::{Database, Keyspace, KeyspaceCreateOptions, PersistMode};
use stores::{Entries, Store};

struct Fjall {
    database: Database,
    keyspace: Keyspace,
    padding: Vec<u8>,
}

fn has_option(name: &str) -> bool {
    std::env::args().any(|argument| argument == name)
}

/// With a small memtable, a short run has flushes. With a large one, most syncs are the journal's.
fn keyspace_options() -> KeyspaceCreateOptions {
    let size = if has_option("large") { 8_000_000 } else { 8_000 };
    KeyspaceCreateOptions::default().max_memtable_size(size)
}

/// The padding is random, because the journal compresses large values.
fn padding() -> Vec<u8> {
    let words = if has_option("large") { 2048 } else { 0 };
    let hasher = BuildHasherDefault::<DefaultHasher>::default();
    (0..words).flat_map(|word| hasher.hash_one(word).to_le_bytes()).collect()
}

impl Store for Fjall {
    fn commit(&mut self, mut entries: Entries) -> Result<()> {
        for value in entries.values_mut() {
            value.extend(&self.padding);
        }
        if has_option("ingest") {
            let mut ingestion = self.keyspace.start_ingestion()?;
            for (key, value) in entries {
                ingestion.write(key, value)?;
            }
            ingestion.finish()?;
        } else {
            let mut batch = self.database.batch();
            for (key, value) in entries {
                batch.insert(&self.keyspace, key, value);
            }
            batch.commit()?;
        }
        if !has_option("no-sync") {
            self.database.persist(PersistMode::SyncAll)?;
        }
        Ok(())
    }

    fn scan(&mut self) -> Result<Entries> {
        let mut entries = Entries::new();
        for guard in self.keyspace.iter() {
            let (key, value) = guard.into_inner()?;
            let value = value.strip_suffix(&*self.padding).context("the padding is damaged")?;
            entries.insert(key.to_vec(), value.to_vec());
        }
        Ok(entries)
    }
}

fn open() -> Result<Database> {
    // With several workers, the first one spins until another one takes a compaction.
    Database::builder("store").worker_threads(1).open().context("cannot open")
}

fn main() -> Result<()> {
    let mut database = open()?;
    if has_option("scratch") && database.keyspace_count() == 0 {
        database.keyspace("first", keyspace_options)?;
        database.delete_keyspace(database.keyspace("scratch", keyspace_options)?)?;
        drop(database);
        database = open()?;
    }
    let keyspace = database.keyspace("entries", keyspace_options)?;
    if has_option("scratch") {
        database.keyspace("last", keyspace_options)?;
    }
    if has_option("clear") && keyspace.is_empty()? {
        keyspace.clear()?;
    }
    stores::serve(Fjall { database, keyspace, padding: padding() })
}
