//! The measures of RAMP: the round trips of a transaction, as in table 1 of the paper.

use seedbed_common::Measure;
use seedbed_common::parts::repeats::repeated_requests;
use seedbed_common::parts::tally::{Formula, tallied};
use seedbed_sim::{Observation, VecSet, View, Watch};

use super::message::RoundId;
use super::{Ramp, RampMessage};

pub(super) fn all() -> Vec<Box<dyn Measure<Ramp>>> {
    let of_reads = vec![
        Formula::new(
            "read_rounds",
            "the most round trips that the reads of one transaction took",
            Rounds::max,
        )
        .absent_because("no transaction read"),
        Formula::new(
            "mean_read_rounds",
            "the mean number of round trips for the reads of a transaction",
            Rounds::mean,
        )
        .absent_because("no transaction read"),
    ];
    let of_writes = vec![
        Formula::new(
            "write_rounds",
            "the most round trips that the writes of one transaction took",
            Rounds::max,
        )
        .absent_because("no transaction wrote"),
    ];
    let mut measures = tallied(Watch::SENT, Rounds::observe_reads, of_reads);
    measures.extend(tallied(Watch::SENT, Rounds::observe_writes, of_writes));
    measures.push(repeated_requests(|message| {
        use RampMessage::{Commit, Get, Prepare};
        matches!(message, Get { .. } | Prepare { .. } | Commit { .. })
    }));
    measures
}

#[derive(Default)]
struct Rounds {
    /// The rounds in which a coordinator has sent a message. A retry adds none.
    sent: VecSet<RoundId>,
}

impl Rounds {
    fn observe_reads(&mut self, seen: &Observation<'_, Ramp>, _: &View<'_, Ramp>) {
        if let Observation::Sent { message: RampMessage::Get { round, .. }, .. } = seen {
            self.sent.insert(*round);
        }
    }

    fn observe_writes(&mut self, seen: &Observation<'_, Ramp>, _: &View<'_, Ramp>) {
        if let Observation::Sent { message, .. } = seen
            && let RampMessage::Prepare { round, .. } | RampMessage::Commit { round, .. } = message
        {
            self.sent.insert(*round);
        }
    }

    /// The number of rounds of each transaction.
    fn counts(&self) -> impl Iterator<Item = usize> {
        self.sent.chunk_by(|one, other| one.request == other.request).map(|rounds| rounds.len())
    }

    fn max(&self) -> Option<f64> {
        self.counts().max().map(|count| count as f64)
    }

    fn mean(&self) -> Option<f64> {
        if self.sent.is_empty() {
            return None;
        }
        Some(self.sent.len() as f64 / self.counts().count() as f64)
    }
}
