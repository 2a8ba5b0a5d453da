//! `new`: writes a package for a protocol of one's own, or the skeleton of a lab.
//!
//! The folder `template` has the files. Its sources are a copy of `examples/starter` and
//! `examples/tokio-starter`, which the workspace's tests cover. `cargo xtask bless` makes that
//! copy, because a published package cannot include files from outside its folder.

mod families;
mod labs;
mod source;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use clap::Args;
use families::Family;
use labs::Language;
use seedbed_commands::text::shell_path;
use seedbed_commands::{CommandError, Console, Exit, Testbed};
use seedbed_grader::LabName;
use seedbed_scenarios::format::names::suggest;
use seedbed_scenarios::{OutputFile, OutputFolder};
use serde_json::json;
use source::Source;

/// The name that the manifest uses for its package.
const STARTER: &str = "starter";
/// The value of `--with` that stands for all families.
const STANDARD: &str = "standard";
const LOCAL_SOURCE: &str = "\
note: Cargo.toml names your clone of seedbed, which CI lacks. Before you push, replace each `path`
      with `git = \"URL\"` of a repository of seedbed. `new --git URL` writes that.
";
/// Forbidden package names. Cargo rejects some, and the others clash with crates that the new
/// package uses.
const RESERVED: [&str; 9] =
    ["alloc", "build", "core", "deps", "examples", "incremental", "proc-macro", "std", "test"];

/// Rust's keywords, which Cargo rejects as package names.
const KEYWORDS: [&str; 51] = [
    "abstract", "as", "async", "await", "become", "box", "break", "const", "continue", "crate",
    "do", "dyn", "else", "enum", "extern", "false", "final", "fn", "for", "gen", "if", "impl",
    "in", "let", "loop", "macro", "match", "mod", "move", "mut", "override", "priv", "pub", "ref",
    "return", "self", "static", "struct", "super", "trait", "true", "try", "type", "typeof",
    "unsafe", "unsized", "use", "virtual", "where", "while", "yield",
];

/// The parts in which the two kinds of packages differ.
struct PackageKind {
    /// The name of the example that the files are copied from.
    example: &'static str,
    files: &'static [(&'static str, &'static str)],
    manifest: &'static str,
    /// The text that follows "Created `name`: ".
    summary: &'static str,
    /// The first command to try.
    command: &'static str,
}

const NODE_PACKAGE: PackageKind = PackageKind {
    example: STARTER,
    files: &[
        ("README.md", include_str!("../../template/README.md")),
        ("src/main.rs", include_str!("../../template/src/main.rs")),
        ("src/node.rs", include_str!("../../template/src/node.rs")),
        ("src/service.rs", include_str!("../../template/src/service.rs")),
        ("scenarios/faults.json", include_str!("../../template/scenarios/faults.json")),
        ("clippy.toml", include_str!("../../template/clippy.toml")),
        (".github/workflows/sweep.yml", include_str!("../../template/sweep.yml")),
        (".gitignore", "/target\n/failures\n/mutants.out*\n/sweep\n"),
    ],
    manifest: include_str!("../../template/manifest.toml"),
    summary: "a replicated register with two planted bugs. Find one",
    command: "cargo run -- sweep scenarios --set params.bug=stale-read",
};

const TOKIO_PACKAGE: PackageKind = PackageKind {
    example: "tokio-starter",
    files: &[
        ("README.md", include_str!("../../template/tokio/README.md")),
        ("src/lib.rs", include_str!("../../template/tokio/src/lib.rs")),
        ("tests/simulation.rs", include_str!("../../template/tokio/tests/simulation.rs")),
        (".github/workflows/sweep.yml", include_str!("../../template/tokio/sweep.yml")),
        (".gitignore", "/target\n/failures\n"),
    ],
    manifest: include_str!("../../template/tokio/manifest.toml"),
    summary: "a tokio server with three simulation tests. Run them",
    command: "cargo test",
};

/// A path in the new folder, and its content.
type PackageFile = (&'static str, String);

/// The text that `new` prints.
struct Advice {
    /// Follows "Created `name`: ".
    summary: &'static str,
    /// The first command to try.
    command: String,
    /// Follows "README.md there".
    guide: &'static str,
}

/// The arguments of `new`.
#[derive(Debug, Args)]
pub struct NewArgs {
    /// The new folder. Its name, such as `my-paxos`, also names the package and the protocol.
    #[arg(value_name = "NAME", required_unless_present = "lab")]
    folder: Option<PathBuf>,
    /// The lab. Creates its skeleton and handout, in `my-LAB` unless you give a NAME.
    #[arg(long, value_enum, conflicts_with_all = ["tokio", "with"])]
    lab: Option<LabName>,
    /// The language of the lab's skeleton.
    #[arg(long, value_enum, default_value_t, requires = "lab")]
    language: Language,
    /// Creates a package for testing async code on tokio, instead of a protocol. Its tests need
    /// Linux.
    #[arg(long, conflicts_with = "with")]
    tokio: bool,
    /// Includes a family of seedbed's protocols, such as `raft`, or all of them with `standard`.
    /// This makes the build slower.
    #[arg(long, value_name = "FAMILY", value_delimiter = ',')]
    with: Vec<String>,
    /// The Git repository to get seedbed from. By default the package depends on the source that
    /// this program was built from.
    #[arg(long, value_name = "URL", value_parser = read_url)]
    git: Option<String>,
}

fn read_url(text: &str) -> Result<String, String> {
    match text.split_once("://") {
        Some((scheme, rest)) if !scheme.is_empty() && !rest.is_empty() => Ok(text.to_owned()),
        _ => Err("expected a URL that starts with `https://`, `ssh://` or `file://`".to_owned()),
    }
}

impl NewArgs {
    pub fn execute(&self, testbed: &Testbed, console: &Console) -> Result<Exit, CommandError> {
        let invalid = |message| CommandError::usage(message);
        let name = self.name().map_err(invalid)?;
        if !self.with.is_empty() && testbed.runner.catalog.protocols.contains_key(&name) {
            return Err(invalid(format!(
                "seedbed already has a protocol `{name}`: use `my-{name}`"
            )));
        }
        self.check_families().map_err(invalid)?;
        let (files, advice) = match self.lab {
            Some(lab) => {
                let files = self.lab_files(lab, &name).map_err(invalid)?;
                (files, labs::advice(lab, self.language, &console.program))
            }
            None => {
                let PackageKind { summary, command, .. } = self.kind();
                let command = (*command).to_owned();
                let files = self.package_files(&name).map_err(invalid)?;
                (files, Advice { summary, command, guide: "says how to go on" })
            }
        };
        self.write_all(&files)?;
        let (folder, Advice { summary, command, guide }) = (self.folder(), advice);
        let paths: Vec<&str> = files.iter().map(|(path, _)| *path).collect();
        console.print_result(
            || json!({ "folder": folder.to_string_lossy(), "files": paths }),
            || {
                format!(
                    "Created `{name}`: {summary}:\n\n  cd {}\n  {command}\n\n\
                     README.md there {guide}.\n",
                    shell_path(&folder),
                )
            },
        );
        if self.lab.is_none() && matches!(Source::choose(self.git.as_deref()), Ok(Source::Checkout))
        {
            console.print_stderr(LOCAL_SOURCE);
        }
        Ok(Exit::Success)
    }

    fn folder(&self) -> PathBuf {
        let of_lab = || format!("my-{}", self.lab.map_or("", LabName::as_str)).into();
        self.folder.clone().unwrap_or_else(of_lab)
    }

    /// The manifest and the lock file.
    fn cargo_files(&self, name: &str) -> Result<Vec<PackageFile>, String> {
        let source = Source::choose(self.git.as_deref())?;
        let mut files = vec![("Cargo.toml", self.manifest(name, &source))];
        // The lock file pins the dependencies to the versions that seedbed was tested with.
        if let Some(lock) = source::lock_file() {
            files.push(("Cargo.lock", lock));
        }
        Ok(files)
    }

    fn package_files(&self, name: &str) -> Result<Vec<PackageFile>, String> {
        let mut files = self.cargo_files(name)?;
        let kind = self.kind();
        for &(path, text) in kind.files {
            let text = text
                .replace(kind.example, name)
                .replace("tokio_starter", &name.replace('-', "_"))
                .replace("Registry::new()", &self.registry());
            files.push((path, text));
        }
        Ok(files)
    }

    fn lab_files(&self, lab: LabName, name: &str) -> Result<Vec<PackageFile>, String> {
        let mut files = match self.language {
            Language::Rust => self.cargo_files(name)?,
            Language::Go if lab == LabName::Raft => Vec::new(),
            Language::Go => return Err("only `--lab raft` has a skeleton in Go".to_owned()),
            Language::Python => lab.program_protocol().map(|_| Vec::new())?,
        };
        let own = labs::files(lab, self.language).into_iter();
        files.extend(own.map(|(path, text)| (path, text.to_owned())));
        Ok(files)
    }

    fn kind(&self) -> &'static PackageKind {
        if self.tokio { &TOKIO_PACKAGE } else { &NODE_PACKAGE }
    }

    /// Writes all files or none. A half-written folder would make the next attempt fail.
    fn write_all(&self, files: &[PackageFile]) -> Result<(), CommandError> {
        let folder = match &self.folder {
            Some(typed) => OutputFolder::typed(typed),
            None => OutputFolder::default().folder(self.folder()),
        };
        folder.check()?;
        let existed = folder.exists();
        for (path, text) in files {
            if let Err(error) = write_new_file(&folder.file(path), text) {
                self.remove_all(files, existed);
                return Err(error);
            }
        }
        Ok(())
    }

    /// Removes the files and their empty folders. Ignores errors, because not all of them exist.
    fn remove_all(&self, files: &[PackageFile], keeps_folder: bool) {
        let folder = self.folder();
        for (path, _) in files {
            let _ = fs::remove_file(folder.join(path));
            for parent in Path::new(path).ancestors().skip(1) {
                if parent != Path::new("") {
                    let _ = fs::remove_dir(folder.join(parent));
                }
            }
        }
        if !keeps_folder {
            let _ = fs::remove_dir(&folder);
        }
    }

    fn name(&self) -> Result<String, String> {
        let folder = self.folder();
        let name = folder.file_name().unwrap_or_default().to_string_lossy();
        let words = name.split(|letter: char| !letter.is_ascii_alphanumeric());
        let kebab =
            words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join("-").to_lowercase();
        let is_dependency =
            kebab.starts_with("seedbed") || ["serde", "mimalloc", "tokio"].contains(&&*kebab);
        // The manifest has one line of profiles for the package, so no other may have its name.
        let profiles = self.kind().manifest.rsplit(']').next().unwrap_or_default();
        let profiles = profiles.replace("# ", "");
        let has_profile = profiles.lines().any(|line| {
            line.split_once(['.', ' ']).is_some_and(|(key, _)| key == kebab && key != STARTER)
        });
        let is_taken = is_dependency
            || has_profile
            || RESERVED.contains(&&*kebab)
            || KEYWORDS.contains(&&*kebab);
        if is_taken {
            return Err(format!("the name `{name}` is reserved: use `my-{kebab}`"));
        }
        let has_letter = kebab.starts_with(char::is_alphabetic);
        if kebab != name || !has_letter {
            let example = if has_letter { &kebab } else { "my-protocol" };
            return Err(format!(
                "invalid name `{name}`: start with a letter, and use lower case, digits and \
                 hyphens, as in `{example}`"
            ));
        }
        let is_empty = fs::read_dir(&folder).is_ok_and(|mut files| files.next().is_none());
        if folder.exists() && !is_empty {
            return Err(format!("`{}` already exists: choose another name", folder.display()));
        }
        Ok(kebab)
    }

    fn check_families(&self) -> Result<(), String> {
        let mut known: Vec<String> = Family::all().into_iter().map(|family| family.name).collect();
        known.push(STANDARD.to_owned());
        let Some(unknown) = self.with.iter().find(|family| !known.contains(family)) else {
            return Ok(());
        };
        let help = suggest(unknown, known.iter().map(String::as_str)).unwrap_or_default();
        Err(format!("unknown family `{unknown}`; {help}"))
    }

    /// The built-in families that the package includes.
    fn families(&self) -> Vec<Family> {
        let mut families = Family::all();
        if !self.with.iter().any(|name| name == STANDARD) {
            families.retain(|family| self.with.contains(&family.name));
        }
        families
    }

    fn manifest(&self, name: &str, source: &Source) -> String {
        let families = self.families();
        let mut features = vec![if self.tokio { "tokio" } else { "cli" }];
        if families.iter().any(Family::needs_search) {
            features.push("search");
        }
        let (keys, features) = (source.keys("seedbed"), json!(features));
        let mut dependencies = format!("seedbed = {{ {keys}, features = {features} }}\n");
        let mut add = |package: &str, folder: &str| {
            dependencies += &format!("seedbed-{package} = {{ {} }}\n", source.keys(folder));
        };
        if self.lab.is_some() {
            add("grader", "seedbed/grader");
            add("labs", "labs");
        }
        for package in BTreeSet::from_iter(families.iter().map(|family| family.package)) {
            add(package, &format!("protocols/{package}"));
        }
        if let Source::Checkout = source {
            dependencies
                .insert_str(0, "# CI cannot reach a local `path`. Use `git = \"URL\"` there.\n");
        }
        self.kind().manifest.replace(STARTER, name).replace("# SEEDBED\n", &dependencies)
    }

    /// The Rust expression for the protocols that the package has besides its own.
    fn registry(&self) -> String {
        let mut expression = "Registry::new()".to_owned();
        for family in self.families() {
            expression += &format!(".with_family({}::protocols())", family.module);
        }
        expression
    }
}

/// A file that begins with `#!` becomes executable.
fn write_new_file(file: &OutputFile, text: &str) -> Result<(), CommandError> {
    file.write(text)?;
    #[cfg(unix)]
    if text.starts_with("#!/") {
        use std::os::unix::fs::PermissionsExt;
        let executable = fs::Permissions::from_mode(0o755);
        fs::set_permissions(&**file, executable).map_err(CommandError::disk(file))?;
    }
    Ok(())
}
