#!/usr/bin/python3 -SB
"""Runs the workload `g-set` on DuckDB. Each `add` is one transaction.

usage: client.py CHECKPOINT_EVERY
"""

import json
import os
import sys

sys.path.append(os.path.join(os.path.dirname(__file__), "../../../../target/tools/duckdb"))
import duckdb

checkpoint_every = int(sys.argv[1])
database = duckdb.connect("db")
database.execute("CREATE TABLE IF NOT EXISTS items (element INTEGER)")


def execute(request):
    """Returns the fields of the reply."""
    match request:
        case {"type": "add", "element": element}:
            database.execute(f"INSERT INTO items VALUES ({element})")
            return {}
        case {"type": "read"}:
            rows = database.execute("SELECT element FROM items").fetchall()
            return {"value": [element for (element,) in rows]}


for count, line in enumerate(sys.stdin, start=1):
    request = json.loads(line)
    reply = {"type": request["type"] + "_ok", **execute(request)}
    print(json.dumps({**reply, "in_reply_to": request["msg_id"]}), flush=True)
    if count % checkpoint_every == 0:
        print("checkpoint begins", file=sys.stderr)
        database.execute("CHECKPOINT")
