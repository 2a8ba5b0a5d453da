#!/usr/bin/env python3
"""Wrong: it loses nothing, but a value needs up to eight hops through the grid.

It exceeds the limit on the stable latency.
"""

from node import Node

node = Node()
values = set()
neighbours = []


@node.on("topology")
async def topology(request):
    neighbours.extend(request["topology"][node.id])


@node.on("broadcast")
async def broadcast(request):
    values.add(request["message"])


@node.on("gossip")
async def gossip(request):
    values.update(request["values"])


@node.on("read")
async def read(request):
    return {"messages": sorted(values)}


@node.every(0.5)
async def send_all_values():
    for neighbour in neighbours:
        node.send(neighbour, {"type": "gossip", "values": sorted(values)})


node.run()
