//! The messages of the shop, and the operations that they carry.

use std::fmt;

use seedbed_common::parts::causality::VersionVector;
use seedbed_common::words::list;
use seedbed_sim::{Message, NodeId, OpId};
use serde::{Deserialize, Serialize};

use super::service::describe_seats;
use crate::optimistic::log::{LogEntry, describe_version};

/// An operation in a log. A set of bookings has the same result in any order, and with duplicates.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Booking {
    /// A host has charged a customer.
    Sale {
        /// The client's request. It is the *uniquifier* of section 5.4.
        order: OpId,
        /// The number of seats.
        seats: u64,
    },
    /// A host has refunded an order, because its seats do not exist.
    Apology {
        /// The order of the sale.
        order: OpId,
    },
}

/// The messages of the shop.
#[derive(Clone, Debug, Serialize, Deserialize, Message)]
#[message(display)]
pub enum ShopMessage {
    /// Asks for the bookings that the sender lacks.
    Version {
        /// The bookings that the sender has.
        version: VersionVector<NodeId>,
        /// A large order that waits for the reply. The receiver must then reply in any case.
        large_order: Option<OpId>,
    },
    /// A new booking from its origin, or the reply to `version`.
    Bookings {
        /// The bookings, in the order of each origin's log.
        entries: Vec<LogEntry<Booking>>,
        /// The large order that the request has named.
        large_order: Option<OpId>,
    },
}

impl fmt::Display for Booking {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Booking::Sale { order, seats } => {
                write!(f, "sale of {} for {order}", describe_seats(*seats))
            }
            Booking::Apology { order } => write!(f, "apology for {order}"),
        }
    }
}

impl fmt::Display for ShopMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (ShopMessage::Version { large_order, .. } | ShopMessage::Bookings { large_order, .. }) =
            self;
        if let Some(order) = large_order {
            write!(f, "for the large order {order}, ")?;
        }
        match self {
            ShopMessage::Version { version, .. } => write!(f, "has {}", describe_version(version)),
            ShopMessage::Bookings { entries, .. } => f.write_str(&list(entries)),
        }
    }
}
