#!/usr/bin/python3
"""Cuts the power of a real ext4 under some stores, without seedbed. It needs root and strace.

usage: clients/ext4_reproducer.py, after `cargo build --all-features` in clients
"""

import collections
import ctypes
import json
import os
import pathlib
import subprocess
import sys
import time
from functools import partial

HERE = pathlib.Path(__file__).resolve().parent
sys.path.append(str(HERE.parent))
from ext4 import power_failure


def start(store, folder, prefix=()):
    os.makedirs(folder, exist_ok=True)
    name, *options = store.split()
    command = [*prefix, HERE / f"target/debug/{name}-client", *options]
    pipes = dict(stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    return subprocess.Popen(command, cwd=folder, env={}, text=True, **pipes)


def add(client, count):
    """Adds elements until the client dies, and returns those that it has acknowledged."""
    for element in range(count):
        print(json.dumps({"type": "add", "element": element}), file=client.stdin, flush=True)
        if not client.stdout.readline():
            return set(range(element))
    return set(range(count))


def trial(store, write):
    """Describes the store after `write` and a power failure."""
    acknowledged = set()

    def read(folder):
        reply, errors = start(store, folder).communicate('{"type": "read"}\n', timeout=20)
        if not reply:
            return "panic" if "panicked" in errors else " ".join(errors.split())
        lost = acknowledged - set(json.loads(reply)["value"])
        return f"{len(lost)} of {len(acknowledged)} missing" if lost else "intact"

    return power_failure(lambda folder: acknowledged.update(write(store, folder)), read)


def kill_after(seconds, store, folder):
    client = start(store, folder)
    acknowledged = add(client, 20)
    time.sleep(seconds)
    client.kill()
    client.wait()
    return acknowledged


def half_fsync(descriptor):
    """Stops where an fsync of ext4 has written all pages, but has not committed the journal."""
    whole_file = ctypes.c_int64(0), ctypes.c_int64(0)
    write_and_wait = 7
    assert ctypes.CDLL(None).sync_file_range(descriptor, *whole_file, write_and_wait) == 0


def replace_fsync(number, sync, store, folder):
    """Kills the client as it enters an fsync, and calls `sync` on its files instead."""
    kill = ["/usr/bin/strace", "-o", "/dev/null", "-e", f"inject=fsync:signal=KILL:when={number}"]
    client = start(store, folder, kill)
    acknowledged = add(client, number)
    client.wait()
    assert acknowledged
    for path in pathlib.Path(folder).rglob("*"):
        if path.is_file():
            with open(path) as file:
                sync(file.fileno())
    return acknowledged


at_once = trial("sled", partial(kill_after, 0))
later = trial("sled", partial(kill_after, 1))
print(f"sled: {at_once} at once, and {later} after its periodic sync")
assert at_once != "intact" and later == "intact"

# The first syncs create the store.
for store, first in [("persy", 11), ("jammdb", 3), ("fjall large", 61)]:
    for sync in [half_fsync, os.fsync]:
        writes = [partial(replace_fsync, number, sync) for number in range(first, first + 20)]
        results = collections.Counter(trial(store, write) for write in writes)
        print(f"{store}, {sync.__name__}: {dict(results)}", flush=True)
        # A real ext4 has not shown the finding in fjall.
        expects_damage = sync is half_fsync and store != "fjall large"
        assert (results["intact"] < len(writes)) == expects_damage
