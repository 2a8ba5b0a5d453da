//! What clients do with files, and what they look at in the end.

use seedbed_sim::{ClientView, Next, Outcome, Rng, Target, Workload};
use serde::{Deserialize, Serialize};

use super::{FileOp, FileRet, Files};
use crate::Content;
use crate::mix::{OperationMix, client_config};
use crate::options::options;
use crate::service::{OptionsError, WorkloadKind, WorkloadPlan, parse_options};
use crate::units::{Chance, Nanos, Rate, Size};

/// The file that all clients append to.
pub(super) const LOG: &str = "log";
/// The file in which each client has a region of its own.
pub(super) const REGIONS: &str = "regions";
/// Where clients make, rename and remove files.
pub(super) const NAMES: &str = "names/";

pub(super) fn all() -> Vec<WorkloadKind<Files>> {
    vec![
        WorkloadKind {
            name: "appends",
            about: "clients append records to one file, as to a queue, and read it now and then",
            options: Appends::schema,
            build: |options| appends(parse_options(options)?),
        },
        WorkloadKind {
            name: "writes",
            about: "each client writes its own region of one file again and again",
            options: Writes::schema,
            build: |options| writes(parse_options(options)?),
        },
        WorkloadKind {
            name: "names",
            about: "clients make files, copy them, rename them and remove them",
            options: Names::schema,
            build: |options| names(parse_options(options)?),
        },
        WorkloadKind {
            name: "streams",
            about: "each client reads, writes or appends as fast as it can, without looking",
            options: Streams::schema,
            build: |options| streams(parse_options(options)?),
        },
    ]
}

/// What every client does after heal.
pub(super) fn finals() -> Vec<(FileOp, Target)> {
    let read = |name: &str| FileOp::Read(name.to_owned(), 0, u64::MAX);
    let ops = [read(LOG), read(REGIONS), FileOp::List(NAMES.to_owned())];
    ops.map(|op| (op, Target::Any)).to_vec()
}

options! {
    /// The options of the workload `appends`.
    struct Appends {
        /// How many clients.
        #[range("1..1000000", usual = "1..1000")]
        clients: u32 = 3,
        /// How many operations there are in a time, over all clients.
        #[range("1/1000h..1000000000/s", usual = "1/min..100000/s")]
        rate: Rate = Rate { count: 10, per: Nanos::from_secs(1) },
        /// How long a record is.
        #[range("24B..1MiB", usual = "24B..64KiB")]
        record: Size = Size(100),
        /// How many operations read the file instead.
        #[range("0%..100%", usual = "0%..100%")]
        reads: Chance = Chance::NEVER,
        /// When a client gives an operation up.
        #[range("1ns..1000h", usual = "50ms..10min")]
        timeout: Nanos = Nanos::from_secs(2),
    }
}

options! {
    /// The options of the workload `writes`.
    struct Writes {
        /// How many clients.
        #[range("1..1000000", usual = "1..1000")]
        clients: u32 = 3,
        /// How many operations there are in a time, over all clients.
        #[range("1/1000h..1000000000/s", usual = "1/min..100000/s")]
        rate: Rate = Rate { count: 10, per: Nanos::from_secs(1) },
        /// How long the region of a client is.
        #[range("24B..1MiB", usual = "24B..64KiB")]
        region: Size = Size(100),
        /// When a client gives an operation up.
        #[range("1ns..1000h", usual = "50ms..10min")]
        timeout: Nanos = Nanos::from_secs(2),
    }
}

options! {
    /// The options of the workload `names`.
    struct Names {
        /// How many clients.
        #[range("1..1000000", usual = "1..1000")]
        clients: u32 = 3,
        /// How many operations there are in a time, over all clients.
        #[range("1/1000h..1000000000/s", usual = "1/min..100000/s")]
        rate: Rate = Rate { count: 10, per: Nanos::from_secs(1) },
        /// When a client gives an operation up.
        #[range("1ns..1000h", usual = "50ms..10min")]
        timeout: Nanos = Nanos::from_secs(2),
    }
}

options! {
    /// The options of the workload `streams`.
    struct Streams {
        /// How many clients.
        #[range("1..1000000", usual = "1..1000")]
        clients: u32 = 1,
        /// Required. `read` reads random places of random files, `write` fills a file for each
        /// client, and `append` appends to one shared file.
        doing: Option<Doing> = None,
        /// How many bytes an operation moves. They are blank.
        #[range("1B..1GiB", usual = "256B..64MiB")]
        piece: Size = Size(1 << 20),
        /// How many operations each client has; without an end if absent.
        #[range("0..1000000000", usual = "1..100000")]
        times: Option<u32> = None,
        /// The files that are read: their names begin like this.
        files: String = String::new(),
        /// The bytes of each of them.
        #[range("0B..1024GiB", usual = "1KiB..100GiB")]
        size: Size = Size(1 << 20),
        /// How many of them there are.
        #[range("1..1000000", usual = "1..10000")]
        count: u32 = 1,
        /// When a client gives an operation up.
        #[range("1ns..1000h", usual = "50ms..10min")]
        timeout: Nanos = Nanos::from_secs(60),
    }
}

/// What clients of `streams` do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Doing {
    Read,
    Write,
    Append,
}

fn appends(options: Appends) -> Result<WorkloadPlan<Files>, OptionsError> {
    let config = client_config(options.clients, Some(options.rate), options.timeout);
    let size = options.record.0;
    let mix = OperationMix::<Files>::new()
        .share(options.reads, Target::Any, |_| FileOp::Read(LOG.to_owned(), 0, u64::MAX))
        .rest(Target::Any, move |client| {
            FileOp::Append(LOG.to_owned(), line(client.number, client.count(), size))
        });
    Ok(mix.plan(options.clients, config))
}

fn writes(options: Writes) -> Result<WorkloadPlan<Files>, OptionsError> {
    let config = client_config(options.clients, Some(options.rate), options.timeout);
    let size = options.region.0;
    let mix = OperationMix::<Files>::new().rest(Target::Leader, move |client| {
        let content = line(client.number, client.count(), size);
        FileOp::Write(REGIONS.to_owned(), u64::from(client.number) * size, content)
    });
    Ok(mix.plan(options.clients, config))
}

fn names(options: Names) -> Result<WorkloadPlan<Files>, OptionsError> {
    let config = client_config(options.clients, Some(options.rate), options.timeout);
    let mix = OperationMix::<Files, String>::new()
        .rest(Target::Any, |client| {
            let fresh = format!("{NAMES}c{}.{}", client.number + 1, client.count());
            let choice = client.rng.below(4);
            if client.kept.is_empty() || choice == 0 {
                return FileOp::Create(fresh);
            }
            let place = client.rng.below(client.kept.len() as u64) as usize;
            match choice {
                1 => FileOp::Snapshot(client.kept[place].clone(), fresh),
                2 => FileOp::Rename(client.kept.swap_remove(place), fresh),
                _ => FileOp::Remove(client.kept.swap_remove(place)),
            }
        })
        // A client uses only files that it knows to be there.
        .keep(|op, ret| match (op, ret) {
            (
                FileOp::Create(name) | FileOp::Rename(_, name) | FileOp::Snapshot(_, name),
                FileRet::Done,
            ) => Some(name.clone()),
            _ => None,
        });
    Ok(mix.plan(options.clients, config))
}

fn streams(options: Streams) -> Result<WorkloadPlan<Files>, OptionsError> {
    let clients = options.clients;
    let doing = options.doing.ok_or_else(|| OptionsError::new("", "`doing` is missing"))?;
    let config = client_config(clients, None, options.timeout);
    let program = move |_| {
        Box::new(Streamer { options: options.clone(), doing, done: 0 }) as Box<dyn Workload<Files>>
    };
    Ok(WorkloadPlan::new(clients, config, program))
}

/// A line that only one operation writes: `c3.17;......`. `size` must be at least 24.
pub(super) fn line(client: u32, number: u64, size: u64) -> Content {
    let mut line = format!("c{}.{number};", client + 1).into_bytes();
    line.resize(size as usize - 1, b'.');
    line.push(b'\n');
    line.into()
}

struct Streamer {
    options: Streams,
    doing: Doing,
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
        let (place, piece) = (u64::from(self.done), self.options.piece.0);
        self.done += 1;
        let op = match self.doing {
            Doing::Read => {
                let file = rng.below(u64::from(self.options.count.max(1)));
                let places = (self.options.size.0 / piece.max(1)).max(1);
                let name = format!("{}{file:05}", self.options.files);
                FileOp::Read(name, rng.below(places) * piece, piece)
            }
            Doing::Write => {
                let name = format!("stream-{}", client.number + 1);
                FileOp::Write(name, place * piece, Content::Blank(piece))
            }
            Doing::Append => FileOp::Append("stream".to_owned(), Content::Blank(piece)),
        };
        Next::Invoke(op, Target::Leader)
    }
}
