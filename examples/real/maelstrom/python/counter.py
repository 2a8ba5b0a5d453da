#!/usr/bin/env python3
"""Challenge 4: a counter whose state is in the service `seq-kv`."""

import uuid

from node import KEY_DOES_NOT_EXIST, PRECONDITION_FAILED, Node, RemoteError

node = Node()


async def read_count():
    try:
        return (await node.call("seq-kv", {"type": "read", "key": "count"}))["value"]
    except RemoteError as error:
        if error.code == KEY_DOES_NOT_EXIST:
            return 0
        raise


@node.on("add")
async def add(request):
    while True:
        old = await read_count()
        swap = {"type": "cas", "key": "count", "from": old, "to": old + request["delta"]}
        try:
            await node.call("seq-kv", {**swap, "create_if_not_exists": True})
            return
        except RemoteError as error:
            # After a timeout, the swap may have happened. A retry could then add twice.
            if error.code != PRECONDITION_FAILED:
                raise


@node.on("read")
async def read(request):
    # A sequentially consistent store may show a node an old state, but never one from before that
    # node's own latest write.
    await node.call("seq-kv", {"type": "write", "key": "barrier", "value": str(uuid.uuid4())})
    return {"value": await read_count()}


node.run()
