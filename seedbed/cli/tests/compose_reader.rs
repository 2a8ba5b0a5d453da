//! Translates Compose files, and runs nothing.
#![cfg(unix)]

mod docker;
mod generated;
mod merging;
mod project;

use project::Project;
use seedbed_compose::ProjectFlags;
use serde_json::{Value, json};

/// Reads a folder with these files. Returns the scenario and its `notes`, or the errors.
fn read_with(files: &[(&str, &str)], flags: ProjectFlags) -> Result<Value, String> {
    Project::new(files).read(flags)
}

fn on_host() -> ProjectFlags {
    ProjectFlags { root: Some("host".to_owned()), ..ProjectFlags::default() }
}

fn storing(names: &str) -> ProjectFlags {
    ProjectFlags { store_env: names.split(' ').map(String::from).collect(), ..on_host() }
}

fn read(text: &str) -> Result<Value, String> {
    read_with(&[("compose.yaml", text)], on_host())
}

/// The service `a`.
fn service_of(files: &[(&str, &str)]) -> Value {
    let scenario = read_with(files, storing("A C D SET")).unwrap_or_else(|error| panic!("{error}"));
    scenario["params"]["services"]["a"].clone()
}

#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    let words = Vec::from_iter(text.split_whitespace()).join(" ");
    for part in parts {
        assert!(words.contains(part), "`{part}` is missing from:\n{text}");
    }
}

#[test]
fn variables_have_the_syntax_and_the_precedence_of_compose() {
    let compose = "
services:
  a:
    command: [echo, '${A} ${NO:-${SET}} ${A:+x} $$A', $NO]
    env_file: [own.env, {path: absent, required: false}]
    environment: {B: 1.0, SET: , NO: }";
    let own = "B=lost\nexport C=\"$A\\n\\$A\" # comment\nD='$A\nx'\n";
    let dotenv = "A=b c # comment\r\nSET=lost";
    let service = service_of(&[("compose.yaml", compose), (".env", dotenv), ("own.env", own)]);
    assert_eq!(service["command"], json!(["echo", "b c shell x $A", ""]));
    let expected = json!({"B": "1", "C": "b c\n$A", "D": "$A\nx", "SET": "shell"});
    assert_eq!(service["environment"], expected);
}

#[test]
fn the_usual_durations_of_compose_are_read() {
    let period = |text: &str| {
        let scenario =
            read(&format!("services: {{a: {{command: x, stop_grace_period: {text}}}}}"))?;
        Ok::<_, String>(scenario["params"]["services"]["a"]["stop_grace_period"].clone())
    };
    // `docker compose config` prints the same durations for these texts.
    let valid = [
        ("0", "0s"),
        ("10us", "10us"),
        ("1µs", "1us"),
        ("1.9ns", "1ns"),
        ("1.5s", "1500ms"),
        (".5s", "500ms"),
        ("5.s", "5s"),
        ("+1s", "1s"),
        ("1m30s", "90s"),
        ("30s1m", "90s"),
        ("1.5h30m", "2h"),
        ("1.5d", "36h"),
        ("1w", "168h"),
    ];
    for (text, expected) in valid {
        assert_eq!(period(text), Ok(json!(expected)), "{text}");
    }
    let malformed = ["''", "5", "1m5", "s", ".s", "1.2.3s", "-1s", "1min", "1 s", "soon"];
    let too_long = ["9999999999h", "99999w"];
    for text in malformed.into_iter().chain(too_long) {
        assert_has(&period(text).unwrap_err(), &["expected a duration"]);
    }
}

#[test]
fn a_command_is_split_without_a_shell() {
    let compose = "services:\n  a:\n    entrypoint: env\n    command: a 'b \\c' \"\" d\\ e && f";
    let service = service_of(&[("compose.yaml", compose)]);
    assert_eq!(service["command"], json!(["env", "a", "b \\c", "", "d e"]));
}

#[test]
fn anchors_includes_extensions_and_override_files_merge() {
    let compose = "
include: [sub/b.yaml]
x-base: &base {user: me, environment: [A=1]}
services:
  a: {<<: *base, extends: {file: sub/b.yaml, service: b}, volumes: [./old:/x]}";
    let changes = "
services:
  a: {user: !reset null, command: [new], environment: {B: 2}, volumes: [./new:/x], links: [b]}";
    let service = service_of(&[
        ("docker-compose.yml", compose),
        ("docker-compose.override.yml", changes),
        ("sub/b.yaml", "services: {b: {command: [old], volumes: ['./d:/d:ro']}}"),
    ]);
    let expected = json!({
        "root": "host", "command": ["new"], "environment": {"A": "1", "B": "2"},
        "depends_on": {"b": "started"},
        "mounts": [
            {"target": "/d", "bind": "./sub/d", "read_only": true},
            {"target": "/x", "bind": "./new", "read_only": false},
        ],
    });
    assert_eq!(service, expected);
}

#[test]
fn ulimits_raise_the_soft_limits() {
    let compose = "
services:
  a: {command: a, ulimits: {nofile: {soft: 20000, hard: 40000}, memlock: -1}}";
    let service = service_of(&[("compose.yaml", compose)]);
    assert_eq!(service["nofile"], 20_000);
    assert_eq!(service["unlimited_memlock"], true);
}

#[test]
fn profiles_and_replicas_decide_the_hosts() {
    let compose = "
name: p
services:
  a: {command: a, depends_on: [b], profiles: [test], container_name: mine}
  b: {command: b, deploy: {replicas: 2}}";
    let names = json!([["b-1", "b", "p-b-1"], ["b-2", "b", "p-b-2"]]);
    assert_eq!(read(compose).unwrap()["names"], names);
    let flags = ProjectFlags { profiles: vec!["test".to_owned()], ..on_host() };
    let scenario = read_with(&[("compose.yaml", compose)], flags).unwrap();
    assert_eq!(scenario["names"][0], json!(["a", "mine"]));
    let awaited = json!({"b-1": "started", "b-2": "started"});
    assert_eq!(scenario["params"]["services"]["a"]["depends_on"], awaited);
}

#[test]
fn each_mistake_has_a_location_and_a_fix() {
    for (line, expected) in [
        ("enviroment: {}", "did you mean `environment`?"),
        ("x-seedbad: {}", "did you mean `x-seedbed`?"),
        ("x-seedbed: {drivr: true}", "did you mean `driver`?"),
        ("restart: allways", "did you mean `always`?"),
        ("depends_on: [b]", "unknown service `b`"),
        ("networks: [b]", "unknown network `b`"),
        ("volumes: [data:/b]", "unknown volume `data`"),
        ("volumes: [/run/docker.sock:/s]", "--ignore special-files"),
        ("healthcheck: {test: a, interval: 5}", "expected a duration"),
        ("user: ${WHO:?name a user}", "name a user"),
        ("network_mode: host", "--ignore network_mode"),
        ("ulimits: {nofile: 10}", "--ignore ulimits"),
        ("x-seedbed: {setup: a && b}", "sh -c"),
        ("entrypoint: a; b\n    x-seedbed: {driver: true}", "sh -c"),
        ("env_file: /etc/passwd", "--allow-read"),
        ("extends: {file: /etc/passwd, service: a}", "--allow-read"),
        ("extends: a", "extend each other"),
        ("user: a: b", "error[syntax]"),
    ] {
        let error = read(&format!("services:\n  a:\n    command: a\n    {line}\n")).unwrap_err();
        assert_has(&error, &["compose.yaml:4:", expected]);
    }
    assert_has(&read("include: [compose.yaml]").unwrap_err(), &["include each other"]);
}

#[test]
fn an_error_does_not_quote_a_file_of_variables() {
    let files = [("compose.yaml", "services: {}"), (".env", "A=secret\nB='")];
    let error = read_with(&files, on_host()).unwrap_err();
    assert!(error.contains(".env:2:1") && !error.contains("secret"), "{error}");
}

#[test]
fn no_message_shows_a_part_of_a_password() {
    let compose =
        ("compose.yaml", "services: {a: {command: a, environment: [PW], restart: $LOGIN}}");
    let read = |variables: &str| read_with(&[compose, (".env", variables)], on_host());
    let error = read("PW=tulip${7Qx93-").unwrap_err();
    assert!(error.contains(".env:1:1") && !error.contains("Qx93"), "{error}");
    let notes = read("PW=tulip$Qx93\nLOGIN=").unwrap()["notes"].to_string();
    assert!(notes.contains("`PW`") && !notes.contains("Qx93"), "{notes}");
    let error = read("PW=1\nLOGIN=alice-7:tulip-Qx93").unwrap_err();
    assert!(!error.contains("alice-7") && !error.contains("Qx93"), "{error}");
}

#[test]
fn a_file_of_another_kind_is_not_quoted() {
    for (name, text, help) in [
        (".env", "PASSWORD=hunter2", "`--env-file`"),
        ("a.json", r#"{"protocol": "kv", "about": "hunter2"}"#, "this is a scenario"),
        ("keys.json", r#"{"password": "hunter2"}"#, "keys.json:1"),
        ("values.yaml", "password: hunter2", "values.yaml:1"),
        ("password", "hunter2", "expected keys"),
    ] {
        let flags = ProjectFlags { files: vec![name.into()], ..on_host() };
        let error = read_with(&[(name, text)], flags).unwrap_err();
        assert!(error.contains(help) && !error.contains("hunter2"), "{error}");
    }
}

#[test]
fn keys_without_effect_and_unset_variables_get_a_note() {
    let scenario = read("services: {a: {command: a $NO, ports: [80], privileged: false}}").unwrap();
    assert_has(scenario["notes"].as_str().unwrap(), &["ignoring `ports`", "empty: `NO`"]);
}

#[test]
fn each_cause_is_refused_once_and_before_any_export() {
    let text = "services: {a: {image: a, privileged: true}, b: {image: b, privileged: true}}";
    let error = read_with(&[("compose.yaml", text)], ProjectFlags::default()).unwrap_err();
    assert_eq!(error.matches("--ignore privileged").count(), 1, "{error}");
}

#[test]
fn a_name_must_have_one_meaning() {
    let compose = "
networks: {one: , two: }
services:
  a: {command: a, networks: {one: {aliases: [db]}}}
  b: {command: b, networks: {two: {aliases: [db]}}}";
    assert_has(&read(compose).unwrap_err(), &["the name `db` means another service"]);
}

#[test]
fn all_missing_images_are_reported_with_their_commands() {
    let compose = "{name: p, services: {a: {build: .}, b: {image: 'x.io:5000/b'}}}";
    let error = read_with(&[("compose.yaml", compose)], ProjectFlags::default()).unwrap_err();
    assert_has(
        &error,
        &[
            "-f ./compose.yaml build a && docker save -o ./.seedbed/images/p-a_latest.tar",
            "docker pull x.io:5000/b:latest",
            "--root host",
        ],
    );
}

#[test]
fn a_project_cannot_name_other_files_of_this_machine() {
    for file in [("compose.yaml", "include: [/etc/passwd]"), (".env", "COMPOSE_FILE=/etc/passwd")] {
        assert_has(&read_with(&[file], on_host()).unwrap_err(), &["--allow-read"]);
    }
}

#[test]
fn faults_select_all_replicas_of_a_service() {
    let compose = "
x-seedbed: {faults: {select: [a, b-2]}}
services: {a: {command: a, scale: 2}, b: {command: b, scale: 2}}";
    let scenario = read(compose).unwrap();
    assert_eq!(scenario["faults"][0]["random"]["select"], json!(["a-1", "a-2", "b-2"]));
}

#[test]
fn a_test_that_would_not_run_is_reported() {
    let compose = "services: {a: {command: a}, b: {profiles: [t], x-seedbed: {driver: true}}}";
    assert_has(read(compose).unwrap()["notes"].as_str().unwrap(), &["`--profile t`"]);
}

#[test]
fn a_value_that_shapes_the_test_must_be_storable() {
    for line in ["hostname: $A", "tmpfs: /$A", "scale: $N", "entrypoint: a $WORDS"] {
        let compose = format!("services: {{a: {{command: a, {line}}}}}");
        let files = [("compose.yaml", &*compose), (".env", "A=one\nN=2\nWORDS=x y")];
        assert_has(&read_with(&files, on_host()).unwrap_err(), &["--store-env"]);
        read_with(&files, storing("A N WORDS")).unwrap();
    }
    let files =
        [("compose.yaml", "services: {a: {command: a}}"), (".env", "COMPOSE_PROJECT_NAME=$SET")];
    assert_has(&read_with(&files, on_host()).unwrap_err(), &["--store-env SET"]);
}

#[test]
fn one_budget_covers_all_files() {
    let doubling = String::from_iter((1..40).map(|n| format!("A{n}=x$A{0}$A{0}\n", n - 1)));
    let error = read_with(&[("compose.yaml", "services: {}"), (".env", &doubling)], on_host());
    assert_has(&error.unwrap_err(), &[".env:", "bytes"]);

    let include = |file: &str| format!("include: [{}]", [file; 50].join(","));
    let files = [("compose.yaml", &*include("a")), ("a", &include("b")), ("b", "services: {}")];
    assert_has(&read_with(&files, on_host()).unwrap_err(), &["a:1:", "reads of files"]);
}

#[test]
fn files_are_decoded_by_their_byte_order_mark_or_refused_with_the_cause() {
    let title_in = |encode: &dyn Fn(&str) -> Vec<u8>| {
        let compose = "services:\r\n  a: {command: a, environment: {T: '${T}'}}\r\n";
        let mut project = Project::default();
        project.add("compose.yaml", encode(compose));
        project.add(".env", encode("T=Café\r\n"));
        project.read(storing("T")).map(|scenario| scenario.to_string())
    };
    let plain = title_in(&|text| text.into()).unwrap();
    assert_has(&plain, &["\"Café\""]);
    let marked = |text: &str| format!("\u{feff}{text}");
    assert_eq!(title_in(&|text| marked(text).into()).unwrap(), plain);
    let utf_16 = |text: &str| marked(text).encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert_eq!(title_in(&utf_16).unwrap(), plain);

    let error = title_in(&|text| text.chars().map(|letter| letter as u8).collect()).unwrap_err();
    assert_has(&error, &[".env:1:6", "invalid UTF-8"]);
    assert!(!error.contains("Caf"), "{error}");
}
