//! Further commands run beside the program.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::unix::net::{UnixListener, UnixStream};
use std::time::Duration;
use std::{env, fs, thread};

use seedbed_process::{CommandEnd, ExitReason};

use crate::guest::guest;
use crate::host::{Cluster, Run, say};

fn idle() {
    thread::sleep(Duration::from_secs(10));
}

fn shell(script: &str) -> Vec<String> {
    ["sh", "-c", script].map(str::to_owned).into()
}

fn exit(code: i32) -> CommandEnd {
    CommandEnd::Exit(ExitReason::Code(code))
}

fn run_with(mut cluster: Cluster, commands: &[Vec<String>]) -> Run {
    cluster.commands = commands.to_vec();
    cluster.run(0)
}

fn ends(run: &Run) -> Vec<CommandEnd> {
    run.host().commands.values().map(|command| command.end.clone().unwrap()).collect()
}

fn outputs(run: &Run) -> Vec<String> {
    run.host().commands.values().map(|command| command.lines.join("|")).collect()
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn each_command_has_its_own_output_and_end() {
    let mut cluster = guest(idle);
    cluster.spec.environment.insert("COLOUR".to_owned(), "red".to_owned());
    let scripts = [
        "until [ -s note ]; do sleep 1; done; cat - note; pwd >/dev/stderr; printf rest; exit 3",
        "sleep 2; echo $COLOUR > note; (sleep 1; echo late) &",
        "kill -SEGV $$",
        "sleep 99",
    ];
    let [run, again] = [(); 2].map(|()| run_with(cluster.clone(), &scripts.map(shell)));
    let crash = CommandEnd::Exit(ExitReason::Signal("SIGSEGV".to_owned()));
    assert_eq!(ends(&run), [exit(3), exit(0), crash, CommandEnd::Killed]);
    assert_eq!(outputs(&run), ["red|/seedbed/data|rest", "", "", ""]);
    assert!(run.host().process.describe_log().contains("late"));
    assert!(run.sim.programs().footprint().files.keys().any(|name| name.ends_with("/sh")));
    assert_eq!(run.sim.digest(), again.sim.digest());
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_command_reaches_the_sockets_of_the_program() {
    let cluster = guest(|| {
        if env::args().any(|word| word == "client") {
            thread::sleep(Duration::from_secs(2));
            TcpStream::connect("localhost:80").unwrap().write_all(b"tcp ").unwrap();
            return UnixStream::connect("/tmp/socket").unwrap().write_all(b"unix").unwrap();
        }
        let tcp = TcpListener::bind("0.0.0.0:80").unwrap();
        let unix = UnixListener::bind("/tmp/socket").unwrap();
        let mut text = String::new();
        tcp.accept().unwrap().0.read_to_string(&mut text).unwrap();
        unix.accept().unwrap().0.read_to_string(&mut text).unwrap();
        say(text);
    });
    let client = [cluster.spec.command.clone(), vec!["client".to_owned()]].concat();
    assert_eq!(run_with(cluster, &[client]).lines(), ["tcp unix"]);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_kill_reaches_all_descendants_and_no_other_command() {
    let cluster = guest(|| {
        idle();
        say(format!("{:?}", ["killed", "spared"].map(|name| fs::exists(name).unwrap())));
    });
    let scripts = [
        "(setsid sh -c 'sleep 5; touch killed' &); sleep 2; echo kill me; sleep 3; touch killed",
        "sleep 5; touch spared",
    ];
    let run = run_with(cluster, &scripts.map(shell));
    assert_eq!(ends(&run), [CommandEnd::Killed, exit(0)]);
    assert_eq!(run.lines(), ["[false, true]"]);
}

#[test]
#[ignore = "needs user namespaces: see `seedbed doctor`"]
fn a_command_that_cannot_start_says_why() {
    let commands = ["no-such-program", "./missing", "/dev/null"].map(|name| vec![name.to_owned()]);
    let run = run_with(guest(idle), &commands);
    let reasons = ["Its PATH is", "`./missing` does not exist", "not an executable file"];
    for (index, reason) in reasons.into_iter().enumerate() {
        let end = &ends(&run)[index];
        assert!(matches!(end, CommandEnd::NotStarted(text) if text.contains(reason)), "{end:?}");
    }
    assert_eq!(run.host().exit, Some(ExitReason::Code(0)));
}
