//! A set of numbers in a document of yrs. Each number lives in one of four shared types.

use std::sync::mpsc::{Receiver, channel};

use seedbed::Rng;
use seedbed_sim::codec::digest_of;
use yrs::types::ToJson;
use yrs::updates::decoder::Decode;
use yrs::updates::encoder::Encode;
use yrs::{
    Array, ArrayPrelim, ArrayRef, Doc, GetString, Map, MapRef, Out, ReadTxn, StateVector, Text,
    TextRef, Transact, Update, WriteTxn,
};

/// Ends each number in the text. Its lengths in UTF-8 and UTF-16 differ.
const SEPARATOR: char = '😀';

pub struct YrsDocument {
    pub doc: Doc,
    pub client: u64,
    /// The events of `observe_update_v1`.
    pub events: Receiver<Vec<u8>>,
    text: TextRef,
    /// Each number is a key. All hosts also overwrite the key `last`.
    map: MapRef,
    array: ArrayRef,
    /// Each row is an array that starts with its number. Other hosts may append to it.
    rows: ArrayRef,
}

impl YrsDocument {
    pub fn restore(client: u64, updates: &[Vec<u8>]) -> YrsDocument {
        let doc = Doc::with_client_id(client);
        let (sender, events) = channel();
        doc.observe_update_v1("events", move |_, event| sender.send(event.update.clone()).unwrap())
            .expect("no transaction is open");
        let document = YrsDocument {
            text: doc.get_or_insert_text("text"),
            map: doc.get_or_insert_map("map"),
            array: doc.get_or_insert_array("array"),
            rows: doc.get_or_insert_array("rows"),
            doc,
            client,
            events,
        };
        for update in updates {
            document.apply(update, false);
        }
        // The caller has already stored these changes.
        while document.events.try_recv().is_ok() {}
        document
    }

    /// The clock of the first own edit that the document lacks.
    pub fn clock(&self) -> u32 {
        self.doc.transact().state_vector().get(&self.doc.client_id())
    }

    pub fn apply(&self, update: &[u8], retry_pending: bool) {
        let mut txn = self.doc.transact_mut();
        let update = Update::decode_v1(update).expect("an update of the crate");
        txn.apply_update(update).expect("an update of the crate");
        if retry_pending && let Some(pending) = txn.prune_pending() {
            txn.apply_update(pending).expect("an update of the crate");
        }
    }

    /// Inserts a number at a random position in one of the first `types` shared types.
    pub fn add(&self, value: u64, types: u64, rng: &mut Rng) {
        let txn = &mut self.doc.transact_mut();
        match rng.below(types) {
            0 => {
                let text = self.text.get_string(txn);
                let words: Vec<&str> = text.split_inclusive(SEPARATOR).collect();
                let before = &words[..rng.below(words.len() as u64 + 1) as usize];
                self.text.insert(txn, before.concat().len() as u32, &format!("{value}{SEPARATOR}"));
            }
            1 => {
                self.map.insert(txn, value.to_string(), true);
                if rng.below(2) == 0 {
                    self.map.insert(txn, "last", value.to_string());
                }
            }
            2 => {
                let index = rng.below(u64::from(self.array.len(txn)) + 1) as u32;
                self.array.insert(txn, index, value.to_string());
            }
            _ => {
                let index = rng.below(u64::from(self.rows.len(txn)) + 1) as u32;
                if let Some(Out::YArray(neighbour)) = self.rows.get(txn, index) {
                    neighbour.push_back(txn, format!("after {value}"));
                }
                self.rows.insert(txn, index, ArrayPrelim::from([value.to_string()]));
            }
        }
    }

    /// Returns whether the document had the number.
    pub fn remove(&self, value: u64) -> bool {
        let txn = &mut self.doc.transact_mut();
        let text = self.text.get_string(txn);
        let word = format!("{value}{SEPARATOR}");
        let mut offset = 0;
        for other in text.split_inclusive(SEPARATOR) {
            if other == word {
                self.text.remove_range(txn, offset as u32, word.len() as u32);
                return true;
            }
            offset += other.len();
        }
        for array in [&self.array, &self.rows] {
            let index = array.iter(txn).position(|item| number_of(txn, item) == Some(value));
            if let Some(index) = index {
                array.remove(txn, index as u32);
                return true;
            }
        }
        self.map.remove(txn, &value.to_string()).is_some()
    }

    pub fn values(&self) -> Vec<u64> {
        let txn = &self.doc.transact();
        let text = self.text.get_string(txn);
        let words = text.split_terminator(SEPARATOR).map(|word| word.parse().expect("a number"));
        let keys = self.map.keys(txn).filter_map(|key| key.parse().ok());
        let items = self.array.iter(txn).chain(self.rows.iter(txn));
        let numbers = items.filter_map(|item| number_of(txn, item));
        let mut values: Vec<u64> = words.chain(keys).chain(numbers).collect();
        values.sort_unstable();
        values
    }

    /// A digest of the ids of all insertions and deletions that the document has integrated.
    pub fn version(&self) -> u64 {
        let state = self.doc.transact().encode_diff_v1(&StateVector::default());
        let update = Update::decode_v1(&state).expect("an update of the crate");
        digest_of(&(update.insertions(true).encode_v1(), update.delete_set().encode_v1()))
    }

    /// A digest of all visible content, in its order.
    pub fn content(&self) -> u64 {
        let txn = &self.doc.transact();
        let last = self.map.get(txn, "last").map(|value| value.to_string(txn));
        let arrays = [&self.array, &self.rows].map(|array| array.to_json(txn).to_string());
        digest_of(&(self.text.get_string(txn), last, arrays, self.values()))
    }
}

/// Returns `None` for a row whose number has not arrived yet.
fn number_of(txn: &impl ReadTxn, item: Out) -> Option<u64> {
    match item {
        Out::YArray(row) => number_of(txn, row.get(txn, 0)?),
        value => value.to_string(txn).parse().ok(),
    }
}
