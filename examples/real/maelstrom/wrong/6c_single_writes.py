#!/usr/bin/env python3
"""Wrong: each write is replicated alone, so a reader can see the middle of a transaction.

It fails `read-committed`.
"""

from node import Node

node = Node()
store = {}


@node.on("txn")
async def txn(request):
    results = []
    for function, key, value in request["txn"]:
        if function == "w":
            store[key] = value
            for other in node.other_ids:
                node.send(other, {"type": "replicate", "key": key, "value": value})
        results.append([function, key, store.get(key)])
    return {"txn": results}


@node.on("replicate")
async def replicate(request):
    store[request["key"]] = request["value"]


node.run()
