#!/usr/bin/env python3
"""Challenges 3a to 3e: a broadcast that survives partitions, with few messages.

The first node is a hub, so a value needs at most two hops. Each node collects values for 100 ms,
sends them in one message, and sends them again unless the neighbour acknowledges them.
"""

from collections import defaultdict

from node import Node, RemoteError, log

node = Node()
values = set()
# For each neighbour, the values that wait for the next message.
unsent = defaultdict(set)


def neighbours():
    hub = node.all_ids[0]
    return node.other_ids if node.id == hub else [hub]


def learn(new_values, sender=None):
    new_values = set(new_values) - values
    values.update(new_values)
    for neighbour in neighbours():
        if neighbour != sender:
            unsent[neighbour] |= new_values


@node.on("topology")
async def topology(request):
    """The suggested grid has too many hops for challenge 3d."""


@node.on("broadcast")
async def broadcast(request):
    learn([request["message"]])


@node.on("gossip")
async def gossip(request):
    learn(request["values"], request["sender"])


@node.on("read")
async def read(request):
    return {"messages": sorted(values)}


@node.every(0.1)
async def send_batches():
    for neighbour in neighbours():
        if unsent[neighbour]:
            node.spawn(deliver(neighbour, unsent.pop(neighbour)))


async def deliver(neighbour, batch):
    try:
        await node.call(neighbour, {"type": "gossip", "values": sorted(batch), "sender": node.id})
    except RemoteError as error:
        log(f"{error}; will send {sorted(batch)} again")
        unsent[neighbour] |= batch


node.run()
