//! The protocol `server`: start order, health, restarts, drivers and test commands.

use serde_json::{Value, json};

use crate::command::TestDir;
use crate::programs::{CommandOutput, PYTHON, assert_says, ready_folder, write_program};

const IDLE: &str = "exec sleep infinity";
const REPORT_SETUP: &str =
    r#"echo '{"antithesis_setup":{"status":"complete"}}' >>$ANTITHESIS_OUTPUT_DIR/sdk.jsonl"#;
const CONNECT: &str = "bash -c 'true </dev/tcp/web/80'";

fn listen() -> String {
    let script = "import _socket as s, time; a = s.socket(); a.bind(('', 80)); a.listen()";
    format!("exec {PYTHON} -S -c \"{script}; time.sleep(1e6)\"")
}

/// A service that runs a script, and has these further fields.
fn service(script: &str, mut fields: Value) -> Value {
    fields["command"] = json!(["sh", "-c", script]);
    fields["working_dir"] = json!("/state-of-test");
    fields
}

fn driver(script: &str) -> Value {
    service(script, json!({ "driver": true }))
}

fn health(script: &str) -> Value {
    json!({ "command": ["sh", "-c", script], "interval": "1s", "timeout": "2s" })
}

/// A script that acts differently after its first start.
fn first_then(first: &str, later: &str) -> String {
    format!("if [ -e booted ]; then {later}; else : >booted; sync; {first}; fi")
}

fn crash_of_web() -> Value {
    json!([{ "crash": { "at": "1s", "select": "web", "for": "100ms" } }])
}

fn scenario(services: Value, faults: Value) -> Value {
    let names = Vec::from_iter(services.as_object().unwrap().keys());
    json!({
        "format_version": 2, "name": "app", "protocol": "server",
        "nodes": names.len(), "names": names,
        "params": { "services": services, "startup": "20s", "recovery": "5s" },
        "faults_after": "setup-complete", "faults": faults,
        "end": { "heal_at": "3s", "heal_when": "drivers-done", "settle": "0s" },
    })
}

fn execute(folder: &TestDir, scenario: &Value, command: &str) -> CommandOutput {
    folder.write("app.json", scenario.to_string());
    folder.run(&format!("{command} app.json --allow-run sh"))
}

fn run(services: Value, faults: Value) -> CommandOutput {
    execute(&ready_folder(), &scenario(services, faults), "run")
}

fn run_calmly(services: Value) -> CommandOutput {
    run(services, json!([]))
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_driver_must_exit_with_zero_in_time() {
    let drive = |script| run_calmly(json!({ "test": driver(script) }));
    assert_says(&drive("sleep 400"), 0, &["PASS"]);
    assert_says(&drive("echo lost; exit 3"), 100, &["drivers-succeed", "code 3", "lost"]);
    let services = json!({ "test": driver("echo 500 Error; sleep 1; echo lost; exit 3") });
    let after_retry = execute(&ready_folder(), &scenario(services, json!([])), "run -v");
    assert_says(&after_retry, 100, &["code 3: lost"]);
    let log = &after_retry.stdout;
    assert!(log.find("| lost").unwrap() < log.find("* exited").unwrap());
    // An old error that comes out of a buffer at the exit is not the reason for that exit.
    assert_says(&drive("echo 500 Error; echo lost >&2; exit 3"), 100, &["code 3: lost"]);
    assert_says(&drive(IDLE), 100, &["drivers-finish", "driver_timeout"]);
    let retried =
        service(&first_then("exit 1", ":"), json!({ "driver": true, "restart": "always" }));
    assert_says(&run_calmly(json!({ "test": retried })), 100, &["drivers-succeed"]);
    assert_says(
        &run(json!({ "web": driver("sleep 2") }), crash_of_web()),
        5,
        &["ended the driver"],
    );
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_first_start_waits_for_its_dependencies() {
    let connect_after = |depends_on: Value| {
        let script = format!("sleep 1.5; {}", listen());
        run_calmly(json!({
            "web": service(&script, json!({ "healthcheck": health(CONNECT) })),
            "wait": service("sleep 4", json!({})),
            "job": service(CONNECT, json!({ "job": true, "depends_on": depends_on })),
        }))
    };
    assert_says(&connect_after(json!({ "web": "started" })), 100, &["jobs-succeed", "refused"]);
    assert_says(&connect_after(json!({ "web": "healthy" })), 0, &["PASS"]);
    assert_says(&connect_after(json!({ "wait": "completed" })), 0, &["PASS"]);
    assert_says(&connect_after(json!({ "wait": "healthy" })), 3, &["needs a `healthcheck`"]);
    assert_says(&connect_after(json!({ "job": "started" })), 3, &["cycle"]);
    assert_says(&connect_after(json!({ "wab": "started" })), 3, &["unknown service", "`web`"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_health_check_has_retries_a_start_period_and_a_timeout() {
    let start = |check: &str, start_period: &str| {
        let mut check = health(check);
        check["start_period"] = json!(start_period);
        run_calmly(json!({
            "web": service(&format!("sleep 6; : >up; {IDLE}"), json!({ "healthcheck": check })),
            "test": service(":", json!({ "driver": true, "depends_on": { "web": "healthy" } })),
        }))
    };
    assert_says(&start("cat up", "0s"), 5, &["unhealthy", "No such file"]);
    assert_says(&start("cat up", "8s"), 0, &["PASS"]);
    assert_says(&start("sleep 3", "0s"), 5, &["timed out after 2s"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn only_a_stated_limit_fails_a_slow_recovery() {
    let slow = first_then(&listen(), &format!("sleep 180; {}", listen()));
    let mut scenario = scenario(json!({ "web": service(&slow, json!({})) }), crash_of_web());
    assert_says(&execute(&ready_folder(), &scenario, "run"), 100, &["recovers", "within 5s"]);
    scenario["params"]["recovery"] = Value::Null;
    assert_says(&execute(&ready_folder(), &scenario, "run"), 0, &["PASS"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_named_recovery_needs_a_heal() {
    let mut scenario = json!({
        "protocol": "server", "nodes": 1, "workloads": [],
        "params": { "command": ["sh", "-c", format!("echo up; {IDLE}")], "log": { "ready": "up" } },
        "script": [{ "wait": "1s" }, { "crash": { "select": "n1" } }, { "wait": "1s" }],
    });
    assert_says(&execute(&ready_folder(), &scenario, "run"), 0, &["no final heal"]);
    scenario["checks"] = json!(["recovers"]);
    assert_says(&execute(&ready_folder(), &scenario, "run"), 5, &["no final heal"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn without_a_stated_limit_only_a_stuck_program_fails() {
    let drive = |script| run_calmly(json!({ "test": driver(script) }));
    assert_says(&drive("sleep 1000"), 5, &["slow or stuck", "state `driver_timeout`"]);
    assert_says(&drive(IDLE), 100, &["drivers-finish"]);

    let restart_with = |script: &str| {
        let web = service(&first_then(&listen(), script), json!({ "restart": "always" }));
        let mut scenario = scenario(json!({ "web": web }), crash_of_web());
        scenario["params"]["recovery"] = Value::Null;
        execute(&ready_folder(), &scenario, "run")
    };
    let awaits_lease = format!("for _ in $(seq 20); do sleep 60; done; {}", listen());
    assert_says(&restart_with(&awaits_lease), 5, &["slow or stuck", "state `recovery`"]);
    assert_says(&restart_with(IDLE), 100, &["recovers", "no longer listens"]);
    assert_says(&restart_with("exit 1"), 100, &["recovers", "keeps exiting"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_service_that_may_be_an_unfinished_test_is_unknown() {
    let late = |fields| service("sleep 400; exit 1", fields);
    let advice = ["may be a test", "`driver`", "`job: false`"];
    assert_says(&run_calmly(json!({ "a": late(json!({})) })), 5, &advice);
    assert_says(&run_calmly(json!({ "a": late(json!({ "driver": true })) })), 100, &["code 1"]);

    let worker = |fields| service("while sleep 60; do :; done", fields);
    for services in [
        json!({ "a": worker(json!({ "job": false })) }),
        json!({ "a": worker(json!({ "restart": "always" })) }),
        json!({ "a": worker(json!({})), "test": driver("sleep 1") }),
        json!({ "a": service(IDLE, json!({})) }),
    ] {
        assert_says(&run_calmly(services), 0, &["PASS"]);
    }
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_call_that_is_first_refused_after_a_fault_makes_a_failure_unknown() {
    let script = "import _socket as s; s.socket().setsockopt(s.SOL_SOCKET, s.SO_RCVLOWAT, 9)";
    let call = format!("{PYTHON} -S -c '{script}' 2>&1 | cat");
    let run_with = |first: &str, later: &str| {
        let web = service(&first_then(first, later), json!({}));
        let mut scenario = scenario(json!({ "web": web }), crash_of_web());
        scenario["params"]["process"] = json!({ "errors": { "setsockopt": "ENOPROTOOPT" } });
        execute(&ready_folder(), &scenario, "run")
    };
    let (survives, gives_up) = (format!("{call}; {}", listen()), format!("{call}; {IDLE}"));
    assert_says(&run_with(&listen(), &gives_up), 5, &["may need a refused call", "recovers"]);
    assert_says(&run_with(&listen(), &survives), 0, &["PASS"]);
    // The first boot has shown that the program can do without the call.
    assert_says(&run_with(&survives, &gives_up), 100, &["recovers"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn each_service_must_be_up_again_at_the_end() {
    let crash =
        |script: &str, fields| run(json!({ "web": service(script, fields) }), crash_of_web());
    assert_says(&crash(&listen(), json!({})), 0, &["PASS"]);
    let deaf = first_then(&listen(), IDLE);
    assert_says(&crash(&deaf, json!({})), 100, &["recovers", "no longer listens"]);
    let looping = first_then(IDLE, "sleep 4; exit 1");
    let fields = json!({ "restart": "always", "healthcheck": health(":") });
    assert_says(&crash(&looping, fields), 100, &["recovers", "keeps exiting"]);
    let always = || json!({ "restart": "always" });
    let slow_loop = first_then(IDLE, "sleep 30; exit 1");
    assert_says(&crash(&slow_loop, always()), 100, &["recovers", "keeps exiting"]);
    let beside_driver = |script: &str| {
        run_calmly(json!({ "web": service(script, always()), "test": driver("sleep 80") }))
    };
    assert_says(&beside_driver("sleep 60; exit 1"), 100, &["keeps exiting"]);
    assert_says(&beside_driver(&first_then("sleep 60; exit 1", IDLE)), 0, &["PASS"]);

    // This service never restarts, so only a fresh check can find its failure.
    let fields = json!({ "healthcheck": health("[ ! -e broken ]") });
    let web = service(&format!("sleep 5; : >broken; {IDLE}"), fields);
    assert_says(&run_calmly(json!({ "web": web })), 100, &["recovers", "health check exited"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn the_restart_policy_decides_the_verdict_on_an_exit() {
    let exit_twice = |end: &str, fields| {
        let script = format!("echo >>starts; [ $(wc -l <starts) = 3 ] && {IDLE}; {end}");
        run_calmly(json!({ "web": service(&script, fields) }))
    };
    let limited = |most: u32| json!({ "restart": "on-failure", "restarts_max": most });
    assert_says(&exit_twice("exit 1", json!({})), 100, &["keeps-running", "stays down"]);
    assert_says(&exit_twice("exit 1", limited(1)), 100, &["keeps-running"]);
    assert_says(&exit_twice("exit 1", limited(2)), 0, &["PASS"]);
    assert_says(&exit_twice("exit 0", json!({ "restart": "always" })), 0, &["PASS"]);
    let with_init = json!({ "restart": "always", "init": true });
    assert_says(&exit_twice("kill -SEGV $$", with_init), 100, &["no-crashes", "SIGSEGV"]);
    assert_says(&exit_twice("exit 0", json!({})), 5, &["all services have exited"]);

    let looping = service("sleep 1", json!({ "restart": "always" }));
    assert_says(&run_calmly(json!({ "web": looping })), 100, &["even without faults"]);
    let periodic = service("sleep 1", json!({ "restart": "always", "job": true }));
    assert_says(&run_calmly(json!({ "web": periodic })), 0, &["PASS"]);
    let gives_up = service(&first_then(IDLE, "exit 0"), json!({}));
    assert_says(&run(json!({ "web": gives_up }), crash_of_web()), 5, &["unclear-exit"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn an_exit_frees_the_ports_of_a_service() {
    let script = first_then(&format!("({}) & sleep 1; exit 1", listen()), &listen());
    let web = service(&script, json!({ "restart": "always", "restarts_max": 1 }));
    let test = driver(&format!("sleep 2; {CONNECT}"));
    assert_says(&run_calmly(json!({ "web": web, "test": test })), 0, &["PASS"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_crash_does_not_repeat_a_completed_job() {
    let job = service(&first_then("exit 0", "exit 1"), json!({}));
    assert_says(
        &run(json!({ "web": job, "test": driver("sleep 2") }), crash_of_web()),
        0,
        &["PASS"],
    );
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn faults_lie_between_the_setup_and_the_end_of_the_driver() {
    let folder = ready_folder();
    let drive = |script: String, command: &str| {
        let services = json!({ "web": service(&listen(), json!({})), "test": driver(&script) });
        let random = json!({ "from": "500ms", "until": "800ms", "select": "running",
            "kinds": ["crash"], "lose": ["nothing"], "times": [1, 1], "for": ["1s", "1s"] });
        let mut scenario = scenario(services, json!([{ "random": random }]));
        scenario["params"]["setup_wait"] = json!("1min");
        execute(&folder, &scenario, command)
    };
    let early = format!("set -e; sleep 1; {CONNECT}; {REPORT_SETUP}");
    assert_says(&drive(format!("{early}; sleep 1"), "run"), 0, &["PASS"]);
    assert_says(&drive(early.clone(), "run"), 5, &["UNKNOWN", "drivers-done ended the faults"]);
    let late = format!("{early}; sleep 1; {CONNECT}");
    assert_says(&drive(late, "run"), 100, &["drivers-succeed", "refused"]);
}

/// Runs one idle service with test commands, each of which is a path and a script.
fn run_commands(commands: &[(&str, &str)], faults: Value, flags: &str) -> CommandOutput {
    let folder = ready_folder();
    let mut paths = Vec::new();
    for (path, script) in commands {
        std::fs::create_dir_all(folder.path(path).parent().unwrap()).unwrap();
        write_program(&folder, path, &format!("#!/bin/sh -e\n{script}\n"));
        paths.push(format!("/tests/{path}"));
    }
    let consent = String::from_iter(paths.iter().map(|path| format!(" --allow-run {path}")));
    let mounts = json!([{ "target": "/tests", "bind": ".", "read_only": true }]);
    let web = service(IDLE, json!({ "mounts": mounts, "test_commands": paths }));
    execute(&folder, &scenario(json!({ "web": web }), faults), &format!("{flags}{consent}"))
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn test_commands_keep_their_order_and_their_template() {
    let commands = [
        ("a/first_one", "sleep 1; mkdir busy"),
        ("a/first_other", "mkdir busy"),
        ("a/parallel_driver_x", "[ ! -e alone ]; : >busy/$$; : >worked; sleep 0.5; rm busy/$$"),
        (
            "a/serial_driver_x",
            "mkdir alone; : >worked; [ -z \"$(ls busy)\" ]; sleep 0.5; rmdir alone",
        ),
        ("a/singleton_driver_x", "mkdir alone; sleep 1; mkdir worked; rmdir alone"),
        ("a/anytime_x", "[ -e busy ]"),
        ("a/finally_x", "[ -e worked ]; [ ! -e alone ]; rmdir busy"),
        ("b/parallel_driver_x", "[ ! -e busy ]; echo >>count; sleep 4; : >survived"),
        ("b/eventually_x", "[ $(wc -l <count) -gt 1 ]; sleep 5; [ ! -e survived ]"),
    ];
    assert_says(&run_commands(&commands, json!([]), "sweep --seeds 10"), 0, &["10 pass"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn each_kind_of_test_command_can_fail() {
    let kinds = "first parallel_driver serial_driver singleton_driver anytime eventually finally";
    for kind in kinds.split(' ') {
        let path = format!("a/{kind}_x");
        let output = run_commands(&[(&path, "echo wrong sum; exit 1")], json!([]), "run");
        assert_says(&output, 100, &["drivers-succeed", &path, "wrong sum"]);
    }
    let hanging = [("a/serial_driver_x", IDLE)];
    assert_says(&run_commands(&hanging, json!([]), "run"), 100, &["drivers-finish"]);
    let interrupted = [("a/singleton_driver_x", "sleep 2"), ("a/finally_x", "exit 1")];
    assert_says(&run_commands(&interrupted, crash_of_web(), "run"), 5, &["was killed"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn health_checks_and_test_commands_need_consent() {
    let fields = json!({ "healthcheck": { "command": ["true"] }, "test_commands": ["/a/first_x"] });
    let output = run_calmly(json!({ "web": service(IDLE, fields) }));
    assert_says(&output, 2, &["--allow-run true", "--allow-run /a/first_x"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_power_failure_loses_only_recent_writes() {
    let script = first_then(&format!("echo >new; {IDLE}"), &format!("[ -s new ] && {IDLE}"));
    let crash_at = |at: &str| {
        let crash = json!({ "at": at, "select": "web", "for": "100ms", "lose": "strict" });
        let services = json!({ "web": service(&script, json!({})) });
        let mut scenario = scenario(services, json!([{ "crash": crash }]));
        scenario["end"]["heal_at"] = json!("40s");
        execute(&ready_folder(), &scenario, "run")
    };
    assert_says(&crash_at("20s"), 100, &["keeps-running"]);
    assert_says(&crash_at("35s"), 0, &["PASS"]);
}
