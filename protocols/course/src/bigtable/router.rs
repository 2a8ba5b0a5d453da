//! The router, which the paper calls the client library (section 5.1).
//!
//! It finds the server of a key, and repeats a request until it has a result. It never asks the
//! master. A *route* is one such request in progress, and `send_route` has the lookup.
//!
//! The router serves the clients. The tablet server and the master on its host also read and change
//! METADATA through it.

use std::rc::Rc;
use std::time::Duration;

use seedbed_common::{Content, planted};
use seedbed_services::kv::{Keys, KvOp, KvRet, Text};
use seedbed_sim::{Answer, OpId, VecMap, codec};
use serde::Serialize;

use crate::bigtable::calls::CallResult;
use crate::bigtable::invariants::TabletEvent;
use crate::bigtable::key::{Level, TableKey};
use crate::bigtable::message::{TabletReply, TabletRequest};
use crate::bigtable::metadata::{Locations, ROOT_FILE, TabletRow};
use crate::bigtable::{Bigtable, BigtableCtx, BigtableMessage, Bug};
use crate::chubby::locks::{LocksOp, LocksRet};
use crate::gfs::LateReplyBackoff;
use crate::multi_raft::REQUEST_TIMEOUT;

/// After this many round trips, probably no server has the tablet. A refused route then waits for
/// the retry timer instead of starting another lookup at once.
const TRIPS_WITHOUT_PAUSE: u32 = 8;

/// A route backs off if its retries transfer at least this many bytes. At a fixed rate, such copies
/// could fill a slow link.
const BULK_BYTES: u64 = 1 << 10;

#[derive(Debug, Default, Serialize)]
pub(crate) struct Router {
    /// The cache of locations. No message tells the router that one of them is stale.
    locations: Locations,
    /// The open requests, by their number.
    routes: VecMap<u64, Route>,
    /// Whether a read of the root tablet's location from Chubby is in progress.
    is_reading_root: bool,
}

/// A request on its way to a tablet. Times are on the monotonic clock.
#[derive(Debug, Serialize)]
struct Route {
    key: TableKey,
    /// `None` for a mere lookup, which ends once the location of `key` is known.
    request: Option<TabletRequest>,
    /// The client's operation. `None` if a procedure of this host waits for the result.
    client_op: Option<OpId>,
    /// The key of the message in flight. It is one or two levels above `key` while the router looks
    /// for the tablet. `None` while the router waits for Chubby.
    asked: Option<TableKey>,
    begun: Duration,
    last_sent: Duration,
    /// The round trips so far that did not bring the result.
    trips: u32,
    /// The keys that a scan has found in earlier tablets.
    scanned: Keys,
    /// Lengthens the timeout of the request itself, but not that of its lookups.
    #[serde(skip)]
    backoff: LateReplyBackoff,
}

impl Route {
    fn new(ctx: &BigtableCtx<'_>, key: TableKey, request: Option<TabletRequest>) -> Route {
        Route {
            key,
            request,
            client_op: None,
            asked: None,
            begun: ctx.monotonic_clock(),
            last_sent: ctx.monotonic_clock(),
            trips: 0,
            scanned: Keys::default(),
            backoff: LateReplyBackoff::default(),
        }
    }

    /// Returns whether the message in flight has timed out, and backs off if necessary.
    fn try_time_out(&mut self, now: Duration, retry: Duration) -> bool {
        let waited = now - self.last_sent;
        let is_lookup = self.asked.as_ref() != Some(&self.key);
        if is_lookup {
            return waited >= retry;
        }
        if waited < self.backoff.timeout(retry) {
            return false;
        }
        // The server may need the same link to commit, so no late reply would reveal the overload.
        if codec::size_of(&self.request) >= BULK_BYTES {
            self.backoff.double();
        } else {
            self.backoff.on_timeout();
        }
        true
    }
}

impl Router {
    pub fn drop_routes_of_procedures(&mut self) {
        self.routes.retain(|_, route| route.client_op.is_some());
        self.is_reading_root = false;
    }
}

/// The first key of a client's operation, and its request. `None` if Bigtable does not offer it.
fn request_for(id: OpId, op: &KvOp) -> Option<(&str, TabletRequest)> {
    match op {
        KvOp::Get(key)
        | KvOp::Put(key, _)
        | KvOp::Append(key, _)
        | KvOp::Delete(key)
        | KvOp::CompareAndSet(key, ..) => Some((key, TabletRequest::Row { id, op: op.clone() })),
        // Section 2: a mutation is atomic only within one row, because a row is never divided
        // between two tablets.
        KvOp::PutMany(pairs) => {
            let (first, _) = pairs.first()?;
            let is_one_row = pairs.iter().all(|(key, _)| row_of(key) == row_of(first));
            is_one_row.then(|| (first.as_str(), TabletRequest::Row { id, op: op.clone() }))
        }
        KvOp::Scan(from, to) => {
            let to = if to.is_empty() { Level::User.end() } else { Level::User.key(to) };
            Some((from, TabletRequest::Scan { to }))
        }
        KvOp::ReadAll => Some(("", TabletRequest::Scan { to: Level::User.end() })),
        _ => None,
    }
}

/// The part `row/` of a key `row/column`, or else the whole key.
fn row_of(key: &Text) -> Option<&str> {
    key.split_inclusive('/').next()
}

/// The three ways to start a route.
impl Bigtable {
    /// Starts a client's operation.
    pub(crate) fn route_operation(&mut self, ctx: &mut BigtableCtx<'_>, id: OpId, op: &KvOp) {
        let Some((key, request)) = request_for(id, op) else { return ctx.reject(id) };
        // This character marks the end of the table.
        if key.starts_with(char::MAX) {
            return ctx.reject(id);
        }

        // A client has one operation at a time. A new one replaces the old one, and a repeated one
        // is already on its way.
        let of_this_client = |route: &Route| route.client_op.filter(|op| op.client == id.client);
        let routes = &mut self.router.routes;
        if routes.values().filter_map(of_this_client).any(|open| open.number >= id.number) {
            return;
        }
        routes.retain(|_, route| of_this_client(route).is_none());

        let mut route = Route::new(ctx, Level::User.key(key), Some(request));
        route.client_op = Some(id);
        let number = self.next_id(ctx).number;
        self.start_route(ctx, number, route);
    }

    /// Reads the row of a key's tablet from METADATA, even if the cache has it.
    pub(crate) fn look_up(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        key: TableKey,
        then: fn(&mut Bigtable, &mut BigtableCtx<'_>),
    ) {
        let call = self.open_call(ctx, move |node, ctx, _| then(node, ctx));
        self.router.locations.forget_tablet_of(&key);
        self.start_route(ctx, call.number, Route::new(ctx, key, None));
    }

    /// Replaces a tablet's row with a compare-and-set. `then` gets false if the row is no longer
    /// `old`, because another server has changed it.
    pub(crate) fn replace_row(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        old: &TabletRow,
        new: Vec<TabletRow>,
        then: impl FnOnce(&mut Bigtable, &mut BigtableCtx<'_>, bool) + 'static,
    ) {
        let Some(key) = old.end.parent() else {
            // Section 5.1: the row of the root tablet is a file in Chubby.
            let swap = LocksOp::Swap(ROOT_FILE.into(), root_file(old), root_file(&new[0]));
            return self.call_chubby(ctx, swap, |node, ctx, ret| {
                then(node, ctx, ret == LocksRet::Swapped(true));
            });
        };
        let call = self.open_call(ctx, |node, ctx, result| {
            then(node, ctx, matches!(result, CallResult::Router { is_success: true }));
        });
        let update = TabletRequest::Update { expected_version: old.version, rows: new };
        self.start_route(ctx, call.number, Route::new(ctx, key, Some(update)));
    }

    fn start_route(&mut self, ctx: &mut BigtableCtx<'_>, number: u64, route: Route) {
        let replaced = self.router.routes.insert(number, route);
        assert!(replaced.is_none(), "each route has a number of its own");
        self.send_route(ctx, number);
    }
}

/// The content of the root file. The file does not exist before the root tablet's first load.
fn root_file(row: &TabletRow) -> Content {
    if row.version == 0 { Content::empty() } else { codec::encode(row).into() }
}

/// Finding the tablet.
impl Bigtable {
    /// Sends the route's next message: the request itself, or a lookup that leads towards it.
    fn send_route(&mut self, ctx: &mut BigtableCtx<'_>, number: u64) {
        let Some(route) = self.router.routes.get_mut(&number) else { return };
        route.last_sent = ctx.monotonic_clock();

        // Section 5.1: if the cache lacks the key's tablet, the router moves up the hierarchy: to
        // the METADATA tablet, then to the root tablet, and finally to Chubby. With an empty cache
        // it needs three round trips before it can send the request.
        let mut key = route.key.clone();
        let tablet = loop {
            if let Some(row) = self.router.locations.find(&key) {
                break row;
            }
            let Some(parent) = key.parent() else {
                route.asked = None;
                return self.read_root_location(ctx);
            };
            key = parent;
        };

        let is_destination = key == route.key;
        let request = match &route.request {
            _ if !is_destination => TabletRequest::Locate,
            Some(request) => request.clone(),
            None => return self.finish_procedure_route(number, true),
        };
        route.asked = Some(key.clone());
        // An unassigned tablet has no server to ask. The route's timeout starts a new lookup.
        if let Some(server) = tablet.server {
            ctx.send(server.host(), BigtableMessage::Request { route: number, key, request });
        }
    }

    /// All routes that need the root tablet's location share one read.
    fn read_root_location(&mut self, ctx: &mut BigtableCtx<'_>) {
        if !self.router.is_reading_root {
            self.router.is_reading_root = true;
            self.call_chubby(ctx, LocksOp::Read(ROOT_FILE.into()), Self::on_root_location);
        }
    }

    fn on_root_location(&mut self, ctx: &mut BigtableCtx<'_>, ret: LocksRet) {
        let LocksRet::Content(content) = ret else { return };
        let stored = content.bytes().and_then(|bytes| codec::decode(bytes).ok());
        self.learn_location(Rc::new(stored.unwrap_or_else(TabletRow::initial_root)));
        self.router.is_reading_root = false;

        let mut waiting = Vec::new();
        for (number, route) in &mut self.router.routes {
            if route.asked.is_none() {
                route.trips += 1;
                waiting.push(*number);
            }
        }
        for number in waiting {
            self.send_route(ctx, number);
        }
    }

    /// Caches a row. If this host is the master, the master learns it too.
    pub(crate) fn learn_location(&mut self, row: Rc<TabletRow>) {
        if let Some(master) = &mut self.master {
            master.tablets.learn(row.clone());
        }
        self.router.locations.learn(row);
    }

    /// Handles a tablet server's reply to the message with this key.
    pub(crate) fn on_reply(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        number: u64,
        key: TableKey,
        reply: TabletReply,
    ) {
        let Some(route) = self.router.routes.get_mut(&number) else {
            // More copies of a large result are probably queued ahead of the open routes' replies.
            if codec::size_of(&reply) >= BULK_BYTES {
                for route in self.router.routes.values_mut() {
                    route.backoff.on_late_reply();
                }
            }
            return;
        };
        // A late result is still valid, but any other late reply must not start a second lookup.
        let is_awaited = route.asked.as_ref() == Some(&key);
        match reply {
            TabletReply::Done(ret) => self.finish_client_route(ctx, number, ret),
            TabletReply::Updated(is_success) => self.finish_procedure_route(number, is_success),
            TabletReply::Scanned { found, tablet_end } if key == route.key => {
                self.on_scanned(ctx, number, &found, &tablet_end);
            }
            // The router now knows the next lower level.
            TabletReply::Locations(rows) if is_awaited => {
                route.trips += 1;
                for row in rows {
                    self.learn_location(row);
                }
                self.send_route(ctx, number);
            }
            // Section 5.1: the router discovers a stale location only by using it. It drops the
            // location, and so moves up one level. Three stale levels cost six round trips.
            TabletReply::NotServing if is_awaited && route.trips < TRIPS_WITHOUT_PAUSE => {
                planted!(self, RefusalIgnored => return);
                route.trips += 1;
                self.router.locations.forget_tablet_of(&key);
                self.send_route(ctx, number);
            }
            TabletReply::Scanned { .. } | TabletReply::Locations(_) | TabletReply::NotServing => {}
        }
    }

    /// A scan visits its tablets one after the other, so it is atomic only within each of them.
    fn on_scanned(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        number: u64,
        found: &Keys,
        tablet_end: &TableKey,
    ) {
        let Some(route) = self.router.routes.get_mut(&number) else { return };
        for (key, value) in found.iter() {
            route.scanned.replace(key.clone(), Some(value.clone()));
        }
        let goes_on = matches!(&route.request, Some(TabletRequest::Scan { to }) if tablet_end < to);
        if goes_on {
            route.key = tablet_end.successor();
            route.trips = 0;
            self.send_route(ctx, number);
        } else {
            let all = KvRet::All(std::mem::take(&mut route.scanned));
            self.finish_client_route(ctx, number, Some(all));
        }
    }

    fn finish_client_route(&mut self, ctx: &mut BigtableCtx<'_>, number: u64, ret: Option<KvRet>) {
        let Some(route) = self.router.routes.remove(&number) else { return };
        self.events.push(TabletEvent::Routed { trips: route.trips });
        if let Some(id) = route.client_op {
            ctx.answer(id, ret.map_or(Answer::Unknown, Answer::Done));
        }
    }

    fn finish_procedure_route(&mut self, number: u64, is_success: bool) {
        self.router.routes.remove(&number);
        self.calls.complete(number, CallResult::Router { is_success });
    }

    /// Repeats the master's lookup, which may be waiting for a METADATA tablet to be loaded.
    pub(crate) fn repeat_lookup(&mut self, ctx: &mut BigtableCtx<'_>) {
        let lookup = self.router.routes.iter().find(|(_, route)| route.request.is_none());
        if let Some((&number, _)) = lookup {
            self.send_route(ctx, number);
        }
    }

    /// Repeats the routes that have no reply. A silent server counts as a stale location.
    pub(crate) fn retry_routes(&mut self, ctx: &mut BigtableCtx<'_>) {
        let now = ctx.monotonic_clock();
        let Router { locations, routes, .. } = &mut self.router;
        // A client gives up after some time, but a procedure waits for as long as it takes.
        routes.retain(|_, route| route.client_op.is_none() || now - route.begun < REQUEST_TIMEOUT);

        let mut late = Vec::new();
        for (number, route) in routes {
            if !route.try_time_out(now, self.params.retry.duration()) {
                continue;
            }
            if let Some(asked) = &route.asked {
                route.trips += 1;
                locations.forget_tablet_of(asked);
            }
            late.push(*number);
        }
        for number in late {
            self.send_route(ctx, number);
        }
    }
}
