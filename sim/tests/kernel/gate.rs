//! The sync gate: outputs that follow a sync wait until the sync completes.

use seedbed_sim::{Answer, Milestone};

use crate::kernel::puppet::{Event, N1, N2, N3, World, at, ms, obey, word};

/// Outputs before the sync leave immediately. This lets a leader replicate an entry while it writes
/// the entry to its own disk.
#[test]
fn only_outputs_after_the_sync_wait() {
    let mut world = World::obeying(2, |ctx, _, _| {
        ctx.disk().append("log", b"entry").unwrap();
        ctx.send(N2, word(1));
        ctx.sync();
        ctx.send(N2, word(2));
    });
    world.order_at(5, N1, 0);
    assert_eq!(world.seen(14), ["6ms n2 has 1 of n1"]);
    assert_eq!(world.sim.view().durable(N1).len("log"), None);
    assert_eq!(world.seen(30), ["16ms n2 has 2 of n1"]);
    assert_eq!(world.sim.view().durable(N1).len("log"), Some(5));
}

/// With no unsynced writes, a sync adds no event and does not change the digest.
#[test]
fn sync_of_a_clean_disk_has_no_effect() {
    let play = |syncs: bool| {
        let mut world = World::obeying(2, move |ctx, _, order| {
            if order == 0 {
                ctx.disk().append("log", b"entry").unwrap();
                ctx.sync();
            }
            if syncs {
                ctx.sync();
                ctx.sync_file("log");
                ctx.sync_dir("");
            }
            ctx.send(N2, word(1));
        });
        world.order_at(5, N2, 1).order_at(6, N1, 1);
        let clean = (world.seen(8), world.print());
        world.order_at(9, N1, 0).order_at(30, N1, 1);
        (clean, world.seen(40), world.print().0)
    };
    let (clean, later, events) = play(true);
    let (clean_without, later_without, events_without) = play(false);
    assert_eq!(clean, clean_without);
    assert_eq!(clean.0, ["5ms n2 has 1 of n2", "7ms n2 has 1 of n1"]);
    assert_eq!(later.last(), later_without.last(), "the disk must be clean again");
    assert_eq!(events, events_without);
}

#[test]
fn sync_covers_writes_of_earlier_steps() {
    let mut world = World::obeying(2, |ctx, _, order| match order {
        0 => ctx.disk().append("log", b"entry").unwrap(),
        _ => {
            ctx.sync();
            ctx.send(N2, word(1));
        }
    });
    world.order_at(5, N1, 0).order_at(7, N1, 1);
    assert_eq!(world.seen(40), ["18ms n2 has 1 of n1"]);
}

/// No second sync starts if the one in flight covers all writes.
#[test]
fn sync_joins_a_sync_in_flight() {
    let mut world = World::obeying(3, |ctx, _, order| {
        if order == 0 {
            ctx.disk().append("log", b"entry").unwrap();
        }
        ctx.sync();
        ctx.send(if order == 0 { N2 } else { N3 }, word(order));
    });
    world.order_at(5, N1, 0).order_at(8, N1, 1);
    assert_eq!(world.seen(40), ["16ms n2 has 0 of n1", "16ms n3 has 1 of n1"]);
}

/// Syncs release their outputs in order, both within a step and across steps.
#[test]
fn syncs_complete_in_order() {
    let mut world = World::obeying(2, |ctx, _, order| {
        for value in [10 * order, 10 * order + 1] {
            ctx.disk().append("log", b"entry").unwrap();
            ctx.sync();
            ctx.send(N2, word(value));
        }
    });
    world.order_at(5, N1, 1).order_at(6, N1, 2);
    assert_eq!(
        world.seen(90),
        [
            "16ms n2 has 10 of n1",
            "26ms n2 has 11 of n1",
            "36ms n2 has 20 of n1",
            "46ms n2 has 21 of n1",
        ]
    );
}

#[test]
fn gate_does_not_delay_outputs_of_later_steps() {
    let mut world = World::obeying(2, |ctx, _, order| {
        if order == 0 {
            ctx.disk().append("log", b"entry").unwrap();
            ctx.sync();
        }
        ctx.send(N2, word(order));
    });
    world.order_at(5, N1, 0).order_at(6, N1, 1);
    assert_eq!(world.seen(40), ["7ms n2 has 1 of n1", "16ms n2 has 0 of n1"]);
}

/// Sends, broadcasts, replies and messages to self are gated.
#[test]
fn every_output_is_gated() {
    let mut world = World::new(3, |_, ctx, event| {
        if let Event::Asked { id, .. } = event {
            ctx.disk().append("log", b"entry").unwrap();
            ctx.sync();
            ctx.send(N1, word(1));
            ctx.broadcast(word(2));
            ctx.reply(id, 9);
            ctx.send(N3, word(3));
        }
    });
    world.order_at(5, N1, 0);
    assert_eq!(world.seen(14), Vec::<String>::new());
    assert_eq!(world.sim.messages().sent, 0);
    assert_eq!(world.sim.submission(0).answer, None);
    assert_eq!(
        world.seen(40),
        [
            "15ms n1 has 1 of n1",
            "16ms n2 has 2 of n1",
            "16ms n3 has 2 of n1",
            "16ms n3 has 3 of n1",
        ]
    );
    assert_eq!(world.sim.messages().sent, 3);
    assert_eq!(world.sim.submission(0).answer, Some(Answer::Done(9)));
}

#[test]
fn timers_milestones_and_writes_are_not_gated() {
    let mut world = World::obeying(1, |ctx, _, _| {
        ctx.disk().append("log", b"entry").unwrap();
        ctx.sync();
        ctx.set_timer(1, ms(2));
        ctx.reached("there");
        ctx.disk().append("log", b"more").unwrap();
    });
    world.sim.set_milestones(vec![Milestone::reported("there", "got there")]);
    world.order_at(5, N1, 0);
    assert_eq!(world.seen(9), ["7ms n1 timer 1"]);
    assert_eq!(world.sim.view().disk(N1).len("log"), Some(9));
    let reached = world.sim.milestones().times().find(|times| times.name == "there").unwrap();
    assert_eq!(reached.first, Some(at(5)));
    world.until(40);
    assert_eq!(world.sim.view().durable(N1).len("log"), Some(5), "the later write is unsynced");
}

#[test]
fn sync_covers_directory_entries() {
    let mut world = World::obeying(2, |ctx, _, _| {
        ctx.disk().append("new", b"entry").unwrap();
        ctx.disk().rename("new", "log").unwrap();
        ctx.sync();
        ctx.send(N2, word(1));
    });
    world.order_at(5, N1, 0);
    assert_eq!(world.seen(40), ["16ms n2 has 1 of n1"]);
    let world = world.sim.view();
    assert_eq!((world.durable(N1).len("log"), world.durable(N1).len("new")), (Some(5), None));
}

#[test]
fn sync_file_and_sync_dir_cover_only_their_target() {
    let mut world = World::obeying(2, |ctx, _, order| match order {
        0 => {
            ctx.disk().append("a", b"1").unwrap();
            ctx.disk().append("b", b"2").unwrap();
        }
        1 => {
            ctx.sync_file("a");
            ctx.send(N2, word(1));
        }
        _ => {
            ctx.sync_dir("");
            ctx.send(N2, word(2));
        }
    });
    world.order_at(5, N1, 0).order_at(6, N1, 1);
    assert_eq!(world.seen(29), ["17ms n2 has 1 of n1"]);
    assert_eq!(world.sim.view().durable(N1).len("a"), None, "the directory is not synced yet");
    world.order_at(30, N1, 2);
    assert_eq!(world.seen(60), ["41ms n2 has 2 of n1"]);
    let world = world.sim.view();
    assert_eq!((world.durable(N1).len("a"), world.durable(N1).len("b")), (Some(1), Some(0)));
}

/// `sync_file` joins an older sync, but the output must still wait for the step's full sync.
#[test]
fn sync_file_does_not_open_the_gate_early() {
    let mut world = World::obeying(2, |ctx, _, order| match order {
        0 => {
            ctx.disk().append("a", b"1").unwrap();
            ctx.sync();
        }
        _ => {
            ctx.disk().append("b", b"2").unwrap();
            ctx.sync();
            ctx.sync_file("a");
            ctx.send(N2, word(1));
        }
    });
    world.order_at(5, N1, 0).order_at(6, N1, 1);
    assert_eq!(world.seen(60), ["26ms n2 has 1 of n1"]);
}

/// If the joined sync completes while the host is busy, the outputs leave when the step ends.
#[test]
fn joined_sync_can_complete_before_the_step_ends() {
    let mut world = World::obeying(2, |ctx, _, order| {
        if order == 0 {
            ctx.disk().append("log", b"entry").unwrap();
            ctx.sync();
        } else {
            ctx.sync();
            ctx.busy(ms(20));
            ctx.send(N2, word(1));
        }
    });
    world.order_at(5, N1, 0).order_at(6, N1, 1);
    assert_eq!(world.seen(90), ["27ms n2 has 1 of n1"]);
}

/// Messages draw their random words in send order, whether or not they are gated.
#[test]
fn gate_does_not_change_latencies() {
    let play = |gated: bool| {
        let mut world = World::tuned(
            2,
            |config| config.network.everywhere.latency = crate::kernel::puppet::spread(),
            obey(move |ctx, _, _| {
                if gated {
                    ctx.disk().append("log", b"entry").unwrap();
                    ctx.sync();
                }
                ctx.send(N2, word(1));
                ctx.send(N2, word(2));
            }),
        );
        world.order_at(5, N1, 0);
        let seen = world.seen(200);
        let arrivals = seen.iter().map(|line| line.split(' ').next().unwrap().to_owned());
        arrivals.map(|time| time.trim_end_matches("ns").parse().unwrap()).collect::<Vec<u64>>()
    };
    let later: Vec<u64> = play(false).iter().map(|nanos| nanos + 10_000_000).collect();
    assert_eq!(play(true), later);
}
