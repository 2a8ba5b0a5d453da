//! JSON has one type of number, and a number is never a string.

use seedbed_histories::formats::{read, read_value};

use super::{checked, history, outcome};

fn write_then_read(written: &str, read: &str) -> String {
    let text = format!(
        r#"{{"process": 0, "type": "invoke", "f": "write", "key": 7, "value": {written}}}
        {{"process": 0.0, "type": "ok", "f": "write", "key": 7.0, "value": {written}}}
        {{"process": 1e0, "type": "invoke", "f": "read", "key": 70e-1}}
        {{"process": 1, "type": "ok", "f": "read", "key": 7, "value": {read}}}"#
    );
    outcome(&checked(&text, "register").unwrap()).to_owned()
}

#[test]
fn equal_numbers_are_equal_in_any_spelling() {
    let equal = [
        ("1", "1.0"),
        ("1000", "1E+3"),
        ("0", "-0.0"),
        ("0", "-0"),
        ("[-2, 1.5]", "[-2.00, 15e-1]"),
        ("9007199254740993", "9007199254740993.0"),
    ];
    for (written, read) in equal {
        assert_eq!(write_then_read(written, read), "pass", "{written} and {read}");
        assert_eq!(read_value(written).unwrap(), read_value(read).unwrap());
    }
    let different = [
        ("1", "1.5"),
        ("0", "1e-30"),
        ("1.5", r#""1.5""#),
        (r#""1.0""#, r#""1  ""#),
        (r#""\"1.0""#, r#""\"1  ""#),
        ("9007199254740992", "9007199254740993.0"),
    ];
    for (written, read) in different {
        assert_eq!(write_then_read(written, read), "linearizable", "{written} and {read}");
    }
}

#[test]
fn every_json_format_takes_a_decimal_point() {
    let texts = [
        r#"{"time_ns":1@,"process":"c1","kind":"invoke","op":{"key":2@,"op":{"write":3@}}}"#,
        r#"{"ops": [{"process": 0@, "f": "write", "key": 2@, "value": 3@, "start": 1@}]}"#,
        r#"[[{"events": [{"Write": {"variable": 0@, "version": 1@}}], "committed": true}]]"#,
        r#"{"ClientId":1@,"Input":{"Type":"defragment"},"Call":5@,"Output":{},"Return":9@}"#,
    ];
    for text in texts {
        let [decimal, whole] = [".0", "  "].map(|end| read(&text.replace('@', end), None).unwrap());
        assert_eq!(decimal, whole);
    }
}

#[test]
fn edn_compares_numbers_like_clojure() {
    for (read, expected) in [("1.50", "pass"), (r#""1.5""#, "linearizable")] {
        let text = history(&format!("0 write 1.5; 0 read nil = {read}"));
        assert_eq!(outcome(&checked(&text, "register").unwrap()), expected);
    }
    let text = history("0 write 1; 0 read nil = 1.0");
    assert_eq!(outcome(&checked(&text, "register").unwrap()), "linearizable");
}
