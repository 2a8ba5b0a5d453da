//! Sets `cfg(has_runtime)` on the platform on which this crate can supervise programs.

use std::env;

fn main() {
    let target = ["OS", "ENV", "ARCH"].map(|key| env::var(format!("CARGO_CFG_TARGET_{key}")));
    if target.map(Result::unwrap_or_default) == ["linux", "gnu", "x86_64"] {
        println!("cargo::rustc-cfg=has_runtime");
    }
    println!("cargo::rerun-if-changed=build.rs");
}
