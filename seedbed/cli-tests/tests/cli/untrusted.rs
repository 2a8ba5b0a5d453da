//! An untrusted file cannot read other files, block the program, or control the terminal.
#![cfg(unix)]

use std::os::unix::fs::symlink;
use std::process::Command;

use serde_json::json;

use crate::TestDir;
use crate::replays::forge;

#[test]
fn errors_quote_only_scenarios() {
    let lab = TestDir::new();
    lab.write("extends.json", r#"{ "extends": "private" }"#);
    symlink("private", lab.path("link.json")).unwrap();
    for private in [
        "TOKEN=secret",
        r#"{ "protocol": "https", "nodes": ["a"], "password": "secret" }"#,
        r#"{ "name": "x", "extends": "secret" // a comment"#,
        r#"["secret"]"#,
        r#"{ "name": "x", "token": "secret" }"#,
        r#"{ "hosts": "secret" }"#,
        r#"{ "secret": 1, "secret": 2 }"#,
        r#"{ "format_version": "1.2", "variables": "secret" }"#,
        r#"{ "token": "secret", }"#,
    ] {
        lab.write("private", private);
        for file in ["extends.json", "link.json"] {
            let text = lab.expect_words(3, &format!("validate {file}"), "");
            assert!(!text.contains("secret"), "{text}");
        }
    }
}

#[test]
fn devices_pipes_and_endless_links_are_refused() {
    let lab = TestDir::new();
    assert!(Command::new("mkfifo").arg(lab.path("pipe")).status().unwrap().success());
    symlink("endless", lab.path("endless")).unwrap();
    for file in ["pipe", "endless", "/dev/zero"] {
        lab.scenario("base.json", "tiny", json!({ "extends": file }));
        lab.scenario("input.json", "tiny", json!({ "inputs": [{ "files": file }] }));
        lab.expect(3, "validate base.json");
        lab.expect(3, "validate input.json --allow-read /");
        for command in ["run", "sweep", "replay", "shrink"] {
            lab.expect(3, &format!("{command} {file}"));
        }
    }
    lab.scenario("loop/x.json", "tiny", json!({}));
    for name in ["loop/a", "loop/b"] {
        symlink(".", lab.path(name)).unwrap();
    }
    lab.expect_words(0, "validate loop", "1 scenario file valid");
}

#[test]
fn inputs_lie_below_the_scenario_unless_allowed() {
    let lab = TestDir::new();
    lab.write("private/key", "secret");
    lab.write("s/own/text", "words");
    lab.write("s/linked/text", "words");
    symlink("../../private/key", lab.path("s/linked/key")).unwrap();
    let write = |files: &str| {
        let fields = json!({ "inputs": [{ "files": files }], "params": { "say_99_in": 1 } });
        lab.scenario("s/a.json", "tiny", fields);
    };
    for files in ["../private", "private/key", "linked", lab.path("private").to_str().unwrap()] {
        write(files);
        lab.expect_words(3, "validate s/a.json", "--allow-read");
        lab.expect(0, "validate s/a.json --allow-read private");
    }
    write("own");
    let replay = "replay failures/s-a-0.json --allow-read s/own";
    lab.expect_words(100, "sweep s/a.json --seeds 1 --check-determinism -v", replay);
    lab.expect(100, replay);
    for command in ["replay", "shrink", "explain"] {
        lab.expect_words(3, &format!("{command} failures/s-a-0.json"), "--allow-read");
    }
    // `shrink` must read the input next to the failure file, not the private file of the same name.
    lab.write("failures/private/key", "decoy");
    forge(&lab, "failures/s-a-0.json", |failure| {
        (failure["inputs"], failure["scenario"]["inputs"]) =
            (json!({}), json!([{ "files": "private" }]));
    });
    lab.write("failures/forged.json", &lab.read("forged.json"));
    lab.expect_words(0, "shrink failures/forged.json --for 0s", "failures/private");
    for grid in [
        r#""vary": { "inputs[0].files": ["linked/text"] }"#,
        r#""variants": [{ "label": "a", "set": { "inputs": [{ "files": "linked/text" }] } }]"#,
    ] {
        lab.write("t/study.json", &format!(r#"{{ "extends": "../s/a.json", {grid} }}"#));
        lab.expect_words(3, "validate t", "cannot choose input files");
    }
    lab.write("s/own/text", "other words");
    lab.expect_words(3, replay, "has changed");
}

#[test]
fn a_forged_failure_is_escaped_or_refused() {
    let (lab, file) = (TestDir::new(), "failures/a-0.json");
    lab.scenario("a.json", "tiny", json!({ "params": { "say_99_in": 1 } }));
    lab.expect(100, "run a.json");
    forge(&lab, file, |failure| failure["build"]["commit"] = json!("\x1b[31m\u{9b}\r\n::error"));
    lab.expect_words(100, "replay forged.json", "\\u001b[31m\\u009b\\u000d\n\\u003a:error");
    let mut coloured = lab.command("replay forged.json");
    let output = coloured.env_remove("NO_COLOR").env("CLICOLOR_FORCE", "1").output().unwrap();
    let text = crate::said(output).stdout;
    assert!(text.contains("\x1b[31;1mviolated") && !text.contains("\x1b[31m"), "{text}");
    forge(&lab, file, |failure| failure["checkpoints"] = json!([[u64::MAX, "0000000000000000"]]));
    lab.expect(3, "replay forged.json");
    forge(&lab, file, |failure| failure["inputs"] = json!({ "/dev/zero": "0000000000000000" }));
    lab.expect(3, "replay forged.json");
}

#[test]
fn a_long_line_is_quoted_near_its_error() {
    let lab = TestDir::new();
    let scenario = json!({ "about": "a".repeat(70_000), "format_version": 2, "nodez": 3 });
    lab.write("a.json", &scenario.to_string());
    assert!(lab.expect_words(3, "validate a.json", r#""nodez":3"#).len() < 5_000);
}
