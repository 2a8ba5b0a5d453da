//! The values of variables and secrets stay out of the files that `test` writes.

use seedbed_extent::sample;

use super::*;
use crate::programs::compose::{TEST, folder_with};

/// The driver fails only if it has got all values.
const COMPOSE: &str = r#"
name: app
secrets: {key: {file: ./key}}
services:
  driver:
    command: sh -c '[ $$A = $$(cat /in/copy) -a $$0 = $$(cat /run/secrets/key) ] && exit 7' $WORD
    env_file: [{path: raw.txt, format: raw}]
    volumes: ["./$PLACE:/in:ro"]
    secrets: [key]
    x-seedbed: {driver: true}"#;
const DOTENV: &str = "WORD=hunter2\nPLACE=hunter3";
const REPLAY: &str = "replay out/failures/app-0.json";

fn failed_test(options: &str) -> (TestDir, CommandOutput) {
    let folder = folder_with(COMPOSE);
    fs::create_dir(folder.path("hunter3")).unwrap();
    folder.write("hunter3/copy", "hunter$4");
    folder.write("raw.txt", "A=hunter$4");
    folder.write("key", "hunter2");
    folder.write(".env", DOTENV);
    let output = folder.run(&format!("{TEST} --trust {options}"));
    assert_says(&output, 100, &["code 7"]);
    (folder, output)
}

#[test]
#[ignore = "needs python3"]
fn no_result_has_a_value_or_the_hash_of_a_secret() {
    let (folder, output) = failed_test("--junit out/junit.xml");
    assert_says(&output, 100, &["--allow-env A,PLACE,WORD,key", "a replay needs the same values"]);
    folder.run("shrink out/failures/app-0.json --trust");
    folder.run(&format!("{REPLAY} --trust --trace out/trace.jsonl"));
    for name in ["out", "out/failures"] {
        for entry in fs::read_dir(folder.path(name)).unwrap().flatten() {
            let text = fs::read_to_string(entry.path()).unwrap_or_default();
            assert!(!text.contains("hunter") && !text.contains(r#""./key":"#), "{entry:?}");
        }
    }
}

#[test]
#[ignore = "needs python3"]
fn a_replay_needs_consent_and_the_same_values() {
    let (folder, _) = failed_test("");
    let replay = format!("{REPLAY} --allow-run sh --allow-run 'mount:./${{env.PLACE}}'");
    assert_says(&folder.run(&replay), 2, &["--allow-env WORD"]);
    let replay = replay + " --allow-env A,PLACE,WORD,key";
    assert_says(&folder.run(&replay), 100, &["replayed exactly"]);
    folder.write(".env", "WORD=other");
    folder.write("key", "other");
    let problems = ["`WORD` has another value", "`PLACE` is missing", "`key` has another value"];
    assert_says(&folder.run(&replay), 2, &problems);
}

#[test]
#[ignore = "needs python3"]
fn a_stored_value_is_not_needed_again() {
    let (folder, _) = failed_test("--store-env WORD,PLACE");
    folder.write(".env", "");
    assert_says(&folder.run(&format!("{REPLAY} --trust")), 100, &["replayed exactly"]);
}

#[test]
fn consent_shows_all_text_and_only_the_names_of_values() {
    let folder = TestDir::new();
    let service = "{command: a, environment: ['KEY=pg://me:$LEVEL@db'], configs: [c]}";
    folder.write(
        "compose.yaml",
        format!("{{services: {{a: {service}}}, configs: {{c: {{content: code}}}}}}"),
    );
    folder.write(".env", "LEVEL=hunter$NO_COLOR");
    let output = folder.run(TEST);
    let parts = ["pg://me:${env.LEVEL}@db", "the text code", "NO_COLOR, from the shell"];
    assert_says(&output, 2, &parts);
    assert!(!output.stderr.contains("hunter"));
}

#[test]
fn consent_to_a_program_does_not_cover_the_variables_of_the_shell() {
    for (environment, file) in sample(
        [
            ("[A=$NO_COLOR]", ""),
            ("[NO_COLOR]", ""),
            ("[]", "A=$NO_COLOR"),
            ("[]", "NO_COLOR=$NO_COLOR"),
            ("[A=$NO_COLOR]", "NO_COLOR=decoy"),
        ],
        4,
    ) {
        let folder = TestDir::new();
        let service = format!("{{command: a, env_file: a.env, environment: {environment}}}");
        folder.write("compose.yaml", format!("services: {{a: {service}}}"));
        folder.write("a.env", file);
        let output = folder.run(&format!("{TEST} --allow-run a"));
        assert_says(&output, 2, &["or `--allow-env NO_COLOR`"]);
    }
}
