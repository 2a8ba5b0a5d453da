//! Assertions in the format of Antithesis' SDKs, from shell scripts.
//! `examples/real/servers/antithesis` uses a real SDK.

use std::fs;

use serde_json::{Value, json};

use crate::programs::{CommandOutput, TestDir, assert_says, ready_folder, script_scenario};

/// `line` and `say` take the type, the condition and the id, and perhaps `must_hit` and `hit`.
const FUNCTIONS: &str = r#"
out=$ANTITHESIS_SDK_LOCAL_OUTPUT
line() {
    printf '{"antithesis_assert":{"assert_type":"%s","condition":%s,"id":"%s",' "$1" "$2" "$3"
    printf '"must_hit":%s,"hit":%s,"details":{"cart":7},' "${4:-true}" "${5:-true}"
    printf '"location":{"file":"app.sh","begin_line":3,"function":"pay"}}}\n'
}
say() { line "$@" >>"$ANTITHESIS_OUTPUT_DIR/sdk.jsonl"; }
coin() { if [ "$(od -An -N1 -tu1 /dev/urandom)" -lt 128 ]; then echo true; else echo false; fi; }
"#;

fn folder_with(script: &str) -> TestDir {
    let folder = ready_folder();
    folder.write("app.sh", format!("{FUNCTIONS}{script}\nexec sleep 1000\n"));
    let mut scenario = script_scenario(json!(["/bin/sh", "{{ project }}/app.sh"]));
    scenario["seeds"] = json!(8);
    folder.write("s.json", scenario.to_string());
    folder
}

fn execute(folder: &TestDir, line: &str) -> CommandOutput {
    folder.run(&format!("{line} --allow-run /bin/sh"))
}

fn run(script: &str, options: &str) -> CommandOutput {
    execute(&folder_with(script), &format!("run s.json {options}"))
}

fn read(folder: &TestDir, name: &str) -> String {
    fs::read_to_string(folder.path(name)).unwrap()
}

fn summary(folder: &TestDir, out: &str) -> Value {
    serde_json::from_str(&read(folder, &format!("{out}/summary.json"))).unwrap()
}

#[test]
#[ignore = "needs the process runtime"]
fn a_false_assertion_fails_with_its_place_and_details() {
    let parts = ["assertion failed: paid", "at app.sh:3 in pay", r#"details: {"cart":7}"#];
    for script in [
        "say always true paid; say always false paid; exit 1",
        "say always false paid false",
        "say reachability true paid false",
    ] {
        assert_says(&run(script, ""), 100, &parts);
    }
    let without = r#"--set 'checks=[{"without":["assertions"]}]'"#;
    assert_says(&run("say always false paid; echo junk >>$out", without), 0, &[]);
}

#[test]
#[ignore = "needs the process runtime"]
fn no_way_of_writing_loses_a_line() {
    for script in [
        "line always false paid >$out; : >$out",
        "rm $out; say always false paid",
        "exec 3>>$out; rm $out; line always false paid >&3",
        "line always false paid >/tmp/line; cp /tmp/line $out",
        "printf %s $(line always false paid) >>$out",
        "{ line always false paid | head -c 9; line always false paid | tail -c +10; } >>$out",
        r#"printf() { command printf "$@"; sleep 0.1; }
           say always true a & say always false paid"#,
        "echo junk >>$out; say always false paid",
    ] {
        assert_says(&run(script, ""), 100, &["assertion failed: paid"]);
    }
}

#[test]
#[ignore = "needs the process runtime"]
fn a_fault_in_the_same_step_loses_no_line() {
    let folder = folder_with("sleep 0.5; say always false paid");
    let record = execute(&folder, "run s.json --format json").stdout;
    let time_ns = serde_json::from_str::<Value>(&record).unwrap()["virtual_time_ns"].as_u64();
    let at = format!("{}ns", time_ns.unwrap() + 1);
    for kind in ["crash", "pause"] {
        let faults = json!([{ kind: { "at": at, "select": "n1" } }]);
        let line = format!("run s.json -v --keep-going --until 1s --set 'faults={faults}'");
        assert_says(&execute(&folder, &line), 100, &["assertion failed: paid", kind]);
    }
}

#[test]
#[ignore = "needs the process runtime"]
fn output_that_may_hide_an_assertion_is_unknown() {
    for (script, part) in [
        ("say always False paid", "invalid line"),
        ("say allways false paid", "expected one of 'always'"),
        ("line always false paid | head -c 70 >>$out", "unfinished"),
        ("line always false paid >$out.new; mv $out.new $out", "append the lines"),
        ("env -i /bin/sh -c 'test -e /usr/lib/libvoidstar.so'", "cannot see"),
        (r#"echo '{"antithesis_sdk":{}}' >/tmp/other"#, "cannot see"),
        (": >/tmp/libvoidstar.so; cat /tmp/libvoidstar.so", "instrumentation"),
    ] {
        assert_says(&run(script, ""), 5, &[part]);
    }
}

#[test]
#[ignore = "needs the process runtime"]
fn the_notice_of_an_sdk_stays_out_of_the_output() {
    let script = r#"
        notice="Assertion output will be sent to: \"$out\""
        buffered=$(printf '%s\n\nreply\n' "$notice")
        unbuffered=$(echo "$notice"; echo; echo reply)
        [ "$buffered $unbuffered" = "reply reply" ] && say always true clean"#;
    assert_says(&run(script, ""), 0, &["assertions 1 held"]);
}

#[test]
#[ignore = "needs the process runtime"]
fn a_scenario_cannot_send_the_assertions_elsewhere() {
    let set = "--set params.environment.ANTITHESIS_SDK_LOCAL_OUTPUT";
    let missing = run("line always false paid >>$out", &format!("{set}=/missing/file"));
    assert_says(&missing, 100, &["assertion failed: paid"]);
    let to_log = format!("{set}=/dev/stderr --set params.log.violation=paid");
    assert_says(&run("line always true paid >>$out", &to_log), 100, &["has logged"]);
}

#[test]
#[ignore = "needs the process runtime"]
fn a_sweep_lists_each_property_also_from_shards_and_after_a_resume() {
    let folder = folder_with(
        "say always true paid; say sometimes false paid; say sometimes $(coin) heads
         say always false refund true false; say always false optional false false
         say reachability false retry true false; say reachability false dead false false",
    );
    let parts = [
        "4 never reached, 3 held",
        "held always 8 held paid",
        "no seed shows that paid (8 seeds ran); see app.sh:3",
        "no seed reaches the assertion \"refund\"",
        "no seed reaches the assertion \"retry\"",
    ];
    assert_says(&execute(&folder, "sweep s.json --out whole --junit whole.xml"), 5, &parts);
    for shard in [1, 2] {
        let line = format!("sweep s.json --shard {shard}/2 --out {shard}");
        assert_says(&execute(&folder, &line), 0, &[]);
    }
    assert_says(&folder.run("merge 1 2 --out merged --junit merged.xml"), 5, &parts);
    assert_says(&execute(&folder, "sweep s.json --out 1 --resume --junit 1.xml"), 5, &parts);

    let expected = &summary(&folder, "whole")["assertions"];
    assert_eq!(expected[0]["properties"][0]["status"], "never-reached");
    for out in ["whole", "merged", "1"] {
        assert_eq!(&summary(&folder, out)["assertions"], expected);
        assert!(read(&folder, &format!("{out}/index.html")).contains(parts[0]));
        // The scenario has an error too.
        assert_eq!(read(&folder, &format!("{out}.xml")).matches("<error").count(), 4);
    }
}

#[test]
#[ignore = "needs the process runtime"]
fn failures_are_grouped_by_their_exact_id() {
    let folder = folder_with("say always $(coin) 'rule 1'; sleep 1; say always false 'rule 2'");
    assert_says(&execute(&folder, "sweep s.json -v --out out --set nodes=2"), 100, &["2 violated"]);
    assert_eq!(summary(&folder, "out")["signatures"].as_array().unwrap().len(), 2);
}

#[test]
#[ignore = "needs the process runtime"]
fn shrinking_keeps_the_id() {
    let folder = folder_with(
        "[ -e booted ] && say always false 'rule 1'
         : >booted; sync; sleep 1; say always false 'rule 2'",
    );
    let faults = json!([{ "crash": { "at": "500ms", "select": "n1", "for": "100ms" } }]);
    let line = format!("run s.json --seed 1 --set 'faults={faults}'");
    assert_says(&execute(&folder, &line), 100, &["rule 1"]);
    assert_says(&execute(&folder, "shrink failures/script-1.json"), 0, &[]);
    let shrunk = execute(&folder, "run failures/script-1.shrunk.json --seed 1");
    assert_says(&shrunk, 100, &["assertion failed: rule 1"]);
}
