//! Encodings, and files that are not histories.

use seedbed_histories::formats::{FolderFile, Format, read, read_bytes, read_folder};

const ETCD: &str =
    r#"{"ClientId":1,"Input":{"Type":"defragment"},"Call":5,"Output":{},"Return":9}"#;

const SAMPLES: [&str; 10] = [
    r#"{"time_ns":1,"process":"c1","kind":"invoke","op":{"write":"é😀"}}"#,
    r#"{:process 0, :type :invoke, :f :write, :value "é😀"}"#,
    r#"{"process": 0, "type": "invoke", "f": "write", "value": "é😀"}"#,
    r#"0 :invoke :write "é😀""#,
    r#"{"ops": [{"process": 0, "f": "write", "value": "é😀"}]}"#,
    "w(1,2,3,4)",
    "w 1 2",
    r#"[[{"events": [["w", "é", 1]], "committed": true}]]"#,
    "[é:=1]",
    ETCD,
];

fn with_marks(text: &str) -> [Vec<u8>; 3] {
    let text = format!("\u{feff}{text}");
    let units = || text.encode_utf16();
    [
        text.as_bytes().to_vec(),
        units().flat_map(u16::to_le_bytes).collect(),
        units().flat_map(u16::to_be_bytes).collect(),
    ]
}

#[test]
fn a_byte_order_mark_changes_nothing() {
    for sample in SAMPLES {
        let clean = read(sample, None).unwrap();
        for bytes in with_marks(sample) {
            assert_eq!(read_bytes(&bytes, None).unwrap(), clean);
            assert_eq!(read_bytes(&bytes, Some(clean[0].format)).unwrap(), clean);
        }
    }
    for (name, text) in [("history.edn", SAMPLES[1]), ("client-1/operations.json", ETCD)] {
        let folder = |bytes| read_folder(&[FolderFile { name: name.to_owned(), bytes }], None);
        for bytes in with_marks(text) {
            assert_eq!(folder(bytes).unwrap(), folder(text.into()).unwrap());
        }
        let error = folder(b"{\n \xe9}".to_vec()).unwrap_err().to_string();
        let problem = "line 2: column 2: invalid UTF-8; save the file as UTF-8";
        assert_eq!(error, format!("{name}: {problem}"));
    }
}

#[test]
fn a_last_record_may_be_cut_at_any_byte() {
    for sample in &SAMPLES[..3] {
        let first_line = with_marks(&format!("{sample}\n"));
        for (bytes, first) in with_marks(&format!("{sample}\n{sample}")).iter().zip(first_line) {
            let expected = read_bytes(&first, None).unwrap()[0].operation_names();
            for end in first.len() + 2..bytes.len() {
                let source = &read_bytes(&bytes[..end], None).unwrap()[0];
                assert_eq!(
                    source.notes,
                    ["the last record, on line 2, is cut off and was ignored"]
                );
                assert_eq!(source.operation_names(), expected);
            }
        }
    }
    // Other formats cannot tell how much of a transaction is missing.
    let error = read_bytes(b"w 1 2\nr 1 2\xc3", None).unwrap_err().to_string();
    assert!(error.starts_with("line 2: column 6: invalid UTF-8"), "{error}");
}

#[test]
fn a_file_of_another_kind_is_refused_without_a_quote() {
    let files = [
        "PASSWORD=hunter2\n",
        "SECRET=hunter2\n",
        "#hunter2\n",
        "# type: ok\nprocess: 1\nvalue: @hunter2\n",
        "services:\n  db:\n    environment: { PASSWORD: hunter2 }\n",
        "-----BEGIN PRIVATE KEY-----\nhunter2\n-----END PRIVATE KEY-----\n",
        "[hunter2]\npassword = 1hunter2\n",
        "{:password 1hunter2}",
        r#""hunter2""#,
        r#"["hunter2"]"#,
        r#"{"type": "hunter2", "process": ["hunter2"]}"#,
        r#"{"type": "info", "value": "hunter2"}"#,
        r#"{"name": "hunter2", "protocol": "raft"}"#,
        r#"{"ops": "hunter2", "txns": ["hunter2"]}"#,
        r#"{"events": [], "data": "hunter2"}"#,
        r#"{"time_ns": "hunter2", "ClientId": "hunter2"}"#,
    ];
    for text in files {
        for format in Format::ALL.into_iter().map(Some).chain([None]) {
            let error = read(text, format).expect_err(text).to_string();
            assert!(!error.contains("hunter2"), "{error}");
        }
    }
}

#[test]
fn an_error_leads_to_the_right_key_or_format() {
    let wrong = [
        (r#"{"process": 0, "kind": "invoke", "f": "read"}"#, None, r#"such as {"type": "ok","#),
        (r#"{"type": "invoke", "f": "put", "val": 1}"#, None, "rename its key `val` to `value`"),
        ("{:type :ok, :f :read, :result 1}", None, "rename its key `result` to `value`"),
        (r#"{"type": "OK", "f": "read"}"#, None, "`type` must be invoke, ok, fail or info"),
        (&format!("// a title\n{}", SAMPLES[2]), None, "line 2: a history in the format `jepsen-"),
        (&format!("[{}]", SAMPLES[0]), None, "without an array"),
        (SAMPLES[1], Some(Format::Plume), "use `--from jepsen-edn`"),
    ];
    for (text, format, help) in wrong {
        let error = read(text, format).unwrap_err().to_string();
        assert!(error.contains(help), "{error}");
    }
}
