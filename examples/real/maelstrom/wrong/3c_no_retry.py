#!/usr/bin/env python3
"""Wrong: a partition drops gossip, and the node never sends it again. It fails `nothing-lost`."""

from node import Node, log

node = Node()
values = set()
neighbours = []


@node.on("topology")
async def topology(request):
    neighbours.extend(request["topology"][node.id])


@node.on("broadcast")
async def broadcast(request):
    value = request["message"]
    if value not in values:
        values.add(value)
        log("sending", value, "to", neighbours)
        for neighbour in neighbours:
            node.send(neighbour, {"type": "broadcast", "message": value})


@node.on("read")
async def read(request):
    return {"messages": sorted(values)}


node.run()
