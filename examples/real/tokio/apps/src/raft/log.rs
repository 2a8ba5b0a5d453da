//! The log: a file with one line of JSON for each change, and its sum in memory.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io;
use std::ops::RangeBounds;
use std::sync::{Arc, Mutex, MutexGuard};

use openraft::storage::{LogFlushed, RaftLogStorage};
use openraft::{LogState, RaftLogReader};
use serde::{Deserialize, Serialize};
use tokio::fs::File;
use tokio::io::AsyncWriteExt;
use tokio::sync::watch;

use super::files::{read_if_present, replace_file};
use super::{LogId, Options, StorageResult, Types, storage_error};

const LOG: &str = "log";

type Entry = openraft::Entry<Types>;
type Vote = openraft::Vote<u64>;

#[derive(Serialize, Deserialize)]
enum Change {
    Vote(Vote),
    Committed(Option<LogId>),
    Append(Entry),
    TruncateFrom(u64),
    PurgeThrough(LogId),
}

#[derive(Default)]
struct Contents {
    vote: Option<Vote>,
    committed: Option<LogId>,
    purged: Option<LogId>,
    entries: BTreeMap<u64, Entry>,
}

impl Contents {
    fn apply(&mut self, change: Change) {
        match change {
            Change::Vote(vote) => self.vote = Some(vote),
            Change::Committed(id) => self.committed = id,
            Change::Append(entry) => drop(self.entries.insert(entry.log_id.index, entry)),
            Change::TruncateFrom(index) => drop(self.entries.split_off(&index)),
            Change::PurgeThrough(id) => {
                self.purged = Some(id);
                self.entries = self.entries.split_off(&(id.index + 1));
            }
        }
    }
}

#[derive(Clone)]
pub struct Reader(Arc<Mutex<Contents>>);

impl Reader {
    fn contents(&self) -> MutexGuard<'_, Contents> {
        self.0.lock().expect("no reader panics")
    }
}

pub struct Log {
    reader: Reader,
    file: File,
    options: Options,
    /// The last entry of the snapshot on the disk.
    durable_snapshot: watch::Receiver<Option<LogId>>,
}

impl Log {
    pub async fn open(
        options: Options,
        durable_snapshot: watch::Receiver<Option<LogId>>,
    ) -> io::Result<Log> {
        let mut lines = read_if_present(&options.folder.join(LOG)).await?.unwrap_or_default();
        let (mut contents, mut valid_bytes) = (Contents::default(), 0);
        // A power failure may have torn any line after the last sync.
        for line in lines.split_inclusive(|byte| *byte == b'\n') {
            match serde_json::from_slice(line) {
                Ok(change) if line.ends_with(b"\n") => contents.apply(change),
                _ => break,
            }
            valid_bytes += line.len();
        }
        lines.truncate(valid_bytes);
        let file = replace_file(&options.folder, LOG, &lines).await?;
        Ok(Log { reader: Reader(Arc::new(Mutex::new(contents))), file, options, durable_snapshot })
    }

    async fn write(&mut self, changes: Vec<Change>, must_sync: bool) -> io::Result<()> {
        let mut lines = Vec::new();
        for change in changes {
            serde_json::to_writer(&mut lines, &change)?;
            lines.push(b'\n');
            self.reader.contents().apply(change);
        }
        self.file.write_all(&lines).await?;
        self.file.flush().await?;
        if must_sync { self.file.sync_data().await } else { Ok(()) }
    }

    async fn write_durably(&mut self, change: Change) -> StorageResult<()> {
        self.write(vec![change], true).await.map_err(storage_error)
    }
}

impl RaftLogReader<Types> for Reader {
    async fn try_get_log_entries<R>(&mut self, range: R) -> StorageResult<Vec<Entry>>
    where
        R: RangeBounds<u64> + Clone + Debug + Send,
    {
        Ok(self.contents().entries.range(range).map(|(_, entry)| entry.clone()).collect())
    }
}

impl RaftLogReader<Types> for Log {
    async fn try_get_log_entries<R>(&mut self, range: R) -> StorageResult<Vec<Entry>>
    where
        R: RangeBounds<u64> + Clone + Debug + Send,
    {
        self.reader.try_get_log_entries(range).await
    }
}

impl RaftLogStorage<Types> for Log {
    type LogReader = Reader;

    async fn get_log_state(&mut self) -> StorageResult<LogState<Types>> {
        let contents = self.reader.contents();
        let last = contents.entries.last_key_value().map(|(_, entry)| entry.log_id);
        Ok(LogState { last_purged_log_id: contents.purged, last_log_id: last.or(contents.purged) })
    }

    async fn get_log_reader(&mut self) -> Reader {
        self.reader.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> StorageResult<()> {
        self.write_durably(Change::Vote(*vote)).await
    }

    async fn read_vote(&mut self) -> StorageResult<Option<Vote>> {
        let Some(mut vote) = self.reader.contents().vote else { return Ok(None) };
        // A member whose vote for itself is committed would go on leading.
        if self.options.resigns_at_boot && vote.leader_id.node_id == self.options.id {
            vote.committed = false;
        }
        Ok(Some(vote))
    }

    async fn save_committed(&mut self, id: Option<LogId>) -> StorageResult<()> {
        let must_sync = self.options.sync_committed && self.options.sync_entries;
        self.write(vec![Change::Committed(id)], must_sync).await.map_err(storage_error)
    }

    async fn read_committed(&mut self) -> StorageResult<Option<LogId>> {
        Ok(self.reader.contents().committed)
    }

    async fn append<I>(&mut self, entries: I, flushed: LogFlushed<Types>) -> StorageResult<()>
    where
        I: IntoIterator<Item = Entry, IntoIter: Send> + Send,
    {
        let changes = entries.into_iter().map(Change::Append).collect();
        flushed.log_io_completed(self.write(changes, self.options.sync_entries).await);
        Ok(())
    }

    async fn truncate(&mut self, id: LogId) -> StorageResult<()> {
        self.write_durably(Change::TruncateFrom(id.index)).await
    }

    async fn purge(&mut self, id: LogId) -> StorageResult<()> {
        if self.options.purge_waits {
            let covered = self.durable_snapshot.wait_for(|durable| *durable >= Some(id));
            covered.await.map_err(|closed| storage_error(io::Error::other(closed)))?;
        }
        tracing::info!("purges its log through {id}");
        self.write_durably(Change::PurgeThrough(id)).await
    }
}
