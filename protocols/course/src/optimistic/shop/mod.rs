//! Memories, guesses and apologies (Helland and Campbell, "Building on Quicksand", CIDR 2009).
//!
//! Every host sells from one stock of seats, without asking the others.
//!
//! 1. **Memory.** A host logs each sale on disk, and exchanges its log with the others.
//! 2. **Guess.** It sells while the sales that it knows leave enough seats.
//! 3. **Apology.** When the logs meet, they may exceed the stock. All hosts rank the orders by
//!    their ids, and each refunds its own orders beyond the stock.
//!
//! An apology is a new operation in the log; it undoes nothing. Operations commute, so their order
//! does not matter. Each carries the id of its order as a *uniquifier* (section 5.4). An order that
//! a client has repeated at another host therefore counts once.
//!
//! Two options trade apologies for something else:
//!
//! | option | a host | price |
//! |---|---|---|
//! | `escrow` | sells only its own share of the stock | it refuses orders while seats are left |
//! | `confirm_from` | fetches all logs before a large order | the order waits for all hosts |
//!
//! # Left out
//!
//! Hosts do not trade their escrow shares. A refunded seat is not sold again. All orders after an
//! oversold one are refunded too, even small ones that would fit.

mod bugs;
mod message;
mod node;
mod service;

use seedbed_common::units::Nanos;
use seedbed_common::{
    ClockTolerance, Contract, Guarantee, OPERATIONS_RESUME, Properties, Protocol, ProtocolInfo,
    Tolerance, default_contract, options,
};
use seedbed_sim::{Context, Milestone};

pub use bugs::{BUGS, Bug};
pub use message::{Booking, ShopMessage};
pub use node::Shop;
pub use service::{Orders, ShopOp, ShopRet, Statement};

type ShopCtx<'a> = Context<'a, Shop>;

options! {
    /// The options of the shop.
    pub struct ShopParams {
        /// The number of seats.
        #[range("1..1000000000", usual = "1..100000")]
        pub stock: u64 = 100,
        /// Whether each host sells only an equal share of the stock.
        pub escrow: bool = false,
        /// An order of at least this many seats waits for the logs of all hosts.
        #[range("1..1000000000", usual = "1..1000")]
        pub confirm_from: Option<u64> = None,
        /// How often a host asks a random peer for missing operations.
        #[range("1ms..1000h", usual = "10ms..10s")]
        pub exchange: Nanos = Nanos::from_millis(100),
        /// A published bug to plant.
        pub bug: Option<Bug> = None,
    }
}

impl Protocol for Shop {
    const INFO: ProtocolInfo = ProtocolInfo {
        options: ShopParams::schema,
        bugs: BUGS,
        ..ProtocolInfo::new(
            "shop",
            "a shop that sells during partitions, and apologizes or uses escrow",
        )
    };

    fn properties(_: &Self::Params) -> Properties<Self> {
        Properties {
            milestones: vec![
                Milestone::reported("sold-out", "a host has refused an order"),
                Milestone::reported("apologized", "a host has refunded an oversold order"),
            ],
            ..Properties::default()
        }
    }

    fn contract(params: &ShopParams, hosts: usize) -> Contract {
        Contract {
            tolerance: Tolerance {
                crashes: hosts,
                clocks: ClockTolerance::ANY,
                ..Tolerance::default()
            },
            guarantees: Guarantee::all(["promises-kept", OPERATIONS_RESUME]),
            // The sales must spread, and then the apologies.
            convergence_time: params.exchange.duration() * 30,
            ..default_contract::<Self>(hosts)
        }
    }
}
