//! Draws a broker's partitions of the topic. The internal partitions do not appear.

use seedbed_common::{Picture, Tile, words};

use crate::kafka::log::PartitionLog;
use crate::kafka::node::Kafka;
use crate::kafka::record::Payload;

pub(crate) fn draw(node: &Kafka, picture: &mut Picture) {
    let replicas = || node.replicas.iter().filter(|(partition, _)| !partition.is_internal());
    let roles = replicas().map(|(partition, replica)| {
        let epoch = replica.state.leader_epoch;
        let tile = if replica.leadership.is_some() {
            let in_sync = words::list(&replica.state.isr);
            Tile::new(format_args!("leader in {epoch}")).note(format_args!("ISR {in_sync}")).done()
        } else {
            Tile::new(format_args!("follower in {epoch}"))
        };
        (partition, tile.color(epoch.into()))
    });
    picture.table("role and leader epoch", roles);
    for (_, replica) in replicas() {
        draw_log(&replica.log, picture);
    }
}

fn draw_log(log: &PartitionLog, picture: &mut Picture) {
    let name = format!("{}: leader epoch and value", log.partition);
    let record_at = |offset| {
        // Compaction leaves gaps.
        let batch = log.batches_from(offset).first()?;
        let record = batch.records.iter().find(|record| record.offset == offset)?;
        Some((batch.leader_epoch, &record.payload, offset < log.high_watermark))
    };
    let offsets = log.start..log.end();
    let row = picture.row_of(&name, offsets, record_at, |(epoch, payload, is_committed)| {
        let tile = Tile::new(epoch).color(epoch.into()).done_if(is_committed);
        match payload {
            Payload::Message(message) => tile.note(message.value),
            other => tile.note(other),
        }
    });
    row.mark("high watermark", log.high_watermark);
}
