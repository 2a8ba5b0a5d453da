//! No text makes the reader of Jepsen's histories panic or hang.
#![no_main]

use libfuzzer_sys::fuzz_target;
use seedbed_histories::formats;

fuzz_target!(|text: &str| {
    if let Err(error) = formats::read(text, Some(formats::Format::JepsenEdn)) {
        assert!(!error.to_string().is_empty());
    }
});
