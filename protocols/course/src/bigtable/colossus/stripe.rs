//! A stripe that a job reads, writes or repairs.

use seedbed_common::Content;
use seedbed_sim::VecSet;
use serde::Serialize;

use super::code::{self, IndexedFragment};
use super::extent::FileExtent;
use super::message::{Fragment, FragmentId};

#[derive(Debug, Serialize)]
pub(super) struct Stripe {
    pub extent: FileExtent,
    /// The fragments in memory. Invariant: there are at most `extent.data` of them.
    known: Vec<IndexedFragment>,
    /// The indexes of the fragments that their holders have yet to acknowledge.
    pub unstored: VecSet<u8>,
    /// Whether the job has asked the holders for fragments.
    pub is_requested: bool,
}

impl Stripe {
    /// A stripe that is stored on D servers, and of which this host knows no fragment yet.
    pub fn stored(extent: FileExtent) -> Stripe {
        Stripe { extent, known: Vec::new(), unstored: VecSet::new(), is_requested: false }
    }

    /// A new stripe, of which no D server has a fragment yet.
    pub fn encode(extent: FileExtent, content: &Content) -> Stripe {
        let known = code::cut(content, extent.data);
        let unstored = (0..extent.holders.len() as u8).collect();
        Stripe { extent, known, unstored, is_requested: false }
    }

    pub fn knows(&self, index: u8) -> bool {
        self.known.iter().any(|fragment| fragment.index == index)
    }

    /// The number of further fragments that decoding needs.
    pub fn missing_count(&self) -> usize {
        usize::from(self.extent.data) - self.known.len()
    }

    pub fn is_decodable(&self) -> bool {
        self.missing_count() == 0
    }

    pub fn has_parity_fragment(&self) -> bool {
        self.known.iter().any(|fragment| fragment.index >= self.extent.data)
    }

    pub fn add(&mut self, index: u8, content: Content) {
        assert!(!self.is_decodable(), "a stripe takes only as many fragments as decoding needs");
        self.known.push(IndexedFragment { index, content });
    }

    pub fn fragment_id(&self, index: u8) -> FragmentId {
        FragmentId { stripe: self.extent.stripe, index }
    }

    /// Computes any fragment of a decodable stripe.
    pub fn fragment(&self, index: u8) -> Fragment {
        let content = code::interpolate(&self.known, index);
        Fragment { id: self.fragment_id(index), stripe_bytes: self.extent.len, content }
    }

    /// The bytes of a decodable stripe: its data fragments without their padding.
    pub fn decode(&self) -> Content {
        let data_fragments: Vec<_> =
            (0..self.extent.data).map(|index| code::interpolate(&self.known, index)).collect();
        Content::joined(&data_fragments).part(0..self.extent.len)
    }
}
