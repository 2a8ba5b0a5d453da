//! The rules for damaged files.
//!
//! Recovery has a branch for each place and kind of damage, and a fault seldom hits a given one.
//! This invariant therefore boots a second node from a damaged copy of a host's files, as CORDS
//! does (Ganesan et al., FAST 2017). The copy takes no part in the run.

use std::collections::BTreeMap;
use std::ops::Range;

use seedbed_common::parts::journal::{self, HEADER_BYTES};
use seedbed_sim::Observation::Booted;
use seedbed_sim::rng::{Purpose, Streams};
use seedbed_sim::testing::NodeHarness;
use seedbed_sim::{DiskView, Invariant, InvariantResult, NodeId, Rng, View, Watch, invariant};

use super::ensure_of;
use crate::log::{Entry, Index, Payload, Term};
use crate::message::Message;
use crate::node::Raft;
use crate::storage::{self, LOG, STATE, first_index_of, next_payload, read_segment_header};

/// Damage detected (see `storage`): a host recovers from all that a crash can leave behind, and
/// refuses to boot if a file is corrupt.
pub(super) fn damage_detected() -> Box<dyn Invariant<Raft>> {
    let mut restarts: u32 = 0;
    let about = "recovery repairs the effects of a crash, and detects corruption";
    invariant::<Raft>("damage-detected", about, Watch::BOOTED, move |seen, world| {
        let Booted { host, node } = *seen else { return Ok(()) };
        if node.log().last_index() == 0 {
            return Ok(());
        }
        restarts += 1;
        // Each trial decodes the whole log twice, so a run with many restarts skips most of them.
        if !restarts.is_power_of_two() {
            return Ok(());
        }
        Trial::new(host, node, world).map_or(Ok(()), |trial| trial.run(world))
    })
}

/// The content of each file.
type Files = BTreeMap<String, Vec<u8>>;

/// One copy of a host's files, which gets one kind of damage.
struct Trial {
    host: NodeId,
    files: Files,
    /// A node that has booted from the undamaged files.
    intact: NodeHarness<Raft>,
    rng: Rng,
}

/// The damage that a trial has done.
struct Damage {
    description: String,
    /// The state that must survive. `None` if the host must refuse to boot.
    survivor: Option<Survivor>,
}

#[derive(PartialEq, Eq)]
struct Survivor {
    term: Term,
    last_index: Index,
}

/// The layout of a file of the log.
struct SegmentLayout {
    name: String,
    first: Index,
    /// The bytes of the header, and then those of each record.
    parts: Vec<Range<usize>>,
    /// The checksum of the last record.
    checksum: u64,
    is_last: bool,
}

impl Trial {
    /// Returns `None` if a fault has already damaged the files.
    fn new(host: NodeId, node: &Raft, world: &View<'_, Raft>) -> Option<Trial> {
        let files = copy_files(&world.disk(host))?;
        let intact = boot(host, node, &files, world);
        let rng = Streams::new(world.now().nanos()).open(Purpose::Script, 0);
        (!intact.node().has_disk_failed).then_some(Trial { host, files, intact, rng })
    }

    fn run(mut self, world: &View<'_, Raft>) -> InvariantResult {
        let damage = match self.rng.below(8) {
            0..3 => self.flip_bit(),
            3 => self.overwrite_record(),
            4 | 5 => self.tear_segment(),
            6 => self.undo_truncation(),
            _ => self.tear_state(),
        };
        let Some(Damage { description, survivor }) = damage else { return Ok(()) };
        let host = self.host;
        let copy = boot(host, self.intact.node(), &self.files, world);
        let node = copy.node();
        let Some(survivor) = survivor else {
            return ensure_of(host, node.has_disk_failed, || {
                format!("would boot despite {description}")
            });
        };
        ensure_of(host, !node.has_disk_failed, || format!("would not boot after {description}"))?;
        let found = Survivor { term: node.term(), last_index: node.log().last_index() };
        let is_prefix = self.intact.node().log().entries().starts_with(node.log().entries());
        ensure_of(host, found == survivor && is_prefix, || {
            format!("would recover the wrong term or log after {description}")
        })
    }

    /// Bit rot. Headers are short, so half of the flips go there.
    fn flip_bit(&mut self) -> Option<Damage> {
        let ranges = storage::checked_ranges(&self.intact.disk().view());
        let name = self.rng.pick(&Vec::from_iter(self.files.keys().cloned()))?.clone();
        let in_file: Vec<_> = ranges.into_iter().filter(|(file, _)| *file == name).collect();
        let Range { start, mut end } = self.rng.pick(&in_file)?.1;
        if self.rng.below(2) == 0 {
            end = end.min(start + HEADER_BYTES as u64);
        }
        let offset = self.rng.range(start..end) as usize;
        self.files.get_mut(&name)?[offset] ^= 1 << self.rng.below(8);
        let description = format!("a flipped bit at byte {offset} of {name}");
        Some(Damage { description, survivor: None })
    }

    /// Several wrong bits in a record. Only later data shows that the record was once complete.
    fn overwrite_record(&mut self) -> Option<Damage> {
        let SegmentLayout { name, parts, is_last, .. } = self.pick_segment()?;
        let records = &parts[1..];
        let record = if is_last { self.rng.pick(records.split_last()?.1) } else { records.last() };
        let offset = record?.start + HEADER_BYTES;
        self.files.get_mut(&name)?[offset] ^= u8::MAX;
        Some(Damage { description: format!("a wrong byte {offset} in {name}"), survivor: None })
    }

    /// A crash has cut off or garbled the end of a segment, from its header or its last record on.
    fn tear_segment(&mut self) -> Option<Damage> {
        let SegmentLayout { name, first, parts, is_last, .. } = self.pick_segment()?;
        let position = if self.rng.below(4) == 0 { 0 } else { parts.len() - 1 };
        let part = &parts[position];
        // The next segment has the record's checksum. If that survives, the record looks corrupt.
        let length = if is_last { part.len() } else { HEADER_BYTES };
        let offset = part.start + self.rng.below(length as u64) as usize;
        let bytes = self.files.get_mut(&name)?;
        if self.rng.below(2) == 0 {
            bytes.truncate(offset);
        }
        for byte in &mut bytes[offset..] {
            *byte ^= u8::MAX;
        }
        let intact = self.intact.node();
        let whole_records = position.saturating_sub(1) as u64;
        let last_index = (first - 1 + whole_records).max(intact.snapshot().index);
        Some(Damage {
            description: format!("a torn write from byte {offset} of {name}"),
            survivor: Some(Survivor { term: intact.term(), last_index }),
        })
    }

    /// A crash has undone a truncation, so a segment has an entry that the next one replaces.
    fn undo_truncation(&mut self) -> Option<Damage> {
        let segment = self.pick_segment().filter(|segment| !segment.is_last)?;
        let stale = Entry { term: 0, payload: Payload::Noop };
        journal::encode_into(&stale, segment.checksum, self.files.get_mut(&segment.name)?);
        Some(Damage {
            description: format!("the loss of a truncation of {}", segment.name),
            survivor: Some(self.survivor()),
        })
    }

    /// A write of the term has stored only its first bytes.
    fn tear_state(&mut self) -> Option<Damage> {
        // Both slots get a write first, because earlier crashes may have left anything in one.
        self.raise_term()?;
        let old = self.raise_term()?;
        let survivor = Some(self.survivor());
        let mut torn = self.raise_term()?;
        let differs = |offset: &usize| torn.get(*offset) != old.get(*offset);
        let changed: Vec<usize> = (0..torn.len()).filter(differs).collect();
        // A write that lacks only its last byte is the most similar to bit rot.
        let end = if self.rng.below(2) == 0 { changed.last() } else { self.rng.pick(&changed) };
        let offset = *end?;
        torn.truncate(offset);
        torn.extend_from_slice(old.get(offset..)?);
        self.files.insert(STATE.to_owned(), torn);
        Some(Damage {
            description: format!("a write that ends at byte {offset} of {STATE}"),
            survivor,
        })
    }

    /// Makes the intact node store the next term, and returns its file.
    fn raise_term(&mut self) -> Option<Vec<u8>> {
        let term = self.intact.node().term() + 1;
        self.intact.message(self.host, Message::VoteReply { term, granted: false });
        Some(self.intact.disk().view().read(STATE).ok()?.into_owned())
    }

    fn survivor(&self) -> Survivor {
        let intact = self.intact.node();
        Survivor { term: intact.term(), last_index: intact.log().last_index() }
    }

    fn pick_segment(&mut self) -> Option<SegmentLayout> {
        let disk = self.intact.disk().view();
        let firsts: Vec<Index> = disk.list(LOG).filter_map(first_index_of).collect();
        let first = *self.rng.pick(&firsts)?;
        let name = storage::segment_name(first);
        let bytes = self.files.get(&name)?;
        let mut last = read_segment_header(first, bytes)?.start;
        let header = 0..last.end as usize;
        let mut parts = vec![header];
        while let Some((_, record)) = next_payload(bytes, 0, last) {
            parts.push(last.end as usize..record.end as usize);
            last = record;
        }
        let is_last = firsts.iter().all(|other| *other <= first);
        Some(SegmentLayout { name, first, parts, checksum: last.checksum, is_last })
    }
}

fn copy_files(disk: &DiskView<'_>) -> Option<Files> {
    let copy = |name: &str| Some((name.to_owned(), disk.read(name).ok()?.into_owned()));
    disk.list("").map(copy).collect()
}

/// Boots a node with the options of `original` from `files`.
fn boot(host: NodeId, original: &Raft, files: &Files, world: &View<'_, Raft>) -> NodeHarness<Raft> {
    let mut harness = NodeHarness::new(host, world.host_count() as u32, original.params.clone(), 0);
    for (name, bytes) in files {
        harness.disk_mut().append(name, bytes).expect("a new disk has no faults");
    }
    harness.boot();
    harness
}
