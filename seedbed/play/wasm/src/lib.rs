//! The playground as WebAssembly. `cargo xtask site` builds it, and `site/worker.js` calls it.

#![cfg(target_family = "wasm")]

use std::path::Path;
use std::sync::{LazyLock, Mutex};

use seedbed_play::{Launch, Playground};
use seedbed_scenarios::Registry;
use seedbed_scenarios::format::load_from;
use seedbed_scenarios::load::RegistryRunner;
use seedbed_scenarios::load::library::Library;
use seedbed_scenarios::run::RunOptions;
use wasm_bindgen::prelude::wasm_bindgen;

static LIBRARY: Mutex<Vec<(&Path, &[u8])>> = Mutex::new(Vec::new());

static RUNNER: LazyLock<RegistryRunner> = LazyLock::new(|| {
    // WebAssembly cannot unwind, so a panic ends the instance. Only the hook sees its message.
    std::panic::set_hook(Box::new(|panic| report_panic(&panic.to_string())));
    let registry = Registry::from_iter(seedbed_course::all_protocols());
    let files = LIBRARY.lock().expect("a panic ends the instance").clone();
    RegistryRunner::new(registry.with_library(Library::new(files)))
});

static PLAYGROUND: LazyLock<Playground> =
    LazyLock::new(|| Playground::new(RUNNER.clone(), Launch::default()));

#[wasm_bindgen]
extern "C" {
    #[wasm_bindgen(js_name = reportPanic)]
    fn report_panic(message: &str);
}

/// Adds a built-in file, before the first run. The module does not embed the library, because the
/// books that MapReduce reads would add a megabyte to each visit.
#[wasm_bindgen]
pub fn add_library_file(path: String, bytes: Vec<u8>) {
    let file = (Path::new(&*path.leak()), &*bytes.leak());
    LIBRARY.lock().expect("a panic ends the instance").push(file);
}

/// See [`Playground::answer`].
#[wasm_bindgen]
pub fn answer(request: &str) -> String {
    PLAYGROUND.answer(request)
}

/// The digest of seed 0 of a built-in scenario, without the playground's budgets.
#[wasm_bindgen]
pub fn library_digest(name: &str, protocol: &str) -> Option<String> {
    let files = RUNNER.registry.files(Vec::new());
    let loaded = load_from(&files, &files.library.find(name)?, &[], &RUNNER.catalog).ok()?;
    let output = RUNNER.registry.run(&loaded.scenario, protocol, 0, &RunOptions::default())?;
    Some(output.record.digest.to_string())
}
