//! Tests the access rules of the server of `seedbed play`.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};

use serde_json::{Value, json};

use crate::command::TestDir;

const JSON: &str = "Content-Type: application/json";

struct Server {
    child: Child,
    /// Such as `127.0.0.1:7333`.
    address: String,
}

impl Server {
    fn start(folder: &TestDir, arguments: &[&str]) -> Server {
        let mut command = Command::new(env!("CARGO_BIN_EXE_seedbed"));
        command.args(["play", "--port", "0", "--no-open"]).args(arguments);
        let child = command.current_dir(folder.path("")).stdout(Stdio::piped()).spawn().unwrap();
        let mut server = Server { child, address: String::new() };
        let line = BufReader::new(server.child.stdout.take().unwrap()).lines().next();
        server.address = line.unwrap().unwrap().split('/').nth(2).unwrap().to_owned();
        server
    }

    /// Returns the status and the body.
    fn send(&self, start: &str, headers: &[&str], body: &str) -> (u16, String) {
        let mut stream = TcpStream::connect(&self.address).unwrap();
        let (headers, length) = (headers.join("\r\n"), body.len());
        let head = format!("{start} HTTP/1.0\r\n{headers}\r\nContent-Length: {length}");
        // The server may refuse a large body, and reset the connection, before all of it is sent.
        // Its reply can still be read.
        let _ = stream.write_all(format!("{head}\r\n\r\n{body}").as_bytes());
        let mut reply = String::new();
        let _ = stream.read_to_string(&mut reply);
        let (head, body) = reply.split_once("\r\n\r\n").unwrap();
        assert!(head.contains("frame-ancestors 'none'") && !head.contains("Access-Control"));
        (head.split(' ').nth(1).unwrap().parse().unwrap(), body.to_owned())
    }

    fn play(&self, request: Value) -> Value {
        let body = json!({ "play": request }).to_string();
        serde_json::from_str(&self.send("POST /answer", &["Host: localhost", JSON], &body).1)
            .unwrap()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }
}

fn hosted_scenario(program: &str) -> Value {
    json!({
        "format_version": 2, "name": "hosted", "protocol": "maelstrom",
        "nodes": { "node": 1, "services": 1 },
        "params": { "command": [program] }, "end": { "heal_at": "1s", "settle": "60s" },
    })
}

#[test]
fn only_the_own_page_gets_answers() {
    let folder = TestDir::new();
    folder.write("secret.txt", "secret");
    let server = Server::start(&folder, &[]);
    // The server must outlive a body that no memory can hold.
    let head = format!("POST / HTTP/1.1\r\nContent-Length: {}\r\n\r\n", 1_u64 << 60);
    TcpStream::connect(&server.address).unwrap().write_all(head.as_bytes()).unwrap();
    let host = "Host: localhost:1";
    for (start, headers, expected) in [
        ("GET /", &[host][..], 200),
        ("POST /answer", &[host, JSON, "Origin: http://localhost:1"], 200),
        ("POST /answer", &[host, JSON, "Origin: http://localhost:2"], 403),
        ("POST /answer", &[host, JSON, "Origin: null"], 403),
        ("POST /answer", &[host, "Content-Type: text/plain"], 415),
        ("POST /answer", &["Host: example.org", JSON, "Origin: http://example.org"], 403),
        ("GET /", &["Host: localhost.example.org"], 403),
        ("GET /", &[JSON], 403),
        ("OPTIONS /answer", &[host], 405),
        ("GET /secret.txt", &[host], 404),
        ("GET /../Cargo.toml", &[host], 404),
    ] {
        assert_eq!(server.send(start, headers, "{}").0, expected, "{start} {headers:?}");
    }
    assert_eq!(server.send("POST /answer", &[host, JSON], &" ".repeat(2 << 20)).0, 413);
    if cfg!(target_os = "linux") {
        // A server on all interfaces would also answer at this address.
        assert!(TcpStream::connect(server.address.replace("127.0.0.1", "127.0.0.2")).is_err());
    }
}

#[test]
fn the_page_gets_only_the_named_inputs_and_no_program() {
    let folder = TestDir::new();
    let scenario = json!({
        "format_version": 2, "name": "words", "protocol": "mapreduce",
        "nodes": { "coordinator": 1, "worker": 2 }, "inputs": [{ "files": "words.txt" }],
        "workloads": [{ "job": { "run": "wc" } }], "end": { "heal_at": "5s", "settle": "200s" },
    });
    folder.write("words.json", scenario.to_string());
    folder.write("words.txt", "one two two");
    folder.write("secret.txt", "secret");
    let server = Server::start(&folder, &["words.json", "--allow-read", ".", "--allow-run", "cat"]);
    assert_eq!(server.play(json!({ "open": "start" }))["verdict"], "pass");
    let other_file = json!({ "set": { "path": "inputs[0].files", "value": "secret.txt" } });
    for (request, expected) in [
        (json!({ "open": "start", "edit": other_file }), "no regular file"),
        (json!({ "open": { "scenario": "../words.json" } }), "unknown scenario"),
        (json!({ "open": { "file": hosted_scenario("cat").to_string() } }), "hosted program"),
    ] {
        let error = server.play(request)["error"].to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn a_failure_opens_and_the_downloaded_file_repeats_the_run() {
    let folder = TestDir::new();
    assert_eq!(folder.run("run raft/bugs/commit-by-half").code, 100);
    let files = std::fs::read_dir(folder.path("failures")).unwrap();
    let path = files.last().unwrap().unwrap().path().with_extension("json");
    let failure: Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
    let server = Server::start(&folder, &[path.to_str().unwrap()]);
    assert_eq!(server.play(json!({ "open": "start" }))["digest"], failure["digest"]);

    let seeded = server.play(json!({ "open": { "protocol": "raft" }, "edit": { "seed": "7" } }));
    let click = json!({ "at_ns": 1_234_567_891, "action": { "crash": { "select": "leader" } } });
    let answer =
        server.play(json!({ "open": { "link": seeded["link"] }, "edit": { "click": click } }));
    folder.write("saved.json", answer["file"].as_str().unwrap());
    let output = folder.run("run saved.json --format json");
    assert!(output.stdout.contains(answer["digest"].as_str().unwrap()), "{output:?}");
}

#[test]
fn the_server_outlives_a_run_that_takes_too_long() {
    let folder = TestDir::new();
    let server = Server::start(&folder, &["--run-timeout", "1ns"]);
    let endless = json!({ "set": { "path": "end.heal_at", "value": "100h" } });
    for _ in 0..2 {
        let answer = server.play(json!({ "open": "start", "edit": endless }));
        assert!(answer["error"].to_string().contains("--run-timeout"));
    }
}

#[test]
#[ignore = "needs Linux with user namespaces"]
fn a_hosted_program_is_only_shown() {
    let folder = TestDir::new();
    folder.write("hosted.json", hosted_scenario("false").to_string());
    assert_eq!(folder.run("play hosted.json --no-open").code, 2);
    let server = Server::start(&folder, &["hosted.json", "--allow-run", "false"]);
    let answer = server.play(json!({ "open": "start" }));
    assert!(answer["read_only"].is_string() && !answer["run"].is_null());
    assert!(server.play(json!({ "open": "start", "edit": { "seed": 1 } }))["error"].is_string());
}
