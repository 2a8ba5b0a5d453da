//! The words for messages in traces and explanations.

use std::fmt::{self, Display, Formatter};

use seedbed_common::{Content, words};
use seedbed_sim::Message;

use super::{
    Assignment, FailedAttempt, FailureCause, FetchReply, Heartbeat, JobMessage, OutputLocations,
    TaskInput,
};

impl<M: Message> Display for JobMessage<M> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Files(inner) => inner.describe(f),
            Self::Heartbeat(heartbeat) => heartbeat.fmt(f),
            Self::Completion(completion) => {
                write!(f, "{}, {}", completion.task, completion.attempt)
            }
            Self::LastGasp { task, line: Some(line) } => write!(f, "{task}, line at offset {line}"),
            Self::LastGasp { task, line: None } => task.fmt(f),
            Self::FetchFailed { task, worker } => write!(f, "output of {task} on {worker}"),
            Self::Assignment(assignment) => assignment.fmt(f),
            Self::CompletionAck(attempt)
            | Self::CancelAttempt(attempt)
            | Self::OutputSynced(attempt) => attempt.fmt(f),
            Self::DiscardJob { job } | Self::ReportRequest { job } => write!(f, "job {job}"),
            Self::MapLocations(locations) => locations.fmt(f),
            Self::Fetch(request) => {
                write!(f, "maps {} for {}", words::bracketed(&request.maps), request.task)
            }
            Self::FetchReply(reply) => reply.fmt(f),
            Self::AttemptFailed(FailedAttempt { attempt, task, cause }) => match cause {
                FailureCause::Timeout => write!(f, "{task}, {attempt}, timed out"),
                FailureCause::Crash => write!(f, "{task}, {attempt}, crashed"),
            },
        }
    }
}

impl Display for Heartbeat {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        if self.running.is_empty() {
            return f.write_str("idle");
        }
        write!(f, "running {}", words::list(self.running.iter().map(|running| running.task)))
    }
}

impl Display for Assignment {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{}, {}", self.task, self.attempt)?;
        let TaskInput::Map { split, skipped_lines } = &self.input else { return Ok(()) };
        write!(f, ", input {}", split.file)?;
        if split.start > 0 {
            write!(f, " from offset {}", split.start)?;
        }
        for line in skipped_lines {
            write!(f, ", skip the line at offset {line}")?;
        }
        Ok(())
    }
}

impl Display for OutputLocations {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "job {}", self.start.job)?;
        for entry in &self.entries {
            write!(f, ", map {} on {}", entry.map, entry.worker)?;
        }
        if self.all_maps_completed {
            f.write_str(", all maps completed")?;
        }
        Ok(())
    }
}

impl Display for FetchReply {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "maps {} for {}", words::bracketed(&self.maps), self.attempt)?;
        if !self.missing.is_empty() {
            write!(f, ", missing maps {}", words::bracketed(&self.missing))?;
        }
        let bytes: u64 = self.partitions.iter().map(Content::len).sum();
        write!(f, ", {}", words::count(bytes, "byte", "bytes"))
    }
}
