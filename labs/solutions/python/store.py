#!/usr/bin/env python3
"""A solution of the key/value lab."""

import json

import lab
from raft import Raft


class Store:
    def __init__(self, snapshot_every):
        """An empty store. `snapshot_every` is a number of entries, or None."""
        # The replicated state: the values, and the number of each client's last operation.
        self.values = {}
        self.sessions = {}
        # For each index that `start` has returned here, the client and number of the request.
        self.waiting = {}
        self.snapshot_every = snapshot_every
        self.snapshot_index = 0

    def on_request(self, ctx, client, number, op, key, value):
        """A client asks this server. `op` is "get", "put" or "append"."""
        # A get goes through the log too, because a deposed leader may have old values.
        index = ctx.start(json.dumps([client, number, op, key, value]))
        if index is None:
            ctx.not_leader(client, number)
        else:
            self.waiting[index] = (client, number)

    def on_command(self, ctx, index, command):
        """Raft has committed a command: a string that a store has passed to `ctx.start`."""
        client, number, op, key, value = json.loads(command)
        # A request may reach the log twice, or after a later one of the same client.
        if number > self.sessions.get(client, -1):
            self.sessions[client] = number
            self.execute(op, key, value)

        request = self.waiting.pop(index, None)
        if request == (client, number):
            # A repeated get may read again, because its client is still waiting.
            ctx.reply(client, number, self.values.get(key, "") if op == "get" else None)
        elif request is not None:
            # The command of another leader has taken the index.
            ctx.not_leader(*request)

        if self.snapshot_every and index - self.snapshot_index >= self.snapshot_every:
            self.snapshot_index = index
            ctx.snapshot(index, json.dumps([self.values, self.sessions]))

    def on_snapshot(self, ctx, index, data):
        """Raft has a snapshot: a string that a store has passed to `ctx.snapshot`."""
        self.values, self.sessions = json.loads(data)
        self.snapshot_index = index
        # The clients of the skipped entries get no answer, and ask again.
        self.waiting = {at: request for at, request in self.waiting.items() if at > index}

    def execute(self, op, key, value):
        if op == "put":
            self.values[key] = value
        elif op == "append":
            self.values[key] = self.values.get(key, "") + value


if __name__ == "__main__":
    lab.run(Raft, Store)
