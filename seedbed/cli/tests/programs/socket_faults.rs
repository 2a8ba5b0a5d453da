//! The name server, and the faults of lookups, connections, addresses and ports.

use std::fs;

use seedbed_scenarios::format::{Area, FaultSpec};
use serde_json::{Value, json};

use crate::command::{CommandOutput, TestDir};
use crate::programs::{PYTHON, assert_says, ready_folder, script_scenario, write_program};

/// All hosts listen on two ports. After the start, only `n1` goes on.
const PRELUDE: &str = r#"
from _socket import *
from time import monotonic, sleep
def connect(host, port=80):
    end = socket()
    end.settimeout(0.2)
    end.connect((host, port))
    return end
listeners = [socket(), socket()]
for port, listener in enumerate(listeners, 80):
    listener.setsockopt(SOL_SOCKET, SO_REUSEADDR, 1)
    listener.bind(("", port))
    listener.listen(128)
sleep(0.5 if gethostname() == "n1" else 1000)
"#;
/// Keeps a connection to `n2`, and uses that host again at 3 s. It tolerates no fault.
const FRAGILE: &str = r#"
cached = gethostbyname("n2")
kept = connect(cached)
sleep(2.5)
start = monotonic()
assert gethostbyname("n2") == cached, "another address"
assert monotonic() - start < 0.04, "a slow lookup"
kept.send(b"x")
connect(cached, 80), connect(cached, 81)
"#;

fn folder_with(client: &str, faults: Value) -> TestDir {
    let folder = ready_folder();
    write_program(&folder, "node", &format!("#!{PYTHON} -S{PRELUDE}{client}\nsleep(1000)"));
    let mut scenario = script_scenario(json!(["./node"]));
    scenario["nodes"] = json!(2);
    scenario["params"]["process"] = json!({ "stall_max": "0s" });
    scenario["faults"] = faults;
    scenario["end"]["heal_at"] = json!("8s");
    folder.write("s.json", scenario.to_string());
    folder
}

fn run(client: &str, faults: Value) -> CommandOutput {
    folder_with(client, faults).run("run s.json --seed 1 --allow-run ./node")
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn the_name_server_knows_names_aliases_roles_and_addresses() {
    let client = r#"
def find(name, family=0):
    try: return sorted({entry[4][0] for entry in getaddrinfo(name, 80, family)})
    except gaierror as error: return error.errno
assert find("n2") == find("DB_1") == find("db_1.") == ["10.0.0.2"]
assert find("store.example") == ["10.0.0.2", "10.0.0.3"]
assert find("node") == ["10.0.0.1", "10.0.0.2", "10.0.0.3"]
assert find("n4") == find("example.com") == EAI_NONAME
assert find("n2", AF_INET6) == EAI_NODATA
assert gethostbyaddr("10.0.0.3")[0] == "db-2"
print("BAD: all is found", flush=True)"#;
    let names = json!(["n1", ["db_1", "store.example"], ["db-2", "store.example"]]);
    let line =
        format!("run s.json --seed 1 --allow-run ./node --set nodes=3 --set 'names={names}'");
    assert_says(&folder_with(client, json!([])).run(&line), 100, &["all is found"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn each_example_of_the_reference_takes_effect_or_has_nothing_to_check() {
    assert_says(&run(FRAGILE, json!([])), 0, &[]);
    let mut symptoms = ["Temporary failure", "a slow lookup", "ConnectionResetError"].into_iter();
    for (_, manual) in FaultSpec::MANUALS.iter().filter(|(_, manual)| manual.area == Area::Sockets)
    {
        let fault: Value = serde_json::from_str(manual.example).unwrap();
        assert_says(&run(FRAGILE, json!([fault])), 100, &[symptoms.next().unwrap()]);
        assert_says(&run("", json!([fault])), 5, &["never took effect"]);
    }
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_cached_address_fails_after_a_restart_and_a_new_lookup_passes() {
    let restart = json!({ "restart": { "at": "2s", "select": "n2", "address": "new" } });
    let faults = json!([{ "crash": { "at": "1s", "select": "n2" } }, restart]);
    let client = |target| format!("cached = gethostbyname('n2'); sleep(3); connect({target})");
    assert_says(&run(&client("cached"), faults.clone()), 100, &["timed out"]);
    assert_says(&run(&client("'n2'"), faults), 0, &[]);
    assert_says(&run("", json!([restart])), 5, &["never took effect"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn a_delay_affects_only_its_port() {
    let delay = |port| json!([{ "delay": { "at": "0s", "by": "1s", "ports": [port] } }]);
    assert_says(&run("connect('n2')", delay(80)), 100, &["timed out"]);
    assert_says(&run("connect('n2')", delay(81)), 5, &["never took effect"]);
    let datagram = "socket(AF_INET, SOCK_DGRAM).sendto(b'x', ('n2', 81))";
    assert_says(&run(datagram, delay(81)), 0, &[]);
    assert_says(&run("", delay(0)), 3, &["ports", "65535"]);
}

#[test]
#[ignore = "needs python3 and user namespaces"]
fn each_random_fault_shrinks_to_an_explicit_one() {
    let cases = [
        ("dns_errors", "n1", "2s", "dns_errors"),
        ("dns_slow", "n1", "2s", "dns_slow"),
        ("reset", "n2", "2s", "reset"),
        ("new_address", "n2", "100ms", "address"),
        ("port_partition", "n2", "2s", "ports"),
    ];
    for (kind, host, lasts, key) in cases {
        let random = json!({
            "from": "2s", "until": "2100ms", "kinds": [kind], "select": host,
            "times": [1, 1], "for": [lasts, lasts],
        });
        let folder = folder_with(FRAGILE, json!([{ "random": random }]));
        assert_says(
            &folder.run("shrink s.json --seed 1 --allow-run ./node --out small.json"),
            0,
            &[],
        );
        let small = fs::read_to_string(folder.path("small.json")).unwrap();
        assert!(small.contains(&format!("\"{key}\":")) && !small.contains("\"random\""), "{small}");
    }
}
