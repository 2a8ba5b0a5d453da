//! The options of `fan-out`.

use crate::fallacies::prelude::*;

options! {
    /// The options of `fan-out`.
    pub struct FanOutParams {
        /// The number of pages. The web server builds them one after another.
        #[range("1..1000000", usual = "1..10000")]
        pub pages: u32 = 1,
        /// The number of items on a page.
        #[range("1..100000", usual = "1..10000")]
        pub items: u32 = 521,
        /// The most items in one request.
        #[range("1..100000", usual = "1..1000")]
        pub batch: u32 = 24,
        /// The most requests in flight.
        #[range("1..100000", usual = "1..10000")]
        pub parallel: u32 = 100,
        /// After this time without a reply, a request also goes to the next cache. By default, the
        /// web server sends each request once, so a lost message stalls it.
        #[range("1ns..1000h", usual = "100us..10s")]
        pub hedge_after: Option<Nanos> = None,
        /// A page that takes longer is late.
        #[range("1ns..1000h", usual = "1ms..1min")]
        pub deadline: Nanos = Nanos::from_millis(100),
    }
}

impl FanOutParams {
    /// The number of requests for one page, without hedged requests.
    pub(super) fn requests(&self) -> u32 {
        self.items.div_ceil(self.batch)
    }
}
