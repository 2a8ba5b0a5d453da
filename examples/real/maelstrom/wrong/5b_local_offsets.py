#!/usr/bin/env python3
"""Wrong: each node chooses offsets alone, so two messages can get the same one.

It fails `logs-consistent`.
"""

from collections import defaultdict

from node import Node

node = Node()
logs = defaultdict(list)
committed = {}


@node.on("append")
async def append(request):
    log = logs[request["key"]]
    log.append([len(log), request["msg"]])
    return {"offset": len(log) - 1}


@node.on("send")
async def send(request):
    for other in node.other_ids:
        node.send(other, {"type": "append", "key": request["key"], "msg": request["msg"]})
    return await append(request)


@node.on("poll")
async def poll(request):
    return {"msgs": {key: logs[key][start:] for key, start in request["offsets"].items()}}


@node.on("commit_offsets")
async def commit_offsets(request):
    committed.update(request["offsets"])


@node.on("list_committed_offsets")
async def list_committed_offsets(request):
    return {"offsets": {key: committed[key] for key in request["keys"] if key in committed}}


node.run()
