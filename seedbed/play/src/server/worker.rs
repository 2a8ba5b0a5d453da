//! Runs the playground in a second process of this program.
//!
//! A student's handler may loop forever, and a link may ask for all memory. The server then ends
//! only that process. It gets the [`Launch`] and then each request as one line on stdin.

#![expect(clippy::disallowed_methods, reason = "these threads only read pipes, outside any run")]

use std::io::{self, BufRead, BufReader, Write};
use std::path::PathBuf;
use std::process::{self, Child, Command, Stdio};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::Duration;
use std::{env, thread};

use seedbed_scenarios::load::RegistryRunner;
use serde_json::Value;

use crate::{Launch, Playground, error_answer};

/// Tells an answer from the lines that a protocol prints.
const ANSWER_MARK: &str = "\u{1e}answer ";

/// Keeps a run that grows without end from taking all the memory of the machine.
#[cfg(target_os = "linux")]
fn limit_memory() {
    use nix::sys::resource::{Resource, setrlimit};

    let bytes = 4 << 30;
    // This fails only if the limit is already lower.
    let _ = setrlimit(Resource::RLIMIT_DATA, bytes, bytes);
}

/// The body of the worker process.
pub(crate) fn serve(runner: RegistryRunner) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    limit_memory();

    let (sender, lines) = mpsc::channel();
    thread::spawn(move || {
        for line in io::stdin().lines().map_while(Result::ok) {
            let _ = sender.send(line);
        }
        // The server is gone, so even a run that never ends must stop.
        process::exit(0);
    });
    let launch = serde_json::from_str(&lines.recv().map_err(io::Error::other)?)?;
    let playground = Playground::new(runner, launch);
    for request in lines {
        let answer = playground.answer(&request);
        writeln!(io::stdout(), "{ANSWER_MARK}{answer}")?;
    }
    Ok(())
}

/// Passes requests to a worker, and replaces a worker that has failed.
pub(crate) struct Supervisor {
    program: PathBuf,
    launch: String,
    timeout: Duration,
    idle: Option<Worker>,
}

struct Worker {
    child: Child,
    answers: Receiver<String>,
}

impl Supervisor {
    pub(crate) fn new(launch: &Launch, timeout: Duration) -> io::Result<Supervisor> {
        let (program, launch) = (env::current_exe()?, serde_json::to_string(launch)?);
        Ok(Supervisor { program, launch, timeout, idle: None })
    }

    pub(crate) fn answer(&mut self, request: &Value) -> String {
        self.ask(request).unwrap_or_else(|error| error_answer(&error.to_string()))
    }

    fn ask(&mut self, request: &Value) -> io::Result<String> {
        let mut worker = self.idle.take().map_or_else(|| self.start(), Ok)?;
        worker.send(&request.to_string())?;
        let answer = worker.answers.recv_timeout(self.timeout).map_err(|error| match error {
            RecvTimeoutError::Timeout => io::Error::other(format!(
                "the run took more than {:?}: look for an endless loop, or raise --run-timeout",
                self.timeout
            )),
            RecvTimeoutError::Disconnected => {
                io::Error::other("the run crashed or ran out of memory: see the terminal")
            }
        })?;
        self.idle = Some(worker);
        Ok(answer)
    }

    /// The worker gets neither `--allow-run` nor `--allow-read`.
    fn start(&self) -> io::Result<Worker> {
        let mut command = Command::new(&self.program);
        command.args(["play", "--worker"]).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.spawn()?;
        let output = BufReader::new(child.stdout.take().expect("stdout is piped"));
        let (sender, answers) = mpsc::channel();
        thread::spawn(move || {
            for line in output.lines().map_while(Result::ok) {
                match line.split_once(ANSWER_MARK) {
                    Some((_, answer)) => _ = sender.send(answer.to_owned()),
                    None => _ = writeln!(io::stdout(), "{line}"),
                }
            }
        });
        let mut worker = Worker { child, answers };
        worker.send(&self.launch)?;
        Ok(worker)
    }
}

impl Worker {
    fn send(&mut self, line: &str) -> io::Result<()> {
        writeln!(self.child.stdin.as_mut().expect("stdin is piped"), "{line}")
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        // The process may have ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
