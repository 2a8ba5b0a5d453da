//! The rules of the client library. The option `check_rules` enables them.

use std::collections::BTreeMap;
use std::time::Duration;

use seedbed_common::Content;
use seedbed_common::parts::host_rule::{HostRule, of_each_host};
use seedbed_directory::extents::{Extents, Integrity};
use seedbed_services::files::{FileOp, FileRet};
use seedbed_sim::{
    Answer, Invariant, InvariantError, InvariantResult, NodeId, Observation, OpId, VecMap, VecSet,
    View, Watch, ensure, invariant,
};

use super::{CacheKey, Client, MAX_RESENDS, Operation, Stage};
use crate::chunkserver::path_of;
use crate::master::invariants::GfsHost;
use crate::message::{CallId, ChunkData, GfsMessage, Outcome, Reply};
use crate::namespace::{ChunkId, NO_VERSION};
use crate::node::Gfs;
use crate::params::GfsParams;

/// Sections 2.4 and 3.1: otherwise the single master gets needless requests, or reads stay stale.
pub(crate) fn master_spared() -> Box<dyn Invariant<Gfs>> {
    let about = "a client caches locations for `cache`, and resends a write before it starts over";
    of_each_host::<Gfs, ClientSteps>("master-spared", about)
}

#[derive(Default)]
struct ClientSteps {
    /// The current step of each operation, by the operation's number.
    steps: VecMap<u64, SeenStep>,
    /// Whether the host is handling a message.
    has_message: bool,
}

struct SeenStep {
    number: u32,
    begun: Duration,
    is_writing: bool,
}

impl HostRule<Gfs> for ClientSteps {
    fn on_received(&mut self, _: &GfsHost<'_>, _: NodeId, _: &GfsMessage) {
        self.has_message = true;
    }

    fn on_handled(&mut self, host: &GfsHost<'_>) -> InvariantResult {
        let has_message = std::mem::take(&mut self.has_message);
        let client = &host.node.client;
        self.steps.retain(|number, _| client.operations.contains_key(number));
        for (&number, operation) in &client.operations {
            let is_writing =
                matches!(operation.stage, Stage::Pushing { .. } | Stage::Writing { .. });
            match self.steps.get_mut(&number) {
                Some(step) if step.number == operation.step => {
                    step.is_writing = is_writing;
                    continue;
                }
                Some(step) if step.is_writing && !has_message => {
                    let resends_end =
                        step.begun + MAX_RESENDS * host.node.params().retry.duration();
                    host.ensure(host.now >= resends_end, || {
                        format!("starts `{}` over before it has resent it", operation.op)
                    })?;
                }
                Some(_) => {}
                None => {
                    check_record_size(host, operation)?;
                    check_earlier_reads(host, client, operation)?;
                }
            }
            check_cache_use(host, client, operation)?;
            let step = SeenStep { number: operation.step, begun: host.now, is_writing };
            self.steps.insert(number, step);
        }
        Ok(())
    }
}

/// Section 3.3: a larger record could waste more than a quarter of a chunk as padding.
fn check_record_size(host: &GfsHost<'_>, new: &Operation) -> InvariantResult {
    let FileOp::Append(_, record) = &new.op else { return Ok(()) };
    host.ensure(4 * record.len() <= host.node.params().chunk.0, || {
        format!("accepts a record of {} bytes, which exceeds a quarter of a chunk", record.len())
    })
}

/// A new operation of a workload's client ends the reads that this client has given up.
fn check_earlier_reads(host: &GfsHost<'_>, client: &Client, new: &Operation) -> InvariantResult {
    let OpId { client: caller, number } = new.id;
    let reads = client.operations.values().filter(|other| matches!(other.op, FileOp::Read(..)));
    for OpId { number: other, .. } in reads.map(|read| read.id).filter(|id| id.client == caller) {
        host.ensure(other >= number || !caller.is_client(), || {
            format!("goes on with a read that {caller} has given up")
        })?;
    }
    Ok(())
}

/// A step of a read begins at a replica exactly if the cached location has not expired.
fn check_cache_use(host: &GfsHost<'_>, client: &Client, operation: &Operation) -> InvariantResult {
    let FileOp::Read(file, start, _) = &operation.op else { return Ok(()) };
    let Ok(index) = u32::try_from(operation.chunk_index(*start, host.node.params())) else {
        return Ok(());
    };
    let cached = client.cache.get(&CacheKey { file: file.clone(), index });
    let Some(cached) = cached.filter(|cached| !cached.location.replicas.is_empty()) else {
        return Ok(());
    };
    let has_expired = cached.received + host.node.params().cache.duration() <= host.now;
    host.ensure(has_expired == (operation.stage == Stage::AskingMaster), || {
        format!("must ask the master for `{file}` exactly if its cached location has expired")
    })
}

/// Sections 2.7.1 and 5.2: otherwise one dead or stale replica blocks a reader until the heal, or
/// until its cached location expires.
pub(crate) fn reads_rerouted() -> Box<dyn Invariant<Gfs>> {
    // The last read of each client's operation, until a replica sends data.
    let mut open: BTreeMap<(NodeId, u64), OpenRead> = BTreeMap::new();
    let about = "after a failed read, a client asks the master again, and tries another replica";
    let watches = Watch::SENT | Watch::RECEIVED;
    invariant::<Gfs>("reads-rerouted", about, watches, move |seen, world| {
        match *seen {
            Observation::Received {
                message: GfsMessage::Found { call, data: Some(_) }, ..
            } => {
                open.remove(&(call.client, call.operation));
            }
            Observation::Sent { message: GfsMessage::Ask { call, .. }, .. } => {
                if let Some(read) = open.get_mut(&(call.client, call.operation)) {
                    read.has_asked_since = true;
                }
            }
            Observation::Sent { to, message: &GfsMessage::Read { call, chunk, .. }, .. } => {
                let Some(Stage::Reading { location, .. }) = current_stage(world, call) else {
                    // This read has waited for a sync until it timed out.
                    open.remove(&(call.client, call.operation));
                    return Ok(());
                };
                let read = OpenRead { chunk, replica: to, has_asked_since: false };
                let failed = open.insert((call.client, call.operation), read);
                let Some(failed) = failed.filter(|failed| failed.chunk == chunk) else {
                    return Ok(());
                };
                let is_best = to != failed.replica || location.replicas.len() == 1;
                ensure(failed.has_asked_since && is_best, || {
                    let text = format!(
                        "{} has failed to read chunk {chunk} from {}, and tries the same replica \
                         or the same cached location again",
                        call.client, failed.replica
                    );
                    InvariantError::new(text).hosts(&[call.client, to])
                })?;
            }
            _ => {}
        }
        Ok(())
    })
}

struct OpenRead {
    chunk: ChunkId,
    replica: NodeId,
    /// Whether the client has asked a master since this read.
    has_asked_since: bool,
}

/// Replicas may differ, and a cached location may be stale (section 2.7.1). The history therefore
/// does not determine the result of a read. This invariant compares the result with the replies
/// that the client has received.
pub(crate) fn reads_exact(params: &GfsParams) -> Box<dyn Invariant<Gfs>> {
    let mut tracker = ReadTracker { chunk_size: params.chunk.0, ..ReadTracker::default() };
    let about = "a read or a length matches the replicas' replies, and a full chunk has its size";
    let watches = Watch::SENT | Watch::RECEIVED | Watch::REPLIED;
    invariant::<Gfs>("reads-exact", about, watches, move |seen, world| match *seen {
        Observation::Sent { message: GfsMessage::Read { call, chunk, range, .. }, .. } => {
            tracker.requests.insert(*call, ReadRequest { chunk: *chunk, offset: range.start });
            Ok(())
        }
        Observation::Received { from, message, .. } => match message {
            GfsMessage::Told { call, reply } => {
                tracker.on_master_reply(world, *call, reply);
                Ok(())
            }
            GfsMessage::Found { call, data: Some(data) } => {
                tracker.on_data(world, *call, data);
                Ok(())
            }
            GfsMessage::Changed { call, outcome: Outcome::ChunkFull } => {
                check_padding(world, from, *call, tracker.chunk_size)
            }
            _ => Ok(()),
        },
        Observation::Replied { host, op, answer: Answer::Done(ret) } => {
            tracker.check_result(host, op, ret)
        }
        _ => Ok(()),
    })
}

fn operation_of<'w>(world: &View<'w, Gfs>, call: CallId) -> Option<&'w Operation> {
    world.node(call.client)?.client.operations.get(&call.operation)
}

/// The stage of the operation, unless that has moved on to another step.
fn current_stage<'w>(world: &View<'w, Gfs>, call: CallId) -> Option<&'w Stage> {
    let operation = operation_of(world, call)?;
    (operation.step == call.step).then_some(&operation.stage)
}

/// Section 3.3: the primary pads a chunk to exactly its size, so that offsets in the file follow
/// from the index of the chunk.
fn check_padding(
    world: &View<'_, Gfs>,
    primary: NodeId,
    call: CallId,
    chunk_size: u64,
) -> InvariantResult {
    let Some(Stage::Writing { location }) = current_stage(world, call) else { return Ok(()) };
    let chunk = location.chunk;
    let Some((file, Integrity::Intact)) = Extents::inspect(&world.disk(primary), &path_of(chunk))
    else {
        return Ok(());
    };
    ensure(file.version() < location.version || file.len() == chunk_size, || {
        let text = format!("{primary} has padded chunk {chunk} to {} bytes", file.len());
        InvariantError::new(text).hosts(&[primary])
    })
}

#[derive(Default)]
struct ReadTracker {
    chunk_size: u64,
    /// The index of each chunk. It is the same in all files that share the chunk.
    indices: VecMap<ChunkId, u64>,
    /// The highest number of chunks that each host has heard of each file.
    longest: BTreeMap<(NodeId, String), u64>,
    requests: BTreeMap<CallId, ReadRequest>,
    replies: BTreeMap<(NodeId, OpId), ReadReplies>,
}

struct ReadRequest {
    chunk: ChunkId,
    /// The offset of the first byte within the chunk.
    offset: u64,
}

/// The replies to one `Read` or `Length`.
struct ReadReplies {
    op: FileOp,
    /// The file's numbers of chunks, as masters have told them to this operation.
    chunk_counts: VecSet<u64>,
    parts: Vec<FilePart>,
}

/// The reply of one replica. Offsets count from the start of the file.
struct FilePart {
    index: u64,
    start: u64,
    content: Content,
    /// The offset at which the replica ends.
    replica_end: u64,
}

impl ReadTracker {
    fn replies_to(&mut self, world: &View<'_, Gfs>, call: CallId) -> Option<&mut ReadReplies> {
        let Operation { id, op, .. } = operation_of(world, call)?;
        let (FileOp::Read(..) | FileOp::Length(_)) = op else { return None };
        let new = || ReadReplies { op: op.clone(), chunk_counts: VecSet::new(), parts: Vec::new() };
        Some(self.replies.entry((call.client, *id)).or_insert_with(new))
    }

    fn on_master_reply(&mut self, world: &View<'_, Gfs>, call: CallId, reply: &Reply) {
        let chunk_size = self.chunk_size;
        let Some(replies) = self.replies_to(world, call) else { return };
        if let Reply::BeyondEnd { chunk_count } = reply {
            replies.chunk_counts.insert(u64::from(*chunk_count));
        }
        let Reply::Location(location) = reply else { return };
        let index = u64::from(location.index);
        let chunk_count = u64::from(location.chunk_count);
        replies.chunk_counts.insert(chunk_count);

        // A chunk without a version is empty.
        if location.version == NO_VERSION {
            let replica_end = index * chunk_size;
            let first = if let FileOp::Read(_, offset, _) = replies.op { offset } else { 0 };
            let start = first.max(replica_end);
            replies.parts.push(FilePart { index, start, content: Content::empty(), replica_end });
        }
        if let FileOp::Read(file, ..) = &replies.op {
            let key = (call.client, file.clone());
            let longest = self.longest.entry(key).or_default();
            *longest = chunk_count.max(*longest);
        }
        self.indices.insert(location.chunk, index);
    }

    fn on_data(&mut self, world: &View<'_, Gfs>, call: CallId, data: &ChunkData) {
        let Some(&ReadRequest { chunk, offset }) = self.requests.get(&call) else { return };
        let Some(&index) = self.indices.get(&chunk) else { return };
        let chunk_start = index * self.chunk_size;
        let Some(replies) = self.replies_to(world, call) else { return };
        replies.parts.push(FilePart {
            index,
            start: chunk_start + offset,
            content: data.content.clone(),
            replica_end: chunk_start + data.chunk_len,
        });
    }

    fn check_result(&mut self, host: NodeId, id: OpId, ret: &FileRet) -> InvariantResult {
        let Some(replies) = self.replies.get(&(host, id)) else { return Ok(()) };
        let is_exact = match (&replies.op, ret) {
            (FileOp::Read(file, start, len), FileRet::Content(content)) => {
                // The content of a blank file is not simulated.
                let Some(bytes) = content.bytes() else { return Ok(()) };
                let chunk_count = self.longest.get(&(host, file.clone())).copied().unwrap_or(0);
                let end = start + content.len();
                let has_length = content.len() == *len
                    || (content.len() < *len && replies.shows_no_data_at(end, self.chunk_size));
                has_length && replies.shows_bytes(*start, bytes, chunk_count, self.chunk_size)
            }
            (FileOp::Length(_), FileRet::Length(len)) => {
                let is_empty = *len == 0 && replies.chunk_counts.contains(&0);
                is_empty || replies.last_parts().any(|part| part.replica_end == *len)
            }
            _ => true,
        };
        ensure(is_exact, || {
            let op = &replies.op;
            let text = format!("{host} answers `{op}` with {ret}, which contradicts its replies");
            InvariantError::new(text).hosts(&[host]).item(id)
        })
    }
}

impl ReadReplies {
    /// The replies for a chunk that a master has named as the last one.
    fn last_parts(&self) -> impl Iterator<Item = &FilePart> {
        self.parts.iter().filter(|part| self.chunk_counts.contains(&(part.index + 1)))
    }

    /// Whether the file ends at `offset` or before it. A cached location does not prove that.
    fn shows_no_data_at(&self, offset: u64, chunk_size: u64) -> bool {
        let index = offset / chunk_size;
        self.chunk_counts.iter().any(|count| *count <= index)
            || self.last_parts().any(|part| part.index == index && part.replica_end <= offset)
    }

    /// Whether each chunk's share of `bytes` is a replica's reply. Zeros may follow the end of that
    /// replica, unless the chunk is the last of `chunk_count`.
    fn shows_bytes(&self, start: u64, mut bytes: &[u8], chunk_count: u64, chunk_size: u64) -> bool {
        let mut offset = start;
        while !bytes.is_empty() {
            let len = (chunk_size - offset % chunk_size).min(bytes.len() as u64);
            let (share, later) = bytes.split_at(len as usize);
            let is_source = |part: &FilePart| {
                let content = part.content.bytes().unwrap_or_default();
                let may_have_hole =
                    part.index + 1 < chunk_count && part.replica_end <= offset + part.content.len();
                share.strip_prefix(content).is_some_and(|hole| {
                    hole.is_empty() || (may_have_hole && hole.iter().all(|byte| *byte == 0))
                })
            };
            if !self.parts.iter().filter(|part| part.start == offset).any(is_source) {
                return false;
            }
            offset += len;
            bytes = later;
        }
        true
    }
}
