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

/// A service that creates a key at its first boot, and cannot start if the key is empty.
fn project_with_key(sync: &str, settings: &str) -> TestDir {
    let folder = folder_with(&format!(
        "services:
  store: {{command: sh -e /app/store, init: true, volumes: ['.:/app'], {settings}}}"
    ));
    let create = format!("[ -e /app/key ] || {{ echo secret >/app/key; {sync} }}");
    folder.write("store", format!("{create}; grep -q secret /app/key; exec sleep infinity"));
    folder
}

#[test]
#[ignore = "needs python3"]
fn a_fresh_seed_loses_the_first_writes_however_late_the_health_check_is() {
    let fresh_seed = format!("{TEST} --seeds 7..8");
    for settings in ["", "healthcheck: {test: 'true', interval: 30s}"] {
        let output = project_with_key("", settings).run(&fresh_seed);
        assert_says(&output, 100, &["keeps-running", "key: write"]);
    }
    assert_says(&project_with_key("sync /app/key;", "").run(&fresh_seed), 0, &[]);
}

#[test]
#[ignore = "needs python3"]
fn a_graceful_restart_syncs_only_in_a_scenario_that_does_not_keep_the_page_cache() {
    let folder = project_with_key("", "");
    let text = folder.run(&format!("{TEST} --dry-run")).stdout;
    let mut scenario: Value = serde_json::from_str(&text).unwrap();
    scenario["faults"] = json!([
        { "rolling_restart": { "at": "1s", "select": "store", "down": "1s" } },
        { "crash": { "at": "5s", "select": "store", "lose": "data", "for": "1s" } },
    ]);
    let run = |scenario: &Value| {
        folder.write("scenario.json", scenario.to_string());
        folder.run("run scenario.json --trust --seed 7")
    };
    assert_says(&run(&scenario), 100, &["key: write"]);
    scenario["params"].as_object_mut().unwrap().remove("keeps_page_cache").unwrap();
    assert_says(&run(&scenario), 0, &[]);
}

#[test]
#[ignore = "needs python3"]
fn a_service_that_never_starts_again_fails_a_run_whose_driver_keeps_waiting() {
    let driver = "restart: always}
  test: {command: sleep 2000, x-seedbed: {driver: true}";
    let folder = project_with_key("", driver);
    folder.write("scenario.json", folder.run(&format!("{TEST} --dry-run")).stdout);
    let output = folder.run("run scenario.json --trust --seed 7");
    assert_says(&output, 100, &["drivers-finish", "store keeps exiting"]);
}
