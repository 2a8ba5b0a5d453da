//! Embedded protocols with owned handles of the disk.

use seedbed_sim::testing::{Effect, NodeHarness};
use seedbed_sim::{Context, DiskResult, Embedded, Embeds, Never, Node, NodeId, SyncToken};
use serde::Serialize;

use crate::kernel::puppet::{N1, Word, word};

/// Writes a file between two messages, and counts its completed syncs.
#[derive(Serialize)]
struct Shard {
    synced: u32,
}

impl Node for Shard {
    type Service = ();
    type Message = Word;
    type Timer = Never;
    type Params = ();

    fn boot(ctx: &mut Context<'_, Self>, (): &()) -> Self {
        let file = ctx.file_system().create("/../data").unwrap();
        ctx.send(N1, word(1));
        file.sync().unwrap();
        ctx.send(N1, word(2));
        file.write_all_at(b"x", 0).unwrap();
        ctx.send(N1, word(3));
        file.start_sync().unwrap();
        Shard { synced: 0 }
    }

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: NodeId, _: Word) {}

    fn on_synced(&mut self, _: &mut Context<'_, Self>, _: SyncToken, _: DiskResult) {
        self.synced += 1;
    }
}

#[derive(Serialize)]
struct Shards(Vec<Embedded<Shard>>);

impl Embeds<Shard> for Shards {
    fn message(message: Word) -> Word {
        message
    }

    fn timer(timer: Never) -> Never {
        timer
    }

    fn inner(message: &Word) -> Option<&Word> {
        Some(message)
    }
}

impl Node for Shards {
    type Service = ();
    type Message = Word;
    type Timer = Never;
    type Params = ();

    fn boot(ctx: &mut Context<'_, Self>, (): &()) -> Self {
        Shards(Vec::from(["a", "ab"].map(|directory| Embedded::boot(ctx, directory, &()).0)))
    }

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: NodeId, _: Word) {}

    fn on_synced(&mut self, ctx: &mut Context<'_, Self>, token: SyncToken, result: DiskResult) {
        for shard in &mut self.0 {
            shard.synced(ctx, token, &result);
        }
    }
}

#[test]
fn each_protocol_has_its_own_root_its_own_notices_and_its_effects_in_order() {
    let mut host = NodeHarness::<Shards>::new(N1, 1, (), 0);
    // On ext4, the first sync has the file's name to store.
    host.disk_mut().set_file_system(seedbed_sim::control::FileSystemKind::Ext4);
    let effects = host.boot();
    assert_eq!(Vec::from_iter(host.disk().view().list("")), ["a/data", "ab/data"]);
    let send = |value| Effect::Send { to: N1, message: word(value) };
    assert_eq!(effects[5..9], [send(1), Effect::Block, send(2), send(3)]);
    let Effect::StartSync(token) = effects[9] else { panic!("{effects:?}") };
    host.synced(token, Ok(()));
    assert_eq!(Vec::from_iter(host.node().0.iter().map(|shard| shard.synced)), [0, 1]);
}
