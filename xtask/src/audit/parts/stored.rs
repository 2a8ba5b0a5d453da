//! The scenarios and studies of released commits still load. They come from Git's history.

use anyhow::Result;
use xshell::cmd;

use crate::audit::unit::{Turn, Unit, UnitRun, check_each};
use crate::tools::GIT;

const COMMITS: [&str; 2] = ["a8e590bf", "56be193a"];
const FOLDERS: [&str; 2] = ["scenarios/library", "scenarios/tests/samples/generated"];

pub fn units() -> Vec<Unit> {
    let unit = Unit::new("stored/libraries", 0.3, validate_libraries).on(Turn::new(4, 4));
    vec![unit.needs(&[GIT]).about(&["scenarios/format", "protocols"])]
}

fn validate_libraries(UnitRun { shell, seedbed, out, .. }: &UnitRun) -> Result<()> {
    check_each(&COMMITS, |commit| {
        let folder = shell.create_dir(out.join(commit))?;
        let archive = cmd!(shell, "git archive {commit} {FOLDERS...}").output()?.stdout;
        cmd!(shell, "tar -x -C {folder}").stdin(archive).run()?;
        let folders = FOLDERS.map(|name| folder.join(name));
        Ok(cmd!(shell, "{seedbed} validate {folders...}").run()?)
    })
}
