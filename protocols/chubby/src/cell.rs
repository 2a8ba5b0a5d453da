//! The replicated state of the cell: files, locks and sessions.

use seedbed_common::{Content, planted};
use seedbed_raft::multi::GroupMachine;
use seedbed_sim::{NodeId, OpId, VecMap, VecSet};
use serde::{Deserialize, Serialize};

use super::Bug;
use crate::locks::{LocksOp, LocksRet, Token};

/// The library's host, and a number that this host never reuses.
pub type SessionId = OpId;

/// An entry of the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CellCommand {
    Open(SessionId),
    Expire(SessionId),
    /// An operation with its number in the session.
    Call(SessionId, u64, LocksOp),
    /// The lock-delay that began for this file at this version has passed.
    EndDelay(String, u64),
}

/// An applied command.
#[derive(Clone, Debug)]
pub struct CellEffect {
    pub(super) command: CellCommand,
    /// The files that the command has created, changed or deleted.
    pub(super) changed: Vec<String>,
    /// The cell's version after the command.
    pub(super) version: u64,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct CellFile {
    content: Option<Content>,
    /// The session of an ephemeral file.
    owner: Option<SessionId>,
    holders: VecMap<SessionId, Token>,
    is_shared: bool,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct SessionRecord {
    /// The number and the result of the last call, for duplicates.
    pub(super) last: Option<(u64, LocksRet)>,
    pub(super) watches: Vec<String>,
}

/// The state machine of the cell.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Cell {
    files: VecMap<String, CellFile>,
    pub(super) sessions: VecMap<SessionId, SessionRecord>,
    /// A delayed `keep-alive` must not open these sessions again.
    pub(super) expired: VecSet<SessionId>,
    /// The locks in their lock-delay, each with the version at which it last lost a holder.
    pub(super) delayed: VecMap<String, u64>,
    /// The number of applied commands.
    pub(super) version: u64,
    last_token: Token,
}

impl GroupMachine for Cell {
    type Command = CellCommand;
    type Effect = CellEffect;
    type Options = Option<Bug>;

    fn apply(&mut self, command: CellCommand, bug: &Option<Bug>) -> Option<CellEffect> {
        self.version += 1;
        let mut changed = Vec::new();
        match &command {
            CellCommand::Open(id) if self.expired.contains(id) => return None,
            CellCommand::Open(id) => _ = self.sessions.entry(*id).or_default(),
            CellCommand::Expire(id) => {
                self.sessions.remove(id)?;
                self.expired.insert(*id);
                self.files.retain(|name, file| {
                    let is_lost = file.holders.remove(id).is_some();
                    planted!(in *bug, DelayNotRenewed if self.delayed.contains_key(name)
                        => let is_lost = false);
                    self.delayed.extend(is_lost.then(|| (name.clone(), self.version)));
                    if file.owner != Some(*id) {
                        return true;
                    }
                    changed.push(name.clone());
                    (file.owner, file.content) = (None, None);
                    // Another session may hold its lock.
                    !file.holders.is_empty()
                });
            }
            CellCommand::Call(id, number, op) => {
                if self.sessions.get(id)?.last.as_ref().is_none_or(|(last, _)| last < number) {
                    let ret = self.call(*id, op, *bug, &mut changed);
                    self.sessions.get_mut(id)?.last = Some((*number, ret));
                }
            }
            CellCommand::EndDelay(name, version) => {
                self.delayed.retain(|file, since| (file, &*since) != (name, version));
            }
        }
        Some(CellEffect { command, changed, version: self.version })
    }
}

impl Cell {
    /// The content of a file, and whether a library may cache it.
    pub(super) fn read(&self, name: &str) -> (Content, bool) {
        let file = self.files.get(name);
        let content = file.and_then(|file| file.content.clone()).unwrap_or_else(Content::empty);
        (content, file.is_none_or(|file| file.owner.is_none()))
    }

    pub(super) fn list(&self, prefix: &str) -> Vec<String> {
        self.files.keys().filter(|name| name.starts_with(prefix)).cloned().collect()
    }

    /// The hosts of the sessions that hold a lock.
    pub(super) fn holders(&self) -> Vec<NodeId> {
        let sessions = self.files.values().flat_map(|file| file.holders.keys());
        sessions.map(|id| id.client).collect::<VecSet<_>>().into_iter().collect()
    }

    fn call(
        &mut self,
        id: SessionId,
        op: &LocksOp,
        bug: Option<Bug>,
        changed: &mut Vec<String>,
    ) -> LocksRet {
        match op {
            LocksOp::Acquire(name) | LocksOp::AcquireShared(name) => {
                changed.extend((!self.files.contains_key(name)).then(|| name.clone()));
                return self.acquire(id, name, matches!(op, LocksOp::AcquireShared(_)), bug);
            }
            LocksOp::Release(name, token) => match self.files.get_mut(name) {
                Some(file) if file.holders.get(&id) == Some(token) => _ = file.holders.remove(&id),
                _ => return LocksRet::Refused,
            },
            LocksOp::Swap(name, old, _) if self.read(name).0 != *old => {
                return LocksRet::Swapped(false);
            }
            LocksOp::Write(name, content)
            | LocksOp::Swap(name, _, content)
            | LocksOp::WriteEphemeral(name, content) => {
                let file = self.files.entry(name.clone()).or_default();
                file.content = Some(content.clone());
                file.owner = matches!(op, LocksOp::WriteEphemeral(..)).then_some(id);
                changed.push(name.clone());
            }
            LocksOp::Delete(name) => {
                if self.files.get(name).is_some_and(|it| it.holders.keys().any(|it| *it != id)) {
                    return LocksRet::Refused;
                }
                changed.extend(self.files.remove(name).map(|_| name.clone()));
            }
            LocksOp::Watch(prefix) => {
                self.sessions.entry(id).or_default().watches.push(prefix.clone());
            }
            LocksOp::KeepAlive | LocksOp::Read(_) | LocksOp::List(_) | LocksOp::Store(..) => {
                unreachable!("{op:?} needs no log entry")
            }
        }
        if let LocksOp::Swap(..) = op { LocksRet::Swapped(true) } else { LocksRet::Done }
    }

    fn acquire(
        &mut self,
        id: SessionId,
        name: &str,
        is_shared: bool,
        bug: Option<Bug>,
    ) -> LocksRet {
        let file = self.files.entry(name.to_owned()).or_default();
        // The holder asks again if it has missed the reply.
        if let Some(token) = file.holders.get(&id).filter(|_| file.is_shared == is_shared) {
            return LocksRet::Token(*token);
        }
        let can_share = file.is_shared && is_shared;
        planted!(in bug, SharedBesideExclusive => let can_share = is_shared);
        if self.delayed.contains_key(name) || !(file.holders.is_empty() || can_share) {
            return LocksRet::Refused;
        }
        self.last_token += 1;
        file.is_shared = is_shared;
        file.holders.insert(id, self.last_token);
        LocksRet::Token(self.last_token)
    }
}

/// The file whose cached content an operation can change.
pub(super) fn written_file(op: &LocksOp) -> Option<&String> {
    use LocksOp::{Delete, Swap, Write, WriteEphemeral};
    if let Write(name, _) | Swap(name, ..) | WriteEphemeral(name, _) | Delete(name) = op {
        return Some(name);
    }
    None
}
