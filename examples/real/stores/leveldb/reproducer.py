#!/usr/bin/python3 -B
"""Shows the findings in LevelDB without seedbed. It needs root, to mount an ext4 image."""

import os
import sys
import tempfile

from steps import expect, run

sys.path.append(os.path.join(os.path.dirname(__file__), ".."))
from ext4 import power_failure


def failed_write(reopen):
    """The write of `b` fails halfway. The write of `c` succeeds, with `sync`."""
    with tempfile.TemporaryDirectory() as folder:
        steps = ["sync a 100", "limit 1000", "sync b 2000", "limit -1"]
        if reopen:
            run("leveldb", folder, "", *steps)
            steps = []
        assert "keys [a c]" in run("leveldb", folder, "", *steps, "sync c 100")
        return run("leveldb", folder, "")


def marker(mode):
    """The first write fills the memtable, so the marker goes to a new log. The flush is slow."""
    table = "000005.ldb"

    def before(folder):
        steps = [f"stall {table}", f"{mode} a 70000", "sync marker 0"]
        assert run("leveldb", folder, "", *steps) == "keys [a marker]"

    def after(folder):
        os.remove(f"{folder}/{table}")
        return run("leveldb", folder, "")

    return power_failure(before, after)


expect("a write after a failed one", failed_write(reopen=False), "keys [a]")
expect("  with a reopen in between", failed_write(reopen=True), "keys [a c]")
expect("a marker with sync", marker("async"), "keys [marker]")
expect("  if each write has sync", marker("sync"), "keys [a marker]")
