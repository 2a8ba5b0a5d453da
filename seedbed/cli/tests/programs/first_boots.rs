//! Runs that start from the disks of one first boot.

use super::*;
use crate::programs::compose::folder_with;

const TEST: &str = "test --root host --trust";
const WARM_SEED: &str = "run .seedbed/latest/scenario.json --trust --seed 1";

/// The server and the job keep a diary, which the driver can read.
fn project(driver: &str) -> TestDir {
    let folder = folder_with(
        "x-seedbed: {faults: {kinds: []}}
volumes: {data: }
x-all: &all {volumes: [data:/data, ./scripts:/scripts:ro], working_dir: /data}
services:
  server: {<<: *all, command: sh /scripts/server, environment: [TOKEN]}
  job: {<<: *all, command: sh /scripts/job}
  test: {<<: *all, command: sh -e /scripts/test, x-seedbed: {driver: true}}",
    );
    fs::create_dir(folder.path("scripts")).unwrap();
    let server = "[ -e /own ] && echo again >>diary; : >/own
        trap 'echo stop >>diary; date +%s >time; exit' TERM; sleep infinity & wait";
    folder.write("scripts/server", server);
    folder.write(
        "scripts/job",
        "sleep 1; [ -e /scripts/extra ] && echo extra >>diary; echo job >>diary",
    );
    folder.write("scripts/test", driver);
    folder
}

#[test]
#[ignore = "needs python3"]
fn a_warm_run_follows_a_clean_stop_and_repeats_no_job() {
    let folder = project(
        "echo test >>diary; case $(echo $(cat diary)) in
        'job test') ;; 'job stop again test') [ $(date +%s) -gt $(cat time) ] ;; *) exit 1 ;; esac",
    );
    assert_says(&folder.run(&format!("{TEST} --seeds 9")), 0, &["8 of 9 runs reused the disks"]);

    let digest = || {
        let output = folder.run(&format!("{WARM_SEED} --format json"));
        serde_json::from_str::<Value>(&output.stdout).unwrap()["digest"]
            .as_str()
            .unwrap()
            .to_owned()
    };
    assert_says(&folder.run("cache"), 0, &["holds 1MiB"]);
    let from_cache = digest();
    assert_says(&folder.run("cache --clear"), 0, &["holds 0MiB"]);
    assert_eq!(digest(), from_cache);

    // The cached boot has not read this file.
    folder.write("scripts/extra", "");
    let output = folder.run(&format!("{WARM_SEED} -v"));
    assert_says(&output, 100, &["The boot was warm"]);
    assert!(!output.stdout.contains("server is not up"), "{}", output.stdout);
}

#[test]
#[ignore = "needs python3"]
fn an_application_that_needs_a_fresh_boot_gets_it() {
    let output = project("! grep stop diary").run(&format!("{TEST} --seeds 2"));
    assert_says(&output, 0, &["every seed boots afresh", "boot: fresh"]);
}

#[test]
#[ignore = "needs python3"]
fn the_cache_keeps_no_disk_that_may_have_a_secret() {
    let folder = project("");
    folder.write(".env", "TOKEN=very-secret");
    assert_says(&folder.run(&format!("{TEST} --seeds 2")), 0, &["2 of 2 runs reused the disks"]);
    assert_says(&folder.run("cache"), 0, &["holds 0MiB"]);
}

#[test]
#[ignore = "needs python3"]
fn a_skipped_job_keeps_the_start_order_and_its_assertions() {
    let folder = folder_with(
        "x-seedbed: {boot: warm, faults: {kinds: []}}
volumes: {data: }
x-all: &all {volumes: [data:/data, ./report:/report:ro], working_dir: /data}
services:
  db:
    <<: *all
    command: sh -c 'trap \"rm up; exit\" TERM; sleep 1; touch up; sleep infinity & wait'
    healthcheck: {test: test -e up, interval: 1s}
  migrate:
    <<: *all
    command: sh -c 'sleep 3; cat /report >>$$ANTITHESIS_OUTPUT_DIR/sdk.jsonl'
  web:
    <<: *all
    command: sh -ec 'test -e up; mkdir $$(shuf -i 1-999999999 -n 1); sleep infinity'
    depends_on: {migrate: {condition: service_completed_successfully}}
  unmarked: {<<: *all, command: sh -c 'mkdir once && sleep 20'}
  test: {command: sleep 1, x-seedbed: {driver: true}}",
    );
    let hit = json!({ "antithesis_assert": {
        "id": "migrated", "assert_type": "sometimes", "must_hit": true, "hit": true,
        "condition": true,
    } });
    folder.write("report", format!("{hit}\n"));
    assert_says(&folder.run(&format!("{TEST} --seeds 2")), 0, &["2 of 2 runs reused the disks"]);
}

#[test]
#[ignore = "needs python3"]
fn a_crash_at_the_last_stop_fails_the_first_boot() {
    let folder = folder_with(
        "x-seedbed: {faults: {kinds: []}}
services:
  server: {command: sh /server, init: true, volumes: [./server:/server:ro]}
  test: {command: sleep 1, x-seedbed: {driver: true}}",
    );
    folder.write("server", "trap 'kill -SEGV $$' TERM; sleep infinity & wait");
    let output = folder.run(&format!("{TEST} --seeds 2"));
    assert_says(&output, 0, &["every seed boots afresh", "server was killed by SIGSEGV"]);
}
