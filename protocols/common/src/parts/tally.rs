//! Several measures that are computed from one tally.

use seedbed_sim::{Node, Observation, View, Watch};

use crate::{Measure, Totals};

/// The name and description of a measure, and the function that computes it from a tally.
pub type Reading<T> = (&'static str, &'static str, fn(&T) -> Option<f64>);

/// Measures that are computed from the same kind of tally. `observe` updates the tally.
pub fn tallied<N: Node, T: Default + 'static>(
    watches: Watch,
    observe: fn(&mut T, &Observation<'_, N>, &View<'_, N>),
    readings: &[Reading<T>],
) -> Vec<Box<dyn Measure<N>>> {
    let measure = |&reading| -> Box<dyn Measure<N>> {
        Box::new(Tallied { watches, observe, reading, tally: T::default() })
    };
    readings.iter().map(measure).collect()
}

struct Tallied<N: Node, T> {
    watches: Watch,
    observe: fn(&mut T, &Observation<'_, N>, &View<'_, N>),
    reading: Reading<T>,
    tally: T,
}

impl<N: Node, T> Measure<N> for Tallied<N, T> {
    fn name(&self) -> &'static str {
        self.reading.0
    }

    fn about(&self) -> &'static str {
        self.reading.1
    }

    fn watches(&self) -> Watch {
        self.watches
    }

    fn observe(&mut self, seen: &Observation<'_, N>, world: &View<'_, N>) {
        (self.observe)(&mut self.tally, seen, world);
    }

    fn value(&self, _: &Totals<'_>, _: &View<'_, N>) -> Option<f64> {
        (self.reading.2)(&self.tally)
    }
}
