//! The coordinator of reads and writes (sections 4.5 and 4.6).
//!
//! Each key is stored on N *home hosts*, none of which is a leader. A read needs replies from R of
//! them, and a write from W. These *quorums* are options, and need not be majorities. A replica's
//! state for one key is a *row* of [`Siblings`].
//!
//! The *preference list* of a key orders all hosts, and starts with its home hosts: see
//! `replica/ring.rs`. A *stand-in* is a later host of that list, which takes a request in place of
//! a home host that seems down.
//!
//! A read and a write take the same steps:
//!
//! | step | function |
//! |---|---|
//! | Ask the N home hosts of the key. | `start_request` |
//! | Reply to the client as soon as R or W hosts have answered. | `on_reply` |
//! | Replace a host that does not answer with a stand-in. | `on_timeout` |
//! | When no answer is outstanding, update the replicas that were behind. | `finish` |

use seedbed_common::parts::causality::{CausalContext, Dot, Replica};
use seedbed_common::planted;
use seedbed_services::kv::{KvOp, KvRet, Text};
use seedbed_sim::{Answer, NodeId, VecMap};
use serde::Serialize;

use crate::dynamo::node::DynamoCtx;
use crate::dynamo::replica::{ClientRequest, RingMessage, Storage, StoreTimer};
use crate::dynamo::siblings::Version;
use crate::dynamo::{Bug, Dynamo, DynamoParams, Reconcile, Siblings, bugs};

/// A read or a write that waits for replicas. It outlives the reply to the client, and ends when
/// all replicas have answered or timed out.
#[derive(Debug, Serialize)]
pub(crate) struct QuorumRequest {
    /// `None` once a quorum has answered.
    pub(crate) client: Option<ClientRequest>,
    pub(crate) key: Text,
    pub(crate) access: Access,
    /// The hosts that have yet to answer. Each maps to the home host that it represents: a home
    /// host to itself, and a stand-in to the host that it replaces.
    waiting: VecMap<NodeId, NodeId>,
    /// The hosts that may still stand in, in the order of the preference list.
    stand_ins: Vec<NodeId>,
    /// The hosts that have answered. Stand-ins are among them.
    replies: VecMap<NodeId, ReplicaReply>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Access {
    Read,
    /// The new version, with the context of the versions that it replaces.
    Write(Siblings),
}

#[derive(Debug, Serialize)]
struct ReplicaReply {
    /// The home host that the sender represents.
    home: NodeId,
    /// The sender's row. It is empty in the acknowledgement of a write.
    row: Siblings,
}

/// Starting a request.
impl Dynamo {
    pub(crate) fn start_read(&mut self, ctx: &mut DynamoCtx<'_>, client: ClientRequest, key: Text) {
        self.start_request(ctx, client, key, Access::Read);
    }

    /// Writes a new version of `key`. `context` names the versions that the client has read.
    ///
    /// Section 4.4: the new version replaces exactly those versions. The coordinator does not check
    /// that the context is up to date. Versions that the client has not read stay as siblings, so
    /// a conflict never makes a write fail.
    pub(crate) fn start_write(
        &mut self,
        ctx: &mut DynamoCtx<'_>,
        client: ClientRequest,
        key: Text,
        value: Text,
        context: CausalContext,
    ) {
        let dot = self.next_dot(ctx, &key);
        let version = Version { value, time_ns: ctx.wall_clock().nanos() };
        planted!(in self.params().bug,
            CounterResetByDelete if version.is_tombstone() => self.counters.remove(&key));
        let replaced = match self.params().reconcile {
            Reconcile::Siblings => context,
            Reconcile::LastWriteWins => CausalContext::default(),
        };
        let row = Siblings::of_write(dot, version, replaced);
        self.start_request(ctx, client, key, Access::Write(row));
    }

    /// A *dot* is the unique name of a write: its coordinator, and that coordinator's count of
    /// writes to the key. Section 4.4: the coordinator increments its own entry of the clock.
    ///
    /// A crash loses the counters. The name therefore includes the host's incarnation, which
    /// grows at each restart, so that counting from 1 again does not repeat a dot.
    fn next_dot(&mut self, ctx: &DynamoCtx<'_>, key: &Text) -> Dot {
        planted!(in self.params().bug,
            CounterFromLocalRow => return bugs::next_dot_from_stored_row(self, ctx.me(), key));
        let me = Replica { host: ctx.me(), incarnation: ctx.incarnation() };
        let counter = self.counters.entry(key.clone()).or_default();
        *counter += 1;
        (me, *counter)
    }

    /// Section 4.5: the request goes to N hosts, although only R or W of them must answer.
    fn start_request(
        &mut self,
        ctx: &mut DynamoCtx<'_>,
        client: ClientRequest,
        key: Text,
        access: Access,
    ) {
        let homes = self.storage.ring.homes(&key);

        // Section 4.6: in a *sloppy quorum*, the hosts that follow the home hosts on the ring may
        // stand in for them. A strict quorum has no stand-ins.
        let is_sloppy = !self.params().strict;
        planted!(in self.params().bug,
            StandInsCounted => let is_sloppy = matches!(access, Access::Write(_)));
        let mut stand_ins = Vec::new();
        if is_sloppy {
            stand_ins = self.storage.ring.preference_list(&key);
            stand_ins.retain(|host| !homes.contains(host));
        }

        // If too few hosts seem up, refuse before anything is sent. The operation then has no
        // effect, and the client can try another coordinator.
        let hosts_up = homes.iter().chain(&stand_ins).filter(|host| self.storage.is_up(**host));
        if hosts_up.count() < self.quorum_size(&access) {
            return ctx.try_elsewhere(client.id, None);
        }

        let number = self.storage.next_request();
        let mut request = QuorumRequest {
            client: Some(client),
            key,
            access,
            waiting: VecMap::new(),
            stand_ins,
            replies: VecMap::new(),
        };
        for home in homes {
            // Section 4.6: the first N *healthy* hosts get the request. If no stand-in is left,
            // the home host gets it anyway, because it may have recovered.
            let host = if self.storage.is_up(home) {
                home
            } else {
                request.take_stand_in(&self.storage).unwrap_or(home)
            };
            request.send(ctx, number, host, home);
        }
        self.await_replies(ctx, number, request);
    }

    /// R for a read and W for a write. If the ring has fewer hosts than that, all must answer.
    fn quorum_size(&self, access: &Access) -> usize {
        let configured = match access {
            Access::Read => self.params().r,
            Access::Write(_) => self.params().w,
        };
        planted!(in self.params().bug, CoordinatorCountsItself => let configured = configured - 1);
        let hosts_in_ring = self.storage.ring.owners().len();
        (configured as usize).min(hosts_in_ring).max(1)
    }

    fn await_replies(&mut self, ctx: &mut DynamoCtx<'_>, number: u64, request: QuorumRequest) {
        assert!(!request.waiting.is_empty(), "an open request waits for a replica");
        ctx.set_timer(StoreTimer::Request(number), self.params().timeout.duration());
        let earlier = self.requests.insert(number, request);
        assert!(earlier.is_none(), "request number {number} is already in use");
    }
}

/// Replies and timeouts.
impl Dynamo {
    /// A replica has sent its row, or has acknowledged a write.
    pub(crate) fn on_reply(
        &mut self,
        ctx: &mut DynamoCtx<'_>,
        from: NodeId,
        number: u64,
        row: Siblings,
    ) {
        let Some(mut request) = self.requests.remove(&number) else { return };

        // A duplicate does not count, and neither does a host that has already timed out.
        if let Some(home) = request.waiting.remove(&from) {
            request.replies.insert(from, ReplicaReply { home, row });
        }

        // Section 4.5: R replies complete a read, and W replies complete a write. A later read sees
        // the write only if one of its R hosts has it. Among the same N hosts, R + W > N ensures
        // that, because the two quorums then share a host.
        //
        // Section 4.6: the reply of a stand-in counts like any other, even if it has no row. The
        // two quorums can therefore be disjoint, and the read can be stale, even if R + W > N.
        let has_quorum = request.replies.len() >= self.quorum_size(&request.access);
        if has_quorum && let Some(client) = request.client.take() {
            match request.access {
                Access::Read => self.on_read_quorum(ctx, client, &request),
                // Replicas do not recognize a retry. If another coordinator has executed an
                // earlier attempt, the operation has now happened twice. `DoneWithoutDedup` reports
                // success, and tells the checker of this possibility.
                Access::Write(_) => ctx.answer(client.id, Answer::DoneWithoutDedup(KvRet::Done)),
            }
        }

        if request.waiting.is_empty() {
            ctx.cancel_timer(StoreTimer::Request(number));
            self.finish(ctx, request);
        } else {
            self.requests.insert(number, request);
        }
    }

    /// R replicas have sent their rows. Replies to a read, or goes on to write.
    fn on_read_quorum(
        &mut self,
        ctx: &mut DynamoCtx<'_>,
        client: ClientRequest,
        request: &QuorumRequest,
    ) {
        // Section 4.5: the result has all versions that are causally unrelated. The merge drops
        // those that a later write has replaced.
        let row = request.merged_row(self.params());
        let values = row.values();
        let context = row.client_context(self.params());
        if values.len() > 1 {
            ctx.reached("siblings-read");
        }

        let new_value = match &client.op {
            // Section 4.4: the client merges the siblings itself. It writes the result back with
            // this context, which replaces them all.
            KvOp::Read(_) => {
                return ctx.reply(client.id, KvRet::Siblings(values, Box::new(context)));
            }
            // `get` can return only one value, so it takes the one with the latest timestamp.
            KvOp::Get(_) => {
                let latest = values.into_iter().next().unwrap_or_default();
                return ctx.reply(client.id, KvRet::Value(latest));
            }
            KvOp::Put(_, value) => value.clone(),
            KvOp::Append(_, suffix) => (row.union() + suffix).into(),
            // A delete writes the empty value, a *tombstone*. If replicas removed the key instead,
            // one that missed the delete would copy its old value back to them.
            KvOp::Delete(_) => Text::default(),
            _ => unreachable!("`on_request` starts a read only for the operations above"),
        };
        self.start_write(ctx, client, request.key.clone(), new_value, context);
    }

    /// Some replicas have not answered in time.
    pub(crate) fn on_timeout(&mut self, ctx: &mut DynamoCtx<'_>, number: u64) {
        let Some(mut request) = self.requests.remove(&number) else { return };
        for (silent_host, home) in std::mem::take(&mut request.waiting) {
            // Section 4.8.3: failure detection is local. This coordinator avoids the host from
            // now on, until a message from it arrives. It does not tell the other hosts.
            self.storage.mark_down(ctx, silent_host);

            // Section 4.6: the next host of the preference list takes its place. This also happens
            // after the client has its reply, so that a write still gets N copies.
            if let Some(stand_in) = request.take_stand_in(&self.storage) {
                request.send(ctx, number, stand_in, home);
            }
        }
        if request.waiting.is_empty() {
            self.finish(ctx, request);
        } else {
            self.await_replies(ctx, number, request);
        }
    }

    /// Every replica has answered or timed out.
    fn finish(&mut self, ctx: &mut DynamoCtx<'_>, request: QuorumRequest) {
        assert!(request.waiting.is_empty(), "a request ends only when no reply is outstanding");

        // If the client is still waiting, the request has missed its quorum.
        if let Some(client) = &request.client {
            match request.access {
                // The client's operation has had no effect, so the client can repeat it.
                Access::Read => ctx.try_elsewhere(client.id, None),
                // Some replicas may have stored the version. Nothing undoes that, and the version
                // will spread from them. The client therefore cannot be told that the write failed.
                Access::Write(_) => ctx.answer(client.id, Answer::Unknown),
            }
        }
        self.read_repair(ctx, &request);
    }

    /// Section 5, *read repair*: each home host that returned a stale row gets the merged row. The
    /// client does not wait for this, and a lost repair is not repeated.
    ///
    /// After a write, all replies have empty rows, so no host is stale.
    fn read_repair(&mut self, ctx: &mut DynamoCtx<'_>, request: &QuorumRequest) {
        let merged = request.merged_row(self.params());
        for (&host, reply) in &request.replies {
            let is_home = host == reply.home;
            let is_stale = reply.row != merged;
            if is_home && is_stale {
                ctx.reached("read-repaired");
                ctx.note(|| format!("repairs {} on {host}", request.key));
                let repair = RingMessage::ReplicaWrite {
                    request: self.storage.next_request(),
                    key: request.key.clone(),
                    row: merged.clone(),
                    hint: None,
                };
                ctx.send(host, repair);
            }
        }
    }
}

impl QuorumRequest {
    /// Takes the first unused stand-in that seems up.
    fn take_stand_in(&mut self, storage: &Storage<Dynamo>) -> Option<NodeId> {
        let index = self.stand_ins.iter().position(|host| storage.is_up(*host))?;
        Some(self.stand_ins.remove(index))
    }

    /// Sends this request to `host`, which is either `home` or its stand-in.
    fn send(&mut self, ctx: &mut DynamoCtx<'_>, number: u64, host: NodeId, home: NodeId) {
        let key = self.key.clone();

        // Section 4.6: a write to a stand-in names the intended home host. The stand-in keeps the
        // row under that name, as a *hint*, and delivers it later: see `replica/handoff.rs`.
        let mut hint = None;
        if host != home {
            ctx.note(|| format!("asks {host} in place of {home} for {key}"));
            hint = Some(home);
        }
        let message = match &self.access {
            Access::Read => RingMessage::ReplicaRead { request: number, key },
            Access::Write(row) => {
                RingMessage::ReplicaWrite { request: number, key, row: row.clone(), hint }
            }
        };
        self.waiting.insert(host, home);
        ctx.send(host, message);
    }

    /// The rows of all replies so far, merged into one.
    fn merged_row(&self, params: &DynamoParams) -> Siblings {
        let mut merged = Siblings::default();
        for reply in self.replies.values() {
            merged.merge(&reply.row, params);
        }
        merged
    }
}
