#!/usr/bin/python3 -B
"""Shows the finding in DuckDB without seedbed. It needs strace, and root to mount an ext4 image."""

import os
import signal
import subprocess
import sys

EXAMPLES = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..")
sys.path += [EXAMPLES, f"{EXAMPLES}/leveldb"]
from ext4 import power_failure
from steps import expect

# `_exit` omits the checkpoint of a clean close. strace counts calls per thread, so use only one.
SESSION = """
import duckdb, os, sys
try:
    database = duckdb.connect(sys.argv[1], config={"threads": 1})
    for statement in sys.argv[2:]:
        database.execute(statement)
    print("rows", database.execute("SELECT list(v ORDER BY v) FROM t").fetchone()[0], flush=True)
except duckdb.Error as error:
    print(error, flush=True)
os._exit(0)
"""
# A commit is the first `fdatasync`. A checkpoint syncs the WAL, the blocks, and then the header.
BLOCKS, HEADER = 3, 4


def run(folder, *statements, kill_at_sync=None):
    """Runs the statements in a new process, and returns its rows or its error."""
    command = [sys.executable, "-B", "-c", SESSION, f"{folder}/db", *statements]
    if kill_at_sync:
        inject = f"inject=fdatasync:error=EINTR:signal=KILL:when={kill_at_sync}"
        command = ["strace", "-f", "-o", os.devnull, "-e", "fdatasync", "-e", inject, *command]
    environment = {**os.environ, "PYTHONPATH": f"{EXAMPLES}/../../../target/tools/duckdb"}
    result = subprocess.run(command, env=environment, stdout=subprocess.PIPE, text=True, timeout=60)
    assert result.returncode == (-signal.SIGKILL if kill_at_sync else 0)
    return result.stdout.strip()


def sync(path):
    subprocess.run(["sync", path], check=True)


def killed_checkpoint(kill_at_sync, commit=False, sync_before_open=False):
    """A process commits row 2, and dies in a checkpoint. The power fails after the next open."""

    def before(folder):
        os.mkdir(folder)
        run(folder, "CREATE TABLE t AS SELECT 1 AS v", "CHECKPOINT")
        run(folder, "INSERT INTO t VALUES (2)", "CHECKPOINT", kill_at_sync=kill_at_sync)
        if sync_before_open:
            sync(f"{folder}/db")
        if commit:
            assert run(folder, "INSERT INTO t VALUES (3)") == "rows [1, 2, 3]"
        else:
            assert run(folder) == "rows [1, 2]"
            # This commits ext4's journal, which otherwise happens within 5 seconds.
            sync(folder)

    return power_failure(before, run)


MISMATCH = "WAL checkpoint iteration does not match"

expect("a kill before the header's sync", killed_checkpoint(HEADER), "rows [1]")
expect("  with a sync of the file", killed_checkpoint(HEADER, sync_before_open=True), "rows [1, 2]")
expect("  one sync earlier", killed_checkpoint(BLOCKS), "rows [1, 2]")
expect("a commit after the open", killed_checkpoint(HEADER, commit=True), MISMATCH)
synced = killed_checkpoint(HEADER, commit=True, sync_before_open=True)
expect("  with a sync of the file", synced, "rows [1, 2, 3]")
expect("  one sync earlier", killed_checkpoint(BLOCKS, commit=True), "rows [1, 2, 3]")
