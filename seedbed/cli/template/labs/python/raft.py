#!/usr/bin/env python3
"""Your Raft. README.md is the handout, and `Context` in lab.py lists the calls of `ctx`."""

import lab


class Raft:
    def __init__(self, ctx):
        """Creates the server, at the first start and after each crash."""
        self.role = "follower"
        self.term = 0
        self.voted_for = None
        # Each entry is a dictionary with "term" and "command".
        self.log = []
        self.commit_index = 0
        # Your code for parts A, C and D.

    def on_message(self, ctx, sender, message):
        """Handles a dictionary that another server has passed to `ctx.send`."""
        # Your code for all parts.

    def on_timer(self, ctx, name):
        """Handles a timer that has fired."""
        # Your code for part A.

    def start(self, ctx, command):
        """A leader appends the command, and returns its index. Any other server returns None."""
        # Your code for part B.
        return None

    def snapshot(self, ctx, index, data):
        """Keeps `data` in place of all entries up to `index`."""
        # Your code for part D.

    def report(self):
        """The current state, for the checks."""
        return {
            "role": self.role,
            "term": self.term,
            "voted_for": self.voted_for,
            "commit_index": self.commit_index,
            # Part D changes this.
            "snapshot_index": 0,
            "log_terms": [entry["term"] for entry in self.log],
        }


if __name__ == "__main__":
    lab.run(Raft)
