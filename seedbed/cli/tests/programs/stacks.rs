//! The parts of a container that common images rely on, and `test -- COMMAND`.

use super::*;
use crate::programs::compose::{TEST, folder_with};

/// A project whose only service is a driver with this script.
fn script_in(keys: &str, script: &str) -> TestDir {
    let folder = folder_with(&format!(
        "x-seedbed: {{faults: {{kinds: []}}}}
services:
  a: {{command: bash -ex /a.sh, volumes: [./a.sh:/a.sh:ro], x-seedbed: {{driver: true}}, {keys}}}"
    ));
    folder.write("a.sh", script.replace("python3", PYTHON));
    folder
}

fn assert_test(folder: &TestDir, code: i32, words: &[&str]) {
    assert_says(&folder.run(&format!("{TEST} --trust")), code, words);
}

#[test]
#[ignore = "needs python3"]
fn process_one_ignores_unhandled_signals_and_adopts_orphans() {
    let script = r#"
        [ $$ = 1 ] && [ ! -e /proc/2 ] || exit 1
        sh -c 'kill -TERM 1; kill -KILL 1'
        orphan=$(sh -c 'sleep 99 >/dev/null & echo $!')
        grep -q 'PPid:.1$' /proc/$orphan/status
        kill -TERM -1; sleep 1; [ ! -e /proc/$orphan ]
        [ /proc/[0-9]* = /proc/1 ]; cat
        mkfifo p; cat p & sleep 1; mv p q; mkfifo p; echo a >q; wait $!
        ln -s /run/log /dev/log; [ -c /dev/tty ]; [ -e /.dockerenv ]
        trap 'exit 7' TERM; kill 1; sleep 9"#;
    assert_test(&script_in("", script), 100, &["exited with code 7"]);
}

#[test]
#[ignore = "needs python3"]
fn process_one_still_dies_of_a_crash() {
    for (code, signal) in [("ctypes.string_at(8)", "SIGSEGV"), ("os.abort()", "SIGABRT")] {
        let script = format!("exec python3 -Sc 'import ctypes, os; {code}'");
        assert_test(&script_in("", &script), 100, &[signal]);
    }
}

#[test]
#[ignore = "needs python3"]
fn an_init_forwards_signals_and_has_the_log() {
    let script = "[ $PPID = 1 ]; exec >/f; cat /proc/1/comm >/proc/1/fd/1; kill 1; sleep 9";
    assert_test(&script_in("init: true", script), 100, &["SIGTERM", "docker-init"]);
}

#[test]
#[ignore = "needs python3"]
fn proc_shows_the_sockets_and_the_limits() {
    let script = r#"
        python3 -Sc "import socket, time; s = socket.create_server(('', 80)); time.sleep(9)" &
        sleep 1; grep -q ' 00000000:0050 00000000:0000 0A' /proc/net/tcp
        grep -q 'Max open files  *4096' /proc/self/limits
        [ $(cat /proc/sys/kernel/random/uuid) != $(cat /proc/sys/kernel/random/uuid) ]"#;
    assert_test(&script_in("", script), 0, &[]);
}

#[test]
#[ignore = "needs python3"]
fn a_missing_option_is_named_and_can_become_an_error() {
    let script = r#"python3 -Sc "from socket import *
socket().setsockopt(SOL_SOCKET, SO_RCVLOWAT, 9)" 2>&1 | grep 'Protocol not available'"#;
    let (folder, choice) = (script_in("", script), "params.process.errors.setsockopt=ENOPROTOOPT");
    assert_test(&folder, 5, &["SO_RCVLOWAT", choice]);
    let output = folder.run(&format!("{TEST} --trust --set {choice}"));
    assert_says(&output, 0, &["with ENOPROTOOPT wherever `setsockopt`"]);

    let needs_it = script_in("", &format!("{script}; sleep 3; false"));
    let output = needs_it.run(&format!("{TEST} --trust --set {choice}"));
    assert_says(&output, 5, &["may need a refused call"]);
}

#[test]
#[ignore = "needs python3"]
fn any_command_runs_in_virtual_time_on_a_copy_of_the_folder() {
    let folder = ready_folder();
    folder.write("flaky.sh", "sleep 600; : >made; [ $((SRANDOM % 2)) = 0 ]");
    assert_says(&folder.run("test --seeds 12 -- bash flaky.sh"), 100, &["seedbed explain"]);
    assert!(!folder.path("made").exists());
    assert_says(&folder.run("test --seeds 2 -- sleep 600"), 0, &[]);
    let busy = "test --seeds 1 --set params.process.call_limit=5000 -- cp /dev/zero /dev/null";
    assert_says(&folder.run(busy), 5, &["5000 system calls"]);
}

#[test]
#[ignore = "needs python3"]
fn a_tmpfs_has_its_size() {
    let script = "head -c 1M /dev/zero >/small/fits; head -c 2M /dev/zero >/small/large";
    assert_test(&script_in("tmpfs: '/small:size=2M'", script), 100, &["-c 2M", "No space left"]);
}

#[test]
#[ignore = "needs python3"]
fn the_report_names_a_lost_file_that_the_service_misses() {
    let folder = folder_with(
        "x-seedbed: {boot: fresh, faults: {kinds: [crash], lose: [strict]}}
services:
  a:
    command: sh -ec '[ -e /made ] || { >/made; sync; echo >/a.conf; }; cat /a.conf; sleep 999'
    x-seedbed: {job: false}",
    );
    assert_test(&folder, 100, &["lost the creation of root/a.conf"]);
}

#[test]
#[ignore = "needs python3"]
fn a_unix_datagram_has_the_simulated_user_and_time() {
    let folder = ready_folder();
    let script = "import os, struct, time
from socket import *
near, far = socketpair(AF_UNIX, SOCK_DGRAM)
SO_TIMESTAMP = 29
for option in SO_PASSCRED, SO_TIMESTAMP: far.setsockopt(SOL_SOCKET, option, 1)
os.setgid(8); os.setuid(7); near.send(b'x')
stamp, sender = (data for _, _, data in far.recvmsg(1, 200)[1])
assert struct.unpack('iii', sender) == (os.getpid(), 7, 8)
assert abs(struct.unpack('qq', stamp)[0] - time.time()) < 2";
    folder.write("check.py", script);
    assert_says(&folder.run(&format!("test --seeds 1 -- {PYTHON} check.py")), 0, &[]);
}

#[test]
#[ignore = "needs python3"]
fn a_mutex_with_priority_inheritance_excludes_and_survives_its_owner() {
    let folder = ready_folder();
    let script = "import ctypes, errno, signal, threading, time
c = ctypes.CDLL(None)
kind, mutex = ctypes.create_string_buffer(8), ctypes.create_string_buffer(64)
c.pthread_mutexattr_setprotocol(kind, 1); c.pthread_mutexattr_setrobust(kind, 1)
assert c.pthread_mutex_init(mutex, kind) == 0
def hold(release): c.pthread_mutex_lock(mutex); time.sleep(3); release(mutex)
signal.signal(signal.SIGALRM, lambda *_: None)
for release, result in (c.pthread_mutex_unlock, 0), (id, errno.EOWNERDEAD):
    start = time.time()
    threading.Thread(target=hold, args=[release]).start(); time.sleep(1); signal.alarm(1)
    assert c.pthread_mutex_lock(mutex) == result and time.time() - start >= 3
    c.pthread_mutex_unlock(mutex)";
    folder.write("check.py", script);
    assert_says(&folder.run(&format!("test --seeds 3 -- {PYTHON} check.py")), 0, &[]);
}
