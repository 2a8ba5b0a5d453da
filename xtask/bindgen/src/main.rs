//! Runs wasm-bindgen as a library. Its own program would also build an HTTP server and TLS.

use anyhow::{Result, bail};
use wasm_bindgen_cli_support::Bindgen;

fn main() -> Result<()> {
    let [_, module, folder] = &Vec::from_iter(std::env::args())[..] else {
        bail!("usage: xtask-bindgen MODULE.wasm FOLDER");
    };
    Bindgen::new()
        .input_path(module)
        .out_name("seedbed")
        .web(true)?
        .demangle(false)
        .remove_name_section(true)
        .generate(folder)
}
