//! The message kinds and sizes that `#[derive(Message)]` generates.

use seedbed_sim::{Message, codec};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
enum Inner {
    AppendEntries { term: u64 },
    Vote(u64),
}

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
#[message(size = Outer::wire_size)]
enum Outer<M> {
    Embedded(#[message(embedded = "raft")] M),
    Ping,
    #[message(kind = "answer")]
    Yes,
    #[message(kind = "answer")]
    No(u8),
    View {
        #[message(flatten)]
        inner: Inner,
        number: u8,
    },
}

impl<M: Message> Outer<M> {
    fn wire_size(&self) -> u64 {
        100 + codec::size_of(self)
    }
}

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
struct KeepAlive;

#[derive(Clone, Debug, Serialize, Deserialize, Message)]
#[message(adjust_size = Padded::wire_size)]
struct Padded(u8);

impl Padded {
    fn wire_size(&self, encoded: u64) -> u64 {
        encoded + u64::from(self.0)
    }
}

#[test]
fn kinds_are_named_after_variants_and_nested_kinds_come_last() {
    let names = Outer::<Inner>::kinds();
    let raft = ["raft/append-entries", "raft/vote"];
    assert_eq!(names[..4], ["ping", "answer", raft[0], raft[1]]);
    assert_eq!(names[4..], ["append-entries", "vote"]);
    let name = |message: Outer<Inner>| names[message.kind()].clone();
    assert_eq!(name(Outer::Ping), "ping");
    assert_eq!(name(Outer::Yes), "answer");
    assert_eq!(name(Outer::No(1)), "answer");
    assert_eq!(name(Outer::Embedded(Inner::Vote(1))), "raft/vote");
    let inner = Inner::AppendEntries { term: 1 };
    assert_eq!(name(Outer::View { inner, number: 2 }), "append-entries");
    assert_eq!((KeepAlive::kinds(), KeepAlive.kind()), (vec!["keep-alive".into()], 0));
}

#[test]
fn size_defaults_to_the_encoded_size() {
    assert_eq!(Inner::Vote(1).size(), 2);
    assert_eq!(Outer::<Inner>::Ping.size(), 101);
    assert_eq!(Padded(7).size(), 8);
    assert_eq!(Padded(7).measure(), (codec::digest_of(&Padded(7)), 8));
}
