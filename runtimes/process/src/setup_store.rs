//! Shares the results of setup commands between the processes of a Rust test.
//!
//! The store is a file in the memory of the test's own process, so no result can be outdated. Each
//! record has the hash of its key, the length of its value, and that value.

use std::env;
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom, Write};

use seedbed_linux::external::SETUP_STORE_VARIABLE;
use seedbed_sim::codec;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The stored value of a key. One process computes it, and the others wait meanwhile.
pub(crate) fn get_or_compute<T: Serialize + DeserializeOwned>(
    key: &str,
    compute: impl FnOnce() -> T,
) -> T {
    let Some(mut store) = open_locked() else { return compute() };
    let hash = codec::digest_of(&key);
    if let Some(value) = find(&mut store, hash).ok().and_then(|bytes| codec::decode(&bytes).ok()) {
        return value;
    }
    let value = compute();
    let bytes = codec::encode(&value);
    let header = [hash, bytes.len() as u64].map(u64::to_le_bytes);
    // After an error, the next process computes the value again.
    let _ = store.write_all(&[header.as_flattened(), &bytes].concat());
    value
}

fn open_locked() -> Option<File> {
    let store = File::options().read(true).append(true).open(env::var_os(SETUP_STORE_VARIABLE)?);
    store.ok().filter(|store| store.lock().is_ok())
}

fn find(store: &mut File, wanted: u64) -> io::Result<Vec<u8>> {
    loop {
        let mut header = [[0; size_of::<u64>()]; 2];
        store.read_exact(header.as_flattened_mut())?;
        let [hash, length] = header.map(u64::from_le_bytes);
        if hash == wanted {
            let mut bytes = vec![0; length as usize];
            return store.read_exact(&mut bytes).and(Ok(bytes));
        }
        store.seek(SeekFrom::Current(length as i64))?;
    }
}
