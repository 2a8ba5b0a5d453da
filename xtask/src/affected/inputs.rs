//! Finds the files that can affect a step. All paths are relative to the root of the repository.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use cargo_metadata::{DependencyKind, Package, TargetKind};
use glob::{MatchOptions, Pattern};
use path_clean::PathClean;
use regex_lite::Regex;

use crate::{find_files, root};

const LIBRARY: &str = "scenarios/library";

/// This file is in the folder of a package, but no build reads it.
pub const DIGESTS: &str = "scenarios/library.digests";

/// These files affect every build.
const BUILD_FILES: [&str; 3] = ["Cargo.toml", "Cargo.lock", ".cargo/config.toml"];

#[derive(Clone, Debug)]
pub enum Input {
    /// The files that match a glob pattern.
    Files(&'static str),
    /// A package and its dependencies, without their tests.
    Package(&'static str),
    /// The same for the package that has this binary.
    Binary(&'static str),
    /// The package that has this test target, with its tests and all of its dependencies.
    Test(&'static str),
    /// The program `seedbed`, without the built-in protocols and scenarios.
    Engine,
    /// The engine, a folder of the scenario library, and the protocols that its scenarios name.
    Family(String),
    /// All packages with their tests.
    Workspace,
}

/// The packages of the workspace.
pub struct Graph {
    /// The packages by their folder.
    packages: BTreeMap<PathBuf, Package>,
    /// The protocols that each package of built-in protocols declares, by the package's folder.
    protocols: BTreeMap<PathBuf, Vec<String>>,
}

/// The files of some inputs. It also contains deleted files.
pub struct FileSet<'a> {
    graph: &'a Graph,
    patterns: Vec<Pattern>,
    /// Single files, and whole folders.
    paths: BTreeSet<PathBuf>,
    /// The folders of packages whose files count, except for tests, benchmarks and scenarios of the
    /// library.
    packages: BTreeSet<&'a Path>,
}

impl Graph {
    pub fn load() -> Result<Graph> {
        let metadata = crate::cargo::metadata()?;
        let mut graph = Graph { packages: BTreeMap::new(), protocols: BTreeMap::new() };
        for package in metadata.packages {
            let manifest = package.manifest_path.strip_prefix(&metadata.workspace_root)?;
            let folder = PathBuf::from(manifest.parent().context("a manifest has a folder")?);
            if folder.starts_with("protocols") && has_target(&package, &TargetKind::Test, "library")
            {
                graph.protocols.insert(folder.clone(), declared_protocols(&folder)?);
            }
            graph.packages.insert(folder, package);
        }
        Ok(graph)
    }

    pub fn resolve(&self, inputs: &[Input]) -> Result<FileSet<'_>> {
        let mut set = FileSet {
            graph: self,
            patterns: Vec::new(),
            paths: BTreeSet::new(),
            packages: BTreeSet::new(),
        };
        for input in inputs {
            set.add(input).with_context(|| format!("cannot resolve the input {input:?}"))?;
        }
        if !set.packages.is_empty() {
            set.paths.extend(BUILD_FILES.map(PathBuf::from));
        }
        Ok(set)
    }

    /// The folders of the wanted packages. Fails if there is none.
    fn find(&self, is_wanted: impl Fn(&Package) -> bool) -> Result<Vec<&Path>> {
        let wanted = self.packages.iter().filter(|(_, package)| is_wanted(package));
        let folders: Vec<&Path> = wanted.map(|(folder, _)| folder.as_path()).collect();
        ensure!(!folders.is_empty(), "no package matches");
        Ok(folders)
    }

    /// The folders of a package's direct dependencies of these kinds, including optional ones.
    fn dependencies(&self, folder: &Path, kinds: &[DependencyKind]) -> Vec<&Path> {
        let mut needed = Vec::from_iter(&self.packages[folder].dependencies);
        needed.retain(|dependency| dependency.path.is_some() && kinds.contains(&dependency.kind));
        self.find(|package| needed.iter().any(|dependency| package.name == dependency.name))
            .unwrap_or_default()
    }

    /// These packages and their transitive dependencies, as far as `is_followed` accepts them.
    fn closure<'a>(
        &'a self,
        mut pending: Vec<&'a Path>,
        is_followed: impl Fn(&Path) -> bool,
    ) -> BTreeSet<&'a Path> {
        let mut found = BTreeSet::new();
        while let Some(folder) = pending.pop() {
            if is_followed(folder) && found.insert(folder) {
                pending.extend(
                    self.dependencies(folder, &[DependencyKind::Normal, DependencyKind::Build]),
                );
            }
        }
        found
    }

    /// The packages that declare a protocol. If none does, any package of protocols may have it.
    fn packages_of(&self, protocol: &String) -> Vec<&Path> {
        let is_declared = self.protocols.values().any(|names| names.contains(protocol));
        let owners =
            self.protocols.iter().filter(|(_, names)| !is_declared || names.contains(protocol));
        owners.map(|(folder, _)| folder.as_path()).collect()
    }
}

fn has_target(package: &Package, kind: &TargetKind, name: &str) -> bool {
    package.targets.iter().any(|target| target.name == name && target.kind.contains(kind))
}

/// Reads the names from the sources, because asking the program would need a build.
fn declared_protocols(package: &Path) -> Result<Vec<String>> {
    let declaration = Regex::new(r#"(?:const NAME: &.*str = |ProtocolInfo::new\(\s*)"([^"]+)""#)?;
    let mut names = Vec::new();
    for file in find_files(&root().join(package), "src/**/*.rs")? {
        let source = fs::read_to_string(file)?;
        names.extend(declaration.captures_iter(&source).map(|found| found[1].to_owned()));
    }
    Ok(names)
}

impl<'a> FileSet<'a> {
    fn add(&mut self, input: &Input) -> Result<()> {
        let graph = self.graph;
        let with_target = |kind, name| graph.find(|package| has_target(package, &kind, name));
        match input {
            Input::Files(pattern) => self.patterns.push(Pattern::new(pattern)?),
            Input::Package(name) => self.add_packages(graph.find(|package| package.name == *name)?),
            Input::Binary(name) => self.add_packages(with_target(TargetKind::Bin, name)?),
            Input::Test(name) => {
                for folder in with_target(TargetKind::Test, name)? {
                    self.paths.insert(folder.join("tests"));
                    self.add_packages(vec![folder]);
                    self.add_packages(graph.dependencies(folder, &[DependencyKind::Development]));
                }
            }
            Input::Engine => {
                let program = with_target(TargetKind::Bin, "seedbed")?;
                self.packages
                    .extend(graph.closure(program, |folder| !graph.protocols.contains_key(folder)));
            }
            Input::Family(name) => {
                self.add(&Input::Engine)?;
                self.add_scenarios(Path::new(LIBRARY).join(name))?;
            }
            Input::Workspace => {
                self.add_packages(graph.find(|_| true)?);
                self.paths.extend(graph.packages.keys().cloned());
            }
        }
        Ok(())
    }

    fn add_packages(&mut self, folders: Vec<&'a Path>) {
        let packages = self.graph.closure(folders, |_| true);
        if packages.contains(Path::new(LIBRARY)) {
            self.paths.insert(LIBRARY.into());
        }
        self.packages.extend(packages);
    }

    /// Adds the scenarios in a folder, the files that they extend, and their protocols.
    fn add_scenarios(&mut self, folder: PathBuf) -> Result<()> {
        let mut protocols = BTreeSet::new();
        let mut pending = find_files(&root().join(&folder), "**/*.json")?;
        while let Some(file) = pending.pop() {
            if !self.paths.insert(file.strip_prefix(root())?.to_owned()) {
                continue;
            }
            let context = || format!("cannot read {}", file.display());
            let text = fs::read_to_string(&file).with_context(context)?;
            protocols.extend(strings_of_field(&text, "protocol")?);
            for base in strings_of_field(&text, "extends")? {
                pending.push(file.with_file_name(base).clean());
            }
        }
        for protocol in &protocols {
            self.add_packages(self.graph.packages_of(protocol));
        }
        self.paths.insert(folder);
        Ok(())
    }

    pub fn contains(&self, file: &Path) -> bool {
        let options = MatchOptions { require_literal_separator: true, ..MatchOptions::new() };
        self.patterns.iter().any(|pattern| pattern.matches_path_with(file, options))
            || file.ancestors().any(|path| self.paths.contains(path))
            || self.is_in_package(file)
    }

    fn is_in_package(&self, file: &Path) -> bool {
        // Packages are nested, and a file belongs to the innermost one.
        let owner = file.ancestors().find(|folder| self.graph.packages.contains_key(*folder));
        let Some(owner) = owner else { return false };
        let is_test = ["tests", "benches"].iter().any(|name| file.starts_with(owner.join(name)));
        let is_scenario = owner == Path::new(LIBRARY) && file.parent() != Some(owner);
        self.packages.contains(owner) && !is_test && !is_scenario && file != Path::new(DIGESTS)
    }
}

/// The strings in all fields with this name, at any depth. A field has a string or a list of them.
fn strings_of_field(json: &str, name: &str) -> Result<Vec<String>> {
    let field = Regex::new(&format!(r#""{name}"\s*:\s*("[^"]*"|\[[^\]]*\])"#))?;
    let mut strings = Vec::new();
    for found in field.captures_iter(json) {
        strings.extend(found[1].split('"').skip(1).step_by(2).map(str::to_owned));
    }
    Ok(strings)
}
