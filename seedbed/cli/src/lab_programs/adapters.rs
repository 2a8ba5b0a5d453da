//! The requests and replies of each lab.

use std::collections::BTreeMap;

use seedbed_common::generate::{Json, json};
use seedbed_labs::kv::service::{KeyValues, answer};
use seedbed_labs::kv::{Operation, Reply};
use seedbed_labs::raft::service::{Applied, CommandLog, RaftEvent, TakenSnapshot, Tester};
use seedbed_sim::{NodeId, OpId};

use crate::lab_programs::host::{HostContext, LabAdapter, ProgramParams};
use crate::lab_programs::lines::OutputLine;

pub(crate) struct RaftAdapter {
    tester: Tester,
    /// The `start` lines without an answer, by their `id`.
    starts: BTreeMap<u64, OpenStart>,
    last_id: u64,
}

struct OpenStart {
    op: OpId,
    command: String,
}

impl LabAdapter for RaftAdapter {
    type Service = CommandLog;
    const NAME: &'static str = "raft-lab-program";
    const ABOUT: &'static str = "a solution of the Raft lab in any language";
    const TOLERATES_CLOCK_FAULTS: bool = true;

    fn new(params: &ProgramParams) -> RaftAdapter {
        let tester = Tester::new(params.snapshot_every.filter(|_| !params.takes_snapshots));
        RaftAdapter { tester, starts: BTreeMap::new(), last_id: 0 }
    }

    fn request_line(&mut self, id: OpId, command: String) -> Json {
        self.last_id += 1;
        let line = json!({ "type": "start", "id": self.last_id, "command": command });
        self.starts.insert(self.last_id, OpenStart { op: id, command });
        line
    }

    fn on_line(
        &mut self,
        ctx: &mut HostContext<'_, Self>,
        line: OutputLine,
    ) -> Result<Option<Json>, String> {
        let applied = match line {
            OutputLine::Started { id, index } => {
                let unknown = || format!("`started` with the id {id}, which no open `start` has");
                let OpenStart { op, command } = self.starts.remove(&id).ok_or_else(unknown)?;
                self.tester.on_started(ctx, op, command, index);
                return Ok(None);
            }
            OutputLine::SnapshotTaken { index, data } => {
                ctx.deliver(RaftEvent::SnapshotTaken(TakenSnapshot { index, data }));
                return Ok(None);
            }
            OutputLine::Apply { index, command } => Applied::Command { index, command },
            OutputLine::ApplySnapshot { index, data } => Applied::Snapshot { index, data },
            _ => return Err("a line of the key/value lab: grade it with `--lab kv`".to_owned()),
        };
        ctx.deliver(RaftEvent::Applied(applied.clone()));
        let Some(TakenSnapshot { index, data }) = self.tester.on_applied(ctx, applied) else {
            return Ok(None);
        };
        Ok(Some(json!({ "type": "snapshot", "index": index, "data": data })))
    }
}

pub(crate) struct KvAdapter {
    /// The clients that have asked this server since its boot, by name.
    clients: BTreeMap<String, NodeId>,
}

impl LabAdapter for KvAdapter {
    type Service = KeyValues;
    const NAME: &'static str = "kv-lab-program";
    const ABOUT: &'static str = "a solution of the key/value lab in any language";

    fn new(_: &ProgramParams) -> KvAdapter {
        KvAdapter { clients: BTreeMap::new() }
    }

    fn request_line(&mut self, id: OpId, op: Operation) -> Json {
        let client = id.client.to_string();
        self.clients.insert(client.clone(), id.client);
        let (name, key, value) = match op {
            Operation::Get { key } => ("get", key, None),
            Operation::Put { key, value } => ("put", key, Some(value)),
            Operation::Append { key, value } => ("append", key, Some(value)),
        };
        json!({
            "type": "request", "client": client, "number": id.number,
            "op": name, "key": key, "value": value,
        })
    }

    fn on_line(
        &mut self,
        ctx: &mut HostContext<'_, Self>,
        line: OutputLine,
    ) -> Result<Option<Json>, String> {
        let (client, number, reply) = match line {
            OutputLine::Reply { client, number, value } => {
                (client, number, Some(value.map_or(Reply::Done, Reply::Value)))
            }
            OutputLine::NotLeader { client, number } => (client, number, None),
            _ => return Err("a line of the Raft lab: grade it with `--lab raft`".to_owned()),
        };
        // A store may answer each command that it applies, even if another server was asked.
        if let Some(&client) = self.clients.get(&client) {
            answer(ctx, OpId { client, number }, reply);
        }
        Ok(None)
    }
}
