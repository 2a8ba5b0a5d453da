//! The command `test`, with services that are shell scripts.

use super::*;

pub(crate) const TEST: &str = "test --root host --seeds 1 --out out --overwrite";

pub(crate) fn folder_with(compose: &str) -> TestDir {
    let folder = ready_folder();
    folder.write("compose.yaml", compose);
    folder
}

#[test]
#[ignore = "needs python3"]
fn a_plain_file_needs_consent_and_tests_only_health() {
    let folder = folder_with(
        "
services:
  db:
    command: sh -c 'echo changed >/file; exec sleep infinity'
    environment: [PASSWORD]
    volumes: [./file:/file]
    healthcheck: {test: [CMD, grep, changed, /file], interval: 1s}
  web: {command: sleep infinity, cap_add: [NET_BIND_SERVICE]}",
    );
    folder.write(".env", "PASSWORD=hunter2");
    folder.write("file", "original");
    let refusal = folder.run(&format!("{TEST} --allow-run sh"));
    assert_says(&refusal, 2, &["health grep", "a copy of ./file at /file", "--trust"]);
    assert!(!refusal.stderr.contains("hunter2") && !folder.path("out").exists());

    let output = folder.run(&format!("{TEST} --trust"));
    assert_says(&output, 0, &["only the health", "driver: true"]);
    for jargon in ["--require-reached", "invariants", "until idle"] {
        assert!(!output.stdout.contains(jargon), "{}", output.stdout);
    }
    assert_eq!(fs::read_to_string(folder.path("file")).unwrap(), "original");
    let resume = TEST.replace("--overwrite", "--resume --trust");
    assert_says(&folder.run(&resume), 0, &[]);
    folder.write(".env", "PASSWORD=other");
    assert_says(&folder.run(&resume), 2, &["omit --resume"]);
    folder.write(".env", "PASSWORD=hunter2");
    assert_says(&folder.run("run out/scenario.json"), 2, &["--trust"]);
    assert_says(&folder.run("run out/scenario.json --trust"), 0, &[]);
}

#[test]
#[ignore = "needs python3"]
fn a_mount_from_outside_the_project_needs_its_own_consent() {
    let folder =
        folder_with("services: {job: {command: sh -c 'exit 1', volumes: ['./link:/keys:ro']}}");
    std::os::unix::fs::symlink("/etc", folder.path("link")).unwrap();
    assert_says(&folder.run(&format!("{TEST} --allow-run sh")), 2, &["--allow-run mount:"]);
    folder.run(&format!("{TEST} --trust"));
    let refusal = folder.run("run out/scenario.json --allow-run sh --allow-run ./link");
    assert_says(&refusal, 2, &["a service that mounts"]);
}

#[test]
#[ignore = "needs python3"]
fn the_default_faults_find_a_stale_lock() {
    let folder = folder_with(
        "services: {db: {command: sh -c 'mkdir /lock && sync && exec sleep infinity'}}",
    );
    assert_says(&folder.run(&format!("{TEST} --trust")), 100, &["db", "File exists"]);
}

#[test]
#[ignore = "needs python3"]
fn only_services_of_one_network_reach_each_other() {
    let compose = r#"
networks: {front: , back: }
x-seedbed: {faults: {kinds: [pause]}}
services:
  db:
    command: python3 -Sc "import socket,time; s=socket.create_server(('',80)); time.sleep(999)"
    networks: {back: {aliases: [database]}}
  driver:
    command: timeout 9 bash -c 'sleep 5; [ $$HOSTNAME = me ] && true </dev/tcp/database/80'
    hostname: me
    networks: [$NETWORK]
    x-seedbed: {driver: true}"#;
    let folder = folder_with(&compose.replace("python3", PYTHON));
    folder.write(".env", "NETWORK=back");
    assert_says(&folder.run(&format!("{TEST} --trust")), 0, &[]);
    folder.write(".env", "NETWORK=front");
    assert_says(&folder.run(&format!("{TEST} --trust")), 100, &["that run did not pass"]);
}

#[test]
fn an_error_of_the_scenario_points_to_the_compose_file() {
    let folder = TestDir::new();
    folder
        .write("compose.yaml", "services: {a: {command: a}}\nx-seedbed: {faults: {kinds: [crsh]}}");
    assert_says(&folder.run(TEST), 3, &["compose.yaml:2:30", "did you mean `crash`?"]);
}

#[test]
#[ignore = "needs python3"]
fn a_service_with_ports_is_not_taken_for_a_job() {
    let folder = folder_with(
        "services: {db: {command: sleep infinity}, web: {command: sh -c 'sleep 9 &', ports: [80]}}",
    );
    assert_says(&folder.run(&format!("{TEST} --trust")), 5, &["unclear-exit"]);
}

#[test]
#[ignore = "needs python3"]
fn a_restart_may_take_the_start_period() {
    let folder = folder_with(
        "
x-seedbed: {recovery: 1s, faults: {kinds: [crash], times: [1, 1], during: 1s, for: [1s, 1s]}}
services:
  db:
    command: sh -c 'sleep 15; true >/state/up; exec sleep infinity'
    tmpfs: /state
    healthcheck: {test: [CMD, test, -e, /state/up], start_period: 20s}",
    );
    assert_says(&folder.run(&format!("{TEST} --trust")), 0, &[]);
}

#[test]
#[ignore = "needs python3"]
fn a_false_assertion_in_a_setup_command_fails_the_test() {
    let folder = folder_with(
        "services: {db: {command: sleep 99, volumes: [./s:/s], x-seedbed: {setup: sh /s}}}",
    );
    let fields = r#""id":"x","assert_type":"always","must_hit":true,"hit":true,"condition":false"#;
    let line = format!(r#"{{"antithesis_assert":{{{fields}}}}}"#);
    folder.write("s", format!("echo '{line}' >>$ANTITHESIS_SDK_LOCAL_OUTPUT; sleep 1"));
    assert_says(&folder.run(&format!("{TEST} --trust")), 100, &["in the setup command: x"]);
}

#[test]
#[ignore = "needs python3"]
fn a_replay_without_the_project_confirms_nothing() {
    let folder = folder_with("{name: app, services: {db: {command: sh /a/s, volumes: [.:/a]}}}");
    folder.write("s", "echo bug; exit 1");
    folder.run(&format!("{TEST} --trust"));
    let replay = "replay out/failures/app-0.json --trust";
    assert!(folder.run(replay).stdout.contains("\n     its log ends with"));
    fs::remove_file(folder.path("s")).unwrap();
    for command in ["replay", "inspect", "explain"] {
        let output = folder.run(&replay.replace("replay", command));
        assert_says(&output, 5, &["./s is missing"]);
    }
}

#[test]
#[ignore = "needs python3"]
fn the_test_stops_after_a_crash_loop_without_faults() {
    let folder =
        folder_with("services: {db: {command: sh -c 'echo bad option; exit 1', restart: always}}");
    let output = folder.run("test --root host --trust --jobs 1");
    assert_says(&output, 100, &["bad option", "even without faults", "it is the only one"]);
}

#[test]
#[ignore = "needs python3"]
fn a_report_has_the_commit_and_the_datagrams() {
    let compose = r#"
name: app
services:
  db:
    command: python3 -Sc "import socket,time; s=socket.create_server(('',80)); time.sleep(999)"
  driver: {command: bash /s, volumes: [./s:/s], x-seedbed: {driver: true}}"#;
    let folder = folder_with(&compose.replace("python3", PYTHON));
    // These are the start-up message and the simple queries of PostgreSQL.
    let script = r#"
        echo ping >/dev/udp/db/53
        exec 3>/dev/tcp/db/80
        send() { printf "$1" >&3; sleep 1; }
        send '\0\0\0\20\0\3\0\0user\0a\0\0'
        send 'Q\0\0\0\21INSERT row-7\0'
        send 'Q\0\0\0\13commit\0'
        echo lost row-7; exit 1"#;
    folder.write("s", script);
    assert_says(&folder.run(&format!("{TEST} --trust")), 100, &["driver -> db: commit"]);
    let traffic = folder.run("export out/failures/app-0.json --to traffic --trust");
    assert_says(&traffic, 0, &["driver * datagram -> db:", "-> db:80: commit"]);
}

/// A server for the workload `g-set`. `$DATA` is its file. It answers `$LIMIT` requests.
pub(crate) const SET_SERVER: &str = r#"#!/usr/bin/python3 -S
import os, socket
file = open(os.environ["DATA"], "a+", buffering=1)
listener = socket.create_server(("", 80))
print("leads", flush=True)
for _ in range(int(os.environ.get("LIMIT", 9999))):
    with listener.accept()[0] as connection:
        file.write(connection.recv(999).split()[1].decode()[1:] + "\n")
        os.sync()
        file.seek(0)
        connection.sendall(f"HTTP/1.1 200 OK\r\n\r\n[{','.join(file.read().split())}]".encode())
raise SystemExit(3)
"#;

pub(crate) const SET_COMPOSE: &str = r#"
x-seedbed:
  workload: {g-set: {rate: 5/s}}
  faults: {kinds: [crash], select: [leader], during: 2s, times: [1, 1], for: [1s, 1s]}
services:
  bystander: {command: sleep infinity}
  db:
    command: /server
    environment: {DATA: /data/set}
    volumes: [./server:/server:ro, /data]
    tmpfs: /memory
    restart: always
    x-seedbed:
      log: {leader: leads}
      client:
        http: localhost:80
        requests:
          add: {path: "/{{ element }}", outcomes: [{if: status == 200, ok: {}}]}
          read: {path: /, outcomes: [{if: status == 200, ok: {value: "{{ json }}"}}]}"#;

fn test_set_with(part: &str, replacement: &str) -> CommandOutput {
    let folder = folder_with(&SET_COMPOSE.replace(part, replacement));
    write_program(&folder, "server", SET_SERVER);
    folder.run(&format!("{TEST} --trust"))
}

#[test]
#[ignore = "needs python3"]
fn a_service_with_a_client_gets_a_history_check() {
    assert_says(&test_set_with("", ""), 0, &["Each history of `g-set`", "bystander - - - 1 none"]);
    assert_says(&test_set_with("/data/set", "/memory/set"), 100, &["nothing-lost"]);
    assert_says(&test_set_with(":80", ":81"), 5, &["check its port"]);
    assert_says(&test_set_with("leader: leads", ""), 3, &["`x-seedbed.log.leader`"]);
}

#[test]
#[ignore = "needs python3"]
fn a_restart_does_not_hide_an_error_without_faults() {
    let output = test_set_with("DATA:", "LIMIT: 4, DATA:");
    assert_says(&output, 100, &["keeps-running", "it had worked", "db exited with code 3"]);
}

#[test]
#[ignore = "needs python3"]
fn an_unmarked_test_has_time_to_fail() {
    let folder = folder_with("services: {tests: {command: sh -c 'sleep 120; exit 1'}}");
    assert_says(&folder.run(&format!("{TEST} --trust")), 100, &["keeps-running"]);
}

#[test]
#[ignore = "needs python3"]
fn a_graceful_restart_uses_the_signal_and_the_grace_period() {
    let test = |keys: &str| {
        let folder = folder_with(&format!(
            r#"
x-seedbed: {{faults: {{kinds: [graceful_restart], times: [1, 1]}}}}
services:
  db:
    command: sh -ec 'mkdir /lock; trap "sleep 200; rmdir /lock; exit 9" USR1; sleep 9999 & wait'
    x-seedbed: {{job: false}}
    {keys}"#
        ));
        folder.run(&format!("{TEST} --trust -v"))
    };
    assert_says(&test("stop_signal: USR1\n    stop_grace_period: 5m"), 0, &["code 9 at a stop"]);
    assert_says(&test("stop_signal: USR1"), 100, &["SIGKILL at a stop", "File exists"]);
    assert_says(&test("init: true"), 100, &["SIGTERM at a stop"]);
    assert_says(&test("stop_signal: USR7"), 3, &["compose.yaml:7:", "unknown signal"]);
}

#[test]
fn test_commands_are_searched_only_with_consent() {
    let folder = TestDir::new();
    folder.write(
        "compose.yaml",
        "services: {a: {command: a, volumes: ['.:/opt/antithesis/test/v1']}}",
    );
    folder.write("finally_check", "");
    assert_says(&folder.run(TEST), 2, &["any test commands"]);
    assert_says(&folder.run(&format!("{TEST} --trust")), 3, &["is in no template"]);
}

#[test]
#[ignore = "needs python3"]
fn a_link_in_the_project_redirects_no_write() {
    let outside = TestDir::new();
    for (link, options) in [(".seedbed", ""), ("out/failures", "--out out --overwrite")] {
        let folder = folder_with("services: {a: {command: sh -c 'exit 1'}}");
        fs::create_dir(folder.path("out")).unwrap();
        std::os::unix::fs::symlink(outside.path(""), folder.path(link)).unwrap();
        assert_says(&folder.run(&format!("test --root host --trust {options}")), 2, &["is a link"]);
    }
    assert_eq!(fs::read_dir(outside.path("")).unwrap().count(), 0);
}

#[test]
#[ignore = "needs python3"]
fn a_crash_loop_hides_behind_neither_a_short_driver_nor_an_exit_with_0() {
    for (script, seconds) in
        [("sleep 5; exit 1", 1), ("rm /odd && exit 0; >/odd; sleep 12; exit 1", 40)]
    {
        let folder = folder_with(&format!(
            "services:
  worker: {{command: sh -c '{script}', restart: always}}
  driver: {{command: sleep {seconds}, x-seedbed: {{driver: true}}}}"
        ));
        assert_says(&folder.run(&format!("{TEST} --trust")), 100, &["even without faults"]);
    }
}

#[test]
#[ignore = "needs python3"]
fn a_service_may_keep_restarting_only_if_it_also_does_without_faults() {
    // Its one exit before the faults must not excuse the later ones.
    let gives_up = "mkdir /once && sleep 1 && exit; mkdir /twice && sleep infinity; sleep 12";
    for (script, code, words) in
        [("sleep 12", 0, "PASS"), (gives_up, 100, "which it does not do without faults")]
    {
        let folder = folder_with(&format!(
            "x-seedbed: {{boot: fresh, recovery: 1m, faults: {{kinds: [crash], lose: [nothing]}}}}
services:
  worker: {{command: \"sh -c '{script}'\", restart: always}}"
        ));
        assert_says(&folder.run("test --root host --trust --seeds 1"), code, &[words]);
        assert_says(&folder.run("run .seedbed/latest/scenario.json --trust"), code, &[words]);
    }
}

#[test]
#[ignore = "needs python3"]
fn the_first_seeds_are_short_and_power_failures_aim_at_the_store() {
    let folder = folder_with(
        "services:
  store: {command: sleep infinity, init: true, volumes: [/data]}
  driver:
    command: sh -c 'until [ -e $$SEEDBED_FAULTS_ENDED ]; do sleep 1; done'
    x-seedbed: {driver: true}",
    );
    assert_says(&folder.run("test --root host --trust --seeds 3"), 0, &["3 of 3 seeds passed"]);
    let results = fs::read_to_string(folder.path(".seedbed/latest/results.jsonl")).unwrap();
    let runs = results.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let is_long =
        runs.filter_map(|run| Some(run["milestones"]["drivers-done"].as_u64()? > 40_000_000_000));
    assert_eq!(Vec::from_iter(is_long), [false, false, true]);
    let scenario = fs::read_to_string(folder.path(".seedbed/latest/scenario.json")).unwrap();
    let scenario: Value = serde_json::from_str(&scenario).unwrap();
    assert_eq!(scenario["faults"][1]["random"]["select"], json!(["store"]));
}

#[test]
fn a_value_reaches_the_scenario_through_neither_a_name_nor_a_second_use() {
    for (command, variables) in
        [("a \"$A\" $A", "A=made up"), ("a", "A=madeup\nCOMPOSE_PROJECT_NAME=x-$A")]
    {
        let folder = TestDir::new();
        folder.write("compose.yaml", format!("services: {{a: {{command: {command}}}}}"));
        folder.write(".env", variables);
        assert_says(&folder.run(TEST), 3, &["--store-env A"]);
    }
}
