//! `doctor`: tests whether this machine can run external programs.

use std::sync::OnceLock;

use seedbed_interface::Probe;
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

/// Like [`require_ready`]. It tests the machine only once, however many scenarios ask.
pub(crate) fn require_features(
    probe_machine: fn() -> Vec<Probe>,
    program: &str,
) -> Result<(), CommandError> {
    static MISSING: OnceLock<Option<Probe>> = OnceLock::new();
    let missing = MISSING.get_or_init(|| probe_machine().into_iter().find(is_blocking));
    let Some(Probe { name, problem: Some(problem), .. }) = missing else { return Ok(()) };
    let message = format!(
        "this command needs {name}: {problem}\n  help: `{program} doctor` says what to change"
    );
    Err(CommandError::new(Exit::Internal, message))
}

fn prober(testbed: &Testbed, info: &ProgramInfo) -> Result<fn() -> Vec<Probe>, CommandError> {
    let help =
        testbed.bench.registry.missing_help().unwrap_or("use the installed program `seedbed`");
    let message = format!("this build cannot run external programs\n  help: {help}");
    info.probe_machine.ok_or(CommandError::usage(message))
}

fn is_blocking(probe: &Probe) -> bool {
    probe.is_required && probe.problem.is_some()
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
