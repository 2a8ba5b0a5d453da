//! A client program for okaywal: a map in memory, with the log in front of a snapshot file.
//!
//! The first argument says how recovery treats an entry with a wrong checksum. `fail` returns the
//! error, as the crate's example does. `skip` ignores the entry.
//!
//! The second argument is a byte. Each entry ends with a chunk that repeats it, because the
//! contents of old entries affect recovery.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::sync::{Arc, Mutex};

use anyhow::{Context, Result};
use okaywal::{Configuration, Entry, EntryId, LogManager, SegmentReader, WriteAheadLog};
use stores::{Entries, Store};

const SNAPSHOT: &str = "snapshot";

struct Okaywal {
    log: WriteAheadLog,
    padding: u8,
    entries: Arc<Mutex<Entries>>,
}

impl Store for Okaywal {
    fn commit(&mut self, entries: Entries) -> Result<()> {
        let mut writer = self.log.begin_entry()?;
        writer.write_chunk(&encode(&entries))?;
        writer.write_chunk(&[self.padding; 4000])?;
        writer.commit()?;
        self.entries.lock().unwrap().extend(entries);
        Ok(())
    }

    fn scan(&mut self) -> Result<Entries> {
        Ok(self.entries.lock().unwrap().clone())
    }
}

#[derive(Debug)]
struct Manager {
    skips_torn_entries: bool,
    entries: Arc<Mutex<Entries>>,
}

impl Manager {
    /// Returns the writes of a log entry. An incomplete entry has none.
    fn read(&self, entry: &mut Entry<'_>) -> io::Result<Entries> {
        match entry.read_all_chunks() {
            Ok(Some(chunks)) => Ok(chunks.first().map(|chunk| decode(chunk)).unwrap_or_default()),
            Ok(None) => Ok(Entries::new()),
            Err(error) if self.skips_torn_entries && is_torn(&error) => Ok(Entries::new()),
            Err(error) => Err(error),
        }
    }
}

fn is_torn(error: &io::Error) -> bool {
    // `Other` reports a chunk that reaches beyond the end of the file.
    matches!(error.kind(), ErrorKind::InvalidData | ErrorKind::UnexpectedEof | ErrorKind::Other)
}

impl LogManager for Manager {
    fn recover(&mut self, entry: &mut Entry<'_>) -> io::Result<()> {
        let writes = self.read(entry)?;
        self.entries.lock().unwrap().extend(writes);
        Ok(())
    }

    fn checkpoint_to(
        &mut self,
        _last: EntryId,
        segment: &mut SegmentReader,
        _log: &WriteAheadLog,
    ) -> io::Result<()> {
        let mut snapshot = read_snapshot()?;
        while let Some(mut entry) = segment.read_entry()? {
            snapshot.extend(self.read(&mut entry)?);
        }
        let mut file = File::create("snapshot.new")?;
        file.write_all(&encode(&snapshot))?;
        file.sync_all()?;
        fs::rename("snapshot.new", SNAPSHOT)?;
        File::open(".")?.sync_all()?;
        eprintln!("checkpoint stored");
        Ok(())
    }
}

fn read_snapshot() -> io::Result<Entries> {
    match fs::read(SNAPSHOT) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Entries::new()),
        result => Ok(decode(&result?)),
    }
}

/// Each key and each value follows its length.
fn encode(entries: &Entries) -> Vec<u8> {
    let mut bytes = Vec::new();
    for field in entries.iter().flat_map(|(key, value)| [key, value]) {
        bytes.extend_from_slice(&field.len().to_le_bytes());
        bytes.extend_from_slice(field);
    }
    bytes
}

fn decode(mut bytes: &[u8]) -> Entries {
    let mut next_field = || {
        let (length, rest) = bytes.split_first_chunk()?;
        let (field, rest) = rest.split_at(usize::from_le_bytes(*length));
        bytes = rest;
        Some(field.to_vec())
    };
    std::iter::from_fn(|| Some((next_field()?, next_field()?))).collect()
}

fn main() -> Result<()> {
    let padding = std::env::args().nth(2).context("the padding byte is missing")?.parse()?;
    let entries = Arc::new(Mutex::new(read_snapshot()?));
    let manager = Manager {
        skips_torn_entries: std::env::args().nth(1).as_deref() == Some("skip"),
        entries: Arc::clone(&entries),
    };
    // Small segments make a short run recycle them.
    let log = Configuration::default_for("log")
        .preallocate_bytes(32 * 1024)
        .checkpoint_after_bytes(24 * 1024)
        .open(manager)?;
    // The directory of the log is new at the first boot.
    File::open(".")?.sync_all()?;
    stores::serve(Okaywal { log, padding, entries })
}
