"""Connects your code with `seedbed grade`. You need not change this file.

It reads JSON lines, calls your handlers, and prints JSON lines. PROGRAMS.md describes the lines.
"""

import json
import os
import random
import select
import sys
import time

STATE_FILE = "state"


class Context:
    """A server's access to the world. All times are in seconds.

    The calls of one handler take effect together, after it has returned. The state of `save`
    reaches the disk first, wherever the call stands in the handler.
    """

    def __init__(self, init):
        self.me = init["me"]
        self.peers = [server for server in init["servers"] if server != self.me]
        self._deadlines = {}
        self._unsaved = None
        self._status = None
        self._lines = []
        self._applied = []

    def now(self):
        return time.monotonic()

    def random_duration(self, low, high):
        return random.uniform(low, high)

    def send(self, to, message):
        """Sends a dictionary. The network may lose, delay, reorder or duplicate it."""
        self._print({"type": "send", "to": to, "body": message})

    def set_timer(self, name, after):
        """Makes the timer fire once. If it is already set, the new time replaces the old one."""
        self._deadlines[name] = self.now() + after

    def cancel_timer(self, name):
        self._deadlines.pop(name, None)

    def save(self, state):
        """Replaces the persistent state. A crash leaves either the old or the new state."""
        self._unsaved = json.dumps(state)

    def load(self):
        """The state that was saved before the last crash, or None."""
        if not os.path.exists(STATE_FILE):
            return None
        # After a crash of the process, the last rename may be only in the page cache.
        _sync_folder()
        with open(STATE_FILE) as file:
            return json.load(file)

    def apply(self, index, command):
        """Passes a committed command to the state machine."""
        self._applied.append({"type": "apply", "index": index, "command": command})

    def apply_snapshot(self, index, data):
        """Replaces the state of the state machine with a snapshot of all commands up to `index`."""
        self._applied.append({"type": "apply_snapshot", "index": index, "data": data})

    def note(self, text):
        """Adds a line to the page of a failure. Use it in place of `print`."""
        print(text, file=sys.stderr, flush=True)

    def _print(self, line):
        self._lines.append(json.dumps(line))

    def _flush(self, raft):
        """Saves the state, and then prints the status and all other lines."""
        if self._unsaved is not None:
            _replace_file(self._unsaved)
            self._unsaved = None
        status = json.dumps({"type": "status", **raft.report()})
        if status != self._status:
            self._status = status
            self._lines.insert(0, status)
        if self._lines:
            sys.stdout.write("\n".join(self._lines) + "\n")
            sys.stdout.flush()
            self._lines.clear()


class StoreContext:
    """A store's access to its Raft and to the clients."""

    def __init__(self, ctx, raft):
        self._ctx = ctx
        self._raft = raft
        self.note = ctx.note

    def start(self, command):
        """Calls `start` of your Raft. Returns the index, or None on any server but a leader."""
        index = self._raft.start(self._ctx, command)
        self._ctx._flush(self._raft)
        return index

    def snapshot(self, index, data):
        """Calls `snapshot` of your Raft."""
        self._raft.snapshot(self._ctx, index, data)
        self._ctx._flush(self._raft)

    def reply(self, client, number, value=None):
        """Answers a client. Only a get has a value."""
        self._ctx._print({"type": "reply", "client": client, "number": number, "value": value})

    def not_leader(self, client, number):
        """Tells a client to ask another server."""
        self._ctx._print({"type": "not_leader", "client": client, "number": number})


def run(raft_class, store_class=None):
    """Runs one server. Without a store, seedbed is the state machine."""
    inputs = _Inputs()
    init = inputs.next_line(None)
    ctx = Context(init)
    raft = raft_class(ctx)
    store = store_class and store_class(init["snapshot_every"])
    store_ctx = StoreContext(ctx, raft)
    while True:
        _process_applied(ctx, raft, store, store_ctx)
        timer = min(ctx._deadlines, key=ctx._deadlines.get, default=None)
        timeout = None if timer is None else ctx._deadlines[timer] - ctx.now()
        line = inputs.next_line(timeout)
        if line is None:
            del ctx._deadlines[timer]
            raft.on_timer(ctx, timer)
        elif line["type"] == "message":
            raft.on_message(ctx, line["from"], line["body"])
        elif line["type"] == "start":
            index = raft.start(ctx, line["command"])
            ctx._print({"type": "started", "id": line["id"], "index": index})
        elif line["type"] == "snapshot":
            raft.snapshot(ctx, line["index"], line["data"])
        elif line["type"] == "request":
            request = [line[name] for name in ("client", "number", "op", "key", "value")]
            store.on_request(store_ctx, *request)


def _process_applied(ctx, raft, store, store_ctx):
    if store:
        ctx._flush(raft)
    while ctx._applied:
        applied = ctx._applied.pop(0)
        if not store:
            ctx._print(applied)
        elif applied["type"] == "apply":
            store.on_command(store_ctx, applied["index"], applied["command"])
        else:
            store.on_snapshot(store_ctx, applied["index"], applied["data"])
    ctx._flush(raft)


class _Inputs:
    def __init__(self):
        self._buffer = b""

    def next_line(self, timeout):
        """The next line of standard input, or None after the timeout."""
        if timeout is not None and timeout <= 0:
            return None
        while b"\n" not in self._buffer:
            if not select.select([0], [], [], timeout)[0]:
                return None
            chunk = os.read(0, 1 << 16)
            if not chunk:
                sys.exit()
            self._buffer += chunk
        line, self._buffer = self._buffer.split(b"\n", 1)
        return json.loads(line)


def _replace_file(text):
    descriptor = os.open(STATE_FILE + ".next", os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
    data = text.encode()
    while data:
        data = data[os.write(descriptor, data):]
    os.fsync(descriptor)
    os.close(descriptor)
    os.rename(STATE_FILE + ".next", STATE_FILE)
    _sync_folder()


def _sync_folder():
    descriptor = os.open(".", os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)
