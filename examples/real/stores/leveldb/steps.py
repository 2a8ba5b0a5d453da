#!/usr/bin/python3 -B
"""Runs some steps on a real database for the reproducers, prints its keys, and dies by SIGKILL.

usage: steps.py leveldb|rocksdb|transactiondb FOLDER OPTIONS STEP...

  "sync KEY SIZE"   writes SIZE bytes with `sync`
  "async KEY SIZE"  writes them without `sync`
  "limit SIZE"      limits the size of files; -1 removes the limit
  "stall NAME"      blocks the thread that creates this file
  "close"           closes the database and exits at once
"""

import os
import resource
import signal
import subprocess
import sys

from store import LevelDB, RocksDB, StoreError


class TransactionDB(LevelDB):
    """RocksDB's `TransactionDB`, with one column family."""

    prefix = "rocksdb"
    load = RocksDB.load

    def open(self, folder, settings, options):
        self.checked("get_options_from_string", settings, options.encode(), settings)
        defaults = self.call("transactiondb_options_create")
        self.database = self.checked("open", settings, defaults, folder)

    def call(self, name, *arguments, **keywords):
        if name in ("open", "close", "write", "create_iterator"):
            name = f"transactiondb_{name}"
        return super().call(name, *arguments, **keywords)


def run(system, folder, options, *steps):
    """Runs the steps in a new process, and returns its output."""
    command = [__file__, system, folder, options, *steps]
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, timeout=60).stdout.strip()


def expect(case, output, expected):
    print(f"{case}: {output}")
    assert expected in output, f"expected {expected}"


def execute(store, folder, step):
    match step.split():
        case ["sync" | "async" as mode, key, size]:
            store.write({key.encode(): b"x" * int(size)}, sync=mode == "sync")
        case ["limit", size]:
            # A write beyond the limit is short and then fails, as on a full disk.
            resource.setrlimit(resource.RLIMIT_FSIZE, (int(size), resource.RLIM_INFINITY))
        case ["stall", name]:
            # `open` of a FIFO blocks until it has a reader.
            os.mkfifo(f"{folder}/{name}")
        case ["close"]:
            store.close()
            sys.exit()
        case _:
            sys.exit(f"unknown step `{step}`")


def main(system, folder, options, *steps):
    systems = {"leveldb": LevelDB, "rocksdb": RocksDB, "transactiondb": TransactionDB}
    if system == "rocksdb":
        # An empty value puts the info log beside the data. The default would litter the real /tmp.
        options = f"db_log_dir=;{options}"
    try:
        store = systems[system](folder, options)
    except StoreError as error:
        print(error)
        return
    for step in steps:
        try:
            execute(store, folder, step)
        except StoreError:
            print(f"`{step}` fails;", end=" ")
    print(f"keys [{b' '.join(sorted(store.scan())).decode()}]", flush=True)
    os.kill(os.getpid(), signal.SIGKILL)


if __name__ == "__main__":
    main(*sys.argv[1:])
