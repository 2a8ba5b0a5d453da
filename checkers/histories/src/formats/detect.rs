//! Recognizes the format of a file, including some that cannot be read.
//!
//! A reader quotes the file in its errors, so it only gets a text that has the marks of its format.
//! Any other file may be a configuration with passwords, and no error here quotes it.

use seedbed_checkers::history::HistoryError;

use super::{Format, jepsen, log_lines, sessions};

/// Binary files by their first bytes, each with the advice for the user.
const UNSUPPORTED: [(&[u8], &str); 5] = [
    (b"JEPSEN", "this is Jepsen's binary test file; pass the history.edn beside it"),
    (b"PK\x03\x04", "this is a zip archive; unpack it first"),
    (b"\xfd7zXZ", "this file is compressed with xz; unpack it first"),
    (b"\x28\xb5\x2f\xfd", "this file is compressed with zstd; unpack it first"),
    (b"BZh9", "this file is compressed with bzip2; unpack it first"),
];

/// The number of bytes or characters in which a format must show itself.
const HEAD_LENGTH: usize = 4096;

/// The number of lines, such as comments, after which an error still looks for a history.
const TITLE_LINES_MAX: usize = 5;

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
    Ok(None)
}

/// The format of a text: `given` if there is one, or else the one that it seems to have.
pub(super) fn text_format(text: &str, given: Option<Format>) -> Result<Format, HistoryError> {
    let fits = |format: &Format| is_blank(text) || has_marks(text, *format);
    let Some(given) = given else {
        let guess = guess_format(text)?;
        return if fits(&guess) { Ok(guess) } else { Err(unknown_format(text, guess)) };
    };
    if fits(&given) {
        return Ok(given);
    }
    let help = match guess_format(text).ok().filter(fits) {
        Some(guess) => format!("use `--from {guess}`"),
        None => format!("expected records such as {}", example(given)),
    };
    Err(HistoryError::new(format!("this is not a history in the format `{given}`: {help}")))
}

/// The error for a text that lacks the marks of `guess`.
fn unknown_format(text: &str, guess: Format) -> HistoryError {
    for (line, (offset, _)) in (2..).zip(text.match_indices('\n').take(TITLE_LINES_MAX)) {
        let rest = &text[offset..];
        if let Some(format) = guess_format(rest).ok().filter(|format| has_marks(rest, *format)) {
            let problem = format!(
                "a history in the format `{format}` seems to begin here; remove the text around it"
            );
            return HistoryError::new(problem).on_line(line);
        }
    }
    HistoryError::new(format!(
        "unknown history format: expected records such as {}; known formats are {}",
        example(guess),
        known_formats()
    ))
}

/// Whether a text has only comments and empty lists.
fn is_blank(text: &str) -> bool {
    text.lines().all(|line| {
        let rest = line.trim_start_matches(|c: char| "[](),".contains(c) || c.is_whitespace());
        rest.is_empty() || rest.starts_with(';')
    })
}

/// Whether a text is clearly meant to have this format, even if it is malformed.
fn has_marks(text: &str, format: Format) -> bool {
    let has = |key: &str| json_values(text, key).next().is_some();
    let mut lines = text.lines().map(str::trim);
    match format {
        Format::JsonLines => {
            ["time_ns", "process", "kind", "op"].into_iter().filter(|key| has(key)).count() >= 3
        }
        Format::JepsenEdn | Format::JepsenJson => has_operation_map(text),
        Format::JepsenLog => lines.any(|line| log_lines::record_of(line).is_some()),
        Format::Cases => {
            let values = json_values(text, "txns").chain(json_values(text, "ops"));
            let mut lists = values.filter_map(|value| value.strip_prefix('[')).map(str::trim_start);
            let has_process = has("process");
            lists.any(|list| list.starts_with(']') || (list.starts_with('{') && has_process))
        }
        Format::Plume => is_plume(text.trim_start()),
        Format::AwditTest => sessions::is_awdit_test(text),
        Format::DbcopJson => has("events") && has("committed"),
        Format::DbcopText => is_dbcop_text(text),
        Format::Etcd => has("ClientId") && has("Input"),
        Format::DbcopBincode | Format::Cobra => false,
    }
}

/// Whether a text in EDN or JSON has a `type` as in Jepsen, and another key of an operation.
fn has_operation_map(text: &str) -> bool {
    // YAML may have the same words, but its first line is not a map, a list or a tag.
    let first = text.lines().map(str::trim).find(|line| !line.is_empty() && !line.starts_with(';'));
    let first = first.unwrap_or_default();
    if !(first.starts_with(['{', '[', '(']) || (first.starts_with('#') && first.contains('{'))) {
        return false;
    }
    let words = || text.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty());
    let has_kind = |kinds: &[&str]| {
        let is_kind = |word: &str| kinds.iter().any(|kind| kind.eq_ignore_ascii_case(word));
        words().zip(words().skip(1)).any(|(key, kind)| key == "type" && is_kind(kind))
    };
    let has = |keys: &[&str]| words().any(|word| keys.contains(&word));
    // Many logs have the type `info`, so it needs more evidence.
    (has_kind(&["invoke", "ok", "fail"]) && has(&["f", "value", "process", "client"]))
        || (has_kind(&["info"]) && has(&["f"]) && has(&["process", "client"]))
}

/// The text that follows each occurrence of a key in JSON.
fn json_values<'a>(text: &'a str, key: &'a str) -> impl Iterator<Item = &'a str> {
    text.match_indices(key).filter_map(move |(start, _)| {
        let after = text[start + key.len()..].strip_prefix('"')?.trim_start().strip_prefix(':')?;
        text[..start].ends_with('"').then(|| after.trim_start())
    })
}

/// A record with the keys that a format needs.
fn example(format: Format) -> &'static str {
    match format {
        Format::JsonLines => r#"{"time_ns": 5, "process": "c1", "kind": "invoke", "op": "read"}"#,
        Format::JepsenEdn => jepsen::EXAMPLE,
        Format::JepsenJson => jepsen::JSON_EXAMPLE,
        Format::JepsenLog => "`0 :invoke :read nil`",
        Format::Cases => r#"{"txns": [{"process": 0, "ops": [["w", "x", 1]]}]}"#,
        Format::Plume => "`r(key,value,session,transaction)`",
        Format::AwditTest => "`r KEY VALUE`",
        Format::DbcopJson => r#"[[{"events": [["w", 0, 1]], "committed": true}]]"#,
        Format::DbcopText => "`[x:=1 y==2]`",
        Format::Etcd => r#"{"ClientId": 1, "Input": {}, "Call": 5, "Output": {}, "Return": 9}"#,
        Format::DbcopBincode | Format::Cobra => "those of the tool's binary files",
    }
}

/// Guesses the format from the start of a text. The default is the easiest format to write.
fn guess_format(text: &str) -> Result<Format, HistoryError> {
    let text = text.trim_start();
    let head = text.char_indices().nth(HEAD_LENGTH).map_or(text, |(end, _)| &text[..end]);
    if head.is_empty() {
        return Ok(Format::JsonLines);
    }
    if is_plume(head) {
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
    if head.starts_with([';', '#', '(']) && (is_blank(text) || has_operation_map(text)) {
        return Ok(Format::JepsenEdn);
    }
    // Unrelated log lines may come first.
    Ok(if has_log_records() { Format::JepsenLog } else { Format::JepsenJson })
}

fn is_plume(head: &str) -> bool {
    head.starts_with("r(") || head.starts_with("w(")
}

/// Whether the first line that is not a comment begins like `[x:=1` or `[x==1`.
fn is_dbcop_text(head: &str) -> bool {
    let mut lines = head.lines().map(str::trim);
    let is_separator = |line: &str| line.chars().all(|c| c == '-');
    let first = lines.find(|line| !is_separator(line) && !line.starts_with("//"));
    let Some(inside) = first.and_then(|line| line.strip_prefix('[')) else { return false };
    let operator =
        inside.trim_start().trim_start_matches(|c: char| c.is_alphanumeric() || c == '_');
    operator.starts_with(":=") || operator.starts_with("==")
}

/// Distinguishes the JSON formats by the keys near the start of the text.
fn json_format(head: &str) -> Result<Format, HistoryError> {
    let has = |key: &str| json_values(head, key).next().is_some();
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

pub(super) fn known_formats() -> String {
    Format::ALL.map(Format::name).join(", ")
}
