//! The operation log. A change is durable on the master and its shadows before it is acknowledged
//! (section 2.6.3).
//!
//! | file | holds |
//! |---|---|
//! | `image-<n>` | a checkpoint of the namespace after `n` changes |
//! | `log-<n>` | the changes after that checkpoint |
//!
//! When the log is full, the master writes a checkpoint and starts a new log. It deletes the old
//! files only once the checkpoint is durable, so a crash at any point is safe.

use std::collections::VecDeque;
use std::time::Duration;

use seedbed_sim::{DiskResult, NodeId, VecMap};
use serde::Serialize;

use super::Ctx;
use crate::bugs::Bug;
use crate::message::{GfsMessage, LogUpdate};
use crate::namespace::{Change, Namespace};
use crate::params::GfsParams;
use seedbed_common::parts::journal;

pub(crate) const IMAGE: &str = "image-";
pub(crate) const LOG: &str = "log-";

/// The number of changes between checkpoints.
const CHANGES: usize = 10_000;

/// The log of a master or of a shadow.
#[derive(Debug, Serialize)]
pub(super) struct Log {
    /// The number of changes before the current log file.
    begins: u64,
    /// The changes in the current log file.
    #[serde(skip)]
    changes: Vec<Change>,
    /// The shadows that have responded recently.
    shadows: VecMap<NodeId, Follower>,
    /// Delayed messages, each with a log position. The master sends a message once all shadows have
    /// reached that position.
    #[serde(skip)]
    held: VecDeque<(u64, NodeId, GfsMessage)>,
}

/// A shadow's replication progress.
#[derive(Clone, Copy, Debug, Serialize)]
struct Follower {
    /// The number of changes acknowledged.
    has: u64,
    /// The number of changes sent.
    sent: u64,
    heard: Duration,
}

/// Recovers the namespace from the newest valid checkpoint and the changes after it.
pub(crate) fn recover_namespace(
    list: impl Fn(&str) -> Vec<String>,
    image: impl Fn(&str) -> Option<Namespace>,
    changes: impl Fn(&str) -> Vec<Change>,
) -> Namespace {
    let number = |path: &String, prefix: &str| path[prefix.len()..].parse::<u64>().ok();
    let images = list(IMAGE);
    let mut names = images
        .iter()
        .filter_map(|path| Some((number(path, IMAGE)?, image(path)?)))
        .max_by_key(|(at, _)| *at)
        .map(|(_, names)| names)
        .unwrap_or_default();
    let mut logs: Vec<u64> = list(LOG).iter().filter_map(|path| number(path, LOG)).collect();
    logs.sort_unstable();
    for begins in logs {
        for (at, change) in (begins..).zip(changes(&format!("{LOG}{begins}"))) {
            if at == names.changes() {
                names.apply(&change);
            }
        }
    }
    names
}

impl Log {
    /// Recovers the namespace and starts a new log from it.
    pub(super) fn open(ctx: &mut Ctx<'_>) -> DiskResult<(Log, Namespace)> {
        let mut disk = ctx.disk();
        let mut read = VecMap::new();
        for path in disk.list(IMAGE) {
            read.insert(path.clone(), (journal::open::<Namespace>(&mut disk, &path)?, Vec::new()));
        }
        for path in disk.list(LOG) {
            read.insert(path.clone(), (Vec::new(), journal::open::<Change>(&mut disk, &path)?));
        }
        let list = |prefix: &str| {
            read.keys().filter(|path| path.starts_with(prefix)).cloned().collect::<Vec<String>>()
        };
        let image = |path: &str| read[path].0.first().cloned();
        let names = recover_namespace(list, image, |path| read[path].1.clone());
        let mut log = Log {
            begins: names.changes(),
            changes: Vec::new(),
            shadows: VecMap::new(),
            held: VecDeque::new(),
        };
        log.begin(ctx, &names)?;
        Ok((log, names))
    }

    /// Writes a checkpoint and starts a new log file.
    fn begin(&mut self, ctx: &mut Ctx<'_>, names: &Namespace) -> DiskResult {
        self.begins = names.changes();
        self.changes.clear();
        let path = format!("{IMAGE}{}", self.begins);
        let mut disk = ctx.disk();
        if !disk.exists(&path) {
            journal::append(&mut disk, &path, names)?;
        }
        ctx.sync();
        ctx.send(ctx.me(), GfsMessage::Followed(self.begins));
        Ok(())
    }

    /// Deletes the files that are older than the given checkpoint, which must be durable.
    pub(super) fn trim(&self, ctx: &mut Ctx<'_>, begins: u64) -> DiskResult {
        let mut disk = ctx.disk();
        for prefix in [IMAGE, LOG] {
            for path in disk.list(prefix) {
                if path[prefix.len()..].parse::<u64>().is_ok_and(|at| at < begins) {
                    disk.remove(&path)?;
                }
            }
        }
        Ok(())
    }

    /// Logs and applies a change.
    pub(super) fn write(
        &mut self,
        ctx: &mut Ctx<'_>,
        names: &mut Namespace,
        change: Change,
    ) -> DiskResult {
        journal::append(&mut ctx.disk(), &format!("{LOG}{}", self.begins), &change)?;
        names.apply(&change);
        self.changes.push(change);
        if self.changes.len() >= CHANGES {
            self.begin(ctx, names)?;
        }
        Ok(())
    }

    /// Sends `message` once all changes so far are durable, both locally and on the shadows.
    pub(super) fn send_when_durable(
        &mut self,
        ctx: &mut Ctx<'_>,
        params: &GfsParams,
        to: NodeId,
        message: GfsMessage,
    ) {
        // planted bug answers-before-log
        if params.bug == Some(Bug::AnswersBeforeLog) {
            return ctx.send(to, message);
        }
        ctx.sync();
        if self.shadows.is_empty() {
            return ctx.send(to, message);
        }
        let changes = self.begins + self.changes.len() as u64;
        self.held.push_back((changes, to, message));
        for shadow in self.idle_shadows(changes) {
            self.send_rest(ctx, shadow, None);
        }
        self.release(ctx);
    }

    /// The shadows that are behind and have no batch in flight. New changes wait for the next
    /// batch.
    fn idle_shadows(&self, changes: u64) -> Vec<NodeId> {
        let is_idle = |it: &Follower| it.has == it.sent && it.has < changes;
        self.shadows.iter().filter(|(_, it)| is_idle(it)).map(|(shadow, _)| *shadow).collect()
    }

    /// Sends the delayed messages whose changes have reached all shadows.
    fn release(&mut self, ctx: &mut Ctx<'_>) {
        let safe = self.shadows.values().map(|it| it.has).min().unwrap_or(u64::MAX);
        while self.held.front().is_some_and(|(changes, ..)| *changes <= safe) {
            if let Some((_, to, message)) = self.held.pop_front() {
                ctx.sync();
                ctx.send(to, message);
            }
        }
    }

    /// Drops silent shadows and sends the others their missing changes.
    pub(super) fn replicate(&mut self, ctx: &mut Ctx<'_>, params: &GfsParams, names: &Namespace) {
        let (now, patience) = (ctx.monotonic_clock(), params.dead_after.duration());
        self.shadows.retain(|_, it| now - it.heard < patience);
        for shadow in self.shadows.keys().copied().collect::<Vec<_>>() {
            self.send_rest(ctx, shadow, Some(names));
        }
        self.release(ctx);
    }

    /// Sends a shadow its missing changes. If the log no longer has them and the caller passes the
    /// namespace, sends the whole namespace instead.
    fn send_rest(&mut self, ctx: &mut Ctx<'_>, shadow: NodeId, names: Option<&Namespace>) {
        let Some(follower) = self.shadows.get_mut(&shadow) else { return };
        let has = follower.has;
        let skipped = has.checked_sub(self.begins).map(|skipped| skipped as usize);
        let logged = match (skipped, names) {
            (Some(skipped), _) if skipped <= self.changes.len() => {
                LogUpdate::Changes(self.changes[skipped..].to_vec())
            }
            (_, Some(names)) => LogUpdate::Everything(names.clone()),
            (_, None) => return,
        };
        follower.sent = self.begins + self.changes.len() as u64;
        ctx.send(shadow, GfsMessage::Log(has, Box::new(logged)));
    }

    /// Records how many changes a shadow has acknowledged.
    pub(super) fn on_followed(
        &mut self,
        ctx: &mut Ctx<'_>,
        names: &Namespace,
        shadow: NodeId,
        has: u64,
    ) {
        let heard = ctx.monotonic_clock();
        let known = self.shadows.insert(shadow, Follower { has, sent: has, heard });
        if known.is_none_or(|before| before.has != has) && has < names.changes() {
            self.send_rest(ctx, shadow, Some(names));
        } else if let (Some(before), Some(now)) = (known, self.shadows.get_mut(&shadow)) {
            now.sent = before.sent.max(has);
        }
        self.release(ctx);
    }

    /// On a shadow: applies the master's changes.
    pub(super) fn follow(
        &mut self,
        ctx: &mut Ctx<'_>,
        names: &mut Namespace,
        first: u64,
        logged: LogUpdate,
    ) -> DiskResult {
        match logged {
            LogUpdate::Everything(all) if all.changes() > names.changes() => {
                *names = all;
                self.begin(ctx, names)?;
            }
            LogUpdate::Everything(_) => {}
            LogUpdate::Changes(changes) => {
                for (at, change) in (first..).zip(changes) {
                    if at == names.changes() {
                        self.write(ctx, names, change)?;
                    }
                }
            }
        }
        Ok(())
    }
}
