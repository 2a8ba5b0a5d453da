#!/usr/bin/python3 -SB
"""Runs the workload `g-set` on LevelDB or RocksDB.

usage: client.py leveldb|rocksdb OPTIONS SYNC ERRORS

  OPTIONS An option string of RocksDB. LevelDB ignores it.
  SYNC    each: every write has `sync`
          marker: a write without `sync`, and then a marker with `sync`
          never: no write has `sync`
  ERRORS  The program exits after this many errors.
"""

import json
import os
import sys

from store import LevelDB, RocksDB, StoreError

FLUSH_EVERY = 25

system, options, sync, errors = sys.argv[1:]


def commit(entries):
    store.write(entries, sync=sync == "each")
    if sync == "marker":
        store.write({b"marker": b""}, sync=True)


def padded(element):
    """Values have up to 20,000 bytes, so that they span sectors and the blocks of the log."""
    return json.dumps(element).encode().ljust(element * 7919 % 20000)


def execute(request):
    """Returns the fields of the reply."""
    match request:
        case {"type": "add", "element": element}:
            # The prefix makes the tables overlap, so that compactions must merge them.
            commit({b"%d/%d" % (element % 7, element): padded(element)})
            if (element + 1) % FLUSH_EVERY == 0:
                store.flush()
            return {}
        case {"type": "read"}:
            return {"value": [json.loads(value) for value in store.scan().values() if value]}


store = {"leveldb": LevelDB, "rocksdb": RocksDB}[system]("db", options)
errors_left = int(errors)
for line in sys.stdin:
    request = json.loads(line)
    try:
        reply = {"type": request["type"] + "_ok", **execute(request)}
    except StoreError as error:
        print(error, file=sys.stderr)
        reply = {"type": "error", "code": 13}
        errors_left -= 1
    print(json.dumps({**reply, "in_reply_to": request["msg_id"]}), flush=True)
    if errors_left == 0:
        os._exit(1)
