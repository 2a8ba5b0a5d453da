#!/usr/bin/env python3
"""Your key/value store. README.md is the handout, and `StoreContext` in lab.py lists the calls."""

import json

import lab
from raft import Raft


class Store:
    def __init__(self, snapshot_every):
        """An empty store. `snapshot_every` is a number of entries, or None."""
        self.values = {}
        self.snapshot_every = snapshot_every

    def on_request(self, ctx, client, number, op, key, value):
        """A client asks this server. `op` is "get", "put" or "append"."""
        # Your code for parts A and B.
        ctx.not_leader(client, number)

    def on_command(self, ctx, index, command):
        """Raft has committed a command: a string that a store has passed to `ctx.start`."""
        # Your code for all parts.

    def on_snapshot(self, ctx, index, data):
        """Raft has a snapshot: a string that a store has passed to `ctx.snapshot`."""
        # Your code for part C.


if __name__ == "__main__":
    lab.run(Raft, Store)
