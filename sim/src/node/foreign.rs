//! Types of other crates as messages, timers and state.

use std::borrow::Cow;
use std::fmt::{self, Debug};
use std::ops::{Deref, DerefMut};

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::node::Message;
use crate::util::debug_tree::DebugTree;

/// Makes a value that has only `Debug` usable as a message, a timer, or a field of a node.
///
/// The `Debug` text stands in for the value:
///
/// - Digests, equality and the size of a message come from the text. It must therefore not have
///   addresses, real times, or the order of a `HashMap`.
/// - Pages and explanations read the fields from the text, and show each change.
/// - The text cannot be decoded. The network drops a corrupted message, and a disk cannot store it.
///
/// Formatting is slow. Prefer the type's own serde traits or bytes, if it has them.
///
/// ```
/// # use seedbed_sim::*;
/// mod their_crate {
///     #[derive(Clone, Debug)]
///     pub struct Packet(pub u64);
///     #[derive(Debug, Default)]
///     pub struct Peer {
///         pub highest: u64,
///     }
/// }
///
/// #[derive(serde::Serialize)]
/// struct Host {
///     peer: Foreign<their_crate::Peer>,
/// }
///
/// impl Node for Host {
///     type Service = ();
///     type Message = Foreign<their_crate::Packet>; // Has one kind, `message`.
///     type Timer = Never;
///     type Params = ();
///
///     fn boot(ctx: &mut Context<'_, Self>, _: &()) -> Self {
///         ctx.broadcast(Foreign(their_crate::Packet(7)));
///         Host { peer: Foreign(their_crate::Peer::default()) }
///     }
///     fn on_message(&mut self, _: &mut Context<'_, Self>, _: NodeId, message: Self::Message) {
///         let Foreign(packet) = message;
///         self.peer.highest = self.peer.highest.max(packet.0);
///     }
/// }
/// ```
#[derive(Clone, Copy, Default)]
pub struct Foreign<T>(pub T);

impl<T> Deref for Foreign<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T> DerefMut for Foreign<T> {
    fn deref_mut(&mut self) -> &mut T {
        &mut self.0
    }
}

impl<T: Debug> Debug for Foreign<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl<T: Debug> PartialEq for Foreign<T> {
    fn eq(&self, other: &Self) -> bool {
        format!("{self:?}") == format!("{other:?}")
    }
}

impl<T: Debug> Eq for Foreign<T> {}

impl<T: Debug> Serialize for Foreign<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let text = format!("{self:?}");
        if serializer.is_human_readable() {
            DebugTree::parse(&text).serialize(serializer)
        } else {
            serializer.serialize_str(&text)
        }
    }
}

/// Always fails.
impl<'de, T> Deserialize<'de> for Foreign<T> {
    fn deserialize<D: Deserializer<'de>>(_: D) -> Result<Self, D::Error> {
        Err(D::Error::custom("a `Foreign` value cannot be decoded: store its bytes instead"))
    }
}

impl<T: Clone + Debug + 'static> Message for Foreign<T> {
    crate::message_kinds!(|message| message => { _ => "message" });
}

/// Writes [`Message::kinds`] and [`Message::kind`] from a table of patterns, for a type that cannot
/// derive `Message`. Explanations and plots name the kinds, and faults can select them.
///
/// The table is a `match` on an expression. Each kind has one row, so join its patterns with `|`.
///
/// ```
/// # use {seedbed_sim::*, serde::{Deserialize, Serialize}};
/// # mod their_crate {
/// #     #[derive(Clone, Debug)] pub struct Envelope { pub to: u64, pub body: Body }
/// #     #[derive(Clone, Debug)] pub enum Body { Prepare(u64), Promise { ballot: u64 }, Ping }
/// # }
/// use their_crate::{Body, Envelope};
///
/// #[derive(Clone, Debug, Serialize, Deserialize)]
/// struct Wire(Foreign<Envelope>);
///
/// impl Message for Wire {
///     message_kinds!(|wire| wire.0.body => {
///         Body::Prepare(_) => "prepare",
///         Body::Promise { .. } => "promise",
///         _ => "other",
///     });
/// }
///
/// let promise = Wire(Foreign(Envelope { to: 2, body: Body::Promise { ballot: 1 } }));
/// assert_eq!(Wire::kinds()[promise.kind()], "promise");
/// ```
#[macro_export]
macro_rules! message_kinds {
    (|$message:ident| $value:expr => { $($pattern:pat => $kind:literal),+ $(,)? }) => {
        fn kinds() -> ::std::vec::Vec<::std::borrow::Cow<'static, str>> {
            $crate::listed_kinds(&[$($kind),+])
        }

        fn kind_count() -> usize {
            [$($kind),+].len()
        }

        fn kind(&self) -> usize {
            let $message = self;
            let name = match $value {
                $($pattern => $kind),+
            };
            [$($kind),+].iter().position(|kind| *kind == name).expect("the table has every kind")
        }
    };
}

/// The kinds of [`message_kinds!`].
#[doc(hidden)]
pub fn listed_kinds(kinds: &[&'static str]) -> Vec<Cow<'static, str>> {
    for (index, kind) in kinds.iter().enumerate() {
        let is_new = !kinds[..index].contains(kind);
        assert!(is_new, "the kind `{kind}` has two rows: join their patterns with `|`");
    }
    kinds.iter().copied().map(Cow::Borrowed).collect()
}
