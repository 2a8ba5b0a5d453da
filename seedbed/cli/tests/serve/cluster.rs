//! Real processes of `seedbed serve` on loopback, and a small client for them.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::process::{Child, Command};
use std::sync::atomic::{AtomicU16, Ordering};
use std::thread::sleep;
use std::time::Duration;

use serde_json::Value;

use crate::command::TestDir;

/// The first of three free ports. They lie below those that the kernel gives to connections.
pub fn free_ports() -> u16 {
    static TAKEN: AtomicU16 = AtomicU16::new(0);
    let base = 10_000 + (std::process::id() % 200) as u16 * 100;
    loop {
        let first = base + TAKEN.fetch_add(3, Ordering::Relaxed);
        if (first..first + 3).all(|port| TcpListener::bind(("127.0.0.1", port)).is_ok()) {
            return first;
        }
    }
}

#[track_caller]
pub fn eventually(mut condition: impl FnMut() -> bool) {
    for _ in 0..3_000 {
        if condition() {
            return;
        }
        sleep(Duration::from_millis(20));
    }
    panic!("the condition never held");
}

/// Sends bytes, and returns all that arrives until the host closes the connection.
pub fn exchange(port: u16, bytes: &[u8]) -> io::Result<String> {
    let mut stream = TcpStream::connect(("127.0.0.1", port))?;
    stream.write_all(bytes)?;
    stream.shutdown(Shutdown::Write)?;
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer)?;
    Ok(String::from_utf8_lossy(&answer).into_owned())
}

/// The status and the result of an operation.
pub fn post(port: u16, op: &Value) -> io::Result<(u16, Value)> {
    let length = op.to_string().len();
    let request = format!("POST /op HTTP/1.0\r\nContent-Length: {length}\r\n\r\n{op}");
    let answer = exchange(port, request.as_bytes())?;
    let (head, body) = answer.split_once("\r\n\r\n").ok_or(io::ErrorKind::UnexpectedEof)?;
    let status = head.split(' ').nth(1).unwrap().parse().unwrap();
    Ok((status, serde_json::from_str::<Value>(body)?["result"].take()))
}

/// Repeats an operation until it succeeds.
#[track_caller]
pub fn ask(port: u16, op: Value) -> Value {
    let mut answer = (0, Value::Null);
    eventually(|| {
        answer = post(port, &op).unwrap_or_default();
        answer.0 == 200
    });
    answer.1
}

/// A process that gets `kill -9` when it is dropped.
pub struct Process(Child);

impl Process {
    /// Its output is added to the file `log`.
    pub fn start(folder: &TestDir, program: &str, line: &str) -> Process {
        let log = File::options().create(true).append(true).open(folder.path("log")).unwrap();
        let mut command = Command::new(program);
        command.args(line.split_whitespace()).current_dir(folder.path(""));
        command.stdout(log.try_clone().unwrap()).stderr(log);
        // A new copy of a program is busy while another thread's fork has its descriptor.
        let mut child = None;
        eventually(|| {
            child = command.spawn().ok();
            child.is_some()
        });
        Process(child.unwrap())
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

pub const SEEDBED: &str = env!("CARGO_BIN_EXE_seedbed");

/// Three hosts, which count from 1.
pub struct Cluster {
    pub processes: BTreeMap<u16, Process>,
    pub folder: TestDir,
    first_port: u16,
    protocol: &'static str,
}

impl Cluster {
    pub fn start(protocol: &'static str) -> Cluster {
        let (folder, first_port) = (TestDir::new(), free_ports());
        let mut cluster = Cluster { processes: BTreeMap::new(), folder, first_port, protocol };
        for host in 1..=3 {
            cluster.start_host(host, "--new");
        }
        cluster
    }

    pub fn port(&self, host: u16) -> u16 {
        self.first_port + host - 1
    }

    pub fn command(&self, host: u16) -> String {
        let addresses = [1, 2, 3].map(|host| format!("127.0.0.1:{}", self.port(host))).join(",");
        format!("serve {} --host n{host} --data d{host} --addresses {addresses}", self.protocol)
    }

    pub fn start_host(&mut self, host: u16, flags: &str) {
        let line = format!("{} {flags}", self.command(host));
        self.processes.insert(host, Process::start(&self.folder, SEEDBED, &line));
        eventually(|| exchange(self.port(host), b"").is_ok());
    }

    #[track_caller]
    pub fn await_line(&self, text: &str) {
        eventually(|| fs::read_to_string(self.folder.path("log")).unwrap().contains(text));
    }
}
