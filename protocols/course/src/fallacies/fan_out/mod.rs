//! A web server builds pages from cached items, and waits for the last item of each page.
//! Every cache holds every item. The web server spreads its requests over them in turn.
//!
//! A page takes one round trip for each request, unless the web server batches items or sends its
//! requests in parallel. With many parallel requests, the page waits for the slowest reply. A
//! *hedged request* repeats a slow request at another cache ("The Tail at Scale", Dean and Barroso
//! 2013).

mod checks;
mod params;

pub use params::FanOutParams;

use crate::fallacies::prelude::*;

/// The messages between the web server and the caches.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
#[message(display)]
pub enum CacheMessage {
    /// Asks for a batch of items.
    Get(Batch),
    /// Returns the batch. The keys stand in for the items.
    Items(Batch),
}

/// The items of one request.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Batch {
    /// The number of the page, from 0.
    page: usize,
    /// The number of the request within its page, from 0.
    request: u32,
    keys: Vec<u32>,
}

impl fmt::Display for CacheMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (CacheMessage::Get(batch) | CacheMessage::Items(batch)) = self;
        let items = words::count(batch.keys.len(), "item", "items");
        write!(f, "page {}, request {}, {items}", batch.page, batch.request)
    }
}

/// The web server or a cache. A cache has no state.
#[derive(Debug, Default, Serialize)]
pub struct FanOut {
    #[serde(skip)]
    params: FanOutParams,
    caches: Vec<NodeId>,
    /// The time that each finished page took.
    page_times: Vec<Duration>,
    /// The start of the current page, on the monotonic clock.
    page_started_at: Duration,
    /// The first request of the current page that has not been sent.
    next_request: u32,
    /// The requests of the current page that wait for a reply.
    in_flight: VecSet<u32>,
    /// The items that the current page has received.
    #[serde(skip)]
    received: Vec<u32>,
    /// The number of hedged requests, over all pages.
    hedged_requests: u64,
}

impl Node for FanOut {
    type Service = ();
    type Message = CacheMessage;
    /// The request to hedge.
    type Timer = u32;
    type Params = FanOutParams;

    fn boot(ctx: &mut Context<'_, Self>, params: &FanOutParams) -> Self {
        let mut node = FanOut { params: params.clone(), ..FanOut::default() };
        if ctx.role() == "web" {
            node.caches = hosts_with(ctx, "cache");
            node.page_started_at = ctx.monotonic_clock();
            node.send_requests(ctx);
        }
        node
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: CacheMessage) {
        match message {
            CacheMessage::Get(batch) => ctx.send(from, CacheMessage::Items(batch)),
            CacheMessage::Items(batch) => self.on_items(ctx, &batch),
        }
    }

    /// The request has had no reply for `hedge_after`. The next cache is probably not slow at the
    /// same moment, so it gets a copy.
    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, request: u32) {
        self.hedged_requests += 1;
        let next_cache = self.cache_at(request + 1);
        let is_other_cache = next_cache != self.cache_at(request);
        assert!(is_other_cache || self.caches.len() == 1, "a copy must go to another cache");
        self.send_get(ctx, request, next_cache);
    }

    fn describe_timer(request: u32) -> String {
        format!("hedge request {request}")
    }
}

/// The web server.
impl FanOut {
    fn current_page(&self) -> usize {
        self.page_times.len()
    }

    fn on_items(&mut self, ctx: &mut Context<'_, Self>, batch: &Batch) {
        // Only the first reply to a hedged request counts. The second may even arrive during a
        // later page.
        if batch.page != self.current_page() || !self.in_flight.remove(&batch.request) {
            return;
        }
        ctx.cancel_timer(batch.request);
        self.received.extend(&batch.keys);
        // The page needs all of its items, so the last reply decides its time.
        if self.next_request == self.params.requests() && self.in_flight.is_empty() {
            self.finish_page(ctx);
        }
        self.send_requests(ctx);
    }

    fn finish_page(&mut self, ctx: &mut Context<'_, Self>) {
        self.received.sort_unstable();
        assert!(self.received.drain(..).eq(0..self.params.items), "a page needs each item once");
        let now = ctx.monotonic_clock();
        let time = now.saturating_sub(self.page_started_at);
        ctx.note(|| format!("finishes page {} in {}", self.current_page(), words::duration(time)));
        self.page_times.push(time);
        self.page_started_at = now;
        self.next_request = 0;
    }

    /// Sends as many requests of the current page as `parallel` allows.
    fn send_requests(&mut self, ctx: &mut Context<'_, Self>) {
        if self.current_page() >= self.params.pages as usize {
            return;
        }
        while self.next_request < self.params.requests()
            && self.in_flight.len() < self.params.parallel as usize
        {
            let request = self.next_request;
            self.send_get(ctx, request, self.cache_at(request));
            if let Some(delay) = self.params.hedge_after {
                ctx.set_timer(request, delay.duration());
            }
            self.in_flight.insert(request);
            self.next_request += 1;
        }
        assert!(self.in_flight.len() <= self.params.parallel as usize, "`parallel` is the limit");
    }

    fn cache_at(&self, position: u32) -> NodeId {
        self.caches[position as usize % self.caches.len()]
    }

    fn send_get(&self, ctx: &mut Context<'_, Self>, request: u32, cache: NodeId) {
        let first_key = request * self.params.batch;
        let end = self.params.items.min(first_key + self.params.batch);
        let batch = Batch { page: self.current_page(), request, keys: (first_key..end).collect() };
        ctx.send(cache, CacheMessage::Get(batch));
    }
}
