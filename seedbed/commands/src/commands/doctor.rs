//! `doctor`: tests whether this machine can run external programs.

use seedbed_interface::Probe;
use seedbed_scenarios::harness::machine::{is_blocking, require_features};
use serde_json::json;

use crate::{CommandError, Console, Exit, ProgramInfo, Testbed};

/// The settings that usually stand in the way, and how to change them.
const SETTINGS: &str = "\
In Docker, the default profiles forbid user namespaces. Start the container with:
    docker run --security-opt seccomp=unconfined --security-opt apparmor=unconfined \\
        --security-opt systempaths=unconfined ...
On Ubuntu 23.10 and later, AppArmor restricts user namespaces. Allow them until the next boot:
    sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
On GitHub's runners, which use Ubuntu, add this step before seedbed:
    - run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
Elsewhere, `user.max_user_namespaces` must be above 0, and `kernel.yama.ptrace_scope` at most 1.
";

pub(super) fn execute(
    testbed: &Testbed,
    console: &Console,
    info: &ProgramInfo,
) -> Result<Exit, CommandError> {
    let probes = prober(testbed, info)?();
    let is_ready = !probes.iter().any(is_blocking);
    let text = || {
        let conclusion = if is_ready { "can" } else { "cannot" };
        let text =
            format!("{}\nThis machine {conclusion} run external programs.\n", table(&probes));
        if cfg!(target_os = "linux") && !is_ready { format!("{text}\n{SETTINGS}") } else { text }
    };
    console.print_result(|| json!({ "ready": is_ready, "probes": probes }), text);
    Ok(if is_ready { Exit::Success } else { Exit::Internal })
}

/// Fails with one clear error if no external program could run.
pub fn require_ready(
    testbed: &Testbed,
    console: &Console,
    info: &ProgramInfo,
) -> Result<(), CommandError> {
    require_features(prober(testbed, info)?, &console.program)
}

fn prober(testbed: &Testbed, info: &ProgramInfo) -> Result<fn() -> Vec<Probe>, CommandError> {
    let help =
        testbed.runner.registry.missing_help().unwrap_or("use the installed program `seedbed`");
    let message = format!("this build cannot run external programs\n  help: {help}");
    info.probe_machine.ok_or(CommandError::usage(message))
}

fn table(probes: &[Probe]) -> String {
    let row = |probe: &Probe| {
        let result = match &probe.problem {
            None => "ok".to_owned(),
            Some(problem) if probe.is_required => format!("FAILED: {problem}"),
            Some(problem) => format!("warning: {problem}"),
        };
        format!("{:<16} {result}\n", probe.name)
    };
    probes.iter().map(row).collect()
}
