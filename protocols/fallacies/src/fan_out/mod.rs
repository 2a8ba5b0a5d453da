//! A web server builds pages from cached items, and waits for the last item of each page.
//! Every cache holds every item. The web server spreads its requests over them in turn.

mod checks;
mod params;

pub use params::FanOutParams;

use crate::prelude::*;

/// The messages between the web server and the caches: a page, a request number, and its keys.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum CacheMessage {
    /// Asks for a batch of items.
    Get(usize, u32, Vec<u32>),
    /// Returns the batch.
    Items(usize, u32, Vec<u32>),
}

/// The web server or a cache. A cache has no state.
#[derive(Debug, Default, Serialize)]
pub struct FanOut {
    params: FanOutParams,
    caches: Vec<NodeId>,
    /// The time that each finished page took.
    times: Vec<Duration>,
    /// The start of the current page.
    started: Duration,
    /// The next request of the current page.
    next: u32,
    in_flight: VecSet<u32>,
    /// The number of second requests, over all pages.
    hedged: u64,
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
            (node.caches, node.started) = (hosts_with(ctx, "cache"), ctx.monotonic_clock());
            node.fill_window(ctx);
        }
        node
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: CacheMessage) {
        match message {
            CacheMessage::Get(page, request, keys) => {
                ctx.send(from, CacheMessage::Items(page, request, keys));
            }
            CacheMessage::Items(page, request, _) => {
                if page == self.times.len() && self.in_flight.remove(&request) {
                    ctx.cancel_timer(request);
                    self.fill_window(ctx);
                }
            }
        }
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, request: u32) {
        self.hedged += 1;
        self.send_get(ctx, request, request + 1);
    }
}

impl FanOut {
    /// Starts the next page if this one is complete, and sends the requests that `parallel` allows.
    fn fill_window(&mut self, ctx: &mut Context<'_, Self>) {
        if self.next == self.params.requests() && self.in_flight.is_empty() {
            self.times.push(ctx.monotonic_clock().saturating_sub(self.started));
            (self.next, self.started) = (0, ctx.monotonic_clock());
        }
        while self.times.len() < self.params.pages as usize
            && self.next < self.params.requests()
            && self.in_flight.len() < self.params.parallel as usize
        {
            self.send_get(ctx, self.next, self.next);
            if let Some(delay) = self.params.hedge_after {
                ctx.set_timer(self.next, delay.duration());
            }
            self.in_flight.insert(self.next);
            self.next += 1;
        }
    }

    fn send_get(&self, ctx: &mut Context<'_, Self>, request: u32, turn: u32) {
        let first = request * self.params.batch;
        let keys = (first..self.params.items.min(first + self.params.batch)).collect();
        let cache = self.caches[turn as usize % self.caches.len()];
        ctx.send(cache, CacheMessage::Get(self.times.len(), request, keys));
    }
}
