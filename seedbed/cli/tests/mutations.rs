//! Fuzzes the program with mutated scenarios, failure files and results.
//!
//! The program must not panic, abort, hang, print a control character or lose a result.
//! `MUTATIONS=5000..6000` chooses the inputs. If an input fails, the test keeps its folder.
#![cfg(unix)]

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use seedbed_extent::extent;
use seedbed_scenarios::format::{DiskFiles, read_document};
use seedbed_scenarios::util::canonical::{hash_value, hex};
use seedbed_sim::rng::{Purpose, Rng, Streams};
use serde_json::{Value, json};
use walkdir::WalkDir;

const NUMBERS: &str = "0 1 2 3 100 1000 65536 1000000 4294967295 18446744073709551615 -1 0.5 1e308";
const TIMES: &str = "0s 1ns 1us 1ms 1s 1h 1000h 87600h 18446744073s -876000h";
const SIZES: &str = "0B 1B 64B 1MiB 1GiB 1048576GiB";
const OTHERS: &str = "null true [] {} \"\" all n1 c1 clients random:0 n4294967295 \
                      leader+4294967295 0% 100% 1000000000/s 1/1000h 1bit /dev/zero \u{1b}[31m é \
                      \"18446744073709551615\"";
const LIMITS: &str = "--set limits.events=10000 --set limits.memory=64MiB";
const SWEEP: &str = "sweep ../base.json --seeds 6 --series --jobs 1 --out out";

/// Runs the program within 4 GB and 60 CPU seconds, and returns its exit code.
fn run(folder: &Path, arguments: &str) -> Result<i32, String> {
    let program = env!("CARGO_BIN_EXE_seedbed");
    let line =
        format!("ulimit -v 4000000; ulimit -t 60; timeout -s KILL 600 {program} {arguments}");
    let output = Command::new("sh")
        .args(["-c", &line])
        .current_dir(folder)
        .env("RUST_BACKTRACE", "0")
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    // Some planted bugs are caught by an assertion of the node, and their scenarios expect that.
    let input = fs::read(folder.join("x.json")).unwrap_or_default();
    let expects_panic = String::from_utf8_lossy(&input).contains(r#""property":"node-panicked""#);
    let is_bad = |line: &&str| {
        let signs = ["panicked at", " panicked:", "panicked outside", "\u{1b}"];
        let is_expected = expects_panic && line.trim_start().starts_with("a handler of");
        signs.iter().any(|sign| line.contains(sign)) && !is_expected
    };
    match (output.status.code(), text.lines().find(is_bad)) {
        (Some(code @ (0..=5 | 100 | 110)), None) => Ok(code),
        (code, line) => Err(format!("{arguments}: {code:?} {:.200}", line.unwrap_or(&text))),
    }
}

/// Replaces a random part of `value`, usually with an extreme value of the same unit.
fn mutate(value: &mut Value, rng: &mut Rng) {
    let ends = |units: &[char]| {
        value.as_str().is_some_and(|text| {
            text.starts_with(char::is_numeric) && text.ends_with(units) && !text.contains('/')
        })
    };
    let words = match rng.below(12) {
        0 => OTHERS,
        _ if value.is_number() => NUMBERS,
        _ if ends(&['s', 'h']) => TIMES,
        _ if ends(&['B']) => SIZES,
        _ => OTHERS,
    };
    let mut parts: Vec<&mut Value> = match value {
        Value::Array(items) => items.iter_mut().collect(),
        Value::Object(fields) => fields.values_mut().collect(),
        _ => Vec::new(),
    };
    if parts.is_empty() || rng.below(40) == 0 {
        let words: Vec<&str> = words.split(' ').collect();
        let word = rng.pick(&words).unwrap();
        *value = serde_json::from_str(word).unwrap_or_else(|_| json!(word));
    } else {
        // Favour parts with many digits, but cap the weight so that long lists do not dominate.
        let weight = |part: &Value| 2 + part.to_string().matches(char::is_numeric).count().min(8);
        parts.sort_by_cached_key(|part| rng.below(weight(part) as u64 * 1000));
        mutate(parts.pop().unwrap(), rng);
    }
}

/// Damages one line of JSON Lines: its values, or its bytes.
fn damage(text: &str, rng: &mut Rng) -> Vec<u8> {
    let mut lines: Vec<Vec<u8>> = text.lines().map(|line| format!("{line}\n").into()).collect();
    let line = &mut lines[rng.below(text.lines().count() as u64) as usize];
    let place = rng.below(line.len() as u64) as usize;
    match rng.below(12) {
        0 => line.truncate(place),
        1 => line[place] = rng.next() as u8,
        _ => {
            let mut value: Value = serde_json::from_slice(line).unwrap();
            for _ in 0..=rng.below(2) {
                mutate(&mut value, rng);
            }
            if value.as_object_mut().and_then(|fields| fields.remove("checksum")).is_some() {
                value["checksum"] = json!(hex(hash_value(&value)));
            }
            *line = format!("{value}\n").into();
        }
    }
    lines.concat()
}

/// Reads a JSON file, merges its base files, and returns the result as one line.
fn read(path: &Path) -> String {
    let document = read_document(&DiskFiles::default(), path, &[], &Default::default());
    let plain = |_| serde_json::from_slice(&fs::read(path).unwrap()).unwrap();
    document.map_or_else(plain, |document| document.value().clone()).to_string()
}

fn json_files(folder: &Path) -> Vec<PathBuf> {
    let walk = WalkDir::new(folder).sort_by_file_name().into_iter();
    let paths = walk.map(|entry| entry.unwrap().into_path());
    paths.filter(|path| path.extension().is_some_and(|ending| ending == "json")).collect()
}

fn try_one(folder: &Path, library: &[PathBuf], rng: &mut Rng) -> Result<i32, String> {
    let results = fs::read_to_string(folder.join("../out/results.jsonl")).unwrap();
    let (text, file, commands): (String, &str, &[&str]) = match rng.below(20) {
        0..12 => {
            let text = read(rng.pick(library).unwrap());
            let is_study = text.contains(r#""plots":"#);
            (
                text,
                "x.json",
                if is_study {
                    &["validate x.json"]
                } else {
                    &["run x.json LIMITS", "run x.json --series --format json LIMITS"]
                },
            )
        }
        12..15 => (
            read(&json_files(&folder.join("../out/failures"))[0]),
            "x.json",
            &[
                "replay x.json",
                "explain x.json",
                "report x.json --html x.html --svg x.svg",
                "shrink x.json --for 20ms",
            ],
        ),
        15 => (
            read(&folder.join("../out/summary.json")),
            "summary.json",
            &["report summary.json --plots p", "compare summary.json ../out"],
        ),
        16..18 => (
            results.clone(),
            "out/results.jsonl",
            &["merge out --out all", "compare out ../out", "report out --plots p"],
        ),
        _ => (results.clone(), "out/results.part.jsonl", &["SWEEP --resume"]),
    };
    let (bytes, command) = (damage(&text, rng), rng.pick(commands).unwrap());
    fs::write(folder.join(file), &bytes).unwrap();
    let code = run(folder, &command.replace("LIMITS", LIMITS).replace("SWEEP", SWEEP))?;
    let is_kept = fs::read(folder.join(file)).is_ok_and(|after| after == bytes);
    let rows = fs::read_to_string(folder.join("out/results.jsonl")).unwrap_or_default();
    let is_complete = rows.lines().count() == results.lines().count();
    if is_kept || is_complete { Ok(code) } else { Err("results are lost".to_owned()) }
}

#[test]
fn damaged_files_do_no_harm() {
    let scenarios = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../..")).join("scenarios");
    let mut library = json_files(&scenarios.join("library"));
    library.extend(vec![scenarios.join("tests/samples/everything.json"); 40]);
    // The folder outlives a failed test, because it has the inputs that failed.
    let root = tempfile::tempdir().unwrap().keep();
    let base = json!({
        "format_version": 2, "name": "base", "protocol": "raft", "nodes": 3,
        "workloads": [{ "log": { "rate": "9/s" } }],
        "faults": [{ "crash": { "at": "400ms", "select": "n1", "for": "100ms" } }],
        "checks": [{ "operations_ok": { "at_least": 10 } }],
        "end": { "heal_at": "1s", "settle": "3s" }, "limits": { "events": 5000, "memory": "64MiB" },
    });
    fs::write(root.join("base.json"), base.to_string()).unwrap();
    assert_eq!(run(&root, &SWEEP.replace("../", "")), Ok(100));
    // `cargo xtask audit checkers/damaged-files` tries thousands.
    let range = env::var("MUTATIONS").unwrap_or(extent("0..10", "0..60").to_owned());
    let ends: Vec<u64> = range.split("..").map(|end| end.parse().unwrap()).collect();
    let (mut codes, mut failed) = (BTreeMap::<i32, u64>::new(), 0);
    for number in ends[0]..ends[1] {
        let folder = root.join(number.to_string());
        fs::create_dir_all(folder.join("out")).unwrap();
        match try_one(&folder, &library, &mut Streams::new(number).open(Purpose::Fault, 0)) {
            Ok(code) => {
                *codes.entry(code).or_default() += 1;
                fs::remove_dir_all(folder).unwrap();
            }
            Err(problem) => {
                failed += 1;
                println!("{}: {problem:?}", folder.display());
            }
        }
    }
    println!("inputs by exit code: {codes:?}");
    assert_eq!(failed, 0);
    fs::remove_dir_all(root).unwrap();
}
