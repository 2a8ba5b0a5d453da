//! Sets `cfg(has_runtime)` on the platforms whose C library this crate can replace.

use std::env;

fn main() {
    let target = |key: &str| env::var(format!("CARGO_CFG_TARGET_{key}")).unwrap_or_default();
    let is_glibc = target("OS") == "linux" && target("ENV") == "gnu";
    if is_glibc && ["x86_64", "aarch64"].contains(&target("ARCH").as_str()) {
        println!("cargo::rustc-cfg=has_runtime");
    }
    // A slow test then suggests a profile.
    if env::var("OPT_LEVEL").is_ok_and(|level| level == "0") {
        println!("cargo::rustc-cfg=is_unoptimised");
    }
    println!("cargo::rerun-if-changed=build.rs");
}
