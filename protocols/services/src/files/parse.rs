//! The script syntax of operations: `{"append": {"to": "log", "record": "one"}}`.

use seedbed_common::{Content, OptionsError, parse_options};
use serde::Deserialize;
use serde_json::Value;

use super::FileOp;

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum ScriptOp {
    Create(String),
    Read(ReadArgs),
    Write(WriteArgs),
    Append(AppendArgs),
    Rename(PathPair),
    Remove(String),
    List(String),
    Length(String),
    Snapshot(PathPair),
    Seal(String),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ReadArgs {
    file: String,
    #[serde(default)]
    offset: u64,
    #[serde(default = "everything")]
    bytes: u64,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WriteArgs {
    file: String,
    #[serde(default)]
    offset: u64,
    content: Content,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct AppendArgs {
    to: String,
    record: Content,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct PathPair {
    from: String,
    to: String,
}

fn everything() -> u64 {
    u64::MAX
}

pub(super) fn operation(value: &Value) -> Result<FileOp, OptionsError> {
    Ok(match parse_options(value)? {
        ScriptOp::Create(name) => FileOp::Create(name),
        ScriptOp::Read(args) => FileOp::Read(args.file, args.offset, args.bytes),
        ScriptOp::Write(args) => FileOp::Write(args.file, args.offset, args.content),
        ScriptOp::Append(args) => FileOp::Append(args.to, args.record),
        ScriptOp::Rename(args) => FileOp::Rename(args.from, args.to),
        ScriptOp::Remove(name) => FileOp::Remove(name),
        ScriptOp::Seal(name) => FileOp::Seal(name),
        ScriptOp::List(prefix) => FileOp::List(prefix),
        ScriptOp::Length(name) => FileOp::Length(name),
        ScriptOp::Snapshot(args) => FileOp::Snapshot(args.from, args.to),
    })
}
