#!/usr/bin/python3 -S
"""Runs each request as one transaction of SQLite.

usage: client.py WORKLOAD JOURNAL_MODE SYNCHRONOUS
"""

import json
import sqlite3
import sys

workload, journal_mode, synchronous = sys.argv[1:]
database = sqlite3.connect("database", isolation_level=None)
database.execute(f"PRAGMA synchronous = {synchronous}")
database.execute(f"PRAGMA journal_mode = {journal_mode}")
# Each key has a list of values. A register is the last value of its list.
database.execute("CREATE TABLE IF NOT EXISTS items (key INTEGER, value INTEGER)")
database.execute("CREATE INDEX IF NOT EXISTS by_key ON items (key)")


def values_of(key):
    rows = database.execute("SELECT value FROM items WHERE key = ? ORDER BY rowid", [key])
    return [value for (value,) in rows]


def register(key):
    values = values_of(key)
    return values[-1] if values else None


def append(key, value):
    database.execute("INSERT INTO items VALUES (?, ?)", [key, value])


def run_step(function, key, value):
    if function != "r":
        append(key, value)
        return [function, key, value]
    return [function, key, values_of(key) if workload == "txn-list-append" else register(key)]


def execute(request):
    """Returns the fields of the reply."""
    match workload, request["type"]:
        case "g-set", "add":
            append(0, request["element"])
        case "g-set", "read":
            return {"value": values_of(0)}
        case "pn-counter", "add":
            append(0, request["delta"])
        case "pn-counter", "read":
            return {"value": sum(values_of(0))}
        case "lin-kv", "read":
            return {"value": register(request["key"])}
        case "lin-kv", "write":
            append(request["key"], request["value"])
        case "lin-kv", "cas":
            if register(request["key"]) != request["from"]:
                return {"type": "error", "code": 22}
            append(request["key"], request["to"])
        case _, "txn":
            return {"txn": [run_step(*step) for step in request["txn"]]}
    return {}


for line in sys.stdin:
    request = json.loads(line)
    database.execute("BEGIN")
    reply = {"type": request["type"] + "_ok", **execute(request)}
    database.execute("COMMIT")
    print(json.dumps({**reply, "in_reply_to": request["msg_id"]}), flush=True)
