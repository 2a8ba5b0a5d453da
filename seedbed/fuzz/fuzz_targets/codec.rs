//! No bytes make the decoder panic, and each decoded value survives another round trip.
//!
//! Corrupted messages and damaged disks give the decoder such bytes.
#![no_main]

use std::collections::BTreeMap;

use libfuzzer_sys::fuzz_target;
use seedbed_sim::codec;
use serde::{Deserialize, Serialize};

/// A message with each shape that serde knows, except floats.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
enum Sample {
    Unit,
    Numbers(u8, u16, u32, u64, i8, i64),
    Text { letter: char, text: String, flag: bool },
    Optional(Option<Box<Sample>>),
    List(Vec<Sample>),
    Map(BTreeMap<u32, Vec<u8>>),
}

fuzz_target!(|bytes: &[u8]| {
    let Ok(value) = codec::decode::<Sample>(bytes) else { return };
    let encoded = codec::encode(&value);
    assert_eq!(codec::size_of(&value), encoded.len() as u64);
    assert_eq!(codec::decode::<Sample>(&encoded).ok(), Some(value));
});
