//! The meaning of several files together. The audit checks each project with Docker Compose.

use seedbed_compose::ProjectFlags;
use serde_json::{Value, json};

use super::project::Project;
use super::{assert_has, on_host, read, read_with, service_of, storing};

const REST: &str = "  b: {command: b}\nvolumes: {data: }\nsecrets: {s: {environment: SET}}";

/// The service `a`, to which each document gives these keys.
fn try_merged(documents: &[&str]) -> Result<Value, String> {
    let mut text = format!("services:\n  a: {{command: a, {}}}\n{REST}", documents[0]);
    for keys in &documents[1..] {
        text += &format!("\n---\nservices: {{a: {{{keys}}}}}");
    }
    let files = [("compose.yaml", &*text), ("one.env", "A=1\n"), ("two.env", "A=2\n")];
    Ok(read_with(&files, storing("A SET"))?["params"]["services"]["a"].take())
}

fn merged(documents: &[&str]) -> Value {
    try_merged(documents).unwrap_or_else(|error| panic!("{error}"))
}

/// The words after the program of the service `a`.
fn arguments(project: &Project, flags: ProjectFlags) -> String {
    let flags = ProjectFlags { store_env: storing("A B").store_env, root: on_host().root, ..flags };
    let scenario = project.read(flags).unwrap_or_else(|error| panic!("{error}"));
    scenario["params"]["services"]["a"]["command"][1].as_str().unwrap().to_owned()
}

const SHOWS_VARIABLES: &str = "services: {a: {command: [a, '${A:-no} ${B:-no}']}}";

#[test]
fn a_key_without_a_value_keeps_the_earlier_one() {
    for entry in [
        "volumes: [data:/d]",
        "restart: always",
        "read_only: true",
        "secrets: [s]",
        "user: me",
        "environment: [A=1]",
        "env_file: one.env",
        "tmpfs: /t",
        "healthcheck: {test: t}",
    ] {
        let (key, _) = entry.split_once(' ').unwrap();
        let kept = merged(&[entry, &format!("{key} ")]);
        assert_eq!(kept, merged(&[entry]), "{key}");
        assert_ne!(kept, merged(&[entry, &format!("{key} !reset null")]), "{key}");
    }
    assert_eq!(merged(&["entrypoint: env", "entrypoint: "])["command"], json!(["a"]));
}

#[test]
fn a_dependency_in_the_short_form_waits_only_for_the_start() {
    let healthy = "depends_on: {b: {condition: service_healthy}}";
    assert_eq!(merged(&[healthy, "depends_on: [b]"])["depends_on"], json!({"b": "started"}));
    assert_eq!(merged(&["depends_on: [b]", healthy])["depends_on"], json!({"b": "healthy"}));
    let optional = "depends_on: {c: {condition: service_started, required: false}}";
    assert_has(&try_merged(&[optional, "depends_on: [c]"]).unwrap_err(), &["unknown service `c`"]);
}

#[test]
fn a_repeated_env_file_keeps_its_position() {
    let value = |documents: &[&str]| merged(documents)["environment"]["A"].clone();
    assert_eq!(value(&["env_file: [one.env, two.env]", "env_file: one.env"]), "2");
    assert_eq!(value(&["env_file: [one.env, two.env, {path: one.env}]"]), "2");
    assert_eq!(value(&["env_file: [one.env, two.env]", "env_file: ./one.env"]), "1");
}

#[test]
fn a_later_file_hides_no_key_that_we_must_refuse() {
    for documents in [
        ["dns: 10.0.0.1", "dns: 8.8.8.8"],
        ["extra_hosts: [db=10.0.0.1]", "extra_hosts: {db: host-gateway}"],
        ["sysctls: [a=1]", "sysctls: {}"],
    ] {
        assert_has(&try_merged(&documents).unwrap_err(), &["not supported"]);
    }
    let replaced = merged(&["volumes: [gone:/d]", "volumes: ['data:/d:ro,rw']"]);
    assert_eq!(replaced["mounts"], merged(&["volumes: [data:/d]"])["mounts"]);
}

#[test]
fn a_tag_applies_only_to_the_service_that_has_it() {
    let compose = "services: {a: {command: a, user: me, tmpfs: /a}, b: {command: b}}";
    let changes = "services: {a: {extends: b}, b: {user: !reset null, tmpfs: !override /b}}";
    let service = service_of(&[("compose.yaml", compose), ("compose.override.yaml", changes)]);
    assert_eq!(service["user"], "me");
    assert_eq!(service["mounts"].as_array().unwrap().len(), 2);

    let compose =
        "x-a: &a {user: me}\nservices: {a: {<<: *a, user: !reset , command: [a, !reset b]}}";
    let service = service_of(&[("compose.yaml", compose)]);
    assert_eq!((&service["user"], &service["command"]), (&json!("me"), &json!(["a"])));
}

#[test]
fn a_merge_that_depends_on_the_version_of_compose_is_refused() {
    let reset = "environment: {A: !reset null}";
    assert_eq!(merged(&["environment: {A: 1, B: 2}", reset])["environment"], json!({"B": "2"}));
    assert_has(&try_merged(&["environment: [A=1]", reset]).unwrap_err(), &["would keep it"]);
    let nested = "environment: !override {A: !reset null}";
    assert_has(&try_merged(&[nested]).unwrap_err(), &["within `!override`"]);

    let chain = "
services:
  a: {extends: b, environment: [A=1]}
  b: {extends: c, environment: [A=2]}
  c: {command: c, environment: [A=1]}";
    assert_has(&read(chain).unwrap_err(), &["compose.yaml:3:", "disagree"]);
    let in_turn = ["environment: [A=1]", "environment: [A=2]", "environment: [A=1]"];
    assert_eq!(merged(&in_turn)["environment"]["A"], "1");

    let again = merged(&["volumes: [./1:/d]", "volumes: [./2:/d, ./1:/d]"]);
    assert_eq!(again["mounts"][0]["bind"], "./1");

    let files = [("compose.yaml", "services: {a: {command: a, env_file: e}}"), ("e", "SET")];
    assert_has(&read_with(&files, on_host()).unwrap_err(), &["e:1:1", "add a line break"]);
}

#[test]
fn values_without_quotes_are_those_of_compose() {
    for (written, expected) in [
        ("08", "8"),
        ("'08'", "08"),
        ("017", "15"),
        ("1_0.50", "10.5"),
        ("1234567.0", "1.234567e+06"),
        ("0.00001", "1e-05"),
        ("12345678901234567890123", "1.2345678901234568e+22"),
        ("12e999", "12e999"),
        ("-0", "-0"),
        ("nUll", "nUll"),
        ("1.2.3", "1.2.3"),
        ("!override 1.0", "1.0"),
        ("!other 1.0", "1.0"),
        ("!!float 1.0", "1"),
        ("0777777777777777777777777", "7.777777777777778e+23"),
        ("!override null", "null"),
    ] {
        let service = merged(&[&format!("environment: {{A: {written}}}")]);
        assert_eq!(service["environment"]["A"], expected, "{written}");
    }
}

#[test]
fn files_of_variables_have_all_notations_of_compose() {
    let compose = "services: {a: {command: a, env_file: [e, {path: r, format: raw}, /dev/null]}}";
    let own = "export\tA=\"\\a\\b\\f\\v\\0101\\01\\x\"\n";
    let service = service_of(&[("compose.yaml", compose), ("e", own), ("r", "SET\nC='$A'\nNO\n")]);
    let expected = json!({"A": "\x07\x08\x0c\x0bA\\1\\x", "C": "'$A'", "SET": "shell"});
    assert_eq!(service["environment"], expected);
}

#[test]
fn a_file_in_a_subfolder_gets_the_variables_of_both_folders() {
    let project = Project::new(&[
        (".env", "A=outer\nCOMPOSE_FILE=sub/compose.yaml"),
        ("sub/.env", "A=inner\nB=$A"),
        ("sub/compose.yaml", SHOWS_VARIABLES),
    ]);
    assert_eq!(arguments(&project, on_host()), "outer outer");
    let named = ProjectFlags { files: vec!["sub/compose.yaml".into()], ..on_host() };
    assert_eq!(arguments(&project, named), "inner inner");
}

#[test]
fn the_settings_of_compose_choose_the_files() {
    let with = |name: &str, value: &str| {
        let later = "services: {a: {command: [a, later]}}";
        let files = [("compose.yaml", SHOWS_VARIABLES), ("b:c.yaml", later)];
        let variables = [(".env", "A=default"), ("one.env", "A=1\nB=1"), ("two.env", "B=2")];
        Project::new(&[&files[..], &variables].concat()).with_variable(name, value)
    };
    let listed = with("COMPOSE_ENV_FILES", "one.env,two.env");
    assert_eq!(arguments(&listed, on_host()), "1 2");
    let named = ProjectFlags { env_files: vec!["two.env".into()], ..on_host() };
    assert_eq!(arguments(&listed, named), "no 2");
    assert_eq!(arguments(&with("COMPOSE_DISABLE_ENV_FILE", "1"), on_host()), "no no");
    let error = with("COMPOSE_DISABLE_ENV_FILE", "yes").read(on_host()).unwrap_err();
    assert_has(&error, &["`true` or `false`"]);
    let separated = with("COMPOSE_PATH_SEPARATOR", ",");
    let separated = separated.with_variable("COMPOSE_FILE", "compose.yaml,b:c.yaml");
    assert_eq!(arguments(&separated, on_host()), "later");

    let mut both = with("A", "");
    both.add("compose.override.yaml", "services: {a: {command: [a, yaml]}}");
    both.add("compose.override.yml", "services: {a: {command: [a, yml]}}");
    assert_eq!(arguments(&both, on_host()), "yml");
}

#[test]
fn the_name_of_the_project_is_found_first() {
    let compose = "name: ${COMPOSE_PROJECT_NAME:-Own}
services: {a: {command: [a, '${COMPOSE_PROJECT_NAME:?} $A'], scale: 1}}";
    let mut project = Project::new(&[("compose.yaml", compose)]);
    assert_eq!(arguments(&project, on_host()), "own ");
    project.add(".env", "A=$COMPOSE_PROJECT_NAME\nCOMPOSE_PROJECT_NAME=set");
    assert_eq!(arguments(&project, on_host()), "set set");
    let project = project.with_variable("COMPOSE_PROJECT_NAME", "");
    assert_eq!(arguments(&project, on_host()), "own ");
    let scenario = project.with_variable("COMPOSE_COMPATIBILITY", "true").read(on_host()).unwrap();
    assert_eq!(scenario["names"], json!([["a", "own_a_1"]]));
}

#[test]
fn a_value_from_the_outer_folder_reaches_the_name_only_if_it_is_storable() {
    let files = [
        (".env", "A=madeup\nCOMPOSE_FILE=sub/compose.yaml"),
        ("sub/.env", "COMPOSE_PROJECT_NAME=x-$A"),
        ("sub/compose.yaml", "services: {a: {command: a}}"),
    ];
    assert_has(&read_with(&files, on_host()).unwrap_err(), &["--store-env A"]);
}

#[test]
fn the_empty_profile_is_active_by_default() {
    let compose =
        "services: {a: {command: a, profiles: ['${NO}']}, b: {command: b, profiles: [t]}}";
    let project = Project::new(&[("compose.yaml", compose)]);
    assert_eq!(project.read(on_host()).unwrap()["names"], json!([["a", "shop-a-1"]]));
    let scenario = project.with_variable("COMPOSE_PROFILES", "t").read(on_host()).unwrap();
    assert_eq!(scenario["names"], json!([["b", "shop-b-1"]]));
}

#[test]
fn a_disabled_service_adds_no_alias() {
    let compose = "services: {a: {command: a}, b: {command: b, profiles: [t], links: ['a:db']}}";
    assert_eq!(read(compose).unwrap()["names"], json!([["a", "shop-a-1"]]));
}

#[test]
fn the_variables_of_an_included_project_reach_only_its_own_text() {
    let environment = |keys: &str| {
        let part = format!("services: {{a: {{command: a, {keys}}}}}");
        let files = [("sub/c.yaml", &*part), ("sub/.env", "A=1"), ("sub/e", "C=${A:-no}")];
        let service =
            service_of(&[&files[..], &[("compose.yaml", "include: [sub/c.yaml]")]].concat());
        service["environment"].clone()
    };
    assert_eq!(environment("environment: [A]"), json!({"A": "1"}));
    assert_eq!(environment("environment: {A: , D: $A}"), json!({"D": "1"}));
    assert_eq!(environment("env_file: e"), json!({"C": "no"}));
}

#[test]
fn two_volumes_are_the_same_if_their_full_names_are() {
    let are_same = |name: &str| {
        let services = "services: {a: {command: a, volumes: [one:/1, two:/2]}}";
        let compose = format!("{services}\nvolumes: {{one: , two: {{name: {name}}}}}");
        let service = service_of(&[("compose.yaml", &compose)]);
        service["mounts"][0]["volume"] == service["mounts"][1]["volume"]
    };
    assert!(are_same("shop_one"));
    assert!(!are_same("one"));
}
