//! Reproducers for the findings in okaywal. They use real files, and no seedbed.

use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::{fs, io};

use okaywal::{Entry, EntryId, LogManager, SegmentReader, WriteAheadLog};

type Chunk = Vec<u8>;

/// Reads entries as the crate's example does, and reports each chunk that it receives.
#[derive(Debug)]
struct Manager(Sender<Chunk>);

impl LogManager for Manager {
    fn recover(&mut self, entry: &mut Entry<'_>) -> io::Result<()> {
        for chunk in entry.read_all_chunks()?.unwrap_or_default() {
            self.0.send(chunk).unwrap();
        }
        Ok(())
    }

    fn checkpoint_to(
        &mut self,
        _last: EntryId,
        segment: &mut SegmentReader,
        _log: &WriteAheadLog,
    ) -> io::Result<()> {
        while let Some(mut entry) = segment.read_entry()? {
            self.recover(&mut entry)?;
        }
        Ok(())
    }
}

fn new_folder(name: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("okaywal-{name}"));
    fs::remove_dir_all(&folder).ok();
    folder
}

fn open(folder: &Path) -> io::Result<(WriteAheadLog, Receiver<Chunk>)> {
    let (sender, chunks) = channel();
    Ok((WriteAheadLog::recover(folder, Manager(sender))?, chunks))
}

fn commit(log: &WriteAheadLog, chunk: &[u8]) {
    let mut writer = log.begin_entry().unwrap();
    writer.write_chunk(chunk).unwrap();
    writer.commit().unwrap();
}

/// Opens the log, runs `work`, and shuts down. Returns the chunks that the manager received.
fn session(folder: &Path, work: impl FnOnce(&WriteAheadLog)) -> Vec<Chunk> {
    let (log, chunks) = open(folder).unwrap();
    work(&log);
    log.shutdown().unwrap();
    chunks.try_iter().collect()
}

/// Commits an entry to a segment that an old entry filled with `old_byte`. Nothing crashes.
fn entry_in_recycled_segment_survives(old_byte: u8) -> bool {
    let folder = new_folder(&format!("recycled-{old_byte}"));
    session(&folder, |log| {
        commit(log, &[old_byte; 1000]);
        log.checkpoint_active().unwrap();
    });
    session(&folder, |log| {
        commit(log, b"fills the second segment");
        log.checkpoint_active().unwrap();
        commit(log, b"starts the recycled segment");
    });
    let mut received = session(&folder, |log| {
        commit(log, b"important");
        log.checkpoint_active().unwrap();
    });
    received.extend(session(&folder, |_| {}));
    received.contains(&b"important".to_vec())
}

#[test]
fn old_bytes_in_a_recycled_segment_hide_a_committed_entry() {
    assert!(entry_in_recycled_segment_survives(0));
    assert!(!entry_in_recycled_segment_survives(3));
}

/// Stops during an entry without running a destructor, as `kill -9` does, and opens the log again.
fn reopen_after_unfinished_entry(length: usize) -> io::Result<Vec<Chunk>> {
    let folder = new_folder(&format!("unfinished-{length}"));
    let (log, _chunks) = open(&folder)?;
    commit(&log, b"committed");
    let mut writer = log.begin_entry()?;
    writer.write_chunk(&vec![7; length])?;
    std::mem::forget(writer);
    Ok(open(&folder)?.1.try_iter().collect())
}

#[test]
fn an_unfinished_entry_fails_the_recovery() {
    // The buffer has 16 KiB, so only the longer chunk reaches the file.
    assert_eq!(reopen_after_unfinished_entry(100).unwrap(), [b"committed"]);
    assert_eq!(reopen_after_unfinished_entry(20_000).unwrap_err().to_string(), "crc check failed");
}

#[test]
fn a_new_segment_without_its_header_fails_the_recovery() {
    let folder = new_folder("header");
    session(&folder, |log| commit(log, b"committed"));
    fs::write(folder.join("wal-2"), vec![0; 1 << 20]).unwrap();
    assert_eq!(open(&folder).unwrap_err().to_string(), "segment file did not contain magic code");

    fs::remove_file(folder.join("wal-2")).unwrap();
    assert_eq!(session(&folder, |_| {}), [b"committed"]);
}
