//! A second checkout of the repository, in which the mutants are built.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use serde::Deserialize;
use xshell::{Shell, cmd};

use super::scope::{self, Exclusions};

/// One change of the source, as `cargo mutants --list --json` describes it.
#[derive(Clone, Deserialize)]
pub struct Mutant {
    /// The file, line and column, the change, and the function.
    pub name: String,
    pub file: String,
    genre: Genre,
    function: Option<Function>,
    span: Span,
    replacement: String,
}

#[derive(Clone, Deserialize, PartialEq)]
enum Genre {
    BinaryOperator,
    UnaryOperator,
    MatchArmGuard,
    /// Such as an emptied function, which is much easier to find than a real bug.
    #[serde(other)]
    Other,
}

#[derive(Clone, Deserialize)]
struct Function {
    function_name: String,
}

#[derive(Clone, Deserialize)]
struct Span {
    start: Position,
    /// Exclusive.
    end: Position,
}

/// Both numbers count from 1. A column is a character, not a byte.
#[derive(Clone, Copy, Deserialize)]
struct Position {
    line: usize,
    column: usize,
}

impl Position {
    fn byte_offset(self, source: &str) -> usize {
        let line_start: usize =
            source.split_inclusive('\n').take(self.line - 1).map(str::len).sum();
        let before = source[line_start..].chars().take(self.column - 1);
        line_start + before.map(char::len_utf8).sum::<usize>()
    }
}

impl Span {
    fn replace(&self, source: &str, replacement: &str) -> String {
        let before = &source[..self.start.byte_offset(source)];
        let after = &source[self.end.byte_offset(source)..];
        format!("{before} {replacement} {after}")
    }
}

/// Two builds of the same family.
pub struct Programs {
    pub healthy: PathBuf,
    pub mutated: tempfile::TempPath,
}

pub struct Checkout {
    tree: PathBuf,
    /// The folder with the copies of the built programs.
    programs: PathBuf,
    /// A second task would build this task's mutants into its own programs.
    _lock: File,
}

impl Checkout {
    /// Checks out `commit` below `folder`. That also undoes the mutation of an interrupted task.
    pub fn open(folder: &Path, commit: &str) -> Result<Checkout> {
        let lock = File::create(folder.join("lock"))?;
        lock.try_lock().context("another `cargo xtask mutants` is running: wait for its end")?;
        let shell = crate::shell()?;
        shell.remove_path(folder.join("programs"))?;
        let programs = shell.create_dir(folder.join("programs"))?;
        let tree = shell.create_dir(folder.join("tree"))?;

        let root = crate::root();
        shell.change_dir(&tree);
        cmd!(shell, "git init --quiet").quiet().run()?;
        cmd!(shell, "git fetch --quiet --depth 1 {root} HEAD").quiet().run()?;
        cmd!(shell, "git reset --quiet --hard {commit}").quiet().run()?;
        cmd!(shell, "git clean --quiet --force -d").quiet().run()?;
        for family in scope::families()? {
            add_program(&shell, &family)?;
        }
        // With this profile, the sweeps are fast, and a mutant compiles only its own module again.
        let mut profile = String::from("[profile.dev]\nopt-level = 's'\n");
        for package in scope::packages() {
            profile += &format!("[profile.dev.package.{package}]\n");
            profile += "incremental = true\ncodegen-units = 256\n";
        }
        shell.write_file(".cargo/config.toml", profile)?;
        Ok(Checkout { tree, programs, _lock: lock })
    }

    fn shell(&self) -> Result<Shell> {
        let shell = crate::shell()?;
        shell.change_dir(&self.tree);
        shell.set_var("CARGO_TARGET_DIR", self.tree.join("target"));
        Ok(shell)
    }

    /// The mutated conditions and operators of all algorithms, by name.
    pub fn list_mutants(&self) -> Result<Vec<Mutant>> {
        let shell = self.shell()?;
        let mut command = cmd!(shell, "cargo mutants --list --json");
        for package in scope::packages() {
            command = command.args(["--package", &package]);
        }
        let mut mutants: Vec<Mutant> = serde_json::from_str(&command.read()?)?;
        let exclusions = Exclusions::new()?;
        mutants.retain(|mutant| {
            let Some(function) = &mutant.function else { return false };
            mutant.genre != Genre::Other
                && !exclusions.contain(&mutant.file, &function.function_name)
        });
        mutants.sort_by(|first, second| first.name.cmp(&second.name));
        Ok(mutants)
    }

    /// Returns `None` if the mutant does not compile. Only one build may run at a time.
    pub fn build(&self, mutant: &Mutant) -> Result<Option<Programs>> {
        let shell = self.shell()?;
        let family = scope::owner(&mutant.file).family;
        let build = || cmd!(shell, "cargo build --quiet --bin sweep-{family}");
        let built = self.tree.join(format!("target/debug/sweep-{family}"));
        let healthy = self.programs.join(family);
        if !healthy.exists() {
            build().run()?;
            fs::copy(&built, &healthy)?;
        }

        let source = shell.read_file(&mutant.file)?;
        shell.write_file(&mutant.file, mutant.span.replace(&source, &mutant.replacement))?;
        let output = build().ignore_status().output();
        shell.write_file(&mutant.file, source)?;
        let output = output?;
        if !output.status.success() {
            // A full disk or an interruption must not remove a mutant from the sample.
            let errors = String::from_utf8_lossy(&output.stderr);
            ensure!(errors.contains(&mutant.file), "cannot build {}:\n{errors}", mutant.name);
            return Ok(None);
        }
        let mutated = tempfile::NamedTempFile::new_in(&self.programs)?.into_temp_path();
        fs::copy(&built, &mutated)?;
        Ok(Some(Programs { healthy, mutated }))
    }
}

/// Adds the package `sweep-FAMILY`. It contains only the family's own package, so it builds fast.
fn add_program(shell: &Shell, family: &str) -> Result<()> {
    let (package, module) = scope::locate(family);
    let manifest = format!(
        r#"
        [package]
        name = "sweep-{family}"
        edition.workspace = true

        [dependencies]
        mimalloc.workspace = true
        seedbed-{package}.workspace = true
        seedbed-commands.workspace = true
        seedbed-library.workspace = true
        seedbed-scenarios.workspace = true
        seedbed-search.workspace = true
        "#
    );
    let main = "
        use seedbed_scenarios::{Registry, load::library::Library};

        #[global_allocator]
        static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

        fn main() -> std::process::ExitCode {
            let library = Library::new(seedbed_library::files());
            let registry = Registry::from_iter(FAMILY::protocols())
                .with_library(library)
                .with_search(seedbed_search::plan);
            seedbed_commands::main::<seedbed_commands::Command>(registry, Default::default())
        }";
    shell.write_file(format!("examples/sweep-{family}/Cargo.toml"), manifest)?;
    Ok(shell.write_file(
        format!("examples/sweep-{family}/src/main.rs"),
        main.replace("FAMILY", &module),
    )?)
}

#[test]
fn a_column_counts_characters() {
    let span =
        Span { start: Position { line: 2, column: 3 }, end: Position { line: 2, column: 5 } };
    assert_eq!(span.replace("// ε\nε <= 1\n", ">"), "// ε\nε  >  1\n");
}
