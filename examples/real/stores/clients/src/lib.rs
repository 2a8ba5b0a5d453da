//! Connects an embedded key/value store to the workload `g-set`.
//!
//! A program in `src/bin` opens its store in the working directory, and calls [`serve`].

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use serde::Deserialize;
use serde_json::{Value, json};

/// Keys with their values.
pub type Entries = BTreeMap<Vec<u8>, Vec<u8>>;

/// The operations that the workload needs.
pub trait Store {
    /// Writes all entries atomically, in the way that the store's documents call durable.
    fn commit(&mut self, entries: Entries) -> Result<()>;

    /// Returns all entries.
    fn scan(&mut self) -> Result<Entries>;
}

#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "lowercase")]
enum Request {
    Add { element: u64 },
    Read,
}

/// Answers the requests on standard input, one at a time.
///
/// # Errors
///
/// The first error of the store. The program then exits, and the next boot opens the store again.
pub fn serve(mut store: impl Store) -> Result<()> {
    for line in std::io::stdin().lines() {
        let message: Value = serde_json::from_str(&line?)?;
        let mut reply = execute(&mut store, Request::deserialize(&message)?)?;
        reply["in_reply_to"] = message["msg_id"].clone();
        println!("{reply}");
    }
    Ok(())
}

fn execute(store: &mut impl Store, request: Request) -> Result<Value> {
    match request {
        Request::Add { element } => {
            let key = element.to_be_bytes().to_vec();
            store.commit(Entries::from([(key, value_of(element))]))?;
            Ok(json!({ "type": "add_ok" }))
        }
        Request::Read => {
            let mut elements = Vec::new();
            for (key, value) in store.scan()? {
                let element = u64::from_be_bytes(key.as_slice().try_into()?);
                ensure!(value == value_of(element), "the value of {element} is damaged");
                elements.push(element);
            }
            Ok(json!({ "type": "read_ok", "value": elements }))
        }
    }
}

/// Values have up to 6,000 bytes, so that a write can span sectors and pages.
fn value_of(element: u64) -> Vec<u8> {
    let length = 1 + element * 1237 % 6000;
    (0..length).map(|index| ((index + element) % 251) as u8).collect()
}
