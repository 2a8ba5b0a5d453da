#!/usr/bin/python3 -B
"""Shows the findings in RocksDB without seedbed. It needs root, to mount an ext4 image."""

import ctypes
import glob
import os
import sys

EXAMPLES = os.path.join(os.path.dirname(__file__), "..")
sys.path += [EXAMPLES, f"{EXAMPLES}/leveldb"]
from ext4 import power_failure
from steps import expect, run

PAGE = 4096
# These are the flags WAIT_BEFORE, WRITE and WAIT_AFTER of `sync_file_range`.
WRITE_AND_WAIT = 7


def write_back_first_page(folder):
    """Linux may write back a part of a file at any time. This chooses the part and the time."""
    [path] = glob.glob(f"{folder}/*.log")
    with open(path, "rb") as log:
        pages = ctypes.c_int64(0), ctypes.c_int64(PAGE)
        assert ctypes.CDLL(None).sync_file_range(log.fileno(), *pages, WRITE_AND_WAIT) == 0


def torn_log(system, options, mode="async", close=False):
    """A process writes `b` across three pages. The next one syncs `c`, and then the power fails."""

    def before(folder):
        steps = ["sync a 100", f"{mode} b 10000"]
        if close:
            steps.append("close")
        run(system, folder, options, *steps)
        write_back_first_page(folder)
        assert run(system, folder, options, "sync c 100") == ALL

    return power_failure(before, lambda folder: run(system, folder, options))


ALL = "keys [a b c]"
CORRUPT = "Column family inconsistency"
AVOID_FLUSH = "avoid_flush_during_recovery=true"

expect("default options", torn_log("rocksdb", ""), ALL)
expect("TransactionDB", torn_log("transactiondb", ""), CORRUPT)
expect("  after a clean close", torn_log("transactiondb", "", close=True), CORRUPT)
expect("  with a synced log", torn_log("transactiondb", "", mode="sync"), ALL)
expect(AVOID_FLUSH, torn_log("rocksdb", AVOID_FLUSH), "keys [a]")
expect("  after a clean close", torn_log("rocksdb", AVOID_FLUSH, close=True), "keys [a]")
expect("  with a synced log", torn_log("rocksdb", AVOID_FLUSH, mode="sync"), ALL)
