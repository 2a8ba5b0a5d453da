#!/usr/bin/python3 -S
"""A solution of the Raft lab. Figures and sections are those of the extended Raft paper."""

import lab

HEARTBEAT_INTERVAL = 0.1
ELECTION_TIMEOUT = (0.3, 0.6)


class Raft:
    def __init__(self, ctx):
        """Creates the server, at the first start and after each crash."""
        # The persistent state. The snapshot replaces all entries up to `snapshot_index`, and
        # `log` holds the later ones. Each is a dictionary with "term" and "command".
        self.term = 0
        self.voted_for = None
        self.log = []
        self.snapshot_index = 0
        self.snapshot_term = 0
        self.snapshot_data = None
        self.restore(ctx)

        # The volatile state. An entry is applied as soon as it is known to be committed.
        self.role = "follower"
        self.commit_index = self.snapshot_index
        self.votes = set()
        self.next_index = {}
        self.match_index = {}

        if self.snapshot_index > 0:
            ctx.apply_snapshot(self.snapshot_index, self.snapshot_data)
        self.reset_election_timer(ctx)

    # The calls of the lab.

    def on_message(self, ctx, sender, message):
        """Handles a dictionary that another server has passed to `ctx.send`."""
        if message["term"] > self.term:
            self.enter_term(ctx, message["term"])
        handlers = {
            "request_vote": self.on_request_vote,
            "vote": self.on_vote,
            "append_entries": self.on_append_entries,
            "install_snapshot": self.on_install_snapshot,
            "accepted": self.on_accepted,
            "rejected": self.on_rejected,
        }
        handlers[message["type"]](ctx, sender, message)

    def on_timer(self, ctx, name):
        """Handles a timer that has fired."""
        if name == "election":
            self.start_election(ctx)
        else:
            self.send_heartbeats(ctx)

    def start(self, ctx, command):
        """A leader appends the command, and returns its index. Any other server returns None."""
        if self.role != "leader":
            return None
        self.log.append({"term": self.term, "command": command})
        self.persist(ctx)
        for peer in ctx.peers:
            self.replicate(ctx, peer)
        # A single server is its own majority.
        self.advance_commit_index(ctx)
        return self.last_index()

    def snapshot(self, ctx, index, data):
        """Keeps `data` in place of all entries up to `index`."""
        if index > self.snapshot_index:
            self.keep_snapshot(ctx, index, self.term_at(index), data)

    def report(self):
        """The current state, for the checks."""
        return {
            "role": self.role,
            "term": self.term,
            "voted_for": self.voted_for,
            "commit_index": self.commit_index,
            "snapshot_index": self.snapshot_index,
            "log_terms": [entry["term"] for entry in self.log],
        }

    # Elections (section 5.2).

    def reset_election_timer(self, ctx):
        ctx.set_timer("election", ctx.random_duration(*ELECTION_TIMEOUT))

    def enter_term(self, ctx, term):
        """Becomes a follower in a later term."""
        if self.role == "leader":
            ctx.cancel_timer("heartbeat")
            self.reset_election_timer(ctx)
        self.role = "follower"
        self.term = term
        self.voted_for = None
        self.persist(ctx)

    def start_election(self, ctx):
        self.role = "candidate"
        self.term += 1
        self.voted_for = ctx.me
        self.votes = set()
        self.persist(ctx)
        self.reset_election_timer(ctx)
        last = self.last_index()
        for peer in ctx.peers:
            self.send(ctx, peer, "request_vote", last_index=last, last_term=self.term_at(last))
        self.count_vote(ctx, ctx.me)

    def on_request_vote(self, ctx, candidate, message):
        last = self.last_index()
        up_to_date = (message["last_term"], message["last_index"]) >= (self.term_at(last), last)
        free = self.voted_for in (None, candidate)
        granted = message["term"] == self.term and free and up_to_date
        if granted:
            self.voted_for = candidate
            self.persist(ctx)
            self.reset_election_timer(ctx)
        self.send(ctx, candidate, "vote", granted=granted)

    def on_vote(self, ctx, voter, message):
        if self.role == "candidate" and message["term"] == self.term and message["granted"]:
            self.count_vote(ctx, voter)

    def count_vote(self, ctx, voter):
        self.votes.add(voter)
        if len(self.votes) >= majority(ctx):
            self.role = "leader"
            self.next_index = {peer: self.last_index() + 1 for peer in ctx.peers}
            self.match_index = {peer: 0 for peer in ctx.peers}
            ctx.cancel_timer("election")
            self.send_heartbeats(ctx)

    # Replication: the leader (sections 5.3 and 5.4).

    def send_heartbeats(self, ctx):
        for peer in ctx.peers:
            self.replicate(ctx, peer)
        ctx.set_timer("heartbeat", HEARTBEAT_INTERVAL)

    def replicate(self, ctx, peer):
        """Sends a follower all that it may lack."""
        previous = self.next_index[peer] - 1
        if previous < self.snapshot_index:
            self.send(
                ctx,
                peer,
                "install_snapshot",
                last_index=self.snapshot_index,
                last_term=self.snapshot_term,
                data=self.snapshot_data,
            )
        else:
            self.send(
                ctx,
                peer,
                "append_entries",
                previous_index=previous,
                previous_term=self.term_at(previous),
                entries=self.entries_after(previous)[:64],
                commit_index=self.commit_index,
            )

    def on_accepted(self, ctx, peer, message):
        if self.role != "leader" or message["term"] != self.term:
            return
        # Replies may be reordered, so an old one must not undo any progress.
        self.match_index[peer] = max(self.match_index[peer], message["match_index"])
        self.next_index[peer] = max(self.next_index[peer], self.match_index[peer] + 1)
        self.advance_commit_index(ctx)

    def on_rejected(self, ctx, peer, message):
        if self.role != "leader" or message["term"] != self.term:
            return
        retry_from = max(message["retry_from"], self.match_index[peer] + 1)
        if retry_from < self.next_index[peer]:
            self.next_index[peer] = retry_from
            self.replicate(ctx, peer)

    def advance_commit_index(self, ctx):
        matches = sorted([self.last_index(), *self.match_index.values()], reverse=True)
        index = matches[majority(ctx) - 1]
        # Counting replicas commits only an entry of the current term (figure 8).
        if index > self.commit_index and self.term_at(index) == self.term:
            self.commit(ctx, index)

    def commit(self, ctx, index):
        """Applies the entries up to `index` that are not applied yet."""
        while self.commit_index < index:
            self.commit_index += 1
            ctx.apply(self.commit_index, self.entry_at(self.commit_index)["command"])

    # Replication: the follower (section 5.3 and figure 13).

    def follow(self, ctx, leader, message):
        """Accepts the sender as the leader and returns True, unless its term is over."""
        if message["term"] < self.term:
            # The new term in the reply deposes the old leader.
            self.send(ctx, leader, "rejected", retry_from=self.last_index() + 1)
            return False
        self.role = "follower"
        self.reset_election_timer(ctx)
        return True

    def on_append_entries(self, ctx, leader, message):
        if not self.follow(ctx, leader, message):
            return
        previous = message["previous_index"]
        if not self.has_entry(previous, message["previous_term"]):
            self.send(ctx, leader, "rejected", retry_from=self.retry_point(previous))
            return
        # Only a conflict cuts the log, because the request may be an old and short one.
        entries = message["entries"]
        for offset, entry in enumerate(entries):
            if not self.has_entry(previous + offset + 1, entry["term"]):
                self.log[previous + offset - self.snapshot_index:] = entries[offset:]
                self.persist(ctx)
                break
        match_index = previous + len(entries)
        self.commit(ctx, min(message["commit_index"], self.last_index()))
        self.send(ctx, leader, "accepted", match_index=match_index)

    def retry_point(self, index):
        """Where the leader should go on after a mismatch at `index`. It skips a whole term."""
        if index > self.last_index():
            return self.last_index() + 1
        term = self.term_at(index)
        while index - 1 > self.commit_index and self.term_at(index - 1) == term:
            index -= 1
        return index

    def on_install_snapshot(self, ctx, leader, message):
        if not self.follow(ctx, leader, message):
            return
        index = message["last_index"]
        if index > self.commit_index:
            self.keep_snapshot(ctx, index, message["last_term"], message["data"])
            self.commit_index = index
            ctx.apply_snapshot(index, message["data"])
        self.send(ctx, leader, "accepted", match_index=index)

    # The log.

    def last_index(self):
        return self.snapshot_index + len(self.log)

    def entry_at(self, index):
        return self.log[index - self.snapshot_index - 1]

    def entries_after(self, index):
        return self.log[index - self.snapshot_index:]

    def term_at(self, index):
        if index == self.snapshot_index:
            return self.snapshot_term
        return self.entry_at(index)["term"]

    def has_entry(self, index, term):
        """Whether the log agrees with the leader's entry. Those in the snapshot always do."""
        if index <= self.snapshot_index:
            return True
        return index <= self.last_index() and self.term_at(index) == term

    def keep_snapshot(self, ctx, index, term, data):
        """Stores a later snapshot. The entries after it stay only if the log agrees with it."""
        self.log = self.entries_after(index) if self.has_entry(index, term) else []
        self.snapshot_index = index
        self.snapshot_term = term
        self.snapshot_data = data
        self.persist(ctx)

    # The disk and the network.

    def persist(self, ctx):
        ctx.save(
            {
                "term": self.term,
                "voted_for": self.voted_for,
                "log": self.log,
                "snapshot": [self.snapshot_index, self.snapshot_term, self.snapshot_data],
            }
        )

    def restore(self, ctx):
        saved = ctx.load()
        if saved is not None:
            self.term = saved["term"]
            self.voted_for = saved["voted_for"]
            self.log = saved["log"]
            self.snapshot_index, self.snapshot_term, self.snapshot_data = saved["snapshot"]

    def send(self, ctx, to, kind, **fields):
        ctx.send(to, {"type": kind, "term": self.term, **fields})


def majority(ctx):
    return (len(ctx.peers) + 1) // 2 + 1


if __name__ == "__main__":
    lab.run(Raft)
