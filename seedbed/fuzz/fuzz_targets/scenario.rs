//! No bytes make the loader of scenarios panic, and each of its errors can be printed.
#![no_main]

use std::path::Path;
use std::sync::LazyLock;

use libfuzzer_sys::fuzz_target;
use seedbed_scenarios::Registry;
use seedbed_scenarios::format::{Catalog, MemoryFiles, load_document, parse_document};

static CATALOG: LazyLock<Catalog> =
    LazyLock::new(|| Registry::from_iter(seedbed_raft::protocols()).catalog());

fuzz_target!(|bytes: &[u8]| {
    // The file system is empty, so that `extends` and `inputs` cannot read this machine's files.
    let files = MemoryFiles::default();
    let loaded = parse_document(&files, Path::new("fuzz.json"), bytes, &[], &CATALOG)
        .and_then(|document| load_document(&files, document, &CATALOG));
    if let Err(errors) = loaded {
        for error in errors.list() {
            assert!(!error.render(false).is_empty());
        }
    }
});
