//! Seeds of built-in scenarios that once failed, each with the cause of its failure.

use seedbed_protocols_testing::{assert_seeds_pass, assert_seeds_pass_with_power_failures};
use seedbed_raft::protocols;

/// A lossy network delayed the final reads for too long.
#[test]
fn final_reads_finish_on_a_lossy_network() {
    assert_seeds_pass_with_power_failures(protocols(), "raft/storm", &[73, 175, 26703]);
}

/// A partial write was mistaken for bit rot, so the host never rejoined.
#[test]
fn a_partial_write_is_not_corruption() {
    assert_seeds_pass(protocols(), "raft/faults/write-errors", &[14]);
}

/// Without pre-vote, hosts outside the core deposed the core's leaders.
#[test]
fn hosts_outside_the_core_do_not_depose_its_leaders() {
    assert_seeds_pass_with_power_failures(protocols(), "raft/faults/core-only", &[231, 20018]);
}

/// Two hosts outside the core alternated as leader. One core host was unreachable from both.
#[test]
fn leadership_moves_to_a_host_that_reaches_the_whole_core() {
    assert_seeds_pass(protocols(), "raft/faults/deaf-host", &[88]);
}

/// One host could receive from the leader but not send to it. That host never answered a read.
#[test]
fn a_host_that_cannot_send_to_the_leader_answers_reads() {
    assert_seeds_pass(protocols(), "raft/faults/unheard-host", &[95]);
}

/// The leader had compacted entries that a follower needed. Lost messages filled the leader's send
/// window for that follower.
#[test]
fn a_full_window_does_not_block_a_snapshot() {
    assert_seeds_pass_with_power_failures(protocols(), "raft/snapshots", &[175, 170, 87, 56]);
}

/// Host n3 boots on a disk that is 2,048 times slower. Its reads must finish when the fault ends.
#[test]
fn a_slow_read_does_not_outlast_its_fault() {
    assert_seeds_pass_with_power_failures(protocols(), "raft/faults/disk-storm", &[196]);
}
