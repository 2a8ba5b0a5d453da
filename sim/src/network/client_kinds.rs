//! The message kinds of clients. All other kinds belong to the protocol.

/// The name of the message kind for client requests.
pub const CLIENT_REQUEST: &str = "client-request";
/// The name of the message kind for client replies.
pub const CLIENT_REPLY: &str = "client-reply";

/// The kind of clients' requests, for rules and conditions about messages.
pub const CLIENT_REQUEST_KIND: u16 = u16::MAX - 1;
/// The kind of replies to clients, for rules and conditions about messages.
pub const CLIENT_REPLY_KIND: u16 = u16::MAX - 2;
