//! The command `test`, with services that are shell scripts.

use super::*;

const TEST: &str = "test --root host --seeds 1 --out out --overwrite";

fn folder_with(compose: &str) -> TestDir {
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
    assert_says(&output, 0, &["only the health", "driver: true", "values of `PASSWORD`"]);
    for jargon in ["--require-reached", "invariants", "until idle"] {
        assert!(!output.stdout.contains(jargon), "{}", output.stdout);
    }
    assert_eq!(fs::read_to_string(folder.path("file")).unwrap(), "original");
    let resume = TEST.replace("--overwrite", "--resume --trust");
    assert_says(&folder.run(&resume), 0, &[]);
    folder.write(".env", "PASSWORD=other");
    assert_says(&folder.run(&resume), 2, &["omit --resume"]);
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
fn the_request_for_consent_hides_the_password_in_a_url() {
    let folder = TestDir::new();
    let compose = "services: {a: {command: a, environment: ['DB=pg://me:hunter2@db']}}";
    folder.write("compose.yaml", compose);
    assert_says(&folder.run(TEST), 2, &["DB=(hidden)"]);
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
    assert_says(&folder.run(replay), 5, &["./s is missing"]);
}

#[test]
#[ignore = "needs python3"]
fn the_test_stops_after_a_seed_that_never_came_up() {
    let folder =
        folder_with("services: {db: {command: sh -c 'echo bad option; exit 1', restart: always}}");
    let output = folder.run("test --root host --trust --jobs 1");
    assert_says(&output, 5, &["bad option", "19 of 20 seeds did not run"]);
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
