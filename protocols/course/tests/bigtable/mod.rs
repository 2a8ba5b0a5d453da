//! Short runs with their transcripts. `SNAPSHOTS=overwrite cargo test` rewrites the transcripts.

mod colossus;
mod conversations;

use seedbed_course::bigtable::protocols;
use seedbed_protocols_testing::assert_seeds_pass_with_power_failures;

/// In this seed, the master assigns a tablet to the server that is still giving it up. Both are on
/// one host, and once exchanged `load` and `status` without end.
#[test]
fn a_load_is_not_repeated_without_pause() {
    assert_seeds_pass_with_power_failures(protocols(), "bigtable/quickstart", &[2421]);
}
