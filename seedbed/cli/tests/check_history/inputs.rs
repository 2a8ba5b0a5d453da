//! Files that are cut off, too long or not regular.

use crate::check_history::TestDir;

#[test]
fn a_last_value_without_a_newline_is_judged_with_a_note() {
    let text = "0 :invoke :write 12\n0 :ok :write 12\n0 :invoke :read nil\n0 :ok :read";
    for (end, has_note) in [("1", true), ("1\n", false), ("[1]", false)] {
        let said =
            TestDir::new().run_with("check-history - --model register", &format!("{text} {end}"));
        assert_eq!((said.code, said.stdout.contains("no final newline")), (100, has_note));
    }
}

#[test]
fn a_record_cut_inside_a_character_is_skipped() {
    let lab = TestDir::new();
    for text in [
        "0 :ok :write :é\n0 :ok :read :é",
        "{:type :ok :f :read}\n{:value \"é",
        "{\"type\": \"ok\", \"f\": \"read\"}\n{\"value\": \"é",
        r#"{"time_ns":1,"process":"c1","kind":"invoke","op":{"write":1}}
{"time_ns":2,"process":"c1","kind":"ok","op":{"write":1},"ret":"done"}
{"op":{"write":"é"#,
    ] {
        lab.write("cut", &text.as_bytes()[..text.len() - 1]);
        let said = lab.run("check-history cut --model register");
        // The verdict is unknown (5) if the record that is cut off was the only read.
        assert!(
            [0, 5].contains(&said.code) && said.stdout.contains("cut off and was ignored"),
            "{said:?}"
        );
    }
}

#[test]
#[cfg(unix)]
fn errors_for_pipes_and_long_files_suggest_stdin() {
    let lab = TestDir::new();
    std::fs::File::create(lab.path("long")).unwrap().set_len((1 << 30) + 1).unwrap();
    for (path, has_help) in [("long", true), ("/dev/stdin", true), (".", false)] {
        let said = lab.run(&format!("check-history {path} --model register"));
        assert_eq!(
            (said.code, said.stderr.contains("check-history - < FILE")),
            (3, has_help),
            "{path}"
        );
    }
}

#[test]
#[cfg(unix)]
fn devices_pipes_and_endless_links_are_refused() {
    let lab = TestDir::new();
    assert!(std::process::Command::new("mkfifo").arg(lab.path("pipe")).status().unwrap().success());
    std::os::unix::fs::symlink("endless", lab.path("endless")).unwrap();
    for file in ["pipe", "endless", "/dev/zero"] {
        assert_eq!(lab.run(&format!("check-history {file}")).code, 3, "{file}");
    }
}

#[test]
fn a_scenario_names_its_command() {
    let lab = TestDir::new();
    lab.write("s.json", r#"{"format_version": 1, "name": "s", "protocol": "raft", "nodes": 3}"#);
    for line in ["check-history s.json --model kv", "check-history s.json"] {
        let said = lab.run(line);
        assert!(said.code == 3 && said.stderr.contains("a scenario: use `run`"), "{said:?}");
    }
}

#[test]
fn a_password_is_never_printed() {
    let lab = TestDir::new();
    lab.write(".env", "PASSWORD=hunter2\n");
    lab.write("key.json", r#"{"type": "hunter2"}"#);
    for file in [".env", "key.json"] {
        for options in ["", "--model kv --format json", "--model kv --from plume"] {
            let said = lab.run(format!("check-history {file} {options}").trim_end());
            assert!(said.code == 3 && !format!("{said:?}").contains("hunter2"), "{said:?}");
        }
    }
}

#[test]
fn the_initial_value_is_read_like_those_in_the_file() {
    for (initial, value, code) in [("1.0", "1", 0), ("1.5", "1.50", 0), ("1.5", "\"1.5\"", 100)] {
        let text = format!(r#"{{"process": 0, "type": "ok", "f": "read", "value": {value}}}"#);
        let line = format!("check-history - --model register --initial {initial}");
        assert_eq!(TestDir::new().run_with(&line, &text).code, code, "{initial} and {value}");
    }
}
