#!/usr/bin/env bash
# Shows without seedbed how LMDB creates its database on an almost full disk.
# The disk is a small tmpfs in a private mount namespace.
set -euo pipefail
if [ $# = 0 ]; then
    folder=$(mktemp -d)
    trap 'rm -r "$folder"' EXIT
    unshare --map-root-user --mount "$0" "$folder"
    exit
fi
client=$(realpath "$(dirname "$0")/client.py")
mount -t tmpfs -o size=64k tmpfs "$1"
cd "$1"

# Prints `opens`, or the last line of the error.
open() { "$client" "$1" </dev/null 2>&1 | tail -1 && echo opens || true; }

# Creates a database with little space, frees the disk, and opens the database again.
# usage: expect SERIES FREE_BYTES OUTCOME
expect() {
    local outcome
    rm -f ./*.mdb
    cat /dev/zero >filler 2>/dev/null || true
    truncate --size="-$2" filler
    open "$1" >/dev/null
    rm filler
    outcome=$(open "$1")
    echo "series $1, created with $2 bytes free: $outcome"
    [[ $outcome = *"$3"* ]]
}

# The lock file takes one page. That leaves room for none, one or both of the meta pages.
for series in 0 1; do
    expect $series 4096 opens
    expect $series 8192 MDB_INVALID
    expect $series 12288 opens
done
