//! Your key/value store. README.md is the handout.

// Delete this line when your code uses all that is declared here.
#![allow(unused, reason = "the skeleton has no code yet")]

use std::collections::BTreeMap;

use seedbed::prelude::{Deserialize, NodeId, OpId, Serialize};
use seedbed_labs::kv::{Operation, Reply, Store, StoreContext, decode, encode};

#[derive(Default, Serialize)]
pub struct KvStore {
    values: BTreeMap<String, String>,
    snapshot_every: Option<u64>,
}

impl Store for KvStore {
    fn new(snapshot_every: Option<u64>) -> KvStore {
        KvStore { snapshot_every, ..KvStore::default() }
    }

    fn on_request(&mut self, ctx: &mut StoreContext<'_>, id: OpId, op: Operation) {
        // Your code for parts A and B.
        ctx.not_leader(id);
    }

    fn on_command(&mut self, ctx: &mut StoreContext<'_>, index: u64, command: String) {
        // Your code for all parts.
    }

    fn on_snapshot(&mut self, ctx: &mut StoreContext<'_>, index: u64, data: String) {
        // Your code for part C.
    }
}
