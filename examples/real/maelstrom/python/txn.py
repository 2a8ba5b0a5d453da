#!/usr/bin/env python3
"""Challenges 6a to 6c: totally available transactions that are read committed.

A node runs each transaction alone, and replicates its writes later. All writes of a transaction
have the same Lamport timestamp, and the latest write wins. All keys therefore agree on the order
of transactions (Bailis et al., "Highly Available Transactions", section 5.1.1).
"""

from collections import defaultdict

from node import Node, RemoteError

node = Node()
clock = 0
# The value of each key, and the timestamp of its write.
store = {}
stamps = {}
# For each other node, the keys whose latest write it may lack.
unsent = defaultdict(set)


@node.on("txn")
async def txn(request):
    global clock
    clock += 1
    results = []
    for function, key, value in request["txn"]:
        if function == "w":
            store[key] = value
            stamps[key] = [clock, node.id]
            for other in node.other_ids:
                unsent[other].add(key)
        results.append([function, key, store.get(key)])
    return {"txn": results}


@node.on("replicate")
async def replicate(request):
    global clock
    for key, value, stamp in request["writes"]:
        clock = max(clock, stamp[0])
        if key not in stamps or stamps[key] < stamp:
            store[key] = value
            stamps[key] = stamp


@node.every(0.05)
async def send_writes():
    for other in node.other_ids:
        if unsent[other]:
            node.spawn(deliver(other, unsent.pop(other)))


async def deliver(other, keys):
    writes = [[key, store[key], stamps[key]] for key in sorted(keys)]
    try:
        await node.call(other, {"type": "replicate", "writes": writes})
    except RemoteError:
        unsent[other] |= keys


node.run()
