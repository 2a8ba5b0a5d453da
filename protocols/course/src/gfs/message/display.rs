//! The words for messages in traces and explanations.

use std::fmt::{self, Display, Formatter};

use seedbed_common::words;
use seedbed_sim::OpId;

use super::{
    CallId, ChunkData, ChunkLocation, ChunkVersion, GfsMessage, Heartbeat, LogUpdate, Mutation,
    Origin, Outcome, Piece, Reply, Request,
};

impl Display for GfsMessage {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::MetadataRequest { call, request } => write!(f, "{request}, {call}"),
            Self::MetadataReply { call, reply } => write!(f, "{reply}, {call}"),
            Self::Read { call, chunk, version, range } => {
                let (start, end) = (range.start, range.end);
                write!(f, "chunk {chunk}, version {version}, bytes {start} to {end}, {call}")
            }
            Self::ReadReply { call, data } => write!(f, "{}, {call}", describe_data(data)),
            Self::Push { call, piece, chain } if chain.is_empty() => write!(f, "{piece}, {call}"),
            Self::Push { call, piece, chain } => {
                write!(f, "{piece}, forward to {}, {call}", words::bracketed(chain))
            }
            Self::PushReply { call } | Self::Durable { call } => call.fmt(f),
            Self::WriteRequest { call, chunk, version, offset: Some(offset), .. } => {
                write!(f, "chunk {chunk}, version {version}, write at offset {offset}, {call}")
            }
            Self::WriteRequest { call, chunk, version, offset: None, .. } => {
                write!(f, "chunk {chunk}, version {version}, record append, {call}")
            }
            Self::WriteReply { call, outcome } => write!(f, "{outcome}, {call}"),
            Self::Apply(mutation) => mutation.fmt(f),
            Self::ApplyReply { call, succeeded } => write!(f, "{}, {call}", result(*succeeded)),
            Self::Prepare { chunk, version, origin, must_verify } => {
                write!(f, "chunk {chunk}, version {version}")?;
                if *must_verify {
                    f.write_str(", verify checksums")?;
                }
                match origin {
                    None => Ok(()),
                    Some(Origin::Empty) => f.write_str(", new"),
                    Some(Origin::CopyOf(shared)) => write!(f, ", copy of chunk {shared}"),
                }
            }
            Self::PrepareReply { chunk, version, succeeded, .. } => {
                write!(f, "chunk {chunk}, version {version}, {}", result(*succeeded))
            }
            Self::Grant { chunk, version, secondaries, .. } => {
                let secondaries = words::bracketed(secondaries);
                write!(f, "chunk {chunk}, version {version}, secondaries {secondaries}")
            }
            Self::GrantReply(lease) | Self::Revoke(lease) | Self::RevokeReply(lease) => {
                write!(f, "chunk {}, version {}", lease.chunk, lease.version)
            }
            Self::Heartbeat(heartbeat) => heartbeat.fmt(f),
            Self::LeaseExtension { leases, .. } => f.write_str(&words::list(leases)),
            Self::ReportRequest => Ok(()),
            Self::Discard(replicas, _) => f.write_str(&words::list(replicas)),
            Self::Clone { chunk, version, source } => {
                write!(f, "chunk {chunk}, version {version}, source {source}")
            }
            Self::Copy { chunk, version, offset } => {
                write!(f, "chunk {chunk}, version {version}, offset {offset}")
            }
            Self::CopyReply { chunk, offset, data, .. } => {
                write!(f, "chunk {chunk}, offset {offset}, {}", describe_data(data))
            }
            Self::CloneReply { chunk, version, succeeded: true } => {
                write!(f, "chunk {chunk}, version {version}")
            }
            Self::CloneReply { chunk, succeeded: false, .. } => write!(f, "chunk {chunk}, failed"),
            Self::Log { position, update } => write!(f, "{update}, after position {position}"),
            Self::Unthrottle(chunk) => write!(f, "chunk {chunk}"),
            Self::Probe { boot } | Self::ProbeReply { boot, .. } => write!(f, "boot {boot}"),
            Self::LogReply { position } => write!(f, "log position {position}"),
        }
    }
}

/// `request n3#1.20/2` is step 2 of operation 20 in the first incarnation of n3.
impl Display for CallId {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let operation = OpId { client: self.client, number: self.operation };
        write!(f, "request {operation}/{}", self.step)
    }
}

impl Display for ChunkVersion {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "chunk {} at version {}", self.chunk, self.version)
    }
}

impl Display for Piece {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        self.content.fmt(f)?;
        if self.content.len() < self.total_len {
            write!(f, ", offset {} of {}", self.offset, self.total_len)?;
        }
        Ok(())
    }
}

impl Display for Request {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Request::Locate { file, index } => {
                write!(f, "replicas of {file}, {}", describe_index(*index))
            }
            Request::Lease { file, index, failed_version } => {
                write!(f, "primary of {file}, {}", describe_index(*index))?;
                if let Some(version) = failed_version {
                    write!(f, ", failed under version {version}")?;
                }
                Ok(())
            }
            Request::Namespace(op) => op.fmt(f),
        }
    }
}

impl Display for Reply {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Reply::NoFile => f.write_str("no such file"),
            Reply::BeyondEnd { chunk_count } => {
                let chunks = words::count(*chunk_count as usize, "chunk", "chunks");
                write!(f, "the file ends after {chunks}")
            }
            Reply::Location(ChunkLocation { chunk, version, replicas, .. }) => {
                let replicas = words::bracketed(replicas);
                write!(f, "chunk {chunk}, version {version}, replicas {replicas}")
            }
            Reply::Done(ret) => ret.fmt(f),
        }
    }
}

impl Display for Outcome {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Outcome::WrittenAt(offset) => write!(f, "written at offset {offset}"),
            Outcome::ChunkFull => f.write_str("the chunk is full"),
            Outcome::Failed => f.write_str("failed"),
            Outcome::NotPrimary => f.write_str("not the primary"),
        }
    }
}

impl Display for Mutation {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let Mutation { call, chunk, version, offset, is_padding, .. } = self;
        let action = if *is_padding { "pad from" } else { "write at" };
        write!(f, "chunk {chunk}, version {version}, {action} offset {offset}, {call}")
    }
}

impl Display for Heartbeat {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(if self.is_full_report { "full report" } else { "partial report" })?;
        for lease in &self.leases_to_extend {
            write!(f, ", extend the lease on chunk {}", lease.chunk)?;
        }
        for report in &self.reports {
            write!(f, ", chunk {} at version {}", report.chunk, report.version)?;
        }
        Ok(())
    }
}

impl Display for LogUpdate {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            LogUpdate::Records(records) if records.is_empty() => f.write_str("no records"),
            LogUpdate::Records(records) => f.write_str(&words::list(records)),
            LogUpdate::Checkpoint(namespace) => {
                write!(f, "checkpoint at position {}", namespace.position())
            }
        }
    }
}

fn result(succeeded: bool) -> &'static str {
    if succeeded { "ok" } else { "failed" }
}

fn describe_index(index: Option<u32>) -> String {
    match index {
        Some(index) => format!("index {index}"),
        None => "last chunk".to_owned(),
    }
}

fn describe_data(data: &Option<ChunkData>) -> String {
    match data {
        Some(data) => data.content.to_string(),
        None => "no usable replica".to_owned(),
    }
}
