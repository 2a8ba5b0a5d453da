#!/usr/bin/python3 -SB
"""Runs the workload `g-set` on LMDB. Each request is one transaction.

usage: client.py SERIES

  SERIES  0 for LMDB 0.9, or 1 for LMDB 1.0. The wheel contains both.
"""

import json
import os
import sys

sys.path.append(os.path.join(os.path.dirname(__file__), "../../../../target/tools/lmdb"))
import lmdb

environment = lmdb.open(".", map_size=2 << 20, lib_version=int(sys.argv[1]))


def padded(element):
    """Values have up to 6,000 bytes, so that some need overflow pages."""
    return json.dumps(element).encode().ljust(element * 7919 % 6000)


def execute(request):
    """Returns the fields of the reply."""
    match request:
        case {"type": "add", "element": element}:
            with environment.begin(write=True) as transaction:
                transaction.put(b"%d" % element, padded(element))
            return {}
        case {"type": "read"}:
            with environment.begin() as transaction:
                return {"value": [json.loads(value) for _, value in transaction.cursor()]}


for line in sys.stdin:
    request = json.loads(line)
    reply = {"type": request["type"] + "_ok", **execute(request)}
    print(json.dumps({**reply, "in_reply_to": request["msg_id"]}), flush=True)
