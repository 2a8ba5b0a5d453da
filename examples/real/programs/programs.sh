# shellcheck shell=bash
# The parts that `run` and `check` share.

# They use $SEEDBED, the release build of this clone, or an installed seedbed.
seedbed=${SEEDBED:-$(realpath -e ../../../target/release/seedbed 2>/dev/null || echo seedbed)}
PATH=$PATH:$(realpath -m ../../../target/tools/etcd-3.4.16/bin)

# Runs a test of the machine. If it fails, prints the name for `.ci/install`, and exits.
require() {
    if "${@:2}" >/dev/null 2>&1; then return; fi
    echo "this example needs $1: install it with \`.ci/install $1\`" >&2
    exit 2
}

# Checks that the programs of an example are installed, and sets `allowed` to their options.
require_programs() {
    case $1 in
    etcd/*)
        require etcd type etcd
        case $1 in etcd/lost-write | etcd/upgrade) require etcd-3.4.16 type etcd-3.4.16 ;; esac
        allowed=(--allow-run etcd --allow-run etcd-3.4.16)
        ;;
    redis/*)
        require redis-server type redis-server
        if [ "$1" = redis/failover ]; then require redis-server /usr/bin/python3 -c 'import redis'; fi
        allowed=(--allow-run redis-server --allow-run ./redis/client.py)
        ;;
    zookeeper/*)
        require zookeeper test -f /usr/share/java/zookeeper.jar
        require zookeeper /usr/bin/python3 -c 'import kazoo'
        allowed=(--allow-run java --allow-run ./zookeeper/client.py)
        ;;
    sqlite/*)
        require python3 /usr/bin/python3 -c 'import sqlite3'
        allowed=(--allow-run ./sqlite/client.py)
        ;;
    esac
}
