//! A client program for jammdb. It has no arguments, because jammdb syncs every commit.

use anyhow::Result;
use jammdb::{DB, Error};
use stores::{Entries, Store};

const BUCKET: &str = "entries";

struct Jammdb(DB);

impl Store for Jammdb {
    fn commit(&mut self, entries: Entries) -> Result<()> {
        let transaction = self.0.tx(true)?;
        let bucket = transaction.get_or_create_bucket(BUCKET)?;
        for (key, value) in entries {
            bucket.put(key, value)?;
        }
        Ok(transaction.commit()?)
    }

    fn scan(&mut self) -> Result<Entries> {
        let transaction = self.0.tx(false)?;
        let bucket = match transaction.get_bucket(BUCKET) {
            Err(Error::BucketMissing) => return Ok(Entries::new()),
            result => result?,
        };
        let pairs = bucket.kv_pairs();
        Ok(pairs.map(|pair| (pair.key().to_vec(), pair.value().to_vec())).collect())
    }
}

fn main() -> Result<()> {
    stores::serve(Jammdb(DB::open("store.db")?))
}
