//! The guarded store: a server outside the cell that checks the tokens of locks (section 2.4).

use seedbed_common::parts::journal;
use seedbed_common::planted;
use seedbed_sim::{DiskResult, VecMap};
use serde::{Deserialize, Serialize};

use crate::chubby::locks::{LocksRet, Token};
use crate::chubby::{Bug, ChubbyCtx};

/// The file of the store's journal.
const WRITES: &str = "writes";

/// The state of the guarded store. It stores no data, because only the order of writes matters.
#[derive(Debug, Default, Serialize)]
pub(crate) struct GuardedStore {
    /// The token of the last write under each lock. It is the highest one so far.
    tokens: VecMap<String, Token>,
    /// The number of accepted writes.
    writes: u64,
}

/// A write, as it is stored in the journal.
#[derive(Serialize, Deserialize)]
pub(crate) struct GuardedWrite {
    pub lock: String,
    pub token: Token,
}

impl GuardedStore {
    /// Replays the journal.
    pub fn open(ctx: &mut ChubbyCtx<'_>) -> DiskResult<GuardedStore> {
        let mut store = GuardedStore::default();
        for write in journal::open(&mut ctx.disk(), WRITES)? {
            store.apply(write);
        }
        Ok(store)
    }

    /// Accepts or refuses a write.
    pub fn write(
        &mut self,
        ctx: &mut ChubbyCtx<'_>,
        write: GuardedWrite,
        bug: Option<Bug>,
    ) -> DiskResult<LocksRet> {
        planted!(in bug, TokensIgnored => return self.accept(ctx, write));
        // Section 2.4: a higher token proves that the lock has had a newer holder. This writer has
        // lost the lock, perhaps during a pause, and must not overwrite that holder's data.
        if self.tokens.get(&write.lock).is_some_and(|highest| write.token < *highest) {
            ctx.reached("write-fenced");
            return Ok(LocksRet::Refused);
        }
        self.accept(ctx, write)
    }

    /// The token must be durable before the reply, or a restart would admit older tokens again.
    fn accept(&mut self, ctx: &mut ChubbyCtx<'_>, write: GuardedWrite) -> DiskResult<LocksRet> {
        journal::append(&mut ctx.disk(), WRITES, &write)?;
        ctx.sync();
        self.apply(write);
        Ok(LocksRet::Stored(self.writes))
    }

    fn apply(&mut self, write: GuardedWrite) {
        self.tokens.insert(write.lock, write.token);
        self.writes += 1;
    }
}
