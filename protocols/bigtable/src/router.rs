//! The router: it finds the server of a key, and repeats a request until it has a result.

use std::time::Duration;

use seedbed_chubby::locks::{LocksOp, LocksRet};
use seedbed_common::Content;
use seedbed_common::services::kv::{Keys, KvOp, KvRet, Text};
use seedbed_raft::multi::REQUEST_TIMEOUT;
use seedbed_sim::{Answer, OpId, VecMap, codec};
use serde::Serialize;

use super::metadata::{Locations, ROOT_FILE, TabletRow, USER_END, parent_key, successor, user_key};
use super::node::{Completion, TabletEvent, TabletReply, TabletRequest};
use super::{Bigtable, BigtableCtx, BigtableMessage};

/// After this many round trips the tablet is not being served, so the router slows down.
const TRIPS_WITHOUT_PAUSE: u32 = 8;

#[derive(Debug, Default, Serialize)]
pub(super) struct Router {
    locations: Locations,
    routes: VecMap<u64, Route>,
    is_reading_root: bool,
}

/// A request on its way to a tablet.
#[derive(Debug, Serialize)]
struct Route {
    key: Text,
    /// With `None`, the route ends once the key's location is known.
    request: Option<TabletRequest>,
    /// The client's operation. Without one, a continuation with the route's number takes the
    /// result.
    client: Option<OpId>,
    /// The key of the message in flight, which is one or two levels up during a lookup.
    asked: Option<Text>,
    /// On the monotonic clock.
    begun: Duration,
    sent: Duration,
    /// The round trips so far that did not bring a result.
    trips: u32,
    scanned: Keys,
}

impl Router {
    pub(super) fn drop_internal_routes(&mut self) {
        self.routes.retain(|_, route| route.client.is_some());
        self.is_reading_root = false;
    }

    fn forget(&mut self, key: &Text) {
        if let Some(end) = self.locations.find(key).map(|row| row.end.clone()) {
            self.locations.0.remove(&end);
        }
    }
}

impl Bigtable {
    pub(super) fn route_operation(&mut self, ctx: &mut BigtableCtx<'_>, id: OpId, op: &KvOp) {
        let scan = |to: &str| {
            TabletRequest::Scan(if to.is_empty() { USER_END.into() } else { user_key(to) })
        };
        let row = |key: &Text| key.split_inclusive('/').next().map(Text::from);
        let (key, request) = match op {
            KvOp::ReadAll => (&Text::default(), scan("")),
            KvOp::Scan(from, to) => (from, scan(to)),
            KvOp::Get(key)
            | KvOp::Put(key, _)
            | KvOp::Append(key, _)
            | KvOp::Delete(key)
            | KvOp::CompareAndSet(key, ..) => (key, TabletRequest::Row(id, op.clone())),
            KvOp::PutMany(pairs)
                if !pairs.is_empty() && pairs.iter().all(|it| row(&it.0) == row(&pairs[0].0)) =>
            {
                (&pairs[0].0, TabletRequest::Row(id, op.clone()))
            }
            _ => return ctx.reject(id),
        };
        if key.starts_with(char::MAX) {
            return ctx.reject(id);
        }
        // A client has one operation at a time.
        let of_client = |route: &Route| route.client.filter(|other| other.client == id.client);
        if self.router.routes.values().filter_map(of_client).all(|it| it.number < id.number) {
            self.router.routes.retain(|_, route| of_client(route).is_none());
            let number = self.next_id(ctx).number;
            self.open_route(ctx, number, (user_key(key), Some(request)), Some(id));
        }
    }

    /// Reads the row of a table key's tablet from METADATA, for the master.
    pub(super) fn locate(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        key: Text,
        then: fn(&mut Bigtable, &mut BigtableCtx<'_>),
    ) {
        let number = self.expect(ctx, Box::new(move |node, ctx, _| then(node, ctx))).number;
        self.router.forget(&key);
        self.open_route(ctx, number, (key, None), None);
    }

    pub(super) fn learn(&mut self, row: TabletRow) {
        self.master.iter_mut().for_each(|master| master.tablets.learn(row.clone()));
        self.router.locations.learn(row);
    }

    /// Replaces a tablet's row, unless another server has changed it. `then` learns which.
    pub(super) fn replace_row(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        old: &TabletRow,
        new: Vec<TabletRow>,
        then: impl FnOnce(&mut Bigtable, &mut BigtableCtx<'_>, bool) + 'static,
    ) {
        let Some(key) = parent_key(&old.end) else {
            let content = |row: &TabletRow| match row.version {
                0 => Content::empty(),
                _ => codec::encode(row).into(),
            };
            let swap = LocksOp::Swap(ROOT_FILE.into(), content(old), content(&new[0]));
            return self
                .lock(ctx, swap, |node, ctx, ret| then(node, ctx, ret == LocksRet::Swapped(true)));
        };
        let id = self.expect(
            ctx,
            Box::new(|node, ctx, result| {
                then(node, ctx, matches!(result, Completion::Updated(true)));
            }),
        );
        self.open_route(ctx, id.number, (key, Some(TabletRequest::Update(old.version, new))), None);
    }

    fn open_route(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        number: u64,
        (key, request): (Text, Option<TabletRequest>),
        client: Option<OpId>,
    ) {
        let (now, scanned) = (ctx.monotonic_clock(), Keys::default());
        let route =
            Route { key, request, client, asked: None, begun: now, sent: now, trips: 0, scanned };
        self.router.routes.insert(number, route);
        self.advance(ctx, number);
    }

    /// Sends the request, or else a lookup to the lowest level whose location is known.
    fn advance(&mut self, ctx: &mut BigtableCtx<'_>, number: u64) {
        let Some(route) = self.router.routes.get_mut(&number) else { return };
        let mut key = route.key.clone();
        let row = loop {
            match (self.router.locations.find(&key), parent_key(&key)) {
                (Some(row), _) => break row,
                (None, Some(parent)) => key = parent,
                (None, None) => {
                    (route.asked, route.sent) = (None, ctx.monotonic_clock());
                    return self.read_root(ctx);
                }
            }
        };
        let request =
            if key == route.key { route.request.clone() } else { Some(TabletRequest::Locate) };
        let Some(request) = request else { return self.finish(number, true) };
        (route.asked, route.sent) = (Some(key.clone()), ctx.monotonic_clock());
        if let Some(server) = row.server {
            ctx.send(server.client, BigtableMessage::Request(number, key, request));
        }
    }

    fn read_root(&mut self, ctx: &mut BigtableCtx<'_>) {
        if std::mem::replace(&mut self.router.is_reading_root, true) {
            return;
        }
        self.lock(ctx, LocksOp::Read(ROOT_FILE.into()), |node, ctx, ret| {
            let LocksRet::Content(content) = ret else { return };
            let row = content.bytes().and_then(|bytes| codec::decode(bytes).ok());
            node.learn(row.unwrap_or_else(TabletRow::initial_root));
            node.router.is_reading_root = false;
            let waiting = node.router.routes.iter_mut().filter(|(_, it)| it.asked.is_none());
            let waiting = waiting.map(|(number, route)| {
                route.trips += 1;
                *number
            });
            waiting.collect::<Vec<_>>().into_iter().for_each(|number| node.advance(ctx, number));
        });
    }

    fn finish(&mut self, number: u64, is_done: bool) {
        self.router.routes.remove(&number);
        self.calls.ready.push_back((number, Completion::Updated(is_done)));
    }

    pub(super) fn on_reply(
        &mut self,
        ctx: &mut BigtableCtx<'_>,
        number: u64,
        key: Text,
        reply: TabletReply,
    ) {
        let Some(route) = self.router.routes.get_mut(&number) else { return };
        // A late result is still valid, but any other late reply must not start a second lookup.
        let (is_awaited, is_result) = (route.asked.as_ref() == Some(&key), key == route.key);
        let ret = match reply {
            TabletReply::Updated(is_done) => return self.finish(number, is_done),
            TabletReply::Done(ret) => ret,
            TabletReply::Rows(rows, last) if is_result => {
                rows.iter()
                    .for_each(|(key, it)| route.scanned.replace(key.clone(), Some(it.clone())));
                if matches!(&route.request, Some(TabletRequest::Scan(to)) if last < *to) {
                    (route.key, route.trips) = (successor(&last), 0);
                    return self.advance(ctx, number);
                }
                Some(KvRet::All(std::mem::take(&mut route.scanned)))
            }
            TabletReply::Locations(rows) if is_awaited => {
                route.trips += 1;
                rows.into_iter().for_each(|row| self.learn(row));
                return self.advance(ctx, number);
            }
            TabletReply::NotServing if is_awaited && route.trips < TRIPS_WITHOUT_PAUSE => {
                route.trips += 1;
                self.router.forget(&key);
                return self.advance(ctx, number);
            }
            TabletReply::Rows(..) | TabletReply::Locations(_) | TabletReply::NotServing => return,
        };
        self.events.push(TabletEvent::Routed(route.trips));
        if let Some(id) = self.router.routes.remove(&number).and_then(|route| route.client) {
            ctx.answer(id, ret.map_or(Answer::Unknown, Answer::Done));
        }
    }

    /// Repeats the master's lookup, which may be waiting for a METADATA tablet to be loaded.
    pub(super) fn repeat_lookup(&mut self, ctx: &mut BigtableCtx<'_>) {
        let lookup = self.router.routes.iter().find(|(_, route)| route.request.is_none());
        lookup.map(|(number, _)| *number).into_iter().for_each(|it| self.advance(ctx, it));
    }

    pub(super) fn retry_routes(&mut self, ctx: &mut BigtableCtx<'_>) {
        let (now, router) = (ctx.monotonic_clock(), &mut self.router);
        router.routes.retain(|_, it| it.client.is_none() || now - it.begun < REQUEST_TIMEOUT);
        let late = router
            .routes
            .iter_mut()
            .filter(|(_, it)| now - it.sent >= self.params.retry.duration());
        let late = late.map(|(number, route)| {
            route.trips += u32::from(route.asked.is_some());
            (*number, route.asked.clone())
        });
        let late: Vec<_> = late.collect();
        late.iter().filter_map(|(_, asked)| asked.as_ref()).for_each(|key| router.forget(key));
        late.into_iter().for_each(|(number, _)| self.advance(ctx, number));
    }
}
