#!/usr/bin/python3
"""A client for `g-set`. It asks the Sentinels in its arguments for the primary."""

import json
import sys

import redis

sentinels = redis.Sentinel([(host, 26379) for host in sys.argv[1:]], socket_timeout=0.4)
primary = sentinels.master_for("main")

for line in sys.stdin:
    request = json.loads(line)
    reply = {"type": request["type"] + "_ok"}
    try:
        if request["type"] == "add":
            primary.sadd("numbers", request["element"])
        else:
            reply["value"] = [int(number) for number in primary.smembers("numbers")]
    except redis.RedisError as error:
        # Code 13 says that the request may have taken effect.
        reply = {"type": "error", "code": 13, "text": repr(error)}
    print(json.dumps({**reply, "in_reply_to": request["msg_id"]}), flush=True)
