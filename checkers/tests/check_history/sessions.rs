//! The formats of other isolation checkers. Each test writes the same lost update.

use seedbed_histories::formats::{FolderFile, Format, Source, read, read_bytes, read_folder};

use super::{data, judged_at, one_source, outcome};

/// Asserts that the history has a lost update, and returns the places of the evidence.
#[track_caller]
fn lost_update_places(source: &Source, format: Format) -> Vec<String> {
    assert_eq!(source.format, format);
    assert_eq!(outcome(&judged_at(source, "rw-register read-committed")), "pass");
    let result = judged_at(source, "rw-register snapshot-isolation");
    assert_eq!(outcome(&result), "lost-update");
    result.evidence_lines.iter().map(|lines| source.locations.describe(*lines)).collect()
}

#[test]
fn plume() {
    let source = one_source(&data("outside/lost-update.txt"));
    assert!(lost_update_places(&source, Format::Plume).contains(&"line 4".to_owned()));
    let outcome_of = |text: &str| outcome(&judged_at(&one_source(text), "rw-register")).to_owned();
    assert_eq!(outcome_of("r(1,0,0,0)\nw(1,5,0,0)\nr(1,5,0,1)"), "pass");
    assert_eq!(outcome_of("w(1,5,0,-1)\nr(1,5,1,1)"), "G1a");
    assert_ne!(outcome_of("w(1,5,0,0)\nr(1,0,0,1)"), "pass", "a session sees its own write");
    assert_ne!(outcome_of("w(1,0,9,9)\nw(1,5,0,0)\nr(1,0,0,1)"), "pass", "0 is written first");
    assert_eq!(outcome_of("w(1,5,0,0)\nr(1,0,1,1)"), "pass", "sessions are not ordered");
    let back_to_zero = "w(1,5,0,0)\nw(1,0,0,1)\nr(1,0,0,2)";
    assert!(["pass", "unknown"].contains(&&*outcome_of(back_to_zero)));
    let huge = "w(18446744073709551615,5,0,0)\nr(-1,5,0,1)";
    assert_eq!(outcome_of(huge), "pass", "both keys are the same 64 bits");
    let error = read("w(1,5,0,0)\nw(1,5)", None).unwrap_err().to_string();
    assert!(error.starts_with("line 2: expected `r(key,value,session,transaction)`"), "{error}");
}

#[test]
fn awdit_test() {
    let source = one_source("===\nw 4 0\n=\n\n r 4 0 \nw 4 1\n--\n--\n=====\nr 4 0\nw 4 2\n");
    assert!(lost_update_places(&source, Format::AwditTest).contains(&"line 10".to_owned()));
    let verdict =
        |text| judged_at(&one_source(text), "rw-register strong-session-serializable").verdict;
    let fails = |text| matches!(verdict(text), seedbed_checkers::Verdict::Fail(_));
    assert!(verdict("w 3 8\n---\nw 3 0\n---\nr 3 0").is_pass(), "0 is an ordinary value");
    assert!(fails("r 3 0"), "keys have no initial value");
    assert!(fails("w 3 8\n---\nw 3 9\n---\nr 3 8"), "a session is ordered");
    assert!(verdict("w 3 8\n---\nw 3 9\n===\nr 3 8").is_pass(), "sessions are not ordered");
    let error = read("w 1 5\nw 1", None).unwrap_err().to_string();
    assert!(error.starts_with("line 2: expected `r KEY VALUE`"), "{error}");
}

#[test]
fn read_committed_of_biswas_and_enea_respects_the_commit_order_of_a_session() {
    let outcome_at = |text: &str, level: &str| {
        outcome(&judged_at(&one_source(text), &format!("rw-register {level}"))).to_owned()
    };
    let backwards = "w(1,1,0,0)\nw(1,2,0,1)\nr(1,2,1,2)\nr(1,1,1,2)";
    assert_eq!(outcome_at(backwards, "monotonic-atomic-view"), "pass");
    assert_ne!(outcome_at(backwards, "session-monotonic-atomic-view"), "pass");
    let own_write_missed = "w(1,1,0,0)\nr(1,0,0,1)";
    assert_eq!(outcome_at(own_write_missed, "session-monotonic-atomic-view"), "pass");
}

#[test]
fn dbcop_text() {
    let source = one_source("// comment\n[x==? x:=1] [x:=9]!\n---\n[x==? x:=2]\n");
    assert_eq!(lost_update_places(&source, Format::DbcopText), ["line 2", "line 4"]);
    let one_written_zero = one_source("[x:=0] [x==0 y==0]");
    assert_eq!(outcome(&judged_at(&one_written_zero, "rw-register")), "pass");
}

#[test]
fn dbcop_json() {
    let session = |version: u32| {
        let read = r#"{"Read": {"variable": 0, "version": null}}"#;
        let write = format!(r#"{{"Write": {{"variable": 0, "version": {version}}}}}"#);
        format!("\n  [ {{ \"events\": [{read}, {write}], \"committed\": true }} ]")
    };
    let sessions = format!("[{},{}]", session(1), session(2));
    let wrapped = format!(r#"{{"params": {{"id": 0}}, "info": "generated", "data": {sessions}}}"#);
    let compact = r#"[
        [{"events": [["r", 0, null], ["w", 0, 1]], "committed": true}],
        [{"events": [["r", 0, 0], ["w", 0, 2]], "committed": true}]]"#;
    for text in [sessions, wrapped, compact.to_owned()] {
        assert_eq!(lost_update_places(&one_source(&text), Format::DbcopJson), ["line 2", "line 3"]);
    }
}

fn bincode_history() -> Vec<u8> {
    let mut bytes = vec![0; 5 * 8];
    for text in ["generated", "2019-01-01T00:00:00+00:00", "2019-01-01T00:00:01+00:00"] {
        bytes.extend((text.len() as u64).to_le_bytes());
        bytes.extend(text.bytes());
    }
    bytes.extend(2_u64.to_le_bytes());
    for written in [1_u64, 2] {
        // One transaction with two steps.
        bytes.extend([1_u64, 2].map(u64::to_le_bytes).concat());
        for (is_write, value) in [(0, 0), (1, written)] {
            bytes.push(is_write);
            bytes.extend([7, value].map(u64::to_le_bytes).concat());
            bytes.push(1);
        }
        bytes.push(1);
    }
    bytes
}

#[test]
fn dbcop_bincode() {
    let bytes = bincode_history();
    let places = lost_update_places(&read_bytes(&bytes, None).unwrap()[0], Format::DbcopBincode);
    assert_eq!(places, ["transaction 1", "transaction 2"]);
    for end in 0..bytes.len() {
        assert!(read_bytes(&bytes[..end], Some(Format::DbcopBincode)).is_err(), "cut at {end}");
    }
}

fn cobra_log(id: u64) -> FolderFile {
    const INITIAL: u64 = 0xbebe_ebee;
    let records: [(u8, &[u64]); 4] =
        [(b'S', &[id]), (b'R', &[INITIAL, INITIAL, 7, 0]), (b'W', &[id, 7, 5]), (b'C', &[id])];
    let mut bytes = Vec::new();
    for (tag, fields) in records {
        bytes.push(tag);
        bytes.extend(fields.iter().flat_map(|field| field.to_be_bytes()));
    }
    FolderFile { name: format!("T{id}.log"), bytes }
}

#[test]
fn cobra() {
    let source = &read_folder(&[cobra_log(1), cobra_log(2)], None).unwrap()[0];
    assert_eq!(lost_update_places(source, Format::Cobra), ["T1.log:1", "T2.log:1"]);
}

#[test]
fn an_unsupported_file_gets_advice() {
    let advice: [(&[u8], &str); 6] = [
        (&cobra_log(1).bytes, "pass the folder with all its logs"),
        (b"JEPSEN\0\0\0\x01", "pass the history.edn beside it"),
        (b"PK\x03\x04", "zip archive"),
        (br#"{"Request": {"Key": ""}, "Responses": []}"#, "watches of an etcd client"),
        (b"\x07\0\0", "line 1: column 2: a zero byte, as in a binary file"),
        (b"time,process,op", "known formats are json-lines"),
    ];
    for (bytes, expected) in advice {
        let error = read_bytes(bytes, None).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
    assert!(read_folder(&[], None).unwrap_err().to_string().contains("has no history"));
}
