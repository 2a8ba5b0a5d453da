//! The client program for redb. Usage: `redb-client [no-sync]`
//!
//! It takes turns with the three kinds of durable commit, and compacts the file regularly.

use anyhow::{Context, Result};
use redb::{
    CompactionMode, Database, Durability, ReadableDatabase, ReadableTable, TableDefinition,
};
use stores::{Entries, Store};

const TABLE: TableDefinition<&[u8], &[u8]> = TableDefinition::new("entries");

struct Redb {
    database: Database,
    syncs: bool,
    commits: usize,
}

impl Store for Redb {
    fn commit(&mut self, entries: Entries) -> Result<()> {
        self.commits += 1;
        if self.syncs && self.commits.is_multiple_of(7) {
            self.database.compact(CompactionMode::Maximum)?;
        }
        let mut transaction = self.database.begin_write()?;
        if self.syncs {
            transaction.set_two_phase_commit(self.commits % 4 == 2);
            transaction.set_quick_repair(self.commits % 4 == 3);
        } else {
            transaction.set_durability(Durability::None)?;
        }
        let mut table = transaction.open_table(TABLE)?;
        for (key, value) in &entries {
            table.insert(key.as_slice(), value.as_slice())?;
        }
        drop(table);
        Ok(transaction.commit()?)
    }

    fn scan(&mut self) -> Result<Entries> {
        let transaction = self.database.begin_read()?;
        let mut entries = Entries::new();
        if transaction.list_tables()?.next().is_some() {
            for entry in transaction.open_table(TABLE)?.iter()? {
                let (key, value) = entry?;
                entries.insert(key.value().to_vec(), value.value().to_vec());
            }
        }
        Ok(entries)
    }
}

fn main() -> Result<()> {
    let syncs = !std::env::args().any(|argument| argument == "no-sync");
    let database = Database::create("store.redb").context("cannot open")?;
    stores::serve(Redb { database, syncs, commits: 0 })
}
