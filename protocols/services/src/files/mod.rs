//! The `files` service: a file system shared by many hosts.
//!
//! Files have flat names (`out/part-3`) and hold bytes. Acknowledged changes are durable, and
//! every client sees them after the heal. Requests come from clients or from an enclosing
//! protocol. MapReduce runs on any protocol that also implements [`FileSystem`].
//!
//! # Operations
//!
//! | [`FileOp`] | [`FileRet`] | in scripts |
//! |---|---|---|
//! | `Create` | `Done` | `{"create": "a"}` |
//! | `Read` | `Content` or `NoFile` | `{"read": {"file": "a", "offset": 0, "bytes": 9}}` |
//! | `Write` | `Done` or `Sealed` | `{"write": {"file": "a", "offset": 0, "content": "x"}}` |
//! | `Append` | `At` or `Sealed` | `{"append": {"to": "a", "record": "x"}}` |
//! | `Rename` | `Done` or `NoFile` | `{"rename": {"from": "a", "to": "b"}}` |
//! | `Snapshot` | `Done` or `NoFile` | `{"snapshot": {"from": "a", "to": "b"}}` |
//! | `Remove` | `Done` | `{"remove": "a"}` |
//! | `List` | `Listed` | `{"list": "out/"}` |
//! | `Length` | `Length` or `NoFile` | `{"length": "a"}` |
//! | `Seal` | `Done` | `{"seal": "a"}` |
//!
//! # Delivered items
//!
//! None.
//!
//! # Retries
//!
//! Clients do not repeat an operation that times out. It ends as `info`.
//!
//! A file system may retry internally, however. To make that safe, two guarantees are weaker than
//! on a local disk (Ghemawat et al., "The Google File System", SOSP 2003, section 2.7):
//!
//! - A record is appended atomically *at least once*. The file may also contain duplicates,
//!   partial records and zero padding.
//! - Creating an existing file and removing a missing file both succeed. A rename also succeeds
//!   if the source is missing and the target exists. Clients must therefore not reuse names.
//!
//! # Workloads
//!
//! | name | operations |
//! |---|---|
//! | `appends` | `Append` to the shared file `log`, and optionally `Read` |
//! | `writes` | `Write` to the client's own region of the file `regions` |
//! | `names` | `Create`, `Snapshot`, `Rename` and `Remove` under `names/`; optionally all others |
//! | `streams` | `Read`, `Write` or `Append` at full speed; no check judges the data |
//!
//! # Final operations
//!
//! Every client reads the files `log` and `regions`, and lists `names/`, each at any host.
//!
//! # Checks
//!
//! | name | workload | demands |
//! |---|---|---|
//! | `appends-kept` | `appends` | Final reads find every acknowledged record at its offset. |
//! | `records-sound` | `appends` | Reads return only records that were appended. |
//! | `writes-kept` | `writes` | Final reads find the last write in every region. |
//! | `names-kept` | `names` | The final listing has exactly the files that should exist. |
//!
//! # Offered by
//!
//! `gfs`, `colossus` and `directory`.

mod checks;
mod costs;
mod parse;
mod workloads;

use std::fmt;

use seedbed_sim::{NodeId, Service, Target, View};
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub use costs::{StorageCosts, StoredPiece, cost_measures};

use seedbed_common::compile_once;
use seedbed_common::generate::{Declaration, Json, between, json, one_of};
use seedbed_common::{
    CheckKind, Content, Exemption, HistoryMeasure, HistoryRecord, OptionsError, Protocol,
    TestableService, WorkloadKind,
};

/// The name prefix of the scenario's input files, which exist from the start of the run.
pub const INPUT: &str = "in/";

/// The name prefix of a run's output files.
pub const OUTPUT: &str = "out/";

const ALL_CHECKS: [&str; 4] = ["appends-kept", "writes-kept", "names-kept", "records-sound"];

/// The `files` service.
#[derive(Debug)]
pub enum Files {}

/// A file system that other protocols can run on.
pub trait FileSystem: Protocol<Service = Files> {
    /// The protocol name and one-line description of MapReduce on this file system.
    const MAPREDUCE: (&'static str, &'static str);

    /// Adapts the options for use inside another protocol. `first` names a role that exactly one
    /// host has in that protocol, such as the coordinator. GFS runs its master on that host.
    fn embedded_params(params: &Self::Params, first: &'static str) -> Self::Params {
        let _ = first;
        params.clone()
    }

    /// The exemptions of a protocol that embeds this one in `directory`.
    fn embedded_exemptions(directory: &str) -> Vec<Exemption> {
        let _ = directory;
        Vec::new()
    }

    /// Collects the files whose names start with `prefix` from the state of all hosts. Returns
    /// `None` if they cannot be determined now.
    fn collect_files(world: &View<'_, Self>, prefix: &str) -> Option<Vec<(String, Content)>>;
}

/// Implements [`Protocol::outputs`] for a file system. Returns the files under [`OUTPUT`] with that
/// prefix removed, and skips blank files.
pub fn outputs<F: FileSystem>(world: &View<'_, F>) -> Vec<(String, Vec<u8>)> {
    let files = F::collect_files(world, OUTPUT).unwrap_or_default().into_iter();
    let plain = |name: &str| name[OUTPUT.len()..].to_owned();
    files.filter_map(|(name, content)| Some((plain(&name), content.bytes()?.to_vec()))).collect()
}

/// A client operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FileOp {
    /// Create an empty file unless it exists.
    Create(String),
    /// Read a range (offset, length). Returns fewer bytes at the end of the file.
    Read(String, u64, u64),
    /// Write bytes at this offset. Creates the file if necessary.
    Write(String, u64, Content),
    /// Append a record atomically and return its offset. Creates the file if necessary.
    Append(String, Content),
    /// Rename a file, replacing the target if it exists.
    Rename(String, String),
    /// Remove a file.
    Remove(String),
    /// List the files whose names start with this prefix.
    List(String),
    /// Return the size of a file in bytes.
    Length(String),
    /// Atomically copy the first file to the second.
    Snapshot(String, String),
    /// Forbid all further changes to the content of the file with this name. Only GFS executes it.
    Seal(String),
}

/// The result of a completed operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FileRet {
    /// The operation succeeded.
    Done,
    /// The bytes read.
    Content(Content),
    /// The offset of the appended record.
    At(u64),
    /// The files, sorted by name.
    Listed(Vec<ListedFile>),
    /// The file size in bytes.
    Length(u64),
    /// There is no such file.
    NoFile,
    /// The write or append has failed, because the file is sealed.
    Sealed,
}

/// An entry of a file listing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListedFile {
    /// The file name.
    pub name: String,
    /// The hosts that store the start of the file, if the file system tracks them.
    pub holders: Vec<NodeId>,
}

impl FileOp {
    /// Extra bytes to add to the encoded size of a message.
    pub fn weight(&self) -> u64 {
        match self {
            FileOp::Write(_, _, content) | FileOp::Append(_, content) => content.weight(),
            FileOp::Create(_)
            | FileOp::Read(..)
            | FileOp::Rename(..)
            | FileOp::Remove(_)
            | FileOp::List(_)
            | FileOp::Length(_)
            | FileOp::Seal(_)
            | FileOp::Snapshot(..) => 0,
        }
    }
}

impl FileRet {
    /// Extra bytes to add to the encoded size of a message.
    pub fn weight(&self) -> u64 {
        match self {
            FileRet::Content(content) => content.weight(),
            FileRet::Done
            | FileRet::At(_)
            | FileRet::Listed(_)
            | FileRet::Length(_)
            | FileRet::Sealed
            | FileRet::NoFile => 0,
        }
    }
}

impl fmt::Display for FileOp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            FileOp::Create(name) => write!(f, "create {name}"),
            FileOp::Read(name, 0, u64::MAX) => write!(f, "read all of {name}"),
            FileOp::Read(name, offset, u64::MAX) => write!(f, "read {name} from {offset} on"),
            FileOp::Read(name, offset, len) => write!(f, "read {name} from {offset}, {len} bytes"),
            FileOp::Write(name, offset, content) => {
                write!(f, "write {name} at {offset}: {content}")
            }
            FileOp::Append(name, content) => write!(f, "append to {name}: {content}"),
            FileOp::Rename(from, to) => write!(f, "rename {from} to {to}"),
            FileOp::Remove(name) => write!(f, "remove {name}"),
            FileOp::Seal(name) => write!(f, "seal {name}"),
            FileOp::List(prefix) => write!(f, "list {prefix}*"),
            FileOp::Length(name) => write!(f, "length of {name}"),
            FileOp::Snapshot(from, to) => write!(f, "snapshot {from} as {to}"),
        }
    }
}

impl fmt::Display for FileRet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            FileRet::Done => f.write_str("done"),
            FileRet::Content(content) => write!(f, "{content}"),
            FileRet::At(offset) => write!(f, "at {offset}"),
            FileRet::Listed(files) if files.len() == 1 => write!(f, "1 file: {}", files[0].name),
            FileRet::Listed(files) => {
                let names: Vec<&str> = files.iter().map(|file| &*file.name).collect();
                write!(f, "{} files: {}", files.len(), names.join(" "))
            }
            FileRet::Length(len) => write!(f, "{len} bytes"),
            FileRet::Sealed => f.write_str("sealed"),
            FileRet::NoFile => f.write_str("no such file"),
        }
    }
}

impl FileOp {
    fn is_read(&self) -> bool {
        matches!(self, FileOp::Read(..) | FileOp::List(_) | FileOp::Length(_))
    }
}

impl Service for Files {
    const NAME: &'static str = "files";
    type Op = FileOp;
    type Ret = FileRet;
    /// The service delivers no items. An enclosing protocol receives only replies.
    type Item = ();

    fn describe_op(op: &FileOp) -> String {
        op.to_string()
    }

    fn describe_ret(ret: &FileRet) -> String {
        ret.to_string()
    }
}

impl TestableService for Files {
    const ABOUT: &'static str = "a file system shared by many hosts";
    const IS_READ: Option<fn(&Self::Op) -> bool> = Some(FileOp::is_read);
    const EXAMPLES: &'static [&'static str] = &[
        "create /a",
        r#"append {"to": "/a", "record": "record #;"}"#,
        r#"read {"file": "/a"}"#,
        "list /",
        "remove /a",
    ];
    const REFUSABLE_OPERATIONS: &'static [&'static str] = &["seal"];

    compile_once!();

    fn workloads() -> Vec<WorkloadKind<Self>> {
        workloads::all()
    }

    fn final_operations(_: &[NodeId]) -> Vec<(FileOp, Target)> {
        workloads::final_operations()
    }

    fn is_observation(_: &FileOp, ret: &FileRet) -> bool {
        !matches!(ret, FileRet::Done | FileRet::At(_))
    }

    fn checks() -> Vec<CheckKind<Self>> {
        let checks = [
            CheckKind::new(
                "appends-kept",
                "final reads find every acknowledged record at its returned offset",
                checks::appends_kept,
            ),
            CheckKind::new(
                "writes-kept",
                "final reads find the last write in every region",
                checks::writes_kept,
            ),
            CheckKind::new(
                "names-kept",
                "the final listing has exactly the files that were created and not removed",
                checks::names_kept,
            ),
            CheckKind::new(
                "records-sound",
                "reads return only records that were appended",
                checks::records_sound,
            ),
        ];
        checks.map(|check| check.needing_write(|op: &FileOp| !op.is_read())).into()
    }

    fn history_measures() -> Vec<HistoryMeasure<Self>> {
        vec![
            HistoryMeasure::<Self>::new(
                "bytes_read_per_s",
                "bytes read per second, over all clients; it needs a workload that reads",
                |records: &[HistoryRecord<Files>]| {
                    checks::rate(records, |_, ret| match ret {
                        FileRet::Content(content) => content.len(),
                        _ => 0,
                    })
                },
            )
            .absent_because("no workload read any bytes"),
            HistoryMeasure::<Self>::new(
                "bytes_written_per_s",
                "bytes written or appended per second, over all clients",
                |records: &[HistoryRecord<Files>]| {
                    checks::rate(records, |op, _| match op {
                        FileOp::Write(_, _, content) | FileOp::Append(_, content) => content.len(),
                        _ => 0,
                    })
                },
            )
            .absent_because("no workload wrote any bytes"),
        ]
    }

    fn parse_op(value: &Value) -> Result<FileOp, OptionsError> {
        parse::operation(value)
    }

    fn generated_fields(guarantees: &[&str]) -> Declaration {
        let size = between("24B", "64B");
        let appends =
            json!({ "appends": { "reads": one_of(["0%", "10%", "50%"]), "record": size } });
        // A large region spans several chunks. A large record would be refused.
        let region = one_of([size.clone(), size, between("64B", "1KiB")]);
        let writes = json!({ "writes": { "region": region } });
        let names = json!({ "names": { "contents": one_of(["0%", "30%", "60%"]) } });
        // A check is unknown without the workload that it judges.
        let with = |workloads: Json, checks: &[&str]| {
            let checks: Vec<_> =
                checks.iter().copied().filter(|name| guarantees.contains(name)).collect();
            Declaration::new().workloads(workloads).checks(checks)
        };
        Declaration::one_of([
            with(json!([appends]), &["appends-kept", "records-sound"]),
            with(json!([writes]), &["writes-kept"]),
            with(json!([names]), &["names-kept"]),
            with(json!([appends, names]), &["appends-kept", "records-sound", "names-kept"]),
            with(json!([appends, writes, names]), &ALL_CHECKS),
        ])
    }
}
