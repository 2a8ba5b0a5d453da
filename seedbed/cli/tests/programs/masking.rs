//! No output has an imported secret, even if the programs send it, log it and crash with it.

use std::io::Read as _;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use flate2::read::ZlibDecoder;
use walkdir::WalkDir;

use super::*;
use crate::programs::compose::{TEST, folder_with};

const PASSWORD: &str = "Wq7zKp/Vx3\"mJd é+Hn5Rty";
const TOKEN: &str = "Gk2Lw9Zc4Xb8";
const KEY: &str = "-----BEGIN KEY-----\nYh6Tq1Nv8Bm3Fz5Dk7Jw2Cx9Pr4Gs0LaUe6Oi1Mn8Vb3\nQz4Xw7==\n";
/// No run of this many letters of a secret may show.
const PART_LEN: usize = 5;
const FAILURE: &str = "out/failures/app-0.json --trust";

const COMPOSE: &str = r#"
name: app
secrets: {key: {file: ./key}}
x-service: &service
  volumes: [./app.py:/app.py:ro]
  environment: [PASSWORD, LEVEL, PORT, DEBUG, END]
  env_file: token.env
  secrets: [key]
services:
  web:
    <<: *service
    command: [/usr/bin/python3, -S, /app.py, web, $PASSWORD]
    healthcheck: {test: [CMD, /usr/bin/python3, -S, /app.py, check], interval: 1s}
    x-seedbed: {setup: /usr/bin/python3 -S /app.py setup}
  driver:
    <<: *service
    command: /usr/bin/python3 -S /app.py driver
    depends_on: {web: {condition: service_healthy}}
    x-seedbed: {driver: true}"#;

/// `END` chooses the part that fails.
const APP: &str = r#"
import base64, json, os, socket, sys, time
from urllib.parse import quote, quote_plus
role, end = sys.argv[1], os.environ["END"]
secrets = [os.environ["PASSWORD"], os.environ["TOKEN"], open("/run/secrets/key").read()]

def spellings():
    for secret in secrets:
        yield from [secret, repr(secret), repr(secret.encode()), quote(secret), quote_plus(secret)]
        yield json.dumps(secret).replace("/", "\\/")
        for user in ["", "u:", "me:"]:
            yield base64.b64encode((user + secret).encode()).decode()
            yield base64.urlsafe_b64encode((user + secret).encode()).decode()

def log_and_fail(is_due):
    for text in spellings():
        print(text, flush=True)
    # Each of these puts a secret across the place where seedbed cuts a text.
    for width in [292, 992, 4088]:
        print("." * width + secrets[1], flush=True)
    os.write(2, secrets[1][:6].encode())
    os.write(2, secrets[1][6:].encode() + b"\n")
    if is_due:
        sys.exit(f"error: {secrets[0]} is refused for {secrets[1]}")

if role == "web":
    print("level", os.environ["LEVEL"], "on port", os.environ["PORT"], "debug 1", flush=True)
    listener = socket.create_server(("", 8080))
    while True:
        peer, _ = listener.accept()
        open("/tmp/" + secrets[1], "w").write(secrets[0])
        while data := peer.recv(65536):
            peer.sendall(data)
        peer.close()
if role != "driver":
    log_and_fail(end == role)
    sys.exit(0)

def send(*writes):
    with socket.create_connection(("web", 8080)) as peer:
        for text in writes:
            peer.sendall(text.encode())
            time.sleep(0.01)
        peer.shutdown(socket.SHUT_WR)
        peer.makefile("rb").read()

for text in spellings():
    body = "." * 192 + text
    send(f"POST /login?p={quote(text)} HTTP/1.1\r\nContent-Length: {len(body)}\r\n\r\n{body}")
    send(f"*2\r\n$3\r\nGET\r\n${len(text.encode())}\r\n{text}\r\n")
    send("split " + text[:len(text) // 2], text[len(text) // 2:])
log_and_fail(end == "driver")
if end == "assertion":
    claim = {"id": f"{secrets[0]} logs in", "message": secrets[2], "assert_type": "always",
             "must_hit": True, "hit": True, "condition": False, "details": "." * 3992 + secrets[1]}
    with open(os.environ["ANTITHESIS_SDK_LOCAL_OUTPUT"], "a") as sdk:
        sdk.write(json.dumps({"antithesis_assert": claim}) + "\n")
if end == "child":
    name = "/tmp/worker-" + secrets[1]
    os.symlink("/bin/sh", name)
    os.spawnl(os.P_WAIT, name, name, "-c", "kill -SEGV $$")
"#;

fn project(password: &str, token: &str, end: &str) -> TestDir {
    let folder = folder_with(COMPOSE);
    folder.write("app.py", APP);
    folder
        .write(".env", format!("PASSWORD='{password}'\nLEVEL=info\nPORT=8080\nDEBUG=1\nEND={end}"));
    folder.write("token.env", format!("TOKEN={token}"));
    folder.write("key", KEY);
    folder
}

fn run_test(folder: &TestDir, options: &str) -> CommandOutput {
    folder.run(&format!("{TEST} --trust --store-env END {options}"))
}

/// The letters that no escape changes, and the middle of each secret in base64.
fn telltale_parts() -> Vec<String> {
    let mut parts = Vec::new();
    for secret in [PASSWORD, TOKEN, KEY.split_once('\n').unwrap().1] {
        for word in secret.split(|letter: char| !letter.is_ascii_alphanumeric()) {
            parts.extend(
                word.as_bytes().windows(PART_LEN).map(|part| part.escape_ascii().to_string()),
            );
        }
        parts.extend(secret.as_bytes().windows(9).map(|part| STANDARD_NO_PAD.encode(part)));
    }
    parts
}

/// Replaces the compressed data of a page, in which a part could also occur by chance.
fn unpack(text: &str) -> String {
    let mut blocks = text.split(r#"<script type="text/plain">"#);
    let mut unpacked = blocks.next().unwrap().to_owned();
    for block in blocks {
        let (data, rest) = block.split_once('<').unwrap();
        let compressed = STANDARD.decode(data).unwrap();
        ZlibDecoder::new(&compressed[..]).read_to_string(&mut unpacked).unwrap();
        unpacked += rest;
    }
    unpacked
}

/// Searches the outputs of commands, and all files that they have written. Returns those by name.
fn assert_no_secret(folder: &TestDir, outputs: &[CommandOutput]) -> Vec<(String, String)> {
    let mut texts = Vec::new();
    for output in outputs {
        texts.push(("the terminal".to_owned(), format!("{}{}", output.stdout, output.stderr)));
    }
    for entry in WalkDir::new(folder.path("")).into_iter().map(Result::unwrap) {
        let name = entry.path().strip_prefix(folder.path("")).unwrap().display().to_string();
        if entry.file_type().is_file() && ![".env", "token.env", "key"].contains(&&*name) {
            texts.push((name, unpack(&String::from_utf8_lossy(&fs::read(entry.path()).unwrap()))));
        }
    }
    let parts = telltale_parts();
    for (name, text) in &texts {
        if let Some(at) = parts.iter().find_map(|part| text.find(part)) {
            let around = text.floor_char_boundary(at.saturating_sub(99));
            panic!("{name} has: {}", &text[around..text.ceil_char_boundary(at + 99)]);
        }
    }
    texts
}

#[test]
#[ignore = "needs python3"]
fn three_secrets_show_in_no_output_result_page_or_record() {
    let folder = project(PASSWORD, TOKEN, "driver");
    let test = run_test(&folder, "-v --junit junit.xml");
    assert_says(&test, 100, &["error: ${env.PASSWORD} is refused for ${env.TOKEN}"]);
    let mut outputs = vec![test];
    let commands = [
        (format!("replay {FAILURE} --calls --trace calls.jsonl"), 100, "replayed exactly"),
        (format!("explain {FAILURE} -v"), 100, "${env.TOKEN}"),
        (format!("export {FAILURE} --to traffic"), 0, "level info on port 8080 debug 1"),
        (
            format!("inspect {FAILURE} --host web -- sh -c 'env; cat /run/secrets/key'"),
            0,
            "TOKEN=***",
        ),
        (
            "sweep out/scenario.json --trust --seeds 1 --campaign 1 --out sweep".to_owned(),
            100,
            "FAIL",
        ),
    ];
    for (command, code, text) in commands {
        outputs.push(folder.run(&command));
        assert_says(outputs.last().unwrap(), code, &[text]);
    }
    let texts = assert_no_secret(&folder, &outputs);
    for (file, text) in [
        ("out/failures/app-0.html", "POST /login?p=***"),
        ("out/results.jsonl", "${env.TOKEN}"),
        ("junit.xml", "${env.TOKEN}"),
        ("calls.jsonl", "calls sendto"),
        ("seedbed-regressions/", "${env.TOKEN}"),
    ] {
        let has_it =
            |(name, content): &(String, String)| name.starts_with(file) && content.contains(text);
        assert!(texts.iter().any(has_it), "{file} lacks `{text}`");
    }
}

#[test]
#[ignore = "needs python3"]
fn a_setup_a_health_check_an_assertion_and_a_crash_show_no_secret() {
    for (end, code, text) in [
        ("setup", 5, "error: ${env.PASSWORD} is refused"),
        ("check", 5, "error: ${env.PASSWORD} is refused"),
        ("assertion", 100, "assertion failed: ${env.PASSWORD} logs in"),
        ("child", 100, "`worker-${env.TOKEN}`"),
    ] {
        let folder = project(PASSWORD, TOKEN, end);
        let output = run_test(&folder, "-v");
        assert_says(&output, code, &[text]);
        assert_no_secret(&folder, &[output]);
    }
}

#[test]
#[ignore = "needs python3"]
fn the_name_of_a_lost_file_has_no_secret() {
    let folder = project(PASSWORD, TOKEN, "driver");
    let dry_run = folder.run("test --root host --trust --store-env END --dry-run");
    let mut scenario: Value = serde_json::from_str(&dry_run.stdout).unwrap();
    scenario["faults"] = json!([{ "crash": { "at": "500ms", "select": "web", "for": "100ms" } }]);
    folder.write("crash.json", scenario.to_string());
    let log = folder.run("export crash.json --trust --to log");
    assert_says(&log, 0, &["tmp/${env.TOKEN}"]);
    assert_no_secret(&folder, &[dry_run, log]);
}

#[test]
#[ignore = "needs python3"]
fn a_signature_does_not_depend_on_the_values() {
    for end in ["driver", "assertion"] {
        let signatures =
            [(PASSWORD, TOKEN), ("secret", "two plain words")].map(|(password, token)| {
                let folder = project(password, token, end);
                assert_says(&run_test(&folder, ""), 100, &["${env.PASSWORD}"]);
                let failure = fs::read(folder.path("out/failures/app-0.json")).unwrap();
                serde_json::from_slice::<Value>(&failure).unwrap()["signature"]
                    .as_str()
                    .unwrap()
                    .to_owned()
            });
        assert_eq!(signatures[0], signatures[1]);
    }
}

#[test]
#[ignore = "needs python3"]
fn a_history_has_no_secret_and_its_check_sees_the_real_values() {
    let client = r#"
import json, sys
for line in sys.stdin:
    number = json.loads(line)["msg_id"]
    print(json.dumps({"type": "generate_ok", "in_reply_to": number, "id": sys.argv[1]}))
    sys.stdout.flush()"#;
    let folder = folder_with(
        "
name: app
x-seedbed: {workload: unique-ids}
services:
  db:
    command: sleep infinity
    x-seedbed: {client: {program: [./client, $TOKEN]}}",
    );
    write_program(&folder, "client", &format!("#!{PYTHON} -S{client}"));
    folder.write(".env", format!("TOKEN={TOKEN}"));
    let test = folder.run(&format!("{TEST} --trust"));
    assert_says(&test, 100, &["unique-ids"]);
    let run = folder.run(&format!("run {FAILURE} --history history.jsonl"));
    assert_no_secret(&folder, &[test, run]);
    assert!(fs::read_to_string(folder.path("history.jsonl")).unwrap().contains("${env.TOKEN}"));
}

#[test]
fn an_error_about_a_compose_file_quotes_no_imported_value() {
    for (setting, code, text) in [
        ("image: a, restart: $TOKEN", 3, "unknown value `${env.TOKEN}`"),
        ("image: a, env_file: $TOKEN", 3, "${env.TOKEN}: no such file"),
        ("image: 'shop:$TOKEN'", 3, "docker pull 'shop:${env.TOKEN}'"),
    ] {
        let folder = TestDir::new();
        folder.write("compose.yaml", format!("services: {{a: {{{setting}}}}}"));
        folder.write(".env", format!("TOKEN={TOKEN}"));
        let output = folder.run("test");
        assert_says(&output, code, &[text]);
        assert_no_secret(&folder, &[output]);
    }
}
