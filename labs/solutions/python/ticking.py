#!/usr/bin/env python3
"""Another legal design, which must also get full marks.

It counts ticks in place of timeouts, and applies entries only at a tick. It ignores candidates
while it hears a leader (section 6 of the Raft paper).
"""

import lab
import raft

TICK = 0.05
ELECTION_TICKS = (8, 16)


class Raft(raft.Raft):
    def __init__(self, ctx):
        super().__init__(ctx)
        self.applied = self.snapshot_index
        self.ticks_since_leader = ELECTION_TICKS[0]
        ctx.set_timer("tick", TICK)

    def on_message(self, ctx, sender, message):
        has_leader = self.ticks_since_leader < ELECTION_TICKS[0]
        if message["type"] != "request_vote" or not has_leader:
            super().on_message(ctx, sender, message)

    def on_timer(self, ctx, name):
        if name != "tick":
            super().on_timer(ctx, name)
            return
        ctx.set_timer("tick", TICK)
        self.applied = max(self.applied, self.snapshot_index)
        while self.applied < self.commit_index:
            self.applied += 1
            ctx.apply(self.applied, self.entry_at(self.applied)["command"])
        self.ticks_since_leader += 1
        self.ticks_left -= 1
        if self.ticks_left <= 0 and self.role != "leader":
            self.start_election(ctx)

    def reset_election_timer(self, ctx):
        self.ticks_left = ctx.random_duration(*ELECTION_TICKS)

    def follow(self, ctx, leader, message):
        if message["term"] == self.term:
            self.ticks_since_leader = 0
        return super().follow(ctx, leader, message)

    def commit(self, ctx, index):
        self.commit_index = max(self.commit_index, index)


if __name__ == "__main__":
    lab.run(Raft)
