//! A workload that draws from its client's random stream.

use seedbed_sim::{ClientView, Next, Outcome, Rng, Target, Workload};

use crate::kernel::puppet::Once;

/// Sends random numbers to random hosts.
pub struct RandomWorkload;

impl Workload<Once> for RandomWorkload {
    fn next(
        &mut self,
        _: &ClientView<'_>,
        _: Option<(&u64, &Outcome<u64>)>,
        rng: &mut Rng,
    ) -> Next<u64> {
        Next::Invoke(rng.below(100), Target::Any)
    }
}
