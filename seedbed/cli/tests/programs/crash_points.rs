//! `--crash-points` reorders writes, and crashes a program during its whole recovery.

use serde_json::json;

use crate::programs::{CommandOutput, assert_says, ready_folder, script_scenario};

fn crash_everywhere(script: &str, flags: &str) -> CommandOutput {
    let folder = ready_folder();
    let scenario = script_scenario(json!(["sh", "-c", format!("{script}\nread line")]));
    folder.write("scenario.json", scenario.to_string());
    folder.run(&format!("run scenario.json --allow-run sh --crash-points --jobs 1 {flags}"))
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_commit_mark_needs_a_sync_before_it() {
    let commit = |barrier: &str| {
        let script = format!(
            "if [ -e mark ]; then [ -s record ] || echo BAD
             elif [ ! -e record ]; then echo 1 >>record; {barrier}; : >>mark; fi"
        );
        crash_everywhere(&script, "")
    };
    assert_says(&commit("true"), 100, &["logged: BAD", r#"lose "reorder", only ["#]);
    assert_says(&commit("sync"), 0, &[]);
}

/// A program whose recovery executes `delay`, and then empties its file and writes it again.
fn unsafe_recovery(delay: &str) -> String {
    format!(
        "if [ -e stored ]; then [ -s data ] || echo BAD; {delay}; echo 1 >data
         elif [ ! -e data ]; then echo 1 >>data; sync; : >>stored; fi; echo ready"
    )
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_recovery_lasts_until_the_program_waits_for_input() {
    let output = crash_everywhere(&unsafe_recovery("sleep 0.01"), "");
    assert_says(&output, 100, &["logged: BAD", "then n1 at point"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_recovery_lasts_until_the_server_is_ready() {
    let script = unsafe_recovery("bash -c 'read -t 0.01'");
    let output = crash_everywhere(&script, "--set params.log.ready=ready");
    assert_says(&output, 100, &["logged: BAD", "then n1 at point"]);
}
