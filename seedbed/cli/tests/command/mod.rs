//! Runs the program `seedbed` in a temporary folder.

use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use tempfile::TempDir;

/// A temporary working directory, removed on drop.
pub(crate) struct TestDir {
    folder: TempDir,
    cache: TempDir,
}

#[derive(Debug)]
pub(crate) struct CommandOutput {
    pub(crate) code: i32,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

impl TestDir {
    pub(crate) fn new() -> TestDir {
        let create = || TempDir::new().expect("a temporary folder");
        TestDir { folder: create(), cache: create() }
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub(crate) fn write(&self, name: &str, text: impl AsRef<[u8]>) {
        fs::write(self.path(name), text).expect("a file");
    }

    /// Runs `seedbed` with the arguments in `line`.
    pub(crate) fn run(&self, line: &str) -> CommandOutput {
        self.run_with(line, "")
    }

    pub(crate) fn run_with(&self, line: &str, stdin: &str) -> CommandOutput {
        let mut child = Command::new(env!("CARGO_BIN_EXE_seedbed"))
            .args(shlex::split(line).expect("balanced quotes"))
            .current_dir(&self.folder)
            .env("NO_COLOR", "1")
            .env("SEEDBED_CACHE", self.cache.path())
            .env_remove("RUST_BACKTRACE")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("the command starts");
        // A command that does not read stdin may have exited already.
        let _ = child.stdin.take().expect("a pipe").write_all(stdin.as_bytes());
        said(child.wait_with_output().expect("the command ends"))
    }
}

pub(crate) fn said(output: Output) -> CommandOutput {
    let text = |bytes: Vec<u8>| {
        let text = String::from_utf8(bytes).expect("text");
        text.replace(env!("CARGO_BIN_EXE_seedbed"), "seedbed")
    };
    let code = output.status.code().unwrap_or(-1);
    CommandOutput { code, stdout: text(output.stdout), stderr: text(output.stderr) }
}

/// Resolves a path relative to the repository root.
pub(crate) fn repository(path: &str) -> PathBuf {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../..")).join(path)
}
