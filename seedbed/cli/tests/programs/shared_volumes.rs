//! Services that mount the same files.

use super::*;
use crate::programs::compose::folder_with;

const CALM: &str = "{kinds: []}";
const DRIVER: &str = "driver: true";

/// Two services with these scripts work in one volume. They boot on fresh disks, so that a fault
/// can undo their first writes.
fn project(faults: &str, role_of_second: &str, scripts: [&str; 2]) -> TestDir {
    let folder = folder_with(&format!(
        "x-seedbed: {{boot: fresh, faults: {faults}}}
volumes: {{data: }}
x-both: &both {{volumes: [data:/data, ./scripts:/scripts:ro], working_dir: /data, init: true}}
services:
  a: {{<<: *both, command: bash -e /scripts/a, x-seedbed: {{job: false}}}}
  b: {{<<: *both, command: bash -e /scripts/b, x-seedbed: {{{role_of_second}}}}}"
    ));
    fs::create_dir(folder.path("scripts")).unwrap();
    for (name, script) in ["a", "b"].into_iter().zip(scripts) {
        folder.write(&format!("scripts/{name}"), script.replace("python3", PYTHON));
    }
    folder
}

fn assert_test(folder: &TestDir, seeds: u32, code: i32, words: &[&str]) {
    assert_says(&folder.run(&format!("test --root host --trust --seeds {seeds}")), code, words);
}

/// Runs one seed of the project with these faults, and no run without them.
fn run_once(folder: &TestDir, faults: Value) -> CommandOutput {
    let text = folder.run("test --root host --trust --dry-run").stdout;
    let mut scenario: Value = serde_json::from_str(&text).unwrap();
    scenario["faults"] = faults;
    folder.write("scenario.json", scenario.to_string());
    folder.run("run scenario.json --trust")
}

#[test]
#[ignore = "needs python3"]
fn each_change_is_visible_at_once_and_wakes_a_watcher() {
    let writer = ": >log; echo old >gone; sleep 5
        mkdir new; echo text >new/a; ln new/a new/b; ln -s b new/c; chmod 755 new/a
        mv new folder; rm gone; echo done >>log; sleep infinity";
    let reader = "exec 3<gone; read line < <(tail -s 999 -f log)
        [ $SECONDS -lt 9 ]; [ $(cat folder/c) = text ]; [ -x folder/b ]
        [ \"$(echo *)\" = 'folder log' ]; [ $(cat <&3) = old ]";
    assert_test(&project(CALM, DRIVER, [writer, reader]), 2, 0, &["a, b share `data`"]);
}

#[test]
#[ignore = "needs python3"]
fn a_lock_excludes_the_other_service_and_ends_with_its_holder() {
    let with_lock = |lock: &str| {
        let work = |name| format!("{lock} sh -c 'echo {name} >x; sleep .3; grep -q {name} x'");
        let first = format!("while :; do {}; sleep .1; done", work("a"));
        let second = format!("for round in 1 2 3 4 5 6 7 8; do {}; sleep .1; done", work("b"));
        project("{kinds: [crash]}", DRIVER, [&first, &second])
    };
    assert_test(&with_lock("flock lock"), 3, 0, &[]);
    assert_test(&with_lock(""), 1, 100, &[]);
}

#[test]
#[ignore = "needs python3"]
fn sqlite_loses_no_update_and_its_shared_memory_is_unknown() {
    let with_journal = |mode: &str| {
        let program = |rest: &str| {
            format!(
                "exec python3 -S <<END
import sqlite3, time
db = sqlite3.connect('db', timeout=60, isolation_level=None)
db.executescript('pragma journal_mode={mode}; create table if not exists t as select 0 n')
time.sleep(10 - time.time() % 10)
for _ in range(30): db.execute('update t set n = n + 1')
{rest}
END"
            )
        };
        let check = "time.sleep(9); assert db.execute('select n from t').fetchone() == (60,)";
        project(CALM, DRIVER, [&program("time.sleep(999)"), &program(check)])
    };
    assert_test(&with_journal("delete"), 2, 0, &[]);
    assert_test(&with_journal("wal"), 1, 5, &["db-shm", "another service"]);
}

#[test]
#[ignore = "needs python3"]
fn a_unix_socket_between_services_is_unknown() {
    let start = "python3 -Sc \"import socket, time; s = socket.socket(socket.AF_UNIX);";
    let server = format!("{start} s.bind('s'); s.listen(); time.sleep(999)\"");
    let client = format!("{start} s.connect('s')\"");
    assert_test(&project(CALM, DRIVER, [&server, &client]), 1, 5, &["the Unix socket"]);
}

#[test]
#[ignore = "needs python3"]
fn only_a_power_failure_loses_writes_and_it_hits_both() {
    // Only a restart of the second service can notice the loss.
    let reader = "if [ -e /seen ]; then grep -q saved file; fi
        sleep 1; grep -q saved file; : >/seen; sync /seen; sleep infinity";
    for (model, sync, code) in [("nothing", "", 0), ("strict", "", 100), ("strict", "sync file", 0)]
    {
        let writer = format!(
            "if [ ! -e /done ]; then echo saved >file; : >/done; sync /done; {sync}
            fi; sleep infinity"
        );
        let faults = format!("{{kinds: [crash], select: [a], lose: [{model}]}}");
        assert_test(&project(&faults, "job: false", [&writer, reader]), 1, code, &[]);
    }
}

#[test]
#[ignore = "needs python3"]
fn a_job_keeps_its_own_files_and_not_those_of_a_service() {
    let job = "sleep 1; echo rows >table";
    let crash = json!([{ "crash": { "at": "9s", "select": "a", "lose": "strict", "for": "1s" } }]);
    for (file, code) in [("table", 0), ("key", 100)] {
        let service = format!(
            "if [ -e /booted ]; then [ -s {file} ]; else echo secret >key; : >/booted; sync /booted
            fi; sleep infinity"
        );
        let output = run_once(&project(CALM, "job: true", [&service, job]), crash.clone());
        assert_says(&output, code, &[]);
    }
}

#[test]
#[ignore = "needs python3"]
fn a_bind_mount_shows_the_writes_to_its_parent() {
    let folder = folder_with(
        "x-seedbed: {faults: {kinds: []}}
services:
  a: {command: sh -c 'echo new >>/app/static/file; rm /app/static/old', volumes: [./app:/app]}
  b:
    command: sh -c 'grep oldnew /www/file && [ ! -e /www/old ] && ! touch /www/file'
    volumes: [./app/static:/www:ro]
    x-seedbed: {driver: true}",
    );
    fs::create_dir_all(folder.path("app/static")).unwrap();
    folder.write("app/static/file", "old");
    folder.write("app/static/old", "");
    assert_test(&folder, 1, 0, &[]);
    assert_eq!(fs::read_to_string(folder.path("app/static/file")).unwrap(), "old");
}

#[test]
#[ignore = "needs python3"]
fn a_driver_that_mounts_the_project_does_not_hide_a_lost_write() {
    let with_mount = |mount: &str| {
        folder_with(&format!(
            "x-seedbed: {{boot: fresh, faults: {{kinds: [crash], lose: [strict]}}}}
services:
  a:
    command: sh -ec '[ -e /made ] || {{ >/made; sync; >/data/f; }}; cat /data/f; sleep 999'
    volumes: [./data:/data]
  b: {{command: sleep 9, volumes: [{mount}], x-seedbed: {{driver: true}}}}"
        ))
    };
    assert_test(&with_mount(".:/src:ro"), 1, 100, &["No such file"]);
    assert_test(&with_mount("./data:/data"), 1, 100, &["No such file"]);
    assert_test(&with_mount(".:/src"), 1, 100, &["No such file"]);
}

#[test]
#[ignore = "needs python3"]
fn a_driver_keeps_its_own_writes_and_sees_what_a_power_failure_has_undone() {
    let service = "if [ ! -e /done ]; then
            echo old >kept; echo old >moved; echo old >removed; : >/done; sync
            echo new >>kept; mv moved renamed; rm removed; mkdir theirs lost; echo new >lost/file
        fi; sleep infinity";
    let driver = "exec 3<lost/file 4>>notes
        echo before >&4; echo note >theirs/draft; mv theirs/draft theirs/note
        until [ -e $SEEDBED_FAULTS_ENDED ]; do sleep 1; done; echo after >&4
        [ \"$(echo *)\" = 'kept moved notes removed theirs' ]
        [ \"$(echo $(cat kept moved removed notes theirs/*))\" = 'old old old before after note' ]
        [ $(stat -c %s kept) = 4 ]; [ $(cat <&3) = new ]";
    let crash = |at| json!({ "crash": { "at": at, "select": "a", "lose": "strict", "for": "1s" } });
    let folder = project(CALM, DRIVER, [service, driver]);
    assert_says(&run_once(&folder, json!([crash("1s"), crash("4s")])), 0, &[]);
}

#[test]
#[ignore = "needs python3"]
fn a_power_failure_can_fall_between_a_write_and_its_sync() {
    let with_update = |update: &str| {
        let service = format!(
            "if [ -e /done ]; then grep -q . count
            else echo 0 >count; : >/done; sync; sleep 4; {update}
            fi; sleep infinity"
        );
        let folder = project(CALM, DRIVER, [&service, "sleep 9"]);
        let crash =
            json!({ "at": "1s", "select": "a", "in": "write", "lose": "data", "for": "1s" });
        run_once(&folder, json!([{ "crash": crash }]))
    };
    let write = |file| format!("echo 1 | dd of={file} conv=fsync status=none");
    assert_says(&with_update(&write("count")), 100, &["count: write"]);
    assert_says(&with_update(&(write("new") + "; mv new count")), 0, &[]);
}
