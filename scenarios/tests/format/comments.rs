//! Scenario files can have comments, and no other extension of JSON.

use std::fs;
use std::path::Path;

use seedbed_scenarios::format::{ErrorKind, Errors, FileKind, LoadedScenario, load, load_text};

use crate::format::catalog::catalog;

const PLAIN: &str = r#"{
  "format_version": 2, "name": "a//b", "about": "/* kept */", "protocol": "raft", "nodes": 3,
  "end": { "heal_at": "20s", "settle": "10s" }
}"#;

const COMMENTED: &str = r#"// Before the object, with a "quote.
{
  "format_version": 2, "name": "a//b", "about": "/* kept */", // After a field: größe
  "protocol" /* between */ : "raft",
  /* "nodes": 5,
     over two lines */ "nodes": 3,
  "end": { "heal_at": "20s", "settle": "10s" }
} // At the end, without a newline."#;

fn load_scenario(text: &str) -> Result<LoadedScenario, Errors> {
    load_text(Path::new("scenario.json"), text, &[], &catalog())
}

/// The hash of a scenario is the hash of this value.
#[test]
fn comments_do_not_change_the_document() {
    let plain = load_scenario(PLAIN).expect("a valid scenario");
    for text in [COMMENTED.to_owned(), COMMENTED.replace('\n', "\r\n")] {
        let commented = load_scenario(&text).expect("a valid scenario");
        assert_eq!(commented.document.value(), plain.document.value());
        assert_eq!(commented.scenario.about, "/* kept */");
    }
}

#[test]
fn other_extensions_of_json_are_rejected() {
    for nodes in [
        r#""nodes": ["n1",]"#,
        r#""nodes": ["n1" "n2"]"#,
        "nodes: 3",
        "'nodes': 3",
        r#""nodes": 0x3"#,
        r#""nodes": +3"#,
        r#""nodes": 03"#,
        r#""nodes": 3."#,
        r#""nodes": 1/**/0"#,
        r#""nodes": NaN"#,
        r#""nodes": ["\x6e1"]"#,
        "\"nodes\": [\"n\t1\"]",
        "\"nodes\":\u{a0}3",
        r#""nodes": 3, /* again */ "nodes": 3"#,
    ] {
        let errors = load_scenario(&COMMENTED.replace(r#""nodes": 3"#, nodes)).expect_err(nodes);
        let report = &errors.reports()[0];
        assert_eq!((report.kind, report.line), (ErrorKind::Syntax, Some(6)), "{nodes}");
    }
}

#[test]
fn bases_can_have_comments() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let write = |name: &str, text: &str| {
        let path = folder.path().join(name);
        fs::write(&path, text).expect("a writable folder");
        path
    };
    write("whole.json", COMMENTED);
    write("part.json", "/* A fragment. */ { \"extends\": \"whole.json\", \"seeds\": 7 }");
    let scenario = write("scenario.json", "// Small.\n{ \"extends\": \"part.json\" }");

    assert_eq!(FileKind::of_file(&scenario), Some(FileKind::Scenario));
    assert_eq!(load(&scenario, &[], &catalog()).expect("a valid scenario").scenario.seeds, 7);
}
