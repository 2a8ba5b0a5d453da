//! Recognizes the format of a file, including some that cannot be read.

use seedbed_checkers::history::HistoryError;

use super::{Format, log_lines, sessions};

/// Binary files by their first bytes, each with the advice for the user.
const UNSUPPORTED: [(&[u8], &str); 7] = [
    (b"JEPSEN", "this is Jepsen's binary test file; pass the history.edn beside it"),
    (b"PK\x03\x04", "this is a zip archive; unpack it first"),
    (b"\xfd7zXZ", "this file is compressed with xz; unpack it first"),
    (b"\x28\xb5\x2f\xfd", "this file is compressed with zstd; unpack it first"),
    (b"BZh9", "this file is compressed with bzip2; unpack it first"),
    (b"\xff\xfe", "this text is in UTF-16; convert it to UTF-8"),
    (b"\xfe\xff", "this text is in UTF-16; convert it to UTF-8"),
];

/// The number of bytes or characters in which a format must show itself.
const HEAD_LENGTH: usize = 4096;

/// The format of a binary file, or `None` for a text.
pub(super) fn binary_format(bytes: &[u8]) -> Result<Option<Format>, HistoryError> {
    let refuse = |advice: &str| Err(HistoryError::new(advice.to_owned()));
    if sessions::has_bincode_header(bytes) {
        return Ok(Some(Format::DbcopBincode));
    }
    if let Some((_, advice)) = UNSUPPORTED.iter().find(|(magic, _)| bytes.starts_with(magic)) {
        return refuse(advice);
    }
    if bytes.get(257..262) == Some(b"ustar") {
        return refuse("this is a tar archive; unpack it first");
    }
    // A log of Cobra begins with `S`, a transaction id, and the tag of the next record.
    let has_zero = bytes.iter().take(HEAD_LENGTH).any(|byte| *byte == 0);
    if has_zero && bytes.starts_with(b"S") {
        return refuse("this is one log of a Cobra history; pass the folder with all its logs");
    }
    if bytes.iter().take(64).any(|byte| *byte == 0) {
        return refuse(&format!("unknown binary format; known formats are {}", known_formats()));
    }
    Ok(None)
}

/// Guesses the format from the start of a text.
pub(super) fn text_format(text: &str) -> Result<Format, HistoryError> {
    let text = text.trim_start();
    let head = text.char_indices().nth(HEAD_LENGTH).map_or(text, |(end, _)| &text[..end]);
    let Some(first_line) = head.lines().next() else { return Ok(Format::JsonLines) };
    if head.starts_with("r(") || head.starts_with("w(") {
        return Ok(Format::Plume);
    }
    if sessions::is_awdit_test(head) {
        return Ok(Format::AwditTest);
    }
    if is_dbcop_text(head) {
        return Ok(Format::DbcopText);
    }
    let has_log_records = || text.lines().any(|line| log_lines::record_of(line).is_some());
    // A line of a log may begin with `[main]` or `[12:00]`.
    let has_log_prefix =
        head.strip_prefix('[').is_some_and(|rest| rest.starts_with(char::is_alphanumeric));
    if has_log_prefix && has_log_records() {
        return Ok(Format::JepsenLog);
    }
    if head.starts_with(['{', '[']) {
        let inside = head.trim_start_matches(|c: char| "[]{,".contains(c) || c.is_whitespace());
        return if inside.starts_with('"') { json_format(head) } else { Ok(Format::JepsenEdn) };
    }
    if head.starts_with([';', '#', '(']) {
        return Ok(Format::JepsenEdn);
    }
    // Unrelated log lines may come first.
    if has_log_records() {
        return Ok(Format::JepsenLog);
    }
    Err(unknown_text(first_line))
}

/// Whether the first line that is not a comment begins like `[x:=1` or `[x==1`.
fn is_dbcop_text(head: &str) -> bool {
    let mut lines = head.lines().map(str::trim);
    let first = lines.find(|line| !line.is_empty() && !line.starts_with("//"));
    let Some(inside) = first.and_then(|line| line.strip_prefix('[')) else { return false };
    let operator =
        inside.trim_start().trim_start_matches(|c: char| c.is_alphanumeric() || c == '_');
    operator.starts_with(":=") || operator.starts_with("==")
}

/// Distinguishes the JSON formats by the keys near the start of the text.
fn json_format(head: &str) -> Result<Format, HistoryError> {
    let has = |key: &str| {
        let quoted = format!("\"{key}\"");
        head.split(&quoted).skip(1).any(|after| after.trim_start().starts_with(':'))
    };
    if has("time_ns") && !has("type") {
        Ok(Format::JsonLines)
    } else if has("txns") || has("ops") {
        Ok(Format::Cases)
    } else if has("events") && !has("type") {
        Ok(Format::DbcopJson)
    } else if has("ClientId") && has("Input") {
        Ok(Format::Etcd)
    } else if has("Request") && has("Responses") {
        let advice = "these are the watches of an etcd client, which are not checked; pass the \
                      folder of the whole report";
        Err(HistoryError::new(advice.to_owned()))
    } else {
        Ok(Format::JepsenJson)
    }
}

fn unknown_text(first_line: &str) -> HistoryError {
    let start: String = first_line.chars().take(40).collect();
    HistoryError::new(format!(
        "unknown history format: the file begins with `{start}`; known formats are {}",
        known_formats()
    ))
}

pub(super) fn known_formats() -> String {
    Format::ALL.map(Format::name).join(", ")
}
