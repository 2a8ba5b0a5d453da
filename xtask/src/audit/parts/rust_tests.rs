//! `#[seedbed::test]` works with a real database, with the newest crates, and on aarch64.

use std::path::PathBuf;

use anyhow::{Result, ensure};
use cargo_metadata::Message;
use regex_lite::Regex;
use xshell::{Shell, cmd};

use crate::audit::unit::{Turn, Unit, UnitRun};
use crate::release::aarch64_cargo;
use crate::root;
use crate::tools::{AARCH64_GCC, AARCH64_IMAGES, AARCH64_MACHINE, POSTGRES, RUST_AARCH64};

const PAYMENTS: &str = "examples/real/tokio/payments";
const RUNTIME: &[&str] = &["runtimes/tokio", "runtimes/races"];

/// A package without a lock file, in cargo's default profile.
const NEWEST_MANIFEST: &str = r#"
package = { name = "newest", edition = "2024" }
test = [
    { name = "races", path = "ROOT/runtimes/races/tests/races/main.rs" },
    { name = "guide", path = "ROOT/runtimes/tokio/tests/guide.rs" },
    { name = "turmoil", path = "ROOT/runtimes/tokio/tests/attribute/turmoil/mod.rs" },
]

[dependencies]
futures-util = "*"
libc = "*"
log = "*"
parking_lot = "*"
rand = "*"
seedbed = { path = "ROOT/seedbed", features = ["tokio"] }
serde = "*"
serde_json = "*"
tempfile = "*"
tokio = { version = "*", features = ["full"] }
tracing = "*"
tracing-subscriber = "*"
"#;

/// The first process of the emulated machine. A run takes seconds there, so it has only some tests.
const AARCH64_INIT: &str = r#"#!/bin/sh
mount -t proc proc /proc && mount -t devtmpfs dev /dev && ip link set lo up
cd "ROOT/runtimes/tokio"
result=passed
/tests/races-* counters:: guide:: || result=failed
export SEEDBED_SEEDS=1
/tests/attribute-* hosts:: machine:: turmoil:: || result=failed
echo "all tests: $result"
poweroff -f
"#;

pub fn units() -> Vec<Unit> {
    vec![
        Unit::new("rust-tests/postgres", 5.0, test_payments)
            .on(Turn::new(4, 4))
            .needs(&[POSTGRES])
            .about(&[PAYMENTS, "runtimes/tokio", "runtimes/process"]),
        Unit::new("rust-tests/newest", 3.0, test_newest_crates).on(Turn::new(2, 4)).about(RUNTIME),
        Unit::new("rust-tests/aarch64", 7.0, test_on_aarch64)
            .on(Turn::new(8, 8))
            .needs(&[RUST_AARCH64, AARCH64_GCC, AARCH64_MACHINE])
            .about(RUNTIME),
    ]
}

fn with_root(template: &str) -> String {
    template.replace("ROOT", &root().to_string_lossy())
}

/// The correct service passes, and each planted bug fails and replays.
fn test_payments(UnitRun { shell, .. }: &UnitRun) -> Result<()> {
    shell.change_dir(PAYMENTS);
    cmd!(shell, "cargo fmt --check").run()?;
    let test = cmd!(shell, "cargo test --locked --quiet --test simulation -- --show-output");
    let output = test.ignore_status().read()?;
    let pattern = Regex::new("replay +(SEEDBED_REPLAY=.*)")?;
    let replays = Vec::from_iter(pattern.captures_iter(&output));
    ensure!(output.contains("ok. 3 passed") && replays.len() == 2, "{output}");
    for replay in replays {
        let command = format!("{} --show-output", &replay[1]);
        let output = cmd!(shell, "sh -c {command}").read()?;
        ensure!(output.contains("replayed exactly"), "{output}");
    }
    Ok(())
}

/// One of the tests fails if a crate has renamed a private static.
fn test_newest_crates(UnitRun { shell, .. }: &UnitRun) -> Result<()> {
    let scratch = tempfile::tempdir()?;
    shell.change_dir(scratch.path());
    shell.write_file("Cargo.toml", with_root(NEWEST_MANIFEST))?;
    shell.set_var("CARGO_TARGET_DIR", root().join("target/newest"));
    shell.set_var("RUSTFLAGS", "--cfg has_runtime -A unexpected_cfgs");
    cmd!(shell, "cargo tree --depth 1").run()?;
    cmd!(shell, "cargo test --quiet").run()?;

    // The attribute learns of optimisation from the arguments that cargo gives the compiler.
    let level = "profile.dev.package.newest.opt-level=1";
    let test = cmd!(shell, "cargo test --quiet --config {level} --test races -- switches::");
    let output = test.ignore_status().read()?;
    ensure!(output.contains("[profile.dev.package.newest]\nopt-level = 0"), "{output}");
    Ok(())
}

fn build_for_aarch64(shell: &Shell) -> Result<Vec<PathBuf>> {
    let options = "-p seedbed-tokio -p races --test=races --test=attribute \
                   --message-format json-render-diagnostics";
    let messages = aarch64_cargo(shell, "build")?.args(options.split(' ')).read()?;
    let mut tests = Vec::new();
    for message in Message::parse_stream(messages.as_bytes()) {
        if let Message::CompilerArtifact(artifact) = message? {
            tests.extend(artifact.executable.map(PathBuf::from));
        }
    }
    Ok(tests)
}

/// QEMU's user mode has no seccomp, so this boots a whole machine, without a disk or a network.
fn test_on_aarch64(UnitRun { shell, .. }: &UnitRun) -> Result<()> {
    let (tests, scratch, root) = (build_for_aarch64(shell)?, tempfile::tempdir()?, root());
    shell.change_dir(shell.create_dir(scratch.path().join("files"))?);
    cmd!(shell, "install -D --target-directory tests {tests...}").run()?;
    cmd!(shell, "cp -r --parents {root}/runtimes {root}/Cargo.lock .").run()?;
    shell.write_file("init", with_root(AARCH64_INIT))?;
    cmd!(shell, "chmod +x init").run()?;
    // Linux unpacks one archive after the other.
    let pack = "find . | cpio --quiet -o -H newc | gzip -1 | cat $0/initrd.gz - >../initrd";
    cmd!(shell, "sh -c {pack} {AARCH64_IMAGES}").run()?;

    let machine = "-M virt -cpu cortex-a72 -smp 2 -m 4G -nic none -nographic -no-reboot".split(' ');
    let boot = cmd!(shell, "qemu-system-aarch64 {machine...} -kernel {AARCH64_IMAGES}/linux");
    let output = boot.args(["-initrd", "../initrd", "-append", "quiet panic=-1"]).read()?;
    println!("{output}");
    ensure!(output.contains("all tests: passed"), "a test has failed");
    Ok(())
}
