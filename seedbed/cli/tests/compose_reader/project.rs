//! The input of the reader: a folder with files, the variables of a shell, and arguments.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{fmt, fs};

use seedbed_compose::{Application, ProjectFlags};
use serde_json::Value;

use super::docker;

/// In the value of a variable of the shell, this stands for the project's folder.
pub const FOLDER: &str = "{folder}";

#[derive(Default)]
pub struct Project {
    pub files: BTreeMap<String, Vec<u8>>,
    pub shell: BTreeMap<String, String>,
}

impl Project {
    pub fn new(files: &[(&str, &str)]) -> Project {
        let mut project = Project::default().with_variable("SET", "shell");
        for (name, text) in files {
            project.add(name, text);
        }
        project
    }

    pub fn add(&mut self, name: &str, content: impl AsRef<[u8]>) {
        self.files.insert(name.to_owned(), content.as_ref().to_vec());
    }

    pub fn with_variable(mut self, name: &str, value: &str) -> Project {
        self.shell.insert(name.to_owned(), value.to_owned());
        self
    }

    /// Returns the scenario and its `notes`, or the errors. The paths in `flags` start at the
    /// project's folder. In the audit, this also compares the result with Docker Compose.
    pub fn read(&self, flags: ProjectFlags) -> Result<Value, String> {
        let written = self.write();
        if let Some(program) = docker::program()
            && let Err(difference) = docker::compare(&program, &written, &flags)
        {
            panic!("{difference}\n{self}");
        }
        written.read(flags)
    }

    pub fn write(&self) -> WrittenProject<'_> {
        let scratch = tempfile::tempdir().unwrap();
        let folder = scratch.path().canonicalize().unwrap().join("shop");
        for (name, content) in &self.files {
            fs::create_dir_all(folder.join(name).parent().unwrap()).unwrap();
            fs::write(folder.join(name), content).unwrap();
        }
        let mut shell = self.shell.clone();
        for value in shell.values_mut() {
            *value = value.replace(FOLDER, folder.to_str().unwrap());
        }
        WrittenProject { project: self, folder, shell, _scratch: scratch }
    }
}

impl fmt::Display for Project {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (name, content) in &self.files {
            writeln!(formatter, "--- {name}\n{}", String::from_utf8_lossy(content).trim_end())?;
        }
        writeln!(formatter, "--- shell\n{:?}", self.shell)
    }
}

pub struct WrittenProject<'a> {
    pub project: &'a Project,
    pub folder: PathBuf,
    pub shell: BTreeMap<String, String>,
    _scratch: tempfile::TempDir,
}

impl WrittenProject<'_> {
    pub fn read(&self, flags: ProjectFlags) -> Result<Value, String> {
        read_folder(&self.folder, flags, self.shell.clone())
    }
}

pub fn read_folder(
    folder: &Path,
    flags: ProjectFlags,
    shell: BTreeMap<String, String>,
) -> Result<Value, String> {
    let within = |files: &[PathBuf]| Vec::from_iter(files.iter().map(|file| folder.join(file)));
    let files = if flags.files.is_empty() { vec![folder.to_owned()] } else { within(&flags.files) };
    let flags = ProjectFlags { files, env_files: within(&flags.env_files), ..flags };
    let portable = |text: String| text.replace(folder.to_str().unwrap(), ".");
    // Without arguments, seedbed may read the whole current folder.
    let application = Application::read(&flags, shell, &[folder.to_owned()])
        .map_err(|error| portable(error.to_text()))?;
    let mut scenario = application.scenario();
    scenario["notes"] = application.notes.join("\n").into();
    Ok(serde_json::from_str(&portable(scenario.to_string())).unwrap())
}
