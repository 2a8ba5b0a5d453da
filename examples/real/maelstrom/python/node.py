"""A small library for nodes that speak Maelstrom's protocol.

A message is one line of JSON: {"src": ..., "dest": ..., "body": {"type": ..., ...}}. A node reads
messages from standard input, and writes messages to standard output. All handlers run on one
asyncio loop, so they need no locks.
"""

import asyncio
import itertools
import json
import os
import sys
import traceback

# The error codes of Maelstrom that the examples use.
TIMEOUT = 0
KEY_DOES_NOT_EXIST = 20
PRECONDITION_FAILED = 22


class RemoteError(Exception):
    """A call has timed out, or its reply has the type `error`."""

    def __init__(self, code, text):
        super().__init__(text)
        self.code = code


def log(*values):
    """Writes a line to the node's log, which is standard error."""
    print(*values, file=sys.stderr)


class Node:
    def __init__(self):
        self.id = None
        self.all_ids = []
        self._handlers = {}
        self._periodic = []
        self._awaited_replies = {}
        self._message_ids = itertools.count(1)
        self._tasks = set()

    @property
    def other_ids(self):
        return [other for other in self.all_ids if other != self.id]

    def on(self, kind):
        """Registers `async def handler(body)`. It returns the fields of the reply, if any."""

        def register(handler):
            self._handlers[kind] = handler
            return handler

        return register

    def every(self, seconds):
        """Registers `async def task()`, which runs again and again after `init`."""

        def register(task):
            self._periodic.append((seconds, task))
            return task

        return register

    def send(self, dest, body):
        """Sends a message that needs no reply."""
        sys.stdout.write(json.dumps({"src": self.id, "dest": dest, "body": body}) + "\n")
        sys.stdout.flush()

    async def call(self, dest, body, timeout=1.0):
        """Sends a request, and returns the body of its reply. Raises RemoteError."""
        message_id = next(self._message_ids)
        future = self._awaited_replies[message_id] = asyncio.Future()
        self.send(dest, {**body, "msg_id": message_id})
        try:
            reply = await asyncio.wait_for(future, timeout)
        except asyncio.TimeoutError:
            raise RemoteError(TIMEOUT, f"{dest} has not answered") from None
        finally:
            del self._awaited_replies[message_id]
        if reply["type"] == "error":
            raise RemoteError(reply["code"], reply.get("text", ""))
        return reply

    def spawn(self, coroutine):
        """Runs a coroutine in the background. If it raises an exception, the program exits."""
        task = asyncio.create_task(coroutine)
        self._tasks.add(task)
        task.add_done_callback(self._on_task_done)

    def run(self):
        """Handles messages until standard input ends."""
        asyncio.run(self._read_messages())

    async def _read_messages(self):
        reader = asyncio.StreamReader(limit=2**26)
        protocol = asyncio.StreamReaderProtocol(reader)
        await asyncio.get_running_loop().connect_read_pipe(lambda: protocol, sys.stdin)
        async for line in reader:
            message = json.loads(line)
            body = message["body"]
            if "in_reply_to" not in body:
                self.spawn(self._answer(message["src"], body))
                continue
            future = self._awaited_replies.get(body["in_reply_to"])
            # A reply may come after the timeout, or twice.
            if future and not future.done():
                future.set_result(body)

    async def _answer(self, sender, request):
        handler = self._on_init if request["type"] == "init" else self._handlers[request["type"]]
        try:
            reply = {"type": request["type"] + "_ok", **(await handler(request) or {})}
        except RemoteError as error:
            reply = {"type": "error", "code": error.code, "text": str(error)}
        if "msg_id" in request:
            self.send(sender, {**reply, "in_reply_to": request["msg_id"]})

    async def _on_init(self, request):
        self.id = request["node_id"]
        self.all_ids = request["node_ids"]
        for seconds, task in self._periodic:
            self.spawn(self._repeat(seconds, task))

    async def _repeat(self, seconds, task):
        while True:
            await asyncio.sleep(seconds)
            await task()

    def _on_task_done(self, task):
        self._tasks.remove(task)
        if not task.cancelled() and task.exception():
            traceback.print_exception(task.exception())
            os._exit(1)
