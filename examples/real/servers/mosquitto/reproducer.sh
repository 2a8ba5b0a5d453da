#!/usr/bin/env bash
# Shows without seedbed how the Mosquitto in PATH saves its database on a full disk.
# The disk is a small tmpfs in a private mount namespace.
set -euo pipefail
if [ $# = 0 ]; then
    folder=$(mktemp -d)
    trap 'rm -r "$folder"' EXIT
    unshare --map-root-user --mount "$0" "$folder"
    exit
fi
cd "$1"
mkdir disk
mount -t tmpfs -o size=64k tmpfs disk
printf '%s\n' 'user root' 'listener 0 socket' 'allow_anonymous true' \
    'persistence true' 'persistence_location disk/' >mosquitto.conf

# Fails if the broker exits instead of accepting a client.
start() {
    mosquitto -c mosquitto.conf 2>>log &
    broker=$!
    until mosquitto_pub --unix socket -t ready -n 2>/dev/null; do
        kill -0 "$broker" 2>/dev/null || return 1
        sleep 0.1
    done
}
stop() { kill "$broker" && wait "$broker"; }
has_message() { mosquitto_sub --unix socket -t key -C 1 -W 1 >/dev/null 2>&1; }
trap 'kill "$broker" 2>/dev/null || true' EXIT

# Saves a retained message, stops the broker on a full disk, frees the disk, and restarts.
# usage: expect MESSAGE_BYTES FREE_BYTES OUTCOME
expect() {
    local outcome=
    rm -f disk/*
    start
    mosquitto_pub --unix socket -t key -m "$(printf "%$1s" x)" -q 1 --retain
    stop
    # A restart with free space keeps the message.
    start
    has_message

    cat /dev/zero >disk/filler 2>/dev/null || true
    truncate --size="-$2" disk/filler
    stop 2>/dev/null || outcome='crashes, and '
    rm disk/filler
    if start; then
        if has_message; then outcome+='keeps it'; else outcome+='loses it'; fi
        stop
    else
        outcome+='cannot start'
    fi
    echo "with a message of $1 bytes and $2 bytes free, Mosquitto $outcome"
    [ "$outcome" = "$3" ]
}

# stdio buffers 4 KiB. The last part of the database fails in `fflush`, and all others in `fwrite`.
if [[ $(mosquitto -h 2>/dev/null) = 'mosquitto version 2.0.'* ]]; then
    expect 5 0 'loses it'
    expect 5000 4096 'cannot start'
    expect 5000 0 'keeps it'
else
    expect 5 0 'keeps it'
    expect 5000 4096 'keeps it'
    expect 5000 0 'crashes, and keeps it'
fi
grep -Ei 'error|empty|double free' log
