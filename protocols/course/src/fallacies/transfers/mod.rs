//! A payer sends transfers to a bank, one at a time, over a network that may lose messages.
//!
//! After a timeout, the payer cannot tell a lost request from a lost receipt. Giving up loses
//! transfers, and retrying repeats them, unless the bank recognizes their ids.
//!
//! | `retry` | `deduplicate` | the bank executes a transfer |
//! |---|---|---|
//! | false | | at most once, unless the network duplicates it |
//! | true | false | at least once |
//! | true | true | exactly once |

mod checks;

use crate::fallacies::prelude::*;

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

/// The number of a transfer, from 0.
pub type TransferId = u32;

/// The messages between payer and bank.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
#[message(display)]
pub enum TransferMessage {
    /// Asks the bank to execute a transfer.
    Transfer {
        /// All attempts of a transfer have the same id.
        id: TransferId,
    },
    /// Confirms that the bank has executed a transfer.
    Receipt {
        /// The id in the request.
        id: TransferId,
    },
}

impl fmt::Display for TransferMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (TransferMessage::Transfer { id } | TransferMessage::Receipt { id }) = self;
        write!(f, "transfer {id}")
    }
}

/// The payer or the bank. Each host uses only the state of its role.
#[derive(Debug, Default, Serialize)]
pub struct Transfers {
    #[serde(skip)]
    params: TransferParams,
    payer: Payer,
    bank: Bank,
}

#[derive(Debug, Default, Serialize)]
struct Payer {
    /// The number of attempts of each finished transfer, by id. A transfer is finished when its
    /// receipt arrives, or when the payer gives up.
    finished: Vec<u32>,
    /// The number of attempts of the current transfer. It is 0 after the last transfer.
    attempts: u32,
    /// The number of transfers with a receipt.
    confirmed: u32,
}

impl Payer {
    /// The id of the current transfer, which is also the number of finished ones.
    fn current(&self) -> TransferId {
        self.finished.len() as TransferId
    }
}

#[derive(Debug, Default, Serialize)]
struct Bank {
    /// How often the bank has executed each transfer.
    executed: VecMap<TransferId, u32>,
    /// The id in the latest request. Only the invariant reads it.
    latest_request: Option<TransferId>,
}

impl Bank {
    fn executions(&self, id: TransferId) -> u32 {
        self.executed.get(&id).copied().unwrap_or(0)
    }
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
            TransferMessage::Transfer { id } => self.on_transfer(ctx, from, id),
            TransferMessage::Receipt { id } => self.on_receipt(ctx, id),
        }
    }

    /// No receipt has arrived in time. The request or the receipt was lost, or one of them is slow.
    fn on_timer(&mut self, ctx: &mut Context<'_, Self>, (): ()) {
        if self.params.retry {
            // The bank may already have executed the transfer.
            self.send_transfer(ctx);
        } else {
            // The bank may never execute the transfer.
            ctx.note(|| format!("gives up on transfer {}", self.payer.current()));
            self.start_next_transfer(ctx);
        }
    }

    fn describe_timer((): ()) -> String {
        "receipt timeout".to_owned()
    }
}

/// The bank.
impl Transfers {
    fn on_transfer(&mut self, ctx: &mut Context<'_, Self>, payer: NodeId, id: TransferId) {
        self.bank.latest_request = Some(id);
        // Only the id tells a retry from a new transfer.
        if self.params.deduplicate && self.bank.executions(id) > 0 {
            ctx.note(|| format!("skips a duplicate of transfer {id}"));
        } else {
            ctx.note(|| format!("executes transfer {id}"));
            *self.bank.executed.entry(id).or_default() += 1;
        }
        // A duplicate gets a receipt too, because the first receipt may have been lost.
        ctx.send(payer, TransferMessage::Receipt { id });
    }
}

/// The payer.
impl Transfers {
    fn send_transfer(&mut self, ctx: &mut Context<'_, Self>) {
        self.payer.attempts += 1;
        let bank = hosts_with(ctx, "bank")[0];
        ctx.send(bank, TransferMessage::Transfer { id: self.payer.current() });
        ctx.set_timer((), self.params.timeout.duration());
    }

    fn on_receipt(&mut self, ctx: &mut Context<'_, Self>, id: TransferId) {
        // A late receipt for an earlier transfer must not confirm the current one.
        let is_awaited = self.payer.attempts > 0 && id == self.payer.current();
        if is_awaited {
            self.payer.confirmed += 1;
            self.start_next_transfer(ctx);
        }
    }

    fn start_next_transfer(&mut self, ctx: &mut Context<'_, Self>) {
        assert!(self.payer.attempts > 0, "a transfer must be sent before it finishes");
        self.payer.finished.push(self.payer.attempts);
        self.payer.attempts = 0;
        if self.params.retry {
            assert_eq!(self.payer.confirmed, self.payer.current(), "only a receipt ends retries");
        }
        if self.payer.current() < self.params.transfers {
            self.send_transfer(ctx);
        } else {
            ctx.cancel_timer(());
        }
    }
}
