//! The playground as WebAssembly. `cargo xtask site` builds it, and `site/worker.js` calls it.

#![cfg(target_family = "wasm")]

use std::sync::LazyLock;

use seedbed_play::{Launch, Playground};
use seedbed_scenarios::Registry;
use seedbed_scenarios::format::load_from;
use seedbed_scenarios::load::RegistryRunner;
use seedbed_scenarios::load::library::Library;
use seedbed_scenarios::run::RunOptions;
use wasm_bindgen::prelude::wasm_bindgen;

static RUNNER: LazyLock<RegistryRunner> = LazyLock::new(|| {
    // WebAssembly cannot unwind, so a panic ends the instance. Only the hook sees its message.
    std::panic::set_hook(Box::new(|panic| report_panic(&panic.to_string())));
    let registry = Registry::from_iter(seedbed_protocols::standard());
    RegistryRunner::new(registry.with_library(Library::new(seedbed_library::files())))
});

static PLAYGROUND: LazyLock<Playground> =
    LazyLock::new(|| Playground::new(RUNNER.clone(), Launch::default()));

#[wasm_bindgen]
extern "C" {
    #[wasm_bindgen(js_name = reportPanic)]
    fn report_panic(message: &str);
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
