//! Workloads and final operations of the `files` service.

use seedbed_common::units::{Nanos, Probability, Size};
use seedbed_common::{
    Content, OperationMix, OptionsError, WorkloadKind, WorkloadPlan, client_config, options,
    workload_options,
};
use seedbed_sim::{ClientView, Next, Outcome, Rng, Target, Workload};
use serde::{Deserialize, Serialize};

use super::{FileOp, FileRet, Files};

/// The file that all clients append to.
pub(super) const LOG: &str = "log";
/// The file in which each client has a region of its own.
pub(super) const REGIONS: &str = "regions";
/// The prefix of the files that clients create, rename and remove.
pub(super) const NAMES: &str = "names/";

pub(super) fn all() -> Vec<WorkloadKind<Files>> {
    vec![
        WorkloadKind::new(
            "appends",
            "clients append records to one shared file and may read it",
            appends,
        ),
        WorkloadKind::new(
            "writes",
            "each client repeatedly overwrites its own region of one file",
            writes,
        ),
        WorkloadKind::new("names", "clients create, copy, rename and remove files", names),
        WorkloadKind::new(
            "streams",
            "each client reads, writes or appends at full speed; the data is not checked",
            streams,
        ),
    ]
}

/// The operations that every client runs after heal.
pub(super) fn final_operations() -> Vec<(FileOp, Target)> {
    let read = |name: &str| FileOp::Read(name.to_owned(), 0, u64::MAX);
    let ops = [read(LOG), read(REGIONS), FileOp::List(NAMES.to_owned())];
    ops.map(|op| (op, Target::Any)).to_vec()
}

workload_options! {
    /// The options of the workload `appends`.
    struct Appends(clients = 3, timeout_secs = 2) {
        /// The size of a record.
        #[range("24B..1MiB", usual = "24B..64KiB")]
        record: Size = Size(100),
        /// The share of operations that read the file.
        #[range("0%..100%", usual = "0%..100%")]
        reads: Probability = Probability::NEVER,
    }
}

workload_options! {
    /// The options of the workload `writes`.
    struct Writes(clients = 3, timeout_secs = 2) {
        /// The size of each client's region.
        #[range("24B..1MiB", usual = "24B..64KiB")]
        region: Size = Size(100),
    }
}

workload_options! {
    /// The options of the workload `names`.
    struct Names(clients = 3, timeout_secs = 2) {
        /// The share of operations that involve content. They copy the files of `appends` and
        /// `writes`, and read, measure, list, seal or change the copies.
        #[range("0%..100%", usual = "0%..100%")]
        contents: Probability = Probability::NEVER,
    }
}

options! {
    /// The options of the workload `streams`.
    struct Streams {
        /// The number of clients.
        #[range("1..1000000", usual = "1..1000")]
        clients: u32 = 1,
        /// Required. `read` reads random offsets of random files, `write` fills one file per
        /// client, and `append` appends to one shared file.
        doing: Option<StreamMode> = None,
        /// The bytes per operation. Written data is blank: only its size is simulated.
        #[range("1B..1GiB", usual = "256B..64MiB")]
        piece: Size = Size(1 << 20),
        /// The number of operations per client. Unlimited if omitted.
        #[range("0..1000000000", usual = "1..100000")]
        times: Option<u32> = None,
        /// The name prefix of the files to read.
        files: String = String::new(),
        /// The size of each file to read.
        #[range("0B..1024GiB", usual = "1KiB..100GiB")]
        size: Size = Size(1 << 20),
        /// The number of files to read.
        #[range("1..1000000", usual = "1..10000")]
        count: u32 = 1,
        /// The client timeout for one operation.
        #[range("1ns..1000h", usual = "50ms..10min")]
        timeout: Nanos = Nanos::from_secs(60),
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum StreamMode {
    Read,
    Write,
    Append,
}

fn appends(options: Appends) -> Result<WorkloadPlan<Files>, OptionsError> {
    let size = options.record.0;
    let mix = OperationMix::<Files>::new()
        .share(options.reads, Target::Any, |_| FileOp::Read(LOG.to_owned(), 0, u64::MAX))
        .rest(Target::Any, move |client| {
            FileOp::Append(LOG.to_owned(), line(client.number, client.count(), size))
        });
    Ok(options.plan(mix))
}

fn writes(options: Writes) -> Result<WorkloadPlan<Files>, OptionsError> {
    let size = options.region.0;
    let mix = OperationMix::<Files>::new().rest(Target::Leader, move |client| {
        let content = line(client.number, client.count(), size);
        FileOp::Write(REGIONS.to_owned(), u64::from(client.number) * size, content)
    });
    Ok(options.plan(mix))
}

fn names(options: Names) -> Result<WorkloadPlan<Files>, OptionsError> {
    let mut mix = OperationMix::<Files, String>::new();
    if options.contents != Probability::NEVER {
        mix = mix.share(options.contents, Target::Any, |client| {
            let fresh = format!("{NAMES}c{}.{}", client.number + 1, client.count());
            content_operation(fresh, client.kept, client.rng)
        });
    }
    let mix = mix
        .rest(Target::Any, |client| {
            let fresh = format!("{NAMES}c{}.{}", client.number + 1, client.count());
            let choice = client.rng.below(4);
            if client.kept.is_empty() || choice == 0 {
                return FileOp::Create(fresh);
            }
            let index = client.rng.below(client.kept.len() as u64) as usize;
            match choice {
                1 => FileOp::Snapshot(client.kept[index].clone(), fresh),
                2 => FileOp::Rename(client.kept.swap_remove(index), fresh),
                _ => FileOp::Remove(client.kept.swap_remove(index)),
            }
        })
        // A client uses only files that are known to exist.
        .keep(|op, ret| match (op, ret) {
            (
                FileOp::Create(name) | FileOp::Rename(_, name) | FileOp::Snapshot(_, name),
                FileRet::Done,
            ) => Some(name.clone()),
            _ => None,
        });
    Ok(options.plan(mix))
}

/// A change of a copy must not reach its source, which `appends-kept` and `writes-kept` check.
fn content_operation(fresh: String, kept: &mut Vec<String>, rng: &mut Rng) -> FileOp {
    if kept.is_empty() {
        return FileOp::Create(fresh);
    }
    let choice = rng.below(9);
    if choice < 2 {
        let source = if rng.below(2) == 0 { LOG } else { REGIONS };
        return FileOp::Snapshot(source.to_owned(), fresh);
    }
    let index = rng.below(kept.len() as u64) as usize;
    let content = Content::from(vec![b'x'; 20 * rng.below(4) as usize]);
    match choice {
        2 => FileOp::Length(kept[index].clone()),
        3 => FileOp::Read(kept[index].clone(), rng.below(300), rng.below(300)),
        4 => FileOp::List(NAMES.to_owned()),
        5 => FileOp::Seal(kept[index].clone()),
        // A late copy of a change creates a removed file again, so the client leaves this one.
        6 => FileOp::Append(kept.swap_remove(index), content),
        _ => FileOp::Write(kept.swap_remove(index), rng.below(300), content),
    }
}

fn streams(options: Streams) -> Result<WorkloadPlan<Files>, OptionsError> {
    let clients = options.clients;
    let doing = options.doing.ok_or_else(|| {
        OptionsError::new("", "`doing` is missing: use `read`, `write` or `append`")
    })?;
    let config = client_config(clients, None, options.timeout);
    let program = move |_| {
        Box::new(Streamer { options: options.clone(), doing, done: 0 }) as Box<dyn Workload<Files>>
    };
    Ok(WorkloadPlan::new(clients, config, program))
}

/// Builds a unique line for an operation, such as `c3.17;......`. `size` must be at least 24.
pub(super) fn line(client: u32, number: u64, size: u64) -> Content {
    let mut line = format!("c{}.{number};", client + 1).into_bytes();
    line.resize(size as usize - 1, b'.');
    line.push(b'\n');
    line.into()
}

struct Streamer {
    options: Streams,
    doing: StreamMode,
    done: u32,
}

impl Workload<Files> for Streamer {
    fn next(
        &mut self,
        client: &ClientView<'_>,
        _: Option<(&FileOp, &Outcome<FileRet>)>,
        rng: &mut Rng,
    ) -> Next<FileOp> {
        if self.options.times == Some(self.done) {
            return Next::Done;
        }
        let piece = self.options.piece.0;
        let written = u64::from(self.done) * piece;
        self.done += 1;
        let op = match self.doing {
            StreamMode::Read => {
                let file = rng.below(u64::from(self.options.count.max(1)));
                let pieces = (self.options.size.0 / piece.max(1)).max(1);
                let name = format!("{}{file:05}", self.options.files);
                FileOp::Read(name, rng.below(pieces) * piece, piece)
            }
            StreamMode::Write => {
                let name = format!("stream-{}", client.number + 1);
                FileOp::Write(name, written, Content::Blank(piece))
            }
            StreamMode::Append => FileOp::Append("stream".to_owned(), Content::Blank(piece)),
        };
        Next::Invoke(op, Target::Leader)
    }
}
