//! The reader of Compose files agrees with `docker compose config`, which needs no engine.

use anyhow::Result;

use crate::audit::unit::{Turn, Unit, UnitRun};
use crate::cargo;
use crate::tools::DOCKER_COMPOSE;

const GENERATED_PROJECTS: u64 = 300;

pub fn units() -> Vec<Unit> {
    let unit = Unit::new("compose/reader", 1.5, compare).on(Turn::new(4, 4));
    vec![
        unit.needs(&[DOCKER_COMPOSE])
            .about(&["seedbed/compose", "seedbed/cli/tests/compose_reader"]),
    ]
}

/// With this variable, each test of the reader also gives its input to the other program.
fn compare(run: &UnitRun) -> Result<()> {
    let program = DOCKER_COMPOSE.folder().join("bin/docker-compose");
    run.shell.set_var("SEEDBED_DOCKER_COMPOSE", program);
    run.shell.set_var("SEEDBED_SEEDS", run.seeds(GENERATED_PROJECTS));
    cargo::test(&run.shell, "complete", &["compose_reader::"], &["--no-capture"])
}
