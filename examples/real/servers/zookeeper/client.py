#!/usr/bin/python3
"""A client for `g-set`, on the library kazoo. Each element is a child of the root."""

import json
import sys

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException
from kazoo.handlers.threading import KazooTimeoutError

TIMEOUT = 1

zookeeper = KazooClient("localhost:2181", connection_retry={"max_tries": -1, "max_delay": 1})
zookeeper.start_async()


def execute(request):
    if request["type"] == "add":
        zookeeper.create_async(f"/{request['element']}").get(timeout=TIMEOUT)
        return {"type": "add_ok"}
    # Without this call, a follower may answer from an old state.
    zookeeper.sync_async("/").get(timeout=TIMEOUT)
    names = zookeeper.get_children_async("/").get(timeout=TIMEOUT)
    return {"type": "read_ok", "value": [int(name) for name in names if name.isdigit()]}


for line in sys.stdin:
    request = json.loads(line)
    try:
        reply = execute(request)
    except (KazooException, KazooTimeoutError) as error:
        # Code 13 says that the request may have taken effect.
        reply = {"type": "error", "code": 13, "text": repr(error)}
    print(json.dumps({**reply, "in_reply_to": request["msg_id"]}), flush=True)
