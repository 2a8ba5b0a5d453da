//! Published bugs that `params.bug` plants, one at a time, and their longer code.

use seedbed_services::kv::KvRet;

use crate::memcache::cluster::server_of;
use crate::memcache::message::{Invalidation, MemcacheMessage, RequestTag, Row};
use crate::memcache::node::{Memcache, MemcacheCtx};
use crate::memcache::web::{Stage, WebCall};

seedbed_common::bugs! {
    UnconditionalSet = "unconditional-set" breaks "no-stale-set" {
        about: "A cache server stores a value without checking its lease.",
        source: "redisson#7111",
    }
    DeleteKeepsLease = "delete-keeps-lease" breaks "no-stale-set" {
        about: "A delete does not void the key's lease.",
        source: "Nishtala et al. 2013, section 3.2.1, omitting the invalidation of tokens",
    }
    AbsentDeleteIgnored = "absent-delete-ignored" breaks "no-stale-set" {
        about: "A delete of a key that the server has never stored leaves no trace.",
        source: "hmchangw/newchat#250",
    }
    LeaseAfterQuery = "lease-after-query" breaks "no-stale-set" {
        about: "A reader takes its lease after the database query.",
        source: "VirtoCommerce/vc-platform#3091",
    }
    DeleteBeforeCommit = "delete-before-commit" breaks "no-stale-reads" {
        about: "A writer deletes the key before it changes the database.",
        source: "logto-io/logto#9428",
    }
    MarkerEvicted = "marker-evicted" breaks "no-stale-set" {
        about: "A full cache server evicts remote markers like cached values.",
        source: "qedus/nds#33",
    }
    DeletesNotReplayed = "deletes-not-replayed" breaks "eventual-convergence" {
        about: "The database sends each delete once, without waiting for an acknowledgement.",
        source: "Nishtala et al. 2013, section 4.1, omitting the replay",
    }
    MarkerIgnored = "marker-ignored" breaks "no-stale-set" {
        about: "A reader fills the cache from its lagging replica, although the key has a marker.",
        source: "Nishtala et al. 2013, section 5, omitting the redirection",
    }
    DeleteResetsLimit = "delete-resets-limit" breaks "one-lease-per-interval" {
        about: "A delete removes the record of the last lease, so the next miss gets a new one.",
        source: "Nishtala et al. 2013, section 3.2.1, omitting the rate limit",
    }
    GutterNeverExpires = "gutter-never-expires" breaks "ask" {
        about: "The entries of a gutter server never expire, although it gets no deletes.",
        source: "Nishtala et al. 2013, section 3.3, omitting the expiry",
    }
    GutterSkipped = "gutter-skipped" breaks "database_queries" {
        about: "A reader whose cache server is silent goes straight to the database.",
        source: "Nishtala et al. 2013, section 3.3, omitting the gutter",
    }
}

impl Memcache {
    /// `delete-before-commit`: deletes the keys of a write that has not reached the database yet.
    pub(crate) fn delete_before_commit(&self, ctx: &mut MemcacheCtx<'_>, call: &WebCall) {
        // No request has the number 0, so the web host ignores the replies.
        let tag = RequestTag { client: call.id.client, number: 0 };
        for key in call.op.changes() {
            if let Some(server) = server_of(key, &self.cluster.caches) {
                let change = Invalidation { key: key.clone(), version: 0, writer: call.id };
                ctx.send(server, MemcacheMessage::Delete { tag, change });
            }
        }
    }

    /// `lease-after-query`: asks for a lease when the database has already answered.
    pub(crate) fn ask_for_late_lease(
        &mut self,
        ctx: &mut MemcacheCtx<'_>,
        mut call: WebCall,
        row: Row,
    ) {
        let tag = self.next_tag(&mut call);
        let request = MemcacheMessage::Get { tag, key: call.key(), wants_lease: true };
        let server = call.server;
        self.send_request(ctx, call, server, request, Stage::Adding { row });
    }

    /// `lease-after-query`: uses the late lease for a value that may be outdated by now.
    pub(crate) fn on_late_lease(
        &mut self,
        ctx: &mut MemcacheCtx<'_>,
        call: WebCall,
        row: Row,
        reply: Option<MemcacheMessage>,
    ) {
        if let Some(MemcacheMessage::Miss { lease, .. }) = reply {
            self.fill_cache(ctx, &WebCall { lease, ..call }, row);
        } else {
            ctx.reply(call.id, KvRet::Value(row.value));
        }
    }
}
