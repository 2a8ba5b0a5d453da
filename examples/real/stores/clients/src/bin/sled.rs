//! The client program for sled. It uses the default configuration.

use anyhow::{Context, Result};
use stores::{Entries, Store};

struct Sled(sled::Db);

impl Store for Sled {
    fn commit(&mut self, entries: Entries) -> Result<()> {
        let mut batch = sled::Batch::default();
        for (key, value) in entries {
            batch.insert(key, value);
        }
        self.0.apply_batch(batch)?;
        self.0.flush()?;
        Ok(())
    }

    fn scan(&mut self) -> Result<Entries> {
        let mut entries = Entries::new();
        for entry in self.0.iter() {
            let (key, value) = entry?;
            entries.insert(key.to_vec(), value.to_vec());
        }
        Ok(entries)
    }
}

fn main() -> Result<()> {
    stores::serve(Sled(sled::open("store").context("cannot open")?))
}
