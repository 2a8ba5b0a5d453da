#!/usr/bin/env python3
"""Wrong: two nodes read the same count, and one write replaces the other.

It fails `final-count`.
"""

from node import Node, RemoteError

node = Node()


async def read_count():
    try:
        return (await node.call("seq-kv", {"type": "read", "key": "count"}))["value"]
    except RemoteError:
        return 0


@node.on("add")
async def add(request):
    count = await read_count() + request["delta"]
    await node.call("seq-kv", {"type": "write", "key": "count", "value": count})


@node.on("read")
async def read(request):
    return {"value": await read_count()}


node.run()
