//! The planted bugs.

seedbed_common::bugs! {
    TruncatesToHighWatermark = "truncates-to-high-watermark" breaks "leader-completeness" {
        about: "A replica that restarts or gets a new leader truncates to its own high watermark.",
        source: "KIP-101, scenario 1",
    }
    NoLeaderEpochs = "no-leader-epochs" breaks "log-matching" {
        about: "A follower keeps its records unless its log is longer than the leader's.",
        source: "KIP-101, scenario 2",
    }
    EpochNotCompared = "epoch-not-compared" breaks "log-matching" {
        about: "The leader compares only the end offset of an epoch, even if it lacks that epoch.",
        source: "KIP-279, KAFKA-6361",
    }
    WatermarkBeforeTruncation = "watermark-before-truncation" breaks "log-matching" {
        about: "A follower adopts the leader's high watermark before it truncates.",
        source: "KAFKA-14704",
    }
    ElectsAnyReplica = "elects-any-replica" breaks "leader-completeness" {
        about: "The controller holds unclean elections although they are disabled.",
        source: "the default before Kafka 0.11",
    }
    LastReplicaStanding = "last-replica-standing" breaks "leader-completeness" {
        about: "The last in-sync replica remains eligible after an unclean shutdown.",
        source: "KIP-966",
    }
    FetchNotFenced = "fetch-not-fenced" breaks "fencing" {
        about: "A leader accepts a fetch with another leader epoch.",
        source: "KIP-320",
    }
    ShrinksBeforeCommit = "shrinks-before-commit" breaks "candidate-completeness" {
        about: "A leader uses a smaller ISR before the controller has committed it.",
        source: "KIP-497, omitting the maximal ISR",
    }
    CommitsWithMinIsr = "commits-with-min-isr" breaks "isr-quorum" {
        about: "A leader commits a record as soon as `min_insync_replicas` replicas have it.",
        source: "the minimum size of the ISR taken for the size of a quorum",
    }
    LateProduceAppended = "late-produce-appended" breaks "markers-end-epochs" {
        about: "A marker does not fence its epoch, so a late batch opens a hanging transaction.",
        source: "KIP-890",
    }
    LateMarkerAppended = "late-marker-appended" breaks "atomic-transactions" {
        about: "A leader appends a repeated marker, which ends the producer's next transaction.",
        source: "KIP-1228, KAFKA-19446",
    }
    ProducersForgotten = "producers-forgotten" breaks "idempotence" {
        about: "A new leader does not rebuild the producers' sequence numbers from its log.",
        source: "KIP-98, omitting the producer snapshots",
    }
    SequenceGapAccepted = "sequence-gap-accepted" breaks "producer-order" {
        about: "A leader rejects duplicates, but appends a batch that has overtaken another.",
        source: "KIP-98, omitting OUT_OF_ORDER_SEQUENCE_NUMBER",
    }
    AbortedRecordsServed = "aborted-records-served" breaks "message-log" {
        about: "Consumers read up to the high watermark instead of the last stable offset.",
        source: "KIP-98, omitting the last stable offset",
    }
    CompactionKeepsOldest = "compaction-keeps-oldest" breaks "nothing-lost" {
        about: "Compaction keeps the first record of each key instead of the last.",
        source: "Kafka's design, section Log Compaction, with the order reversed",
    }
    StaleCommitAccepted = "stale-commit-accepted" breaks "generations" {
        about: "The group coordinator accepts offsets from an earlier generation.",
        source: "Kafka's group protocol, omitting ILLEGAL_GENERATION",
    }
    NewOwnerSkipsAhead = "new-owner-skips-ahead" breaks "at-least-once" {
        about: "A consumer treats a committed offset as already read.",
        source: "KafkaConsumer's documentation of `commitSync`",
    }
    RebalanceNeverEnds = "rebalance-never-ends" breaks "group-stable" {
        about: "Sessions do not expire during a rebalance, so the group waits for a dead member.",
        source: "KAFKA-9752, simplified",
    }
    SegmentExpiresEarly = "segment-expires-early" breaks "retention" {
        about: "The cleaner removes a whole segment as soon as its oldest record has expired.",
        source: "KIP-33, using the smallest timestamp of a segment instead of the largest",
    }
    StopsBeforeHandover = "stops-before-handover" breaks "success_share" {
        about: "A stopping broker closes its logs without waiting for the controller's answer.",
        source: "KIP-631, omitting the wait of a controlled shutdown",
    }
    TransactionTimerKept = "transaction-timer-kept" breaks "node-panicked" {
        about: "The timeout of a transaction counts from the start of its producer's first one.",
        source: "KIP-98, omitting the start time of each transaction",
    }
}
