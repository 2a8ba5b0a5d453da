#!/usr/bin/python3 -B
"""Shows the findings in Valkey without seedbed. It needs root, to mount an ext4 image."""

import contextlib
import os
import pathlib
import subprocess
import sys
import tempfile
import time

from client import KEY, SLOT, Connection, ServerError

sys.path.append(os.path.join(os.path.dirname(__file__), "../../stores"))
from ext4 import power_failure

SOURCE, TARGET = 7311, 7312
# The key `a` has this slot.
OTHER_SLOT = 15495


def wait_for(attempt):
    """Returns the first true result."""
    for _ in range(1000):
        with contextlib.suppress(OSError, ServerError):
            if result := attempt():
                return result
        time.sleep(0.01)
    raise TimeoutError


@contextlib.contextmanager
def server(port, folder, fsync):
    """Yields a connection to a new process, and ends that process with SIGKILL."""
    os.makedirs(folder, exist_ok=True)
    options = f"--bind 127.0.0.1 --port {port} --appendonly yes --appendfsync {fsync}"
    options += " --cluster-enabled yes --cluster-require-full-coverage no"
    options += " --cluster-allow-replica-migration no"
    command = ["valkey-server", *options.split()]
    with subprocess.Popen(command, cwd=folder, stdout=subprocess.DEVNULL) as process:
        try:
            yield wait_for(lambda: Connection("127.0.0.1", port))
        finally:
            process.kill()


def members_after_restart(folder, fsync):
    # ext4 can leave zeros at the end of the file, and Valkey then does not start (issue 1148).
    log = pathlib.Path(f"{folder}/appendonlydir/appendonly.aof.1.incr.aof")
    found = log.read_bytes()
    repaired = found.rstrip(b"\0")
    if repaired != found:
        print(f"removed {len(found) - len(repaired)} zeros from the end of the append-only file")
        log.write_bytes(repaired)
    with server(TARGET, folder, fsync) as target:
        # The earlier, synced write has survived, so the server has loaded its file.
        wait_for(lambda: target.call("SISMEMBER a 1"))
        return target.call("SMEMBERS", KEY)


def begin_second(connection):
    """A write after an idle second starts a sync at once. The next sync is then a second away."""
    time.sleep(1.1)
    wait_for(lambda: connection.call("SADD a 1"))
    time.sleep(0.1)


def waitaof(fsync):
    """The power of a single server fails after `WAITAOF` has confirmed a write."""

    def before(folder):
        with server(TARGET, folder, fsync) as target:
            target.call("CLUSTER ADDSLOTS", SLOT, OTHER_SLOT)
            begin_second(target)
            target.call("SADD", KEY, 1)
            assert target.call("WAITAOF 1 0 0") == [1, 0]

    return power_failure(before, lambda folder: members_after_restart(folder, fsync))


def migration(fsync):
    """The slot moves to the target, whose power then fails. The source keeps running."""

    def before(folder):
        with server(TARGET, folder, fsync) as target:
            source.call("CLUSTER ADDSLOTS", SLOT)
            target.call("CLUSTER ADDSLOTS", OTHER_SLOT)
            source.call("CLUSTER MEET 127.0.0.1", TARGET)
            wait_for(lambda: source.call("SADD", KEY, 1))
            # The source syncs the write meanwhile, so `everysec` no longer permits its loss.
            time.sleep(2)
            begin_second(target)
            target_id = target.call("CLUSTER MYID")
            source.call("CLUSTER MIGRATESLOTS SLOTSRANGE", SLOT, SLOT, "NODE", target_id)
            wait_for(lambda: target.call("SISMEMBER", KEY, 1))
            wait_for(lambda: source.call("DBSIZE") == 0)

    with tempfile.TemporaryDirectory() as root, server(SOURCE, root, fsync) as source:
        return power_failure(before, lambda folder: members_after_restart(folder, fsync))


for case in (waitaof, migration):
    for fsync, expected in [("everysec", []), ("always", ["1"])]:
        members = case(fsync)
        print(f"{case.__name__}, appendfsync {fsync}: {members}")
        assert members == expected, f"expected {expected}"
