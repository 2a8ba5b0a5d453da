//! Finds a program as the processes of a host would.

use std::env;
use std::path::{self, Path, PathBuf};

use seedbed_format::programs::is_executable;

use crate::container::{Container, Root};
use crate::linux::calls::files::Files;
use crate::linux::host::Host;

/// Looks up a name in the program's `PATH`, or a path from its working directory.
pub fn find_program(files: &mut Files, host: &mut Host, name: &str) -> Result<String, String> {
    let Host { launch, log, .. } = host;
    let variable = launch.environment.iter().find(|(name, _)| name == "PATH");
    let folders = variable.map(|(_, value)| value.clone()).unwrap_or_default();
    let candidates = if name.contains('/') {
        vec![PathBuf::from(name)]
    } else {
        env::split_paths(&folders).map(|folder| folder.join(name)).collect()
    };
    for candidate in candidates {
        files.provide_file(log, &path::absolute(&candidate).unwrap_or_else(|_| "/".into()));
        if is_executable(&candidate) {
            return Ok(candidate.display().to_string());
        }
    }
    let place = match launch.container.as_ref().map(|container| &container.root) {
        None => "on this machine".to_owned(),
        Some(Root::Host) => "on this machine or in a mount".to_owned(),
        Some(Root::Folder(folder)) => format!("in `{}` or in a mount", folder.display()),
        Some(Root::Image { .. }) => "in its image or in a mount".to_owned(),
    };
    let is_text = |container: &Container| container.rights_of_text(Path::new(name)).is_some();
    Err(if !name.contains('/') {
        format!("`{name}` does not exist {place}. Its PATH is {folders}")
    } else if launch.container.as_ref().is_some_and(is_text) {
        format!("`{name}` is not an executable file: give it `mode: \"0755\"`")
    } else if Path::new(name).exists() {
        format!("`{name}` is not an executable file: run `chmod +x` on its source")
    } else {
        format!("`{name}` does not exist {place}")
    })
}

/// Replaces the first word of a container's command by its path.
pub fn find_main_program(files: &mut Files, host: &mut Host) -> Result<(), String> {
    let known = host.log.output.files_read.len();
    let name = host.launch.command[0].clone();
    host.launch.command[0] = find_program(files, host, &name)?;
    // The search has imported the program, if that belongs to the root.
    for file in &mut host.log.output.files_read[known..] {
        file.is_program = true;
    }
    Ok(())
}
