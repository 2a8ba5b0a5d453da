//! A published value and the size of its payload.

use serde::{Deserialize, Serialize};

/// A value as it travels from host to host.
///
/// The payload has a size but no content, so that large values do not slow the simulation down. A
/// message that carries values must therefore add their payloads to its own size, with
/// `#[message(adjust_size = ..)]`. One that only names a value, as an announcement does, adds
/// nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Publication {
    /// The number that identifies the value.
    pub value: u64,
    /// The size of the payload, in bytes.
    pub payload: u32,
}

/// The encoding of a client's request. A request cannot adjust its size as a message can, so here
/// the payload consists of real bytes. Histories and traces show only its size.
pub(super) mod in_request {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    use super::Publication;

    #[derive(Serialize, Deserialize)]
    struct Request {
        value: u64,
        #[serde(with = "seedbed_sim::codec::bytes")]
        payload: Vec<u8>,
    }

    pub(crate) fn serialize<S: Serializer>(sent: &Publication, to: S) -> Result<S::Ok, S::Error> {
        if to.is_human_readable() {
            return sent.serialize(to);
        }
        Request { value: sent.value, payload: vec![0; sent.payload as usize] }.serialize(to)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Publication, D::Error> {
        if from.is_human_readable() {
            return Publication::deserialize(from);
        }
        let Request { value, payload } = Request::deserialize(from)?;
        Ok(Publication { value, payload: payload.len() as u32 })
    }
}

#[test]
fn a_request_is_as_large_as_its_payload() {
    use seedbed_sim::codec;

    let request = super::BroadcastOp::Publish(Publication { value: 7, payload: 5000 });
    assert!((5000..5010).contains(&codec::size_of(&request)));
    assert_eq!(codec::decode(&codec::encode(&request)).ok(), Some(request));
}
