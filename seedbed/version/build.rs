//! Embeds facts about the build: its git commit, for failure files, and whether it is optimised.

use std::process::Command;

fn main() {
    // The release workflow names the commit, because git may not work in its container.
    println!("cargo:rerun-if-env-changed=SEEDBED_COMMIT");
    let commit = std::env::var("SEEDBED_COMMIT").ok().or_else(watched_head);
    println!("cargo:rustc-env=SEEDBED_SHORT_COMMIT={:.12}", commit.as_deref().unwrap_or("unknown"));

    let is_set_to = |name, value| std::env::var(name).is_ok_and(|actual| actual == value);
    if is_set_to("PROFILE", "debug") && is_set_to("OPT_LEVEL", "0") {
        println!("cargo:rustc-env=SEEDBED_DEVELOPMENT_BUILD=1");
    }
}

/// The commit of the clone. Cargo builds this package again when it changes.
fn watched_head() -> Option<String> {
    // Watch only paths that exist: a missing path makes cargo rebuild every time.
    for name in ["HEAD", "logs/HEAD"] {
        let path = git(&["rev-parse", "--path-format=absolute", "--git-path", name]);
        if let Some(path) = path.filter(|path| std::path::Path::new(path).exists()) {
            println!("cargo:rerun-if-changed={path}");
        }
    }
    git(&["rev-parse", "HEAD"])
}

/// Returns git's output, or `None` if git is missing, fails or prints nothing.
fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    let text = text.trim().to_owned();
    (output.status.success() && !text.is_empty()).then_some(text)
}
