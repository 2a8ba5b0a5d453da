//! Reports of etcd's robustness tests, from a simulated store that keeps all its revisions.

use std::collections::BTreeMap;

use seedbed_checkers::Verdict;
use seedbed_extent::extent;
use seedbed_histories::check::CheckResult;
use seedbed_histories::formats::{FolderFile, read_folder};
use serde_json::{Value as Json, json};

use super::{checked, judged_at, outcome};
use crate::transactions::rng::Rng;

const CLIENTS: usize = 8;

/// The keys at each revision, from revision 1. A key has its entry as etcd reports it.
struct Revisions(Vec<BTreeMap<String, Json>>);

impl Revisions {
    fn current(&self) -> usize {
        self.0.len()
    }

    fn read(&self, start: &str, end: &str, revision: usize) -> Json {
        let keys = &self.0[if revision == 0 { self.current() } else { revision } - 1];
        let is_inside = |key: &str| key == start || (start..end).contains(&key);
        let found: Vec<&Json> =
            keys.iter().filter(|(key, _)| is_inside(key)).map(|(_, entry)| entry).collect();
        json!({ "Range": { "KVs": found, "Count": found.len() }, "Revision": self.current() })
    }

    /// Puts `value`, or deletes the key. With `expected`, compares the key's revision first.
    fn write(&mut self, key: &str, value: Option<usize>, expected: Option<u64>) -> Json {
        let mut keys = self.0[self.current() - 1].clone();
        let old = keys.remove(key).unwrap_or_default();
        if expected.is_some_and(|revision| revision != old["ModRevision"].as_u64().unwrap_or(0)) {
            let failure = json!({ "Failure": true, "Results": null });
            return json!({ "Txn": failure, "Revision": self.current() });
        }
        if let Some(value) = value {
            let version = old["Version"].as_u64().unwrap_or(0) + 1;
            let entry = json!({
                "Key": key, "Value": { "Value": value.to_string() },
                "ModRevision": self.current() + 1, "Version": version,
            });
            keys.insert(key.to_owned(), entry);
        }
        let deleted = if value.is_none() && !old.is_null() { 1 } else { 0 };
        if value.is_some() || deleted > 0 {
            self.0.push(keys);
        }
        json!({ "Txn": { "Results": [{ "Deleted": deleted }] }, "Revision": self.current() })
    }
}

fn write_request(key: &str, value: Option<usize>, expected: Option<u64>) -> Json {
    let step = match value {
        Some(value) => {
            let put = json!({ "Key": key, "Value": { "Value": value.to_string() } });
            json!({ "Type": "put-operation", "Put": put })
        }
        None => json!({ "Type": "delete-operation", "Delete": { "Key": key } }),
    };
    let conditions = expected.map(|revision| json!([{ "Key": key, "ExpectedRevision": revision }]));
    json!({ "Type": "txn", "Txn": { "Conditions": conditions, "OperationsOnSuccess": [step] } })
}

/// Overlapping operations. One write in ten gets no response, and half of those take effect.
fn simulate(seed: u64, count: usize) -> Vec<Json> {
    let mut rng = Rng(seed);
    let mut store = Revisions(vec![BTreeMap::new()]);
    let mut operations = Vec::new();
    for index in 0..count {
        let key = format!("key{}", rng.below(5));
        let (input, output) = if rng.below(2) == 0 {
            let end = ["", "key9"][rng.below(2)];
            let revision = if rng.below(4) == 0 { 1 + rng.below(store.current()) } else { 0 };
            let range = json!({ "Start": key, "End": end, "Revision": revision });
            (json!({ "Type": "range", "Range": range }), store.read(&key, end, revision))
        } else {
            let value = (rng.below(5) > 0).then_some(index);
            let expected = (rng.below(5) == 0).then(|| store.current() as u64);
            let timeout = json!({ "Error": "context deadline exceeded" });
            let output = match rng.below(20) {
                0 => timeout,
                1 => {
                    store.write(&key, value, expected);
                    timeout
                }
                _ => store.write(&key, value, expected),
            };
            (write_request(&key, value, expected), output)
        };
        let now = 1000 + 100 * index;
        operations.push(json!({
            "ClientId": index % CLIENTS, "Input": input, "Output": output,
            "Call": now - rng.below(390), "Return": now + 1 + rng.below(390),
        }));
    }
    operations
}

/// Writes one file for each client, and checks the folder.
fn judge_report(operations: &[Json]) -> CheckResult {
    let file = |client: usize| {
        let own = operations.iter().filter(|operation| operation["ClientId"] == client);
        let text: String = own.map(|operation| format!("{operation:#}\n")).collect();
        FolderFile { name: format!("client-{client}/operations.json"), bytes: text.into_bytes() }
    };
    let files: Vec<FolderFile> = (0..CLIENTS).map(file).collect();
    judged_at(&read_folder(&files, None).unwrap()[0], "etcd")
}

#[test]
fn a_correct_store_passes() {
    for seed in 0..extent(20, 100) {
        assert_eq!(judge_report(&simulate(seed, 100)).verdict, Verdict::Pass, "seed {seed}");
    }
    assert_eq!(judge_report(&simulate(0, extent(1000, 5000))).verdict, Verdict::Pass);
}

#[test]
fn every_damaged_read_is_found() {
    let damages: [fn(&mut Json); 4] = [
        |output| output["Range"]["KVs"][0]["Value"]["Value"] = "never written".into(),
        |output| output["Range"]["KVs"][0]["ModRevision"] = 1.into(),
        |output| output["Range"]["Count"] = 9.into(),
        |output| output["Revision"] = 1.into(),
    ];
    let operations = simulate(1, 120);
    let (mut current, mut past) = (0, 0);
    for index in 20..operations.len() {
        if operations[index]["Output"]["Range"]["KVs"][0].is_null() {
            continue;
        }
        let is_current = operations[index]["Input"]["Range"]["Revision"] == 0;
        *(if is_current { &mut current } else { &mut past }) += 1;
        // A short test gives each read one kind of damage, in turn.
        for damage in damages.iter().cycle().skip(index).take(extent(1, damages.len())) {
            let mut damaged = operations.clone();
            damage(&mut damaged[index]["Output"]);
            assert_eq!(outcome(&judge_report(&damaged)), "linearizable", "{}", damaged[index]);
        }
    }
    assert!(current > 10 && past > 3, "{current} reads of the present, {past} of the past");
}

/// etcd issue 14370: a single member acknowledges a put, crashes, and starts again without it.
#[test]
fn a_lost_write_takes_two_operations_to_show() {
    let earlier = simulate(2, 1000);
    let revisions = earlier.iter().filter_map(|call| call["Output"]["Revision"].as_u64());
    let put_at = revisions.max().unwrap() + 1;
    let call = |input: Json, output: Json, start: u64| {
        let end = start + 1;
        json!({ "ClientId": 0, "Input": input, "Output": output, "Call": start, "Return": end })
    };
    // The store may have lost the revision too, or only the key.
    for read_at in [put_at - 1, put_at] {
        let done = json!({ "Txn": { "Results": [{}] }, "Revision": put_at });
        let get = json!({ "Type": "range", "Range": { "Start": "new" } });
        let missing = json!({ "Range": { "KVs": [] }, "Revision": read_at });
        let mut operations = earlier.clone();
        operations.push(call(write_request("new", Some(1), None), done, 200_000));
        operations.push(call(get, missing, 300_000));
        let Verdict::Fail(explanation) = judge_report(&operations).verdict else {
            panic!("it passed")
        };
        assert_eq!(explanation.operations.len(), 2, "{explanation}");
    }
}

#[test]
fn a_whole_report_explains_every_revision() {
    let put = |revision: u64| {
        let done = json!({ "Txn": { "Results": [{}] }, "Revision": revision });
        let (input, start) = (write_request("x", Some(1), None), 10 * revision);
        json!({ "ClientId": 0, "Input": input, "Output": done, "Call": start, "Return": start + 1 })
    };
    assert_eq!(outcome(&judge_report(&[put(2), put(4)])), "linearizable");
}

/// One client's operations, each a request and a response. They do not overlap.
fn one_client(calls: &[(Json, Json)]) -> String {
    let line = |(time, (input, output)): (u64, &(Json, Json))| {
        let (call, end) = (10 * time, 10 * time + 5);
        json!({ "ClientId": 1, "Input": input, "Output": output, "Call": call, "Return": end })
            .to_string()
            + "\n"
    };
    (1..).zip(calls).map(line).collect()
}

#[test]
fn a_revoked_lease_takes_its_keys_and_a_compaction_its_revisions() {
    let mut put = write_request("x", Some(1), None);
    put["Txn"]["OperationsOnSuccess"][0]["Put"]["LeaseID"] = 5.into();
    let empty = json!({ "Range": { "KVs": [] }, "Revision": 3 });
    let get =
        |revision: u32| json!({ "Type": "range", "Range": { "Start": "x", "Revision": revision } });
    let mut calls = vec![
        (json!({ "Type": "leaseGrant", "LeaseGrant": { "LeaseID": 5 } }), json!({ "Revision": 1 })),
        (put, json!({ "Txn": { "Results": [{}] }, "Revision": 2 })),
        (
            json!({ "Type": "leaseRevoke", "LeaseRevoke": { "LeaseID": 5 } }),
            json!({ "Revision": 3 }),
        ),
        (get(1), empty.clone()),
        (json!({ "Type": "defragment", "Defragment": {} }), json!({ "Revision": -1 })),
        (json!({ "Type": "compact", "Compact": { "Revision": 2 } }), json!({ "Revision": -1 })),
        (get(0), empty.clone()),
    ];
    assert_eq!(outcome(&checked(&one_client(&calls), "etcd").unwrap()), "pass");
    calls.push((get(1), empty));
    assert_eq!(outcome(&checked(&one_client(&calls), "etcd").unwrap()), "linearizable");
}

/// The line has all keys of a real report. Revision 551 needs writes of other clients.
#[test]
fn one_file_of_a_report_is_not_enough() {
    let line = r#"{"ClientId":3,"Input":{"Type":"txn","LeaseGrant":null,"LeaseRevoke":null,
        "Range":null,"Txn":{"Conditions":null,"OperationsOnSuccess":[{"Type":"put-operation",
        "Range":{"Start":"","End":"","Limit":0},"Put":{"Key":"k","Value":{"Value":"v","Hash":0},
        "LeaseID":0},"Delete":{"Key":""}}],"OperationsOnFailure":null},"Defragment":null},
        "Call":4000,
        "Output":{"Txn":{"Failure":false,"Results":[{"KVs":null,"Count":0,"Deleted":0}]},
        "Range":null,"LeaseGrant":null,"LeaseRevoke":null,"Defragment":null,"Revision":551,
        "PartialResponse":false,"Error":""},"Return":5000}"#;
    let verdict = checked(line, "etcd").unwrap().verdict.to_string();
    assert!(verdict.contains("pass the folder with the files of all clients"), "{verdict}");
}
