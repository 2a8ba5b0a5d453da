//! A payer sends transfers to a bank, one at a time, over a network that may lose messages.
//!
//! After a timeout, the payer cannot tell a lost request from a lost receipt. Giving up loses
//! transfers, and retrying repeats them, unless the bank recognizes their ids.

mod checks;

use crate::prelude::*;

options! {
    /// The options of `transfers`.
    pub struct TransferParams {
        /// The number of transfers.
        #[range("1..1000000", usual = "1..100000")]
        pub transfers: u32 = 1000,
        /// How long the payer waits for a receipt.
        #[range("1ns..1000h", usual = "1ms..1min")]
        pub timeout: Nanos = Nanos::from_millis(100),
        /// Whether the payer repeats a transfer after a timeout. Otherwise it starts the next.
        pub retry: bool = true,
        /// Whether the bank skips a transfer whose id it has already executed.
        pub deduplicate: bool = true,
    }
}

/// The messages between payer and bank. Each carries the id of a transfer.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
pub enum TransferMessage {
    /// Asks the bank to execute a transfer.
    Transfer(u32),
    /// Confirms a transfer.
    Receipt(u32),
}

/// The payer or the bank.
#[derive(Debug, Default, Serialize)]
pub struct Transfers {
    params: TransferParams,
    /// Payer: the number of requests for each finished transfer, by id.
    finished: Vec<u32>,
    /// Payer: the number of requests for the current transfer.
    attempts: u32,
    /// Payer: the number of transfers with a receipt.
    confirmed: u32,
    /// Bank: how often it has executed each transfer.
    executed: VecMap<u32, u32>,
    /// Bank: the id in the latest request.
    latest: Option<u32>,
}

impl Node for Transfers {
    type Service = ();
    type Message = TransferMessage;
    type Timer = ();
    type Params = TransferParams;

    fn boot(ctx: &mut Context<'_, Self>, params: &TransferParams) -> Self {
        let mut node = Transfers { params: params.clone(), ..Transfers::default() };
        if ctx.role() == "payer" {
            node.send_transfer(ctx);
        }
        node
    }

    fn on_message(&mut self, ctx: &mut Context<'_, Self>, from: NodeId, message: TransferMessage) {
        match message {
            TransferMessage::Transfer(id) => {
                if !(self.params.deduplicate && self.executed.contains_key(&id)) {
                    *self.executed.entry(id).or_default() += 1;
                }
                self.latest = Some(id);
                ctx.send(from, TransferMessage::Receipt(id));
            }
            TransferMessage::Receipt(id) if self.attempts > 0 && id == self.current() => {
                self.confirmed += 1;
                self.start_next(ctx);
            }
            TransferMessage::Receipt(_) => {}
        }
    }

    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, (): ()) {
        if self.params.retry { self.send_transfer(ctx) } else { self.start_next(ctx) }
    }
}

impl Transfers {
    fn current(&self) -> u32 {
        self.finished.len() as u32
    }

    fn start_next(&mut self, ctx: &mut Context<'_, Self>) {
        self.finished.push(std::mem::take(&mut self.attempts));
        if self.current() < self.params.transfers {
            self.send_transfer(ctx)
        } else {
            ctx.cancel_timer(())
        }
    }

    fn send_transfer(&mut self, ctx: &mut Context<'_, Self>) {
        self.attempts += 1;
        ctx.send(hosts_with(ctx, "bank")[0], TransferMessage::Transfer(self.current()));
        ctx.set_timer((), self.params.timeout.duration());
    }
}
