//! The replicated state of the cell: files, locks and sessions.
//!
//! Every replica applies the same commands in the same order. No command depends on a clock: the
//! master measures leases and lock-delays, and writes their ends into the log.

use seedbed_common::{Content, planted};
use seedbed_sim::{NodeId, OpId, VecMap, VecSet};
use serde::{Deserialize, Serialize};

use crate::chubby::Bug;
use crate::chubby::locks::{LocksOp, LocksRet, Token};
use crate::multi_raft::GroupMachine;

/// The library's host, and a number that this host never reuses.
pub type SessionId = OpId;

/// An entry of the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CellCommand {
    /// The first `keep-alive` of this session has arrived.
    Open(SessionId),
    /// The master's lease of this session has ended.
    Expire(SessionId),
    /// An operation with its number in the session.
    Call { session: SessionId, number: u64, op: LocksOp },
    /// The lock-delay that began at the version `since` has passed.
    EndDelay { lock: String, since: u64 },
}

impl CellCommand {
    /// The file whose cached content this command can change.
    pub(crate) fn written_file(&self) -> Option<&String> {
        if let CellCommand::Call { op, .. } = self { op.written_file() } else { None }
    }
}

/// An applied command.
#[derive(Clone, Debug)]
pub struct CellEffect {
    pub(crate) command: CellCommand,
    /// The files that the command has created, changed or deleted.
    pub(crate) changed: Vec<String>,
    /// The cell's version after the command.
    pub(crate) version: u64,
}

/// The state machine of the cell.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Cell {
    files: VecMap<String, CellFile>,
    /// The open sessions.
    pub(crate) sessions: VecMap<SessionId, SessionRecord>,
    /// A delayed `keep-alive` must not open these sessions again.
    pub(crate) expired: VecSet<SessionId>,
    /// The locks in their lock-delay, each with the version at which it last lost a holder.
    pub(crate) delayed_locks: VecMap<String, u64>,
    /// The number of applied commands.
    pub(crate) version: u64,
    last_token: Token,
}

/// A file. Every file is also a reader-writer lock (section 2.4).
#[derive(Debug, Default, Serialize, Deserialize)]
struct CellFile {
    /// `None` if the file exists only as a lock.
    content: Option<Content>,
    /// The session with which an ephemeral file ends.
    owner: Option<SessionId>,
    /// Invariant: there is at most one holder, unless `is_shared` is true.
    holders: VecMap<SessionId, Token>,
    is_shared: bool,
}

/// The part of a session that survives a fail-over.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct SessionRecord {
    /// A session has one call at a time, so one result suffices to answer any retry.
    pub last_call: Option<CompletedCall>,
    /// The prefixes of the files whose changes the session wants to hear of (section 2.5).
    pub watches: Vec<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct CompletedCall {
    pub number: u64,
    pub ret: LocksRet,
}

impl GroupMachine for Cell {
    type Command = CellCommand;
    type Effect = CellEffect;
    type Options = Option<Bug>;

    /// Returns `None` for a command of a session that has expired.
    fn apply(&mut self, command: CellCommand, bug: &Option<Bug>) -> Option<CellEffect> {
        self.version += 1;
        let mut changed = Vec::new();
        match &command {
            CellCommand::Open(session) => {
                if self.expired.contains(session) {
                    return None;
                }
                self.sessions.entry(*session).or_default();
            }
            CellCommand::Expire(session) => {
                self.sessions.remove(session)?;
                let was_open = self.expired.insert(*session);
                assert!(was_open, "a session that has expired is never open again");
                self.free_locks_of(*session, *bug);
                changed = self.delete_ephemeral_files_of(*session);
            }
            CellCommand::Call { session, number, op } => {
                // A retried call can be in the log twice. Only its first entry takes effect.
                let last_call = &self.sessions.get(session)?.last_call;
                if last_call.as_ref().is_none_or(|last| last.number < *number) {
                    let ret = self.execute(*session, op, *bug, &mut changed);
                    let completed = CompletedCall { number: *number, ret };
                    self.sessions.get_mut(session)?.last_call = Some(completed);
                }
            }
            CellCommand::EndDelay { lock, since } => {
                // If the lock has lost another holder meanwhile, a later lock-delay is running.
                if self.delayed_locks.get(lock) == Some(since) {
                    self.delayed_locks.remove(lock);
                }
            }
        }
        Some(CellEffect { command, changed, version: self.version })
    }
}

/// Reads, which need no log entry.
impl Cell {
    /// The content of a file. A missing file is empty.
    pub(crate) fn read(&self, name: &str) -> Content {
        let content = self.files.get(name).and_then(|file| file.content.clone());
        content.unwrap_or_else(Content::empty)
    }

    pub(crate) fn is_ephemeral(&self, name: &str) -> bool {
        self.files.get(name).is_some_and(|file| file.owner.is_some())
    }

    pub(crate) fn list(&self, prefix: &str) -> Vec<String> {
        self.files.keys().filter(|name| name.starts_with(prefix)).cloned().collect()
    }

    /// Each lock with each of its holders, and that holder's token.
    pub(crate) fn holds(&self) -> impl Iterator<Item = (&String, SessionId, Token)> {
        self.files.iter().flat_map(|(lock, file)| {
            file.holders.iter().map(move |(session, token)| (lock, *session, *token))
        })
    }

    /// The hosts of the sessions that hold a lock.
    pub(crate) fn holders(&self) -> Vec<NodeId> {
        let hosts: VecSet<NodeId> = self.holds().map(|(_, session, _)| session.client).collect();
        hosts.into_iter().collect()
    }
}

/// Changes.
impl Cell {
    /// Executes a call. Adds the file that it creates, changes or deletes to `changed`.
    fn execute(
        &mut self,
        session: SessionId,
        op: &LocksOp,
        bug: Option<Bug>,
        changed: &mut Vec<String>,
    ) -> LocksRet {
        match op {
            LocksOp::Acquire(name) | LocksOp::AcquireShared(name) => {
                let wants_shared = matches!(op, LocksOp::AcquireShared(_));
                self.acquire(session, name, wants_shared, bug, changed)
            }
            LocksOp::Release(name, token) => self.release(session, name, *token),
            LocksOp::Write(name, content) => {
                self.write(name, content, None, changed);
                LocksRet::Done
            }
            LocksOp::WriteEphemeral(name, content) => {
                self.write(name, content, Some(session), changed);
                LocksRet::Done
            }
            LocksOp::Swap(name, expected, content) => {
                let is_expected = self.read(name) == *expected;
                if is_expected {
                    self.write(name, content, None, changed);
                }
                LocksRet::Swapped(is_expected)
            }
            LocksOp::Delete(name) => self.delete(session, name, bug, changed),
            LocksOp::Watch(prefix) => {
                self.sessions.entry(session).or_default().watches.push(prefix.clone());
                LocksRet::Done
            }
            LocksOp::KeepAlive | LocksOp::Read(_) | LocksOp::List(_) | LocksOp::Store(..) => {
                unreachable!("`{op}` needs no log entry")
            }
        }
    }

    fn acquire(
        &mut self,
        session: SessionId,
        name: &str,
        wants_shared: bool,
        bug: Option<Bug>,
        changed: &mut Vec<String>,
    ) -> LocksRet {
        let file = match self.files.get_mut(name) {
            Some(file) => file,
            None => {
                changed.push(name.to_owned());
                self.files.entry(name.to_owned()).or_default()
            }
        };
        // The holder asks again if it has missed the reply.
        if file.is_shared == wants_shared
            && let Some(token) = file.holders.get(&session)
        {
            return LocksRet::Token(*token);
        }

        // Section 2.4: one session holds a lock in exclusive mode, or any number in shared mode.
        let can_share = file.is_shared && wants_shared;
        planted!(in bug, SharedBesideExclusive => let can_share = wants_shared);
        let is_available = file.holders.is_empty() || can_share;
        if !is_available || self.delayed_locks.contains_key(name) {
            return LocksRet::Refused;
        }

        // Section 2.4: each acquisition gets a higher token, the *sequencer*. Another server can
        // therefore tell which of two holders is the newer one.
        self.last_token += 1;
        file.is_shared = wants_shared;
        file.holders.insert(session, self.last_token);
        assert!(file.is_shared || file.holders.len() == 1, "an exclusive lock has one holder");
        LocksRet::Token(self.last_token)
    }

    /// Section 2.4: a lock that its holder releases is available at once, without a lock-delay.
    fn release(&mut self, session: SessionId, name: &str, token: Token) -> LocksRet {
        let Some(file) = self.files.get_mut(name) else { return LocksRet::Refused };
        if file.holders.get(&session) != Some(&token) {
            return LocksRet::Refused;
        }
        file.holders.remove(&session);
        LocksRet::Done
    }

    /// Section 2.4: locks are advisory, so a write does not look at the file's holders.
    fn write(
        &mut self,
        name: &str,
        content: &Content,
        owner: Option<SessionId>,
        changed: &mut Vec<String>,
    ) {
        let file = self.files.entry(name.to_owned()).or_default();
        file.content = Some(content.clone());
        file.owner = owner;
        changed.push(name.to_owned());
    }

    fn delete(
        &mut self,
        session: SessionId,
        name: &str,
        bug: Option<Bug>,
        changed: &mut Vec<String>,
    ) -> LocksRet {
        let Some(file) = self.files.get(name) else { return LocksRet::Done };
        // The lock would disappear with its file, and the holder would not know.
        let is_locked = file.holders.keys().any(|holder| *holder != session);
        planted!(in bug, DeleteIgnoresLock => let is_locked = false);
        if is_locked {
            return LocksRet::Refused;
        }
        self.files.remove(name);
        changed.push(name.to_owned());
        LocksRet::Done
    }

    /// Section 2.4: requests of a failed holder may still be on their way to other servers. Each of
    /// its locks therefore stays unavailable for the *lock-delay*, which starts now.
    fn free_locks_of(&mut self, session: SessionId, bug: Option<Bug>) {
        for (name, file) in &mut self.files {
            if file.holders.remove(&session).is_some() {
                planted!(in bug, DelayNotRenewed if self.delayed_locks.contains_key(name)
                    => continue);
                self.delayed_locks.insert(name.clone(), self.version);
            }
        }
    }

    /// Returns the names of the deleted files.
    fn delete_ephemeral_files_of(&mut self, session: SessionId) -> Vec<String> {
        let owned = self.files.iter().filter(|(_, file)| file.owner == Some(session));
        let names: Vec<String> = owned.map(|(name, _)| name.clone()).collect();
        for name in &names {
            // If another session holds the file's lock, the lock remains without any content.
            if let Some(file) = self.files.remove(name)
                && !file.holders.is_empty()
            {
                self.files.insert(name.clone(), CellFile { content: None, owner: None, ..file });
            }
        }
        names
    }
}
