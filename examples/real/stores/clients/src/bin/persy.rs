//! A client program for persy. It keeps the entries in an index. persy syncs every commit.

use anyhow::{Context, Result};
use persy::{ByteVec, OpenOptions, Persy, ValueMode};
use stores::{Entries, Store};

const INDEX: &str = "entries";

struct Index(Persy);

impl Store for Index {
    fn commit(&mut self, entries: Entries) -> Result<()> {
        let mut transaction = self.0.begin()?;
        for (key, value) in entries {
            transaction.put(INDEX, ByteVec::new(key), ByteVec::new(value))?;
        }
        Ok(transaction.prepare()?.commit()?)
    }

    fn scan(&mut self) -> Result<Entries> {
        let mut entries = Entries::new();
        for (key, mut values) in self.0.range::<ByteVec, ByteVec, _>(INDEX, ..)? {
            entries.insert(key.to_vec(), values.next().context("a key has no value")?.to_vec());
        }
        Ok(entries)
    }
}

fn main() -> Result<()> {
    let persy = OpenOptions::new().create(true).open("store.persy").context("cannot open")?;
    if !persy.exists_index(INDEX)? {
        let mut transaction = persy.begin()?;
        transaction.create_index::<ByteVec, ByteVec>(INDEX, ValueMode::Replace)?;
        transaction.prepare()?.commit()?;
    }
    stores::serve(Index(persy))
}
