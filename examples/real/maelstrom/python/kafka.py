#!/usr/bin/env python3
"""Challenges 5a to 5c: logs with offsets, as in Kafka.

Each key has one owner, which keeps its log in memory. The other nodes forward requests to it.
"""

import zlib
from collections import defaultdict

from node import Node

POLL_MESSAGES_MAX = 50

node = Node()
logs = defaultdict(list)
committed = {}


def owner(key):
    # Python's `hash` differs between processes.
    return node.all_ids[zlib.crc32(key.encode()) % len(node.all_ids)]


def split_by_owner(keys):
    """Returns this node's keys, and the keys of each other node."""
    shares = defaultdict(list)
    for key in keys:
        shares[owner(key)].append(key)
    return shares.pop(node.id, []), shares


@node.on("send")
async def send(request):
    key = request["key"]
    if owner(key) != node.id:
        return {"offset": (await node.call(owner(key), request))["offset"]}
    logs[key].append([len(logs[key]), request["msg"]])
    return {"offset": len(logs[key]) - 1}


@node.on("poll")
async def poll(request):
    offsets = request["offsets"]
    own, others = split_by_owner(offsets)
    messages = {key: logs[key][offsets[key] :][:POLL_MESSAGES_MAX] for key in own}
    for other, keys in others.items():
        part = {"type": "poll", "offsets": {key: offsets[key] for key in keys}}
        messages.update((await node.call(other, part))["msgs"])
    return {"msgs": messages}


@node.on("commit_offsets")
async def commit_offsets(request):
    offsets = request["offsets"]
    own, others = split_by_owner(offsets)
    for key in own:
        committed[key] = max(committed.get(key, 0), offsets[key])
    for other, keys in others.items():
        part = {"type": "commit_offsets", "offsets": {key: offsets[key] for key in keys}}
        await node.call(other, part)


@node.on("list_committed_offsets")
async def list_committed_offsets(request):
    own, others = split_by_owner(request["keys"])
    offsets = {key: committed[key] for key in own if key in committed}
    for other, keys in others.items():
        part = {"type": "list_committed_offsets", "keys": keys}
        offsets.update((await node.call(other, part))["offsets"])
    return {"offsets": offsets}


node.run()
