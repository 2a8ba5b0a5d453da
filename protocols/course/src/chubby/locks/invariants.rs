//! The invariant of locks.

use seedbed_common::words::duration;
use seedbed_sim::{
    Invariant, InvariantError, InvariantResult, NodeId, SimTime, VecMap, View, ensure,
    state_invariant,
};

use super::{LocksOp, Token};
use crate::chubby::cell::{CellCommand, SessionId};
use crate::chubby::{CELL, Chubby};

/// Section 2.4: `mutual-exclusion` allows a session to lose a lock at any time. This invariant
/// compares the holders before and after each new command of the cell.
pub(crate) fn locks_kept() -> Box<dyn Invariant<Chubby>> {
    let mut tracker = HoldTracker::default();
    let about = "only its holder or an expiry frees a lock, and a lock-delay follows each expiry";
    state_invariant("locks-kept", about, move |host, node: &Chubby, world| {
        tracker.on_step(host, node, world)
    })
}

/// A session's hold of a lock.
struct Hold {
    lock: String,
    session: SessionId,
}

#[derive(Default)]
struct HoldTracker {
    /// The newest version of the cell on any replica so far.
    version: u64,
    /// The holds in that version.
    holds: VecMap<Token, Hold>,
    /// The time at which each lock has last lost a holder by an expiry.
    lost: VecMap<String, SimTime>,
}

impl HoldTracker {
    fn on_step(
        &mut self,
        host: NodeId,
        node: &Chubby,
        world: &View<'_, Chubby>,
    ) -> InvariantResult {
        let Some(replica) = node.groups.replicas().get(&CELL) else { return Ok(()) };
        let cell = &replica.machine;
        if cell.version <= self.version {
            return Ok(());
        }
        let known = std::mem::replace(&mut self.version, cell.version);
        let holds = cell
            .holds()
            .map(|(lock, session, token)| (token, Hold { lock: lock.clone(), session }));
        let earlier = std::mem::replace(&mut self.holds, holds.collect());
        let error = |text: String| InvariantError::new(text).hosts(&[host]);

        // The master measures the delay on its own clock, which may be up to 10 % fast.
        let delay = node.params.lock_delay.duration();
        for (_, hold) in self.holds.iter().filter(|(token, _)| !earlier.contains_key(token)) {
            let Some(&lost) = self.lost.get(&hold.lock) else { continue };
            let waited = world.now() - lost;
            ensure(waited >= delay * 9 / 10, || {
                let Hold { lock, session } = hold;
                error(format!("{session} gets `{lock}` after a lock-delay of {}", duration(waited)))
            })?;
        }

        // A snapshot, or a command without an effect, hides the reason why a hold has ended.
        let effects = node.groups.effects().iter().filter(|(_, effect)| effect.version > known);
        let commands: Vec<&CellCommand> = effects.map(|(_, effect)| &effect.command).collect();
        if commands.len() as u64 != cell.version - known {
            return Ok(());
        }
        for (_, hold) in earlier.iter().filter(|(token, _)| !self.holds.contains_key(token)) {
            if commands.iter().any(|command| is_given_up(hold, command)) {
                continue;
            }
            ensure(commands.contains(&&CellCommand::Expire(hold.session)), || {
                error(format!("{} has lost `{}` without a reason", hold.session, hold.lock))
            })?;
            self.lost.insert(hold.lock.clone(), world.now());
        }
        Ok(())
    }
}

fn is_given_up(hold: &Hold, command: &CellCommand) -> bool {
    let CellCommand::Call {
        session, op: LocksOp::Release(lock, _) | LocksOp::Delete(lock), ..
    } = command
    else {
        return false;
    };
    *session == hold.session && *lock == hold.lock
}
